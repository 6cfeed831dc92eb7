/* The unit cases of "quorum". Each is a script of events, with the outcome that must follow each event. */
#include "course/quorum/checks.h"

#include "course/harness/check.h"
#include "course/harness/steps.h"
#include "course/quorum/checks_play.h"

static void acknowledge(struct play *p, uint32_t i, enum quorum_outcome expected)
{
    deliver_write(p, i);
    decide(p, expected);
}

static void reply(struct play *p, uint32_t i, struct version version, enum quorum_outcome expected)
{
    deliver_read(p, i, version);
    decide(p, expected);
}

static void lose_replica(struct play *p, uint32_t i, enum quorum_outcome expected)
{
    set_replica_status(p, i, REPLICA_DOWN);
    decide(p, expected);
}

/* ---- Writes */

void write_waits_for_quorum(void)
{
    for (uint32_t quorum = 1; quorum <= 3; quorum++) {
        struct play p = prepare_request(OPERATION_WRITE, 3, quorum);
        decide(&p, QUORUM_WAIT);
        expect_in_flight(&p, 0, SEND_WRITE);
        for (uint32_t i = 0; i + 1 < quorum; i++)
            acknowledge(&p, i, QUORUM_WAIT);
    }
}

void write_goes_to_all(void)
{
    struct play p = begin_request(OPERATION_WRITE, 5, 3);
    check_step("Nothing has changed.");
    decide(&p, QUORUM_WAIT);
}

void write_succeeds_at_quorum(void)
{
    for (uint32_t n = 1; n <= QUORUM_REPLICAS_MAX; n++) {
        for (uint32_t quorum = 1; quorum <= n; quorum++) {
            struct play p = begin_request(OPERATION_WRITE, n, quorum);
            for (uint32_t k = 1; k <= quorum; k++)
                acknowledge(&p, n - k, k < quorum ? QUORUM_WAIT : QUORUM_SUCCEED);
        }
    }
}

void write_counts_a_burst(void)
{
    struct play p = begin_request(OPERATION_WRITE, 3, 2);
    acknowledge(&p, 0, QUORUM_WAIT);
    deliver_write(&p, 1);
    acknowledge(&p, 2, QUORUM_SUCCEED);
}

void write_survives_a_failure(void)
{
    struct play p = prepare_request(OPERATION_WRITE, 3, 2);
    set_replica_status(&p, 0, REPLICA_DOWN);
    decide(&p, QUORUM_WAIT);
    acknowledge(&p, 1, QUORUM_WAIT);
    lose_replica(&p, 1, QUORUM_WAIT);
    set_replica_status(&p, 0, REPLICA_READY);
    decide(&p, QUORUM_WAIT);
    acknowledge(&p, 0, QUORUM_SUCCEED);
}

void write_fails_early(void)
{
    struct play p = begin_request(OPERATION_WRITE, 3, 2);
    lose_replica(&p, 0, QUORUM_WAIT);
    lose_replica(&p, 2, QUORUM_FAIL);
    p = begin_request(OPERATION_WRITE, 3, 3);
    acknowledge(&p, 0, QUORUM_WAIT);
    lose_replica(&p, 1, QUORUM_FAIL);
}

/* ---- Reads */

void versions_are_ordered(void)
{
    static const struct version ascending[] = {
        {0, 0}, {1, 1}, {1, 2}, {1, UINT64_MAX}, {2, 1}, {(UINT64_C(1) << 32) + 1, 1}, {UINT64_MAX, 1}};
    const int count = sizeof ascending / sizeof ascending[0];
    for (int i = 0; i < count; i++) {
        for (int k = 0; k < count; k++) {
            int order = compare_versions(ascending[i], ascending[k]);
            CHECK((order < 0) == (i < k) && (order > 0) == (i > k),
                  "compare_versions(" VERSION ", " VERSION "): expected %s, got %d",
                  VERSION_ARGS(ascending[i]), VERSION_ARGS(ascending[k]),
                  i < k   ? "a negative number"
                  : i > k ? "a positive number"
                          : "0",
                  order);
        }
    }
}

void read_waits_for_quorum(void)
{
    for (uint32_t quorum = 1; quorum <= 5; quorum++) {
        struct play p = begin_request(OPERATION_READ, 5, quorum);
        for (uint32_t k = 1; k <= quorum; k++)
            reply(&p, 5 - k, old, k < quorum ? QUORUM_WAIT : QUORUM_SUCCEED);
        expect_result(&p, old);
    }
}

void read_counts_a_burst(void)
{
    struct play p = begin_request(OPERATION_READ, 3, 2);
    reply(&p, 0, old, QUORUM_WAIT);
    deliver_read(&p, 1, old);
    reply(&p, 2, old, QUORUM_SUCCEED);
}

void read_returns_newest(void)
{
    for (uint32_t holder = 0; holder < 3; holder++) {
        struct play p = begin_request(OPERATION_READ, 5, 3);
        for (uint32_t i = 0; i < 3; i++)
            reply(&p, i, i == holder ? newest : newer, i < 2 ? QUORUM_WAIT : QUORUM_SUCCEED);
        expect_result(&p, newest);
    }
    /* Real timestamps and writer ids differ by more than an int can hold. */
    const uint64_t far = UINT64_C(1) << 32;
    const struct version successors[] = {{old.timestamp + far, old.writer},
                                         {old.timestamp, old.writer + far}};
    for (uint32_t i = 0; i < 4; i++) {
        struct play p = begin_request(OPERATION_READ, 3, 2);
        reply(&p, i % 2, old, QUORUM_WAIT);
        reply(&p, 1 - i % 2, successors[i / 2], QUORUM_SUCCEED);
        expect_result(&p, successors[i / 2]);
    }
}

void read_of_unwritten_key(void)
{
    struct play p = begin_request(OPERATION_LINEARIZABLE_READ, 3, 2);
    reply(&p, 0, unwritten, QUORUM_WAIT);
    reply(&p, 2, unwritten, QUORUM_SUCCEED);
    expect_result(&p, unwritten);
    p = begin_request(OPERATION_READ, 3, 2);
    reply(&p, 0, unwritten, QUORUM_WAIT);
    reply(&p, 1, old, QUORUM_SUCCEED);
    expect_result(&p, old);
}

void read_fails_early(void)
{
    struct play p = begin_request(OPERATION_READ, 3, 2);
    reply(&p, 0, old, QUORUM_WAIT);
    lose_replica(&p, 1, QUORUM_WAIT);
    lose_replica(&p, 2, QUORUM_FAIL);
    p = begin_request(OPERATION_READ, 3, 2);
    reply(&p, 0, newer, QUORUM_WAIT);
    lose_replica(&p, 0, QUORUM_WAIT);
    lose_replica(&p, 1, QUORUM_WAIT);
    reply(&p, 2, old, QUORUM_SUCCEED);
    expect_result(&p, newer);
}

/* ---- Read repair */

/* Replica 0 has a newer version than replica 1, and replica 2 is slow. */
static struct play begin_repair(void)
{
    struct play p = begin_request(OPERATION_LINEARIZABLE_READ, 3, 2);
    reply(&p, 0, newer, QUORUM_WAIT);
    reply(&p, 1, old, QUORUM_WAIT);
    expect_repair(&p, 1, newer);
    return p;
}

void repair_is_sent(void)
{
    begin_repair();
}

void repair_is_awaited(void)
{
    struct play p = begin_repair();
    check_step("Nothing has changed.");
    decide(&p, QUORUM_WAIT);
    acknowledge(&p, 1, QUORUM_SUCCEED);
    expect_result(&p, newer);
    p = begin_repair();
    reply(&p, 2, newer, QUORUM_SUCCEED);
    expect_result(&p, newer);
}

void repair_survives_a_failure(void)
{
    struct play p = begin_repair();
    lose_replica(&p, 0, QUORUM_WAIT);
    lose_replica(&p, 1, QUORUM_WAIT);
    reply(&p, 2, unwritten, QUORUM_WAIT);
    expect_repair(&p, 2, newer);
    acknowledge(&p, 2, QUORUM_SUCCEED);
    expect_result(&p, newer);
    p = begin_repair();
    lose_replica(&p, 1, QUORUM_WAIT);
    lose_replica(&p, 2, QUORUM_FAIL);
}

void repair_keeps_reading(void)
{
    struct play p = begin_repair();
    lose_replica(&p, 2, QUORUM_WAIT);
    set_replica_status(&p, 2, REPLICA_READY);
    decide(&p, QUORUM_WAIT);
    lose_replica(&p, 1, QUORUM_WAIT);
    reply(&p, 2, newer, QUORUM_SUCCEED);
    expect_result(&p, newer);
}

void repair_follows_newest(void)
{
    struct play p = begin_repair();
    reply(&p, 2, newest, QUORUM_WAIT);
    expect_repair(&p, 0, newest);
    acknowledge(&p, 0, QUORUM_SUCCEED);
    expect_result(&p, newest);
}

void repair_reaches_majority(void)
{
    struct play p = begin_request(OPERATION_LINEARIZABLE_READ, 4, 3);
    reply(&p, 0, newer, QUORUM_WAIT);
    reply(&p, 1, newer, QUORUM_WAIT);
    reply(&p, 2, old, QUORUM_WAIT);
    acknowledge(&p, 2, QUORUM_SUCCEED);
    p = begin_request(OPERATION_LINEARIZABLE_READ, 3, 3);
    reply(&p, 0, newer, QUORUM_WAIT);
    reply(&p, 1, newer, QUORUM_WAIT);
    reply(&p, 2, old, QUORUM_SUCCEED);
    expect_result(&p, newer);
}
