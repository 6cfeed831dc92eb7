/* The codec of MSG_ACCESS and MSG_ACCESS_REPLY, which share a body. */
#include "wire/codec.h"

#define HOLDERS_MAX_ON_WIRE (MEMBERS_MAX + GATEWAYS_MAX)
#define HOLDER_NAME_BYTES   63u /* The name in a certificate. */

static void access_encode(struct encoder *e, const struct message *m)
{
    const struct msg_access *a = &m->access;
    Gureum__Access body = GUREUM__ACCESS__INIT;
    body.step = a->step;
    body.status = a->status;
    body.number = a->number;
    body.gateway = a->gateway;
    body.ticket = a->ticket;
    body.payload_size = (uint32_t)blob_bytes(a->text).len;
    wire_put_body(e, &body);
    if (!wire_put_list(e, a->holder_count, HOLDERS_MAX_ON_WIRE))
        return;
    for (uint32_t i = 0; i < a->holder_count; i++) {
        Gureum__AccessHolder item = GUREUM__ACCESS_HOLDER__INIT;
        item.name = wire_text(a->holders[i].name);
        item.gateway = a->holders[i].gateway;
        item.number = a->holders[i].number;
        wire_put_item(e, &item);
    }
    wire_put_payload(e, a->text);
}

static void access_decode(struct decoder *d, const void *body, struct message *m)
{
    const Gureum__Access *b = body;
    struct access_holder *holders = wire_take_list(d, b->n_holders, HOLDERS_MAX_ON_WIRE, sizeof *holders);
    for (size_t i = 0; holders && i < b->n_holders; i++)
        holders[i] = (struct access_holder){.name = wire_take_text(d, b->holders[i]->name, HOLDER_NAME_BYTES),
                                            .gateway = b->holders[i]->gateway,
                                            .number = b->holders[i]->number};
    m->access = (struct msg_access){.step = wire_take_u8(d, b->step, ACCESS_GRANT),
                                    .status = wire_take_status(d, b->status),
                                    .number = b->number,
                                    .gateway = b->gateway,
                                    .ticket = b->ticket,
                                    .text = wire_take_payload(d, b->payload_size),
                                    .holder_count = holders ? (uint32_t)b->n_holders : 0,
                                    .holders = holders};
}

const struct codec codec_access = {&gureum__access__descriptor, access_encode, access_decode};
