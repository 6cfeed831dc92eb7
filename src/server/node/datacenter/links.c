#include <stdlib.h>

#include "server/node/internal.h"

#define LOOK_US UINT64_C(200000)

/* A write that has been queued for longer is a backlog. Anti-entropy leaves younger rows alone in any case. */
#define BACKLOG_MS (ENTROPY_YOUNG_MS / 2)

/* Anti-entropy across the links waits for a backlog, but not for ever: a relay that never catches up must not stop it. */
#define BACKLOG_WAIT_US UINT64_C(60000000)

/* After this time every member has heard of a request for an audit, and has reported that it is verifying. */
#define AUDIT_HEARD_US UINT64_C(3000000)

struct unstored {
    struct row row;
    uint64_t began_hlc;
    size_t key_len;
    uint8_t key[];
};

bool links_exist(const struct node *n)
{
    return n->ring && ring_value_datacenters(&n->ring->value) > 1;
}

bool links_is_local(const struct node *n, uint32_t member)
{
    return !links_exist(n) || ring_datacenter_of(n->ring, member) == ring_datacenter_of(n->ring, n->self);
}

bool links_has_replicas(const struct node *n)
{
    uint32_t own = links_exist(n) ? ring_datacenter_of(n->ring, n->self) : DATACENTER_NONE;
    return own == DATACENTER_NONE || ring_value_factor(&n->ring->value, own, true) > 0 ||
           ring_value_factor(&n->ring->value, own, false) > 0;
}

const char *links_own_name(const struct node *n)
{
    uint32_t own = n->ring && n->self ? ring_datacenter_of(n->ring, n->self) : DATACENTER_NONE;
    if (own == DATACENTER_NONE)
        return n->datacenter_settings.name;
    /* The name is copied, because the step may replace the ring before its messages are encoded. */
    return arena_printf(&n->out->arena, "%s", ring_value_datacenter_name(&n->ring->value, own));
}

static uint64_t now_ms(const struct node *n)
{
    return hlc_to_ms(hlc_now(n));
}

/* ---- lifecycle ---- */

int links_create(struct node *n)
{
    n->links.restart_hlc = n->generation > 1 ? n->clock.floor : 0;
    relay_inbox_init(&n->links.inbox, n->coord);
    return relay_create(n->self, n->row_age_max_ms, &n->links.relay);
}

int links_ring_set(struct node *n)
{
    relay_ring_set(n->links.relay, n->ring);
    return KV_OK;
}

void links_check(const struct node *n)
{
    if (n->links.relay)
        relay_check(n->links.relay);
}

static void free_unstored(uint64_t op, void *unstored, void *arg)
{
    (void)op;
    (void)arg;
    row_release(&((struct unstored *)unstored)->row);
    free(unstored);
}

void links_deinit(struct node *n)
{
    if (!n->links.relay)
        return;
    map_each(&n->links.unstored, free_unstored, NULL);
    map_deinit(&n->links.unstored);
    relay_inbox_deinit(&n->links.inbox);
    relay_destroy(n->links.relay);
}

/* The queues of a member of this data centre may have been lost with it. Its last report covers only the older writes. */
void links_peer_set(struct node *n, uint32_t member, bool reachable)
{
    relay_peer_set(n->links.relay, n->now, member, reachable);
    const struct peer *p = peers_find(n, member);
    if (reachable || !p || !n->entropy_round_us || !links_is_local(n, member))
        return;
    uint64_t since_ms = now_ms(n) - BACKLOG_MS;
    for (uint32_t d = 0; d < DATACENTERS_MAX; d++) {
        uint64_t reported_ms = p->health.said.behind_since_s[d] * UINT64_C(1000);
        if (reported_ms && reported_ms < since_ms)
            since_ms = reported_ms;
    }
    relay_doubt(n->links.relay, n->now, since_ms);
}

/* ---- rows ---- */

void links_relay(void *node, struct bytes key, const struct row *row, uint64_t began_hlc)
{
    struct node *n = node;
    relay_add(n->links.relay, step_of(n), key, row, began_hlc);
}

void links_relay_when_stored(struct node *n, uint64_t op, const struct msg_write *w)
{
    struct unstored *u = malloc(sizeof *u + w->key.len);
    if (!u || map_set(&n->links.unstored, op, u) != KV_OK) {
        free(u);
        relay_doubt(n->links.relay, n->now, now_ms(n));
        return;
    }
    *u = (struct unstored){.row = row_ref(&w->row), .began_hlc = w->began_hlc, .key_len = w->key.len};
    memcpy(u->key, w->key.data, w->key.len);
}

void links_written(struct node *n, const struct event *in)
{
    struct unstored *u =
        map_count(&n->links.unstored) ? map_remove(&n->links.unstored, in->written.op) : NULL;
    if (!u)
        return;
    if (in->written.status == KV_OK || in->written.unsure)
        links_relay(n, bytes_of(u->key, u->key_len), &u->row, u->began_hlc);
    free_unstored(in->written.op, u, NULL);
}

void links_receive(struct node *n, struct endpoint from, const struct message *m)
{
    int status = KV_OK;
    if (!node_serving(n) || !hlc_settled(n) || n->stopping)
        status = KV_E_UNAVAILABLE;
    else if (replica_too_old(n, m->merge.began_hlc))
        status = KV_E_STALE;
    if (status == KV_OK)
        relay_inbox_receive(&n->links.inbox, step_of(n), from, m);
    else
        outbox_send(n->out, from, MSG_RELAYED, m->id)->merged.status = status;
}

bool links_outlive(const struct node *n, uint64_t hlc)
{
    uint64_t renewed_hlc = hlc_merge(relay_renewed_hlc(n->links.relay), n->links.restart_hlc);
    return links_exist(n) && renewed_hlc && !hlc_is_older(renewed_hlc, hlc, n->row_age_max_ms);
}

bool links_busy(const struct node *n)
{
    return n->links.relay && (n->links.inbox.batches || relay_delivering(n->links.relay));
}

void node_count_traffic(struct node *n, uint32_t member, uint64_t bytes_out, uint64_t bytes_in)
{
    if (n->links.relay)
        relay_count_bytes(n->links.relay, member, bytes_out, bytes_in);
}

bool node_is_remote(const struct node *n, uint32_t member)
{
    return !links_is_local(n, member);
}

/* ---- protecting local requests ---- */

uint64_t links_hint_reserve_bytes(const struct node *n, const struct msg_write *w)
{
    for (uint32_t i = 0; i < w->hint_count; i++)
        if (!links_is_local(n, w->hints[i]))
            return n->hints_max_bytes / 2;
    return 0;
}

/* ---- how far behind the data centres are ---- */

static bool has_backlog(const struct node *n, const struct relay_link *l)
{
    return l->queued_since_ms && l->queued_since_ms + BACKLOG_MS <= now_ms(n);
}

void links_report(const struct node *n, struct condition *c)
{
    for (uint32_t d = 0; n->links.relay && links_exist(n) && d < DATACENTERS_MAX; d++) {
        struct relay_link l = relay_link(n->links.relay, d);
        uint64_t since_ms = l.missing_since_ms;
        if (has_backlog(n, &l)) {
            c->backlogs |= 1u << d;
            since_ms = since_ms && since_ms < l.queued_since_ms ? since_ms : l.queued_since_ms;
        }
        c->behind_since_s[d] = (uint32_t)(since_ms / 1000);
    }
}

static uint64_t longer_lag_ms(const struct node *n, uint64_t lag_ms, uint64_t since_ms)
{
    if (!since_ms)
        return lag_ms;
    uint64_t age_ms = now_ms(n) > since_ms ? now_ms(n) - since_ms : 1;
    return age_ms > lag_ms ? age_ms : lag_ms;
}

uint64_t links_lag_ms(const struct node *n, uint32_t datacenter)
{
    if (!n->links.relay || !links_exist(n) || datacenter >= DATACENTERS_MAX)
        return 0;
    struct relay_link l = relay_link(n->links.relay, datacenter);
    uint64_t lag_ms = longer_lag_ms(n, longer_lag_ms(n, 0, l.queued_since_ms), l.missing_since_ms);
    for (uint32_t i = 0; i < n->peers.count; i++) {
        const struct peer *p = &n->peers.items[i];
        if (p->reachable)
            lag_ms = longer_lag_ms(n, lag_ms, p->health.said.behind_since_s[datacenter] * UINT64_C(1000));
    }
    return lag_ms;
}

/* ---- anti-entropy ---- */

/* Whether some member is delivering a backlog, whose rows anti-entropy would send a second time. */
static bool backlog_flows(const struct node *n)
{
    struct condition own = {0};
    links_report(n, &own);
    uint32_t backlogs = own.backlogs;
    for (uint32_t i = 0; i < n->peers.count; i++)
        backlogs |= n->peers.items[i].reachable ? n->peers.items[i].health.said.backlogs : 0;
    for (uint32_t d = 0; d < DATACENTERS_MAX; d++) {
        bool reachable = d == ring_datacenter_of(n->ring, n->self) || relay_link(n->links.relay, d).reachable;
        if (reachable && (backlogs >> d & 1))
            return true;
    }
    return false;
}

static void defer_to_backlog(struct node *n)
{
    struct links *l = &n->links;
    if (!backlog_flows(n))
        l->backlog_us = 0;
    else if (!l->backlog_us)
        l->backlog_us = n->now.mono_us;
    entropy_defer_remote(n->entropy, l->backlog_us && n->now.mono_us < l->backlog_us + BACKLOG_WAIT_US);
}

/* Any member may be the one that compares a partition across the link, so all are asked to audit. */
static void repair_losses(struct node *n)
{
    if (!n->entropy_round_us)
        return;
    if (relay_take_repair(n->links.relay, n->now)) {
        n->health.audit.missed_writes++;
        audit_request(n);
    }
    if (!audit_anywhere(n) && n->now.mono_us > AUDIT_HEARD_US)
        relay_repaired(n->links.relay, n->now.mono_us - AUDIT_HEARD_US);
}

/* The previous process has recorded its backlogs and losses, except for those of its last moments. */
static uint64_t inherited_since_ms(const struct node *n)
{
    uint64_t recorded_ms = n->doubts.inherited.behind_since_s * UINT64_C(1000);
    uint64_t ended_ms = hlc_to_ms(n->links.restart_hlc), unrecorded_ms = HLC_RESERVE_MS + BACKLOG_MS;
    if (recorded_ms)
        return recorded_ms;
    return ended_ms > unrecorded_ms ? ended_ms - unrecorded_ms : now_ms(n);
}

void links_tick(struct node *n)
{
    struct links *l = &n->links;
    if (!l->relay || links_deadline_us(n) > n->now.mono_us)
        return;
    relay_tick(l->relay, step_of(n));
    relay_inbox_tick(&l->inbox, step_of(n));
    if (!links_exist(n) || l->look_us > n->now.mono_us)
        return;
    if (!l->look_us && n->generation > 1 && n->entropy_round_us) /* The previous process had queues. */
        relay_doubt(l->relay, n->now, inherited_since_ms(n));
    l->look_us = n->now.mono_us + LOOK_US;
    defer_to_backlog(n);
    repair_losses(n);
}

uint64_t links_deadline_us(const struct node *n)
{
    const struct links *l = &n->links;
    if (!l->relay)
        return UINT64_MAX;
    if (relay_inbox_due(&l->inbox))
        return n->now.mono_us;
    uint64_t due_us = relay_deadline_us(l->relay);
    return links_exist(n) && l->look_us < due_us ? l->look_us : due_us;
}
