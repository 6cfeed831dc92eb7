#include "sim/world/look.h"

#include "server/coord/conditional/contest.h"
#include "server/node/internal.h"

static uint64_t sum(const uint64_t outcomes[8], enum coord_outcome which)
{
    return outcomes[which];
}

void sim_look_counters(const struct node *n, struct tally *t)
{
    t->counts[TALLY_STAMP_REFUSED] += n->asked.invalid_stamps;
    t->counts[TALLY_CLOCK_REFUSED] += n->hlc.refused;
    if (!n->coord)
        return;
    struct coord_counters c = coord_counters(n->coord);
    t->counts[TALLY_HEDGE] += c.hedges;
    t->counts[TALLY_WRITE_BACK] += c.write_backs;
    struct update_counters u = updates_counters(n->updates);
    t->counts[TALLY_UPDATE_PAIR] += u.rounds;
    t->counts[TALLY_UPDATE_AGAIN] += u.again;
    t->counts[TALLY_UPDATE_SINGLE] += u.single;
    t->counts[TALLY_HINT] += c.hinted;
    t->counts[TALLY_LATE_ANSWER] += c.late_answers;
    t->counts[TALLY_HANDED_OVER] += hints_handed_over(n->hints);
    t->counts[TALLY_PUT_UNAVAILABLE] += sum(c.gets, OUTCOME_UNAVAILABLE) + sum(c.puts, OUTCOME_UNAVAILABLE);
    t->counts[TALLY_TIMEOUT] += sum(c.gets, OUTCOME_TIMEOUT) + sum(c.puts, OUTCOME_TIMEOUT);
    t->counts[TALLY_OVERLOADED] += sum(c.gets, OUTCOME_OVERLOADED) + sum(c.puts, OUTCOME_OVERLOADED);
    struct purge_counters p = purge_counters(n->purge);
    t->counts[TALLY_PRUNED] += prune_counters(n->prune).pruned;
    t->counts[TALLY_PAYLOAD_DROPPED] += n->expiry.dropped;
    t->counts[TALLY_PURGED] += p.purged;
    t->counts[TALLY_PURGE_SPARED] += p.differed + p.found;
    if (n->members.hub) {
        struct hub_counters h = hub_counters(n->members.hub);
        t->counts[TALLY_SUSPICION] += h.suspicions;
        t->counts[TALLY_DEATH] += h.deaths;
        t->counts[TALLY_SYNC] += h.lists;
        return;
    }
    struct swim_counters m = swim_counters(n->members.swim);
    t->counts[TALLY_SUSPICION] += m.suspicions;
    t->counts[TALLY_DEATH] += m.deaths;
    t->counts[TALLY_REFUTATION] += m.refutations;
    t->counts[TALLY_INDIRECT] += m.indirect_probes;
    t->counts[TALLY_SYNC] += m.syncs;
}

bool sim_look_ready(const struct node *n, uint64_t mono_us)
{
    return node_serving(n) && n->started && n->hlc.settled_us <= mono_us;
}

enum member_state sim_look_sees(const struct node *n, uint32_t member)
{
    struct member_view view;
    return roster_lookup(&n->members, member, &view) == KV_OK ? view.state : MEMBER_DEAD;
}

bool sim_look_belief(const struct node *n, uint32_t member, uint64_t *generation, uint32_t *incarnation)
{
    struct member_view view;
    if (roster_lookup(&n->members, member, &view) != KV_OK)
        return false;
    *generation = view.generation;
    *incarnation = view.incarnation;
    return true;
}

bool sim_look_reaches(const struct node *n, uint32_t member)
{
    return n->coord && coord_peer_reachable(n->coord, member);
}

bool sim_look_takes_for_late(const struct node *n, uint32_t member)
{
    return n->coord && coord_peer_is_late(n->coord, member);
}

int64_t sim_look_lead_ms(const struct node *n)
{
    return n->hlc.ahead_ms;
}

uint64_t sim_look_hlc(const struct node *n)
{
    return hlc_now(n);
}

uint32_t sim_look_unevicted(const struct node *n)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < n->ring->value.member_count; i++)
        count += !ring_value_aside(&n->ring->value.members[i]);
    return count;
}

bool sim_look_lists_expired(const struct node *n)
{
    return n->expiry.state == EXPIRY_LISTING;
}

uint64_t sim_look_compared(const struct node *n)
{
    return entropy_counters(n->entropy).compared;
}

uint64_t sim_look_hints(const struct node *n, uint32_t member)
{
    return n->hints ? hints_waiting(n->hints, member) : 0;
}

uint32_t sim_look_problems(const struct node *n, uint32_t member)
{
    return health_problems(n, member);
}

uint32_t sim_look_least_copies(const struct node *n)
{
    uint32_t copies[REPLICAS_MAX + 1], least = 0;
    health_count_copies(n, copies);
    while (copies[least] == 0)
        least++;
    return least;
}

const char *sim_look_leftover(const struct node *n, uint64_t *amount)
{
    if (n->coord && (*amount = coord_in_flight(n->coord)))
        return "requests in flight";
    if (n->coord && (*amount = coord_bytes_in_flight(n->coord)))
        return "bytes of requests in flight";
    if (n->updates && (*amount = updates_active(n->updates)))
        return "updates in flight";
    if ((*amount = n->replica.active))
        return "storage operations in flight";
    if ((*amount = n->replica.bytes))
        return "bytes of storage operations";
    return NULL;
}

void sim_advance_ballots(struct node *n, uint64_t hlc)
{
    n->updates->last_hlc = hlc_merge(n->updates->last_hlc, hlc);
}

uint64_t sim_look_rewrites(const struct node *n)
{
    return acceptor_status(n->acceptor).rewrites;
}

uint64_t sim_look_rounds(const struct node *n)
{
    struct update_counters u = updates_counters(n->updates);
    return u.rounds + u.single;
}

uint64_t sim_look_cluster_ms(const struct node *n)
{
    return n->now.wall_ms;
}

bool sim_look_stopping(const struct node *n)
{
    return n->stopping;
}
