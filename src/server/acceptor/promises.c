/* The promises to accept no ballot of a key below a given one. Keys share slots by their hash, so a promise may bind other keys
 * too, which only costs another round. The disk has only an upper bound on all promises, which replaces them at a restart.
 *
 * A row that arrives below a promise in any other way than by an accept is *late*. The replica stores it, but rejects it
 * (rejections.c): the promised round may have replaced the row without having seen it. That round may have left its own row on
 * a disk that is absent, so the age of the promise does not matter. */
#include <stdlib.h>

#include "model/pack.h"
#include "server/acceptor/internal.h"

#define PROMISES 65536u
#define BARE_MAX (1u << 20)
#define AHEAD_MS UINT64_C(2000) /* The bound leads the ballots by this, and is renewed halfway. */

struct promise {
    struct stamp stamp; /* The highest ballot of all keys in this slot. */
    uint64_t token;     /* The key that was promised or accepted last. */
    struct stamp own;   /* The highest ballot that was promised for that key, or is stored. */
    uint32_t writing;   /* The rows of the slot's keys that are on their way to the disk. */
};

/* The rounds of keys that share a slot preempt each other, so even a tiny table has more slots than a node has rounds. */
static struct promise *slot(const struct acceptor *a, uint64_t token)
{
    uint64_t slots = UINT64_C(16) * limit_of(a, PROMISES / 16);
    return &a->promises.table[(token * UINT64_C(0x9e3779b97f4a7c15) >> 48) * slots / PROMISES];
}
static_assert(PROMISES == 1u << (64 - 48), "the hash has as many bits");

/* An upper bound on the key's promised and stored ballots. */
static struct stamp latest(const struct promise *p, uint64_t token)
{
    return p->token == token ? p->own : p->stamp;
}

/* Makes `latest` exact for this key, and no longer for the slot's previous key. */
static void take_slot(struct acceptor *a, uint64_t token, struct stamp stamp)
{
    struct promise *p = slot(a, token);
    a->promises.highest_hlc = hlc_merge(a->promises.highest_hlc, min_u64(stamp.hlc, a->promises.until));
    p->token = token;
    p->own = stamp;
    p->stamp = stamp_max(p->stamp, stamp);
}

int promises_restore(struct promises *all, struct bytes noted)
{
    if (noted.len != 0 && noted.len != 8)
        return KV_E_CORRUPT;
    if (noted.len)
        all->before = (struct stamp){be64_get(noted.data), UINT64_MAX};
    MUTANT(promise_forgotten, all->before = (struct stamp){0});
    all->highest_hlc = all->before.hlc;
    return KV_OK;
}

static void note(struct acceptor *a, const struct acceptor_step *at, uint64_t until)
{
    uint8_t *value = arena_alloc(&at->out->arena, 8);
    if (!value || a->promises.asked) /* Only one bound is written at a time. */
        return;
    a->promises.asked = until;
    be64_put(value, until);
    struct effect *e = outbox_add(at->out, EF_STORE_META);
    e->op = a->config.promises.op;
    e->meta.name = a->config.promises.name;
    e->meta.value = bytes_of(value, 8);
}

/* Writes end in their order, so those that began before the table was there are over now. */
void promises_noted(struct promises *all, int status)
{
    all->unnoted = status != KV_OK;
    if (status == KV_OK)
        all->until = all->asked;
    all->asked = 0;
}

/* ---- Bare promises, whose rounds have left no row here ---- */

struct bare {
    struct list link; /* by age, nearly */
    uint64_t token;
    struct stamp stamp;
};

static void bare_drop(struct promises *all, struct bare *b)
{
    map_remove(&all->bare, b->token);
    list_remove(&b->link);
    free(b);
}

/* An entry only makes `lapsed` more exact, so the oldest entries can leave at any time. */
static void bare_make_room(struct acceptor *a, const struct acceptor_step *at)
{
    struct promises *all = &a->promises;
    while (map_count(&all->bare)) {
        struct bare *oldest = container_of(all->bare_by_age.next, struct bare, link);
        if (map_count(&all->bare) < limit_of(a, BARE_MAX) && !is_too_old(a, at, oldest->stamp.hlc))
            return;
        MUTANT(promise_table_refuses, if (!is_too_old(a, at, oldest->stamp.hlc)) return);
        MUTANT(promise_evicted, oldest->stamp = all->lapsed);
        all->lapsed = stamp_max(all->lapsed, oldest->stamp);
        bare_drop(all, oldest);
    }
}

static void bare_keep(struct acceptor *a, const struct acceptor_step *at, uint64_t token, struct stamp stamp)
{
    struct promises *all = &a->promises;
    bare_make_room(a, at);
    struct bare *b = map_get(&all->bare, token);
    if (!b && (!(b = calloc(1, sizeof *b)) || map_set(&all->bare, token, b) != KV_OK)) {
        free(b);
        all->lapsed = stamp_max(all->lapsed, stamp);
        return;
    }
    list_remove(&b->link);
    list_push_back(&all->bare_by_age, &b->link);
    b->token = token;
    b->stamp = stamp_max(b->stamp, stamp);
}

static bool begin(struct promises *all)
{
    all->table = calloc(PROMISES, sizeof *all->table);
    return all->table;
}

/* The replica behaves as if it had promised this ballot for the key. */
static struct stamp fence(const struct acceptor *a, const struct acceptor_step *at, uint64_t token)
{
    return stamp_max(a->promises.before, floor_of(a, at, token));
}

/* Whether this promise will never be given. */
static bool is_refused(const struct acceptor *a, const struct acceptor_step *at, uint64_t token,
                       struct stamp stamp)
{
    return stamp_cmp(stamp, stamp_max(fence(a, at, token), latest(slot(a, token), token))) <= 0;
}

static bool is_preempted(const struct acceptor *a, const struct acceptor_step *at, uint64_t token,
                         struct stamp ballot)
{
    return stamp_cmp(ballot, fence(a, at, token)) <= 0 ||
           (a->promises.table && stamp_cmp(ballot, latest(slot(a, token), token)) < 0);
}

bool promise_waits(struct acceptor *a, const struct acceptor_step *at, uint64_t token, struct stamp stamp)
{
    struct promises *all = &a->promises;
    if (!all->table && !begin(all))
        return false;
    if (is_refused(a, at, token, stamp))
        return false;
    if (stamp.hlc + hlc_from_ms(AHEAD_MS) / 2 > all->until)
        note(a, at, stamp.hlc + hlc_from_ms(AHEAD_MS));
    return (stamp.hlc > all->until && !all->unnoted) || slot(a, token)->writing;
}

bool promise_holds_up(struct acceptor *a, const struct acceptor_step *at, const struct msg_write *w)
{
    struct promises *all = &a->promises;
    struct stamp stamp = w->row.stamp;
    bool by_update = w->row.flags & ROW_UPDATED && !(w->flags & (WRITE_HANDOFF | WRITE_BACK));
    if (!by_update || stamp.hlc <= all->until || all->unnoted || (!all->table && !begin(all)))
        return false;
    if (is_preempted(a, at, key_token(w->key), stamp))
        return false;
    note(a, at, stamp.hlc + hlc_from_ms(AHEAD_MS));
    return all->asked != 0;
}

int promise_give(struct acceptor *a, const struct acceptor_step *at, uint64_t token, struct stamp stamp)
{
    struct promises *all = &a->promises;
    if (!all->table)
        return KV_E_NO_MEMORY;
    struct promise *p = slot(a, token);
    if (is_refused(a, at, token, stamp) || stamp.hlc > all->until || p->writing)
        return KV_E_AGAIN;
    bare_keep(a, at, token, stamp);
    MUTANT(promise_table_refuses, if (map_count(&all->bare) > limit_of(a, BARE_MAX)) return KV_E_OVERLOADED);
    MUTANT(streak_overtaken, if (p->token == token) return KV_OK);
    take_slot(a, token, stamp);
    return KV_OK;
}

bool acceptor_is_last(const struct acceptor *a, const struct acceptor_step *at, uint64_t token,
                      struct stamp ballot)
{
    const struct promise *p = a->promises.table ? slot(a, token) : NULL;
    return p && p->token == token && stamp_cmp(p->own, ballot) == 0 &&
           reservation_allows_streak(&a->reservations, at->now_us, token);
}

/* An upper bound on the key's promises, of any age, whose rounds have left no row here. */
static struct stamp bare_promise(const struct acceptor *a, const struct acceptor_step *at, uint64_t token)
{
    const struct promises *all = &a->promises;
    if (!all->table)
        return all->before;
    const struct bare *b = map_get(&all->bare, token);
    struct stamp slotted = latest(slot(a, token), token), unlisted = all->lapsed;
    if (gaps_has(at->lost, token)) /* The row that has ended a promise may be lost. */
        unlisted = (struct stamp){all->highest_hlc, UINT64_MAX};
    struct stamp promise = stamp_max(all->before, stamp_cmp(slotted, unlisted) < 0 ? slotted : unlisted);
    return b ? stamp_max(promise, b->stamp) : promise;
}

bool promise_is_above(const struct acceptor *a, const struct acceptor_step *at, uint64_t token,
                      struct stamp position)
{
    MUTANT(repair_ignores_old_promise, if (is_too_old(a, at, bare_promise(a, at, token).hlc)) return false);
    return stamp_cmp(position, bare_promise(a, at, token)) < 0;
}

/* Whether a round that may still send its accept has been promised that it need not see this row. */
static bool meets_promise(const struct acceptor *a, const struct acceptor_step *at, uint64_t token,
                          const struct row *row)
{
    struct stamp promise = bare_promise(a, at, token);
    MUTANT(repair_ignores_promise, return false);
    return (row->flags & ROW_UPDATED) && stamp_cmp(row->stamp, promise) < 0 &&
           !is_too_old(a, at, promise.hlc);
}

bool promise_admit(const struct acceptor *a, const struct acceptor_step *at, const struct msg_write *w)
{
    if (!(w->row.flags & ROW_UPDATED) || (w->flags & WRITE_HANDOFF))
        return true;
    uint64_t token = key_token(w->key);
    if (w->flags & WRITE_BACK) /* The reader counts the acknowledgement towards its majority. */
        return !meets_promise(a, at, token, &w->row);
    MUTANT(no_promise, return true);
    return w->row.stamp.hlc <= a->promises.until && !is_preempted(a, at, token, w->row.stamp);
}

/* A row of the key comes in, with or without a promise. */
static void pass(struct promise *p, uint64_t token, struct stamp stamp)
{
    if (p->token == token)
        p->own = stamp_max(p->own, stamp);
    p->stamp = stamp_max(p->stamp, stamp);
}

void promise_writing(struct acceptor *a, uint64_t token, const struct row *row)
{
    struct promise *p = slot(a, token);
    p->writing++;
    if (row->flags & ROW_UPDATED && stamp_cmp(row->stamp, latest(p, token)) >= 0)
        take_slot(a, token, row->stamp);
    else
        pass(p, token, row->stamp);
}

void promise_written(struct acceptor *a, uint64_t token, struct stamp position, int status)
{
    struct bare *b = map_get(&a->promises.bare, token);
    slot(a, token)->writing--;
    if (b && status == KV_OK && stamp_cmp(position, b->stamp) >= 0)
        bare_drop(&a->promises, b);
}

static void count_pack(struct acceptor *a, const struct blob *pack, bool begins)
{
    struct bytes rest = blob_bytes(pack);
    struct packed_row p;
    while (rest.len && pack_take(&rest, &p) == KV_OK) {
        uint64_t token = key_token(p.key);
        if (begins) {
            slot(a, token)->writing++;
            pass(slot(a, token), token, p.row.stamp);
        } else {
            slot(a, token)->writing--;
        }
    }
}

bool acceptor_pack_begins(struct acceptor *a, uint64_t op, struct blob *pack)
{
    if (!a->promises.table)
        return true;
    if (map_set(&a->promises.packs, op, pack) != KV_OK)
        return false;
    count_pack(a, blob_ref(pack), true);
    return true;
}

void acceptor_pack_ended(struct acceptor *a, uint64_t op)
{
    struct blob *pack = a->promises.packs.entries ? map_remove(&a->promises.packs, op) : NULL;
    if (pack)
        count_pack(a, pack, false);
    blob_unref(pack);
}

static void drop_pack(uint64_t op, void *pack, void *arg)
{
    (void)op;
    (void)arg;
    blob_unref(pack);
}

void promises_deinit(struct promises *all)
{
    map_deinit_freeing(&all->bare);
    free(all->table);
    map_each(&all->packs, drop_pack, NULL);
    map_deinit(&all->packs);
}
