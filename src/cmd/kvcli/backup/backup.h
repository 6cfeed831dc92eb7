/* What backup and restore share. */
#ifndef CMD_KVCLI_BACKUP_H
#define CMD_KVCLI_BACKUP_H

#include "cmd/kvcli/backup/archive.h"
#include "cmd/kvcli/kvcli.h"

/* Opens a backup's directory, to write (it is made when there is none) or to read, so that no other process
 * does the opposite meanwhile. -1 after a message. */
int backup_open(const char *path, bool write);

/* Returns why a finished backup may hold part of a transaction, as the clause after "because". */
const char *backup_inconsistency_text(enum consistency consistency);

#endif
