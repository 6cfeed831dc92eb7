/* Requests reach the student's acceptor one at a time. A reply waits until the state behind it is durable. */
#include "course/paxos/adapter.h"

#include "base/assert.h"
#include "kv_error.h"
#include "model/id.h"

/* The format is that of src/server/ring_paxos/acceptor.c: version, epoch, promised ballot, accepted ballot, value. */
#define STATE_VERSION    1u
#define STATE_HEAD_BYTES (1u + 8u + 12u + 12u)

static void put_ballot(uint8_t *at, struct paxos_ballot ballot)
{
    be64_put(at, ballot.round);
    be32_put(at + 8, ballot.node);
}

static bool take_ballot(struct bytes *in, struct paxos_ballot *out)
{
    return bytes_take_be64(in, &out->round) == KV_OK && bytes_take_be32(in, &out->node) == KV_OK;
}

int paxos_restore(struct paxos *p, struct bytes state)
{
    struct paxos_acceptor *durable = &p->acceptor.durable;
    uint8_t version;
    if (bytes_take_byte(&state, &version) != KV_OK || version != STATE_VERSION ||
        bytes_take_be64(&state, &p->epoch) != KV_OK || !take_ballot(&state, &durable->promised) ||
        !take_ballot(&state, &durable->accepted_ballot))
        return KV_E_CORRUPT;
    durable->accepted_value = adapter_handle(p, state);
    return state.len && durable->accepted_value == PAXOS_NO_VALUE ? KV_E_NO_MEMORY : KV_OK;
}

/* Returns false when memory runs out. The proposer will then repeat its request. */
static bool begin_write(struct paxos *p, struct outbox *out)
{
    struct acceptor_shell *a = &p->acceptor;
    struct bytes value = blob_bytes(adapter_value(p, a->writing.accepted_value));
    uint8_t *data = arena_alloc(&out->arena, STATE_HEAD_BYTES + value.len);
    if (!data)
        return false;
    data[0] = STATE_VERSION;
    be64_put(data + 1, p->epoch);
    put_ballot(data + 9, a->writing.promised);
    put_ballot(data + 21, a->writing.accepted_ballot);
    if (value.len)
        memcpy(data + STATE_HEAD_BYTES, value.data, value.len);
    struct effect *effect = outbox_add(out, EF_STORE_META);
    effect->op = id_make(ID_PAXOS, ++a->write_serial);
    effect->meta.name = p->meta;
    effect->meta.value = bytes_of(data, STATE_HEAD_BYTES + value.len);
    a->disk = DISK_WRITING;
    return true;
}

static struct msg_paxos *send_message(const struct paxos *p, enum message_type type, struct outbox *out)
{
    const struct acceptor_request *request = &p->acceptor.queue[0];
    struct msg_paxos *body = &outbox_send(out, request->from, type, request->id)->paxos;
    body->epoch = p->epoch;
    body->ballot = ballot_from_student(request->ballot);
    return body;
}

static void send_reply(struct paxos *p, struct outbox *out)
{
    const struct paxos_reply *reply = &p->acceptor.reply;
    if (reply->kind == PAXOS_PROMISE) {
        struct blob *value = adapter_value(p, reply->accepted_value);
        struct msg_paxos *body = send_message(p, MSG_PROMISE, out);
        body->other = ballot_from_student(reply->accepted_ballot);
        body->value = value ? blob_ref(value) : NULL;
        p->counters.promises++;
    } else if (reply->kind == PAXOS_ACCEPTED) {
        send_message(p, MSG_ACCEPTED, out);
        p->counters.acceptances++;
    } else if (reply->kind == PAXOS_REJECT) {
        send_message(p, MSG_PREEMPTED, out)->other = ballot_from_student(reply->promised);
        p->counters.preempted++;
    }
}

static void dequeue(struct acceptor_shell *a)
{
    memmove(a->queue, a->queue + 1, --a->queued * sizeof a->queue[0]);
}

static bool same_state(const struct paxos_acceptor *a, const struct paxos_acceptor *b)
{
    return same_ballot(a->promised, b->promised) && same_ballot(a->accepted_ballot, b->accepted_ballot) &&
           a->accepted_value == b->accepted_value;
}

static void serve_queue(struct paxos *p, struct outbox *out)
{
    struct acceptor_shell *a = &p->acceptor;
    while (a->queued && a->disk == DISK_IDLE) {
        const struct acceptor_request *request = &a->queue[0];
        a->writing = a->durable;
        a->reply = request->type == MSG_PREPARE
                       ? acceptor_on_prepare(&a->writing, request->ballot)
                       : acceptor_on_accept(&a->writing, request->ballot, request->value);
        if (same_state(&a->writing, &a->durable))
            send_reply(p, out);
        else if (begin_write(p, out))
            return;
        dequeue(a);
    }
}

void adapter_acceptor_request(struct paxos *p, const struct acceptor_request *request, struct outbox *out)
{
    struct acceptor_shell *a = &p->acceptor;
    if (a->queued < REQUEST_QUEUE_MAX) /* Otherwise the request is lost, and the proposer repeats it. */
        a->queue[a->queued++] = *request;
    serve_queue(p, out);
}

void paxos_written(struct paxos *p, const struct event *in, struct outbox *out)
{
    struct acceptor_shell *a = &p->acceptor;
    KV_ASSERT(a->disk != DISK_IDLE && id_serial(in->written.op) == a->write_serial);
    if (a->disk == DISK_WRITING) {
        if (in->written.status == KV_OK) {
            a->durable = a->writing;
            send_reply(p, out);
        }
        dequeue(a);
    }
    a->disk = DISK_IDLE;
    serve_queue(p, out);
}

struct blob *paxos_accepted(const struct paxos *p)
{
    return adapter_value(p, p->acceptor.durable.accepted_value);
}
