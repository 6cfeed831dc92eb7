/* Restores a causal key, a counter or a set from the state in a backup.
 *
 * The state is merged into the key, which keeps later changes and can be repeated. A merge cannot undo a delete or roll a
 * value back, so in those cases a second merge brings a state that has the backup's values under new dots.
 *
 * Without --replace, an existing key is kept as it is if it has another type, was created again since the backup, or had its
 * version vector pruned. A set without members counts as missing. A state is restored even if it exceeds the limits of a write. */
#ifndef CMD_KVCLI_RESTORE_STATE_H
#define CMD_KVCLI_RESTORE_STATE_H

#include "cmd/kvcli/backup/archive.h"
#include "kv_causal.h"

enum restore_state_outcome {
    RESTORE_STATE_RESTORED,
    RESTORE_STATE_KEPT,     /* The key already had all that the backup could add, or has another type. */
    RESTORE_STATE_UNPROVEN, /* Too many replicas are down to know whether the key exists. */
    RESTORE_STATE_FAILED,
};

struct restore_state_job {
    struct kv *kv;
    struct kv_request request;
    const struct archive_row *row; /* It must outlive the job. */
    bool replace;
    bool trusts_absence; /* A key that no live node has counts as absent, even without proof. */
    /* `status` and `message` explain a failure. A status that invites a retry is used only if a retry is safe. */
    void (*done)(enum restore_state_outcome outcome, int status, const char *message, void *arg);
    void *arg;
};

/* Calls `done` exactly once, possibly before it returns. */
void restore_state_begin(const struct restore_state_job *job);

#endif
