/* Writes Redis commands to standard output, for redis-cli --pipe.
 *
 * redis-cli reports success if its input ends between two commands, even if the writer was killed. Every write except the last one
 * therefore ends inside a command, so that Redis rejects an output that stops early.
 *
 * A lack of memory ends the program. A failed write shows in output_flush. */
#ifndef CMD_KVCLI_EXPORT_COMMAND_PIPE_H
#define CMD_KVCLI_EXPORT_COMMAND_PIPE_H

#include "base/buf.h"

struct command_pipe {
    struct buf words; /* The frames of the command that is being built. */
    uint32_t word_count;
    struct buf unsent; /* It has fewer than PIPE_BUF bytes between calls. */
};

/* Selects database 0. From now on, the output counts as unfinished until pipe_close. */
void pipe_open(struct command_pipe *p);
void pipe_close(struct command_pipe *p);

/* Each of these adds one word to the current command. */
void pipe_word(struct command_pipe *p, struct bytes word);
void pipe_text(struct command_pipe *p, const char *word);
void pipe_number(struct command_pipe *p, int64_t number);

/* Adds a command's name and its key. */
void pipe_begin(struct command_pipe *p, const char *name, struct bytes key);

/* Ends the current command, if it has any words. */
void pipe_end(struct command_pipe *p);

void pipe_select(struct command_pipe *p, uint32_t database);

#endif
