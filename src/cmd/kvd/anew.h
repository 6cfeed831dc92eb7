/* What kvd does with a data directory whose store is no member of the ring any more. Each function returns 0 or an errno. */
#ifndef CMD_KVD_ANEW_H
#define CMD_KVD_ANEW_H

/* Moves the files of the closed store into the subdirectory `kept`, so that the next start creates an empty store. Other
 * files, such as lost+found, stay. */
int anew_begin(const char *data, char kept[4200]);

/* Completes a move that a crash or an error has interrupted. Half a store would otherwise be reported as damaged. */
int anew_resume(const char *data);

/* Creates the file DEPARTED, which tells a supervisor that a restart is useless. */
int anew_mark_departed(const char *data);

#endif
