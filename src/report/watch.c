/* What the nodes said, and what follows from it. Pure: time comes in with the answers. */
#include "report/watch.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "report/datacenters.h"
#include "report/health.h"
#include "report/health_datacenters.h"
#include "report/words.h"

#define FORGET_ROUNDS 3u /* a node that no answer has named for so long is gone */
#define LEFT_ROUNDS   2u /* one that has left the ring is shown as such for so long */

void watch_view_init(struct watch_view *v)
{
    memset(v, 0, sizeof *v);
}

/* ---- nodes ---- */

uint32_t watch_find(const struct watch_view *v, uint32_t id, const char *name)
{
    uint32_t named = WATCH_NODES_MAX;
    for (uint32_t i = 0; i < v->node_count; i++) {
        const struct watch_node *n = &v->nodes[v->order[i]];
        if (id && n->id == id)
            return v->order[i];
        if (strcmp(n->name, name) == 0)
            named = v->order[i];
    }
    return named;
}

static bool before(const struct watch_node *a, const struct watch_node *b)
{
    return strverscmp(a->name, b->name) < 0;
}

static void sort_in(struct watch_view *v, uint32_t slot)
{
    uint32_t k = v->node_count++;
    for (; k > 0 && before(&v->nodes[slot], &v->nodes[v->order[k - 1]]); k--)
        v->order[k] = v->order[k - 1];
    v->order[k] = slot;
}

static uint32_t add_node(struct watch_view *v, uint32_t id, const char *name)
{
    uint32_t slot = 0;
    while (slot < WATCH_NODES_MAX && v->nodes[slot].used)
        slot++;
    if (slot == WATCH_NODES_MAX)
        return slot;
    struct watch_node *n = &v->nodes[slot];
    memset(n, 0, sizeof *n);
    memset(n->sees, WATCH_UNKNOWN, sizeof n->sees);
    memset(n->strip, WATCH_ABSENT, sizeof n->strip);
    for (uint32_t i = 0; i < WATCH_NODES_MAX; i++)
        v->nodes[i].sees[slot] = WATCH_UNKNOWN;
    n->used = true;
    n->id = id;
    n->ring = "";
    (void)snprintf(n->name, sizeof n->name, "%s", name);
    sort_in(v, slot);
    return slot;
}

static void forget(struct watch_view *v, uint32_t place)
{
    v->nodes[v->order[place]].used = false;
    v->node_count--;
    memmove(&v->order[place], &v->order[place + 1], (v->node_count - place) * sizeof *v->order);
}

/* ---- rounds ---- */

/* Words of the last round count until those of this one are there. */
static bool fresh(const struct watch_view *v, uint64_t round)
{
    return round && round + 1 >= v->round;
}

void watch_round_begin(struct watch_view *v)
{
    v->round++;
    v->ok = v->failed = 0;
}

/* The last round in which the hub told its counters. 0: never, or there is none. */
static uint64_t hub_told(const struct watch_view *v)
{
    for (uint32_t i = 0; *v->hub && i < v->node_count; i++)
        if (strcmp(v->nodes[v->order[i]].name, v->hub) == 0)
            return v->nodes[v->order[i]].stats_round;
    return 0;
}

static struct watch_column *column(struct watch_view *v, uint64_t round)
{
    return &v->columns[round % WATCH_HISTORY_MAX];
}

/* A node that was only slow to answer says now what it did meanwhile: a single silent round was no outage. */
static void forgive(struct watch_view *v)
{
    if (v->round > 2 && v->ok > 0 && !column(v, v->round - 2)->outage)
        column(v, v->round - 1)->outage = false;
}

void watch_round_end(struct watch_view *v)
{
    uint64_t at = v->round % WATCH_HISTORY_MAX;
    bool heard = v->heard_round == v->round;
    bool named = v->facts_round == v->round; /* a hub that is away names no member, and so none has gone */
    v->ended = v->round;
    bool alone = v->hub_is_alone && hub_told(v);
    bool outage = v->heard_round && (!heard || (alone && hub_told(v) != v->round));
    v->columns[at] = (struct watch_column){heard, outage, v->ok, v->failed};
    forgive(v);
    for (uint32_t i = v->node_count; i-- > 0;) {
        uint32_t slot = v->order[i];
        struct watch_node *n = &v->nodes[slot];
        n->strip[at] = watch_state(v, slot);
        if (named && n->named_round + (watch_has_left(v, n) ? LEFT_ROUNDS : FORGET_ROUNDS) < v->round)
            forget(v, i);
    }
}

/* ---- answers ---- */

/* Lists the members that answer although they and the author of the status consider each other down. A member that
 * stopped after its last answer is not listed, because that answer showed the author as alive. */
static void list_cut_off(const struct watch_view *v, const struct kv_status *s, struct buf *names)
{
    uint32_t witness = watch_find(v, s->seen_by_id, s->seen_by);
    for (uint32_t i = 0; s->seen_by_id && witness < WATCH_NODES_MAX && i < s->count; i++) {
        const struct kv_member *m = &s->members[i];
        uint32_t slot = watch_find(v, m->id, m->name);
        char label[HEALTH_LABEL_BYTES];
        if (m->in_ring && health_is_absent(m) && slot < WATCH_NODES_MAX &&
            fresh(v, v->nodes[slot].heard_round) && v->nodes[slot].sees[witness] == KV_DEAD) {
            health_label(s, i, label);
            health_list_label(label, names);
        }
    }
}

/* A sentence that names very many nodes is cut off. */
static void take_health(struct watch_view *v, const struct kv_status *s)
{
    struct buf text = {0}, cut_off = {0};
    list_cut_off(v, s, &cut_off);
    summary_init(&v->summary, s);
    if (cut_off.len) {
        health_partition(buf_bytes(&cut_off), s->seen_by, &text);
        summary_add_partition(&v->summary, buf_bytes(&cut_off), s->seen_by);
    }
    v->health_alarms = text.len || (!health_text(s, &text) && s->copy_count) || health_warns(s);
    buf_deinit(&cut_off);
    (void)snprintf(v->health, sizeof v->health, "%.*s", (int)text.len, (const char *)text.data);
    buf_deinit(&text);
}

static void copy_text(struct buf *text, char *out, size_t size)
{
    (void)snprintf(out, size, "%.*s", (int)text->len, text->len ? (const char *)text->data : "");
    buf_deinit(text);
}

static void take_datacenters(struct watch_view *v, const struct kv_status *s)
{
    struct buf text = {0};
    v->datacenter_count = datacenters_count(s);
    for (uint32_t i = 0; i < v->datacenter_count; i++) {
        const struct kv_datacenter *from = &s->datacenters->list[i];
        struct watch_datacenter *d = &v->datacenters[i];
        if (strcmp(d->name, from->name) != 0) {
            *d = (struct watch_datacenter){0};
            (void)snprintf(d->name, sizeof d->name, "%s", from->name);
        }
        d->replicas = from->replicas;
        d->target = from->target;
    }
    if (v->datacenter_count)
        datacenters_put_global(s, &text);
    copy_text(&text, v->global_quorums, sizeof v->global_quorums);
}

static void hear_datacenters(struct watch_view *v, const struct kv_status *s, const char *own)
{
    for (uint32_t i = 0; i < datacenters_count(s) && i < v->datacenter_count; i++) {
        const struct kv_datacenter *from = &s->datacenters->list[i];
        struct watch_datacenter *d = &v->datacenters[i];
        if (strcmp(d->name, from->name) != 0)
            continue;
        if (d->lag_round != v->round || from->health.lag_ms > d->lag_ms)
            d->lag_ms = from->health.lag_ms;
        d->lag_round = v->round;
        bool is_own = strcmp(own, d->name) == 0;
        d->own_round = is_own ? v->round : d->own_round;
        if (is_own || !fresh(v, d->own_round)) {
            struct buf text = {0};
            datacenters_put_tolerance(s, from, &text);
            copy_text(&text, d->tolerance, sizeof d->tolerance);
        }
    }
}

bool watch_lag_is_known(const struct watch_view *v, const struct watch_datacenter *d)
{
    for (uint32_t i = 0; i < v->datacenter_count; i++)
        if (&v->datacenters[i] != d && v->datacenters[i].replicas && !fresh(v, v->datacenters[i].own_round))
            return false;
    return true;
}

/* What the newest ring says of all members. */
static void take_facts(struct watch_view *v, uint64_t now_us, const struct kv_status *s)
{
    uint64_t done = 0, total = 0, bytes = 0;
    v->facts_round = v->round;
    v->seen_by_member = s->seen_by_id != 0;
    v->epoch = s->epoch;
    v->ring_hash = s->ring_hash;
    v->phase = s->phase;
    (void)snprintf(v->cluster, sizeof v->cluster, "%s", s->cluster);
    (void)snprintf(v->seen_by, sizeof v->seen_by, "%s", s->seen_by);
    (void)snprintf(v->hub, sizeof v->hub, "%s", s->hub ? s->hub : "");
    v->hub_is_alone = s->topology && strcmp(s->topology, "central") == 0;
    v->queue_count = s->queue_count < WATCH_QUEUE_MAX ? s->queue_count : WATCH_QUEUE_MAX;
    for (uint32_t i = 0; i < v->queue_count; i++)
        (void)snprintf(v->queue[i], sizeof v->queue[i], "%s", s->queue[i]);
    for (uint32_t i = 0; i < s->count; i++) {
        done += s->members[i].partitions_done;
        total += s->members[i].partitions_total;
        bytes += s->members[i].moved_bytes;
    }
    progress_look(&v->progress, now_us, done, total, bytes);
    take_health(v, s);
    take_datacenters(v, s);
}

static void name_member(struct watch_view *v, uint32_t slot, const struct kv_member *m, uint64_t epoch,
                        bool newest)
{
    struct watch_node *n = &v->nodes[slot];
    n->named_round = v->round;
    n->named_epoch = epoch > n->named_epoch ? epoch : n->named_epoch;
    if (!newest && *n->address)
        return;
    if (m->id)
        n->id = m->id;
    (void)snprintf(n->address, sizeof n->address, "%s", m->address);
    n->ring = ring_word(m);
    n->excluded = ring_excludes(m);
    n->partitions = m->partitions;
    n->share = m->share;
    n->taken = m->partitions_done;
    n->gains = m->partitions_total;
}

/* Whether the status lists member `index`, which has no id, a second time with an id. */
static bool is_listed_with_id(const struct kv_status *s, uint32_t index)
{
    for (uint32_t i = 0; !s->members[index].id && i < s->count; i++)
        if (s->members[i].id && strcmp(s->members[i].name, s->members[index].name) == 0)
            return true;
    return false;
}

void watch_heard_status(struct watch_view *v, uint64_t now_us, const struct kv_status *s)
{
    /* A node that has not been admitted takes every member for dead. */
    bool is_member = s->seen_by_id != 0;
    bool newest =
        v->facts_round != v->round || (is_member == v->seen_by_member ? s->epoch >= v->epoch : is_member);
    v->heard_round = v->round;
    if (newest)
        take_facts(v, now_us, s);
    uint32_t slots[WATCH_NODES_MAX], count = s->count < WATCH_NODES_MAX ? s->count : WATCH_NODES_MAX;
    for (uint32_t i = 0; i < count; i++) {
        const struct kv_member *m = &s->members[i];
        slots[i] = WATCH_NODES_MAX;
        if (is_listed_with_id(s, i))
            continue;
        slots[i] = watch_find(v, m->id, m->name);
        if (slots[i] == WATCH_NODES_MAX)
            slots[i] = add_node(v, m->id, m->name);
        if (slots[i] < WATCH_NODES_MAX)
            name_member(v, slots[i], m, s->epoch, newest);
        if (slots[i] < WATCH_NODES_MAX && newest)
            (void)snprintf(v->nodes[slots[i]].datacenter, sizeof v->nodes[0].datacenter, "%s",
                           datacenters_count(s) ? datacenter_of_member(s->datacenters, i) : "");
    }
    uint32_t observer = watch_find(v, s->seen_by_id, s->seen_by);
    if (observer == WATCH_NODES_MAX)
        return;
    hear_datacenters(v, s, v->nodes[observer].datacenter);
    v->nodes[observer].heard_round = v->round;
    memset(v->nodes[observer].sees, WATCH_UNKNOWN, WATCH_NODES_MAX);
    for (uint32_t i = 0; i < count; i++)
        if (slots[i] < WATCH_NODES_MAX && (is_member || slots[i] == observer))
            v->nodes[observer].sees[slots[i]] = s->members[i].state;
}

static struct watch_sample sample_of(uint64_t now_us, const struct kv_stats *s)
{
    static const char *const FAILED[] = {"ops_get_unavailable", "ops_get_timeout",     "ops_get_overloaded",
                                         "ops_get_refused",     "ops_put_unavailable", "ops_put_timeout",
                                         "ops_put_overloaded",  "ops_put_refused",     "requests_refused",
                                         "requests_unavailable"};
    static const char *const OK[] = {"ops_get_ok", "ops_get_not_found", "ops_put_ok"};
    struct watch_sample out = {.at_us = now_us};
    for (uint32_t i = 0; i < s->count; i++) {
        const struct kv_stat *c = &s->stats[i];
        for (size_t k = 0; k < sizeof FAILED / sizeof *FAILED; k++)
            out.failed += strcmp(c->name, FAILED[k]) == 0 ? c->value : 0;
        for (size_t k = 0; k < sizeof OK / sizeof *OK; k++)
            out.ok += strcmp(c->name, OK[k]) == 0 ? c->value : 0;
        if (strcmp(c->name, "udp_bytes_in") == 0 || strcmp(c->name, "udp_bytes_out") == 0)
            out.gossip_bytes += c->value;
        else if (strcmp(c->name, "hints_waiting") == 0)
            out.hints = c->value;
        else if (strcmp(c->name, "hints_bytes") == 0)
            out.hints_bytes = c->value;
        else if (strcmp(c->name, "rows") == 0)
            out.rows = c->value;
        else if (strcmp(c->name, "rows_uncounted") == 0 || strcmp(c->name, "rows_dropping") == 0)
            out.rows_uncounted += c->value;
        else if (strcmp(c->name, "generation") == 0)
            out.generation = c->value;
    }
    return out;
}

void watch_heard_stats(struct watch_view *v, uint32_t slot, uint64_t now_us, const struct kv_stats *s)
{
    struct watch_node *n = &v->nodes[slot];
    struct watch_sample now = sample_of(now_us, s), was = n->last;
    KV_ASSERT(slot < WATCH_NODES_MAX && n->used);
    v->heard_round = v->round;
    n->stats_round = v->round;
    n->last = now;
    /* A process that was started anew counts from 0 again. */
    n->rated = was.at_us && was.at_us < now.at_us && was.generation == now.generation && was.ok <= now.ok &&
               was.failed <= now.failed && was.gossip_bytes <= now.gossip_bytes;
    if (!n->rated)
        return;
    double seconds = (double)(now.at_us - was.at_us) / 1e6;
    n->ok_per_s = (double)(now.ok - was.ok) / seconds;
    n->failed_per_s = (double)(now.failed - was.failed) / seconds;
    n->gossip_per_s = (double)(now.gossip_bytes - was.gossip_bytes) / seconds;
    v->ok += now.ok - was.ok;
    v->failed += now.failed - was.failed;
}

void watch_heard_nobody(struct watch_view *v, const char *why)
{
    (void)snprintf(v->trouble, sizeof v->trouble, "%s", why);
}

/* ---- what follows ---- */

bool watch_hub_is_silent(const struct watch_view *v)
{
    uint64_t told = hub_told(v);
    return told && !fresh(v, told);
}

bool watch_has_left(const struct watch_view *v, const struct watch_node *n)
{
    return n->named_epoch && n->named_epoch < v->epoch && n->named_round < v->round;
}

uint8_t watch_word(const struct watch_view *v, uint32_t observer, uint32_t slot)
{
    return fresh(v, v->nodes[observer].heard_round) ? v->nodes[observer].sees[slot] : WATCH_UNKNOWN;
}

/* Whether this node and another one both answer, and report each other as dead. */
static bool is_cut_off(const struct watch_view *v, uint32_t slot)
{
    for (uint32_t i = 0; i < v->node_count; i++)
        if (watch_word(v, v->order[i], slot) == KV_DEAD && watch_word(v, slot, v->order[i]) == KV_DEAD)
            return true;
    return false;
}

static uint8_t most_reported(const struct watch_view *v, uint32_t slot, bool own_datacenter)
{
    uint32_t votes[4] = {0}, most = 0;
    uint8_t state = WATCH_UNKNOWN;
    for (uint32_t i = 0; i < v->node_count; i++) {
        uint8_t word = watch_word(v, v->order[i], slot);
        if (word < 4 &&
            (!own_datacenter || strcmp(v->nodes[v->order[i]].datacenter, v->nodes[slot].datacenter) == 0))
            votes[word]++;
    }
    if (votes[KV_ALIVE] && votes[KV_ALIVE] == votes[KV_DEAD] && is_cut_off(v, slot))
        return KV_ALIVE;
    for (uint8_t i = 0; i < 4; i++) {
        if (votes[i] && votes[i] >= most) {
            most = votes[i];
            state = i;
        }
    }
    return state;
}

/* A node's own data centre decides, so that a broken link does not show running nodes as dead. */
uint8_t watch_state(const struct watch_view *v, uint32_t slot)
{
    if (watch_has_left(v, &v->nodes[slot]))
        return KV_LEFT;
    uint8_t state = v->datacenter_count ? most_reported(v, slot, true) : WATCH_UNKNOWN;
    return state != WATCH_UNKNOWN ? state : most_reported(v, slot, false);
}

/* An outage has lost as many operations as a second has that is none; where none were made at all, a second
 * counts as one. */
static void add_columns(const struct watch_view *v, uint32_t columns, struct watch_total *t)
{
    uint64_t outages = 0, busy = 0, idle = 0;
    for (uint32_t i = 0; i < columns && i < v->ended; i++) {
        const struct watch_column *c = &v->columns[(v->ended - i) % WATCH_HISTORY_MAX];
        uint64_t all = c->ok + c->failed;
        t->answered += c->ok;
        t->asked += all;
        t->peak_per_s = (double)all > t->peak_per_s ? (double)all : t->peak_per_s;
        outages += c->outage;
        busy += !c->outage && all;
        idle += !c->outage && !all;
    }
    if (busy) {
        t->asked += outages * (t->asked / busy);
    } else if (outages) {
        t->answered = idle;
        t->asked = idle + outages;
    }
}

struct watch_total watch_total(const struct watch_view *v, uint32_t columns)
{
    struct watch_total t = {0};
    for (uint32_t i = 0; i < v->node_count; i++) {
        const struct watch_node *n = &v->nodes[v->order[i]];
        uint8_t state = watch_state(v, v->order[i]);
        if (state < 4)
            t.states[state]++;
        else
            t.unknown++;
        if (!fresh(v, n->stats_round))
            continue;
        t.hints += n->last.hints;
        t.hints_bytes += n->last.hints_bytes;
        t.rows += n->last.rows;
        t.rows_uncounted += n->last.rows_uncounted;
        if (n->rated) {
            t.ok_per_s += n->ok_per_s;
            t.failed_per_s += n->failed_per_s;
            t.gossip_per_s += n->gossip_per_s;
        }
    }
    add_columns(v, columns, &t);
    return t;
}
