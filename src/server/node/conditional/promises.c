#include "base/mutant.h"
#include "base/number.h"
#include "model/guarded.h"
#include "model/pack.h"
#include "server/node/internal.h"

#include <stdlib.h>

#define PROMISES 65536u
#define BARE_MAX (1u << 20)
#define AHEAD_MS UINT64_C(2000) /* `until` is written for so long; renewed when half of it is left */

/* The rounds of keys that share a slot preempt each other, so even a tiny table has more slots than a node has rounds. */
static struct promise *slot(const struct node *n, uint64_t token)
{
    uint64_t slots = UINT64_C(16) * table_limit(n, PROMISES / 16);
    return &n->promises.table[(token * UINT64_C(0x9e3779b97f4a7c15) >> 48) * slots / PROMISES];
}
_Static_assert(PROMISES == 1u << (64 - 48), "the hash has as many bits");

/* Nothing of this key is above. */
static struct stamp latest(const struct promise *p, uint64_t token)
{
    return p->token == token ? p->own : p->stamp;
}

/* From here on `latest` is exact for this key, which may be another one. */
static void take_slot(struct node *n, uint64_t token, struct stamp stamp)
{
    struct promise *p = slot(n, token);
    n->promises.highest_hlc = hlc_merge(n->promises.highest_hlc, min_u64(stamp.hlc, n->promises.until));
    p->token = token;
    p->own = stamp;
    if (stamp_cmp(stamp, p->stamp) > 0)
        p->stamp = stamp;
}

/* Its request is refused by every replica by now. */
static bool is_over(const struct node *n, struct stamp stamp)
{
    return replica_too_old(n, stamp.hlc);
}

int promises_restore(struct node *n, struct bytes noted)
{
    if (noted.len != 0 && noted.len != 8)
        return KV_E_CORRUPT;
    if (noted.len)
        n->promises.before = (struct stamp){be64_get(noted.data), UINT64_MAX};
    MUTANT(promise_forgotten, n->promises.before = (struct stamp){0});
    n->promises.highest_hlc = n->promises.before.hlc;
    return KV_OK;
}

static void note(struct node *n, uint64_t until)
{
    uint8_t *value = arena_alloc(&n->out->arena, 8);
    if (!value || n->promises.asked) /* one after the other: each answer is for the latest */
        return;
    n->promises.asked = until;
    be64_put(value, until);
    struct effect *e = outbox_add(n->out, EF_STORE_META);
    e->op = id_make(ID_NODE, OP_PROMISES);
    e->meta.name = META_PROMISES;
    e->meta.value = bytes_of(value, 8);
}

/* Writes end in their order, so those that began before the table was there are over now. */
void promises_noted(struct node *n, int status)
{
    n->promises.unnoted = status != KV_OK;
    if (status == KV_OK)
        n->promises.until = n->promises.asked;
    n->promises.asked = 0;
}

/* ---- keys of which no row as new as the promise is here ---- */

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
static void bare_make_room(struct node *n)
{
    struct promises *all = &n->promises;
    while (map_count(&all->bare)) {
        struct bare *oldest = container_of(all->bare_by_age.next, struct bare, link);
        if (map_count(&all->bare) < table_limit(n, BARE_MAX) && !is_over(n, oldest->stamp))
            return;
        MUTANT(promise_table_refuses, if (!is_over(n, oldest->stamp)) return);
        MUTANT(promise_evicted, oldest->stamp = all->lapsed);
        all->lapsed = stamp_max(all->lapsed, oldest->stamp);
        bare_drop(all, oldest);
    }
    list_init(&all->bare_by_age);
}

static void bare_keep(struct node *n, uint64_t token, struct stamp stamp)
{
    struct promises *all = &n->promises;
    bare_make_room(n);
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
static struct stamp fence(const struct node *n, uint64_t token)
{
    return stamp_max(n->promises.before, floor_of(n, token));
}

/* It will never be given. */
static bool is_refused(const struct node *n, uint64_t token, struct stamp stamp)
{
    return stamp_cmp(stamp, stamp_max(fence(n, token), latest(slot(n, token), token))) <= 0;
}

static bool is_preempted(const struct node *n, uint64_t token, struct stamp ballot)
{
    return stamp_cmp(ballot, fence(n, token)) <= 0 ||
           (n->promises.table && stamp_cmp(ballot, latest(slot(n, token), token)) < 0);
}

bool promise_waits(struct node *n, uint64_t token, struct stamp stamp)
{
    struct promises *all = &n->promises;
    if (!all->table && !begin(all))
        return false;
    if (is_refused(n, token, stamp))
        return false;
    if (stamp.hlc + hlc_from_ms(AHEAD_MS) / 2 > all->until)
        note(n, stamp.hlc + hlc_from_ms(AHEAD_MS));
    return (stamp.hlc > all->until && !all->unnoted) || slot(n, token)->writing;
}

bool promise_holds_up(struct node *n, const struct msg_write *w)
{
    struct promises *all = &n->promises;
    struct stamp stamp = w->row.stamp;
    bool by_update = w->row.flags & ROW_UPDATED && !(w->flags & (WRITE_HANDOFF | WRITE_BACK));
    if (!by_update || stamp.hlc <= all->until || all->unnoted || (!all->table && !begin(all)))
        return false;
    if (is_preempted(n, key_token(w->key), stamp))
        return false;
    note(n, stamp.hlc + hlc_from_ms(AHEAD_MS));
    return all->asked != 0;
}

int promise_give(struct node *n, uint64_t token, struct stamp stamp)
{
    struct promises *all = &n->promises;
    if (!all->table)
        return KV_E_NO_MEMORY;
    struct promise *p = slot(n, token);
    if (is_refused(n, token, stamp) || stamp.hlc > all->until || p->writing)
        return KV_E_AGAIN;
    bare_keep(n, token, stamp);
    MUTANT(promise_table_refuses, if (map_count(&all->bare) > table_limit(n, BARE_MAX)) return KV_E_OVERLOADED);
    hlc_heard(n, stamp.hlc);
    MUTANT(streak_overtaken, if (p->token == token) return KV_OK);
    take_slot(n, token, stamp);
    return KV_OK;
}

bool promise_is_last(void *node, uint64_t token, struct stamp stamp)
{
    const struct node *n = node;
    const struct promise *p = n->promises.table ? slot(n, token) : NULL;
    return p && p->token == token && stamp_cmp(p->own, stamp) == 0 &&
           (!support_allows(&n->support, FEATURES_ORDERING) || reservation_allows_streak(n, token));
}

uint64_t promises_highest_hlc(const struct node *n)
{
    return hlc_merge(n->promises.highest_hlc, n->floors.highest_hlc);
}

/* An upper bound on the key's promises, of any age, whose rounds have left no row here. */
static struct stamp bare_promise(const struct node *n, uint64_t token)
{
    const struct promises *all = &n->promises;
    if (!all->table)
        return all->before;
    const struct bare *b = map_get(&all->bare, token);
    struct stamp slotted = latest(slot(n, token), token), unlisted = all->lapsed;
    if (gaps_has(&n->damaged.gaps, token)) /* The row that has ended a promise may be lost. */
        unlisted = (struct stamp){all->highest_hlc, UINT64_MAX};
    struct stamp promise = stamp_max(all->before, stamp_cmp(slotted, unlisted) < 0 ? slotted : unlisted);
    return b ? stamp_max(promise, b->stamp) : promise;
}

bool promise_is_above(const struct node *n, uint64_t token, struct stamp position)
{
    MUTANT(repair_ignores_old_promise, if (is_over(n, bare_promise(n, token))) return false);
    return stamp_cmp(position, bare_promise(n, token)) < 0;
}

/* Whether a round that may still send its accept has been promised that it need not see this row. */
static bool meets_promise(const struct node *n, uint64_t token, const struct row *row)
{
    struct stamp promise = bare_promise(n, token);
    MUTANT(repair_ignores_promise, return false);
    return (row->flags & ROW_UPDATED) && stamp_cmp(row->stamp, promise) < 0 && !is_over(n, promise);
}

/* A member of release 0.4.0 or older would count a rejected row. */
static bool admit_repair(const struct node *n, uint64_t token, const struct row *row)
{
    return support_allows(&n->support, FEATURES_ORDERING) || !meets_promise(n, token, row);
}

bool promise_admit(const struct node *n, const struct msg_write *w)
{
    if (!(w->row.flags & ROW_UPDATED))
        return true;
    uint64_t token = key_token(w->key);
    if (w->flags & WRITE_HANDOFF)
        return admit_repair(n, token, &w->row);
    if (w->flags & WRITE_BACK) { /* The reader counts the acknowledgement towards its majority. */
        const struct bare *b = map_get(&n->promises.bare, token);
        bool by_its_holder = b && !stamp_is_zero(w->base) && stamp_cmp(b->stamp, w->base) == 0;
        return by_its_holder || !meets_promise(n, token, &w->row);
    }
    MUTANT(no_promise, return true);
    return w->row.stamp.hlc <= n->promises.until && !is_preempted(n, token, w->row.stamp);
}

/* A row of the key comes in, with or without a promise. */
static void pass(struct promise *p, uint64_t token, struct stamp stamp)
{
    if (p->token == token && stamp_cmp(stamp, p->own) > 0)
        p->own = stamp;
    if (stamp_cmp(stamp, p->stamp) > 0)
        p->stamp = stamp;
}

void promise_writing(struct node *n, uint64_t token, const struct row *row)
{
    struct promise *p = slot(n, token);
    p->writing++;
    if (row->flags & ROW_UPDATED && stamp_cmp(row->stamp, latest(p, token)) >= 0)
        take_slot(n, token, row->stamp);
    else
        pass(p, token, row->stamp);
}

void promise_written(struct node *n, uint64_t token, struct stamp position, int status)
{
    struct bare *b = map_get(&n->promises.bare, token);
    slot(n, token)->writing--;
    if (b && status == KV_OK && stamp_cmp(position, b->stamp) >= 0)
        bare_drop(&n->promises, b);
}

static void count_pack(struct node *n, const struct blob *pack, bool begins)
{
    struct bytes rest = blob_bytes(pack);
    struct packed_row p;
    while (rest.len && pack_take(&rest, &p) == KV_OK) {
        uint64_t token = key_token(p.key);
        if (begins) {
            slot(n, token)->writing++;
            pass(slot(n, token), token, p.row.stamp);
        } else {
            slot(n, token)->writing--;
        }
    }
}

int promise_pack(struct node *n, uint64_t op, struct blob *pack)
{
    if (!n->promises.table)
        return KV_OK;
    int rc = map_set(&n->promises.packs, op, pack);
    if (rc == KV_OK)
        count_pack(n, blob_ref(pack), true);
    return rc;
}

void promise_pack_written(struct node *n, uint64_t op)
{
    struct blob *pack = n->promises.packs.entries ? map_remove(&n->promises.packs, op) : NULL;
    if (pack)
        count_pack(n, pack, false);
    blob_unref(pack);
}

bool promises_hold(struct node *n, const struct blob *pack)
{
    struct bytes rest = blob_bytes(pack);
    struct packed_row p;
    while (!support_allows(&n->support, FEATURES_ORDERING) && rest.len && pack_take(&rest, &p) == KV_OK)
        if (!admit_repair(n, key_token(p.key), &p.row))
            return true;
    return false;
}

struct blob *promises_pass(struct node *n, const struct blob *pack)
{
    struct bytes rest = blob_bytes(pack);
    struct blob *allowed = blob_create(rest.len);
    struct packed_row p;
    size_t len = 0;
    while (allowed && rest.len) {
        const uint8_t *row = rest.data;
        if (pack_take(&rest, &p) != KV_OK)
            break;
        if (!admit_repair(n, key_token(p.key), &p.row)) {
            entropy_again(n->entropy, n->now, token_partition(key_token(p.key), n->partitions));
            continue;
        }
        memcpy(allowed->data + len, row, (size_t)(rest.data - row));
        len += (size_t)(rest.data - row);
    }
    struct blob *out = allowed ? blob_copy(bytes_of(allowed->data, len)) : NULL;
    blob_unref(allowed);
    return out;
}

static void drop_pack(uint64_t op, void *pack, void *arg)
{
    (void)op;
    (void)arg;
    blob_unref(pack);
}

void promises_deinit(struct node *n)
{
    map_deinit_freeing(&n->promises.bare);
    free(n->promises.table);
    map_each(&n->promises.packs, drop_pack, NULL);
    map_deinit(&n->promises.packs);
}
