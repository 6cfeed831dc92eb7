/* All keys with a prefix and their values, page by page in token order: what dump and backup read. A scan
 * asks every node for the keys and stamps that it has, so it knows the newest write of each key; a value
 * counts only if it is that one, or newer. What cannot be read now is tried again, for as long as there is
 * patience. */
#ifndef CMD_KVCLI_SWEEP_H
#define CMD_KVCLI_SWEEP_H

#include "cmd/kvcli/backup/archive.h"
#include "cmd/kvcli/backup/outage.h"
#include "cmd/kvcli/paged/paged.h"
#include "kv_causal.h"

#define SWEEP_ROWS_MAX 1000u

struct sweep_row {
    struct bytes key, value; /* A lock has the form that spare_save gives it. */
    uint64_t expires_ms;     /* since 1970, by the cluster's clock; 0: never */
    enum kv_kind kind;
    struct bytes
        state; /* The whole state of a mergeable key, whose `value` is its plain view. Otherwise it is empty. */
    int status;    /* KV_OK, or why there is no value */
    bool is_paged; /* `value` is the inline form of a collection that is stored in pages. */
    struct sweep *sweep;
    /* Private. */
    struct buf assembled;
    struct kv_stamp seen; /* by the scan */
    size_t key_at, key_len, value_at, value_len, state_len;
    bool gone;
};

struct sweep {
    struct cli *cli;
    struct walks *walks;  /* If it is NULL, the value of a paged collection is its root. */
    uint32_t patience_ms; /* for one page, while `waits` */
    bool waits;           /* for nodes that are down; cleared when patience has run out once */
    bool needs_all_sides; /* During a network partition, even a complete scan counts as having gaps. */
    void (*on_locked)(struct bytes key,
                      void *arg); /* Receives the keys that a replica has locked. May be NULL. */
    void *arg;
    /* Behind the rows: where the next page begins. Set it to go on with an earlier sweep. */
    uint64_t token;
    struct buf after;
    bool done;
    enum coverage coverage; /* the worst of all pages so far */
    struct outage outage;   /* what caused COVERAGE_LIVE_NODES */
    char obstacle[200];     /* What caused COVERAGE_GAPS, if not just nodes that are down. */
    /* Of the page: the rows are valid until the next one. */
    uint32_t count;
    struct sweep_row rows[SWEEP_ROWS_MAX];
    char message[200]; /* why it failed */
    /* Private. */
    int status;
    enum coverage page_coverage;
    struct outage page_outage;
    char coordinator[80];
    bool asks_one_replica;
    bool announced; /* that it waits */
    uint64_t next_token;
    struct buf next, bytes;
    bool next_done;
};

static inline bool sweep_has_root(const struct sweep_row *row)
{
    return row->status == KV_OK && !row->state.len && collection_is_root(row->value);
}

/* The next page; rows that were deleted meanwhile are left out. KV_OK; KV_E_CLOSED: Ctrl-C (app/stop.h);
 * or why it failed: s->message, and the page can be asked for again. */
int sweep_next(struct sweep *s, struct kv *kv);
void sweep_deinit(struct sweep *s);

/* Warns if the sweep has relied on re-replication. `result` is "backup" or "dump". */
void sweep_warn_of_outage(const struct sweep *s, const char *result);

#endif
