/* How a request comes to be: checked, bounded, copied, given a slot, and set going.
 * Each rule is checked in one place, which also words the refusal. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mutant.h"
#include "base/assert.h"
#include "base/prefetch.h"
#include "client/datacenters.h"
#include "client/paged.h"
#include "client/state.h"
#include "client/txn/txn.h"
#include "kv_gateway.h"
#include "model/value.h"

#define CHANGE_TIMEOUT_US UINT64_C(10000000) /* several rounds of several disks, some of them slow */
#define BULK_PUT_BYTES    (256u << 10)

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

static uint64_t value_bytes(const struct client_order *o)
{
    return o->causal ? client_causal_bytes(o) : o->value.len;
}

static uint64_t timeout_us(const struct client *c, const struct client_order *o)
{
    uint64_t us =
        o->request && o->request->timeout_ms ? o->request->timeout_ms * UINT64_C(1000) : c->timeout_us;
    if (us == 0)
        us = o->op == CLIENT_CHANGE ? CHANGE_TIMEOUT_US
                                    : TIMEOUT_DEFAULT_US + (value_bytes(o) * TIMEOUT_PER_MIB_US >> 20);
    return us < TIMEOUT_MAX_US ? us : TIMEOUT_MAX_US;
}

static bool change_ok(const struct kv_change *change)
{
    if (change && change->kind == KV_CHANGE_RECOVER)
        return change->name && strlen(change->name) <= MEMBER_LIST_MAX_BYTES;
    if (!change || !change->name || !name_ok(change->name) || change->weight > WEIGHT_MAX)
        return false;
    if (change->kind < KV_CHANGE_JOIN ||
        (change->kind > KV_CHANGE_ZONE && (change->kind != KV_CHANGE_CANCEL || change->plan)))
        return false;
    if (change->kind == KV_CHANGE_JOIN && !change->plan)
        return false;
    return !change->zone || !*change->zone || name_ok(change->zone);
}

static int check_change(struct client *c, const struct client_order *o)
{
    struct ring_change change = {0};
    if (!o->datacenter_change && !change_ok(o->change))
        return client_refuse(c, KV_E_INVALID, "the ring change has an invalid name, kind, weight or zone");
    if (!o->datacenter_change ||
        (client_datacenter_change(o->datacenter_change, &change) &&
         (change.kind != RING_JOIN || (change_ok(o->change) && o->change->kind == KV_CHANGE_JOIN))))
        return KV_OK;
    return client_refuse(c, KV_E_INVALID,
                         "the change has an invalid kind or name, or factors that are not like \"5\" or "
                         "\"eu=3,us=3\" with at most 7 in all");
}

static int check_ttl(struct client *c, const struct kv_request *q, uint64_t ttl_ms)
{
    unsigned long long max_ms = q && q->flags & KV_UNTIL ? CLIENT_UNTIL_MAX_MS : CLIENT_TTL_MAX_MS;
    return ttl_ms <= max_ms ? KV_OK : client_refuse(c, KV_E_INVALID, "ttl_ms must be at most %llu", max_ms);
}

static int check_update(struct client *c, const struct kv_update *u, const struct kv_request *q)
{
    if (!u)
        return client_refuse(c, KV_E_INVALID, "the update is NULL");
    if (u->ttl_ms != KV_TTL_KEEP && check_ttl(c, q, u->ttl_ms) != KV_OK)
        return KV_E_INVALID;
    if (u->condition < KV_ALWAYS || u->condition > KV_IF_STAMP || u->what < KV_SET || u->what > KV_READ)
        return client_refuse(c, KV_E_INVALID, "the update has an invalid condition or operation");
    return KV_OK;
}

static bool needs_key(enum client_op op)
{
    return op == CLIENT_GET || op == CLIENT_PUT || op == CLIENT_DEL || op == CLIENT_UPDATE ||
           op == CLIENT_CAUSAL || op == CLIENT_WHERE;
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
    if (check_ttl(c, q, q->ttl_ms) != KV_OK)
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

static int check_arguments(struct client *c, const struct client_order *o)
{
    /* An invalid causal operation cannot be measured. */
    const char *invalid = o->causal ? client_causal_invalid(o) : NULL;
    size_t key_len = o->key.len > KEY_MAX_BYTES ? o->key.len : o->after.key_len;
    if (!invalid && key_len > KEY_MAX_BYTES)
        return client_refuse(c, KV_E_TOO_LARGE, "the key has %zu bytes; the limit is %u", key_len,
                             KEY_MAX_BYTES);
    if (!invalid && value_bytes(o) > VALUE_MAX_CEILING_BYTES)
        return client_refuse(c, KV_E_TOO_LARGE, "the %s has %llu bytes; the limit is %u",
                             o->causal ? "operation" : "value", (unsigned long long)value_bytes(o),
                             VALUE_MAX_CEILING_BYTES);
    if (needs_key(o->op) && o->key.len == 0)
        return client_refuse(c, KV_E_INVALID, "the key is empty; a key needs at least one byte");
    if ((o->key.len && !o->key.data) || (o->value.len && !o->value.data) ||
        (o->after.key_len && !o->after.key))
        return client_refuse(c, KV_E_INVALID, "a key or value is NULL, but its length is not 0");
    if (invalid)
        return client_refuse(c, KV_E_INVALID, "%s", invalid);
    if (o->op == CLIENT_CHANGE)
        return check_change(c, o);
    return o->op == CLIENT_UPDATE ? check_update(c, o->update, o->request) : KV_OK;
}

static int check(struct client *c, uint64_t now_us, const struct client_order *o)
{
    if (c->closed)
        return client_refuse(c, KV_E_CLOSED, "the handle is closed");
    const char *refusal = client_session_refusal(c, o);
    if (refusal)
        return client_refuse(c, KV_E_INVALID, "%s", refusal);
    if (o->is_step)
        return KV_OK;
    int rc = o->op == CLIENT_TXN ? txn_check(o->txn, c->refusal, sizeof c->refusal) : KV_OK;
    rc = rc ? rc : check_arguments(c, o);
    rc = rc ? rc : client_paged_check(c, o);
    if (rc == KV_OK && o->request)
        rc = check_options(c, now_us, o->request);
    if (rc)
        return rc;
    size_t weight = o->key.len + (size_t)value_bytes(o) + o->after.key_len;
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

static struct client_request *take_request(struct client *c)
{
    struct list *link = list_pop_front(&c->spare);
    if (!link)
        return calloc(1, sizeof(struct client_request));
    if (--c->spare_count)
        prefetch(container_of(c->spare.next, struct client_request, link), REQUEST_HOT_BYTES);
    struct client_request *r = container_of(link, struct client_request, link);
    memset(r, 0, REQUEST_HOT_BYTES);
    return r;
}

static void release_content(struct client_request *r)
{
    blob_unref(r->key);
    blob_unref(r->after_key);
    blob_unref(r->value);
    row_release(&r->row);
    row_release(&r->coordination.found);
    detour_end(r);
    if (r->done.is_causal)
        client_causal_release(&r->causal);
    client_txn_free(r->txn);
    r->txn = NULL;
    session_unref(r->paged.session);
    r->paged.session = NULL;
    arena_deinit(&r->arena);
    r->key = r->after_key = r->value = NULL;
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

static int copy_bytes(struct bytes from, struct blob **out)
{
    *out = blob_copy(from);
    return from.len && !*out ? KV_E_NO_MEMORY : KV_OK;
}

/* Names fit: change_ok. */
static int copy_change(struct client_request *r, const struct client_order *o)
{
    const struct kv_change *from = o->change;
    r->change = arena_alloc(&r->arena, sizeof *r->change);
    if (!r->change)
        return KV_E_NO_MEMORY;
    struct ring_change *to = &r->change->change;
    *r->change = (struct msg_change){.plan = from ? from->plan : o->datacenter_change->plan};
    if (o->datacenter_change)
        (void)client_datacenter_change(o->datacenter_change, to);
    if (!from)
        return KV_OK;
    to->kind = from->kind;
    if (from->kind == KV_CHANGE_RECOVER) {
        r->change->lost =
            (const char *)arena_copy(&r->arena, bytes_of(from->name, strlen(from->name) + 1)).data;
        return r->change->lost ? KV_OK : KV_E_NO_MEMORY;
    }
    to->weight = from->weight;
    memcpy(to->name, from->name, strlen(from->name) + 1);
    if (from->zone)
        memcpy(to->zone, from->zone, strlen(from->zone) + 1);
    return KV_OK;
}

/* What is appended to is not packed, so that no node has to unpack it. */
static int copy_update(struct client_request *r, const struct client_order *o)
{
    static const uint8_t WHATS[] = {UPDATE_SET,    UPDATE_REMOVE, UPDATE_ADD,
                                    UPDATE_APPEND, UPDATE_EXPIRE, UPDATE_READ};
    const struct kv_update *u = o->update;
    r->update = (struct update){
        .condition = (uint8_t)u->condition,
        .what = WHATS[u->what],
        .before = u->before,
        .checks_type = (r->flags & KV_CHECK_TYPE) != 0,
        .stamp = {u->stamp.hlc, u->stamp.origin},
        .number = u->number,
        .ttl_ms = u->ttl_ms,
        .fence_hlc = o->fence_hlc,
    };
    int rc = KV_OK;
    if (u->what == KV_SET)
        rc = value_pack(o->value, &r->row);
    else if (u->what == KV_APPEND) {
        r->row.raw_size = (uint32_t)o->value.len;
        rc = copy_bytes(o->value, &r->row.payload);
    }
    if (r->flags & KV_UNTIL && u->ttl_ms != KV_TTL_KEEP)
        r->row.expires_hlc = hlc_from_ms(u->ttl_ms);
    return rc;
}

/* Values are packed here, once: it saves their bytes on the network and the nodes' time. */
static int copy_content(struct client *c, struct client_request *r, const struct client_order *o)
{
    int rc = copy_bytes(o->key, &r->key);
    if (rc == KV_OK)
        rc = copy_bytes(bytes_of(o->after.key, o->after.key_len), &r->after_key);
    if (rc == KV_OK && o->op == CLIENT_PUT)
        rc = value_pack(o->value, &r->row);
    if (rc == KV_OK && o->op == CLIENT_UPDATE)
        rc = copy_update(r, o);
    if (rc == KV_OK && o->causal)
        rc = client_causal_fill(c, r, o);
    if (rc == KV_OK && o->op == CLIENT_CHANGE)
        rc = copy_change(r, o);
    if (client_is_write(r))
        r->row.kind = ROW_REGISTER;
    if (o->op == CLIENT_DEL)
        r->row.flags = ROW_TOMBSTONE;
    if (rc == KV_OK && (r->flags & KV_EXPLAIN) && client_has_home(r)) {
        r->trace = arena_alloc(&r->arena, CLIENT_TRACE_MAX * sizeof *r->trace);
        rc = r->trace ? KV_OK : KV_E_NO_MEMORY;
    }
    return rc;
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

static int fill(struct client *c, uint64_t now_us, const struct client_order *o, struct client_request *r)
{
    const struct kv_request none = {0};
    const struct kv_request *q = o->request ? o->request : &none;
    arena_init(&r->arena, CLIENT_ARENA_MAX_BYTES);
    r->done.op = o->op;
    r->done.callback = o->callback;
    r->done.arg = o->arg;
    r->done.assembles = o->assembles;
    r->paged.session = session_ref(o->session);
    r->flags = q->flags;
    if (c->strict && !(q->flags & KV_SLOPPY))
        r->flags |= KV_STRICT;
    if (c->locality.local_quorum && !(q->flags & KV_GLOBAL_QUORUM))
        r->flags |= KV_LOCAL_QUORUM;
    if (client_is_update(r)) /* it has rounds of its own, which a node makes */
        r->flags = (r->flags & ~(uint32_t)KV_STRICT) | KV_THROUGH_NODE;
    r->r = q->r || (q->flags & KV_MAJORITY) ? q->r : c->r;
    r->w = q->w || (q->flags & KV_MAJORITY) ? q->w : c->w;
    r->ttl_ms = client_is_update(r) ? 0 : q->ttl_ms;
    if (o->op == CLIENT_SCAN) {
        r->scan.after_token = o->after.token;
        r->scan.limit = o->limit;
    } else if (o->op == CLIENT_FAULT) {
        r->fault = o->fault;
    }
    r->began_us = r->admitted_us = now_us;
    r->timeout_us = timeout_us(c, o);
    r->distance_us = c->timeout_us || (o->request && o->request->timeout_ms) ? UINT64_MAX : 0;
    r->deadline_us = now_us + r->timeout_us;
    r->hedge_us = r->retry_us = UINT64_MAX;
    r->round = client_is_write(r) && r->flags & KV_STRICT ? ROUND_STAMP : ROUND_FINAL;
    MUTANT(no_stamp_round, r->round = ROUND_FINAL);
    const char *via = q->via ? q->via : c->via ? c->via_text : NULL;
    int rc = via ? set_via(c, r, via) : KV_OK;
    return rc ? rc : copy_content(c, r, o);
}

/* What needs nothing but the ring is answered from it when it is there. */
static bool answer_from_ring(struct client *c, uint64_t now_us, struct client_request *r)
{
    enum client_op op = r->done.op;
    if (op != CLIENT_RING && op != CLIENT_WHERE)
        return false;
    if (c->ring_value.epoch == 0 || c->ring_stale) {
        r->round = ROUND_RING;
        return false;
    }
    client_request_finish(c, now_us, r,
                          op == CLIENT_RING ? client_result_ring(c, r) : client_result_where(c, r));
    return true;
}

int client_request_create(struct client *c, uint64_t now_us, const struct client_order *o,
                          struct client_request **out)
{
    int rc = check(c, now_us, o);
    if (rc)
        return rc;
    struct client_request *r = take_request(c);
    if (!r)
        return KV_E_NO_MEMORY;
    rc = fill(c, now_us, o, r);
    if (rc) {
        client_request_destroy(r);
        return rc;
    }
    r->weight_bytes = o->key.len + (size_t)value_bytes(o) + o->after.key_len;
    *out = r;
    return KV_OK;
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
    if (client_request_is_confined(c, r) && !client_locality_seek(c, now_us))
        r->round = ROUND_RING;
    else if (answer_from_ring(c, now_us, r))
        return KV_OK;
    if (!r->via && client_quorum_exceeds_factor(c, r)) /* It fails unless the factor has risen. */
        r->round = ROUND_RING;
    /* Updates of a key that meet at its first home do not compete, and causal writes there share one actor. */
    bool needs_first_home = client_is_update(r) || client_is_causal_write(r);
    if (r->via ? !r->via_node : needs_first_home && c->ring_value.epoch == 0)
        r->round = ROUND_RING;
    r->window = client_window_of(c, client_is_update(r) || (r->flags & KV_STRICT));
    /* Only behind an offer do the key's later puts wait (put_queue.h). They could overtake any other put. */
    if (r->weight_bytes >= BULK_PUT_BYTES && client_offers(r))
        r->window = &c->bulk_window;
    if (r->step)
        client_step_begin(c, now_us, r);
    else if (!client_is_put(r) || !put_queue_holds(c, now_us, r))
        client_window_wait(c, now_us, r);
    return KV_OK;
}

/* Requests, sessions and transactions each have a queue, but the user is told about the handle as a whole. */
static int refuse_overload(struct client *c, const struct client_order *o)
{
    if (client_pending(c) >= KV_REQUESTS_MAX)
        return client_refuse(c, KV_E_OVERLOADED,
                             "the handle has %u pending requests, which is its limit; wait for answers",
                             KV_REQUESTS_MAX);
    if (o->op == CLIENT_TXN)
        return client_refuse(
            c, KV_E_OVERLOADED,
            "pending requests would hold more than %u MiB, which is the limit of a handle; wait for answers",
            KV_QUEUE_MAX_BYTES >> 20);
    return client_refuse(c, KV_E_OVERLOADED,
                         "pending requests hold %zu MiB, which is the limit of a handle; wait for answers",
                         (size_t)max_u64(c->pending_bytes, c->sessions.bytes) >> 20);
}

static int submit(struct client *c, uint64_t now_us, const struct client_order *o)
{
    struct client_request *r;
    int rc = client_request_create(c, now_us, o, &r);
    if (rc)
        return rc;
    rc = o->op == CLIENT_TXN                ? client_txn_submit(c, now_us, o, r)
         : o->session && client_has_home(r) ? client_session_hold(c, now_us, o->session, r)
                                            : client_request_launch(c, now_us, r);
    if (rc)
        client_request_destroy(r);
    return rc;
}

int client_submit(struct client *c, uint64_t now_us, const struct client_order *o)
{
    c->refusal[0] = '\0';
    int rc = submit(c, now_us, o);
    if (rc == KV_E_OVERLOADED)
        return refuse_overload(c, o);
    return rc && !c->refusal[0] ? client_refuse(c, rc, "%s", kv_error_text(rc)) : rc;
}

bool client_submit_again(struct client *c, uint64_t now_us, const struct late_put *late)
{
    struct client_request *r = c->free_slot != SLOT_NONE || add_slot(c) == KV_OK ? take_request(c) : NULL;
    if (!r)
        return false;
    arena_init(&r->arena, CLIENT_ARENA_MAX_BYTES);
    r->done.op = CLIENT_PUT;
    r->own = true;
    r->coordination.asked.sent_us = late->asked.sent_us; /* settle.c needs the age of the put. */
    r->round = ROUND_FINAL;
    r->flags = KV_THROUGH_NODE | (late->local ? (uint32_t)KV_LOCAL_QUORUM : 0);
    r->w = 1; /* the coordinator brings it to all homes, whatever it answers */
    r->key = blob_ref(late->key);
    r->row = row_ref(&late->row);
    r->fate = FATE_UNKNOWN; /* so it keeps its stamp */
    r->weight_bytes = blob_bytes(r->key).len + blob_bytes(r->row.payload).len;
    r->began_us = r->admitted_us = now_us;
    r->timeout_us = TIMEOUT_DEFAULT_US;
    r->deadline_us = now_us + TIMEOUT_DEFAULT_US;
    r->hedge_us = r->retry_us = UINT64_MAX;
    take_slot(c, r);
    c->own_count++;
    r->window = &c->window;
    r->window->begun++;
    client_request_begin(c, now_us, r);
    return true;
}
