#include "course/paxos/adapter.h"

#include <stdlib.h>

#include "base/assert.h"
#include "course/harness/student.h"
#include "kv_error.h"

static_assert(MEMBERS_MAX <= PAXOS_ACCEPTORS_MAX, "every member can be an acceptor");

/* ---- Values */

paxos_value adapter_handle(struct paxos *p, struct bytes value)
{
    for (uint32_t i = 0; i < p->value_count; i++)
        if (bytes_eq(blob_bytes(p->values[i]), value))
            return i + 1;
    struct blob *copy = blob_copy(value);
    struct blob **values = copy ? reallocarray(p->values, p->value_count + 1, sizeof *values) : NULL;
    if (!values) {
        blob_unref(copy);
        return PAXOS_NO_VALUE;
    }
    p->values = values;
    p->values[p->value_count++] = copy;
    return p->value_count;
}

struct blob *adapter_value(const struct paxos *p, paxos_value handle)
{
    if (handle > p->value_count)
        student_error("A value is a handle: copy it, but do not compute with it.",
                      "your code produced the value %u, which no node has proposed", handle);
    return handle == PAXOS_NO_VALUE ? NULL : p->values[handle - 1];
}

static void forget_values(struct paxos *p)
{
    while (p->value_count)
        blob_unref(p->values[--p->value_count]);
}

/* Returns PAXOS_NO_VALUE unless the value encodes a ring that this instance may choose. */
static paxos_value checked_handle(struct paxos *p, const struct blob *value)
{
    struct ring_value ring;
    bool fits = ring_value_decode(blob_bytes(value), &ring) == KV_OK && ring.epoch == p->epoch &&
                ring.partitions == p->partitions;
    ring_value_deinit(&ring);
    return fits ? adapter_handle(p, blob_bytes(value)) : PAXOS_NO_VALUE;
}

/* ---- The instance */

int paxos_create(uint32_t self, uint64_t seed, const char *meta, struct paxos **out)
{
    struct paxos *p = calloc(1, sizeof *p);
    if (!p)
        return KV_E_NO_MEMORY;
    student_works_on_ring();
    p->self = self;
    p->meta = meta;
    prng_init(&p->prng, seed);
    *out = p;
    return KV_OK;
}

void paxos_destroy(struct paxos *p)
{
    if (!p)
        return;
    forget_values(p);
    free(p->values);
    free(p);
}

uint32_t adapter_voter_index(const struct paxos *p, uint32_t member)
{
    uint32_t i = 0;
    while (i < p->voter_count && p->voters[i] != member)
        i++;
    return i;
}

static bool votes(const struct paxos *p, uint32_t member)
{
    return adapter_voter_index(p, member) < p->voter_count;
}

int paxos_ring_set(struct paxos *p, const struct ring_value *ring)
{
    /* paxos_restore() sets the epoch but no voters. */
    if (p->epoch == ring->epoch + 1 && p->voter_count)
        return KV_OK;
    if (p->epoch != ring->epoch + 1) {
        struct acceptor_shell *a = &p->acceptor;
        *a = (struct acceptor_shell){.disk = a->disk == DISK_IDLE ? DISK_IDLE : DISK_WRITING_OLD_INSTANCE,
                                     .write_serial = a->write_serial};
        p->proposer = (struct proposer_shell){0};
        forget_values(p);
    }
    p->epoch = ring->epoch + 1;
    p->partitions = ring->partitions;
    p->voter_count = 0;
    for (uint32_t i = 0; i < ring->member_count; i++)
        if (ring_value_votes(ring, &ring->members[i]))
            p->voters[p->voter_count++] = ring->members[i].id;
    return KV_OK;
}

int paxos_propose(struct paxos *p, struct now now, struct blob *value, struct outbox *out)
{
    if (!votes(p, p->self))
        return KV_E_NOT_MEMBER;
    if (p->proposer.stage != SHELL_IDLE)
        return KV_E_BUSY;
    paxos_value handle = checked_handle(p, value);
    if (handle == PAXOS_NO_VALUE)
        return KV_E_INVALID;
    adapter_proposer_start(p, now, handle, out);
    return KV_OK;
}

void paxos_message(struct paxos *p, struct now now, struct endpoint from, const struct message *m,
                   struct outbox *out)
{
    const struct msg_paxos *body = &m->paxos;
    bool valid = votes(p, p->self) && votes(p, m->from) && body->epoch == p->epoch;
    bool has_value = m->type == MSG_ACCEPT || (m->type == MSG_PROMISE && body->value);
    paxos_value value = valid && has_value ? checked_handle(p, body->value) : PAXOS_NO_VALUE;
    if (!valid || (has_value && value == PAXOS_NO_VALUE)) {
        p->counters.ignored++;
    } else if (m->type == MSG_PREPARE || m->type == MSG_ACCEPT) {
        struct acceptor_request request = {m->type, from, m->id, ballot_for_student(body->ballot), value};
        adapter_acceptor_request(p, &request, out);
    } else {
        adapter_proposer_reply(p, now, m, value, out);
    }
}

struct paxos_counters paxos_counters(const struct paxos *p)
{
    return p->counters;
}

void paxos_check(const struct paxos *p)
{
    KV_ASSERT(p->acceptor.disk != DISK_WRITING || p->acceptor.queued > 0);
    KV_ASSERT(p->proposer.stage == SHELL_IDLE || votes(p, p->self));
}
