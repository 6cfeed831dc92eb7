/* The prepares and accepts that wait for the disk. The bound on the promises must be durable before a ballot passes it, and a
 * prepare would overlook a row that is being written. To refuse a prepare instead would cost the proposer a pair of rounds, and
 * its next prepare might be too early again. An accept that a majority has taken reaches the other replicas only once. */
#include <stdlib.h>

#include "server/acceptor/internal.h"

struct entry {
    struct list link;
    struct held_message held;
    struct deed deeds[]; /* The key follows them. */
};

static size_t row_bytes(const struct message *m)
{
    return m->type == MSG_WRITE ? blob_bytes(m->write.row.payload).len : 0;
}

static struct bytes *key_of(struct message *m)
{
    return m->type == MSG_WRITE ? &m->write.key : &m->read.key;
}

static void drop(struct held *all, struct entry *e)
{
    list_remove(&e->link);
    all->count--;
    all->bytes -= row_bytes(&e->held.message);
    if (e->held.message.type == MSG_WRITE)
        row_release(&e->held.message.write.row);
    free(e);
}

int acceptor_hold(struct acceptor *a, const struct held_message *held)
{
    const struct message *m = &held->message;
    bool writes = m->type == MSG_WRITE;
    if (a->held.count >= limit_of(a, HELD_MAX) || a->held.bytes + row_bytes(m) > HELD_MAX_BYTES)
        return KV_E_AGAIN;
    struct bytes key = writes ? m->write.key : m->read.key;
    uint32_t deed_count = writes ? m->write.deed_count : m->read.deed_count;
    struct entry *e = calloc(1, sizeof *e + deed_count * sizeof *e->deeds + key.len);
    if (!e)
        return KV_E_NO_MEMORY;
    e->held = *held;
    struct message *copy = &e->held.message;
    key_of(copy)->data = memcpy(e->deeds + deed_count, key.data, key.len);
    if (deed_count)
        memcpy(e->deeds, writes ? m->write.deeds : m->read.deeds, deed_count * sizeof *e->deeds);
    if (writes) {
        copy->write.row = row_ref(&m->write.row);
        copy->write.deeds = e->deeds;
    } else {
        copy->read.deeds = e->deeds;
    }
    list_push_back(&a->held.messages, &e->link);
    a->held.count++;
    a->held.bytes += row_bytes(m);
    return KV_OK;
}

bool held_prepare_waits(struct acceptor *a, const struct acceptor_step *at, const struct msg_read *prepare)
{
    bool withdraws = false;
    for (uint32_t i = 0; i < prepare->deed_count; i++)
        withdraws |= deed_asks_withdrawal(&prepare->deeds[i]);
    bool opening = withdraws && floors_opening(a, at);
    return promise_waits(a, at, key_token(prepare->key), prepare->promise) || opening;
}

static bool waits(struct acceptor *a, const struct acceptor_step *at, const struct message *m)
{
    return m->type == MSG_WRITE ? promise_holds_up(a, at, &m->write) : held_prepare_waits(a, at, &m->read);
}

void acceptor_resume(struct acceptor *a, const struct acceptor_step *at, held_fn *resume, void *arg)
{
    list_each_safe (it, &a->held.messages) {
        struct entry *e = container_of(it, struct entry, link);
        struct message *m = &e->held.message;
        bool has_expired = m->type == MSG_READ && at->now_us > e->held.since_us + HELD_MAX_US;
        if (!has_expired && waits(a, at, m))
            continue;
        *key_of(m) = arena_copy(&at->out->arena, *key_of(m)); /* The caller's effects borrow the key. */
        if (has_expired || key_of(m)->len)
            resume(arg, &e->held, has_expired);
        drop(&a->held, e);
    }
}

struct held_message *acceptor_next_held(struct acceptor *a, struct held_message *previous)
{
    struct list *next =
        previous ? container_of(previous, struct entry, held)->link.next : a->held.messages.next;
    return next == &a->held.messages ? NULL : &container_of(next, struct entry, link)->held;
}

void held_deinit(struct held *all)
{
    list_each_safe (it, &all->messages)
        drop(all, container_of(it, struct entry, link));
}
