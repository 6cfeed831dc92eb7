#include "base/mutant.h"
#include "model/guarded.h"
#include "model/pack.h"
#include "server/node/internal.h"

#include <stdlib.h>

#define PROMISES    65536u
#define BARE_MAX    (1u << 20)
#define LATE_ROUNDS 3u             /* See promises_tick. */
#define AHEAD_MS    UINT64_C(2000) /* `until` is written for so long; renewed when half of it is left */

static struct promise *slot(const struct node *n, uint64_t token)
{
    return &n->promises.table[token * UINT64_C(0x9e3779b97f4a7c15) >> 48];
}
_Static_assert(PROMISES == 1u << (64 - 48), "the hash has as many bits");

/* Nothing of this key is above. */
static struct stamp latest(const struct promise *p, uint64_t token)
{
    return p->token == token ? p->own : p->stamp;
}

/* From here on `latest` is exact for this key, which may be another one. */
static void take_slot(struct promise *p, uint64_t token, struct stamp stamp)
{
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
    if (n->doubts.inherited.doubts & DOUBT_LATE_ROWS) {
        n->promises.all_late = n->promises.before;
        n->promises.late_hlc = n->promises.before.hlc;
    }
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

static void bare_drop(struct ballots *all, struct bare *b)
{
    map_remove(&all->by_token, b->token);
    list_remove(&b->link);
    free(b);
}

static void ballots_deinit(struct ballots *all)
{
    while (map_count(&all->by_token))
        bare_drop(all, container_of(all->by_age.next, struct bare, link));
    map_deinit(&all->by_token);
}

static struct stamp higher(struct stamp a, struct stamp b)
{
    return stamp_cmp(a, b) > 0 ? a : b;
}

static void lapse_old_promises(struct node *n)
{
    struct promises *all = &n->promises;
    while (map_count(&all->bare.by_token)) {
        struct bare *oldest = container_of(all->bare.by_age.next, struct bare, link);
        if (!is_over(n, oldest->stamp))
            break;
        all->lapsed = higher(all->lapsed, oldest->stamp);
        bare_drop(&all->bare, oldest);
    }
}

static int bare_keep(struct ballots *all, uint64_t token, struct stamp stamp)
{
    if (!map_count(&all->by_token))
        list_init(&all->by_age);
    struct bare *b = map_get(&all->by_token, token);
    if (!b) {
        b = map_count(&all->by_token) < BARE_MAX ? calloc(1, sizeof *b) : NULL;
        if (!b || map_set(&all->by_token, token, b) != KV_OK) {
            free(b);
            return KV_E_OVERLOADED;
        }
    }
    list_remove(&b->link);
    list_push_back(&all->by_age, &b->link);
    b->token = token;
    if (stamp_cmp(stamp, b->stamp) > 0)
        b->stamp = stamp;
    return KV_OK;
}

static bool begin(struct promises *all)
{
    all->table = calloc(PROMISES, sizeof *all->table);
    return all->table;
}

/* It will never be given. */
static bool is_refused(const struct node *n, uint64_t token, struct stamp stamp)
{
    const struct promises *all = &n->promises;
    return (!is_over(n, all->before) && stamp_cmp(stamp, all->before) <= 0) ||
           stamp_cmp(stamp, latest(slot(n, token), token)) <= 0;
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
    if ((!is_over(n, all->before) && stamp_cmp(stamp, all->before) <= 0) ||
        stamp_cmp(stamp, latest(slot(n, key_token(w->key)), key_token(w->key))) < 0)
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
    lapse_old_promises(n);
    int rc = bare_keep(&all->bare, token, stamp);
    if (rc)
        return rc;
    hlc_heard(n, stamp.hlc);
    MUTANT(streak_overtaken, if (p->token == token) return KV_OK);
    take_slot(p, token, stamp);
    return KV_OK;
}

bool promise_is_last(void *node, uint64_t token, struct stamp stamp)
{
    const struct node *n = node;
    const struct promise *p = n->promises.table ? slot(n, token) : NULL;
    return p && p->token == token && stamp_cmp(p->own, stamp) == 0 &&
           (!support_allows(&n->support, FEATURES_ORDERING) || reservation_allows_streak(n, token));
}

bool promise_covers_put(const struct node *n, uint64_t token, struct stamp put)
{
    const struct bare *b = map_get(&n->promises.bare.by_token, token);
    return (b && stamp_cmp(put, b->stamp) < 0) || stamp_cmp(put, n->promises.before) <= 0;
}

/* The higher of the key's promise and the one for all keys. */
static struct stamp promise_in(const struct ballots *by_key, struct stamp for_all, uint64_t token)
{
    const struct bare *b = map_get(&by_key->by_token, token);
    return b ? higher(b->stamp, for_all) : for_all;
}

/* Whether the promise is above the ballot, and its round may still send an accept. */
static bool is_in_force(const struct node *n, struct stamp promise, struct stamp ballot)
{
    return stamp_cmp(ballot, promise) < 0 && !is_over(n, promise);
}

static bool meets_promise(const struct node *n, uint64_t token, const struct row *row)
{
    MUTANT(repair_ignores_promise, return false);
    return is_in_force(n, promise_in(&n->promises.bare, n->promises.before, token), row->stamp);
}

/* An upper bound on the key's promises, of any age, whose rounds have left no row here. */
static struct stamp highest_promise(const struct node *n, uint64_t token)
{
    const struct promises *all = &n->promises;
    struct stamp lapsed = all->lapsed;
    MUTANT(repair_ignores_promise, return (struct stamp){0});
    if (all->table && stamp_cmp(latest(slot(n, token), token), lapsed) < 0)
        lapsed = latest(slot(n, token), token);
    struct stamp promise = promise_in(&all->bare, higher(all->before, lapsed), token);
    MUTANT(repair_ignores_old_promise, if (is_over(n, promise)) return (struct stamp){0});
    return promise;
}

/* ---- late rows ---- */

static uint64_t repair_rounds(const struct node *n)
{
    return n->entropy ? entropy_counters(n->entropy).rounds : 0;
}

static void expect_late_rows(struct node *n, struct stamp promise)
{
    n->promises.late_hlc = hlc_merge(n->promises.late_hlc, promise.hlc);
    n->promises.unsettled_round = repair_rounds(n);
}

static void keep_late(struct node *n, uint64_t token, struct stamp promise)
{
    struct promises *all = &n->promises;
    if (bare_keep(&all->late, token, promise) != KV_OK)
        all->all_late = higher(all->all_late, promise);
}

void promise_meets_old_put(struct node *n, uint64_t token, struct stamp put)
{
    struct stamp promise = promise_in(&n->promises.bare, n->promises.before, token);
    MUTANT(order_old_put_not_late, return);
    if (!is_in_force(n, promise, put))
        return;
    keep_late(n, token, promise);
    expect_late_rows(n, promise);
    doubts_tick(n); /* A put is never held back, so the record goes to the store ahead of it. */
}

static bool admit_repair(struct node *n, uint64_t token, const struct row *row)
{
    if (!(row->flags & ROW_UPDATED))
        return true;
    if (!support_allows(&n->support, FEATURES_ORDERING))
        return !meets_promise(n, token, row);
    struct stamp promise = highest_promise(n, token);
    if (stamp_cmp(row->stamp, promise) >= 0)
        return true;
    expect_late_rows(n, promise);
    if (!doubts_durable(n, DOUBT_LATE_ROWS))
        return false;
    keep_late(n, token, promise);
    return true;
}

static bool can_compare_with_all(const struct node *n)
{
    for (uint32_t i = 0; i < n->peers.count; i++) {
        const struct member *m = ring_value_find(&n->ring->value, n->peers.items[i].id);
        if (m && !ring_value_aside(m) && !n->peers.items[i].reachable)
            return false;
    }
    return n->ring->value.phase == RING_STABLE && !n->replica.full;
}

/* Every pair of replicas meets once in a round of anti-entropy, and the rounds of the members are not aligned. The round in
 * progress and two whole rounds therefore bring here any row that a promised Paxos round has left on another replica. */
void promises_tick(struct node *n)
{
    struct promises *all = &n->promises;
    if (!promises_expect_late_rows(n) || !n->entropy)
        return;
    uint64_t failures = entropy_counters(n->entropy).sessions_failed;
    if (!replica_too_old(n, all->late_hlc) || failures != all->failed_sessions || !can_compare_with_all(n))
        all->unsettled_round = repair_rounds(n);
    all->failed_sessions = failures;
    if (repair_rounds(n) < all->unsettled_round + LATE_ROUNDS)
        return;
    ballots_deinit(&all->late);
    all->late = (struct ballots){0};
    all->all_late = (struct stamp){0};
    all->late_hlc = 0;
}

bool promise_admit(struct node *n, const struct msg_write *w)
{
    const struct promises *all = &n->promises;
    struct stamp stamp = w->row.stamp;
    if (!(w->row.flags & ROW_UPDATED))
        return true;
    uint64_t token = key_token(w->key);
    if (w->flags & WRITE_HANDOFF)
        return admit_repair(n, token, &w->row);
    if (w->flags & WRITE_BACK) { /* The reader counts the acknowledgement towards its majority. */
        const struct bare *b = map_get(&all->bare.by_token, token);
        bool by_its_holder = b && !stamp_is_zero(w->base) && stamp_cmp(b->stamp, w->base) == 0;
        return by_its_holder || (!meets_promise(n, token, &w->row) && admit_repair(n, token, &w->row));
    }
    MUTANT(no_promise, return true);
    bool before = !is_over(n, all->before) && stamp_cmp(stamp, all->before) <= 0;
    return !before && stamp.hlc <= all->until &&
           (!all->table || stamp_cmp(stamp, latest(slot(n, token), token)) >= 0);
}

bool promise_finds_late(const struct node *n, uint64_t token, struct stamp put)
{
    return promises_expect_late_rows(n) &&
           is_in_force(n, promise_in(&n->promises.late, n->promises.all_late, token), put);
}

bool promise_rejects_read(const struct node *n, uint64_t token, const struct row *row)
{
    if (!promises_expect_late_rows(n))
        return false;
    struct stamp ballot = row_ballot(row_view_of(row));
    return !stamp_is_zero(ballot) &&
           stamp_cmp(ballot, promise_in(&n->promises.late, n->promises.all_late, token)) < 0;
}

bool promises_expect_late_rows(const struct node *n)
{
    return n->promises.late_hlc != 0;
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
        take_slot(p, token, row->stamp);
    else
        pass(p, token, row->stamp);
}

void promise_written(struct node *n, uint64_t token, struct stamp stamp, int status)
{
    struct bare *b = map_get(&n->promises.bare.by_token, token);
    slot(n, token)->writing--;
    if (b && status == KV_OK && stamp_cmp(stamp, b->stamp) >= 0)
        bare_drop(&n->promises.bare, b);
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

/* Without memory a row may be overlooked that is just coming. */
void promise_pack(struct node *n, uint64_t op, struct blob *pack)
{
    if (n->promises.table && map_set(&n->promises.packs, op, pack) == KV_OK)
        count_pack(n, blob_ref(pack), true);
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
    bool has_promised = n->promises.table || !stamp_is_zero(n->promises.before);
    while (has_promised && rest.len && pack_take(&rest, &p) == KV_OK)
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
    MUTANT(promise_holds_all_rows, len = 0);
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
    ballots_deinit(&n->promises.bare);
    ballots_deinit(&n->promises.late);
    free(n->promises.table);
    map_each(&n->promises.packs, drop_pack, NULL);
    map_deinit(&n->promises.packs);
}
