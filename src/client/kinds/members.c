/* The questions about the cluster's members: their status as one node sees it, the ring, and where a key lives. */
#include "client/datacenters.h"
#include "client/state.h"
#include "kv_gateway.h"

static const char *keep_addr(struct client_request *r, const struct addr *addr)
{
    char text[ADDR_TEXT_MAX];
    return client_keep(r, addr_format(addr, text));
}

static int keep_copies(struct client_request *r, const struct msg_status *m, const struct kv_member *members)
{
    struct kv_status *out = &r->done.status;
    uint32_t *copies = client_array(r, m->copy_count, sizeof *copies);
    const char **behind = client_array(r, m->count, sizeof *behind);
    uint32_t *problems = client_array(r, m->count, sizeof *problems);
    if (!copies || !behind || !problems)
        return KV_E_NO_MEMORY;
    memcpy(copies, m->copies, m->copy_count * sizeof *copies);
    for (uint32_t i = 0; i < m->count; i++) {
        problems[i] = m->members[i].problems | (m->members[i].behind ? (uint32_t)KV_PROBLEM_CATCHING_UP : 0);
        if (m->members[i].behind)
            behind[out->behind_count++] = members[i].name;
    }
    out->copy_count = m->copy_count;
    out->copies = copies;
    out->behind = behind;
    out->older = behind; /* The list is empty, but not NULL. */
    out->problems = problems;
    out->note = client_keep(r, m->note ? m->note : "");
    out->advice = client_keep(r, m->advice ? m->advice : "");
    out->advice_code = m->advice_code;
    out->copies_due = m->copies_due;
    out->copies_made = m->copies_made;
    out->copies_ms = m->copies_ms;
    out->orders_writes = true;
    out->supports_pages = true;
    return KV_OK;
}

static const struct kv_gateways *keep_gateways(struct client_request *r, const struct msg_status *m)
{
    struct kv_gateways *out = client_array(r, 1, sizeof *out);
    struct kv_registration *list = client_array(r, m->gateway_count, sizeof *list);
    if (!out || !list)
        return NULL;
    for (uint32_t i = 0; i < m->gateway_count; i++) {
        struct bytes copy = arena_copy(&r->arena, m->gateways[i]);
        if (!copy.data)
            return NULL;
        list[i] = (struct kv_registration){copy.data, copy.len};
    }
    *out = (struct kv_gateways){m->gateway_count, list};
    return out;
}

static int take_status(struct client_request *r, const struct msg_status *m)
{
    struct kv_status *out = &r->done.status;
    struct kv_member *members = client_array(r, m->count, sizeof *members);
    uint64_t total = 0;
    bool registered = blob_bytes(r->key).len > 0;
    out->gateways = registered ? keep_gateways(r, m) : NULL;
    if (!members || (registered && !out->gateways))
        return KV_E_NO_MEMORY;
    for (uint32_t i = 0; i < m->count; i++)
        total += m->members[i].partitions;
    for (uint32_t i = 0; i < m->count; i++) {
        const struct status_member *from = &m->members[i];
        members[i] = (struct kv_member){
            .id = from->id,
            .name = client_keep(r, from->name),
            .address = keep_addr(r, &from->addr),
            .zone = client_keep(r, from->zone),
            .state = from->state,
            .in_ring = from->in_ring,
            .ring = from->aside ? KV_RING_ASIDE : from->ring,
            .weight = from->weight,
            .partitions = from->partitions,
            .share = total ? (double)from->partitions / (double)total : 0,
            .generation = from->generation,
            .rtt_us = from->rtt_us,
            .epoch = from->epoch,
            .partitions_done = from->partitions_done,
            .partitions_total = from->partitions_total,
            .moved_bytes = from->moved_bytes,
        };
    }
    out->topology = topology_name((enum topology)m->topology);
    out->hub = "";
    for (uint32_t i = 0; m->hub && i < m->count; i++)
        if (members[i].id == m->hub)
            out->hub = members[i].name;
    const char **queue = client_array(r, m->queue_count, sizeof *queue);
    if (!queue)
        return KV_E_NO_MEMORY;
    for (uint32_t i = 0; i < m->queue_count; i++)
        queue[i] = client_keep(r, m->queue[i]);
    out->cluster = client_keep(r, m->cluster);
    out->seen_by = client_keep(r, m->seen_by_name);
    out->seen_by_id = m->seen_by;
    out->epoch = m->ring_epoch;
    out->ring_hash = m->ring_hash;
    out->phase = m->phase;
    out->queue_count = m->queue_count;
    out->queue = queue;
    out->count = m->count;
    out->members = members;
    out->datacenters = client_datacenters_of_status(&r->arena, m);
    return out->datacenters ? keep_copies(r, m, members) : KV_E_NO_MEMORY;
}

/* The request's key is a gateway's registration. */
static void fill_status(struct client *c, uint64_t now_us, struct client_request *r, struct message *m)
{
    (void)c, (void)now_us;
    m->status_get.gateway = blob_bytes(r->key);
}

static void judge_status(struct client *c, uint64_t now_us, const struct try *t, const struct message *m)
{
    client_answer_taken(c, now_us, t, take_status(t->request, &m->status));
}

static void finish_status(struct client *c, uint64_t now_us, struct client_request *r)
{
    (void)c;
    struct kv_status *out = &r->done.status;
    out->cluster = client_or_empty(out->cluster);
    out->seen_by = client_or_empty(out->seen_by);
    out->topology = client_or_empty(out->topology);
    out->hub = client_or_empty(out->hub);
    out->us = client_elapsed_us(r, now_us);
}

const struct request_kind STATUS_REQUEST = {
    .question = MSG_STATUS_GET,
    .answer = MSG_STATUS,
    .rules = {.route = ROUTE_CLUSTER},
    .fill = fill_status,
    .judge = judge_status,
    .finish = finish_status,
};

/* ---- Answers from the handle's ring ---- */

/* By the ring alone, whether members are alive or dead. */
static uint8_t ring_state(const struct ring_value *v, const struct member *m)
{
    if (v->phase == RING_STABLE)
        return KV_RING_NORMAL;
    if (m->dead)
        return KV_RING_REMOVED;
    return m->old_weight == 0 ? KV_RING_JOINING : m->weight == 0 ? KV_RING_LEAVING : KV_RING_NORMAL;
}

static int fill_placement(struct client_request *r, const struct ring *ring)
{
    struct kv_replica *all = client_array(r, ring->value.partitions * ring->homes, sizeof *all);
    if (!all)
        return KV_E_NO_MEMORY;
    r->done.ring.placement = (struct kv_placement){ring->homes, all};
    for (uint32_t p = 0; p < ring->value.partitions; p++) {
        uint16_t at[POSITIONS_MAX];
        const struct member *members = ring->value.members;
        struct quorum q = quorum_place(ring, p, STRICT_READ, at);
        for (uint32_t i = 0; i < q.homes; i++)
            *all++ = (struct kv_replica){members[at[i]].id, members[at[q.twin[i] ? q.twin[i] : i]].id};
    }
    return KV_OK;
}

static int describe_ring(struct client *c, struct client_request *r)
{
    const struct ring *ring = client_ring(c);
    struct kv_ring *out = &r->done.ring;
    struct kv_member *members = ring ? client_array(r, ring->value.member_count, sizeof *members) : NULL;
    if (!members)
        return KV_E_NO_MEMORY;
    double total = (double)ring->value.partitions * ring->homes;
    for (uint32_t i = 0; i < ring->value.member_count; i++) {
        const struct member *from = &ring->value.members[i];
        uint32_t partitions = ring_owned(ring, from->id);
        members[i] = (struct kv_member){
            .id = from->id,
            .name = client_keep(r, from->name),
            .address = keep_addr(r, &from->addr),
            .zone = client_keep(r, from->zone),
            .in_ring = true,
            .ring = ring_state(&ring->value, from),
            .weight = from->weight,
            .partitions = partitions,
            .share = total > 0 ? partitions / total : 0,
        };
    }
    out->epoch = ring->value.epoch;
    out->phase = ring->value.phase;
    out->ring_hash = ring->hash;
    out->partitions = ring->value.partitions;
    out->replicas = ring->value.replicas;
    out->max_over_mean = ring_max_over_mean(ring);
    out->count = ring->value.member_count;
    out->members = members;
    out->datacenters = client_datacenters_of_ring(&r->arena, ring, NULL, ring->value.member_count);
    return out->datacenters ? fill_placement(r, ring) : KV_E_NO_MEMORY;
}

static int fill_moves(struct client *c, struct client_request *r, const struct ring *ring)
{
    struct kv_where *out = &r->done.where;
    struct ring_slot slots[REPLICAS_MAX];
    uint32_t count = ring_slots(ring, out->partition, slots);
    struct kv_move *moves = client_array(r, count, sizeof *moves);
    if (!moves)
        return KV_E_NO_MEMORY;
    for (uint32_t i = 0; i < count; i++) {
        if (slots[i].from != slots[i].to)
            moves[out->move_count++] = (struct kv_move){client_member_name(c, slots[i].from, &r->arena),
                                                        client_member_name(c, slots[i].to, &r->arena)};
    }
    out->moves = moves;
    return KV_OK;
}

static int describe_place(struct client *c, struct client_request *r)
{
    const struct ring *ring = client_ring(c);
    struct kv_where *out = &r->done.where;
    const char **names = ring ? client_array(r, PREFERENCE_MAX, sizeof *names) : NULL;
    if (!names)
        return KV_E_NO_MEMORY;
    uint32_t ids[PREFERENCE_MAX];
    out->token = key_token(blob_bytes(r->key));
    out->partition = ring_partition(ring, out->token);
    uint32_t count = ring_preference(ring, out->partition, ids);
    for (uint32_t i = 0; i < count; i++)
        names[i] = client_member_name(c, ids[i], &r->arena);
    out->home_count = ring->homes;
    out->homes = names;
    out->fallback_count = count - ring->homes;
    out->fallbacks = names + ring->homes;
    out->datacenters = client_datacenters_of_ring(&r->arena, ring, ids, count);
    return out->datacenters ? fill_moves(c, r, ring) : KV_E_NO_MEMORY;
}

static void finish_from_ring(struct client *c, uint64_t now_us, struct client_request *r)
{
    if (r->done.outcome.status == KV_OK &&
        (r->kind == &RING_REQUEST ? describe_ring : describe_place)(c, r) != KV_OK)
        client_result_end(c, now_us, r, KV_E_NO_MEMORY);
}

const struct request_kind RING_REQUEST = {
    .question = MSG_RING_GET, .rules = {.route = ROUTE_CLUSTER}, .finish = finish_from_ring};
const struct request_kind WHERE_REQUEST = {.question = MSG_RING_GET,
                                           .rules = {.route = ROUTE_CLUSTER},
                                           .check = client_check_key,
                                           .finish = finish_from_ring};
