/* See sites_load.h. */
#include "sim/workloads/sites_load.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "model/majority.h"
#include "sim/world/internal.h"
#include "sim/world/kv.h"
#include "sim/world/look.h"
#include "sim/plan.h"
#include "sim/world/rings.h"
#include "sim/world/sites.h"

#define KEYS_MAX    80u
#define REQUESTS    160u
#define KEY_BYTES   16
#define KEY_PREFIX  "near-"
#define AT_A_TIME   4u
#define FAST_MAX_US UINT64_C(3000) /* A slower network or disk can take as long as the link between sites. */

enum key_state { KEY_UNKNOWN, KEY_ACKNOWLEDGED, KEY_OLD, KEY_LOST };

struct near_key {
    char name[KEY_BYTES];
    enum key_state state;
    uint32_t site;   /* Where it was put. */
    uint32_t copies; /* The disks that are known to have had it. */
    uint32_t losses; /* The disks that have lost it. */
};

struct near_request {
    struct sites_load *load;
    struct near_key *key;
    uint32_t site;
    bool puts, local, was_old;
    uint32_t quorum; /* The site's smallest local quorum since the request began, or 0. */
    uint64_t began_us;
};

struct sites_load {
    struct sim *sim;
    struct sim_timer timer;
    struct sim_kv *clients[SITES_COUNT];
    bool calm;
    uint64_t served_from_us; /* UINT64_MAX while the cluster is forming. */
    uint64_t gap_us, until_us;
    uint32_t key_count, request_count, pending;
    struct near_key keys[KEYS_MAX];
    struct near_request requests[REQUESTS];
    struct sites_verdict verdict;
};

__attribute__((format(printf, 4, 5))) static void
violated(struct sites_load *l, const char *invariant, const struct near_key *key, const char *format, ...)
{
    va_list args;
    if (l->verdict.invariant)
        return;
    l->verdict.invariant = invariant;
    observe_violation(l->sim, invariant, bytes_str(key->name), 0, 0);
    int len = snprintf(l->verdict.text, sizeof l->verdict.text, "at %.3f ms ", (double)l->sim->now_us / 1e3);
    va_start(args, format);
    (void)vsnprintf(l->verdict.text + len, sizeof l->verdict.text - (size_t)len, format, args);
    va_end(args);
    sim_say(l->sim, 0, "%s", l->verdict.text);
}

static bool holds(struct sim *s, uint32_t node, const struct near_key *key)
{
    return sim_store_row(sim_store(s, node), bytes_str(key->name)) != NULL;
}

/* Whether so many members are given up that some partition may have no replica left in the data centre. */
static bool may_lack_replicas(const struct ring *ring, uint32_t datacenter)
{
    uint32_t given_up = 0;
    for (uint32_t i = 0; i < ring->value.member_count; i++)
        given_up += ring->value.members[i].datacenter == datacenter && ring->value.members[i].dead &&
                    ring->value.members[i].old_weight;
    return given_up >= ring->local_homes[datacenter];
}

/* The smallest local quorum under the rings that the site's nodes have, or 0 if one of them does not serve locally. */
static uint32_t local_quorum(struct sim *s, const char *site)
{
    uint32_t least = REPLICAS_MAX;
    for (uint32_t i = 1; i <= s->config.nodes; i++) {
        const struct ring *ring = sim_node(s, i) ? node_ring(sim_node(s, i)) : NULL;
        if (!ring || strcmp(sim_setup(s, i)->datacenter, site) != 0)
            continue;
        uint32_t datacenter = ring_value_find_datacenter(&ring->value, site);
        uint32_t quorum = ring_serves_locally(ring, datacenter) && !may_lack_replicas(ring, datacenter)
                              ? majority_of(ring->local_homes[datacenter])
                              : 0;
        least = quorum < least ? quorum : least;
    }
    return least == REPLICAS_MAX ? 0 : least;
}

/* A hub that coordinates every request uses the local quorum of its own data centre. */
static const char *quorum_site(struct sim *s, uint32_t site)
{
    return s->config.topology == TOPOLOGY_CENTRAL ? sim_setup(s, SIM_HUB)->datacenter : sites_name(site);
}

static void update_quorum(struct sim *s, struct near_request *request)
{
    uint32_t quorum = request->quorum ? local_quorum(s, quorum_site(s, request->site)) : 0;
    request->quorum = quorum < request->quorum ? quorum : request->quorum;
}

/* ---- old keys ---- */

/* Returns a process that is read under the newest ring and lacks the key without knowing it, or 0. A rolled-back
 * store counts as lost until its node is heard. */
static uint32_t replica_without(struct sim *s, const struct near_key *key)
{
    const struct ring *ring = sim_ring(s);
    uint32_t homes[REPLICAS_MAX];
    uint32_t count = ring_homes(ring, ring_partition(ring, key_token(bytes_str(key->name))), homes);
    for (uint32_t i = 0; i < count; i++) {
        uint32_t node = sim_process_of(s, homes[i]);
        if (node && !s->processes[node].displaced && !holds(s, node, key) &&
            !sim_torn(s, node, bytes_str(key->name)))
            return node;
    }
    return 0;
}

/* A site that is retired while it is unreachable takes with it the writes that had not left it. */
static bool is_abandoned(const struct ring_value *v, const struct near_key *key)
{
    uint32_t datacenter = ring_value_find_datacenter(v, sites_name(key->site));
    for (uint32_t i = 0; i < v->member_count; i++)
        if (v->members[i].datacenter == datacenter && v->members[i].dead)
            return ring_value_target(v, datacenter) == 0;
    return false;
}

/* The replicas make up for a minority of wiped or damaged disks. After a rollback or the loss of unsynced writes, a replica lacks the key
 * without knowing it. */
static bool is_intact(const struct sim *s, const struct near_key *key)
{
    bool unnoticed = s->tally.counts[TALLY_RESTORE_HEARD] ||
                     (s->tally.counts[TALLY_POWER_CUT] && s->config.sync != SIM_SYNC_ALWAYS);
    return key->losses == 0 || (!unnoticed && key->losses <= sim_spare_disks(s));
}

static void weigh_losses(const struct sim *s, struct near_key *key)
{
    if (key->state != KEY_UNKNOWN && key->losses >= key->copies)
        key->state = KEY_LOST;
    else if (key->state == KEY_OLD && !is_intact(s, key))
        key->state = KEY_ACKNOWLEDGED;
}

void sites_load_look(struct sites_load *l)
{
    const struct ring *ring = sim_ring(l->sim);
    for (uint32_t i = 0; i < l->request_count; i++)
        update_quorum(l->sim, &l->requests[i]);
    for (struct near_key *key = l->keys; ring && key < l->keys + l->key_count; key++) {
        weigh_losses(l->sim, key); /* A rollback may have been heard since the loss. */
        uint32_t lacking = replica_without(l->sim, key);
        if (key->state < KEY_OLD && is_abandoned(&ring->value, key))
            key->state = KEY_LOST;
        if (key->state == KEY_ACKNOWLEDGED && !lacking && !sim_unmended(l->sim) &&
            ring->value.phase == RING_STABLE && is_intact(l->sim, key)) {
            key->state = KEY_OLD;
            key->copies = key->losses ? key->copies : ring->homes;
        }
        key->copies = ring->homes < key->copies ? ring->homes : key->copies;
        l->verdict.judged += key->state == KEY_OLD;
        if (key->state == KEY_OLD && lacking)
            violated(l, "filled", key, "n%u is read under the ring of epoch %llu, but lacks the old key %s",
                     lacking, (unsigned long long)ring->value.epoch, key->name);
    }
}

void sites_load_finish(struct sites_load *l)
{
    for (const struct near_key *key = l->keys; key < l->keys + l->key_count; key++)
        if ((key->state == KEY_ACKNOWLEDGED || key->state == KEY_OLD) && replica_without(l->sim, key))
            violated(l, "durable", key,
                     "the replicas have converged without %s, whose put was acknowledged in %s", key->name,
                     sites_name(key->site));
}

void sites_load_lost(struct sites_load *l, struct bytes key)
{
    for (struct near_key *lost = l->keys; lost < l->keys + l->key_count; lost++) {
        if (!bytes_eq(key, bytes_str(lost->name)))
            continue;
        lost->losses++;
        weigh_losses(l->sim, lost);
    }
}

/* ---- results ---- */

static void judge_local(struct sites_load *l, const struct near_request *request, const struct kv_result *r)
{
    struct sim *s = l->sim;
    const char *site = quorum_site(s, request->site);
    uint32_t needed = request->quorum, disks = 0;
    if (!needed)
        return;
    l->verdict.judged++;
    for (uint32_t i = 1; i <= s->config.nodes; i++)
        disks += strcmp(sim_setup(s, i)->datacenter, site) == 0 && holds(s, i, request->key);
    if (request->puts && r->status == KV_OK && disks + request->key->losses < needed)
        violated(l, "local", request->key,
                 "a local put of %s was acknowledged in %s, where %u disks have it and %u are needed",
                 request->key->name, site, disks, needed);
    bool fast = s->config.delay_max_us <= FAST_MAX_US && s->config.disk_max_us <= FAST_MAX_US;
    bool waited = fast && r->us >= 2 * s->config.site_delay_us;
    if (l->calm && request->began_us >= l->served_from_us &&
        (waited || (r->status != KV_OK && r->status != KV_E_NOT_FOUND)))
        violated(l, "local", request->key,
                 "a local %s of %s in %s ended as %s after %u us, although nothing failed there",
                 request->puts ? "put" : "get", request->key->name, site, kv_error_word(r->status), r->us);
}

static void on_result(const struct kv_result *r, void *arg)
{
    struct near_request *request = arg;
    struct sites_load *l = request->load;
    struct near_key *key = request->key;
    const char *earlier_violation = l->verdict.invariant;
    l->pending--;
    sim_note(l->sim, request->site, (uint64_t)(int64_t)r->status);
    sim_say(l->sim, 0, "client in %s: %s %s %s: %s after %u us through %s", sites_name(request->site),
            request->local ? "local" : "global", request->puts ? "put" : "get", key->name,
            kv_error_word(r->status), r->us, r->coordinator);
    update_quorum(l->sim, request);
    if (request->puts && r->status == KV_OK && key->state == KEY_UNKNOWN) {
        key->state = KEY_ACKNOWLEDGED;
        key->copies = request->quorum ? request->quorum : 1;
        weigh_losses(l->sim, key);
    }
    if (request->local)
        judge_local(l, request, r);
    if (request->was_old && key->state == KEY_OLD && r->status == KV_E_NOT_FOUND && r->proven)
        violated(l, "filled", key, "a get in %s proved the old key %s absent", sites_name(request->site),
                 key->name);
    if (l->verdict.invariant && !earlier_violation)
        observe_offender(l->sim, sim_kv_party(l->clients[request->site]) - SIM_PARTY_CLIENT,
                         request->began_us);
}

/* ---- requests ---- */

/* A cluster that is still forming refuses local requests, although nothing has failed. */
static bool has_formed(struct sim *s)
{
    for (uint32_t i = 1; i <= s->config.founders; i++)
        if (sim_member(s, i) && !(sim_node(s, i) && sim_look_ready(sim_node(s, i), sim_mono_us(s, i))))
            return false;
    return sim_ring(s) != NULL;
}

static void submit(struct sites_load *l, uint32_t site)
{
    struct sim *s = l->sim;
    if (l->served_from_us == UINT64_MAX && has_formed(s))
        l->served_from_us = s->now_us + CLIENT_REDIAL_MAX_US;
    struct near_request *request = &l->requests[l->request_count++];
    bool puts = l->key_count < KEYS_MAX && (l->key_count == 0 || prng_below(&s->prng, 5) < 2);
    struct near_key *key = &l->keys[puts ? l->key_count++ : prng_below(&s->prng, l->key_count)];
    if (puts) {
        (void)snprintf(key->name, sizeof key->name, KEY_PREFIX "%u", l->key_count);
        key->site = site;
    }
    *request = (struct near_request){.load = l,
                                     .key = key,
                                     .site = site,
                                     .puts = puts,
                                     .local = puts || prng_below(&s->prng, 4),
                                     .was_old = key->state == KEY_OLD,
                                     .quorum = local_quorum(s, quorum_site(s, site)),
                                     .began_us = s->now_us};
    struct kv_request options = {.flags = request->local ? KV_LOCAL_QUORUM : 0,
                                 .r = !puts && prng_below(&s->prng, 3) == 0};
    if (prng_below(&s->prng, 3) == 0)
        options.flags |= KV_THROUGH_NODE;
    struct client_order order = {.op = puts ? CLIENT_PUT : CLIENT_GET,
                                 .key = bytes_str(key->name),
                                 .value = puts ? bytes_str(key->name) : (struct bytes){NULL, 0},
                                 .request = &options,
                                 .callback.result = on_result,
                                 .arg = request};
    l->pending++;
    observe_name(s, sim_kv_party(l->clients[site]), PLAN_LOCAL, site + 1, 0);
    KV_ASSERT(sim_kv_submit(l->clients[site], &order) == KV_OK);
}

void sites_load_perform(struct sites_load *l, const struct plan_step *step)
{
    if (!l || l->request_count == REQUESTS)
        return;
    plan_seed(l->sim, step);
    submit(l, (step->client - 1) % SITES_COUNT);
}

static void fire(struct sim *s, struct sim_timer *t)
{
    struct sites_load *l = container_of(t, struct sites_load, timer);
    if (s->reseeds || s->now_us >= l->until_us || l->request_count == REQUESTS)
        return;
    sim_schedule(s, t, s->now_us + sim_between(s, 1, 2 * l->gap_us));
    uint32_t node = (uint32_t)sim_between(s, 1, s->config.nodes);
    uint32_t site = (uint32_t)(sites_layout_of(s->config.seed)->nodes[node - 1] - '0');
    if (!sim_member(s, node) || sim_kv_pending(l->clients[site]) >= AT_A_TIME)
        return;
    struct plan_step step = plan_draw(s, PLAN_LOCAL, site + 1, KEY_PREFIX "*");
    sites_load_perform(l, &step);
}

struct sites_load *sites_load_create(struct sim *s, uint64_t us, bool calm)
{
    struct sites_load *l = sim_must(calloc(1, sizeof *l));
    l->sim = s;
    l->calm = calm;
    l->served_from_us = has_formed(s) ? 0 : UINT64_MAX;
    l->gap_us = us / REQUESTS + 1;
    l->until_us = s->now_us + us;
    l->timer = (struct sim_timer){.fire = fire, .embedded = true};
    for (uint32_t site = 0; site < SITES_COUNT; site++) {
        l->clients[site] = sim_kv_create(s);
        sim_kv_set_datacenter(l->clients[site], sites_name(site));
    }
    sim_schedule(s, &l->timer, s->now_us);
    return l;
}

void sites_load_destroy(struct sites_load *l)
{
    if (!l)
        return;
    sim_cancel(l->sim, &l->timer);
    for (uint32_t site = 0; site < SITES_COUNT; site++)
        sim_kv_destroy(l->clients[site]);
    free(l);
}

uint32_t sites_load_pending(const struct sites_load *l)
{
    return l->pending;
}

uint32_t sites_load_key_count(const struct sites_load *l)
{
    return l->key_count;
}

struct bytes sites_load_key(const struct sites_load *l, uint32_t number)
{
    return bytes_str(l->keys[number].name);
}

const struct sites_verdict *sites_load_verdict(const struct sites_load *l)
{
    return &l->verdict;
}
