/* Between a client that follows and a node: FOLLOW and FOLLOWED. */
#include "wire/codec.h"

#include "kv_error.h"

static void follow_encode(struct encoder *e, const struct message *m)
{
    const struct msg_follow *follow = &m->follow;
    Gureum__Cursor after = wire_cursor(e, &follow->after);
    Gureum__Follow body = GUREUM__FOLLOW__INIT;
    body.step = follow->step;
    body.follower = follow->follower;
    body.taken = follow->taken;
    body.prefix = wire_key(e, follow->prefix);
    body.partitions = wire_bytes(follow->partitions);
    body.lists = wire_bytes(follow->lists);
    body.after = &after;
    body.local_quorum = follow->local_quorum;
    wire_put_body(e, &body);
}

/* A bit for each partition of any cluster, or none. */
static struct bytes take_bits(struct decoder *d, ProtobufCBinaryData bits)
{
    if (bits.len > RING_PARTITIONS_MAX / 8)
        wire_fail(d, KV_E_TOO_LARGE);
    return bytes_of(bits.data, bits.len);
}

static void follow_decode(struct decoder *d, const void *body, struct message *m)
{
    const Gureum__Follow *b = body;
    m->follow = (struct msg_follow){
        .step = wire_take_u8(d, b->step, FOLLOW_END),
        .follower = b->follower,
        .taken = b->taken,
        .prefix = wire_take_prefix(d, b->prefix),
        .partitions = take_bits(d, b->partitions),
        .lists = take_bits(d, b->lists),
        .after = wire_take_cursor(d, b->after),
        .local_quorum = b->local_quorum != 0,
    };
}

static void followed_encode(struct encoder *e, const struct message *m)
{
    const struct msg_followed *followed = &m->followed;
    Gureum__Cursor next = wire_cursor(e, &followed->next);
    Gureum__Followed body = GUREUM__FOLLOWED__INIT;
    body.status = followed->status;
    body.step = followed->step;
    body.follower = followed->follower;
    body.told = followed->told;
    body.misses = followed->misses;
    body.merged = followed->merged;
    body.done = followed->done;
    body.ballots = wire_bytes(followed->ballots);
    body.kinds = wire_bytes(followed->kinds);
    body.down = wire_bytes(followed->down);
    body.evicted = followed->evicted;
    body.evicted_up = followed->evicted_up;
    body.next = followed->step == FOLLOW_LIST ? &next : NULL;
    body.payload_size = (uint32_t)blob_bytes(followed->pack).len;
    wire_put_body(e, &body);
    wire_put_payload(e, followed->pack);
}

static void followed_decode(struct decoder *d, const void *body, struct message *m)
{
    const Gureum__Followed *b = body;
    m->followed = (struct msg_followed){
        .status = wire_take_status(d, b->status),
        .step = wire_take_u8(d, b->step, FOLLOW_END),
        .follower = b->follower,
        .told = b->told,
        .misses = b->misses != 0,
        .merged = b->merged != 0,
        .done = b->done != 0,
        .next = wire_take_cursor(d, b->next),
        .pack = wire_take_payload(d, b->payload_size),
        .ballots = bytes_of(b->ballots.data, b->ballots.len),
        .kinds = bytes_of(b->kinds.data, b->kinds.len),
        .down = bytes_of(b->down.data, b->down.len),
        .evicted = b->evicted,
        .evicted_up = b->evicted_up,
    };
}

const struct codec codec_follow = {&gureum__follow__descriptor, follow_encode, follow_decode};
const struct codec codec_followed = {&gureum__followed__descriptor, followed_encode, followed_decode};
