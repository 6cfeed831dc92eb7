/* Makes a backup consistent: follows the transactions during the sweep, reads their keys again, and
 * corrects the parts (docs/internals/multi-key.md#consistent-backups). Once `consistency` is not
 * CONSISTENT, nothing more is read or corrected. */
#ifndef CMD_KVCLI_BACKUP_TXN_H
#define CMD_KVCLI_BACKUP_TXN_H

#include "cmd/kvcli/backup/cut_roots.h"
#include "cmd/kvcli/backup/lock_logs.h"

struct backup_txn {
    enum consistency consistency;
    struct cut cut;
    struct lock_logs logs;
    uint64_t polled_ms;
};

/* Must be called before the sweep, unless the backup cannot be consistent. `spool` is borrowed. */
void backup_txn_begin(struct backup_txn *t, struct cli *cli, int spool);
void backup_txn_deinit(struct backup_txn *t);

/* Must be called between the pages of the sweep and during walks, so that the nodes' logs do not overflow. */
void backup_txn_follow(struct backup_txn *t);

/* Completes the cut after the sweep. It returns early after Ctrl-C. */
void backup_txn_resolve(struct backup_txn *t, struct walks *walks);

/* Corrects the parts before `next`, which are the whole sweep, and marks the backup as finished. `next` then describes the
 * new end, and `*bytes` includes the corrections. Fails like archive_read and archive_write. */
int backup_txn_finish(struct backup_txn *t, int dir, struct archive_part *next, uint64_t *bytes);

#endif
