/* Reads and writes a whole collection in the inline form, for programs that do not work on pages. */
#ifndef COLLECTION_PAGER_WHOLE_H
#define COLLECTION_PAGER_WHOLE_H

#include "collection/pager/view.h"
#include "kv_update.h"

#define PAGER_READ_ATTEMPTS 32U

struct pager_result {
    int status;
    const char *message; /* Never NULL. */
    struct buf value;    /* Of a read. The callback may take the buffer, and leave {0}. */
    struct kv_stamp version;
    uint64_t expires_ms; /* Of a read: a time on the clock of kv_time_ms, or 0. */
    bool row_is_short;   /* Of a read: that time is the expiry of a hash's last field, and not of its key. */
    bool is_newer;       /* The read has not used the given root, but a later value of the key. */
    bool unknown;        /* A failed write may have been applied, or may still be. */
    uint32_t lost_pages; /* Pages below a lost page are not counted. */
    uint32_t items, lost_items; /* Of a root. `items` includes the lost ones. */
};

typedef void (*pager_result_fn)(struct pager_result *result, void *arg);

enum pager_read_mode {
    PAGER_READ_LATEST, /* If pages have been collected, the read goes on with the key's current value. */
    PAGER_READ_EXACT,  /* It ends with KV_E_STALE instead. */
    PAGER_READ_SALVAGE, /* As the first, but lost pages are only counted. The value is the rest, and may be empty. */
};

struct pager_read {
    struct bytes key;
    struct bytes root; /* If it is empty, the read begins with a strict get. */
    struct kv_stamp
        version; /* This and `expires_ms` belong to `root`, and are only passed on to the result. */
    uint64_t expires_ms;
    enum pager_read_mode mode;
    size_t limit_bytes; /* A larger paged collection is refused with KV_E_TOO_LARGE. 0: no limit. */
    struct page_view
        *view; /* Optional. It keeps the pages for the next read of this key, and must outlive the read. */
};

/* Returns the key's value at one moment; any value but a root is returned as it is. The call copies its arguments. A restarted walk
 * reuses its pages. The read fails with KV_E_NOT_FOUND, with KV_E_CORRUPT if a majority has confirmed the loss of a page, with
 * KV_E_STALE after PAGER_READ_ATTEMPTS walks, or with an error of the store. */
int pager_read(struct pager *pager, const struct pager_read *read, pager_result_fn done, void *arg);

struct pager_write {
    struct bytes key;
    struct bytes value; /* It is not a root, and it is borrowed until the callback. */
    struct paging_policy policy;
    enum kv_condition condition;
    struct kv_stamp version; /* For KV_IF_STAMP. */
    uint64_t ttl_ms;         /* This and `until` are as in struct kv_txn_write. */
    bool until;
};

/* Stores a value, in pages if the policy says so. The results are those of kv_txn. */
int pager_write(struct pager *pager, const struct pager_write *write, pager_result_fn done, void *arg);

/* Rewrites a collection that has lost pages with its remaining items and its TTL, or deletes it if no item remains. The result has
 * the counts of PAGER_READ_SALVAGE. KV_E_CONDITION: another client has changed the key meanwhile. */
int pager_drop_holes(struct pager *pager, struct bytes key, struct paging_policy policy, pager_result_fn done,
                     void *arg);

#endif
