/* The lock log is the stream of bytes in which a node reports transactions to a running backup
 * (docs/internals/multi-key.md#consistent-backups). Each record describes one locked row that the node was
 * asked to store:
 *
 *     | size of the rest u32 | kind u8 | lock id | size of the key u32 | key | body |
 *
 * Numbers are big-endian. A page of the log may end inside a record. */
#ifndef MODEL_LOCK_LOG_H
#define MODEL_LOCK_LOG_H

#include "model/lock.h"

enum lock_record_kind {
    LOCK_RECORD_COMMIT = 1, /* The body is the commit record of this primary lock. */
    LOCK_RECORD_IMAGE =
        2, /* The body is the encoded row on which the lock was granted, or empty if there was none. */
};

/* Its byte strings are borrowed from the log. */
struct lock_record {
    enum lock_record_kind kind;
    struct lock_secondary lock;
    struct bytes body;
    struct bytes all_locks; /* Of a commit: the primary and the secondary locks, for lock_secondary_take. */
};

struct lock_log_page {
    uint64_t
        id; /* It changes whenever the node begins a new log, and is 0 in the page of an ordinary scan. */
    uint64_t from, end;   /* The positions of `bytes` and of the end of the log. */
    uint64_t highest_hlc; /* No lock that the node has stored has a later id. */
    uint64_t epoch;       /* The epoch of the node's ring. */
    struct bytes bytes;
};

/* Appends a commit if the row's lock is committed, and otherwise an image. Returns KV_E_NO_MEMORY. */
int lock_record_append(struct buf *log, struct bytes key, const struct wrapped *row);

/* Takes the first record off `log`. Returns KV_E_AGAIN if it is not whole yet, or KV_E_MALFORMED. */
int lock_record_take(struct bytes *log, struct lock_record *out);

#endif
