#include "server/node/internal.h"

#include <stdlib.h>

/* The large rows that were on their way to the disk when a prepare arrived. Writes end in their order. */
struct rows_ahead {
    bool pending;
    uint32_t slot, serial; /* The replica's operation for the latest of them. */
};

struct held_message {
    struct list link;
    struct endpoint from;
    bool counts;
    uint64_t since_us, bytes;
    struct rows_ahead ahead;
    struct message message;
    struct deed *deeds;
    uint8_t key[];
};

static void drop(struct node *n, struct held_message *h)
{
    list_remove(&h->link);
    n->held.count--;
    n->held.bytes -= h->bytes;
    if (h->message.type == MSG_WRITE)
        row_release(&h->message.write.row);
    free(h->deeds);
    free(h);
}

static struct held_message *copy(struct bytes key, const struct deed *deeds, uint32_t deed_count)
{
    struct held_message *h = calloc(1, sizeof *h + key.len);
    if (h && deed_count && !(h->deeds = calloc(deed_count, sizeof *deeds))) {
        free(h);
        return NULL;
    }
    if (h)
        memcpy(h->key, key.data, key.len);
    if (h && deed_count)
        memcpy(h->deeds, deeds, deed_count * sizeof *deeds);
    return h;
}

static struct rows_ahead find_rows_ahead(const struct replica *r)
{
    struct rows_ahead ahead = {0};
    for (uint32_t i = 0, seen = 0; seen < r->active; i++) {
        const struct replica_op *op = &r->ops[i];
        seen += op->type != MSG_NONE;
        if (op->type == MSG_WRITE && op->bytes >= TRANSFER_MIN_BYTES &&
            (!ahead.pending || op->began_us >= r->ops[ahead.slot].began_us))
            ahead = (struct rows_ahead){true, i, op->serial};
    }
    return ahead;
}

int held_keep(struct node *n, struct endpoint from, const struct message *m, bool counts)
{
    bool writes = m->type == MSG_WRITE;
    struct bytes key = writes ? m->write.key : m->read.key;
    uint64_t bytes = writes ? blob_bytes(m->write.row.payload).len : 0;
    if (n->held.count >= table_limit(n, HELD_MAX) || n->held.bytes + bytes > HELD_MAX_BYTES)
        return KV_E_AGAIN;
    struct held_message *h = writes ? copy(key, m->write.deeds, m->write.deed_count)
                                    : copy(key, m->read.deeds, m->read.deed_count);
    if (!h)
        return KV_E_NO_MEMORY;
    h->from = from;
    h->counts = counts;
    h->since_us = n->now.mono_us;
    h->bytes = bytes;
    h->message = *m;
    if (writes) {
        h->message.write.row = row_ref(&m->write.row);
        h->message.write.key = bytes_of(h->key, key.len);
        h->message.write.deeds = h->deeds;
    } else {
        h->message.read.key = bytes_of(h->key, key.len);
        h->message.read.deeds = h->deeds;
        if (transfers_active(n))
            h->ahead = find_rows_ahead(&n->replica);
    }
    if (!n->held.messages.next)
        list_init(&n->held.messages);
    list_push_back(&n->held.messages, &h->link);
    n->held.count++;
    n->held.bytes += bytes;
    return KV_OK;
}

bool held_prepare_waits(struct node *n, const struct msg_read *prepare)
{
    bool withdraws = false;
    for (uint32_t i = 0; i < prepare->deed_count; i++)
        withdraws |= deed_asks_withdrawal(&prepare->deeds[i]);
    bool opening = withdraws && floors_opening(n);
    return promise_waits(n, key_token(prepare->key), prepare->promise) || opening;
}

static bool waits(struct node *n, const struct message *m)
{
    return m->type == MSG_WRITE ? promise_holds_up(n, &m->write) : held_prepare_waits(n, &m->read);
}

/* A prepare does not age behind the large rows that came before it, because a new prepare would wait for them too. Later
 * rows are no excuse, or steady traffic would suspend the limit. */
static void renew_behind_rows(const struct node *n, struct held_message *h)
{
    if (!h->ahead.pending)
        return;
    const struct replica_op *op = &n->replica.ops[h->ahead.slot];
    h->ahead.pending = op->type == MSG_WRITE && op->serial == h->ahead.serial;
    h->since_us = n->now.mono_us;
}

/* A proposer that gets progress reports does not ask again by itself. */
static void expire(struct node *n, struct held_message *h)
{
    if (transfers_active(n))
        outbox_send(n->out, h->from, MSG_READ_REPLY, h->message.id)->read_reply.status = KV_E_AGAIN;
    drop(n, h);
}

void held_go_on(struct node *n)
{
    if (!n->held.count)
        return;
    list_each_safe (it, &n->held.messages) {
        struct held_message *h = container_of(it, struct held_message, link);
        struct message *m = &h->message;
        struct bytes *key = m->type == MSG_WRITE ? &m->write.key : &m->read.key;
        renew_behind_rows(n, h);
        if (m->type == MSG_READ && n->now.mono_us > h->since_us + HELD_MAX_US) {
            expire(n, h);
        } else if (!waits(n, m)) {
            *key = arena_copy(&n->out->arena, *key);
            if (key->len)
                replica_message(n, h->from, m, h->counts);
            drop(n, h);
        }
    }
}

uint64_t held_mark_senders(struct node *n)
{
    uint64_t oldest_us = UINT64_MAX;
    if (!n->held.count)
        return oldest_us;
    list_each (it, &n->held.messages) {
        const struct held_message *h = container_of(it, struct held_message, link);
        transfers_await_disk(n, h->from);
        oldest_us = min_u64(oldest_us, h->since_us);
    }
    return oldest_us;
}

void held_deinit(struct node *n)
{
    while (n->held.count)
        drop(n, container_of(n->held.messages.next, struct held_message, link));
}
