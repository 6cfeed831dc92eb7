/* Standard output as part of the answer: what did not get out is an error of the program, however it ends. */
#ifndef CMD_SHARED_OUTPUT_H
#define CMD_SHARED_OUTPUT_H

#include <stdbool.h>

/* Once, before anything else: from then on the process, wherever it exits, says what its standard output lost
 * (a full disk, a closed descriptor) and ends with `status`. A reader that went away (`| head`) has what it
 * wanted: then it ends as any program does, quietly, by SIGPIPE. */
void output_guard(const char *program, int status);

/* Replaces the status of output_guard. A program calls it once it has done something that the first status would deny. */
void output_set_failure_status(int status);
int output_failure_status(void);

/* Writes out what is buffered. False when this or anything before did not get out: no use to go on. */
bool output_flush(void);

#endif
