/* Whether the command of `kvcli lock` can be executed. */
#ifndef CMD_KVCLI_LOCK_PROGRAM_H
#define CMD_KVCLI_LOCK_PROGRAM_H

/* Searches for `name` as execvp does, in the directories of `path` (NULL selects the default). Returns 0 or the errno that
 * execvp would give. A missing interpreter shows only when the program is executed. */
int program_check(const char *name, const char *path);

/* Reports that the program cannot be executed. Returns the exit status that a shell would give. */
int program_refuse(const char *name, int error);

#endif
