/* What the files of the paged workload share. */
#ifndef SIM_PAGED_STATE_H
#define SIM_PAGED_STATE_H

#include "collection/pager/commit.h"
#include "collection/pager/page_set.h"
#include "collection/pager/port.h"
#include "collection/pager/whole.h"
#include "model/collection/collection.h"
#include "sim/run_internal.h"

#define PAGED_CLIENTS    5U
#define PAGED_KEYS       2U
#define PAGED_FIELDS     26U
#define PAGED_TTL_MAX_MS 1500U

/* The reference for a hash or a sorted set. Item i is named by the i-th letter, and the value 0 means that it is absent. */
struct contents {
    uint8_t values[PAGED_FIELDS];
};

struct paged_row {
    struct buf value; /* It is empty if the key is absent, and the version is then zero. */
    struct kv_stamp version;
};

enum paged_verb {
    PAGED_IDLE,
    PAGED_CHANGE,
    PAGED_COPY,
    PAGED_RENAME,
    PAGED_BACKUP,
    PAGED_RESTORE,
    PAGED_OVERWRITE,
    PAGED_EXPIRE,
    PAGED_COLLECT
};

struct paged_client {
    struct paged *paged;
    struct sim_kv *kv;
    struct pager *pager;
    struct list calls;
    struct sim_timer next, tick, crash;
    struct paged_row rows[PAGED_KEYS]; /* What it has read last. */

    /* The current operation. */
    enum paged_verb verb;
    uint32_t source, target, attempts;
    uint64_t seed; /* Every attempt draws the same changes. */
    struct kv_stamp prelock;
    struct contents intended;
    struct buf value;
    struct page_view *view;
    struct page_commit *commit;
};

struct paged {
    struct run *run;
    struct sim *sim;
    enum collection_kind kind;
    struct paging_policy policy;
    uint32_t left;
    uint64_t gap_us;
    bool faulty;
    struct paged_client clients[PAGED_CLIENTS];

    struct map
        contents; /* For the hash of each value that a client has tried to store, and for that of its contents. */
    struct page_set pages;
    struct map deletions; /* For the hash of a page's record, the time of its first deletion. */
};

static inline struct bytes paged_key(uint32_t number)
{
    return bytes_str(number ? "paged/b" : "paged/a");
}

static inline bool paged_one_in(const struct paged *p, uint64_t count)
{
    return sim_between(p->sim, 1, count) == 1;
}

/* paged.c */
void paged_operation_ended(struct paged_client *c, int status);

/* paged_operations.c */
void paged_begin(struct paged_client *c, enum paged_verb verb, uint32_t key);

/* paged_port.c */
struct pager_port paged_port(struct paged_client *c);
int paged_submit(void *client, const struct pager_order *order);
void paged_close_calls(struct paged_client *c);

/* sim/check/paged_check.c */
void paged_check_order(struct paged_client *c, const struct pager_order *order);
/* `value` was the key's decided value at some time after `since_us`. */
void paged_check_decided(struct paged *p, struct bytes value, uint64_t since_us);
/* `stored` is empty if it is not known which value was read. */
void paged_check_read(struct paged *p, struct bytes stored, struct bytes assembled);
struct contents paged_contents_of(const struct paged *p, struct bytes stored);
uint32_t paged_count_garbage(struct paged *p, const struct paged_row rows[PAGED_KEYS]);

#endif
