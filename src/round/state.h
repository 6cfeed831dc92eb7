/* What the files of a round share:
 *
 *     round.c    runs the members, and replies to them
 *     join.c     chooses the members, and adds the keys that they declare
 *     fetch.c    adds the keys that they compute
 *     read.c     fills the cells
 *     pages.c    stores the new pages of large collections
 *     store.c    commits the result, in the way that ending.h chooses
 */
#ifndef ROUND_STATE_H
#define ROUND_STATE_H

#include "base/assert.h"
#include "base/mutant.h"
#include "kv_gateway.h"
#include "round/ending.h"
#include "round/known.h"
#include "round/rounds.h"

#define ROUND_NO_MEMORY "the gateway has reached its --memory limit; nothing was changed"
#define ROUND_NOT_BEGUN "out of memory; nothing was done"
#define ROUND_FLAGS     ((uint32_t)KV_PATIENT | KV_PAGED) /* Of every request. */
#define ROUND_STOPPING  "the gateway is stopping; nothing was done"

/* round_enter has the transitions. */
enum round_phase {
    ROUND_LOADING,  /* It fills the cells of the first member. */
    ROUND_CHOOSING, /* No member runs. It may read the keys of its joiners. */
    ROUND_RUNNING,  /* The last member has the cells to itself. */
    ROUND_FETCHING, /* That member waits for further keys. */
    ROUND_PAGING,
    ROUND_COMMITTING,
    ROUND_ENDED,
};

struct round_key {
    struct step_cell state;
    struct line *line;  /* The round takes members from this line. NULL: the round lacks the key's turn. */
    bool borrows_line;  /* The turn belongs to a member, which keeps it when it leaves the round. */
    bool wants_lock;    /* An earlier attempt has written the key, or has failed at its condition. */
    uint64_t stable_ms; /* The time until the value or one of its fields expires; 0: never. */
    struct writing writing;
    uint64_t site;           /* Of a key that a script has computed (forecast.h); otherwise 0. */
    struct kv_stamp prelock; /* The id of the lock, or zero. */
    bool was_root;
    size_t inline_bytes; /* The size of the inline collection that was read, or 0. */
};

struct round;

/* A pass over the cells that reads their keys or commits their pages, and its first error. */
struct round_reads {
    uint32_t next, pending;
    void (*then)(struct round *round);
    int status;
    struct hashed_key failed;
    char message[400];
};

/* What becomes of the running member. */
enum member_fate {
    MEMBER_STAYS,
    MEMBER_POSTPONED, /* It goes back to where it waited, and the round commits the earlier members. */
    MEMBER_REQUEUED,  /* It starts again in the lines of `next_keys`. */
    MEMBER_FAILED,    /* It fails with the error of the reads. */
    MEMBER_STALE,     /* It has met a collected page, so its roots are outdated. */
};

/* The keys that the members of the current attempt compute. */
struct round_fetch {
    uint32_t first_end; /* The end of the cells that the first member has fetched; 0: it has fetched none. */
    struct fetch_order order; /* It waits for the cells from `begin` on. */
    uint32_t begin;
    struct key_set next_keys;
};

struct round {
    struct rounds *all;
    enum round_phase phase;
    struct round_member *first; /* Each attempt begins with the keys of this command. */
    uint32_t first_count;       /* The number of those keys. */
    struct list members;        /* The host keeps a reply for each. */
    struct list joiners;        /* The commands that will run next. The round has their declared keys. */
    uint32_t conflicts;
    bool lock_free;  /* The nodes have refused to lock these keys. */
    bool uses_cache; /* The current attempt takes values from known.h. */
    struct task task;
    struct list paged_writes; /* They outlast an attempt; see pages.c. */

    /* The requests in flight. */
    uint64_t arrival_limit; /* The commands below it were waiting when the requests were sent. */
    struct round_reads reads;
    struct round_key *written; /* By a write of one key. */
    uint8_t acked; /* The replicas that have acknowledged the last request, for WAIT; 0: unknown. */

    /* The current attempt. */
    struct step_state step;
    struct arena arena; /* The keys that the attempt adds, and the lists of its requests. */
    enum round_source source;
    uint32_t prelock_count, ticket_count;
    struct round_fetch fetch;
    enum member_fate fate;
    uint32_t member_count; /* Including the joiners. */
    size_t reply_bytes, paging_bytes;
    uint64_t begun_ms;
    uint64_t filled_ms, computed_ms; /* When the cells were filled, and when the commit began. */
    uint64_t cell_lag_ms; /* How long before its filling the hash fields of a cell are judged, at most. */

    struct round_key first_keys[];
};

#define TO(phase) (1U << ROUND_##phase)

static inline void round_enter(struct round *round, enum round_phase phase)
{
    static const uint32_t NEXT[] = {
        [ROUND_LOADING] = TO(CHOOSING) | TO(LOADING) | TO(ENDED),
        [ROUND_CHOOSING] = TO(RUNNING) | TO(PAGING) | TO(LOADING) | TO(ENDED),
        [ROUND_RUNNING] = TO(CHOOSING) | TO(FETCHING),
        [ROUND_FETCHING] = TO(RUNNING),
        [ROUND_PAGING] = TO(COMMITTING) | TO(LOADING) | TO(ENDED),
        [ROUND_COMMITTING] = TO(LOADING) | TO(ENDED),
        [ROUND_ENDED] = 0,
    };
    bool runs_members = phase == ROUND_CHOOSING || phase == ROUND_RUNNING || phase == ROUND_FETCHING;
    KV_ASSERT(NEXT[round->phase] >> phase & 1U);
    KV_ASSERT(round->reads.pending == 0); /* A late result would fill a cell of the next attempt. */
    KV_ASSERT(round->members.next == &round->first->link && round->step.count >= round->first_count);
    KV_ASSERT(runs_members || list_empty(&round->joiners));
    KV_ASSERT(round->prelock_count == 0 || round->source == ROUND_PRELOCKED);
    round->phase = phase;
}

#undef TO

static inline struct round_key *round_key_of(struct step_cell *cell)
{
    return container_of(cell, struct round_key, state);
}

static inline struct round_key *round_key_at(const struct round *round, uint32_t i)
{
    return round_key_of(round->step.cells[i]);
}

static inline struct round *round_of(const struct step_state *step)
{
    return container_of(step, struct round, step);
}

static inline bool member_has(const struct round_member *m, enum member_trait trait)
{
    return m->all->port->has(m, trait);
}

static inline uint64_t rounds_now_ms(const struct rounds *all, enum round_clock clock)
{
    return all->port->now_ms(all, clock);
}

static inline bool rounds_are_closed(const struct rounds *all)
{
    return all->port->is_closed(all);
}

static inline bool same_version(struct kv_stamp a, struct kv_stamp b)
{
    return a.hlc == b.hlc && a.origin == b.origin;
}

static inline bool round_is_shared(const struct round *round)
{
    return round->members.next != round->members.prev;
}

/* ---- line.c ---- */

/* Puts a command whose round has ended in the lines of other keys. It keeps its age. */
void line_reenter(struct round_member *m, const struct key_set *keys, uint32_t conflicts);

enum line_state { LINE_FREE, LINE_BUSY, LINE_PRELOCKED };

/* The mark lasts until the round ends its turn. */
void line_mark_prelocked(struct line *line);
enum line_state line_state_of(const struct rounds *all, uint64_t hash);

/* The line of key `i` of a command that has its turn, or NULL if that is also the previous key's line. */
struct line *line_of_key(const struct round_member *m, uint32_t i);

struct line *line_take_if_free(struct rounds *all,
                               struct hashed_key key);    /* NULL: the caller gets no turn. */
struct round_member *line_front(const struct line *line); /* NULL: no command waits. */
void line_put_back(struct round_member *m); /* To the front of the line in which it has waited. */
void line_release(struct line *line);

/* For a round that has the line's turn: moves to `out` the commands with an arrival below `limit` that need a majority for all of
 * `keys`. The caller must end them. */
void line_take_dependents(struct line *line, const struct key_set *keys, uint64_t limit, struct list *out);

/* ---- read.c ---- */

/* These four fill the cells for a new attempt, and call round_begin_attempt or round_fail, perhaps at once. */
void round_load(struct round *round);
void round_read_each_key(struct round *round);
void round_read_snapshot(struct round *round);
/* After a conflict. `current` is the result of a failed compare-and-set, or NULL. */
void round_retry(struct round *round, const struct kv_result *current);

bool round_retry_without_locks(struct round *round, int status); /* False: that would not help. */

/* Fills the cells from `begin` on, and calls `then`, perhaps at once. */
void round_read_keys(struct round *round, uint32_t begin, void (*then)(struct round *round));

void round_note_failure(struct round_reads *reads, struct bytes key, int status, const char *message);

bool round_begin_requests(struct round *round); /* Returns false if the round has ended. */

/* Whether the round keeps its values in known.h, and may begin with values from there. */
bool round_caches(const struct round *round);

/* ---- pages.c ---- */

/* Gives each changed collection the form in which it is stored. Calls `then`, round_retry or round_fail, perhaps at once. */
void round_store_pages(struct round *round, void (*then)(struct round *round));

/* Fills in `ticket_count` conditions and as many writes, which the commit must include. */
void round_describe_tickets(const struct round *round, struct kv_txn_condition *conditions,
                            struct kv_txn_write *writes);

void round_report_roots(const struct round *round); /* Tells the collector what the round has stored. */
void round_free_pages(struct round *round);

/* ---- store.c ---- */

void round_commit(struct round *round); /* Stores or validates what the members have done. */

/* ---- join.c ---- */

void round_gather(struct round *round); /* Takes joiners, and adds an empty cell for each new key. */
bool round_is_full(const struct round *round);
void round_put_back(struct list *commands);

/* Whether members other than the first may add keys. Without a prelock, they may until `conflicts_max` conflicts. */
bool round_may_grow(const struct round *round, uint32_t conflicts_max);

/* Whether the member that has just run would have behaved differently in a round of its own. */
bool round_must_postpone(const struct round *round, const struct round_member *m);

/* ---- fetch.c ---- */

/* The keys that the first member will probably use in its next attempt. They include `next`, unless that is empty. */
struct key_set round_expected_keys(struct round *round, struct bytes next);

/* ---- round.c ---- */

struct round_key *round_add_key(struct round *round, struct bytes name); /* NULL: out of memory */
void round_show_key(struct step_cell *cell, const struct round_member *member);
void round_reset(struct round *round); /* Leaves only the first member, and empty cells for its keys. */
void round_begin_attempt(struct round *round); /* The cells are filled. */
void round_succeed(struct round *round);
void round_fail(struct round *round, int status, bool unknown, const char *message);

/* Counts a conflict. Returns true if the caller is to fill the cells again, and false if the round has ended. */
bool round_may_retry(struct round *round);

#endif
