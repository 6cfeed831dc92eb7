/* The parts of a node, in one table: what each does when it begins, when a ring is in force, when a member comes
 * or goes, when the store has answered, when time has passed, and at the end. Nothing else lists them.
 *
 * The order counts: a part may rely on those above it when it is created and told of a ring; they are taken
 * down from below. Those that no line of `create` makes are there from the start; the others once this node is
 * a member. */
#include "base/mutant.h"
#include "server/node/internal.h"

struct part {
    int (*create)(struct node *n);
    int (*ring_set)(struct node *n);
    void (*peer_set)(struct node *n, uint32_t member, bool reachable);
    void (*tick)(struct node *n); /* with every event of time; it knows what is due */
    uint64_t (*deadline_us)(const struct node *n);
    void (*check)(const struct node *n);
    void (*deinit)(struct node *n);
};

/* ---- parts that know nothing of the node: n->NAME, whose tick takes these arguments */

#define STANDS_ALONE(name, ...)                                       \
    static void tick_##name(struct node *n)                           \
    {                                                                 \
        if (n->name && name##_deadline_us(n->name) <= n->now.mono_us) \
            name##_tick(n->name, __VA_ARGS__);                        \
    }                                                                 \
    static uint64_t deadline_##name(const struct node *n)             \
    {                                                                 \
        return n->name ? name##_deadline_us(n->name) : UINT64_MAX;    \
    }                                                                 \
    static void check_##name(const struct node *n)                    \
    {                                                                 \
        KV_ASSERT(n->name || !n->self);                               \
        if (n->name)                                                  \
            name##_check(n->name);                                    \
    }                                                                 \
    static void deinit_##name(struct node *n)                         \
    {                                                                 \
        if (n->name)                                                  \
            name##_destroy(n->name);                                  \
    }

STANDS_ALONE(paxos, n->now, n->out)
STANDS_ALONE(coord, step_of(n))
STANDS_ALONE(updates, step_of(n))
STANDS_ALONE(scans, step_of(n))
STANDS_ALONE(hints, step_of(n))
STANDS_ALONE(prune, step_of(n))
STANDS_ALONE(drop, n->now, n->out)

#define WHOLE_TIME(name) tick_##name, deadline_##name, check_##name, deinit_##name

static int create_paxos(struct node *n)
{
    return paxos_create(n->self, prng_u64(&n->prng), META_PAXOS, &n->paxos);
}

static int ring_paxos(struct node *n)
{
    return paxos_ring_set(n->paxos, &n->ring->value);
}

static void settle(void *node, const struct step *at, struct endpoint client, const struct message *m)
{
    struct node *n = node;
    if (!forward_request(n, client, m))
        updates_request(n->updates, at, client, m);
}

static int create_coord(struct node *n)
{
    struct coord_config config = {.self = n->self,
                                  .value_max_bytes = n->value_max_bytes,
                                  .keep_expired_ms = n->expiry.keep_ms,
                                  .settle = settle,
                                  .ping = timing_ping,
                                  .stored = actors_stored,
                                  .relay = links_relay,
                                  .settle_arg = n};
    return coord_create(&config, &n->coord);
}

static int ring_coord(struct node *n)
{
    coord_ring_set(n->coord, step_of(n), n->ring);
    return KV_OK;
}

static void peer_coord(struct node *n, uint32_t member, bool reachable)
{
    coord_peer_set(n->coord, step_of(n), member, reachable);
}

static bool is_last(void *node, uint64_t token, struct stamp ballot)
{
    const struct node *n = node;
    return acceptor_is_last(n->acceptor, ACCEPTOR_STEP(n), token, ballot);
}

static int create_updates(struct node *n)
{
    int rc = updates_create(n->coord, prng_u64(&n->prng), n->value_max_bytes, &n->updates);
    if (rc != KV_OK)
        return rc;
    updates_limit(n->updates, 8 * table_limit(n, CONTESTS_MAX / 8)); /* A small transaction must still fit. */
    updates_self(n->updates, n->self);
    updates_last(n->updates, is_last, n);
    return KV_OK;
}

static int ring_updates(struct node *n)
{
    updates_ring_set(n->updates, step_of(n), n->ring);
    return KV_OK;
}

static int create_scans(struct node *n)
{
    return scans_create(n->self, &n->scans);
}

static int ring_scans(struct node *n)
{
    scans_ring_set(n->scans, n->now, n->ring);
    return KV_OK;
}

static void peer_scans(struct node *n, uint32_t member, bool reachable)
{
    scans_peer_set(n->scans, step_of(n), member, reachable);
}

/* They may be there before: adopt_restore. */
static int create_hints(struct node *n)
{
    return n->hints ? KV_OK : hints_create(n->self, n->hints_max_bytes, &n->hints);
}

static int ring_hints(struct node *n)
{
    hints_ring_set(n->hints, n->ring);
    return KV_OK;
}

static void peer_hints(struct node *n, uint32_t member, bool reachable)
{
    hints_peer_set(n->hints, n->now, member, reachable);
}

static int create_drop(struct node *n)
{
    return drop_create(n->self, &n->drop);
}

static int ring_drop(struct node *n)
{
    return drop_ring_set(n->drop, n->now, n->ring);
}

static int create_prune(struct node *n)
{
    return prune_create(n->self, n->row_age_max_ms, &n->prune);
}

static int ring_prune(struct node *n)
{
    prune_ring_set(n->prune, n->ring);
    return KV_OK;
}

static int ring_set_acceptor(struct node *n)
{
    acceptor_ring_set(n->acceptor, ACCEPTOR_STEP(n), n->self);
    return KV_OK;
}

static void tick_acceptor(struct node *n)
{
    acceptor_tick(n->acceptor, ACCEPTOR_STEP(n));
}

/* ---- the table */

static const struct part parts[] = {
    {NULL, NULL, NULL, peers_tick, peers_deadline_us, peers_check, peers_deinit},
    {membership_create, NULL, NULL, membership_tick, membership_deadline_us, membership_check,
     membership_deinit},
    {create_paxos, ring_paxos, NULL, WHOLE_TIME(paxos)},
    {NULL, NULL, NULL, transfers_tick, transfers_deadline_us, NULL, NULL},
    {create_coord, ring_coord, peer_coord, WHOLE_TIME(coord)},
    {create_updates, ring_updates, NULL, WHOLE_TIME(updates)},
    {NULL, NULL, forward_peer_set, forward_tick, forward_deadline_us, NULL, forward_deinit},
    {NULL, support_ring_set, NULL, actors_tick, actors_deadline_us, actors_check, actors_deinit},
    {create_scans, ring_scans, peer_scans, WHOLE_TIME(scans)},
    {create_hints, ring_hints, peer_hints, WHOLE_TIME(hints)},
    {create_drop, ring_drop, NULL, WHOLE_TIME(drop)},
    {create_prune, ring_prune, NULL, WHOLE_TIME(prune)},
    /* Purging releases what it holds before anti-entropy forgets it. */
    {purging_create, purging_ring_set, purging_peer_set, purging_tick, purging_deadline_us, purging_check,
     purging_deinit},
    {NULL, NULL, NULL, snapshot_tick, snapshot_deadline_us, NULL, NULL},
    {NULL, damaged_ring_set, NULL, damaged_tick, damaged_deadline_us, NULL, NULL},
    {comparing_create, comparing_ring_set, comparing_peer_set, comparing_tick, comparing_deadline_us,
     comparing_check, comparing_deinit},
    {NULL, catchup_ring_set, catchup_peer_set, catchup_tick, catchup_deadline_us, NULL, NULL},
    {standin_create, standin_ring_set, standin_peer_set, standin_tick, standin_deadline_us, NULL,
     standin_deinit},
    {links_create, links_ring_set, links_peer_set, links_tick, links_deadline_us, links_check, links_deinit},
    {NULL, audit_ring_set, audit_peer_set, audit_tick, audit_deadline_us, NULL, NULL},
    {NULL, NULL, NULL, health_tick, NULL, NULL, NULL},
    {NULL, NULL, NULL, doubts_tick, NULL, NULL, NULL},
    {NULL, aside_ring_set, NULL, aside_tick, aside_deadline_us, NULL, NULL},
    {NULL, gains_ring_set, NULL, gains_tick, gains_deadline_us, NULL, gains_deinit},
    {NULL, NULL, NULL, NULL, NULL, replica_check, replica_deinit},
    {NULL, NULL, NULL, lock_log_tick, lock_log_deadline_us, NULL, lock_log_deinit},
    {NULL, NULL, NULL, lock_sweep_tick, lock_sweep_deadline_us, NULL, lock_sweep_deinit},
    {NULL, NULL, NULL, NULL, NULL, NULL, orphans_deinit},
    {NULL, ring_set_acceptor, NULL, tick_acceptor, NULL, NULL, NULL},
    {NULL, NULL, NULL, NULL, NULL, follow_check, follow_deinit},
    {NULL, NULL, NULL, NULL, NULL, NULL, conns_deinit},
    {NULL, NULL, NULL, form_tick, form_deadline_us, NULL, form_deinit},
    {NULL, NULL, NULL, join_tick, join_deadline_us, NULL, join_deinit},
    {NULL, NULL, NULL, waiting_tick, NULL, NULL, NULL},
    {NULL, NULL, NULL, adopt_tick, adopt_deadline_us, adopt_check, adopt_deinit},
    {NULL, NULL, NULL, stores_tick, stores_deadline_us, NULL, stores_deinit},
    {NULL, NULL, NULL, addresses_tick, addresses_deadline_us, NULL, addresses_deinit},
    {NULL, NULL, NULL, change_tick, change_deadline_us, NULL, NULL},
    /* Expiry counts a majority of the members, so it follows the parts that can adopt a ring. */
    {NULL, NULL, NULL, expiry_tick, NULL, NULL, expiry_deinit},
};

#define PARTS (sizeof parts / sizeof parts[0])

int parts_create(struct node *n)
{
    int rc = KV_OK;
    for (size_t i = 0; i < PARTS && rc == KV_OK; i++)
        rc = parts[i].create ? parts[i].create(n) : KV_OK;
    return rc;
}

int parts_ring_set(struct node *n)
{
    int rc = KV_OK;
    for (size_t i = 0; i < PARTS && rc == KV_OK; i++)
        rc = parts[i].ring_set ? parts[i].ring_set(n) : KV_OK;
    return rc;
}

void parts_peer_set(struct node *n, uint32_t member, bool reachable)
{
    for (size_t i = 0; i < PARTS; i++)
        if (parts[i].peer_set)
            parts[i].peer_set(n, member, reachable);
}

void parts_tick(struct node *n)
{
    MUTANT(expiry_uses_old_ring, expiry_tick(n));
    for (size_t i = 0; i < PARTS; i++)
        if (parts[i].tick)
            parts[i].tick(n);
}

uint64_t parts_deadline_us(const struct node *n)
{
    uint64_t at = UINT64_MAX;
    for (size_t i = 0; i < PARTS; i++) {
        uint64_t due = parts[i].deadline_us ? parts[i].deadline_us(n) : UINT64_MAX;
        at = due < at ? due : at;
    }
    return at;
}

void parts_check(const struct node *n)
{
    for (size_t i = 0; i < PARTS; i++)
        if (parts[i].check)
            parts[i].check(n);
}

void parts_deinit(struct node *n)
{
    for (size_t i = PARTS; i-- > 0;)
        if (parts[i].deinit)
            parts[i].deinit(n);
}

/* ---- what the store answers, to whom it was asked by */

static void written(struct node *n, const struct event *in)
{
    acceptor_pack_ended(n->acceptor, in->written.op);
    links_written(n, in);
    if (in->written.status ==
        KV_E_FULL) /* The store is opened again, and may lose writes that were not synced. */
        actors_retire_all(n);
    if (in->written.status == KV_E_FULL)
        lock_sweep_write_failed(n);
    switch (id_owner(in->written.op)) {
    case ID_NODE: node_written(n, in); break;
    case ID_PAXOS: paxos_written(n->paxos, in, n->out); break;
    case ID_REPLICA: replica_written(n, in); break;
    case ID_HINTS: hints_written(n->hints, step_of(n), in); break;
    case ID_DROP: drop_written(n->drop, n->now, in, n->out); break;
    case ID_TAKEOVER:
    case ID_ENTROPY: comparing_stored(n, in); break;
    case ID_PURGE: purging_stored(n, in); break;
    case ID_LOCK_SWEEP: lock_sweep_stored(n, in); break;
    case ID_EXPIRY: expiry_stored(n, in); break;
    default: KV_ASSERT(false); /* no other part writes */
    }
    if (n->follow.count)
        follow_written(n, in);
    if (acceptor_status(n->acceptor).held)
        replica_resume(n);
}

static void row_read(struct node *n, const struct event *in)
{
    switch (id_owner(in->read.op)) {
    case ID_NODE: health_disk_probed(n, in); break;
    case ID_ACTOR: actors_read(n, in); break;
    case ID_FOLLOW: follow_merged_read(n, in); break;
    case ID_ORPHANS: orphans_stored(n, in); break;
    default: replica_read(n, in); break;
    }
}

static void page(struct node *n, const struct event *in)
{
    switch (id_owner(in->page.op)) {
    case ID_REPLICA: replica_page(n, in); break;
    case ID_HINTS: hints_page(n->hints, step_of(n), in); break;
    case ID_DROP: drop_page(n->drop, n->now, in, n->out); break;
    case ID_TAKEOVER:
    case ID_ENTROPY: comparing_stored(n, in); break;
    case ID_PURGE: purging_stored(n, in); break;
    case ID_FOLLOW: follow_stored(n, in); break;
    case ID_LOCK_SWEEP: lock_sweep_stored(n, in); break;
    case ID_EXPIRY: expiry_stored(n, in); break;
    case ID_ORPHANS: orphans_stored(n, in); break;
    default: KV_ASSERT(false); /* no other part reads pages */
    }
}

static void looked_up(struct node *n, const struct event *in)
{
    switch (id_owner(in->has.op)) {
    case ID_FOLLOW: follow_stored(n, in); break;
    case ID_LOCK_SWEEP: lock_sweep_stored(n, in); break;
    default: purging_stored(n, in); break;
    }
}

void parts_stored(struct node *n, const struct event *in)
{
    switch (in->type) {
    case EV_STORE_WRITTEN: written(n, in); break;
    case EV_STORE_READ: row_read(n, in); break;
    case EV_STORE_PAGE: page(n, in); break;
    case EV_STORE_TREE: comparing_stored(n, in); break;
    case EV_STORE_HAS: looked_up(n, in); break;
    case EV_STORE_TOTALS: hints_counted(n->hints, n->now, in); break;
    default:
        KV_ASSERT(in->type == EV_STORE_GAPS);
        actors_retire_all(n);
        damaged_gaps(n, in);
    }
}
