/* The expectations that a scenario can state. */
#include <stdio.h>

#include "sim/describe.h"
#include "sim/run_internal.h"

void expect(struct run *r, bool seen, const char *what)
{
    say(r, "%s: %s", what, seen ? "yes" : "no");
    if (!seen)
        run_violated(r, "scenario", "the expectation \"%s\" is false", what);
}

void expect_elapsed(struct run *r, const char *what, uint64_t began_us, uint64_t least_ms, uint64_t most_ms)
{
    unsigned long long ms = (sim_now_us(r->sim) - began_us) / 1000;
    say(r, "%s took %llu ms", what, ms);
    if (ms < least_ms || ms > most_ms)
        run_violated(r, "scenario", "%s took %llu ms, but should take %llu to %llu ms", what, ms,
                     (unsigned long long)least_ms, (unsigned long long)most_ms);
}

void expect_put(struct run *r, const char *key, const char *value, bool strict)
{
    int rc = put(r, key, value, strict);
    if (rc != KV_OK)
        run_violated(r, "scenario", "a put of \"%s\" to \"%s\" should succeed, but it failed (%s)", value,
                     key, describe_outcome(rc));
}

void expect_value(struct run *r, const char *key, const char *value, bool strict)
{
    const char *found;
    int rc = get(r, key, strict, &found);
    if (rc != KV_OK)
        run_violated(r, "scenario", "a get of \"%s\" should return \"%s\", but its result was \"%s\"", key,
                     value, describe_outcome(rc));
    else if (strcmp(found, value) != 0)
        run_violated(r, "scenario", "a get of \"%s\" should return \"%s\", but it returned \"%s\"", key,
                     value, found);
}

void for_keys(struct run *r, key_step *step, const char *prefix, const char *value, bool strict)
{
    char key[32];
    for (int i = 0; i < SCENARIO_KEYS; i++) {
        (void)snprintf(key, sizeof key, "%s %d", prefix, i);
        step(r, key, value, strict);
    }
}

void expect_absent(struct run *r, const char *key)
{
    int rc = get(r, key, true, NULL);
    if (rc != KV_E_NOT_FOUND)
        run_violated(r, "scenario", "get %s returned %s, but the key should be absent", key,
                     kv_error_word(rc));
}

struct copies {
    const char *key;
    uint32_t nodes, wanted;
};

static uint32_t count_copies(struct sim *s, const struct copies *c)
{
    uint32_t count = 0;
    for (uint32_t i = 1; i <= c->nodes; i++)
        count += sim_store_row(sim_store(s, i), bytes_str(c->key)) != NULL;
    return count;
}

static bool has_copies(struct sim *s, void *arg)
{
    const struct copies *c = arg;
    return count_copies(s, c) == c->wanted;
}

void expect_rows(struct run *r, const char *key, uint32_t count, uint64_t ms)
{
    struct copies c = {key, r->nodes, count};
    uint64_t began_us = sim_now_us(r->sim);
    bool seen = sim_run_until(r->sim, has_copies, &c, ms * 1000);
    if (!seen)
        observe_violation(r->sim, "scenario", bytes_str(key), 0, 0);
    if (seen)
        say(r, "%u stores have a row of %s, after %.3f s", count, key,
            (double)(sim_now_us(r->sim) - began_us) / 1e6);
    else
        run_violated(r, "scenario", "after %llu ms, the key \"%s\" is on %u of the nodes instead of %u",
                     (unsigned long long)ms, key, count_copies(r->sim, &c), count);
}

struct belief {
    struct run *run;
    uint32_t node, member;
    bool alive;
};

static bool is_believed(struct sim *s, void *arg)
{
    const struct belief *b = arg;
    for (uint32_t i = 1; i <= b->run->nodes; i++) {
        if (i == b->node || !sim_node(s, i))
            continue;
        enum member_state state = sim_look_sees(sim_node(s, i), b->member);
        if (b->alive ? state != MEMBER_ALIVE || !sim_look_reaches(sim_node(s, i), b->member)
                     : state != MEMBER_DEAD && state != MEMBER_LEFT)
            return false;
    }
    return true;
}

static void expect_belief(struct run *r, uint32_t node, bool alive, uint64_t ms)
{
    struct belief b = {r, node, sim_member(r->sim, node), alive};
    uint64_t began_us = sim_now_us(r->sim);
    bool seen = sim_run_until(r->sim, is_believed, &b, ms * 1000);
    if (!seen)
        observe_violation(r->sim, "scenario", NO_KEY, 0, node);
    if (seen)
        say(r, "all nodes see that n%u is %s, after %.3f s", node, alive ? "alive" : "dead",
            (double)(sim_now_us(r->sim) - began_us) / 1e6);
    else
        run_violated(r, "scenario", "after %llu ms not all nodes see that n%u is %s", (unsigned long long)ms,
                     node, alive ? "alive" : "dead");
}

bool takes_for_dead(struct run *r, uint32_t observer, uint32_t node)
{
    return sim_look_sees(sim_node(r->sim, observer), sim_member(r->sim, node)) >= MEMBER_DEAD;
}

void expect_dead(struct run *r, uint32_t node, uint64_t ms)
{
    expect_belief(r, node, false, ms);
}

void expect_alive(struct run *r, uint32_t node, uint64_t ms)
{
    expect_belief(r, node, true, ms);
}

struct outlook {
    struct run *run;
    enum ring_phase phase;
    uint32_t members;
};

static bool is_in_phase(struct sim *s, void *arg)
{
    return sim_ring(s) && sim_ring(s)->value.phase == ((struct outlook *)arg)->phase;
}

void expect_phase(struct run *r, enum ring_phase phase, uint64_t ms)
{
    struct outlook o = {r, phase, 0};
    if (sim_run_until(r->sim, is_in_phase, &o, ms * 1000))
        say(r, "epoch %llu is in phase %d", (unsigned long long)sim_ring(r->sim)->value.epoch, (int)phase);
    else
        run_violated(r, "scenario", "after %llu ms no ring is in phase %d", (unsigned long long)ms,
                     (int)phase);
}

static bool has_members(struct sim *s, void *arg)
{
    const struct outlook *o = arg;
    const struct ring_value *v = &sim_ring(s)->value;
    return v->phase == RING_STABLE && !v->queue_count && v->member_count == o->members &&
           !operator_waiting(faults_operator(o->run->faults));
}

void expect_members(struct run *r, uint32_t count, uint64_t ms)
{
    struct outlook o = {r, RING_STABLE, count};
    uint64_t began_us = sim_now_us(r->sim);
    if (sim_run_until(r->sim, has_members, &o, ms * 1000))
        say(r, "the ring has %u members and is at rest, after %.3f s", count,
            (double)(sim_now_us(r->sim) - began_us) / 1e6);
    else
        run_violated(
            r, "scenario",
            "after %llu ms the ring (epoch %llu, phase %u) has %u members; it should be stable with %u",
            (unsigned long long)ms, (unsigned long long)sim_ring(r->sim)->value.epoch,
            sim_ring(r->sim)->value.phase, sim_ring(r->sim)->value.member_count, count);
}

struct standing {
    struct run *run;
    uint32_t node;
    bool home;
};

static bool has_place(struct sim *s, void *arg)
{
    const struct standing *p = arg;
    const struct ring *ring = sim_ring(s);
    const struct member *m = ring_value_find(&ring->value, sim_member(s, p->node));
    if (p->home)
        faults_revive(p->run->faults, p->node);
    return ring->value.phase == RING_STABLE && m && (p->home ? ring_owned(ring, m->id) > 0 : m->weight == 0);
}

static void expect_place(struct run *r, struct standing p, uint64_t ms)
{
    uint64_t began_us = sim_now_us(r->sim);
    if (sim_run_until(r->sim, has_place, &p, ms * 1000))
        say(r, "n%u is %s, after %.3f s", p.node, p.home ? "a replica of some keys" : "evicted",
            (double)(sim_now_us(r->sim) - began_us) / 1e6);
    else
        run_violated(r, "scenario", "after %llu ms n%u is not %s", (unsigned long long)ms, p.node,
                     p.home ? "a replica of any key" : "evicted");
}

void expect_aside(struct run *r, uint32_t node, uint64_t ms)
{
    expect_place(r, (struct standing){r, node, false}, ms);
}

void expect_home(struct run *r, uint32_t node, uint64_t ms)
{
    expect_place(r, (struct standing){r, node, true}, ms);
}

struct successor {
    struct run *run;
    uint32_t node, before;
};

static bool is_replaced(struct sim *s, void *arg)
{
    const struct successor *w = arg;
    faults_revive(w->run->faults, w->node); /* it may have left, since its store was refused */
    return sim_ring(s)->value.phase == RING_STABLE && sim_member(s, w->node) > w->before;
}

void expect_replaced(struct run *r, uint32_t node, uint32_t before, uint64_t ms)
{
    struct successor w = {r, node, before};
    if (sim_run_until(r->sim, is_replaced, &w, ms * 1000))
        say(r, "n%u, that was member %u, is member %u", node, before, sim_member(r->sim, node));
    else
        run_violated(r, "scenario",
                     "after %llu ms n%u has not rejoined as a new member (its id is %u, and was %u)",
                     (unsigned long long)ms, node, sim_member(r->sim, node), before);
}

void expect_never_dead(struct run *r, uint32_t node)
{
    for (uint32_t i = 1; i <= r->nodes; i++)
        if (i != node && sim_node(r->sim, i) &&
            sim_look_sees(sim_node(r->sim, i), sim_member(r->sim, node)) == MEMBER_DEAD) {
            observe_violation(r->sim, "scenario", NO_KEY, i, node);
            run_violated(r, "scenario", "n%u wrongly believes that n%u is dead", i, node);
        }
}
