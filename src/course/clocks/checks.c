/* The checks of the assignment "clocks". */
#include "course/clocks/clocks.h"

#include <inttypes.h>
#include <stdio.h>

#include "course/harness/check.h"
#include "course/harness/search.h"
#include "sim/scenarios/scenario_table.h"

#define AT(ms, counter) ((struct timestamp){ms, counter})
#define TIME            "(%" PRIu64 ", %u)"
#define TIME_OF(t)      (t).ms, (unsigned)(t).counter
#define TODAY_MS        UINT64_C(1700000000000)

static bool same_time(struct timestamp a, struct timestamp b)
{
    return a.ms == b.ms && a.counter == b.counter;
}

/* The student's timestamp_compare() may be wrong. */
static bool is_earlier(struct timestamp a, struct timestamp b)
{
    return a.ms < b.ms || (a.ms == b.ms && a.counter < b.counter);
}

/* ---- the clock ---- */

/* An unfinished function returns {0, 0}, which is no reading of a clock. */
static const char *unsafe_reading(struct timestamp reading, bool too_early)
{
    return too_early && !same_time(reading, AT(0, 0)) ? "monotonic clocks" : NULL;
}

static bool receive_is_written(void)
{
    struct timestamp behind = AT(100, 0), ahead = AT(300, 0);
    hybrid_receive(&behind, AT(200, 0));
    hybrid_receive(&ahead, AT(200, 0));
    return !same_time(behind, AT(100, 0)) || !same_time(ahead, AT(300, 0));
}

static void expect_earlier(struct timestamp a, struct timestamp b)
{
    int less = timestamp_compare(a, b), greater = timestamp_compare(b, a), equal = timestamp_compare(a, a);
    CHECK(less < 0, "timestamp_compare(" TIME ", " TIME "): expected a negative number, got %d", TIME_OF(a),
          TIME_OF(b), less);
    CHECK(greater > 0, "timestamp_compare(" TIME ", " TIME "): expected a positive number, got %d",
          TIME_OF(b), TIME_OF(a), greater);
    CHECK(equal == 0, "timestamp_compare(" TIME ", " TIME "): expected 0, got %d", TIME_OF(a), TIME_OF(a),
          equal);
}

static void order(void)
{
    expect_earlier(AT(100, 0), AT(101, 0));
    expect_earlier(AT(100, 1), AT(100, 2));
    expect_earlier(AT(100, 65535), AT(101, 0));
    expect_earlier(AT(100, 0), AT(100, 65535));
    expect_earlier(AT(0, 0), AT(UINT64_C(1) << 32, 0));
    expect_earlier(AT(0, 0), AT(TODAY_MS, 0));
}

static void expect_now(struct timestamp clock, uint64_t physical_ms, struct timestamp expected)
{
    struct timestamp actual = hybrid_now(clock, physical_ms);
    CHECK_SAFETY(same_time(actual, expected), unsafe_reading(actual, is_earlier(actual, clock)),
                 "hybrid_now with the clock " TIME " at the physical time %" PRIu64 ": expected " TIME
                 ", got " TIME,
                 TIME_OF(clock), physical_ms, TIME_OF(expected), TIME_OF(actual));
}

static void current_time(void)
{
    expect_now(AT(100, 7), 105, AT(105, 0));
    expect_now(AT(100, 7), 100, AT(100, 7));
    expect_now(AT(100, 7), 90, AT(100, 7));
}

static void expect_tick(struct timestamp before, uint64_t physical_ms, struct timestamp expected)
{
    struct timestamp clock = before, actual = hybrid_tick(&clock, physical_ms);
    CHECK_SAFETY(same_time(actual, expected), unsafe_reading(actual, !is_earlier(before, actual)),
                 "hybrid_tick with the clock " TIME " at the physical time %" PRIu64 ": expected " TIME
                 ", got " TIME,
                 TIME_OF(before), physical_ms, TIME_OF(expected), TIME_OF(actual));
    if (is_earlier(clock, expected)) /* The next tick can repeat the timestamp. */
        check_unsafe("monotonic clocks");
    CHECK_HINTED(same_time(clock, expected), "Store the new timestamp in the clock before you return it.",
                 "hybrid_tick returned " TIME ": expected the same in the clock, got " TIME,
                 TIME_OF(expected), TIME_OF(clock));
}

static void time_advances(void)
{
    expect_tick(AT(0, 0), 100, AT(100, 0));
    expect_tick(AT(100, 7), 101, AT(101, 0));
    expect_tick(AT(100, 65535), TODAY_MS, AT(TODAY_MS, 0));
}

static void time_stands_or_jumps_back(void)
{
    expect_tick(AT(100, 0), 100, AT(100, 1));
    expect_tick(AT(100, 7), 100, AT(100, 8));
    expect_tick(AT(100, 7), 40, AT(100, 8));
}

static void counter_overflow(void)
{
    expect_tick(AT(100, 65534), 100, AT(100, 65535));
    expect_tick(AT(100, 65535), 100, AT(101, 0));
    expect_tick(AT(100, 65535), 40, AT(101, 0));
}

static void expect_receive(struct timestamp before, struct timestamp received, struct timestamp expected)
{
    struct timestamp clock = before;
    hybrid_receive(&clock, received);
    CHECK_SAFETY(same_time(clock, expected),
                 is_earlier(clock, expected) && receive_is_written() ? "causality" : NULL,
                 "hybrid_receive of " TIME " with the clock " TIME ": expected the clock " TIME ", got " TIME,
                 TIME_OF(received), TIME_OF(before), TIME_OF(expected), TIME_OF(clock));
}

static void receive(void)
{
    expect_receive(AT(100, 2), AT(105, 3), AT(105, 3));
    expect_receive(AT(100, 9), AT(105, 3), AT(105, 3));
    expect_receive(AT(100, 2), AT(100, 5), AT(100, 5));
    expect_receive(AT(100, 5), AT(100, 2), AT(100, 5));
    expect_receive(AT(100, 5), AT(100, 5), AT(100, 5));
    expect_receive(AT(100, 2), AT(90, 8), AT(100, 2));
}

static const char *truth(bool value)
{
    return value ? "true" : "false";
}

static void expect_accepts(struct timestamp clock, uint64_t physical_ms, struct timestamp received,
                           bool expected)
{
    CHECK(hybrid_accepts(clock, physical_ms, received) == expected,
          "hybrid_accepts for " TIME " with the clock " TIME " at the physical time %" PRIu64
          ": expected %s, got %s",
          TIME_OF(received), TIME_OF(clock), physical_ms, truth(expected), truth(!expected));
}

static void maximum_offset(void)
{
    expect_accepts(AT(1000, 0), 2000, AT(2100, 0), true);
    expect_accepts(AT(1000, 0), 2000, AT(2500, 9), true);
    expect_accepts(AT(1000, 0), 2000, AT(2501, 0), false);
    expect_accepts(AT(1000, 0), 2000, AT(TODAY_MS, 0), false);
    expect_accepts(AT(1000, 0), 2000, AT(1200, 0), true);
    expect_accepts(AT(1000, 0), 2000, AT(5, 0), true);
}

static void clock_is_ahead(void)
{
    expect_accepts(AT(9000, 4), 2000, AT(8000, 0), true);
    expect_accepts(AT(9000, 4), 2000, AT(9001, 7), true);
    expect_accepts(AT(9000, 4), 2000, AT(9002, 0), false);
}

/* ---- last write wins ---- */

struct text {
    char chars[128];
};

static struct text describe(struct lww_record r)
{
    struct text t;
    char expiry[64] = "";
    if (!same_time(r.expires, AT(0, 0)))
        snprintf(expiry, sizeof expiry, " that expires at " TIME, TIME_OF(r.expires));
    snprintf(t.chars, sizeof t.chars, "the %s " TIME " of writer %" PRIu64 "%s",
             r.deleted ? "tombstone" : "write", TIME_OF(r.written), r.writer, expiry);
    return t;
}

static struct lww_record value(struct timestamp written, uint64_t writer)
{
    return (struct lww_record){.written = written, .writer = writer};
}

static struct lww_record tombstone(struct timestamp written, uint64_t writer)
{
    return (struct lww_record){.written = written, .writer = writer, .deleted = true};
}

static struct lww_record expiring(struct timestamp written, struct timestamp expires)
{
    return (struct lww_record){.written = written, .writer = 1, .expires = expires};
}

static bool loses_to(struct lww_record a, struct lww_record b)
{
    return same_time(a.written, b.written) ? a.writer < b.writer : is_earlier(a.written, b.written);
}

static void expect_merge(struct lww_record stored, struct lww_record incoming, struct lww_record expected)
{
    struct lww_record actual = lww_merge(stored, incoming);
    bool loses_the_winner = !same_time(actual.written, AT(0, 0)) && loses_to(actual, expected);
    CHECK_SAFETY(same_time(actual.written, expected.written) && actual.writer == expected.writer &&
                     actual.deleted == expected.deleted && same_time(actual.expires, expected.expires),
                 loses_the_winner ? "last write wins" : NULL,
                 "lww_merge when %s is stored and %s arrives: expected %s, got %s", describe(stored).chars,
                 describe(incoming).chars, describe(expected).chars, describe(actual).chars);
}

static void expect_winner(struct lww_record winner, struct lww_record loser)
{
    expect_merge(loser, winner, winner);
    expect_merge(winner, loser, winner);
    expect_merge(winner, winner, winner);
}

static void last_write_wins(void)
{
    expect_winner(value(AT(200, 0), 1), value(AT(100, 5), 2));
    expect_winner(value(AT(100, 6), 1), value(AT(100, 5), 2));
}

static void concurrent_writes(void)
{
    expect_winner(value(AT(100, 5), 2), value(AT(100, 5), 1));
    expect_winner(value(AT(100, 5), UINT64_C(1) << 63), value(AT(100, 5), 1));
}

static void tombstones(void)
{
    expect_winner(tombstone(AT(200, 0), 1), value(AT(100, 0), 2));
    expect_winner(value(AT(300, 0), 1), tombstone(AT(200, 0), 2));
    expect_winner(value(AT(200, 0), 2), tombstone(AT(200, 0), 1));
    expect_winner(expiring(AT(200, 0), AT(201, 0)), value(AT(100, 0), 2));
    expect_winner(value(AT(200, 0), 2), expiring(AT(100, 0), AT(900, 0)));
}

static void expect_visible(struct lww_record record, struct timestamp now, bool expected)
{
    CHECK_SAFETY(lww_visible(record, now) == expected, record.deleted ? "durability" : NULL,
                 "lww_visible for %s, at the time " TIME ": expected %s, got %s", describe(record).chars,
                 TIME_OF(now), truth(expected), truth(!expected));
}

static void visibility(void)
{
    expect_visible(value(AT(100, 0), 1), AT(500, 0), true);
    expect_visible(value(AT(100, 0), 1), AT(90, 0), true);
    expect_visible(tombstone(AT(100, 0), 1), AT(500, 0), false);
    expect_visible(expiring(AT(100, 0), AT(300, 0)), AT(299, 9), true);
    expect_visible(expiring(AT(100, 0), AT(300, 2)), AT(300, 1), true);
    expect_visible(expiring(AT(100, 0), AT(300, 2)), AT(300, 2), false);
    expect_visible(expiring(AT(100, 0), AT(300, 2)), AT(500, 0), false);
}

#define ARRIVALS_MAX 8u

/* Simulated clients hardly ever have equal timestamps, whereas these writes often have. */
static void generate_writes(struct prng *prng, struct example *example, void *out)
{
    for (struct lww_record *record = out; example->count < ARRIVALS_MAX; example->count++, record++) {
        uint64_t time = prng_below(prng, 4), writer = prng_below(prng, 9) * ARRIVALS_MAX + example->count + 1;
        *record = value(AT(100 + time / 2, (uint16_t)(time % 2)), writer);
        record->deleted = prng_below(prng, 3) == 0;
    }
}

static void play_writes(const struct example *example)
{
    const struct lww_record *writes = example->moves, *stored = writes;
    for (const struct lww_record *next = writes + 1; next < writes + example->count; next++) {
        const struct lww_record *winner = loses_to(*stored, *next) ? next : stored;
        expect_merge(*stored, *next, *winner);
        stored = winner;
    }
}

static void random_arrivals(void)
{
    check_search(
        &(struct search){100, ARRIVALS_MAX, sizeof(struct lww_record), generate_writes, play_writes});
}

/* ---- simulations ---- */

/* While a function is as in start.c, the store seems to lose writes. */
bool assignment_answers_for_safety(void)
{
    struct timestamp now = AT(100, 0);
    struct lww_record record = value(now, 1);
    return receive_is_written() && hybrid_now(now, now.ms).ms && hybrid_accepts(now, now.ms, now) &&
           lww_merge(record, record).writer && lww_visible(record, now);
}

/* Two writers use the same timestamp, and the replicas receive the two writes in either order. */
static void two_writers_tie(struct run *r)
{
    struct sim *s = sim_of(r);
    uint32_t client = sim_client(s);
    uint64_t hlc = sim_wait(s, sim_put(s, client, 1, "start", "value", &(struct sim_options){0}))->stamp.hlc;
    const struct sim_options low = {.w = 3, .stamp = {hlc, 1}}, high = {.w = 3, .stamp = {hlc, 2}};
    sim_wait(s, sim_put(s, client, 1, "rising", "writer 1", &low));
    sim_wait(s, sim_put(s, client, 2, "rising", "writer 2", &high));
    sim_wait(s, sim_put(s, client, 2, "falling", "writer 2", &high));
    sim_wait(s, sim_put(s, client, 1, "falling", "writer 1", &low));
    for (uint32_t node = 1; node <= 3; node++) {
        const struct row *rising = sim_store_row(sim_store(s, node), bytes_str("rising"));
        const struct row *falling = sim_store_row(sim_store(s, node), bytes_str("falling"));
        expect(r, rising && rising->stamp.origin == 2,
               "a replica keeps the write of writer 2 if it arrives last");
        expect(r, falling && falling->stamp.origin == 2,
               "a replica keeps the write of writer 2 if it arrives first");
    }
}
static const struct scenario tie = {"tie", "two writers use the same timestamp", 3, two_writers_tie};

/* The example of the handout. Alice's counter is full, so Bob's next timestamp also needs the carry. */
static void bob_overwrites_alice(struct run *r)
{
    struct sim *s = sim_of(r);
    uint32_t alice = sim_named_client(s, "Alice"), bob = sim_named_client(s, "Bob");
    uint64_t now = sim_wait(s, sim_put(s, alice, 1, "start", "value", NULL))->stamp.hlc;
    const struct sim_options ahead = {.w = 3, .stamp = {hlc_from_ms(hlc_to_ms(now) + 200) + UINT16_MAX, 1}};
    expect(r, sim_wait(s, sim_put(s, alice, 1, "key", "Alice", &ahead))->status == KV_OK,
           "the nodes accept Alice's write, whose timestamp is 200 ms ahead");
    sim_wait(s, sim_get(s, bob, 2, "key", NULL));
    sim_wait(s, sim_put(s, bob, 2, "key", "Bob", &(struct sim_options){.w = 3}));
    const struct sim_reply *read = sim_wait(s, sim_get(s, alice, 3, "key", NULL));
    expect(r, read->status == KV_OK && bytes_eq(buf_bytes(&read->value), bytes_str("Bob")),
           "Bob's write wins, because he read Alice's value before he wrote");
}
static const struct scenario causality = {
    "causality", "Bob overwrites a value that he has read from a faster clock", 3, bob_overwrites_alice};

static void write_delete_write(struct run *r)
{
    expect_put(r, "key", "one", true);
    expect(r, del(r, "key", true) == KV_OK, "the delete succeeds");
    expect_absent(r, "key");
    expect_put(r, "key", "two", true);
    expect_value(r, "key", "two", true);
    expect(r, put_for(r, "key", "three", 2000) == KV_OK, "the put with a TTL of 2 s succeeds");
    expect_value(r, "key", "three", true);
    rest(r, 3000);
    expect_absent(r, "key");
}
static const struct scenario life_cycle = {"life_cycle", "a key is deleted, written again, and expires", 5,
                                           write_delete_write};

static void wrong_clocks(void)
{
    check_simulate((struct run_config){.classes = FAULT_BIT(OFFSET) | FAULT_BIT(DRIFT) | FAULT_BIT(JUMP) |
                                                  FAULT_BIT(CRASH) | FAULT_BIT(PARTITION) |
                                                  FAULT_BIT(DELAY)});
}

#define BUDGET_PUTS 50
static uint64_t messages_used;

/* Sender 0 stands for the clients, which send most requests directly to the replicas. */
static uint64_t messages(struct run *r)
{
    uint64_t sum = 0;
    for (uint32_t sender = 0; sender <= 5; sender++)
        sum += sim_usage(sim_of(r), sender).messages;
    return sum;
}

static void measure_puts(struct run *r)
{
    shift_clock(r, 1, 200);
    shift_clock(r, 2, -200);
    uint64_t before = messages(r);
    for (int i = 0; i < BUDGET_PUTS; i++) {
        expect_put(r, "key", i % 2 ? "odd" : "even", true);
        expect_value(r, "key", i % 2 ? "odd" : "even", true);
    }
    messages_used = messages(r) - before;
}
static const struct scenario skewed_puts = {
    "skewed_puts", "a client writes and reads while the clocks differ", 5, measure_puts};

/* A put and a get need three rounds together, and a round has at most three requests and three replies. */
static void messages_per_put(void)
{
    check_simulate((struct run_config){.scenario = &skewed_puts});
    check_budget("messages for 50 strict puts and 50 strict gets", messages_used, 18 * BUDGET_PUTS);
}

#define TIE_HINT "Equal timestamps need a tie-break that all replicas agree on: the greater writer id wins."

const struct check assignment_checks[] = {
    {STAGE_UNIT, "order",
     "Compare ms first, then the counter. In C, the difference of two times does not fit an int.",
     .run = order, .milestone = 1},
    {STAGE_UNIT, "current_time", "The current time is the later of the clock and (physical_ms, 0).",
     .run = current_time, .milestone = 2},
    {STAGE_UNIT, "time_advances",
     "When the physical time has passed the clock, take it and reset the counter.", .run = time_advances,
     .milestone = 2},
    {STAGE_UNIT, "time_jumps_back",
     "When the physical time is not ahead of the clock, keep ms and increment the counter.",
     .run = time_stands_or_jumps_back},
    {STAGE_UNIT, "counter_overflow",
     "The counter has 16 bits. When it is full, carry into the next millisecond.", .run = counter_overflow},
    {STAGE_UNIT, "receive",
     "Keep the later of the two timestamps, as a whole. A clock never goes back, and receiving does not "
     "tick.",
     .run = receive, .milestone = 3},
    {STAGE_UNIT, "maximum_offset",
     "Accept timestamps up to MAX_OFFSET_MS in the future, and all from the past. In C, an unsigned "
     "subtraction wraps around for one from the past.",
     .run = maximum_offset, .milestone = 3},
    {STAGE_UNIT, "clock_is_ahead", "Also accept a timestamp that is at most 1 ms ahead of your own clock.",
     .run = clock_is_ahead},
    {STAGE_UNIT, "last_write_wins", "The timestamps decide, not the order of arrival.",
     .run = last_write_wins, .milestone = 4},
    {STAGE_UNIT, "concurrent_writes", TIE_HINT, .run = concurrent_writes},
    {STAGE_UNIT, "tombstones",
     "A tombstone or an expiring record merges like any other write: only versions count.",
     .run = tombstones},
    {STAGE_UNIT, "visibility",
     "Only a delete or an expiry hides a record. (0, 0) means no expiry, and at its expiry time a record is "
     "gone.",
     .run = visibility, .milestone = 4},
    {STAGE_SCENARIOS, "life_cycle",
     "Each write must win against the previous one, whether or not that is a delete.",
     .scenario = &life_cycle},
    {STAGE_SCENARIOS, "causality",
     "A tick after a receive must return a later timestamp than the received one.", .scenario = &causality},
    {STAGE_SCENARIOS, "tie", TIE_HINT, .scenario = &tie},
    {STAGE_SCENARIOS, "deleted_while_down",
     "A tombstone must win against the old value of a replica that returns.",
     .scenario = &scenario_deleted_while_away},
    {STAGE_SCENARIOS, "clock_runs_ahead",
     "When a fast physical clock is corrected, the current time must not go back with it.",
     .scenario = &scenario_clock_runs_ahead, .seeds = 3},
    {STAGE_SCENARIOS, "clock_jumps_back",
     "A restarted node receives its saved time. No received timestamp may take the clock back.",
     .scenario = &scenario_clock_jumps_back},
    {STAGE_SEEDS, "random_arrivals", "Only versions count. " TIE_HINT, .run = random_arrivals, .seeds = 3},
    {STAGE_SEEDS, "wrong_clocks",
     "A clock must keep up with the timestamps that it receives, and all replicas must pick the same winner.",
     .run = wrong_clocks, .seeds = 20},
    {STAGE_BUDGET, "messages_per_put",
     "Refused timestamps cause retries, and replicas that disagree cause read repair.",
     .run = messages_per_put},
    {0},
};
