/* A transaction that kvcli or the gateway assembles from its input. The draft owns copies of all keys and values. */
#ifndef CMD_SHARED_TXN_DRAFT_H
#define CMD_SHARED_TXN_DRAFT_H

#include "base/arena.h"
#include "base/buf.h"
#include "kv_txn.h"

#define TXN_TTL_MAX_S INT64_C(3153600000) /* One hundred years, as for a put. */

struct txn_draft {
    struct arena arena;
    struct buf conditions, reads, writes; /* Arrays of the items of struct kv_txn. */
    size_t key_bytes, value_bytes;
    char error[200]; /* Why the latest call failed. */
};

void txn_draft_init(struct txn_draft *draft);
void txn_draft_deinit(struct txn_draft *draft);

/* Each returns KV_E_INVALID, KV_E_TOO_LARGE or KV_E_NO_MEMORY and sets `error` if the item cannot be added. */
int txn_draft_condition(struct txn_draft *draft, struct kv_txn_condition condition);
int txn_draft_read(struct txn_draft *draft, struct kv_key key);
int txn_draft_write(struct txn_draft *draft, struct kv_txn_write write);

/* Sets `error` and returns `status`. */
int txn_draft_fail(struct txn_draft *draft, int status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* The result borrows from the draft. */
struct kv_txn txn_draft_view(const struct txn_draft *draft);

#endif
