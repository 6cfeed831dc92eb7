/* The requests of an administrator: a node's metrics, its faults, a repair, and a change of the ring. Each is idempotent. */
#include "client/datacenters.h"
#include "client/state.h"

#define CHANGE_TIMEOUT_US \
    UINT64_C(10000000) /* A change takes several rounds on several disks, which may be slow. */

/* ---- Metrics ---- */

static void judge_stats(struct client *c, uint64_t now_us, const struct try *t, const struct message *m)
{
    struct client_request *r = t->request;
    struct kv_stat *stats = client_array(r, m->stats.count, sizeof *stats);
    for (uint32_t i = 0; stats && i < m->stats.count; i++)
        stats[i] = (struct kv_stat){client_keep(r, m->stats.stats[i].name), m->stats.stats[i].value};
    if (stats)
        r->done.stats =
            (struct kv_stats){.node = client_node_name(t->node), .count = m->stats.count, .stats = stats};
    client_answer_taken(c, now_us, t, stats ? KV_OK : KV_E_NO_MEMORY);
}

static void finish_stats(struct client *c, uint64_t now_us, struct client_request *r)
{
    (void)c;
    r->done.stats.node = client_or_empty(r->done.stats.node);
    r->done.stats.us = client_elapsed_us(r, now_us);
}

const struct request_kind STATS_REQUEST = {
    .question = MSG_STATS_GET, .answer = MSG_STATS, .judge = judge_stats, .finish = finish_stats};

/* ---- Faults ---- */

static int init_fault(struct client *c, struct client_request *r, const struct client_order *o)
{
    (void)c;
    r->fault = o->fault;
    if (!r->via && o->fault.kind != KV_FAULT_LIST) /* A second node would inject the fault too. */
        r->rules.repeat = REPEAT_PINNED;
    return KV_OK;
}

static void fill_fault(struct client *c, uint64_t now_us, struct client_request *r, struct message *m)
{
    (void)c, (void)now_us;
    const struct kv_fault *f = &r->fault;
    m->fault.kind = f->kind;
    m->fault.from = f->from;
    m->fault.to = f->to;
    m->fault.percent = f->percent;
    m->fault.amount = (uint32_t)f->amount + (f->kind == KV_FAULT_SKEW ? CLIENT_SKEW_ZERO : 0);
}

static int take_faults(struct client_request *r, const struct client_node *p, const struct msg_fault_reply *m)
{
    struct kv_fault *rules = client_array(r, m->count, sizeof *rules);
    if (!rules)
        return KV_E_NO_MEMORY;
    for (uint32_t i = 0; i < m->count; i++) {
        const struct msg_fault *from = &m->rules[i];
        uint32_t zero = from->kind == KV_FAULT_SKEW ? CLIENT_SKEW_ZERO : 0;
        rules[i] = (struct kv_fault){from->kind, from->from, from->to, from->percent,
                                     (int32_t)(from->amount - zero)};
    }
    r->done.faults = (struct kv_faults){.node = client_node_name(p), .count = m->count, .rules = rules};
    return KV_OK;
}

static void judge_fault(struct client *c, uint64_t now_us, const struct try *t, const struct message *m)
{
    if (m->fault_reply.status)
        client_answer_conclude(c, now_us, t, m->fault_reply.status);
    else
        client_answer_taken(c, now_us, t, take_faults(t->request, t->node, &m->fault_reply));
}

/* A node refuses faults unless it runs with --lab, so that refusal must not be blamed on a certificate. */
static void finish_fault(struct client *c, uint64_t now_us, struct client_request *r)
{
    (void)c, (void)now_us;
    struct kv_faults *out = &r->done.faults;
    out->message = out->status == KV_E_NOT_PERMITTED ? kv_error_text(out->status) : out->message;
    out->node = client_or_empty(out->node);
}

const struct request_kind FAULT_REQUEST = {
    .question = MSG_FAULT,
    .answer = MSG_FAULT_REPLY,
    .rules = {.route = ROUTE_NODE, .effect = EFFECT_CONTROL},
    .init = init_fault,
    .fill = fill_fault,
    .judge = judge_fault,
    .finish = finish_fault,
};

/* ---- Repair ---- */

static void judge_repair(struct client *c, uint64_t now_us, const struct try *t, const struct message *m)
{
    t->request->done.repair = (struct kv_repair_begun){.node = client_node_name(t->node),
                                                       .partitions = m->repair_reply.partitions,
                                                       .peers = m->repair_reply.peers};
    client_answer_conclude(c, now_us, t, m->repair_reply.status);
}

static void finish_repair(struct client *c, uint64_t now_us, struct client_request *r)
{
    (void)c;
    r->done.repair.node = client_or_empty(r->done.repair.node);
    r->done.repair.us = client_elapsed_us(r, now_us);
}

const struct request_kind REPAIR_REQUEST = {
    .question = MSG_REPAIR,
    .answer = MSG_REPAIR_REPLY,
    .rules = {.route = ROUTE_NODE, .effect = EFFECT_CONTROL},
    .patience_us = CLIENT_HEDGE_CHANGE_US,
    .judge = judge_repair,
    .finish = finish_repair,
};

/* ---- Ring changes ---- */

static bool change_ok(const struct kv_change *change)
{
    if (change && change->kind == KV_CHANGE_RECOVER)
        return change->name && strlen(change->name) <= MEMBER_LIST_MAX_BYTES;
    if (!change || !change->name || !name_ok(change->name) || change->weight > WEIGHT_MAX)
        return false;
    if (change->kind < KV_CHANGE_JOIN ||
        (change->kind > KV_CHANGE_ZONE && (change->kind != KV_CHANGE_CANCEL || change->plan)))
        return false;
    if (change->kind == KV_CHANGE_JOIN && !change->plan)
        return false;
    return !change->zone || !*change->zone || name_ok(change->zone);
}

static int check_change(struct client *c, const struct client_order *o)
{
    struct ring_change change = {0};
    if (!o->datacenter_change && !change_ok(o->change))
        return client_refuse(c, KV_E_INVALID, "the ring change has an invalid name, kind, weight or zone");
    if (!o->datacenter_change ||
        (client_datacenter_change(o->datacenter_change, &change) &&
         (change.kind != RING_JOIN || (change_ok(o->change) && o->change->kind == KV_CHANGE_JOIN))))
        return KV_OK;
    return client_refuse(c, KV_E_INVALID,
                         "the change has an invalid kind or name, or factors that are not like \"5\" or "
                         "\"eu=3,us=3\" with at most 7 in all");
}

/* change_ok has bounded the names. */
static int init_change(struct client *c, struct client_request *r, const struct client_order *o)
{
    (void)c;
    const struct kv_change *from = o->change;
    struct msg_change *m = r->change.message = arena_alloc(&r->arena, sizeof *m);
    if (!m)
        return KV_E_NO_MEMORY;
    if (r->distance_us != UINT64_MAX)
        r->timeout_us = CHANGE_TIMEOUT_US;
    *m = (struct msg_change){.plan = from ? from->plan : o->datacenter_change->plan};
    if (o->datacenter_change)
        (void)client_datacenter_change(o->datacenter_change, &m->change);
    if (!from)
        return KV_OK;
    m->change.kind = from->kind;
    if (from->kind == KV_CHANGE_RECOVER) {
        m->lost = (const char *)arena_copy(&r->arena, bytes_of(from->name, strlen(from->name) + 1)).data;
        return m->lost ? KV_OK : KV_E_NO_MEMORY;
    }
    m->change.weight = from->weight;
    memcpy(m->change.name, from->name, strlen(from->name) + 1);
    if (from->zone)
        memcpy(m->change.zone, from->zone, strlen(from->zone) + 1);
    return KV_OK;
}

static void fill_change(struct client *c, uint64_t now_us, struct client_request *r, struct message *m)
{
    (void)c;
    m->change = *r->change.message;
    m->change.timeout_us = client_time_left_us(r, now_us);
}

static void judge_change(struct client *c, uint64_t now_us, const struct try *t, const struct message *answer)
{
    struct client_request *r = t->request;
    const struct msg_change_reply *m = &answer->change_reply;
    r->change.sentence = m->text && *m->text ? client_keep(r, m->text) : NULL;
    r->done.changed = (struct kv_changed){
        .node = client_node_name(t->node),
        .epoch = m->epoch,
        .moved = m->moved,
        .least = m->least,
        .total = m->total,
        .lost = m->lost,
        .stale = m->stale,
        .locks = m->locks,
        .max_over_mean = m->max_over_mean_milli / 1000.0,
    };
    client_answer_conclude(c, now_us, t, m->status);
}

static void finish_change(struct client *c, uint64_t now_us, struct client_request *r)
{
    (void)c;
    struct kv_changed *out = &r->done.changed;
    if (r->change.sentence && (out->status == KV_OK || out->status == r->refusal.status))
        out->message = r->change.sentence;
    out->node = client_or_empty(out->node);
    out->us = client_elapsed_us(r, now_us);
}

const struct request_kind CHANGE_REQUEST = {
    .question = MSG_CHANGE,
    .answer = MSG_CHANGE_REPLY,
    .rules = {.route = ROUTE_VOTER, .effect = EFFECT_CONTROL},
    .patience_us = CLIENT_HEDGE_CHANGE_US,
    .check = check_change,
    .init = init_change,
    .fill = fill_change,
    .judge = judge_change,
    .finish = finish_change,
};
