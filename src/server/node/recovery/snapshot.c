/* See snapshot.h. */
#include "server/node/recovery/snapshot.h"

#include "server/node/internal.h"

#define LOOK_US      UINT64_C(100000)
#define FIRST_LOG_US UINT64_C(3000000)
#define LOG_US       UINT64_C(30000000)

int snapshot_restore(struct node *n, struct bytes stage, bool was_refused)
{
    n->snapshot.was_refused = was_refused;
    if (stage.len > 1 || (stage.len == 1 && stage.data[0] > SNAPSHOT_STALE))
        return KV_E_CORRUPT;
    n->snapshot.stage = stage.len ? (enum snapshot_stage)stage.data[0] : SNAPSHOT_NONE;
    return KV_OK;
}

bool snapshot_waiting(const struct node *n)
{
    return n->snapshot.stage == SNAPSHOT_WAITING;
}

bool node_stale(const struct node *n)
{
    return n->snapshot.stage == SNAPSHOT_STALE;
}

/* ---- refusal */

#define ONE_DISK_ADVICE "put the current directory back, or empty this one and start with --join --replace"

static void exit_stale(struct node *n, const char *witness)
{
    const char *advice =
        n->ring && n->ring->homes == 1
            ? "Its keys have no other replica, so put the current directory back. To go on with the old data,"
            : "If only this disk was restored, " ONE_DISK_ADVICE
              ". If all disks were restored, or half of the nodes are refused,";
    n->snapshot.stage = SNAPSHOT_STALE;
    node_exit(n, KV_E_STALE_STORE, "stale_store",
              arena_printf(&n->out->arena,
                           "this data directory is older than %s. %s stop all nodes, and start each with "
                           "--from-snapshots LABEL, using a new label",
                           witness, advice));
}

/* The peer may not have been restarted with the option yet, so a waiting node tries again. */
static void wait_refused(struct node *n, struct peer *p)
{
    struct snapshot *s = &n->snapshot;
    if (!snapshot_is_refused(n))
        outbox_log(n->out, LOG_WARN,
                   "event=snapshot_refused peer=%s text=\"this peer runs without --from-snapshots, and "
                   "remembers a newer state of this "
                   "data directory. If only this disk was restored, " ONE_DISK_ADVICE
                   ". Use the option on the other nodes only "
                   "to roll back the whole cluster, because deleted keys can return\"",
                   peers_name(n, p->id));
    s->refused_until_us = n->now.mono_us + 2 * AGAIN_RETRY_US;
    s->log_us = n->now.mono_us + FIRST_LOG_US;
    peers_leave_alone(n, p, AGAIN_RETRY_US);
}

void snapshot_refused(struct node *n, struct peer *p)
{
    if (snapshot_waiting(n))
        wait_refused(n, p);
    else
        exit_stale(n, arena_printf(&n->out->arena, "%s remembers it", peers_name(n, p->id)));
}

bool snapshot_is_refused(const struct node *n)
{
    return snapshot_waiting(n) && n->now.mono_us < n->snapshot.refused_until_us;
}

bool snapshot_is_unconfirmed(const struct node *n)
{
    return n->snapshot.stage != SNAPSHOT_NONE && !n->peers.introduced;
}

/* Every start writes to the store. Without the mark, a node that is restarted often enough would reach the sequence
 * number that its peers remember, and be accepted with its old data. */
void snapshot_start(struct node *n)
{
    n->snapshot.look_us = n->now.mono_us;
    n->snapshot.log_us = n->now.mono_us + FIRST_LOG_US;
    if (node_stale(n))
        exit_stale(n, "the cluster remembers it, as an earlier start found");
}

/* ---- changes of the ring */

/* A join that has begun finds its own node in the ring, and replaces no member. */
static bool gives_up_member(const struct node *n, const struct ring_change *c)
{
    const struct member *namesake =
        c->kind == RING_JOIN ? ring_value_find_name(&n->ring->value, c->name) : NULL;
    return c->kind == RING_REMOVE || (namesake && namesake->store_id != c->store_id);
}

bool snapshot_allows(const struct node *n, const struct ring_change *c)
{
    return !snapshot_waiting(n) || gives_up_member(n, c);
}

bool snapshot_allows_steps(const struct node *n)
{
    const struct ring_value *v = &n->ring->value;
    for (uint32_t i = 0; i < v->queue_count; i++)
        if (gives_up_member(n, &v->queue[i]))
            return true;
    return !snapshot_waiting(n);
}

/* ---- waiting for all members */

/* A member that has not been heard yet, or whose ring is newer than this node's; NULL: none. A member whose store the ring
 * has disowned is refused, so it cannot be waited for. */
static const struct peer *first_missing(const struct node *n)
{
    for (uint32_t i = 0; i < n->peers.count; i++) {
        const struct peer *p = &n->peers.items[i];
        const struct member *m = ring_value_find(&n->ring->value, p->id);
        if (m->store_id && !m->dead && !ring_value_aside(m) && (!p->up || p->epoch > adopt_epoch(n)))
            return p;
    }
    return NULL;
}

/* If the write fails, the next start waits for all members once more. */
static void finish(struct node *n)
{
    static const uint8_t none = SNAPSHOT_NONE;
    node_write_meta(n, OP_SNAPSHOT, META_SNAPSHOT, bytes_of(&none, 1));
    n->snapshot.stage = SNAPSHOT_NONE;
    outbox_log(
        n->out, LOG_INFO,
        "event=snapshots_complete epoch=%llu text=\"all members have started; this node now compares its "
        "data with the other replicas\"",
        (unsigned long long)adopt_epoch(n));
    change_look(n);
}

void snapshot_tick(struct node *n)
{
    struct snapshot *s = &n->snapshot;
    if (snapshot_deadline_us(n) > n->now.mono_us)
        return;
    s->look_us = n->now.mono_us + LOOK_US;
    const struct peer *missing = first_missing(n);
    if (!missing && !n->adopt.next) {
        finish(n);
    } else if (missing && s->log_us <= n->now.mono_us) {
        const char *name = peers_name(n, missing->id);
        s->log_us = n->now.mono_us + LOG_US;
        outbox_log(
            n->out, LOG_WARN,
            "event=snapshots_waiting peer=%s text=\"no requests are served until %s runs with "
            "--from-snapshots too. If it has no snapshot, run 'kvcli node remove %s'. If only this disk was "
            "restored, or this node joined after the other snapshots were taken, empty this data directory "
            "and start with --join --replace\"",
            name, name, name);
    }
}

uint64_t snapshot_deadline_us(const struct node *n)
{
    return snapshot_waiting(n) && n->self && !n->stopping ? n->snapshot.look_us : UINT64_MAX;
}
