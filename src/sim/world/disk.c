/* What becomes of a process's disk: new, blank, put back, copied. */
#include "model/key.h"
#include "sim/world/internal.h"
#include "sim/world/rings.h"
#include "sim/world/store_state.h"

#define SIM_TORN_US UINT64_C(2000000) /* until a node knows what its store has lost, at most */

void process_new_store(struct sim *s, struct process *p)
{
    p->put_back = false;
    p->store = sim_store_create(prng_u64(&s->prng) | 1);
    sim_store_lazy(p->store, s->config.sync != SIM_SYNC_ALWAYS);
    sim_store_on_loss(p->store, s->config.lost, s->config.lost_arg);
    sim_store_witness(p->store, s->config.witness);
    sim_store_observe(p->store, s, p->index);
}

struct sim_store *sim_store(struct sim *s, uint32_t node)
{
    return s->processes[node].store;
}

static void tell_lost(struct bytes key, const struct row *row, void *arg)
{
    const struct sim *s = arg;
    (void)row;
    s->config.lost(key, true, s->config.lost_arg);
}

static void forget_displaced(struct process *p)
{
    sim_store_destroy(p->displaced);
    p->displaced = NULL;
}

void sim_wipe(struct sim *s, uint32_t node)
{
    struct process *p = &s->processes[node];
    KV_ASSERT(!p->node);
    /* A copy that was never heard has acknowledged nothing, and the loss of the disk was reported when the copy was put back. */
    if (s->config.lost && !p->displaced)
        sim_store_each(p->store, tell_lost, s);
    forget_displaced(p);
    s->tally.counts[TALLY_STORE_WIPED]++;
    sim_store_destroy(p->store);
    p->said_hlc = 0;
    p->wiped = true;
    observe_node(s, SIM_DISK_REPLACED, node, "disk is wiped");
    process_new_store(s, p);
}

struct tear {
    const struct sim_config *config;
    struct token_run run;
};

static void report_torn(struct bytes key, const struct row *row, void *arg)
{
    const struct tear *tear = arg;
    (void)row;
    if (key_token(key) >= tear->run.first && key_token(key) <= tear->run.last)
        tear->config->torn(key, tear->config->lost_arg);
}

void sim_tear(struct sim *s, uint32_t node, struct token_run run)
{
    struct process *p = &s->processes[node];
    if (s->config.torn)
        sim_store_each(p->store, report_torn, &(struct tear){&s->config, run});
    s->tally.counts[TALLY_ROWS_TORN] += sim_store_tear(p->store, run);
    health_judge_torn(s->health);
    sim_schedule(s, &p->torn, s->now_us + sim_between(s, 0, SIM_TORN_US));
}

void sim_doubt(struct sim *s, uint32_t node)
{
    struct process *p = &s->processes[node];
    sim_store_doubt(p->store);
    sim_schedule(s, &p->torn, s->now_us);
}

bool sim_torn(struct sim *s, uint32_t node, struct bytes key)
{
    uint32_t mending;
    return gaps_has(sim_store_gaps(s->processes[node].store, &mending), key_token(key));
}

uint32_t sim_unmended(const struct sim *s)
{
    uint32_t mending;
    for (uint32_t i = 1; i <= s->config.nodes; i++)
        if (sim_member(s, i) && sim_store_gaps(s->processes[i].store, &mending)->count)
            return i;
    return 0;
}

/* The store has collected this key's tombstone, and is about to forget that. */
static void tell_revived(struct bytes key, const struct row *row, void *store)
{
    if (!sim_store_row(store, key))
        tell_lost(key, row, ((struct sim_store *)store)->sim);
}

static void tell_rolled_back(struct bytes key, const struct row *row, void *arg)
{
    const struct sim *s = arg;
    (void)row;
    s->config.rolled_back(key, s->config.lost_arg);
}

void process_is_heard(struct sim *s, struct process *p)
{
    if (!p->displaced)
        return;
    s->tally.counts[TALLY_RESTORE_HEARD]++;
    if (s->config.rolled_back) {
        sim_store_each(p->displaced, tell_rolled_back, s);
        sim_store_each(p->store, tell_rolled_back, s);
    }
    forget_displaced(p);
}

/* Until the copy is heard, the checkers treat the rollback as the loss of a disk. */
void sim_put_back(struct sim *s, uint32_t node, struct sim_store *backup)
{
    struct process *p = &s->processes[node];
    KV_ASSERT(!p->node);
    process_is_heard(s, p); /* Only one displaced store is kept. */
    s->tally.counts[TALLY_RESTORED]++;
    if (s->config.lost)
        sim_store_each(p->store, tell_lost, s);
    if (s->config.lost)
        sim_store_each(backup, tell_revived, p->store);
    p->displaced = p->store;
    p->store = backup;
    sim_store_observe(backup, s, node);
    observe_node(s, SIM_DISK_REPLACED, node, "disk is restored from an old backup");
    p->put_back = true;
    p->said_hlc = 0;
}

void sim_from_snapshot(struct sim *s, uint32_t node)
{
    static const uint8_t waiting = SNAPSHOT_WAITING;
    struct sim_store *store = s->processes[node].store;
    KV_ASSERT(!s->processes[node].node);
    process_is_heard(s, &s->processes[node]);
    sim_store_meta_put(store, META_SNAPSHOT, bytes_of(&waiting, 1));
    sim_store_meta_put(store, META_STORES, bytes_str(""));
    sim_store_doubt(store);
}

/* Whether the newest ring has a store, if only as one that is given up for a change. */
static bool is_known(const struct sim *s, uint64_t store_id)
{
    const struct ring_value *v = &s->rings.newest->value;
    for (uint32_t i = 0; i < v->member_count; i++)
        if (v->members[i].store_id == store_id && !(v->members[i].dead && ring_value_aside(&v->members[i])))
            return true;
    return false;
}

bool sim_store_refused(const struct sim *s, uint32_t node)
{
    const struct process *p = &s->processes[node];
    if (!p->exited || !s->rings.newest)
        return false;
    return (p->exit_status == KV_E_STALE_STORE && p->put_back) ||
           (p->exit_status == KV_E_NOT_MEMBER && !is_known(s, sim_store_id(p->store)));
}

void sim_copy_store(struct sim *s, uint32_t from, uint32_t to)
{
    static const char *const names[] = {META_GENERATION, META_FLOOR,  META_RING,  META_ACCEPTED,
                                        META_TRANSFER,   META_MEMBER, META_PAXOS, META_STORES};
    struct process *p = &s->processes[to];
    KV_ASSERT(!p->node);
    sim_store_destroy(p->store);
    p->store = sim_store_create(sim_store_id(s->processes[from].store));
    sim_store_observe(p->store, s, to);
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        sim_store_meta_put(p->store, names[i], sim_store_meta(s->processes[from].store, names[i]));
}
