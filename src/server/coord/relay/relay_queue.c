#include "server/coord/relay/relay_queue.h"

#include <stdlib.h>

#include "base/assert.h"
#include "kv_error.h"
#include "model/pack.h"

void relay_queue_init(struct relay_queue *q)
{
    *q = (struct relay_queue){0};
    list_init(&q->waiting);
    list_init(&q->in_flight);
}

static size_t batch_bytes(const struct relay_batch *b)
{
    return blob_bytes(b->pack).len;
}

static void unlink_batch(struct relay_queue *q, struct relay_batch *b)
{
    list_remove(&b->link);
    if (!b->receiver)
        return;
    b->receiver = 0;
    q->in_flight_count--;
    q->in_flight_bytes -= batch_bytes(b);
}

static void free_batch(struct relay_queue *q, struct relay_batch *b)
{
    unlink_batch(q, b);
    q->rows -= b->rows;
    q->bytes -= batch_bytes(b);
    blob_unref(b->pack);
    free(b);
}

void relay_queue_deinit(struct relay_queue *q)
{
    list_splice(&q->waiting, &q->in_flight);
    list_each_safe (it, &q->waiting)
        free_batch(q, relay_batch_of(it));
    buf_deinit(&q->open_rows);
}

void relay_queue_lose(struct relay_queue *q, uint32_t rows, uint64_t since_ms)
{
    q->dropped += rows;
    q->lost_since_ms = relay_earlier_ms(q->lost_since_ms, since_ms);
}

void relay_queue_delivered(struct relay_queue *q, struct relay_batch *b)
{
    q->delivered += b->rows;
    free_batch(q, b);
}

void relay_queue_drop(struct relay_queue *q, struct relay_batch *b)
{
    relay_queue_lose(q, b->rows, b->since_ms);
    free_batch(q, b);
}

/* Takes over the batch's pack, which is NULL if it could not be allocated. */
static void append_batch(struct relay_queue *q, struct relay_batch batch)
{
    struct relay_batch *b = batch.pack ? malloc(sizeof *b) : NULL;
    if (!b) {
        blob_unref(batch.pack);
        relay_queue_lose(q, batch.rows, batch.since_ms);
        return;
    }
    *b = batch;
    list_push_back(&q->waiting, &b->link);
    q->rows += b->rows;
    q->bytes += batch_bytes(b);
}

void relay_queue_seal(struct relay_queue *q)
{
    if (!q->open.rows)
        return;
    q->rows -= q->open.rows;
    q->bytes -= q->open_rows.len;
    q->open.pack = blob_copy(buf_bytes(&q->open_rows));
    append_batch(q, q->open);
    q->open = (struct relay_batch){0};
    buf_clear(&q->open_rows);
}

/* Batches in flight stay, because the connection holds their memory anyway. */
static bool make_room(struct relay_queue *q, size_t bytes)
{
    if (q->in_flight_bytes && q->in_flight_bytes + bytes > RELAY_QUEUE_MAX_BYTES)
        return false;
    list_each_safe (it, &q->waiting) {
        if (q->bytes + bytes <= RELAY_QUEUE_MAX_BYTES)
            break;
        relay_queue_drop(q, relay_batch_of(it));
    }
    return true;
}

static void pack_open(struct relay_queue *q, struct bytes key, const struct row *row, uint64_t began_hlc,
                      uint64_t now_ms)
{
    size_t bytes = pack_row_bytes(key, row);
    if (buf_reserve(&q->open_rows, bytes) != KV_OK) {
        relay_queue_lose(q, 1, now_ms);
        return;
    }
    pack_put(q->open_rows.data + q->open_rows.len, key, row);
    q->open_rows.len += bytes;
    if (!q->open.rows || began_hlc < q->open.began_hlc)
        q->open.began_hlc = began_hlc;
    if (!q->open.rows++)
        q->open.since_ms = now_ms;
    q->rows++;
    q->bytes += bytes;
}

void relay_queue_add(struct relay_queue *q, struct bytes key, const struct row *row, uint64_t began_hlc,
                     uint64_t now_ms)
{
    size_t bytes = pack_row_bytes(key, row);
    if (q->open_rows.len + bytes > RELAY_BATCH_BYTES)
        relay_queue_seal(q);
    if (!make_room(q, bytes)) {
        relay_queue_lose(q, 1, now_ms);
    } else if (bytes <= RELAY_BATCH_BYTES) {
        pack_open(q, key, row, began_hlc, now_ms);
    } else {
        struct blob *pack = pack_rows(&(struct page_entry){.key = key, .row = *row}, 1);
        append_batch(
            q, (struct relay_batch){.pack = pack, .rows = 1, .began_hlc = began_hlc, .since_ms = now_ms});
    }
}

struct relay_batch *relay_queue_launch(struct relay_queue *q)
{
    struct relay_batch *b = relay_batch_of(list_pop_front(&q->waiting));
    list_push_back(&q->in_flight, &b->link);
    q->in_flight_count++;
    q->in_flight_bytes += batch_bytes(b);
    return b;
}

void relay_queue_return(struct relay_queue *q, struct relay_batch *b)
{
    unlink_batch(q, b);
    struct list *next = q->waiting.next;
    while (next != &q->waiting && relay_batch_of(next)->since_ms < b->since_ms)
        next = next->next;
    list_push_back(next, &b->link); /* The list is circular, so this inserts before `next`. */
}

uint64_t relay_queue_since_ms(const struct relay_queue *q)
{
    uint64_t since_ms =
        list_empty(&q->waiting) ? q->open.since_ms : relay_batch_of(q->waiting.next)->since_ms;
    list_each (it, &q->in_flight)
        since_ms = relay_earlier_ms(since_ms, relay_batch_of(it)->since_ms);
    return since_ms;
}

void relay_queue_check(const struct relay_queue *q)
{
    uint64_t rows = q->open.rows, bytes = 0, count = 0;
    list_each (it, &q->in_flight) {
        KV_ASSERT(relay_batch_of(it)->receiver != 0);
        rows += relay_batch_of(it)->rows;
        bytes += batch_bytes(relay_batch_of(it));
        count++;
    }
    KV_ASSERT(bytes == q->in_flight_bytes && count == q->in_flight_count);
    list_each (it, &q->waiting) {
        rows += relay_batch_of(it)->rows;
        bytes += batch_bytes(relay_batch_of(it));
    }
    KV_ASSERT(rows == q->rows && bytes + q->open_rows.len == q->bytes);
}
