/* See expiry.h. */
#include "base/number.h"
#include "model/garbage/census.h"
#include "model/majority.h"
#include "server/node/internal.h"

/* The storage thread reads the rows of one write, and other writes wait meanwhile. */
#define DROP_ROWS_MAX  64u
#define DROP_MAX_BYTES (1u << 20)

/* A pass is followed by a rest this many times as long. A pass in vain has met only roots, or followed an outdated census. */
#define REST_FACTOR         10u
#define REST_FACTOR_IN_VAIN 100u
#define PASSES_PER_KEEP     10u /* At most. */

#define LOOK_US UINT64_C(200000) /* Between two comparisons of the members' clocks. */

/* ---- Which expiries are certain ---- */

static bool majority_has_reached(const struct node *n, uint64_t hlc)
{
    uint32_t members = 0, reached = 0;
    for (uint32_t i = 0; i < n->ring->value.member_count; i++) {
        const struct member *m = &n->ring->value.members[i];
        const struct peer *p = peers_find(n, m->id);
        if (ring_value_aside(m))
            continue;
        members++;
        reached += (m->id == n->self ? hlc_said(n) : p ? p->said_hlc : 0) >= hlc;
    }
    return reached >= majority_of(members);
}

/* The latest time that this node and a majority of the members have reached. */
static uint64_t agreed_hlc(const struct node *n)
{
    uint64_t own_hlc = hlc_said(n), best_hlc = 0;
    MUTANT(expiry_trusts_own_clock, return own_hlc);
    MUTANT(expiry_ignores_own_clock, own_hlc = hlc_now(n));
    if (majority_has_reached(n, own_hlc))
        return own_hlc;
    for (uint32_t i = 0; i < n->peers.count; i++) {
        uint64_t hlc = n->peers.items[i].said_hlc;
        if (hlc > best_hlc && hlc < own_hlc && majority_has_reached(n, hlc))
            best_hlc = hlc;
    }
    return best_hlc;
}

/* Payloads that have expired by this time may be dropped. */
static uint64_t horizon_hlc(const struct node *n)
{
    uint64_t agreed = agreed_hlc(n), keep = hlc_from_ms(n->expiry.keep_ms);
    MUTANT(expiry_no_wait, keep = 0);
    return agreed > keep ? agreed - keep : 0;
}

/* ---- A pass over the store ---- */

static void rest(struct node *n)
{
    struct expiry *x = &n->expiry;
    uint64_t rest_us =
        (n->now.mono_us - x->pass.began_us) * (x->pass.dropped ? REST_FACTOR : REST_FACTOR_IN_VAIN);
    x->state = EXPIRY_RESTING;
    x->due_us = n->now.mono_us + max_u64(rest_us, x->keep_ms * UINT64_C(1000) / PASSES_PER_KEEP);
    buf_deinit(&x->pass.after_key);
}

static void list_page(struct node *n)
{
    struct expiry_pass *pass = &n->expiry.pass;
    struct bytes key = arena_copy(&n->out->arena, buf_bytes(&pass->after_key));
    if (pass->listed_all || n->stopping || key.len != pass->after_key.len) {
        rest(n);
        return;
    }
    n->expiry.state = EXPIRY_LISTING;
    struct effect *e = outbox_add(n->out, EF_STORE_ROWS);
    e->op = id_make(ID_EXPIRY, 0);
    e->rows.after = (struct cursor){pass->after_token, key};
    e->rows.filter = (struct row_filter){FILTER_EXPIRED, pass->by_hlc};
    e->rows.limit = DROP_ROWS_MAX;
    e->rows.headers = e->rows.listing = e->rows.gaps = true;
}

static void page_listed(struct node *n, const struct event *in)
{
    struct expiry_pass *pass = &n->expiry.pass;
    struct bytes *keys = arena_alloc(&n->out->arena, DROP_ROWS_MAX * sizeof *keys);
    uint32_t count = 0;
    for (size_t bytes = 0; keys && count < in->page.count && bytes < DROP_MAX_BYTES; count++) {
        keys[count] = in->page.entries[count].key;
        bytes += in->page.entries[count].row.raw_size;
    }
    bool is_cut = keys && count < in->page.count;
    struct cursor next =
        is_cut ? (struct cursor){key_token(keys[count - 1]), keys[count - 1]} : in->page.next;
    if (in->page.status != KV_OK || !keys || n->stopping || buf_set(&pass->after_key, next.key) != KV_OK) {
        rest(n);
        return;
    }
    pass->after_token = next.token;
    pass->listed_all = in->page.done && !is_cut;
    if (count == 0) {
        list_page(n);
        return;
    }
    n->expiry.state = EXPIRY_DROPPING;
    struct effect *e = outbox_add(n->out, EF_STORE_EXPIRE);
    e->op = id_make(ID_EXPIRY, 0);
    e->expire.count = count;
    e->expire.keys = keys;
    e->expire.by_hlc = pass->by_hlc;
}

void expiry_stored(struct node *n, const struct event *in)
{
    struct expiry *x = &n->expiry;
    KV_ASSERT(x->state == (in->type == EV_STORE_PAGE ? EXPIRY_LISTING : EXPIRY_DROPPING));
    if (in->type == EV_STORE_PAGE) {
        page_listed(n, in);
        return;
    }
    x->dropped += in->written.deleted;
    x->pass.dropped += in->written.deleted;
    if (in->written.status == KV_OK)
        list_page(n);
    else
        rest(n);
}

void expiry_census(struct node *n, const struct census *census)
{
    struct expiry *x = &n->expiry;
    x->oldest_death_hlc = census->oldest_death_hlc;
    x->payload_expiry_hlc = census->payload_expiry_hlc;
    x->first_census_us = x->first_census_us ? x->first_census_us : n->now.mono_us;
}

/* This part needs no deadline, because the node's clock ticks every few seconds. */
void expiry_tick(struct node *n)
{
    struct expiry *x = &n->expiry;
    if (x->state != EXPIRY_RESTING || !x->payload_expiry_hlc || x->payload_expiry_hlc > hlc_now(n) ||
        n->now.mono_us < x->due_us || !n->self || n->stopping || !node_serving(n) ||
        outbox_room(n->out) < OUT_MAX / 2)
        return;
    uint64_t by_hlc = horizon_hlc(n);
    if (x->payload_expiry_hlc > by_hlc) {
        x->due_us = n->now.mono_us + LOOK_US;
        return;
    }
    x->pass = (struct expiry_pass){.by_hlc = by_hlc, .began_us = n->now.mono_us};
    list_page(n);
}

void expiry_deinit(struct node *n)
{
    buf_deinit(&n->expiry.pass.after_key);
}

/* ---- Overdue garbage ---- */

static bool member_is_missing(const struct node *n)
{
    for (uint32_t i = 0; i < n->peers.count; i++) {
        const struct member *m = ring_value_find(&n->ring->value, n->peers.items[i].id);
        if (m && !m->dead && !n->peers.items[i].reachable)
            return true;
    }
    return false;
}

/* Without a visible obstacle, the allowance covers the longest backoff of the rounds, and counts from the node's start too. */
enum garbage_cause expiry_garbage_cause(const struct node *n)
{
    const struct expiry *x = &n->expiry;
    if (!n->self || !x->oldest_death_hlc)
        return GARBAGE_NOT_OVERDUE;
    uint64_t interval_ms = (n->purge_interval_us ? n->purge_interval_us : PURGE_INTERVAL_US) / 1000;
    uint64_t allowed_ms = (uint64_t)x->keep_ms + n->row_age_max_ms + interval_ms;
    if (hlc_now(n) < hlc_add_ms(x->oldest_death_hlc, allowed_ms))
        return GARBAGE_NOT_OVERDUE;
    if (member_is_missing(n))
        return GARBAGE_MEMBER_DOWN;
    if (n->ring->value.phase != RING_STABLE)
        return GARBAGE_RING_CHANGE;
    allowed_ms += interval_ms << PURGE_BACKOFF_MAX;
    bool is_overdue = hlc_now(n) >= hlc_add_ms(x->oldest_death_hlc, allowed_ms) &&
                      n->now.mono_us >= x->first_census_us + allowed_ms * 1000;
    return is_overdue ? GARBAGE_ROUNDS_FAIL : GARBAGE_NOT_OVERDUE;
}
