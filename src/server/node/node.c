/* One step of a node: the event goes to the part it concerns; what the parts say to this node itself is
 * looped back within the step, in order; then cluster, epoch and clock are put into everything that leaves.
 *
 * Invariant: after a step no effect is a message to this node itself. */
#include "base/mutant.h"
#include "base/number.h"
#include "server/node/internal.h"
#include "server/node/paged.h"
#include "server/node/ring_change/meeting.h"

#include <stdio.h>
#include <stdlib.h>

/* ---- create ---- */

static int check_config(const struct node_config *c, char error[256])
{
    if (!name_ok(c->name) || !name_ok(c->cluster) || (c->zone[0] && !name_ok(c->zone)))
        snprintf(error, 256,
                 "node, cluster and zone names must have 1 to %u characters from A-Z a-z 0-9 . _ -",
                 NAME_MAX_BYTES);
    else if (c->weight < 1 || c->weight > WEIGHT_MAX)
        snprintf(error, 256, "the weight must be 1 to %u", WEIGHT_MAX);
    else if (!addr_ok(&c->addr))
        snprintf(error, 256, "the address of this node is not known; set it with --advertise");
    else if (c->replicas < 1 || c->replicas > REPLICAS_MAX)
        snprintf(error, 256, "the replication factor must be 1 to %u", REPLICAS_MAX);
    else if (c->partitions == 0 || (c->partitions & (c->partitions - 1)) ||
             c->partitions > RING_PARTITIONS_MAX)
        snprintf(error, 256, "the number of partitions must be a power of two up to %u", RING_PARTITIONS_MAX);
    else if (c->value_max_bytes == 0 || c->value_max_bytes > VALUE_MAX_CEILING_BYTES)
        snprintf(error, 256, "the value size limit must be 1 to %u bytes", VALUE_MAX_CEILING_BYTES);
    else if (c->store_id == 0 || c->generation == 0)
        snprintf(error, 256, "the store has no id or generation");
    else if (c->ring.len == 0 && c->founder_count == 0 && c->join_count == 0)
        snprintf(error, 256,
                 "the data directory belongs to no cluster. Is the volume mounted? Use --initial to create a "
                 "cluster, or --join to join one");
    else
        return KV_OK;
    return KV_E_INVALID;
}

static void take_config(struct node *n, const struct node_config *c)
{
    memcpy(n->name, c->name, strlen(c->name));
    memcpy(n->cluster, c->cluster, strlen(c->cluster));
    memcpy(n->zone, c->zone, strlen(c->zone));
    n->weight = c->weight;
    n->addr = c->addr;
    n->partitions = c->partitions;
    n->value_max_bytes = c->value_max_bytes;
    n->store_id = c->store_id;
    n->generation = c->generation;
    n->sequence = c->sequence;
    n->adopt.member = (uint32_t)c->member;
    n->adopt.unchecked = c->explicit_settings;
    n->swim_config = c->swim;
    prng_init(&n->prng, c->seed);
    actors_init(&n->actors, c->seed);
    support_restore(n, c->support);
    orphans_init(n);
    doubts_restore(n, c->doubts);
    lock_sweep_init(&n->lock_sweep, c->locks);
    clock_init(&n->clock, c->hlc_floor);
    MUTANT(clock_back, clock_init(&n->clock, 0));
    map_init(&n->conns.map);
    transfers_init(&n->transfers);
    unsettled_init(&n->health.unsettled);
    n->hlc.settled_us = UINT64_MAX;
    n->damaged.look_us = UINT64_MAX;
    n->hlc.due_us = UINT64_MAX;
    n->adopt.retry_us = UINT64_MAX;
    n->adopt.mark_us = UINT64_MAX;
    n->join.due_us = UINT64_MAX;
    n->stores.due_us = UINT64_MAX;
    n->addresses.due_us = n->addresses.alone_us = UINT64_MAX;
    n->change.due_us = UINT64_MAX;
    n->stop_us = UINT64_MAX;
}

static int restore_acceptor(struct node *n, const struct node_config *c)
{
    struct acceptor_config config = {.partitions = n->partitions,
                                     .row_age_max_ms = n->row_age_max_ms,
                                     .table_max = n->table_max,
                                     .generation = n->generation,
                                     .promises = {META_PROMISES, id_make(ID_NODE, OP_PROMISES)},
                                     .floors = {META_FLOORS, id_make(ID_NODE, OP_FLOORS)}};
    struct acceptor_disk disk = {c->promises, c->floors, c->previous_generation, adopt_epoch(n)};
    return acceptor_create(&config, &disk, &n->acceptor);
}

/* What this store remembers of what it said to its peers. */
static int restore_words(struct node *n, const struct node_config *config, char error[256])
{
    int rc = stores_restore(n, config->stores);
    if (rc == KV_OK)
        rc = addresses_init(n, config);
    if (rc == KV_OK)
        rc = restore_acceptor(n, config);
    if (rc == KV_OK)
        rc = aside_restore(n, config->returns);
    if (rc == KV_OK)
        rc = snapshot_restore(n, config->snapshot, config->was_refused);
    if (rc == KV_OK && n->paxos && config->paxos.len)
        rc = paxos_restore(n->paxos, config->paxos);
    if (rc == KV_E_CORRUPT)
        snprintf(error, 256,
                 "the store's metadata (Paxos state and records of peers) is corrupt; replace this node");
    return rc;
}

int node_create(const struct node_config *config, struct node **out, char error[256])
{
    error[0] = '\0';
    int rc = check_config(config, error);
    if (rc != KV_OK)
        return rc;
    struct node *n = calloc(1, sizeof *n);
    if (!n)
        return KV_E_NO_MEMORY;
    take_config(n, config);
    comparing_config(n, config);
    aside_config(n, config);
    n->purge_interval_us = config->purge_interval_us;
    n->transfer_rate_bytes = config->transfer_rate_bytes;
    n->held_percent = config->held_percent;
    n->row_age_max_ms = config->row_age_max_ms ? config->row_age_max_ms : ROW_AGE_MAX_MS;
    n->expiry.keep_ms = config->keep_expired_ms ? config->keep_expired_ms : EXPIRY_KEEP_MS;
    n->table_max = config->table_max;
    n->hints_max_bytes = config->hints_max_bytes ? config->hints_max_bytes : HINTS_MAX_BYTES;
    rc = datacenters_config(n, config, error);
    if (rc == KV_OK)
        rc = gains_config(n, config->transfer);
    if (rc == KV_OK)
        rc = standin_config(n, config->standin_after_us);
    if (rc != KV_OK) {
        node_destroy(n);
        return rc;
    }
    if (config->ring.len) {
        n->form.retry_us = UINT64_MAX;
        rc = adopt_restore(n, config->ring, error);
    } else {
        rc = form_init(n, config, error);
    }
    if (rc == KV_OK)
        rc = centre_config(n, config, error);
    if (rc == KV_OK)
        rc = form_hash(n);
    if (rc == KV_OK)
        rc = join_init(n, config, error);
    if (rc == KV_OK)
        rc = restore_words(n, config, error);
    if (rc != KV_OK) {
        node_destroy(n);
        return rc;
    }
    n->cluster_hash = centre_cluster_hash(n);
    *out = n;
    return KV_OK;
}

void node_destroy(struct node *n)
{
    if (!n)
        return;
    parts_deinit(n);
    acceptor_destroy(n->acceptor);
    gateways_deinit(&n->gateways);
    free(n);
}

int node_hint_total(struct node *n, uint32_t member, uint64_t count, uint64_t bytes)
{
    KV_ASSERT(!n->started);
    return n->hints ? hints_total_add(n->hints, member, count, bytes) : KV_OK;
}

/* ---- small things for all files ---- */

void node_exit(struct node *n, int status, const char *code, const char *text)
{
    struct effect *e = outbox_add(n->out, EF_EXIT);
    e->exit.code = code;
    e->exit.status = status;
    e->exit.text = text;
    n->exited = true;
}

const struct step *step_of(struct node *n)
{
    n->step = (struct step){.now = n->now,
                            .hlc = hlc_now(n),
                            .said = hlc_said(n),
                            .out = n->out,
                            .lacks_time = wake_lacks_time(n)};
    return &n->step;
}

uint32_t node_self(const struct node *n)
{
    return n->self;
}

uint64_t node_cluster_hash(const struct node *n)
{
    return n->cluster_hash;
}

const struct ring *node_ring(const struct node *n)
{
    return n->ring;
}

enum node_fate node_fate(const struct node *n)
{
    return n->fate;
}

const struct ring_value *node_ring_value(const struct node *n)
{
    return n->ring ? &n->ring->value : NULL;
}

uint32_t node_lock_waiters(const struct node *n, uint64_t conn)
{
    return n->updates ? updates_lock_waiters(n->updates, conn) : 0;
}

uint64_t node_lock_waits(const struct node *n)
{
    return n->updates ? updates_counters(n->updates).lock_waits : 0;
}

bool node_serving(const struct node *n)
{
    return n->ring && n->self && !snapshot_waiting(n) && !recover_running(n);
}

/* ---- events ---- */

static void start(struct node *n)
{
    acceptor_start(n->acceptor, ACCEPTOR_STEP(n));
    KV_ASSERT(!n->started);
    n->started = true;
    char text[ADDR_TEXT_MAX];
    outbox_log(n->out, LOG_INFO, "event=start name=%s cluster=%s addr=%s store=%016llx generation=%llu",
               n->name, n->cluster, addr_format(&n->addr, text), (unsigned long long)n->store_id,
               (unsigned long long)n->generation);
    snapshot_start(n);
    if (n->exited)
        return;
    adopt_start(n);
    form_start(n);
    join_start(n);
    addresses_start(n);
}

void node_written(struct node *n, const struct event *in)
{
    switch ((enum node_op)(id_serial(in->written.op) & ((1u << OP_BITS) - 1))) {
    case OP_FLOOR: hlc_written(n, in->written.status); break;
    case OP_RING: adopt_written(n, in->written.status); break;
    case OP_ACCEPTED: form_written(n, in->written.status); break;
    case OP_MEMBER: adopt_marked(n, in->written.status); break;
    case OP_SNAPSHOT:
    case OP_STORES:
    case OP_RETURNS: break; /* on a full disk it is written with the next change */
    case OP_ADDRESSES: addresses_written(n, in->written.status); break;
    case OP_DOUBTS: doubts_written(n, in->written.status); break;
    case OP_PROMISES:
    case OP_FLOORS:
        acceptor_record_written(n->acceptor, ACCEPTOR_STEP(n), in->written.op, in->written.status);
        break;
    case OP_WHOLE: damaged_whole_written(n, in); break;
    case OP_GAINS: gains_noted(n, in); break;
    case OP_SUPPORT: support_written(n, in->written.status); break;
    }
}

static void stop(struct node *n)
{
    if (n->stopping)
        return;
    n->stopping = true;
    n->stop_us = n->now.mono_us + STOP_GRACE_US;
    outbox_log(n->out, LOG_INFO, "event=stopping");
    membership_leave(n);
}

static void exit_when_done(struct node *n)
{
    if (!n->stopping || n->exited)
        return;
    bool idle = n->replica.active == 0 && (!n->coord || coord_in_flight(n->coord) == 0) &&
                (!n->scans || scans_active(n->scans) == 0) &&
                (!n->updates || updates_active(n->updates) == 0) && n->forwarding.count == 0 &&
                n->actors.pending == 0 && !links_busy(n);
    if (!idle && n->now.mono_us < n->stop_us)
        return;
    acceptor_stop(n->acceptor, ACCEPTOR_STEP(n));
    node_exit(n, 0, "stopped", "stopped");
}

static void dispatch(struct node *n, const struct event *in)
{
    switch (in->type) {
    case EV_START: start(n); break;
    case EV_TICK:
        if (in->disk_full && n->self) /* A node that gets no writes has no other way to notice. */
            replica_note_disk(n, KV_E_FULL);
        damaged_tables(n, in->table_repair);
        if (in->census)
            expiry_census(n, in->census);
        parts_tick(n);
        break;
    case EV_MESSAGE:
        if (in->message.from.conn)
            message_inbound(n, in->message.from, in->message.message);
        else
            message_dialled(n, in->message.from, in->message.message);
        break;
    case EV_DATAGRAM: message_datagram(n, in); break;
    case EV_RECEIVING: transfers_receiving(n, in->receiving.from, in->receiving.what); break;
    case EV_PEER_CONNECTED: peers_connected(n, in->peer); break;
    case EV_PEER_LOST: peers_lost(n, in->peer); break;
    case EV_CONN_CLOSED: conns_closed(n, in->conn); break;
    case EV_STORE_WRITTEN:
    case EV_STORE_READ:
    case EV_STORE_PAGE:
    case EV_STORE_TREE:
    case EV_STORE_HAS:
    case EV_STORE_TOTALS:
    case EV_STORE_GAPS: parts_stored(n, in); break;
    case EV_CERTIFICATE: n->health.certificate = in->certificate; break;
    case EV_STOP: stop(n); break;
    }
}

/* ---- the step ---- */

static void fill_header(struct node *n, struct message *m)
{
    m->cluster = n->cluster_hash;
    m->ring_epoch = adopt_epoch(n);
    m->hlc = hlc_said(n);
}

/* Messages to this node itself are handled as if they had just arrived; what that appends is looked at too.
 * The message moves out of the effect first: handling it adds effects. */
static void loop_back(struct node *n)
{
    for (; n->looped < n->out->count; n->looped++) {
        struct effect *e = &n->out->effects[n->looped];
        if (e->type != EF_SEND || e->send.to.conn || !n->self || e->send.to.peer != n->self)
            continue;
        struct message m = e->send.message;
        e->type = EF_NONE;
        fill_header(n, &m);
        m.from = n->self;
        message_own(n, &m);
        message_release(&m);
    }
}

/* Completes the effects from `first` on, which the event with the index `cause` has added. */
static void finish(struct node *n, uint32_t first, uint32_t cause)
{
    for (uint32_t i = first; i < n->out->count; i++) {
        struct effect *e = &n->out->effects[i];
        e->cause = cause;
        if (e->type == EF_DATAGRAM)
            fill_header(n, &e->datagram.message);
        if (e->type != EF_SEND) {
            actors_see_effect(n, e);
            continue;
        }
        fill_header(n, &e->send.message);
        enum message_type type = e->send.message.type;
        bool answer = type == MSG_RESPONSE || type == MSG_WRITE_ACK || type == MSG_READ_REPLY;
        if (e->send.to.conn && (answer || type == MSG_SCAN_PAGE)) {
            conns_answered(n, e->send.to.conn);
            transfers_answered(n, e->send.to.conn, &e->send.message);
            meeting_invite_retry(n, e->send.to.conn, &e->send.message);
            paged_withhold_root(n, e->send.to.conn, &e->send.message);
        }
    }
}

/* Whether the effects from `first` on only access the row or answer. Any other effect ends the step, so that the shell carries
 * it out before the next event. */
static bool are_routine(const struct outbox *out, uint32_t first)
{
    for (const struct effect *e = out->effects + first; e < out->effects + out->count; e++) {
        enum message_type sent = e->type == EF_SEND && e->send.to.conn ? e->send.message.type : MSG_NONE;
        bool accesses =
            (e->type == EF_STORE_READ || e->type == EF_STORE_WRITE) && id_owner(e->op) == ID_REPLICA;
        if (!accesses && sent != MSG_READ_REPLY && sent != MSG_WRITE_ACK)
            return false;
    }
    return out->count <= 2 * STEP_EVENTS_MAX;
}

/* The ring's table has usually left the processor's cache since the last turn. */
static void expect_keys(const struct node *n, const struct event *in, uint32_t count)
{
    for (uint32_t i = 1; n->ring && i < count && in[i].type == EV_MESSAGE && event_is_about_row(&in[i]); i++)
        ring_expect(n->ring, ring_partition(n->ring, key_token(message_row_key(in[i].message.message))));
}

uint32_t node_step_many(struct node *n, struct now now, const struct event *in, uint32_t count,
                        struct outbox *out)
{
    KV_ASSERT(count > 0 && out->count == 0 && (n->started || in->type == EV_START));
    if (n->exited)
        return 1;
    count = event_is_about_row(in) ? min_u32(count, STEP_EVENTS_MAX) : 1;
    expect_keys(n, in, count);
    n->out = out;
    n->looped = 0;
    uint64_t idle_us = now.mono_us - n->now.mono_us;
    hlc_begin(n, now);
    idle_us += wake_begin(n, now);
    catchup_idled(n, idle_us);
    dispatch(n, in);
    uint32_t taken = 1;
    for (; taken < count && event_is_about_row(&in[taken]) && are_routine(out, n->looped); taken++) {
        finish(n, n->looped, taken - 1);
        n->looped = out->count;
        dispatch(n, &in[taken]);
    }
    uint32_t finished = n->looped;
    /* Each may cause the other: what membership found out makes coordinators send, and so on. */
    do {
        loop_back(n);
        peers_member_changes(n);
    } while (n->looped < out->count);
    exit_when_done(n);
    hlc_end(n);
    finish(n, finished, taken - 1);
    n->out = NULL;
    return taken;
}

void node_step(struct node *n, struct now now, const struct event *in, struct outbox *out)
{
    (void)node_step_many(n, now, in, 1, out);
}

uint64_t node_deadline_us(const struct node *n)
{
    if (n->exited || !n->started)
        return UINT64_MAX;
    return min_u64(min_u64(parts_deadline_us(n), wake_deadline_us(n)), min_u64(n->hlc.due_us, n->stop_us));
}

void node_check(const struct node *n)
{
    if (n->exited)
        return;
    KV_ASSERT(!n->self || n->ring);
    KV_ASSERT(!n->started || hlc_said(n) <= n->clock.floor);
    parts_check(n);
    acceptor_check(n->acceptor);
}
