/* See recover.h. */
#include "ring/recover.h"

#include <string.h>

#include "server/node/internal.h"

#define KEY_LIST_BYTES 240U /* The text of a reply is limited. */

bool recover_running(const struct node *n)
{
    return n->ring && ring_value_recovers(&n->ring->value);
}

/* ---- The plan ---- */

struct plan_of_recovery {
    const struct ring *ring;
    bool lost[MEMBERS_MAX];
    uint32_t locks;
    struct buf keys;
};

static void count_lock(struct bytes key, const uint64_t *primary_token, void *arg)
{
    struct plan_of_recovery *plan = arg;
    if (primary_token && ring_recover_fate(plan->ring, plan->lost,
                                           ring_partition(plan->ring, *primary_token)) == RING_FATE_WHOLE)
        return;
    plan->locks++;
    size_t before = plan->keys.len;
    for (size_t i = 0; i < key.len && plan->keys.len <= KEY_LIST_BYTES; i++)
        (void)buf_printf(&plan->keys,
                         key.data[i] > ' ' && key.data[i] <= '~' && key.data[i] != '\\' ? "%c" : "\\x%02x",
                         key.data[i]);
    if (buf_printf(&plan->keys, " ") != KV_OK || plan->keys.len > KEY_LIST_BYTES)
        plan->keys.len = before;
}

static bool survives(const void *arg, uint32_t member)
{
    const struct plan_of_recovery *plan = arg;
    return !plan->lost[ring_value_find(&plan->ring->value, member) - plan->ring->value.members];
}

static bool has_temporary_replica(const struct node *n, const struct plan_of_recovery *plan,
                                  uint32_t partition)
{
    return n->standin.away && (standin_holds(n, partition) || standin_copies(n, partition, survives, plan));
}

static void describe_losses(struct node *n, const char *names, struct msg_change_reply *reply)
{
    const struct ring_value *v = &n->ring->value;
    struct plan_of_recovery plan = {.ring = n->ring};
    for (uint32_t i = 0; i < v->member_count; i++)
        plan.lost[i] = ring_recover_loses(v, &v->members[i], names);
    reply->total = v->partitions;
    for (uint32_t p = 0; p < v->partitions; p++) {
        enum ring_fate fate = ring_recover_fate(n->ring, plan.lost, p);
        if (fate == RING_FATE_LOST && has_temporary_replica(n, &plan, p))
            fate = RING_FATE_STALE;
        reply->lost += fate == RING_FATE_LOST;
        reply->stale += fate == RING_FATE_STALE;
    }
    lock_sweep_each(&n->lock_sweep, count_lock, &plan);
    reply->locks = plan.locks;
    if (plan.keys.len)
        reply->text =
            arena_printf(&n->out->arena, "%.*s", (int)plan.keys.len - 1, (const char *)plan.keys.data);
    buf_deinit(&plan.keys);
}

/* ---- The recovery ---- */

/* Returns why this node objects to the recovery, or NULL. */
static const char *objection(struct node *n, const char *names)
{
    const struct ring_value *v = &n->ring->value;
    for (uint32_t i = 0; i < v->member_count; i++) {
        const struct member *m = &v->members[i];
        const struct peer *p = peers_find(n, m->id);
        bool lost = ring_recover_loses(v, m, names);
        /* Without its hub, a member's view of the others is frozen. */
        if (lost && (m->store_id == n->store_id || (p && p->reachable && !centre_is_elsewhere(n))))
            return arena_printf(&n->out->arena,
                                "%s still answers %s; stop it, and wait until it is reported dead", m->name,
                                n->name);
    }
    return NULL;
}

static int begin(struct node *n, const char *names, struct msg_change_reply *reply)
{
    const struct member *self = ring_value_find_store(&n->ring->value, n->store_id);
    const struct member new_hub = {.store_id = n->store_id, .addr = n->addr};
    struct ring_value next;
    struct buf encoded = {0};
    if (n->adopt.next)
        return KV_E_AGAIN;
    int status = ring_recover(&n->ring->value, names, self ? self : &new_hub, &next);
    if (status == KV_E_INVALID)
        reply->text = "a lost hub must be named, and its replacement must begin the recovery";
    if (status != KV_OK)
        return status;
    addresses_renew(n, &next);
    if (ring_value_encode(&next, &encoded) == KV_OK)
        adopt_begin(n, buf_bytes(&encoded));
    outbox_log(n->out, LOG_WARN, "event=forced_recovery epoch=%llu survivors=%u",
               (unsigned long long)next.epoch, next.member_count);
    reply->epoch = next.epoch;
    buf_deinit(&encoded);
    ring_value_deinit(&next);
    return n->adopt.next ? KV_OK : KV_E_NO_MEMORY;
}

/* A repeated request finds that the ring has no such member any more. */
static bool loses_any(const struct ring_value *v, const char *names)
{
    for (uint32_t i = 0; i < v->member_count; i++)
        if (ring_recover_loses(v, &v->members[i], names))
            return true;
    return false;
}

static int answer(struct node *n, const struct msg_change *request, struct msg_change_reply *reply)
{
    if (!n->ring || (!ring_value_find_store(&n->ring->value, n->store_id) && !centre_is_here(n))) {
        reply->text = "this node holds no data of the cluster";
        return KV_E_NOT_PERMITTED;
    }
    const char *why = objection(n, request->lost);
    if (why) {
        reply->text = why;
        return KV_E_INVALID;
    }
    describe_losses(n, request->lost, reply);
    return request->plan || !loses_any(&n->ring->value, request->lost) ? KV_OK
                                                                       : begin(n, request->lost, reply);
}

void recover_request(struct node *n, struct endpoint from, const struct message *m)
{
    struct msg_change_reply reply = {.epoch = adopt_epoch(n), .text = ""};
    reply.status = answer(n, &m->change, &reply);
    outbox_send(n->out, from, MSG_CHANGE_REPLY, m->id)->change_reply = reply;
}

void recover_offered(struct node *n, const struct inbound *guest, const struct message *m)
{
    struct ring_value v;
    if (ring_value_decode(blob_bytes(m->ring.value), &v) != KV_OK)
        return;
    if (ring_value_recovers(&v) && ring_value_find_store(&v, n->store_id) &&
        ring_value_find_store(&v, guest->store_id))
        adopt_message(n, m);
    ring_value_deinit(&v);
}
