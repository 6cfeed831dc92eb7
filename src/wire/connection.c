/* Opening a connection, and the ring: HELLO, WELCOME, REFUSED, RING, FOUND. */
#include "wire/codec.h"

#include "kv_error.h"

/* A later release may define further levels, which include those below them. */
static uint8_t support_decode(uint32_t level)
{
    return (uint8_t)(level < SUPPORT_IN_USE ? level : SUPPORT_IN_USE);
}

static void hello_encode(struct encoder *e, const struct message *m)
{
    const struct msg_hello *hello = &m->hello;
    Gureum__Addr addr = wire_addr(&hello->addr);
    Gureum__Hello body = GUREUM__HELLO__INIT;
    body.role = hello->role;
    body.cluster = wire_text(hello->cluster);
    body.name = wire_text(hello->name);
    body.member_id = hello->member_id;
    body.store_id = hello->store_id;
    body.generation = hello->generation;
    body.addr = &addr;
    body.sequence = hello->sequence;
    body.topology = hello->topology;
    body.hub = wire_text(hello->hub);
    body.sets_aside = hello->sets_aside;
    body.support = hello->support;
    body.ordering = hello->ordering;
    body.large = hello->large;
    body.sealing = hello->sealing;
    body.fencing = hello->fencing;
    body.datacenter = wire_text(hello->datacenter);
    body.reads_datacenters = hello->reads_datacenters;
    body.settles = hello->settles;
    body.was_refused = hello->was_refused;
    body.release = hello->release;
    wire_put_body(e, &body);
}

static void hello_decode(struct decoder *d, const void *body, struct message *m)
{
    const Gureum__Hello *b = body;
    uint8_t role = wire_take_u8(d, b->role, ROLE_MEMBER);
    /* A client has no name, and may take whichever cluster it finds. */
    enum wire_name named = role == ROLE_MEMBER ? WIRE_NAME : WIRE_NAME_OR_EMPTY;
    m->hello = (struct msg_hello){
        .role = role,
        .cluster = wire_take_name(d, b->cluster, named),
        .name = wire_take_name(d, b->name, named),
        .member_id = b->member_id,
        .store_id = b->store_id,
        .generation = b->generation,
        .addr = wire_take_addr(d, b->addr),
        .sequence = b->sequence,
        .topology = wire_take_u8(d, b->topology, TOPOLOGY_DIRECTORY),
        .hub = wire_take_name(d, b->hub, WIRE_NAME_OR_EMPTY),
        .support = support_decode(b->support),
        .ordering = support_decode(b->ordering),
        .large = support_decode(b->large),
        .sealing = support_decode(b->sealing),
        .fencing = support_decode(b->fencing),
        .sets_aside = b->sets_aside != 0,
        .datacenter = wire_take_name(d, b->datacenter, WIRE_NAME_OR_EMPTY),
        .reads_datacenters = b->reads_datacenters != 0,
        .settles = b->settles != 0,
        .release = b->release,
        .was_refused = b->was_refused != 0,
    };
}

static void welcome_encode(struct encoder *e, const struct message *m)
{
    const struct msg_welcome *welcome = &m->welcome;
    static const struct addr unsaid;
    Gureum__Addr hub_addr = wire_addr(&welcome->hub_addr);
    Gureum__Addr addr = wire_addr(welcome->addr ? welcome->addr : &unsaid);
    Gureum__Welcome body = GUREUM__WELCOME__INIT;
    body.cluster = wire_text(welcome->cluster);
    body.name = wire_text(welcome->name);
    body.member_id = welcome->member_id;
    body.store_id = welcome->store_id;
    body.generation = welcome->generation;
    body.wall_ms = welcome->wall_ms;
    body.system_ms = welcome->clock.system_ms;
    body.cluster_ms = welcome->clock.cluster_ms;
    body.ahead_ms = welcome->clock.ahead_ms;
    body.unconfirmed = welcome->clock.unconfirmed;
    body.farthest_us = welcome->farthest_us;
    body.repeats_welcome = welcome->repeats_welcome;
    body.takes_settled = welcome->takes_settled;
    body.was_refused = welcome->was_refused;
    body.ring_hash = welcome->ring_hash;
    body.value_max_bytes = welcome->value_max_bytes;
    body.sequence = welcome->sequence;
    body.topology = welcome->topology;
    body.hub = welcome->hub;
    body.hub_name = wire_text(welcome->hub_name);
    body.hub_addr = welcome->hub ? &hub_addr : NULL;
    body.addr = welcome->addr ? &addr : NULL;
    body.durable = welcome->durable;
    body.takes_rows = welcome->takes_rows;
    body.keeps = welcome->keeps;
    body.behind = welcome->behind;
    body.gives_rows = welcome->gives_rows;
    body.done_for = welcome->done_for;
    body.recalls = welcome->recalls;
    body.follows = welcome->follows;
    body.sets_aside = welcome->sets_aside;
    body.support = welcome->support;
    body.ordering = welcome->ordering;
    body.large = welcome->large;
    body.sealing = welcome->sealing;
    body.fencing = welcome->fencing;
    body.release = welcome->release;
    body.common_release = welcome->common_release;
    body.process = welcome->process;
    body.datacenter = wire_text(welcome->datacenter);
    body.problems = welcome->condition.problems;
    body.lone_writes = welcome->condition.lone_writes != 0;
    body.missed_writes = welcome->condition.missed_writes;
    body.n_owed = welcome->condition.owed_count;
    body.owed = (uint32_t *)welcome->condition.owed; /* only read */
    body.behind_locally = welcome->condition.behind_locally != 0;
    body.backlogs = welcome->condition.backlogs;
    body.behind_since_s = (uint32_t *)welcome->condition.behind_since_s; /* only read */
    for (size_t i = 0; i < DATACENTERS_MAX; i++)
        if (body.behind_since_s[i])
            body.n_behind_since_s = i + 1;
    wire_put_body(e, &body);
}

static void welcome_decode(struct decoder *d, const void *body, struct message *m)
{
    const Gureum__Welcome *b = body;
    m->welcome = (struct msg_welcome){
        .cluster = wire_take_name(d, b->cluster, WIRE_NAME),
        .name = wire_take_name(d, b->name, WIRE_NAME),
        .member_id = b->member_id,
        .store_id = b->store_id,
        .generation = b->generation,
        .wall_ms = b->wall_ms,
        .clock = {b->system_ms, b->cluster_ms, b->ahead_ms, b->unconfirmed != 0},
        .farthest_us = b->farthest_us,
        .repeats_welcome = b->repeats_welcome != 0,
        .takes_settled = b->takes_settled != 0,
        .was_refused = b->was_refused != 0,
        .ring_hash = b->ring_hash,
        .value_max_bytes = wire_take_u32(d, b->value_max_bytes, VALUE_MAX_CEILING_BYTES),
        .sequence = b->sequence,
        .durable = b->durable,
        .takes_rows = b->takes_rows != 0,
        .keeps = b->keeps,
        .behind = b->behind != 0,
        .gives_rows = b->gives_rows != 0,
        .done_for = b->done_for,
        .recalls = b->recalls != 0,
        .follows = b->follows != 0,
        .support = support_decode(b->support),
        .ordering = support_decode(b->ordering),
        .large = support_decode(b->large),
        .sealing = support_decode(b->sealing),
        .fencing = support_decode(b->fencing),
        .release = b->release,
        .common_release = b->common_release,
        .process = b->process,
        .datacenter = wire_take_name(d, b->datacenter, WIRE_NAME_OR_EMPTY),
        .sets_aside = b->sets_aside != 0,
        .topology = wire_take_u8(d, b->topology, TOPOLOGY_DIRECTORY),
        .hub = b->hub,
        .hub_name = wire_take_name(d, b->hub_name, WIRE_NAME_OR_EMPTY),
        .hub_addr = wire_take_addr(d, b->hub_addr),
        .condition = {.problems = b->problems, .missed_writes = b->missed_writes},
    };
    for (size_t i = 0; i < b->n_owed && i < CONDITION_OWED_MAX; i++)
        m->welcome.condition.owed[m->welcome.condition.owed_count++] = b->owed[i];
    m->welcome.condition.behind_locally = b->behind_locally != 0;
    m->welcome.condition.lone_writes = b->lone_writes != 0;
    m->welcome.condition.backlogs = b->backlogs;
    for (size_t i = 0; i < b->n_behind_since_s && i < DATACENTERS_MAX; i++)
        m->welcome.condition.behind_since_s[i] = b->behind_since_s[i];
    struct addr *addr = b->addr ? arena_alloc(d->arena, sizeof *addr) : NULL;
    if (!addr)
        return; /* not said, or no room: where it was called is as good */
    *addr = wire_take_addr(d, b->addr);
    m->welcome.addr = addr;
}

static void refused_encode(struct encoder *e, const struct message *m)
{
    Gureum__Refused body = GUREUM__REFUSED__INIT;
    body.status = m->refused.status;
    body.text = wire_text(m->refused.text);
    if (body.text.len > WIRE_TEXT_MAX_BYTES)
        body.text.len = WIRE_TEXT_MAX_BYTES;
    body.knows_datacenters = m->refused.knows_datacenters;
    body.unread_hlc = m->refused.unread_hlc;
    wire_put_body(e, &body);
}

static void refused_decode(struct decoder *d, const void *body, struct message *m)
{
    const Gureum__Refused *b = body;
    m->refused = (struct msg_refused){
        .status = wire_take_status(d, b->status),
        .text = wire_take_text(d, b->text, WIRE_TEXT_MAX_BYTES),
        .knows_datacenters = b->knows_datacenters != 0,
        .unread_hlc = b->unread_hlc,
    };
}

static void ring_encode(struct encoder *e, const struct message *m)
{
    Gureum__Ring body = GUREUM__RING__INIT;
    body.payload_size = (uint32_t)blob_bytes(m->ring.value).len;
    wire_put_body(e, &body);
    wire_put_payload(e, m->ring.value);
}

static void ring_decode(struct decoder *d, const void *body, struct message *m)
{
    const Gureum__Ring *b = body;
    m->ring.value = wire_take_payload(d, b->payload_size);
}

static void found_encode(struct encoder *e, const struct message *m)
{
    const struct msg_found *found = &m->found;
    Gureum__Found body = GUREUM__FOUND__INIT;
    body.name = wire_text(found->name);
    body.store_id = found->store_id;
    body.initial_hash = found->initial_hash;
    body.accepted_hash = found->accepted_hash;
    body.zone = wire_text(found->zone);
    body.weight = found->weight;
    body.wants_reply = found->wants_reply;
    body.datacenter = wire_text(found->datacenter);
    wire_put_body(e, &body);
}

static void found_decode(struct decoder *d, const void *body, struct message *m)
{
    const Gureum__Found *b = body;
    m->found = (struct msg_found){
        .name = wire_take_name(d, b->name, WIRE_NAME),
        .store_id = b->store_id,
        .initial_hash = b->initial_hash,
        .accepted_hash = b->accepted_hash,
        .zone = wire_take_name(d, b->zone, WIRE_NAME_OR_EMPTY),
        .weight = wire_take_u32(d, b->weight, WEIGHT_MAX),
        .wants_reply = b->wants_reply != 0,
        .datacenter = wire_take_name(d, b->datacenter, WIRE_NAME_OR_EMPTY),
    };
}

const struct codec codec_hello = {&gureum__hello__descriptor, hello_encode, hello_decode};
const struct codec codec_welcome = {&gureum__welcome__descriptor, welcome_encode, welcome_decode};
const struct codec codec_refused = {&gureum__refused__descriptor, refused_encode, refused_decode};
const struct codec codec_ring = {&gureum__ring__descriptor, ring_encode, ring_decode};
const struct codec codec_found = {&gureum__found__descriptor, found_encode, found_decode};
