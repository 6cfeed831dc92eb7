/* The second half of a run: everything heals, the cluster comes to rest, and every invariant is looked at.
 *
 * Exemptions: `placed` excuses one replica for each loss of the key, and demands no more than the quorum of the smallest replication
 * factor since the write began. `purged` and `pruned` apply only to runs with a short grace period and continuous anti-entropy. */
#include <stdio.h>

#include "server/repair/entropy.h"
#include "sim/run_internal.h"

/* ---- members ---- */

static bool is_member(const struct run *r, uint32_t node)
{
    return sim_node(r->sim, node) && sim_member(r->sim, node);
}

static bool sees_rightly(const struct run *r, uint32_t viewer, uint32_t member)
{
    const struct node *n = sim_node(r->sim, viewer);
    uint32_t node = sim_process_of(r->sim, member);
    if (node && is_member(r, node))
        return sim_look_sees(n, member) == MEMBER_ALIVE && (viewer == node || sim_look_reaches(n, member));
    enum member_state state = sim_look_sees(n, member);
    return (state == MEMBER_DEAD || state == MEMBER_LEFT) && !sim_look_reaches(n, member);
}

static bool misjudged(const struct run *r, uint32_t *viewer, uint32_t *member)
{
    const struct ring_value *v = &sim_ring(r->sim)->value;
    for (uint32_t i = 1; i <= r->nodes; i++) {
        if (!is_member(r, i))
            continue;
        for (uint32_t j = 0; j < v->member_count; j++) {
            *viewer = i;
            *member = v->members[j].id;
            if (!sees_rightly(r, i, *member))
                return true;
        }
    }
    return false;
}

bool run_settled(struct sim *s, void *run)
{
    const struct run *r = run;
    uint32_t viewer, member;
    for (uint32_t i = 1; i <= r->nodes; i++)
        if (is_member(r, i) && !sim_look_ready(sim_node(s, i), sim_mono_us(s, i)))
            return false;
    return sim_ring(s) && !misjudged(r, &viewer, &member);
}

/* ---- the ring ---- */

/* All changes are made, undone or dropped, and all nodes have the ring that came of it. The first process of
 * which this is not true; 0: none. */
static uint32_t straggler(const struct run *r)
{
    const struct ring *newest = sim_ring(r->sim);
    for (uint32_t i = 1; i <= r->nodes; i++) {
        const struct node *n = sim_node(r->sim, i);
        /* A blank node of a retired data centre keeps asking to join, and is admitted once the retirement is over. */
        bool expected = faults_present(r->faults, i) || (n && r->sim->processes[i].retired);
        if (expected && (!n || !sim_member(r->sim, i) || !node_ring(n) || node_ring(n)->hash != newest->hash))
            return i;
    }
    return 0;
}

/* Who has left by itself comes back, as a service does. One that leaves at every start does not for ever. */
static void revive(struct run *r)
{
    if (sim_now_us(r->sim) < r->revive_us)
        return;
    r->revive_us = sim_now_us(r->sim) + REVIVE_US;
    for (uint32_t i = 1; i <= r->nodes; i++)
        faults_revive(r->faults, i);
}

static bool is_at_rest(struct sim *s, void *run)
{
    struct run *r = run;
    const struct ring *newest = sim_ring(s);
    revive(r); /* first: a change may wait for it */
    return newest && newest->value.phase == RING_STABLE && newest->value.queue_count == 0 &&
           sim_rings_complete(&newest->value) && !operator_waiting(faults_operator(r->faults)) &&
           straggler(r) == 0;
}

void run_verify_ring(struct run *r)
{
    if (sim_run_until(r->sim, is_at_rest, r, RING_LIMIT_US))
        return;
    const struct ring *newest = sim_ring(r->sim);
    run_violated(r, "ring",
                 "%llu ms after the last fault the ring is not stable on all nodes: epoch %llu, phase %u, %u "
                 "changes queued, %u not accepted yet, first lagging node n%u (n0: none)",
                 (unsigned long long)(RING_LIMIT_US / 1000),
                 (unsigned long long)(newest ? newest->value.epoch : 0), newest ? newest->value.phase : 0,
                 newest ? newest->value.queue_count : 0, operator_waiting(faults_operator(r->faults)),
                 straggler(r));
}

bool run_was_disturbed(struct run *r, uint64_t since_us)
{
    run_verify_ring(r);
    bool reconnects = since_us <= r->healed_us + RECONNECT_US;
    if (run_failed(r) || (!reconnects && r->sim->rings.changed_us < since_us))
        return false;
    sim_run(r->sim, RECONNECT_US);
    return true;
}

static void verify_members(struct run *r)
{
    uint64_t began_us = sim_now_us(r->sim);
    uint32_t viewer = 0, member = 0;
    if (sim_run_until(r->sim, run_settled, r, SETTLE_LIMIT_US)) {
        r->result->settled_us += sim_now_us(r->sim) - began_us;
        return;
    }
    if (!sim_ring(r->sim) || !misjudged(r, &viewer, &member)) {
        run_violated(r, "members", "%llu ms after the last fault a node does not serve",
                     (unsigned long long)(SETTLE_LIMIT_US / 1000));
        return;
    }
    uint32_t node = sim_process_of(r->sim, member);
    observe_violation(r->sim, "members", NO_KEY, viewer, node);
    run_violated(r, "members",
                 "%llu ms after the last fault n%u believes that %s%u is %s, and can%s send to it; in fact "
                 "that node is %s",
                 (unsigned long long)(SETTLE_LIMIT_US / 1000), viewer, node ? "n" : "member ",
                 node ? node : member, member_state_name(sim_look_sees(sim_node(r->sim, viewer), member)),
                 sim_look_reaches(sim_node(r->sim, viewer), member) ? "" : "not",
                 node && is_member(r, node) ? "up" : "down");
}

/* ---- homes ---- */

/* The processes that are homes of a key and live. */
static uint32_t homes_of(const struct run *r, struct bytes key, uint32_t out[PREFERENCE_MAX])
{
    const struct ring *ring = sim_ring(r->sim);
    uint32_t all[PREFERENCE_MAX], count = 0;
    ring_preference(ring, ring_partition(ring, key_token(key)), all);
    for (uint32_t i = 0; i < ring->homes; i++) {
        uint32_t node = sim_process_of(r->sim, all[i]);
        if (node && is_member(r, node))
            out[count++] = node;
    }
    return count;
}

/* ---- hints ---- */

/* The disk is asked too, because a hint that the node no longer counts stays there until the next restart. */
static uint64_t hints_of(const struct run *r, uint32_t node)
{
    uint64_t bytes, counted = sim_look_hints(sim_node(r->sim, node), 0);
    return counted ? counted : sim_store_hints(sim_store(r->sim, node), 0, &bytes);
}

static uint64_t hints_left(const struct run *r, uint32_t *keeper)
{
    for (uint32_t i = 1; i <= r->nodes; i++) {
        uint64_t count = is_member(r, i) ? hints_of(r, i) : 0;
        *keeper = i;
        if (count)
            return count;
    }
    return 0;
}

static bool is_handed_over(struct sim *s, void *run)
{
    uint32_t keeper;
    (void)s;
    return hints_left(run, &keeper) == 0;
}

static void verify_hints(struct run *r)
{
    uint32_t keeper;
    if (sim_run_until(r->sim, is_handed_over, r, HINTS_LIMIT_US))
        return;
    uint64_t count = hints_left(r, &keeper);
    run_violated(r, "converged", "%llu ms after the last fault n%u still keeps %llu hints",
                 (unsigned long long)(HINTS_LIMIT_US / 1000), keeper, (unsigned long long)count);
}

/* ---- damage */

static bool is_mended(struct sim *s, void *run)
{
    (void)run;
    return sim_unmended(s) == 0;
}

static void verify_mended(struct run *r)
{
    if (!sim_run_until(r->sim, is_mended, r, MENDED_LIMIT_US))
        run_violated(r, "converged",
                     "%llu ms after the last fault n%u has not recovered the rows that its disk lost",
                     (unsigned long long)(MENDED_LIMIT_US / 1000), sim_unmended(r->sim));
}

/* Once all hints are delivered, the replicas alone must hold each acknowledged write, or a newer version. */

static uint32_t homes_with(const struct run *r, struct bytes key, struct stamp stamp)
{
    uint32_t homes[PREFERENCE_MAX], count = homes_of(r, key, homes), have = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct row *row = sim_store_row(sim_store(r->sim, homes[i]), key);
        have += row && stamp_cmp(row_visible_stamp(row), stamp) >= 0;
    }
    return have;
}

static void verify_placed(struct run *r)
{
    for (uint32_t k = 0; k < workload_keys(r->workload) && !run_failed(r); k++) {
        struct bytes key = workload_key(r->workload, k);
        struct stamp version;
        uint32_t needed = workload_owed(r->workload, k, &version);
        if (needed == 0 || witness_may_be_purged(&r->witness, key, version))
            continue;
        r->result->judged++;
        uint32_t have = homes_with(r, key, version);
        if (have >= needed)
            continue;
        observe_violation(r->sim, "placed", key, 0, 0);
        run_violated(
            r, "placed",
            "hinted handoff has ended, but only %u replicas of %.*s have its newest acknowledged write", have,
            (int)key.len, (const char *)key.data);
    }
}

/* ---- every request ends ---- */

static bool is_drained(struct sim *s, void *run)
{
    (void)s;
    return loads_pending(run) == 0;
}

static void verify_drained(struct run *r)
{
    if (!sim_run_until(r->sim, is_drained, r, DRAIN_LIMIT_US))
        run_violated(r, "bounded", "%u requests have not ended %llu ms after the last fault",
                     loads_pending(r), (unsigned long long)(DRAIN_LIMIT_US / 1000));
}

static const char *leftover(const struct run *r, uint32_t *node, uint64_t *amount)
{
    for (*node = 1; *node <= r->nodes; ++*node) {
        const char *what = is_member(r, *node) ? sim_look_leftover(sim_node(r->sim, *node), amount) : NULL;
        if (what)
            return what;
    }
    return NULL;
}

static bool is_clean(struct sim *s, void *run)
{
    uint32_t node;
    uint64_t amount;
    (void)s;
    return !leftover(run, &node, &amount);
}

static void verify_leftovers(struct run *r)
{
    uint32_t node;
    uint64_t amount;
    if (sim_run_until(r->sim, is_clean, r, DRAIN_LIMIT_US))
        return;
    const char *what = leftover(r, &node, &amount);
    run_violated(r, "bounded", "the idle node n%u still holds %s: %llu", node, what,
                 (unsigned long long)amount);
}

/* ---- and it stays so ---- */

/* A healthy member may be suspected for a moment, for what was lost before; called dead it may not be. */
static void verify_stays(struct run *r)
{
    if (r->config->workload != WORKLOAD_PLAIN) /* The plain workload covers the failure detector. */
        return;
    for (uint64_t looked = 0; looked < STAY_US / STAY_LOOK_US && !run_failed(r); looked++) {
        sim_run(r->sim, STAY_LOOK_US);
        uint32_t viewer, member;
        if (!misjudged(r, &viewer, &member))
            continue;
        if (sim_look_sees(sim_node(r->sim, viewer), member) != MEMBER_DEAD)
            continue;
        uint32_t node = sim_process_of(r->sim, member);
        observe_violation(r->sim, "members", NO_KEY, viewer, node);
        run_violated(r, "members", "after the cluster had recovered from all faults, n%u declared n%u dead",
                     viewer, node);
    }
}

/* ---- all homes equal ---- */

static bool are_equal(const struct row *a, const struct row *b)
{
    if (stamp_cmp(a->stamp, b->stamp) != 0)
        return false;
    return (!row_is_mergeable(a) && !row_is_mergeable(b)) ||
           (a->kind == b->kind && bytes_eq(blob_bytes(a->payload), blob_bytes(b->payload)));
}

/* A key of which two homes hold different rows; HISTORY_NO_NAME: there is none. */
static uint32_t unequal(const struct run *r, uint32_t *one, uint32_t *other)
{
    for (uint32_t k = 0; k < run_key_count(r); k++) {
        struct bytes key = run_key(r, k);
        uint32_t homes[PREFERENCE_MAX], count = homes_of(r, key, homes);
        const struct row *a = count ? sim_store_row(sim_store(r->sim, homes[0]), key) : NULL;
        for (uint32_t i = 1; i < count; i++) {
            const struct row *b = sim_store_row(sim_store(r->sim, homes[i]), key);
            if ((!a && !b) || (a && b && are_equal(a, b)))
                continue;
            *one = homes[0];
            *other = homes[i];
            return k;
        }
    }
    return HISTORY_NO_NAME;
}

static void note_newest(struct bytes key, const struct row *row, void *newest_hlc)
{
    uint64_t *newest = newest_hlc;
    (void)key;
    *newest = row->stamp.hlc > *newest ? row->stamp.hlc : *newest;
}

/* Whether any node has a row that is young by any node's clock: anti-entropy leaves it alone. What was
 * stamped by a clock that ran ahead is so for long. */
static bool any_young(const struct run *r)
{
    uint64_t newest = 0, slowest = UINT64_MAX;
    for (uint32_t i = 1; i <= r->nodes; i++) {
        if (!is_member(r, i))
            continue;
        uint64_t hlc = sim_look_hlc(sim_node(r->sim, i));
        slowest = hlc < slowest ? hlc : slowest;
        sim_store_each(sim_store(r->sim, i), note_newest, &newest);
    }
    return !hlc_is_older(newest, slowest, ENTROPY_YOUNG_MS);
}

/* Where nothing is compared by itself, an operator has every node do it. */
static void order_repairs(struct run *r)
{
    uint32_t client = sim_client(r->sim);
    for (uint32_t i = 1; i <= r->nodes && !run_failed(r); i++) {
        if (!is_member(r, i))
            continue;
        int status = sim_wait(r->sim, sim_repair(r->sim, client, i))->status;
        if (status != KV_OK && sim_ring(r->sim)->value.member_count > 1)
            run_violated(r, "converged", "n%u does not start anti-entropy: %s", i, kv_error_word(status));
    }
}

/* A put that was acknowledged by the others while a home was slow left no hint. */
static void verify_equal(struct run *r)
{
    uint32_t one = 0, other = 0, key = unequal(r, &one, &other);
    for (uint64_t us = 0; us < YOUNG_LIMIT_US && key != HISTORY_NO_NAME && any_young(r); us += EQUAL_LOOK_US)
        sim_run(r->sim, EQUAL_LOOK_US);
    if (key != HISTORY_NO_NAME && !r->repairs)
        order_repairs(r);
    for (uint64_t us = 0; us < EQUAL_LIMIT_US && key != HISTORY_NO_NAME; us += EQUAL_LOOK_US) {
        sim_run(r->sim, EQUAL_LOOK_US);
        key = unequal(r, &one, &other);
    }
    if (key == HISTORY_NO_NAME)
        return;
    struct bytes text = run_key(r, key);
    observe_violation(r->sim, "converged", text, 0, 0);
    run_violated(r, "converged",
                 "%llu ms after the last fault the replicas n%u and n%u hold different versions of %.*s",
                 (unsigned long long)(EQUAL_LIMIT_US / 1000), one, other, (int)text.len,
                 (const char *)text.data);
}

/* ---- what is dead is forgotten ---- */

#define LONG_TTL_MS UINT64_C(3600000)

/* Dead rows, or rows that will be. */
struct mortal {
    uint32_t rows, node; /* the last of them */
    struct bytes key;
    uint64_t horizon_hlc; /* A row that expires later outlives the run. */
};

static void note_mortal(struct bytes key, const struct row *row, void *arg)
{
    struct mortal *m = arg;
    if (!(row->flags & ROW_TOMBSTONE) && (!row->expires_hlc || row->expires_hlc > m->horizon_hlc))
        return;
    m->rows++;
    m->key = key;
}

static struct mortal mortal_rows(const struct run *r)
{
    struct mortal m = {.horizon_hlc = hlc_from_ms(SIM_WALL_MS + r->sim->now_us / 1000 + LONG_TTL_MS)};
    for (uint32_t i = 1; i <= r->nodes; i++) {
        uint32_t before = m.rows;
        if (is_member(r, i))
            sim_store_each(sim_store(r->sim, i), note_mortal, &m);
        if (m.rows != before)
            m.node = i;
    }
    return m;
}

/* Every short TTL has run out by now. Where nothing is compared, a home that
 * missed the end of a purge is not told. */
static void verify_purged(struct run *r)
{
    if (!r->purges || !r->repairs)
        return;
    struct mortal m = mortal_rows(r);
    for (uint64_t us = 0; us < PURGED_LIMIT_US && m.rows; us += EQUAL_LOOK_US) {
        sim_run(r->sim, EQUAL_LOOK_US);
        m = mortal_rows(r);
    }
    if (!m.rows)
        return;
    observe_violation(r->sim, "purged", m.key, m.node, 0);
    run_violated(r, "purged",
                 "%llu ms after the replicas became equal, %u tombstones or expired rows are left; n%u has "
                 "one of %.*s",
                 (unsigned long long)(PURGED_LIMIT_US / 1000), m.rows, m.node, (int)m.key.len,
                 (const char *)m.key.data);
}

/* ---- and all that can be read is read ---- */

static int read_key(struct run *r, uint32_t number, bool final, uint32_t homes)
{
    struct bytes key = workload_key(r->workload, number);
    char text[64];
    snprintf(text, sizeof text, "%.*s", (int)key.len, (const char *)key.data);
    struct workload_answer answer = {0};
    struct workload_ask ask = {
        .kind = HISTORY_GET, .key = text, .strict = true, .final = final, .r = (uint8_t)homes};
    workload_ask(r->workload, &ask, &answer);
    while (!answer.done)
        sim_run(r->sim, 1000);
    buf_deinit(&answer.value);
    return answer.status;
}

/* Before anything is compared: of as many homes as any strict get asks. What is answered is evidence. */
static void read_as_clients(struct run *r)
{
    for (uint32_t k = 0; k < workload_keys(r->workload); k++)
        (void)read_key(r, k, false, 0);
}

static void read_finally(struct run *r)
{
    for (uint32_t k = 0; k < workload_keys(r->workload) && !run_failed(r); k++) {
        struct bytes key = workload_key(r->workload, k);
        uint32_t nodes[PREFERENCE_MAX], homes;
        uint64_t epoch;
        int status;
        do { /* a change that was proposed before the network healed may be decided now */
            run_verify_ring(r);
            epoch = sim_ring(r->sim)->value.epoch;
            homes = homes_of(r, key, nodes);
            status = read_key(r, k, true, homes);
        } while (epoch != sim_ring(r->sim)->value.epoch && !run_failed(r));
        /* Fewer homes than can prove an absence: strict does not say "not found" then. */
        uint32_t all = sim_ring(r->sim)->homes, proof = all - all / 2;
        if (status != KV_OK && status != KV_E_NOT_FOUND && homes >= proof)
            run_violated(r, "converged", "a get of %.*s from all of its %u live replicas ended as %s",
                         (int)key.len, (const char *)key.data, homes, kv_error_word(status));
    }
}

static void verify_updated(struct run *r)
{
    uint64_t judged = 0;
    if (!(r->loads & LOAD_BIT(REGISTERS)) && !r->config->plan)
        return;
    workload_read_updated(r->workload);
    if (!sim_run_until(r->sim, is_drained, r, DRAIN_LIMIT_US))
        run_violated(r, "bounded", "a linearizable read has not ended");
    const char *wrong = workload_updated(r->workload, &judged);
    r->result->judged += judged;
    if (wrong)
        run_violated(r, "updated", "%s", wrong);
}

/* ---- and who follows was told of it ---- */

static bool is_followed(struct sim *s, void *run)
{
    uint64_t judged;
    char text[300];
    (void)s;
    return followed_equal(((const struct run *)run)->followed, &judged, text);
}

static void verify_followed(struct run *r)
{
    uint64_t judged = 0;
    char text[300];
    if (!r->followed)
        return;
    followed_tell(r->followed);
    (void)sim_run_until(r->sim, is_followed, r, FOLLOWED_LIMIT_US);
    if (followed_wrong(r->followed))
        run_violated(r, "followed", "%s", followed_wrong(r->followed));
    else if (!followed_equal(r->followed, &judged, text))
        run_violated(r, "followed", "%llu ms after the replicas became equal, %s",
                     (unsigned long long)(FOLLOWED_LIMIT_US / 1000), text);
    r->result->judged += judged;
}

void run_verify(struct run *r)
{
    sim_say(r->sim, 0, "all faults end");
    loads_end(r);
    faults_heal(r->faults);
    r->healed_us = r->sim->now_us;
    /* Whose store the others refuse finds out after its start, and comes back as a new member: so the ring
     * and its members are looked at twice. */
    static void (*const steps[])(struct run *) = {
        run_verify_survivors, run_verify_ring,   verify_drained,       verify_members,
        run_verify_ring,      verify_members,    verify_hints,         verify_mended,
        verify_placed,        read_as_clients,   verify_equal,         run_verify_healthy,
        run_read_mergeable,   run_verify_pruned, run_verify_collected, run_verify_sessions,
        run_verify_bank,      run_verify_paged,  run_verify_leases,    run_verify_locks,
        run_verify_prefixes,  verify_purged,     verify_followed,      read_finally,
        verify_updated,       run_verify_usable, verify_leftovers,     verify_stays,
        run_verify_history,   run_verify_scans};
    for (size_t i = 0; i < sizeof steps / sizeof steps[0] && !run_failed(r); i++)
        steps[i](r);
    run_verify_mergeable(r);
    run_verify_safety(r);
}
