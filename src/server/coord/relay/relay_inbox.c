#include "server/coord/relay/relay_inbox.h"

#include <stdlib.h>

#include "base/assert.h"
#include "kv_error.h"
#include "model/id.h"
#include "model/pack.h"

/* A put that completes within the step adds effects that the room of this moment does not show. */
#define ROOM_MIN (OUT_MAX - OUT_MAX / 4)

struct received {
    struct list link;
    struct endpoint from;
    uint64_t request_id;
    uint64_t id; /* Of its puts. */
    uint64_t began_hlc;
    struct blob *pack;
    struct bytes rest; /* The rows whose put has not begun. */
    uint32_t puts;
    int status; /* The first failure. */
};

static struct received *received_of(const struct list *link)
{
    return container_of(link, struct received, link);
}

void relay_inbox_init(struct relay_inbox *in, struct coord *coord)
{
    *in = (struct relay_inbox){.coord = coord};
    list_init(&in->unread);
    list_init(&in->running);
}

static void forget(struct relay_inbox *in, struct received *b)
{
    list_remove(&b->link);
    in->batches--;
    in->bytes -= blob_bytes(b->pack).len;
    blob_unref(b->pack);
    free(b);
}

void relay_inbox_deinit(struct relay_inbox *in)
{
    list_splice(&in->running, &in->unread);
    list_each_safe (it, &in->running)
        forget(in, received_of(it));
}

static void reply(const struct step *at, struct endpoint to, uint64_t id, int status)
{
    outbox_send(at->out, to, MSG_RELAYED, id)->merged.status = status;
}

static void reply_if_done(struct relay_inbox *in, const struct step *at, struct received *b)
{
    if (b->puts || (b->rest.len && b->status == KV_OK))
        return;
    reply(at, b->from, b->request_id, b->status);
    forget(in, b);
}

static int put_next_row(struct relay_inbox *in, const struct step *at, struct received *b)
{
    struct packed_row packed;
    if (pack_take(&b->rest, &packed) != KV_OK)
        return KV_E_MALFORMED;
    packed.row.payload = blob_copy(packed.payload);
    if (packed.payload.len && !packed.row.payload)
        return KV_E_NO_MEMORY;
    b->puts++;
    in->puts++;
    coord_put_relayed(in->coord, at, b->id, packed.key, &packed.row, b->began_hlc);
    row_release(&packed.row);
    return KV_OK;
}

bool relay_inbox_due(const struct relay_inbox *in)
{
    return !list_empty(&in->unread) && in->puts < RELAY_PUTS_MAX;
}

void relay_inbox_tick(struct relay_inbox *in, const struct step *at)
{
    while (relay_inbox_due(in) && outbox_room(at->out) > ROOM_MIN) {
        // NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the analyser misses that list_remove relinks the head
        struct received *b = received_of(in->unread.next);
        if (b->status == KV_OK)
            b->status = put_next_row(in, at, b);
        if (b->status == KV_OK && b->rest.len)
            continue;
        list_push_back(&in->running, list_pop_front(&in->unread));
        reply_if_done(in, at, b);
    }
}

void relay_inbox_receive(struct relay_inbox *in, const struct step *at, struct endpoint from,
                         const struct message *m)
{
    struct bytes rows = blob_bytes(m->merge.pack);
    bool full = in->batches == RELAY_INBOX_MAX_BATCHES ||
                (in->batches && in->bytes + rows.len > RELAY_INBOX_MAX_BYTES);
    struct received *b = full ? NULL : malloc(sizeof *b);
    if (!b) {
        reply(at, from, m->id, KV_E_OVERLOADED);
        return;
    }
    *b = (struct received){.from = from,
                           .request_id = m->id,
                           .id = id_make(ID_RELAY, ++in->serial),
                           .began_hlc = m->merge.began_hlc,
                           .pack = blob_ref(m->merge.pack),
                           .rest = rows};
    list_push_back(&in->unread, &b->link);
    in->batches++;
    in->bytes += rows.len;
    relay_inbox_tick(in, at);
}

/* Of the unread batches, only the first can have puts. */
static struct received *find(const struct relay_inbox *in, uint64_t id)
{
    list_each (it, &in->running)
        if (received_of(it)->id == id)
            return received_of(it);
    KV_ASSERT(!list_empty(&in->unread) && received_of(in->unread.next)->id == id);
    return received_of(in->unread.next);
}

void relay_inbox_answer(struct relay_inbox *in, const struct step *at, const struct message *m)
{
    struct received *b = find(in, m->id);
    b->puts--;
    in->puts--;
    if (b->status == KV_OK)
        b->status = m->response.status;
    reply_if_done(in, at, b);
    relay_inbox_tick(in, at);
}
