/* How a request comes to be: checked, bounded, copied, given a slot, and set going.
 * Each rule is checked in one place, which also words the refusal. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/prefetch.h"
#include "client/state.h"
#include "kv_gateway.h"

int client_refuse(struct client *c, int status, const char *format, ...)
{
    KV_ASSERT(status < 0);
    va_list args;
    va_start(args, format);
    (void)vsnprintf(c->refusal, sizeof c->refusal, format, args);
    va_end(args);
    return status;
}

const char *client_refusal(const struct client *c)
{
    return c->refusal;
}

int client_check_ttl(struct client *c, const struct kv_request *q, uint64_t ttl_ms)
{
    unsigned long long max_ms = q && q->flags & KV_UNTIL ? CLIENT_UNTIL_MAX_MS : CLIENT_TTL_MAX_MS;
    return ttl_ms <= max_ms ? KV_OK : client_refuse(c, KV_E_INVALID, "ttl_ms must be at most %llu", max_ms);
}

int client_check_key(struct client *c, const struct client_order *o)
{
    return o->key.len ? KV_OK
                      : client_refuse(c, KV_E_INVALID, "the key is empty; a key needs at least one byte");
}

/* The factor may have risen while the handle was idle. Only a node that has just been heard vouches for the ring. */
static uint32_t quorum_max(const struct client *c, uint64_t now_us)
{
    for (uint32_t i = 0; c->ring_value.epoch && !c->ring_stale && i < c->node_count; i++)
        if (c->nodes[i]->state == NODE_READY && now_us - c->nodes[i]->heard_us < CLIENT_RING_SPREAD_US)
            return c->ring_value.replicas;
    return REPLICAS_MAX;
}

static int check_options(struct client *c, uint64_t now_us, const struct kv_request *q)
{
    if (client_check_ttl(c, q, q->ttl_ms) != KV_OK)
        return KV_E_INVALID;
    if ((q->flags & KV_STRICT) && (q->flags & KV_SLOPPY))
        return client_refuse(c, KV_E_INVALID, "KV_STRICT and KV_SLOPPY cannot be combined");
    if ((q->flags & KV_LOCAL_QUORUM) && (q->flags & KV_GLOBAL_QUORUM))
        return client_refuse(c, KV_E_INVALID, "KV_LOCAL_QUORUM and KV_GLOBAL_QUORUM cannot be combined");
    uint32_t quorum = q->r > q->w ? q->r : q->w;
    if (quorum > c->ring_value.replicas && quorum > quorum_max(c, now_us))
        return client_refuse(c, KV_E_INVALID, "R or W is above the replication factor, %u",
                             c->ring_value.epoch ? c->ring_value.replicas : REPLICAS_MAX);
    return KV_OK;
}

static int check_bytes(struct client *c, const struct request_kind *kind, const struct client_order *o)
{
    size_t key_len = o->key.len > KEY_MAX_BYTES ? o->key.len : o->after.key_len;
    if (key_len > KEY_MAX_BYTES)
        return client_refuse(c, KV_E_TOO_LARGE, "the key has %zu bytes; the limit is %u", key_len,
                             KEY_MAX_BYTES);
    if (o->value.len > VALUE_MAX_CEILING_BYTES)
        return client_refuse(c, KV_E_TOO_LARGE, "the value has %zu bytes; the limit is %u", o->value.len,
                             VALUE_MAX_CEILING_BYTES);
    if (kind->rules.route >= ROUTE_NEAR_REPLICA && client_check_key(c, o) != KV_OK)
        return KV_E_INVALID;
    if ((o->key.len && !o->key.data) || (o->value.len && !o->value.data) ||
        (o->after.key_len && !o->after.key))
        return client_refuse(c, KV_E_INVALID, "a key or value is NULL, but its length is not 0");
    return KV_OK;
}

/* A request outside the windows may have to release locks, so it counts against no limit but the number of slots. */
static int check(struct client *c, uint64_t now_us, const struct request_kind *kind,
                 const struct client_order *o, uint64_t *value_bytes)
{
    if (c->closed)
        return client_refuse(c, KV_E_CLOSED, "the handle is closed");
    if (kind->rules.lane != LANE_WINDOW)
        return KV_OK;
    int extra_bytes = kind->check ? kind->check(c, o) : 0;
    int rc = extra_bytes < 0 ? extra_bytes : check_bytes(c, kind, o);
    if (rc == KV_OK && o->request)
        rc = check_options(c, now_us, o->request);
    if (rc)
        return rc;
    *value_bytes += (uint64_t)extra_bytes;
    size_t weight = o->key.len + (size_t)*value_bytes + o->after.key_len;
    if (c->pending + c->late_count >= KV_REQUESTS_MAX ||
        (c->pending && c->pending_bytes + weight > KV_QUEUE_MAX_BYTES))
        return KV_E_OVERLOADED;
    return KV_OK;
}

/* One more slot, and room in the heap for its timer, so that nothing can fail later. */
static int add_slot(struct client *c)
{
    if (c->slot_count == KV_REQUESTS_MAX)
        return KV_E_OVERLOADED;
    if (c->slot_count == c->slot_cap) {
        uint32_t cap = c->slot_cap ? c->slot_cap * 2 : 16;
        struct client_slot *slots = realloc(c->slots, cap * sizeof *slots);
        c->slots = slots ? slots : c->slots;
        if (!slots || heap_reserve(&c->request_timers, cap) != KV_OK)
            return KV_E_NO_MEMORY;
        c->slot_cap = cap;
    }
    c->slots[c->slot_count] = (struct client_slot){0};
    client_slot_free(c, c->slot_count++);
    return KV_OK;
}

/* What is still to come for it means nothing any more. */
void client_slot_free(struct client *c, uint32_t slot)
{
    uint64_t generation = c->slots[slot].generation + 1;
    c->slots[slot] = (struct client_slot){.generation = generation, .next_free = c->free_slot};
    c->free_slot = slot;
}

/* From here on it is pending. There is a free slot. */
static void take_slot(struct client *c, struct client_request *r)
{
    r->slot = c->free_slot;
    c->free_slot = c->slots[r->slot].next_free;
    c->slots[r->slot].request = r;
    c->pending++;
    c->pending_bytes += r->weight_bytes;
}

static struct client_request *take_request(struct client *c, uint64_t now_us, const struct request_kind *kind)
{
    struct list *link = list_pop_front(&c->spare);
    struct client_request *r = link ? container_of(link, struct client_request, link) : malloc(sizeof *r);
    if (!r)
        return NULL;
    if (link && --c->spare_count)
        prefetch(container_of(c->spare.next, struct client_request, link), REQUEST_HOT_BYTES);
    memset(r, 0, REQUEST_HOT_BYTES);
    arena_init(&r->arena, CLIENT_ARENA_MAX_BYTES);
    r->kind = kind;
    r->rules = kind->rules;
    r->began_us = r->lock_wait_began_us = r->admitted_us = now_us;
    r->hedge_us = r->retry_us = UINT64_MAX;
    return r;
}

static void release_content(struct client_request *r)
{
    if (r->kind && r->kind->release)
        r->kind->release(r);
    blob_unref(r->key);
    blob_unref(r->value);
    row_release(&r->row);
    row_release(&r->coordination.found);
    detour_end(r);
    session_unref(r->paged.session);
    arena_deinit(&r->arena);
    r->kind = NULL;
    r->key = r->value = NULL;
    r->paged.session = NULL;
}

void client_request_destroy(struct client_request *r)
{
    release_content(r);
    free(r);
}

void client_done_release(struct client *c, struct client_done *done)
{
    struct client_request *r = container_of(done, struct client_request, done);
    KV_ASSERT(r->state == REQUEST_DONE && !list_linked(&r->link));
    client_request_recycle(c, r);
}

void client_request_recycle(struct client *c, struct client_request *r)
{
    if (c->spare_count >= CLIENT_SPARE_MAX) {
        client_request_destroy(r);
        return;
    }
    release_content(r);
    /* The most recently freed request is the likeliest to be in the processor's cache. */
    list_push_front(&c->spare, &r->link);
    c->spare_count++;
}

int client_copy_bytes(struct bytes from, struct blob **out)
{
    *out = blob_copy(from);
    return from.len && !*out ? KV_E_NO_MEMORY : KV_OK;
}

/* "HOST:PORT" is a node at once, a name as soon as it was told; else it stays open. */
static int set_via(struct client *c, struct client_request *r, const char *via)
{
    struct addr addr;
    r->via = true;
    if (strchr(via, ':') && addr_parse(via, &addr) == KV_OK) {
        int rc = client_node_add(c, &addr, &r->via_node);
        if (rc == KV_OK)
            r->via_node->seed = true;
        return rc;
    }
    if (!name_ok(via))
        return client_refuse(c, KV_E_INVALID, "the node '%.128s' is neither HOST:PORT nor a node name", via);
    memcpy(r->via_name, via, strlen(via) + 1); /* name_ok bounds it */
    r->via_node = client_node_named(c, via);
    return KV_OK;
}

static int fill(struct client *c, const struct client_order *o, struct client_request *r)
{
    const struct kv_request none = {0};
    const struct kv_request *q = o->request ? o->request : &none;
    r->done.op = o->op;
    r->done.callback = o->callback;
    r->done.arg = o->arg;
    r->done.assembles = o->assembles;
    r->recipient = &c->done;
    r->paged.session = session_ref(o->session);
    r->flags = q->flags;
    if (c->strict && !(q->flags & KV_SLOPPY))
        r->flags |= KV_STRICT;
    if (c->locality.local_quorum && !(q->flags & KV_GLOBAL_QUORUM))
        r->flags |= KV_LOCAL_QUORUM;
    r->r = q->r || (q->flags & KV_MAJORITY) ? q->r : c->r;
    r->w = q->w || (q->flags & KV_MAJORITY) ? q->w : c->w;
    uint64_t chosen_us = q->timeout_ms ? q->timeout_ms * UINT64_C(1000) : c->timeout_us;
    if (chosen_us) {
        r->timeout_us = min_u64(chosen_us, TIMEOUT_MAX_US);
        r->distance_us = UINT64_MAX;
    }
    const char *via = q->via ? q->via : c->via ? c->via_text : NULL;
    int rc = via ? set_via(c, r, via) : KV_OK;
    if (rc == KV_OK && (r->flags & KV_EXPLAIN) && client_has_home(r)) {
        r->trace = client_array(r, CLIENT_TRACE_MAX, sizeof *r->trace);
        rc = r->trace ? KV_OK : KV_E_NO_MEMORY;
    }
    rc = rc ? rc : client_copy_bytes(o->key, &r->key);
    return rc || !r->kind->init ? rc : r->kind->init(c, r, o);
}

int client_request_create(struct client *c, uint64_t now_us, const struct request_kind *kind,
                          const struct client_order *o, struct client_request **out)
{
    uint64_t value_bytes = o->value.len;
    int rc = check(c, now_us, kind, o, &value_bytes);
    if (rc)
        return rc;
    struct client_request *r = take_request(c, now_us, kind);
    if (!r)
        return KV_E_NO_MEMORY;
    r->weight_bytes = o->key.len + (size_t)value_bytes + o->after.key_len;
    uint64_t default_us = o->range ? CLIENT_RANGE_TIMEOUT_US : TIMEOUT_DEFAULT_US;
    r->timeout_us = min_u64(default_us + (value_bytes * TIMEOUT_PER_MIB_US >> 20), TIMEOUT_MAX_US);
    rc = fill(c, o, r);
    if (rc) {
        client_request_destroy(r);
        return rc;
    }
    r->deadline_us = now_us + r->timeout_us;
    *out = r;
    return KV_OK;
}

static bool needs_ring(struct client *c, const struct client_request *r)
{
    if (r->kind->question == MSG_RING_GET)
        return c->ring_value.epoch == 0 || c->ring_stale;
    if (r->via)
        return !r->via_node;
    /* Writes that cannot be repeated freely must meet at the key's first home, or they would compete. An R or W above the
     * factor fails, unless the factor has risen. */
    return (r->rules.repeat != REPEAT_FREELY && c->ring_value.epoch == 0) ||
           client_quorum_exceeds_factor(c, r);
}

int client_request_launch(struct client *c, uint64_t now_us, struct client_request *r)
{
    int rc = c->free_slot == SLOT_NONE ? add_slot(c) : KV_OK;
    if (rc)
        return rc;
    take_slot(c, r);
    if (now_us - c->last_submit_us >= CLIENT_IDLE_US)
        c->lost_us = 0; /* The search for lost nodes has rested, so the next failure begins it anew. */
    c->last_submit_us = now_us;
    client_time_refresh(c, now_us);
    if (c->ring_stale)
        client_ring_want(c, now_us, NULL);
    r->needs_ring =
        (client_request_is_confined(c, r) && !client_locality_seek(c, now_us)) || needs_ring(c, r);
    r->window = client_window_of(c, client_runs_paxos(r) || (r->flags & KV_STRICT));
    if (r->kind->question == MSG_RING_GET && !r->needs_ring)
        client_request_finish(c, now_us, r, KV_OK);
    else
        (r->kind->enter ? r->kind->enter : client_window_wait)(c, now_us, r);
    return KV_OK;
}

int client_request_start(struct client *c, uint64_t now_us, const struct request_kind *kind,
                         const struct client_order *o)
{
    struct client_request *r;
    int rc = client_request_create(c, now_us, kind, o, &r);
    if (rc == KV_OK && (rc = client_request_launch(c, now_us, r)) != KV_OK)
        client_request_destroy(r);
    return rc;
}

struct client_request *client_request_spawn(struct client *c, uint64_t now_us,
                                            const struct request_kind *kind, struct blob *key,
                                            const struct row *row)
{
    struct client_request *r =
        c->free_slot != SLOT_NONE || add_slot(c) == KV_OK ? take_request(c, now_us, kind) : NULL;
    if (!r)
        return NULL;
    r->key = blob_ref(key);
    r->row = row_ref(row);
    r->weight_bytes = blob_bytes(r->key).len + blob_bytes(r->row.payload).len;
    r->timeout_us = TIMEOUT_DEFAULT_US;
    r->deadline_us = now_us + TIMEOUT_DEFAULT_US;
    take_slot(c, r);
    r->window = &c->window;
    r->window->begun++;
    return r;
}
