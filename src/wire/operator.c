/* What operators ask of a node: STATUS, STATS, FAULT, FAULT_REPLY. */
#include "wire/codec.h"

#include "base/assert.h"
#include "kv_error.h"
#include "wire/activity.h"

static struct bytes registration_decode(struct decoder *d, ProtobufCBinaryData data)
{
    if (data.len >= GATEWAY_ID_BYTES && data.len <= GATEWAY_REGISTRATION_MAX_BYTES)
        return bytes_of(data.data, data.len);
    wire_fail(d, KV_E_MALFORMED);
    return (struct bytes){NULL, 0};
}

static void status_get_encode(struct encoder *e, const struct message *m)
{
    Gureum__StatusGet body = GUREUM__STATUS_GET__INIT;
    body.gateway = wire_bytes(m->status_get.gateway);
    wire_put_body(e, &body);
}

static void status_get_decode(struct decoder *d, const void *body, struct message *m)
{
    const Gureum__StatusGet *b = body;
    m->status_get.gateway = b->gateway.len ? registration_decode(d, b->gateway) : (struct bytes){NULL, 0};
}

static void status_member_encode(struct encoder *e, const struct status_member *member)
{
    Gureum__Addr addr = wire_addr(&member->addr);
    Gureum__StatusMember item = GUREUM__STATUS_MEMBER__INIT;
    item.id = member->id;
    item.name = wire_text(member->name);
    item.zone = wire_text(member->zone);
    item.addr = &addr;
    item.state = member->state;
    item.in_ring = member->in_ring;
    item.generation = member->generation;
    item.incarnation = member->incarnation;
    item.partitions = member->partitions;
    item.rtt_us = member->rtt_us;
    item.weight = member->weight;
    item.ring = member->ring;
    item.epoch = member->epoch;
    item.partitions_done = member->partitions_done;
    item.partitions_total = member->partitions_total;
    item.moved_bytes = member->moved_bytes;
    item.behind = member->behind;
    item.aside = member->aside;
    item.problems = member->problems;
    item.datacenter = wire_text(member->datacenter);
    wire_put_item(e, &item);
}

static struct status_member status_member_decode(struct decoder *d, const Gureum__StatusMember *item)
{
    return (struct status_member){
        .id = item->id,
        .name = wire_take_name(d, item->name, WIRE_NAME),
        .zone = wire_take_name(d, item->zone, WIRE_NAME_OR_EMPTY),
        .addr = wire_take_addr(d, item->addr),
        .state = wire_take_u8(d, item->state, MEMBER_LEFT),
        .in_ring = item->in_ring != 0,
        .generation = item->generation,
        .incarnation = item->incarnation,
        .partitions = item->partitions,
        .rtt_us = item->rtt_us,
        .weight = wire_take_u32(d, item->weight, WEIGHT_MAX),
        .ring = wire_take_u8(d, item->ring, RING_STATE_REMOVED),
        .epoch = item->epoch,
        .partitions_done = item->partitions_done,
        .partitions_total = item->partitions_total,
        .moved_bytes = item->moved_bytes,
        .behind = item->behind != 0,
        .aside = item->aside != 0,
        .problems = item->problems,
        .datacenter = wire_take_name(d, item->datacenter, WIRE_NAME_OR_EMPTY),
    };
}

static Gureum__StatusDatacenter datacenter_encode(const struct status_datacenter *from)
{
    Gureum__StatusDatacenter item = GUREUM__STATUS_DATACENTER__INIT;
    item.name = wire_text(from->name);
    item.former_name = wire_text(from->former_name ? from->former_name : "");
    item.members = from->members;
    item.replicas = from->replicas;
    item.target = from->target;
    item.serves_locally = from->serves_locally;
    item.retiring = from->retiring;
    item.complete = from->health.complete;
    item.quorum = from->health.quorum;
    item.dispensable = from->health.dispensable;
    item.lag_ms = from->health.lag_ms;
    return item;
}

static void datacenters_decode(struct decoder *d, const Gureum__Status *b, struct msg_status *status)
{
    struct status_datacenter *list = wire_take_list(d, b->n_datacenters, DATACENTERS_MAX, sizeof *list);
    for (size_t i = 0; list && i < b->n_datacenters; i++) {
        const Gureum__StatusDatacenter *item = b->datacenters[i];
        list[status->datacenter_count++] = (struct status_datacenter){
            .name = wire_take_name(d, item->name, WIRE_NAME),
            .former_name = wire_take_name(d, item->former_name, WIRE_NAME_OR_EMPTY),
            .members = item->members,
            .replicas = wire_take_u8(d, item->replicas, REPLICAS_MAX),
            .target = wire_take_u8(d, item->target, REPLICAS_MAX),
            .serves_locally = item->serves_locally != 0,
            .retiring = item->retiring != 0,
            .health = {.complete = wire_take_u8(d, item->complete, REPLICAS_MAX),
                       .quorum = wire_take_u8(d, item->quorum, REPLICAS_MAX),
                       .dispensable = item->dispensable != 0,
                       .lag_ms = item->lag_ms},
        };
    }
    status->datacenters = list;
}

static void status_encode(struct encoder *e, const struct message *m)
{
    const struct msg_status *status = &m->status;
    Gureum__Status body = GUREUM__STATUS__INIT;
    body.cluster = wire_text(status->cluster);
    body.seen_by = status->seen_by;
    body.seen_by_name = wire_text(status->seen_by_name);
    body.ring_hash = status->ring_hash;
    body.ring_epoch = status->ring_epoch;
    body.phase = status->phase;
    body.topology = status->topology;
    body.hub = status->hub;
    ProtobufCBinaryData queue[RING_QUEUE_MAX];
    KV_ASSERT(status->queue_count <= RING_QUEUE_MAX);
    for (uint32_t i = 0; i < status->queue_count; i++)
        queue[i] = wire_text(status->queue[i]);
    body.n_queue = status->queue_count;
    body.queue = queue;
    ProtobufCBinaryData gateways[GATEWAYS_MAX];
    KV_ASSERT(status->gateway_count <= GATEWAYS_MAX);
    for (uint32_t i = 0; i < status->gateway_count; i++)
        gateways[i] = wire_bytes(status->gateways[i]);
    body.n_gateways = status->gateway_count;
    body.gateways = gateways;
    Gureum__StatusDatacenter datacenters[DATACENTERS_MAX], *datacenter_list[DATACENTERS_MAX];
    KV_ASSERT(status->datacenter_count <= DATACENTERS_MAX);
    for (uint32_t i = 0; i < status->datacenter_count; i++) {
        datacenters[i] = datacenter_encode(&status->datacenters[i]);
        datacenter_list[i] = &datacenters[i];
    }
    body.n_datacenters = status->datacenter_count;
    body.datacenters = datacenter_list;
    body.n_copies = status->copy_count;
    body.copies_due = status->copies_due;
    body.copies_made = status->copies_made;
    body.copies_ms = status->copies_ms;
    body.orders_writes = status->orders_writes;
    body.supports_pages = status->supports_pages;
    body.note = wire_text(status->note ? status->note : "");
    body.advice = wire_text(status->advice ? status->advice : "");
    body.advice_code = status->advice_code;
    body.copies = (uint32_t *)status->copies; /* only read */
    wire_put_body(e, &body);
    if (wire_put_list(e, status->count, WIRE_STATUS_MEMBERS_MAX))
        for (uint32_t i = 0; i < status->count; i++)
            status_member_encode(e, &status->members[i]);
}

static const char *const *queue_decode(struct decoder *d, const Gureum__Status *b)
{
    const char **queue = wire_take_list(d, b->n_queue, RING_QUEUE_MAX, sizeof *queue);
    for (size_t i = 0; queue && i < b->n_queue; i++)
        queue[i] = wire_take_text(d, b->queue[i], WIRE_TEXT_MAX_BYTES);
    return queue;
}

static void status_decode(struct decoder *d, const void *body, struct message *m)
{
    const Gureum__Status *b = body;
    struct status_member *members = wire_take_list(d, b->n_members, WIRE_STATUS_MEMBERS_MAX, sizeof *members);
    for (size_t i = 0; members && i < b->n_members; i++)
        members[i] = status_member_decode(d, b->members[i]);
    const char *const *queue = queue_decode(d, b);
    m->status = (struct msg_status){
        .cluster = wire_take_name(d, b->cluster, WIRE_NAME),
        .seen_by = b->seen_by,
        .seen_by_name = wire_take_name(d, b->seen_by_name, WIRE_NAME),
        .ring_hash = b->ring_hash,
        .ring_epoch = b->ring_epoch,
        .phase = wire_take_u8(d, b->phase, RING_SWITCH),
        .topology = wire_take_u8(d, b->topology, TOPOLOGY_DIRECTORY),
        .hub = b->hub,
        .queue_count = queue ? (uint32_t)b->n_queue : 0,
        .queue = queue,
        .count = members ? (uint32_t)b->n_members : 0,
        .members = members,
        .copies_due = b->copies_due,
        .copies_made = b->copies_made,
        .copies_ms = b->copies_ms,
        .orders_writes = b->orders_writes != 0,
        .supports_pages = b->supports_pages != 0,
        .note = wire_take_text(d, b->note, WIRE_TEXT_MAX_BYTES),
        .advice = wire_take_text(d, b->advice, MEMBER_LIST_MAX_BYTES),
        .advice_code = b->advice_code,
    };
    struct bytes *gateways = wire_take_list(d, b->n_gateways, GATEWAYS_MAX, sizeof *gateways);
    for (size_t i = 0; gateways && i < b->n_gateways; i++)
        gateways[m->status.gateway_count++] = registration_decode(d, b->gateways[i]);
    m->status.gateways = gateways;
    datacenters_decode(d, b, &m->status);
    for (size_t i = 0; i < b->n_copies && i <= REPLICAS_MAX; i++)
        m->status.copies[m->status.copy_count++] = b->copies[i];
}

static void stats_encode(struct encoder *e, const struct message *m)
{
    if (m->stats.activity) {
        wire_put_activity(e, m->stats.activity);
        return;
    }
    Gureum__Stats body = GUREUM__STATS__INIT;
    wire_put_body(e, &body);
    if (!wire_put_list(e, m->stats.count, WIRE_STATS_MAX))
        return;
    for (uint32_t i = 0; i < m->stats.count; i++) {
        Gureum__Stat item = GUREUM__STAT__INIT;
        item.name = wire_text(m->stats.stats[i].name);
        item.value = m->stats.stats[i].value;
        wire_put_item(e, &item);
    }
}

static void stats_decode(struct decoder *d, const void *body, struct message *m)
{
    const Gureum__Stats *b = body;
    struct stat_value *stats = wire_take_list(d, b->n_stats, WIRE_STATS_MAX, sizeof *stats);
    for (size_t i = 0; stats && i < b->n_stats; i++)
        stats[i] = (struct stat_value){
            .name = wire_take_text(d, b->stats[i]->name, WIRE_STAT_NAME_BYTES),
            .value = b->stats[i]->value,
        };
    m->stats = (struct msg_stats){.count = stats ? (uint32_t)b->n_stats : 0, .stats = stats};
    m->stats.activity = wire_take_activity(d, b->activity);
}

static Gureum__Fault rule_encode(const struct msg_fault *rule)
{
    Gureum__Fault out = GUREUM__FAULT__INIT;
    out.kind = rule->kind;
    out.from = rule->from;
    out.to = rule->to;
    out.percent = rule->percent;
    out.amount = rule->amount;
    return out;
}

/* Whether it makes sense is checked by the fault hook, which can tell the operator why not. */
static struct msg_fault rule_decode(struct decoder *d, const Gureum__Fault *rule)
{
    return (struct msg_fault){
        .kind = wire_take_u8(d, rule->kind, UINT8_MAX),
        .from = rule->from,
        .to = rule->to,
        .percent = rule->percent,
        .amount = rule->amount,
    };
}

static void fault_encode(struct encoder *e, const struct message *m)
{
    Gureum__Fault body = rule_encode(&m->fault);
    wire_put_body(e, &body);
}

static void fault_decode(struct decoder *d, const void *body, struct message *m)
{
    m->fault = rule_decode(d, body);
}

static void fault_reply_encode(struct encoder *e, const struct message *m)
{
    const struct msg_fault_reply *reply = &m->fault_reply;
    Gureum__FaultReply body = GUREUM__FAULT_REPLY__INIT;
    body.status = reply->status;
    wire_put_body(e, &body);
    if (!wire_put_list(e, reply->count, WIRE_FAULT_RULES_MAX))
        return;
    for (uint32_t i = 0; i < reply->count; i++) {
        Gureum__Fault item = rule_encode(&reply->rules[i]);
        wire_put_item(e, &item);
    }
}

static void fault_reply_decode(struct decoder *d, const void *body, struct message *m)
{
    const Gureum__FaultReply *b = body;
    struct msg_fault *rules = wire_take_list(d, b->n_rules, WIRE_FAULT_RULES_MAX, sizeof *rules);
    for (size_t i = 0; rules && i < b->n_rules; i++)
        rules[i] = rule_decode(d, b->rules[i]);
    m->fault_reply = (struct msg_fault_reply){
        .status = wire_take_status(d, b->status),
        .count = rules ? (uint32_t)b->n_rules : 0,
        .rules = rules,
    };
}

const struct codec codec_status_get = {&gureum__status_get__descriptor, status_get_encode, status_get_decode};
const struct codec codec_status = {&gureum__status__descriptor, status_encode, status_decode};
const struct codec codec_stats = {&gureum__stats__descriptor, stats_encode, stats_decode};
const struct codec codec_fault = {&gureum__fault__descriptor, fault_encode, fault_decode};
const struct codec codec_fault_reply = {&gureum__fault_reply__descriptor, fault_reply_encode,
                                        fault_reply_decode};
