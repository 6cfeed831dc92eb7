/* Scenarios in which a replica loses what it knew about a key: through a restart, a full table or a change of the ring. */
#include <stdio.h>

#include "sim/scenarios/scenario_table.h"
#include "sim/scenarios/writer.h"
#include "sim/world/look.h"

#define FLOOD_KEYS (16 * SCENARIO_TABLE_MAX)
#define SETTLE_MS  15000u /* Connections break or return within this time, and floors are recorded. */
#define AHEAD_MS   30000u

static const struct kv_update INCREMENT = {.what = KV_ADD, .number = 1};
static const struct kv_update TOUCH = {.what = KV_EXPIRE};
static const struct sim_options STRICT = {.strict = true};

/* The key is "k". */
struct stage {
    struct run *run;
    struct sim *sim;
    uint32_t client, homes[PREFERENCE_MAX];
};

static struct stage stage_of(struct run *r)
{
    struct stage t = {r, sim_of(r), sim_client(sim_of(r)), {0}};
    rest(r, 3000);
    places_of(r, "k", t.homes);
    return t;
}

static struct sim_call *append(const struct stage *t, uint32_t node, const char *key, const char *tail)
{
    return sim_append(t->sim, t->client, node, key, tail, NULL);
}

static bool succeeds(const struct stage *t, struct sim_call *call)
{
    return sim_wait(t->sim, call)->status == KV_OK;
}

static bool shows(const struct stage *t, uint32_t node, const char *part)
{
    const struct sim_reply *seen = sim_wait(t->sim, sim_get(t->sim, t->client, node, "k", &STRICT));
    return seen->status == KV_OK && strstr((const char *)seen->value.data, part);
}

/* Fills the tables of the other keys' replicas with rounds, and with puts that the reservations of those rounds reject. */
static void flood(const struct stage *t, uint32_t node)
{
    char key[16];
    for (uint32_t i = 0; i < FLOOD_KEYS; i++) {
        (void)snprintf(key, sizeof key, "other-%u", i);
        (void)succeeds(t, append(t, node, key, "."));
        (void)succeeds(t, sim_put(t->sim, t->client, node, key, "v", NULL));
    }
}

/* ---- Lone accepts ---- */

static void vanish(const struct stage *t, uint32_t node)
{
    rest(t->run, 200);
    power_cut(t->run, node);
    rest(t->run, SETTLE_MS);
    heal(t->run);
}

/* The third replica promises, and the accept reaches only the proposer's own disk. */
static void append_alone(const struct stage *t, uint32_t node, const char *tail)
{
    struct sim_link *promise = link_of(t->run, t->homes[2], node);
    promise->delay_min_us = promise->delay_max_us = 100000;
    (void)append(t, node, "k", tail);
    rest(t->run, 50);
    split(t->run, 1u << node | 1u);
    promise->cut = false;
    vanish(t, node);
}

/* The first replica has "one", which is a put with an odd seed. The second replica has the rival "two" under a higher ballot,
 * and is down. */
static void strand_rivals(const struct stage *t)
{
    struct run *r = t->run;
    expect(r, succeeds(t, append(t, t->homes[0], "k", ".")), "the key is created");
    vanish(t, t->homes[1]);
    if (seed_of(r) % 2) {
        split(r, 1u << t->homes[0] | 1u);
        (void)sim_put(t->sim, t->client, t->homes[0], "k", "one", &(struct sim_options){.w = 1});
        vanish(t, t->homes[0]);
    } else {
        append_alone(t, t->homes[0], "one");
    }
    start(r, t->homes[1]);
    rest(r, SETTLE_MS);
    append_alone(t, t->homes[1], "two");
}

static void expect_read_to_last(const struct stage *t, uint32_t reader)
{
    rest(t->run, ROW_AGE_MAX_MS + SETTLE_MS);
    expect(t->run, shows(t, reader, "one"), "a strict read returns the first write");
    start(t->run, t->homes[1]);
    rest(t->run, ROW_AGE_MAX_MS);
    expect(t->run, shows(t, t->homes[1], "one"), "the rival write does not undo what was read");
}

/* Anti-entropy could also send the row back to the first replica, which would then doubt it too and hide a fault. */
static void repair_by_a_read(const struct stage *t)
{
    cut(t->run, t->homes[0], t->homes[2]);
    start(t->run, t->homes[0]);
    rest(t->run, SETTLE_MS);
    expect(t->run, succeeds(t, sim_get(t->sim, t->client, t->homes[3], "k", &(struct sim_options){.r = 3})),
           "a plain read copies the first write");
    rest(t->run, 10);
    heal(t->run);
}

static void lone_accepts(struct run *r)
{
    enum {
        LOSES_PROMISE,
        LOSES_REJECTION,
        CRASHES,
        STOPS,
        CRASHES_LATER,
        KINDS
    } kind = seed_of(r) / 2 % KINDS;
    struct stage t = stage_of(r);
    uint32_t promiser = t.homes[2];
    strand_rivals(&t);
    rest(r, ROW_AGE_MAX_MS);
    for (uint32_t i = 0; kind == LOSES_PROMISE && i < FLOOD_KEYS; i++)
        (void)succeeds(&t, append(&t, promiser, (char[]){'o', (char)('0' + i), 0}, "."));
    repair_by_a_read(&t);
    rest(r, kind == CRASHES_LATER ? SETTLE_MS : 10);
    if (kind == LOSES_REJECTION)
        flood(&t, promiser);
    if (kind >= CRASHES) {
        (kind == STOPS ? stop : power_cut)(r, promiser);
        start(r, promiser);
    }
    expect_read_to_last(&t, t.homes[0]);
}
SCENARIO(lone_accepts, 5,
         "two writes end on one replica each, and the third replica restarts or fills its tables");

static bool has_refused_write(struct sim *s, void *arg)
{
    (void)arg;
    return sim_tally(s)->counts[TALLY_DISK_FULL] > 0;
}

static void floors_are_refused(struct run *r)
{
    struct stage t = stage_of(r);
    uint32_t promiser = t.homes[2];
    strand_rivals(&t);
    rest(r, ROW_AGE_MAX_MS);
    cut(r, t.homes[0], promiser);
    start(r, t.homes[0]);
    rest(r, SETTLE_MS);
    fill_disk(r, promiser, true);
    (void)sim_get(t.sim, t.client, t.homes[3], "k", &(struct sim_options){.r = 3});
    expect(r, sim_run_until(t.sim, has_refused_write, NULL, TIMEOUT_MAX_US), "the disk refuses one write");
    fill_disk(r, promiser, false);
    rest(r, 10);
    power_cut(r, promiser);
    heal(r);
    start(r, promiser);
    expect_read_to_last(&t, t.homes[0]);
}
SCENARIO(floors_are_refused, 5,
         "a disk is full only for the record of the floors, and the replica then crashes");

static void lone_accept_is_evicted(struct run *r)
{
    struct stage t = stage_of(r);
    uint32_t now[PREFERENCE_MAX];
    strand_rivals(&t);
    rest(r, ROW_AGE_MAX_MS);
    repair_by_a_read(&t);
    expect_aside(r, t.homes[1], 300000);
    places_of(r, "k", now);
    uint32_t successor = now[0] + now[1] + now[2] - t.homes[0] - t.homes[2];
    cut(r, successor, t.homes[2]);
    expect_read_to_last(&t, successor);
}
SCENARIO(lone_accept_is_evicted, 5,
         "two writes end on one replica each, and the second replica is evicted and returns");

/* ---- Ring changes ---- */

/* Makes the node's ballots run ahead of every clock, as a stored row from the future would. Returns a lower bound on them. */
static uint64_t advance_ballots(const struct stage *t, uint32_t node)
{
    uint64_t hlc = hlc_add_ms(sim_look_hlc(sim_node(t->sim, node)), AHEAD_MS);
    sim_advance_ballots(sim_node(t->sim, node), hlc);
    return hlc;
}

/* With an odd seed the promise precedes the move, and with an even seed it is given during the move. */
static void promise_outlasts_a_move(struct run *r)
{
    struct stage t = stage_of(r);
    struct writer w = {.kv = sim_kv_create(t.sim)};
    uint32_t unaware = t.homes[0], proposer = t.homes[1], leaver = t.homes[2];
    cut(r, unaware, proposer);
    rest(r, SETTLE_MS);
    if (seed_of(r) % 2 == 0) {
        slow_disk(r, leaver, 200);
        leave(r, leaver);
        expect_phase(r, RING_PENDING, SETTLE_MS);
    }
    uint64_t promised_hlc = advance_ballots(&t, proposer);
    expect(r, writer_update(r, &w, proposer, TOUCH) == KV_E_NOT_FOUND, "two replicas promise a high ballot");
    slow_disk(r, leaver, 0);
    heal(r);
    if (seed_of(r) % 2)
        leave(r, leaver);
    expect_members(r, 4, SETTLE_MS);
    const struct sim_reply *early = sim_wait(t.sim, append(&t, unaware, "k", "1"));
    const struct row *row = sim_store_row(sim_store(t.sim, unaware), bytes_str("k"));
    expect(r, early->status != KV_OK || row->stamp.hlc > promised_hlc,
           "no lower ballot is decided after the move");
    rest(r, AHEAD_MS);
    expect(r, succeeds(&t, append(&t, unaware, "k", "2")), "a higher ballot is decided");
    sim_kv_destroy(w.kv);
}
SCENARIO(promise_outlasts_a_move, 5,
         "a replica leaves after it has promised a ballot that is ahead of all clocks");

/* Reads every key through every node. Returns the rounds and the requests for rewrites that this has caused. */
static uint64_t cost_of_reads(const struct stage *t, bool strict, const struct stamp *versions)
{
    char key[16];
    uint64_t cost = 0;
    for (uint32_t node = 1; node <= 6; node++)
        cost -= sim_look_rounds(sim_node(t->sim, node)) + sim_look_rewrites(sim_node(t->sim, node));
    for (uint32_t i = 0; i < 6 * FLOOD_KEYS; i++) {
        (void)snprintf(key, sizeof key, "other-%u", i % FLOOD_KEYS);
        const struct sim_reply *seen =
            sim_wait(t->sim, sim_get(t->sim, t->client, 1 + i / FLOOD_KEYS, key, strict ? &STRICT : NULL));
        expect(t->run, seen->status == KV_OK && stamp_cmp(seen->stamp, versions[i % FLOOD_KEYS]) == 0,
               "a read returns the original version");
    }
    rest(t->run, 3000);
    for (uint32_t node = 1; node <= 6; node++)
        cost += sim_look_rounds(sim_node(t->sim, node)) + sim_look_rewrites(sim_node(t->sim, node));
    return cost;
}

static void reads_after_a_join(struct run *r)
{
    struct stage t = stage_of(r);
    struct stamp versions[FLOOD_KEYS];
    char key[16];
    for (uint32_t i = 0; i < FLOOD_KEYS; i++) {
        (void)snprintf(key, sizeof key, "other-%u", i);
        versions[i] = sim_wait(t.sim, sim_put(t.sim, t.client, 1, key, "v", NULL))->stamp;
    }
    (void)join(r);
    expect_members(r, 6, 60000);
    rest(r, SETTLE_MS);
    expect(r, cost_of_reads(&t, false, versions) == 0, "plain reads cause no round");
    expect(r, cost_of_reads(&t, true, versions) > 0, "strict reads have the moved rows rewritten");
    (void)cost_of_reads(&t, true, versions); /* Two keys may share a slot of the rate limit. */
    (void)cost_of_reads(&t, true, versions);
    expect(r, cost_of_reads(&t, true, versions) == 0, "later strict reads cause no round");
}
SCENARIO(reads_after_a_join, 5,
         "the floors of a join cost plain reads nothing, and strict reads one rewrite");

/* ---- Full tables ---- */

static void promise_table_fills(struct run *r)
{
    struct stage t = stage_of(r);
    struct writer w = {.kv = sim_kv_create(t.sim)};
    for (uint32_t i = 0; i < FLOOD_KEYS; i++) {
        writer_submit(&w, 1, 0,
                      (struct client_order){.op = CLIENT_UPDATE,
                                            .key = bytes_of(&(char){(char)('!' + i)}, 1),
                                            .update = &TOUCH});
        expect(r, writer_await(r, &w) == KV_E_NOT_FOUND, "a round finds no key, and writes nothing");
    }
    expect(r, succeeds(&t, append(&t, 1, "k", "1")), "a conditional write of another key succeeds");
    sim_kv_destroy(w.kv);
}
SCENARIO(promise_table_fills, 3, "more rounds write nothing than the table of promises can hold");

static void expect_applied_once(const struct stage *t, struct sim_call *first)
{
    const struct sim_options retry = {.same = first, .again = true};
    (void)succeeds(t, sim_append(t->sim, t->client, t->homes[1], "k", "one", &retry));
    expect(t->run, shows(t, t->homes[1], "one.") && !shows(t, t->homes[1], ".one"),
           "a retry is not applied again");
}

static void deed_table_fills(struct run *r)
{
    struct stage t = stage_of(r);
    struct sim_call *first = append(&t, t.homes[0], "k", "one");
    expect(r, succeeds(&t, first), "an append succeeds");
    for (uint32_t i = 0; i < 2 * SCENARIO_TABLE_MAX; i++)
        expect(r, succeeds(&t, append(&t, t.homes[0], "k", ".")), "a later append succeeds");
    expect_applied_once(&t, first);
}
SCENARIO(deed_table_fills, 3, "a conditional write is retried after it has left the deduplication table");

static void accept_without_memory(struct run *r)
{
    struct stage t = stage_of(r);
    size_t *limit_bytes = &t.sim->out.arena.limit_bytes, usual_bytes = *limit_bytes;
    *limit_bytes = DEEDS_MAX * sizeof(struct deed) - 1;
    struct sim_call *first = append(&t, t.homes[0], "k", "one");
    rest(r, 20);
    *limit_bytes = usual_bytes;
    expect(r, succeeds(&t, first) && succeeds(&t, append(&t, t.homes[0], "k", ".")), "two appends succeed");
    expect_applied_once(&t, first);
}
SCENARIO(accept_without_memory, 3, "a proposer has no memory for the list of requests in its accept");

static void verdict_table_fills(struct run *r)
{
    struct stage t = stage_of(r);
    struct writer w = {.kv = sim_kv_create(t.sim)};
    char key[16];
    writer_connect(r, &w, t.homes[4]);
    say(r, "a put is chosen, read and replaced, but its answer is lost");
    cut_one_way(r, t.homes[4], 0);
    writer_begin_put(&w, t.homes[4], "k", "1");
    rest(r, 200);
    expect(r, is_read_as(r, t.homes[0], KV_STRICT, "k", "1"), "the put is read");
    expect_put(r, "k", "2", true);
    for (uint32_t i = 0; i < FLOOD_KEYS; i++) {
        (void)snprintf(key, sizeof key, "other-%u", i);
        expect_put(r, key, "v", true);
    }
    rest(r, SETTLE_MS);
    heal(r);
    (void)writer_await(r, &w);
    expect_value(r, "k", "2", true);
    sim_kv_destroy(w.kv);
}
SCENARIO(verdict_table_fills, 5,
         "a put that was chosen and replaced is offered again after its verdicts have left their table");

/* ---- Restarts ---- */

/* The first round lets the durable bound on the promises run out before the proposer's one-round path does. That path lasts
 * for four round trips, so one replica is far away. */
static void put_after_restarts(struct run *r)
{
    struct stage t = stage_of(r);
    struct writer w = {.kv = sim_kv_create(t.sim)};
    slow_link(r, t.homes[2], t.homes[0], 380);
    rest(r, 20000);
    expect(r, succeeds(&t, append(&t, t.homes[0], "other", ".")), "the replicas give a promise");
    rest(r, 900);
    expect(r, writer_update(r, &w, t.homes[0], INCREMENT) == KV_OK, "the first replica increments the key");
    rest(r, 10);
    for (uint32_t i = 1; i < 3; i++) {
        crash(r, t.homes[i]);
        start(r, t.homes[i]);
    }
    rest(r, 1300);
    say(r, "a put misses that replica, which could skip its next prepare");
    cut_one_way(r, t.homes[1], t.homes[0]);
    writer_begin_put(&w, t.homes[1], "k", "100");
    expect(r, writer_await(r, &w) == KV_OK && !w.unordered, "the put is ordered");
    bool is_incremented = writer_update(r, &w, t.homes[0], INCREMENT) == KV_OK;
    heal(r);
    expect(r, !is_incremented || shows(&t, t.homes[0], "101"), "a later increment follows the put");
    sim_kv_destroy(w.kv);
}
SCENARIO(put_after_restarts, 3, "two replicas restart while a proposer still relies on their reservations");
