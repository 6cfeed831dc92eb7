/* Where and when the queued batches are sent, and what is known about each other data centre. See relay.h. */
#include "server/coord/relay/relay.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/backoff.h"
#include "base/map.h"
#include "server/coord/relay/relay_queue.h"
#include "kv_error.h"
#include "model/id.h"
#include "ring/quorum.h"

#define RETRY_DOUBLINGS 4u
#define EXPIRY_LOOK_US  UINT64_C(1000000)

enum repair { REPAIR_NONE, REPAIR_DUE, REPAIR_TAKEN };

struct link {
    char name[NAME_MAX_BYTES + 1]; /* Of the data centre. Empty if the slot is free. */
    struct relay_queue queue;
    uint32_t members, reachable;
    uint32_t receiver;  /* The member that batches go to, or 0 if none is reachable. */
    uint32_t turn;      /* Selects the receiver among the reachable members. */
    bool confirmed;     /* The receiver has acknowledged a batch. Until then only one batch is in flight. */
    uint32_t failures;  /* In a row. */
    uint64_t retry_us;  /* Nothing is sent before this time. */
    uint64_t seal_us;   /* When the open rows have lingered long enough. */
    uint64_t expiry_us; /* When the ages of the waiting batches are next checked. */
    enum repair repair;
    uint64_t repair_us; /* The time of the last loss, or of taking the repair. */
    uint64_t missing_since_ms;
    uint64_t bytes_out, bytes_in;
};

struct relay {
    uint32_t self;
    uint32_t age_max_ms;
    const struct ring *ring;
    struct map reachable; /* The keys are member ids. */
    uint64_t serial;
    uint64_t renewed_hlc;
    struct link slots[DATACENTERS_MAX];
    struct link *links[DATACENTERS_MAX]; /* By the ring's index. NULL for this node's own data centre. */
    uint32_t count;                      /* The ring's data centres, or 0 if there is only one. */
};

int relay_create(uint32_t self, uint32_t row_age_max_ms, struct relay **out)
{
    struct relay *r = calloc(1, sizeof *r);
    if (!r)
        return KV_E_NO_MEMORY;
    r->self = self;
    r->age_max_ms = row_age_max_ms - row_age_max_ms / 4; /* The rest is for the journey and the remote put. */
    map_init(&r->reachable);
    *out = r;
    return KV_OK;
}

static void close_link(struct link *l)
{
    if (l->name[0])
        relay_queue_deinit(&l->queue);
    *l = (struct link){0};
}

void relay_destroy(struct relay *r)
{
    if (!r)
        return;
    for (uint32_t i = 0; i < DATACENTERS_MAX; i++)
        close_link(&r->slots[i]);
    map_deinit(&r->reachable);
    free(r);
}

/* ---- losses ---- */

static void note_missing(struct link *l, uint64_t now_us, uint64_t since_ms)
{
    l->missing_since_ms = relay_earlier_ms(l->missing_since_ms, since_ms);
    l->repair = REPAIR_DUE;
    l->repair_us = now_us;
}

static void note_drops(struct link *l, uint64_t now_us)
{
    if (l->queue.lost_since_ms)
        note_missing(l, now_us, l->queue.lost_since_ms);
    l->queue.lost_since_ms = 0;
}

static bool stores_data(const struct relay *r, uint32_t datacenter)
{
    return ring_value_factor(&r->ring->value, datacenter, false) > 0 || r->ring->local_homes[datacenter] > 0;
}

static bool is_reachable(const struct link *l)
{
    return quorum_is_majority(l->reachable, l->members);
}

void relay_doubt(struct relay *r, struct now now, uint64_t since_ms)
{
    for (uint32_t d = 0; d < r->count; d++)
        if (r->links[d] && stores_data(r, d))
            note_missing(r->links[d], now.mono_us, since_ms);
}

static uint64_t repair_due_us(const struct link *l)
{
    return l->repair == REPAIR_DUE && is_reachable(l) ? l->repair_us + RELAY_CALM_US : UINT64_MAX;
}

bool relay_take_repair(struct relay *r, struct now now)
{
    bool taken = false;
    for (uint32_t d = 0; d < r->count; d++) {
        struct link *l = r->links[d];
        if (!l || repair_due_us(l) > now.mono_us)
            continue;
        l->repair = REPAIR_TAKEN;
        l->repair_us = now.mono_us;
        taken = true;
    }
    return taken;
}

void relay_repaired(struct relay *r, uint64_t taken_us)
{
    for (uint32_t d = 0; d < r->count; d++) {
        struct link *l = r->links[d];
        if (!l || l->repair != REPAIR_TAKEN || l->repair_us > taken_us)
            continue;
        l->repair = REPAIR_NONE;
        l->missing_since_ms = 0;
    }
}

/* ---- the ring and the members ---- */

static struct link *link_of(const struct relay *r, uint32_t member)
{
    uint32_t d = r->count ? ring_datacenter_of(r->ring, member) : DATACENTER_NONE;
    return d < r->count ? r->links[d] : NULL;
}

static bool can_receive(const struct relay *r, const struct member *m)
{
    return !m->dead && !ring_value_aside(m) && map_get(&r->reachable, m->id);
}

/* The senders of a data centre choose different receivers, which spreads the work. A new receiver has to be confirmed,
 * because its connection may not have survived an outage, and a whole window would then cross the link twice. */
static void choose_receiver(const struct relay *r, struct link *l)
{
    uint32_t chosen = 0, skip = l->reachable ? (r->self + l->turn) % l->reachable : 0;
    for (uint32_t i = 0; l->reachable && !chosen; i++) {
        const struct member *m = &r->ring->value.members[i];
        if (r->links[m->datacenter] == l && can_receive(r, m) && skip-- == 0)
            chosen = m->id;
    }
    l->confirmed &= chosen == l->receiver;
    l->receiver = chosen;
}

static void count_members(struct relay *r)
{
    for (uint32_t i = 0; i < DATACENTERS_MAX; i++)
        r->slots[i].members = r->slots[i].reachable = 0;
    for (uint32_t i = 0; r->count && i < r->ring->value.member_count; i++) {
        const struct member *m = &r->ring->value.members[i];
        struct link *l = r->links[m->datacenter];
        if (!l || m->dead || ring_value_aside(m))
            continue;
        l->members++;
        l->reachable += can_receive(r, m);
    }
    for (uint32_t i = 0; i < DATACENTERS_MAX; i++)
        choose_receiver(r, &r->slots[i]);
}

static struct link *open_link(struct relay *r)
{
    struct link *l = r->slots;
    while (l->name[0])
        l++;
    relay_queue_init(&l->queue);
    return l;
}

/* A queue follows its data centre to a new index or a new name. */
void relay_ring_set(struct relay *r, const struct ring *ring)
{
    const struct ring_value *v = &ring->value;
    uint32_t own = ring_datacenter_of(ring, r->self);
    r->ring = ring;
    r->count = own != DATACENTER_NONE && ring_value_datacenters(v) > 1 ? ring_value_datacenters(v) : 0;
    memset((void *)r->links, 0, sizeof r->links);
    for (struct link *l = r->slots; l < r->slots + DATACENTERS_MAX; l++) {
        uint32_t d = l->name[0] ? ring_value_find_datacenter_alias(v, l->name) : DATACENTER_NONE;
        if (d < r->count && d != own && !r->links[d])
            r->links[d] = l;
        else
            close_link(l);
    }
    for (uint32_t d = 0; d < r->count; d++) {
        if (d == own)
            continue;
        if (!r->links[d])
            r->links[d] = open_link(r);
        const char *name = ring_value_datacenter_name(v, d);
        memcpy(r->links[d]->name, name, strlen(name) + 1);
        if (stores_data(r, d))
            continue;
        relay_queue_deinit(&r->links[d]->queue);
        relay_queue_init(&r->links[d]->queue);
        r->links[d]->repair = REPAIR_NONE;
        r->links[d]->missing_since_ms = 0;
    }
    count_members(r);
}

/* A member that there is no memory for stays unreachable. */
void relay_peer_set(struct relay *r, struct now now, uint32_t member, bool reachable)
{
    if (reachable)
        (void)map_set(&r->reachable, member, r);
    else
        map_remove(&r->reachable, member);
    struct link *l = link_of(r, member);
    if (!l)
        return;
    count_members(r);
    if (reachable) {
        l->retry_us = 0;
        return;
    }
    list_each_safe (it, &l->queue.in_flight)
        if (relay_batch_of(it)->receiver == member)
            relay_queue_return(&l->queue, relay_batch_of(it));
    if (l->repair == REPAIR_TAKEN) /* The repair may have relied on this member. */
        note_missing(l, now.mono_us, l->missing_since_ms);
}

/* ---- sending ---- */

static uint64_t send_due_us(const struct link *l)
{
    const struct relay_queue *q = &l->queue;
    if (!l->reachable || q->in_flight_bytes >= RELAY_WINDOW_BYTES ||
        q->in_flight_count >= (l->confirmed ? RELAY_WINDOW_BATCHES : 1))
        return UINT64_MAX;
    if (!list_empty(&q->waiting))
        return l->retry_us;
    if (!q->open.rows)
        return UINT64_MAX;
    return l->seal_us > l->retry_us ? l->seal_us : l->retry_us;
}

static bool is_too_old(const struct relay *r, const struct step *at, uint64_t began_hlc)
{
    return hlc_is_older(began_hlc, at->hlc, r->age_max_ms);
}

static void send_oldest(struct relay *r, const struct step *at, struct link *l)
{
    struct relay_batch *b = relay_batch_of(l->queue.waiting.next);
    if (is_too_old(r, at, b->began_hlc)) {
        relay_queue_drop(&l->queue, b);
        return;
    }
    relay_queue_launch(&l->queue);
    b->id = id_make(ID_RELAY, ++r->serial);
    b->receiver = l->receiver;
    b->due_us = at->now.mono_us + RELAY_ANSWER_US + (l->queue.in_flight_bytes * TIMEOUT_PER_MIB_US >> 20);
    struct message *m = outbox_send(at->out, to_peer(b->receiver), MSG_RELAY, b->id);
    m->merge = (struct msg_merge){.began_hlc = b->began_hlc, .pack = blob_ref(b->pack)};
}

static void send_due(struct relay *r, const struct step *at, struct link *l)
{
    while (send_due_us(l) <= at->now.mono_us && outbox_room(at->out) > OUT_MAX / 2) {
        if (list_empty(&l->queue.waiting))
            relay_queue_seal(&l->queue);
        else
            send_oldest(r, at, l);
    }
    note_drops(l, at->now.mono_us);
}

static void retry_later(const struct relay *r, struct link *l, struct relay_batch *b, uint64_t now_us)
{
    bool by_receiver = b->receiver == l->receiver;
    relay_queue_return(&l->queue, b);
    if (!by_receiver)
        return;
    l->turn++;
    l->confirmed = false;
    choose_receiver(r, l);
    l->retry_us = now_us + backoff_delay(RELAY_RETRY_US, l->failures, RELAY_RETRY_US << RETRY_DOUBLINGS);
    l->failures++;
}

void relay_add(struct relay *r, const struct step *at, struct bytes key, const struct row *row,
               uint64_t began_hlc)
{
    for (uint32_t d = 0; d < r->count; d++) {
        struct link *l = r->links[d];
        if (!l || !stores_data(r, d))
            continue;
        /* A batch is as old as its oldest row, so an old row would take the others down with it. */
        if (hlc_is_older(began_hlc, at->hlc, r->age_max_ms - r->age_max_ms / 4))
            relay_queue_lose(&l->queue, 1, hlc_to_ms(at->hlc));
        else
            relay_queue_add(&l->queue, key, row, began_hlc, hlc_to_ms(at->hlc));
        if (l->queue.open.rows == 1)
            l->seal_us = at->now.mono_us + RELAY_LINGER_US;
        send_due(r, at, l);
    }
}

static void batch_answered(const struct relay *r, struct link *l, struct relay_batch *b, int status,
                           uint64_t now_us)
{
    if (status == KV_OK) {
        l->confirmed |= b->receiver == l->receiver;
        relay_queue_delivered(&l->queue, b);
        l->failures = 0;
        l->retry_us = 0;
    } else if (status == KV_E_STALE || status == KV_E_MALFORMED || status == KV_E_INVALID ||
               status == KV_E_TOO_LARGE) {
        relay_queue_drop(&l->queue, b);
    } else {
        retry_later(r, l, b, now_us);
    }
}

void relay_answer(struct relay *r, const struct step *at, const struct message *m)
{
    struct link *l = link_of(r, m->from);
    if (!l)
        return;
    list_each (it, &l->queue.in_flight) {
        if (relay_batch_of(it)->id != m->id)
            continue;
        batch_answered(r, l, relay_batch_of(it), m->merged.status, at->now.mono_us);
        send_due(r, at, l);
        return;
    }
}

/* ---- time ---- */

/* Only the durable part of the clock is used, because the next process must know a bound on it. */
static bool needs_renewal(const struct relay *r, const struct step *at, uint64_t began_hlc)
{
    return hlc_is_older(began_hlc, at->said, r->age_max_ms / 2);
}

static void expire(struct relay *r, const struct step *at, struct link *l)
{
    l->expiry_us = at->now.mono_us + EXPIRY_LOOK_US;
    if (l->queue.open.rows && hlc_is_older(l->queue.open.began_hlc, at->hlc, r->age_max_ms / 2))
        relay_queue_seal(&l->queue);
    list_each_safe (it, &l->queue.waiting) {
        struct relay_batch *b = relay_batch_of(it);
        if (is_too_old(r, at, b->began_hlc))
            relay_queue_drop(&l->queue, b);
        else if (!is_reachable(l) && needs_renewal(r, at, b->began_hlc))
            b->began_hlc = r->renewed_hlc = at->said;
    }
}

void relay_tick(struct relay *r, const struct step *at)
{
    for (uint32_t d = 0; d < r->count; d++) {
        struct link *l = r->links[d];
        if (!l)
            continue;
        if (l->expiry_us <= at->now.mono_us) {
            list_each_safe (it, &l->queue.in_flight)
                if (relay_batch_of(it)->due_us <= at->now.mono_us)
                    retry_later(r, l, relay_batch_of(it), at->now.mono_us);
            expire(r, at, l);
        }
        send_due(r, at, l);
    }
}

uint64_t relay_deadline_us(const struct relay *r)
{
    uint64_t at = UINT64_MAX;
    for (uint32_t d = 0; d < r->count; d++) {
        const struct link *l = r->links[d];
        if (!l || !l->queue.rows)
            continue;
        uint64_t due_us = send_due_us(l) < l->expiry_us ? send_due_us(l) : l->expiry_us;
        at = due_us < at ? due_us : at;
    }
    return at;
}

/* ---- reports ---- */

uint64_t relay_renewed_hlc(const struct relay *r)
{
    return r->renewed_hlc;
}

bool relay_delivering(const struct relay *r)
{
    for (uint32_t d = 0; d < r->count; d++)
        if (r->links[d] && r->links[d]->queue.rows && r->links[d]->reachable && !r->links[d]->failures)
            return true;
    return false;
}

struct relay_link relay_link(const struct relay *r, uint32_t datacenter)
{
    const struct link *l = datacenter < r->count ? r->links[datacenter] : NULL;
    if (!l)
        return (struct relay_link){0};
    return (struct relay_link){
        .queued_since_ms = relay_queue_since_ms(&l->queue),
        .missing_since_ms = l->missing_since_ms,
        .queued = l->queue.rows,
        .queued_bytes = l->queue.bytes,
        .delivered = l->queue.delivered,
        .dropped = l->queue.dropped,
        .bytes_out = l->bytes_out,
        .bytes_in = l->bytes_in,
        .reachable = is_reachable(l),
    };
}

void relay_count_bytes(struct relay *r, uint32_t member, uint64_t out, uint64_t in)
{
    struct link *l = link_of(r, member);
    if (!l)
        return;
    l->bytes_out += out;
    l->bytes_in += in;
}

void relay_check(const struct relay *r)
{
    for (uint32_t d = 0; d < r->count; d++) {
        const struct link *l = r->links[d];
        if (!l)
            continue;
        relay_queue_check(&l->queue);
        KV_ASSERT((l->repair == REPAIR_NONE) == (l->missing_since_ms == 0));
    }
}
