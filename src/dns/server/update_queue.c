/* One key of each zone, its *head*, orders the updates with prerequisites of all servers. The head holds the tags of the
 * latest such changes, and the part of the last one. A queue runs one round at a time, which
 *
 *   1. reads the head, and makes sure that this server has every change that the head names;
 *   2. checks the prerequisites of the oldest updates, and combines their changes into one part;
 *   3. replaces the head by compare-and-set, which commits that batch;
 *   4. stores the part under its own key, from where the other servers learn of it.
 *
 * A round decides only updates that arrived before its read began, because a later one might be refused on an outdated
 * zone. No update enters step 3 after its deadline. A queue exists only while it has work. */
#include "dns/server/update_queue.h"

#include <stdlib.h>

#include "base/hash.h"
#include "dns/server/source.h"
#include "dns/server/update_part.h"
#include "dns/zone/layout.h"
#include "kv_error.h"
#include "kv_update.h"

#define QUEUE_UPDATES_MAX 1000U
#define QUEUE_BYTES_MAX   (4U << 20)
#define WAIT_MS           3000U       /* After this time, nsupdate regards a datagram as lost. */
#define BATCH_BYTES       (64U << 10) /* A batch takes no further update once it has this size. */
#define HEAD_TAGS         32U
#define HEAD_FRESH_MS     8000U /* This is less than the time between two compactions. */
#define PAUSE_MS_MAX      250U

enum queue_state { QUEUE_PAUSED, QUEUE_READING, QUEUE_COMMITTING };

struct update_queue {
    struct server *server;
    struct dns_zone *zone;
    enum queue_state state;
    struct list waiting, batch; /* Both begin with their oldest update. */
    size_t count, bytes;        /* of the updates in both lists */
    uint64_t next_ticket;
    uint64_t read_ticket; /* The updates with a lower ticket arrived before the read began. */
    uint64_t read_ms;
    uint64_t pause_ms;
    uint64_t refused;
    bool in_doubt; /* The head may hold a part of this server that nobody has stored. */
    struct buf head_key, head, part;
    uv_timer_t timer; /* It ends a pause, and fails the updates that have waited too long. */
    uint64_t resume_ms;
};

static uint64_t queue_id(const struct dns_zone *zone)
{
    return hash64(dns_node_name(zone->apex));
}

/* ---- answering ---- */

static struct queued_update *first_of(const struct list *updates)
{
    return list_empty(updates) ? NULL : container_of(updates->next, struct queued_update, link);
}

static void answer(struct update_queue *q, struct queued_update *u, unsigned rcode)
{
    list_remove(&u->link);
    q->count--;
    q->bytes -= u->wish.in.len;
    u->done(u, rcode);
}

static void answer_all(struct update_queue *q, struct list *updates, unsigned rcode)
{
    for (struct queued_update *u; (u = first_of(updates)) != NULL;)
        answer(q, u, rcode);
}

static void fail_overdue(struct update_queue *q)
{
    uint64_t now_ms = source_elapsed_ms(q->server);
    for (struct queued_update *u; (u = first_of(&q->waiting)) != NULL && u->deadline_ms <= now_ms;)
        answer(q, u, DNS_SERVFAIL);
}

/* Returns the oldest waiting update, if the current round may decide it. */
static struct queued_update *next_of_round(const struct update_queue *q)
{
    struct queued_update *u = first_of(&q->waiting);
    return u && u->ticket < q->read_ticket ? u : NULL;
}

/* ---- between rounds ---- */

static void begin_round(struct update_queue *q);
static void on_timer(uv_timer_t *timer);

static void set_timer(struct update_queue *q)
{
    const struct queued_update *oldest = first_of(&q->waiting);
    uint64_t now_ms = source_elapsed_ms(q->server), due_ms = oldest ? oldest->deadline_ms : UINT64_MAX;
    if (q->state == QUEUE_PAUSED && q->resume_ms < due_ms)
        due_ms = q->resume_ms;
    if (due_ms == UINT64_MAX)
        uv_timer_stop(&q->timer);
    else
        uv_timer_start(&q->timer, on_timer, due_ms > now_ms ? due_ms - now_ms : 1, 0);
}

static void on_closed(uv_handle_t *timer)
{
    struct update_queue *q = timer->data;
    buf_deinit(&q->head_key);
    buf_deinit(&q->head);
    buf_deinit(&q->part);
    free(q);
}

static bool close_if_done(struct update_queue *q)
{
    struct server *s = q->server;
    if (!s->stopping && (q->in_doubt || q->count > 0))
        return false;
    answer_all(q, &q->waiting, DNS_SERVFAIL);
    (void)map_remove(&s->update_queues, queue_id(q->zone));
    uv_close((uv_handle_t *)&q->timer, on_closed);
    return true;
}

static void next_round(struct update_queue *q)
{
    fail_overdue(q);
    if (!close_if_done(q))
        begin_round(q);
}

/* A missing change usually arrives within milliseconds, but a missing majority can take hours. */
static void pause_queue(struct update_queue *q)
{
    if (close_if_done(q))
        return;
    q->state = QUEUE_PAUSED;
    q->pause_ms = q->pause_ms * 2 < PAUSE_MS_MAX ? q->pause_ms * 2 + 1 : PAUSE_MS_MAX;
    q->resume_ms = source_elapsed_ms(q->server) + q->pause_ms;
    set_timer(q);
}

static void on_timer(uv_timer_t *timer)
{
    struct update_queue *q = timer->data;
    if (q->state == QUEUE_PAUSED) {
        next_round(q);
    } else {
        fail_overdue(q);
        set_timer(q);
    }
}

static void end_round(struct update_queue *q, unsigned rcode)
{
    answer_all(q, &q->batch, rcode);
    q->pause_ms = 0;
    next_round(q);
}

/* ---- steps 3 and 4 ---- */

/* Any server may store the head's part. After a long pause, that part may have been compacted and forgotten, and storing it
 * again would bring back records that were removed since. */
static bool head_is_fresh(const struct update_queue *q)
{
    return source_elapsed_ms(q->server) - q->read_ms < HEAD_FRESH_MS;
}

/* A batch that has reached the head cannot be taken back. The queue reads the head until it knows the outcome, because the
 * zone's next update would otherwise complete the batch, possibly days later. */
static void end_in_doubt(struct update_queue *q)
{
    q->in_doubt = true;
    end_round(q, DNS_SERVFAIL);
}

static void on_stored(const struct kv_result *r, void *arg)
{
    struct update_queue *q = arg;
    if (update_part_finish(q->server, buf_bytes(&q->part), r) == DNS_NOERROR)
        end_round(q, DNS_NOERROR);
    else
        end_in_doubt(q);
}

static void on_head_replaced(const struct kv_result *r, void *arg)
{
    struct update_queue *q = arg;
    if (r->status == KV_E_CONDITION) { /* Another server was first. The batch keeps its place in the queue. */
        list_splice(&q->batch, &q->waiting);
        list_splice(&q->waiting, &q->batch);
        next_round(q);
    } else if (r->status != KV_OK || !head_is_fresh(q) ||
               update_part_put(q->server, buf_bytes(&q->part), on_stored, q) != KV_OK) {
        end_in_doubt(q);
    }
}

/* The new head consists of the number of tags, the batch's tag, the earlier tags, and the batch's part. */
static int write_head(struct update_queue *q, struct bytes before)
{
    struct bytes tags = dns_head_tags(before);
    size_t count = tags.len / DNS_TAG_BYTES < HEAD_TAGS ? tags.len / DNS_TAG_BYTES : HEAD_TAGS - 1;
    struct dns_part part;
    int rc = dns_part_read(buf_bytes(&q->part), &part);
    buf_clear(&q->head);
    if (rc || (rc = buf_append_byte(&q->head, (uint8_t)(count + 1))) ||
        (rc = buf_append(&q->head, part.updates)) ||
        (rc = buf_append(&q->head, bytes_of(tags.data, count * DNS_TAG_BYTES))))
        return rc;
    return buf_append(&q->head, buf_bytes(&q->part));
}

static int replace_head(struct update_queue *q, const struct kv_result *read)
{
    struct kv_update swap = {.condition = read->status == KV_OK ? KV_IF_STAMP : KV_IF_ABSENT,
                             .stamp = read->stamp,
                             .value = q->head.data,
                             .value_len = q->head.len};
    q->state = QUEUE_COMMITTING;
    return kv_update(q->server->kv, q->head_key.data, q->head_key.len, &swap, NULL, on_head_replaced, q);
}

/* ---- steps 1 and 2 ---- */

/* Fills the batch and writes its part. Returns KV_E_NOT_FOUND if the batch changes nothing. */
static int make_batch(struct update_queue *q)
{
    struct dns_change change = {.zone = q->zone};
    size_t bytes = 0;
    int rc = KV_OK;
    for (struct queued_update *u; rc == KV_OK && (u = next_of_round(q)) != NULL;) {
        if (bytes + change.removed.len >= BATCH_BYTES || dns_wish_depends_on(&u->wish, &change))
            break;
        unsigned rcode = dns_wish_check(&u->wish, q->zone);
        if (rcode) {
            answer(q, u, rcode);
            continue;
        }
        list_remove(&u->link);
        list_push_back(&q->batch, &u->link);
        bytes += u->wish.in.len;
        rc = update_part_add(q->server, &u->wish, &change);
    }
    if (rc == KV_OK)
        rc = update_part_write(q->server, &change, &q->part);
    dns_change_deinit(&change);
    return rc;
}

/* Returns whether this server has all changes that the head names. The writer of the last change may have failed before
 * step 4, so this server stores that part too. */
static bool catch_up(struct update_queue *q, struct bytes head)
{
    uint8_t count;
    struct bytes tags;
    struct dns_part part;
    if (bytes_take_byte(&head, &count) || bytes_take(&head, (size_t)count * DNS_TAG_BYTES, &tags) ||
        dns_part_read(head, &part) != KV_OK)
        return true; /* No server has written this value. */
    if (!dns_zone_covers(q->zone, &part)) {
        (void)update_part_put(q->server, head, NULL, NULL);
        source_apply(q->server, head);
    }
    part.updates = tags;
    part.update_count = count;
    return dns_zone_covers(q->zone, &part);
}

static void fail_round(struct update_queue *q)
{
    for (struct queued_update *u; (u = next_of_round(q)) != NULL;)
        answer(q, u, DNS_SERVFAIL);
    pause_queue(q);
}

static void on_head_read(const struct kv_result *r, void *arg)
{
    struct update_queue *q = arg;
    struct bytes head = r->status == KV_OK ? bytes_of(r->value, r->value_len) : (struct bytes){0};
    if (r->status != KV_OK && r->status != KV_E_NOT_FOUND) {
        fail_round(q);
        return;
    }
    if (!head_is_fresh(q) || source_is_unsettled(q->server, q->zone) || !catch_up(q, head)) {
        pause_queue(q);
        return;
    }
    q->in_doubt = false;
    fail_overdue(q);
    int rc = make_batch(q);
    if (rc == KV_E_NOT_FOUND)
        end_round(q, DNS_NOERROR);
    else if (rc != KV_OK || write_head(q, head) != KV_OK || replace_head(q, r) != KV_OK)
        end_round(q, DNS_SERVFAIL);
}

static void begin_round(struct update_queue *q)
{
    static const struct kv_update READ = {.what = KV_READ};
    q->state = QUEUE_READING;
    q->read_ticket = q->next_ticket;
    q->read_ms = source_elapsed_ms(q->server);
    set_timer(q);
    if (kv_update(q->server->kv, q->head_key.data, q->head_key.len, &READ, NULL, on_head_read, q) != KV_OK)
        fail_round(q);
}

/* ---- arriving ---- */

static struct update_queue *queue_of(struct server *s, struct dns_zone *zone)
{
    struct update_queue *q = map_get(&s->update_queues, queue_id(zone));
    if (q || (q = calloc(1, sizeof *q)) == NULL)
        return q;
    if (dns_head_key(dns_node_name(zone->apex), &q->head_key) != KV_OK ||
        map_set(&s->update_queues, queue_id(zone), q) != KV_OK) {
        buf_deinit(&q->head_key);
        free(q);
        return NULL;
    }
    q->server = s;
    q->zone = zone;
    q->state = QUEUE_PAUSED;
    list_init(&q->waiting);
    list_init(&q->batch);
    uv_timer_init(s->loop, &q->timer);
    q->timer.data = q;
    return q;
}

static void refuse(struct update_queue *q, struct queued_update *update)
{
    char name[DNS_NAME_TEXT_MAX];
    if (q->refused++ % QUEUE_UPDATES_MAX == 0) {
        dns_name_print(dns_node_name(q->zone->apex), name);
        log_line(&q->server->log, LOG_WARN,
                 "event=update_queue_full zone=%s updates=%zu bytes=%zu text=\"further updates with "
                 "prerequisites get SERVFAIL until the queue has room\"",
                 name, q->count, q->bytes);
    }
    update->done(update, DNS_SERVFAIL);
}

void update_queue_push(struct server *s, struct dns_zone *zone, struct queued_update *update)
{
    struct update_queue *q = queue_of(s, zone);
    if (!q) {
        update->done(update, DNS_SERVFAIL);
        return;
    }
    if (q->count == QUEUE_UPDATES_MAX || q->bytes + update->wish.in.len > QUEUE_BYTES_MAX) {
        refuse(q, update);
        return;
    }
    bool was_idle = q->state == QUEUE_PAUSED && q->count == 0;
    update->ticket = q->next_ticket++;
    update->deadline_ms = source_elapsed_ms(s) + WAIT_MS;
    list_push_back(&q->waiting, &update->link);
    q->count++;
    q->bytes += update->wish.in.len;
    if (was_idle)
        begin_round(q);
    else
        set_timer(q);
}

static void find_paused(uint64_t id, void *queue, void *arg)
{
    struct update_queue *q = queue, **found = arg;
    (void)id;
    if (q->state == QUEUE_PAUSED)
        *found = q;
}

void update_queues_stop(struct server *s)
{
    struct update_queue *paused;
    s->stopping = true;
    do { /* A queue that closes leaves the map, which map_each does not allow. */
        paused = NULL;
        map_each(&s->update_queues, find_paused, &paused);
    } while (paused && close_if_done(paused));
}
