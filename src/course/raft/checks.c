/* The scenarios of the three parts. No node crashes before part 3, and no client sends a request before part 2, so that
 * each part can earn its marks before the next one is written. */
#include "course/harness/check.h"
#include "course/raft/script.h"

#define FLUSH_MS  30u  /* A node that collects its writes and messages has sent them after this time. */
#define SPREAD_MS 500u /* two rounds of the slowest heartbeats */
#define BURST     64u  /* So many entries do not fit into one message. */

static uint32_t between(struct prng *dice, uint32_t least, uint32_t most)
{
    return least + (uint32_t)prng_below(dice, most - least + 1);
}

static void wait_ms(struct script *s, uint32_t ms)
{
    STEP(s, WAIT, ALL, .amount = ms);
}

static void write_at(struct script *s, uint32_t node, uint32_t key, uint32_t puts)
{
    STEP(s, PUT, node, .key = key, .amount = puts);
    wait_ms(s, SPREAD_MS);
}

/* `node` becomes the leader, and commits a put of k1 on `voters`. */
static void establish(struct script *s, uint32_t node, uint32_t voters)
{
    STEP(s, ELECT, node, .peers = voters);
    wait_ms(s, SPREAD_MS);
    write_at(s, node, 1, 1);
}

/* `node` becomes a candidate, whose requests stay in the network. It needs the links to `voters` for a pre-vote. */
static void campaign_unheard(struct script *s, uint32_t node, uint32_t voters)
{
    STEP(s, CAMPAIGN, node, .peers = voters);
    STEP(s, HOLD, node, .peers = ALL);
    wait_ms(s, FLUSH_MS);
}

static void reboot(struct script *s, uint32_t nodes)
{
    STEP(s, CRASH, nodes);
    STEP(s, RESTART, nodes);
}

/* ---- Part 1: election */

static void first_leader(struct script *s, struct prng *dice)
{
    s->nodes = between(dice, 3, 5);
    STEP(s, EXPECT_CALM, ALL);
}

static void leader_fails(struct script *s, struct prng *dice)
{
    s->nodes = between(dice, 3, 5);
    for (int round = 0; round < 4; round++) {
        STEP(s, EXPECT_LEADER, ALL);
        STEP(s, EXPECT_LEADER, FOLLOWERS);
    }
    STEP(s, EXPECT_CALM, ALL);
}

static void minority(struct script *s, struct prng *dice)
{
    s->nodes = between(dice, 4, 5);
    STEP(s, EXPECT_NO_LEADER, N1 | N2);
    STEP(s, EXPECT_LEADER, ALL);
}

/* n1 and n3 ask n2 for its vote in the same term, before or after the winner's first heartbeat. */
static void rival_candidates(struct script *s, struct prng *dice)
{
    s->nodes = 3;
    campaign_unheard(s, N3, N2);
    STEP(s, ELECT, N1, .peers = N2);
    if (between(dice, 0, 1))
        wait_ms(s, SPREAD_MS);
    STEP(s, RELEASE, N3, .peers = N2);
    STEP(s, ELECT, N3, .peers = N2);
    STEP(s, EXPECT_LEADER, ALL);
}

/* The vote of n2 reaches n1 one term late. In that term, n2 votes for n3. */
static void late_votes(struct script *s, struct prng *dice)
{
    (void)dice;
    s->nodes = 3;
    STEP(s, CAMPAIGN, N1, .peers = N2);
    STEP(s, HOLD, N2, .peers = N1);
    wait_ms(s, FLUSH_MS);
    STEP(s, CAMPAIGN, N1, .peers = N3);
    STEP(s, ELECT, N3, .peers = N2);
    STEP(s, RELEASE, N2, .peers = N1);
    wait_ms(s, FLUSH_MS);
    STEP(s, EXPECT_LEADER, ALL);
}

/* n1 never learns that n2 has replaced it. Its heartbeats must not keep the others from replacing n2 in turn. */
static void stale_heartbeats(struct script *s, struct prng *dice)
{
    (void)dice;
    STEP(s, ELECT, N1, .peers = ALL);
    wait_ms(s, SPREAD_MS);
    STEP(s, ELECT, N2, .peers = N3 | N4 | N5);
    wait_ms(s, SPREAD_MS);
    STEP(s, EXPECT_SUCCESSOR, N3 | N4 | N5, .peers = N1);
    STEP(s, EXPECT_LEADER, ALL);
}

static void no_majority(struct script *s, struct prng *dice)
{
    (void)dice;
    STEP(s, EXPECT_STALEMATE, ALL);
}

static void succession(struct script *s, struct prng *dice)
{
    STEP(s, EXPECT_LEADER, ALL);
    STEP(s, EXPECT_LEADER, FOLLOWERS);
    no_majority(s, dice);
}

/* Nodes that hold no election cannot get one wrong, so a check also needs proof that a majority, and only a majority,
 * replaces a leader. The scenario comes first, because its violations of safety count in any case. */
static void election_check(script_writer *write, uint32_t variations)
{
    script_check(write, variations);
    script_check(no_majority, 1);
    script_check(succession, 1);
}

/* ---- Part 2: replication */

static void puts_and_gets(struct script *s, struct prng *dice)
{
    s->nodes = between(dice, 3, 5);
    STEP(s, EXPECT_SERVICE, ALL);
    for (uint32_t key = 0; key < RAFT_KEYS; key++) {
        STEP(s, PUT, ALL, .key = key, .amount = 3);
        wait_ms(s, between(dice, 1, 20));
        STEP(s, GET, ALL, .key = key);
    }
    STEP(s, EXPECT_SERVICE, ALL);
}

/* n1 and n2 hold entries that were never committed, and must replace them. */
static void logs_diverge(struct script *s, struct prng *dice)
{
    establish(s, N1, ALL);
    STEP(s, SPLIT, N1 | N2);
    write_at(s, N1, 2, BURST / 2);
    establish(s, N3, N4 | N5);
    write_at(s, N3, 3, between(dice, 1, BURST * 2 / 3));
    if (between(dice, 0, 1))
        STEP(s, ELECT, N4, .peers = N1 | N5);
    STEP(s, EXPECT_SERVICE, ALL);
}

/* n1 shares more uncommitted entries with n2 than fit into a message, and has a few further ones. A leader that goes back
 * to the commit index of n1, or to the start of the term, therefore sends a message that ends before the conflict. */
static void stale_tail(struct script *s, struct prng *dice)
{
    establish(s, N1, ALL);
    STEP(s, ISOLATE, N3 | N4 | N5);
    write_at(s, N1, 2, BURST);
    STEP(s, ISOLATE, N1);
    write_at(s, N1, 2, between(dice, 1, 4));
    establish(s, N2, N3 | N4);
    write_at(s, N2, 3, between(dice, 1, 8));
    if (between(dice, 0, 3)) /* Unlike n2, this leader cannot guess where the logs part. */
        establish(s, N3, N2 | N4);
    STEP(s, EXPECT_SERVICE, N1 | N2 | N3);
}

/* n1 lacks a committed entry. Its log is either shorter than the voter's, or longer with an older last term. */
static void stale_candidate(struct script *s, struct prng *dice)
{
    s->nodes = 3;
    if (between(dice, 0, 1)) {
        establish(s, N1, ALL);
        STEP(s, ISOLATE, N1);
        write_at(s, N1, 2, 5);
    } else {
        establish(s, N2, ALL);
    }
    STEP(s, ELECT, N2, .peers = N3);
    STEP(s, PUT, N2, .key = 1, .amount = 1);
    STEP(s, AWAIT_APPLY, N2);
    STEP(s, ELECT, N1, .peers = N3);
    STEP(s, EXPECT_SERVICE, N1 | N3);
}

/* n3 lacks a committed entry and cannot win, but always times out before n2 does. */
static void hopeless_candidate(struct script *s, struct prng *dice)
{
    (void)dice;
    s->nodes = 3;
    establish(s, N1, N2);
    STEP(s, EXPECT_CAMPAIGN, N2 | N3, .peers = N2);
    STEP(s, EXPECT_SERVICE, N2 | N3);
}

/* n3 replaces only the first of the entries that n2 has from n1. If n2 keeps the others, its log still ends like that of
 * n1, and n1 gets its vote. */
static void conflicting_tail(struct script *s, struct prng *dice)
{
    establish(s, N1, ALL);
    STEP(s, ISOLATE, N3 | N4 | N5);
    write_at(s, N1, 2, between(dice, 6, 12));
    STEP(s, ELECT, N3, .peers = N4 | N5);
    establish(s, N3, N2 | N4);
    STEP(s, ELECT, N1, .peers = N2 | N5);
    STEP(s, EXPECT_SERVICE, N1 | N2 | N5);
}

/* Old messages of the leader reach n2 after newer ones. n2 is then the only survivor that has the newer entries. */
static void late_entries(struct script *s, struct prng *dice)
{
    s->nodes = 3;
    establish(s, N1, N2);
    STEP(s, HOLD, N1, .peers = N2, .amount = between(dice, FLUSH_MS, SPREAD_MS / 2));
    write_at(s, N1, 2, 1);
    write_at(s, N1, 3, 2);
    STEP(s, ISOLATE, N1);
    STEP(s, RELEASE, N1, .peers = N2);
    STEP(s, EXPECT_SERVICE, N2 | N3);
}

/* The clock of n1 stands still while n1 is replaced, so no timeout can warn n1. Old replies to its heartbeats then arrive
 * after the get. */
static void deposed_leader(struct script *s, struct prng *dice)
{
    establish(s, N1, ALL);
    if (between(dice, 0, 1)) {
        uint32_t ms = between(dice, FLUSH_MS, SPREAD_MS / 2);
        STEP(s, HOLD, FOLLOWERS, .peers = N1, .amount = ms);
        wait_ms(s, ms);
    }
    establish(s, N3, N4 | N5);
    STEP(s, SPLIT, N1 | N2);
    STEP(s, GET, N1, .key = 1);
    STEP(s, RELEASE, ALL, .peers = N1);
    wait_ms(s, SPREAD_MS);
    STEP(s, EXPECT_SERVICE, ALL);
}

/* n2 takes over before it has heard that the last put is committed. n3 lags, so n2 commits nothing for a while. */
static void new_leader_reads(struct script *s, struct prng *dice)
{
    s->nodes = 3;
    establish(s, N1, N2);
    write_at(s, N1, 2, between(dice, 1, BURST / 2));
    STEP(s, PUT, N1, .key = 1, .amount = 1);
    STEP(s, AWAIT_APPLY, N1);
    STEP(s, ELECT, N2, .peers = N3);
    STEP(s, GET, N2, .key = 1);
    wait_ms(s, SPREAD_MS);
    STEP(s, EXPECT_SERVICE, ALL);
}

/* n1 and n5 play S1 and S5 of the paper's figure. A no-op hides the mistake if it travels with the old entries. The old
 * entries therefore fill several messages, and a throttle keeps a pipeline from delivering those messages together. */
static void figure_8(struct script *s, struct prng *dice)
{
    establish(s, N1, ALL);
    STEP(s, ISOLATE, N1);
    write_at(s, N1, 2, BURST);
    STEP(s, ELECT, N5, .peers = N3 | N4);
    STEP(s, ISOLATE, N5);
    write_at(s, N5, 3, 1);
    STEP(s, ELECT, N1, .peers = N2 | N3);
    if (between(dice, 0, 3))
        STEP(s, THROTTLE, N1, .peers = N3, .amount = 2u << between(dice, 0, 5));
    STEP(s, AWAIT_APPLY, N1);
    STEP(s, ELECT, N5, .peers = N2 | N3 | N4);
    write_at(s, N5, 3, 1);
    STEP(s, EXPECT_SERVICE, ALL);
}

/* In its first term, n1 copies entries to n2 that are later replaced. In its second term, n1 must not count those copies,
 * whether it has heard of them long ago or hears of them only now. */
static void leader_returns(struct script *s, struct prng *dice)
{
    establish(s, N1, ALL);
    STEP(s, ISOLATE, N3 | N4 | N5);
    STEP(s, PUT, N1, .key = 2, .amount = 10);
    wait_ms(s, 1u << between(dice, 0, 8));
    STEP(s, HOLD, N2, .peers = N1);
    wait_ms(s, SPREAD_MS);
    STEP(s, ELECT, N3, .peers = N4 | N5);
    establish(s, N3, N1 | N4 | N5);
    STEP(s, ELECT, N1, .peers = N3 | N4);
    STEP(s, ISOLATE, N4);
    STEP(s, RELEASE, N2, .peers = N1);
    write_at(s, N1, 3, 10);
    STEP(s, EXPECT_SERVICE, N2 | N4 | N5);
}

/* ---- Part 3: crash recovery */

static void all_restart(struct script *s, struct prng *dice)
{
    s->nodes = between(dice, 3, 5);
    for (uint32_t key = 1; key < RAFT_KEYS; key++) {
        STEP(s, EXPECT_SERVICE, ALL);
        write_at(s, LEADER, key, between(dice, 1, 10));
        reboot(s, ALL);
    }
    STEP(s, EXPECT_SERVICE, ALL);
}

/* n1 has just won. The nodes that voted for it restart, and then get the delayed request of n3 for the same term. Some
 * designs ignore candidates for a while after a start, so the network repeats the request. */
static void ask_again(struct script *s, uint32_t voters)
{
    reboot(s, voters);
    STEP(s, REPEAT, N3, .peers = voters);
    STEP(s, EXPECT_LEADER, ALL);
}

/* With a pre-vote, n3 can enter the term only before n1 wins. Otherwise n3 can also catch up with any term afterwards. */
static void vote_survives(struct script *s, struct prng *dice)
{
    bool rival_first = between(dice, 0, 3);
    s->nodes = 3;
    if (rival_first)
        campaign_unheard(s, N3, N2);
    if (between(dice, 0, 1))
        STEP(s, DOOM, N2, .amount = DOOM_LATE_SYNC);
    STEP(s, ELECT, N1, .peers = N2);
    STEP(s, ISOLATE, N1);
    if (!rival_first)
        campaign_unheard(s, N3, 0);
    ask_again(s, between(dice, 0, 1) ? N2 : N1 | N2);
}

/* n2 and n4 learn the term from n5, whose log is too short for their votes. Their later vote changes nothing else. */
static void vote_in_known_term(struct script *s, struct prng *dice)
{
    (void)dice;
    establish(s, N2, ALL);
    STEP(s, ISOLATE, N5);
    write_at(s, N2, 1, 1);
    reboot(s, N2 | N4);
    campaign_unheard(s, N3, N2 | N4);
    STEP(s, CAMPAIGN, N5, .peers = N2 | N4);
    wait_ms(s, FLUSH_MS);
    STEP(s, ELECT, N1, .peers = N2 | N4);
    STEP(s, ISOLATE, N1);
    ask_again(s, N2 | N4);
}

/* n1 and n2 crash at the moment of a commit, and only one of them returns. */
static void entry_survives(struct script *s, struct prng *dice)
{
    s->nodes = 3;
    establish(s, N1, N2);
    if (between(dice, 0, 1))
        STEP(s, DOOM, N2, .amount = DOOM_LATE_SYNC);
    STEP(s, PUT, N1, .key = 1, .amount = 1);
    STEP(s, AWAIT_APPLY, N1);
    STEP(s, CRASH, N1 | N2);
    STEP(s, EXPECT_SERVICE, N3 | (between(dice, 0, 1) ? N1 : N2));
}

/* n1 replaces uncommitted entries, and is later the only survivor that has the newest entries. */
static void replaced_entries(struct script *s, struct prng *dice)
{
    s->nodes = 3;
    establish(s, N1, ALL);
    STEP(s, ISOLATE, N1);
    write_at(s, N1, 2, between(dice, 1, BURST / 2));
    establish(s, N2, N3);
    STEP(s, EXPECT_SERVICE, N1 | N2);
    STEP(s, CRASH, ALL);
    STEP(s, EXPECT_SERVICE, N1 | N3);
}

/* A solution that has not begun part 3 loses the marks of that part. It is not classed as unsafe, which would also cost
 * the marks of the finished parts. */
static void recovery_check(script_writer *write, uint32_t variations)
{
    script_check(puts_and_gets, 1);
    CHECK_HINTED(testbed.disk_writes, "Part 3 keeps the term, the vote and the log on disk (figure 2).",
                 "No node has written to its disk, so no node was crashed.");
    script_check(write, variations);
}

/* ---- The table. Its hints explain two different entries at one index; checks_search.c has all other hints. */

#define MATCHING_HINT                                                                                  \
    "A leader commits an entry once more than half of all nodes store it. A follower accepts entries " \
    "only from the current term's leader, and only if the index and the term of the preceding entry "  \
    "match. It removes entries only from the first one whose term conflicts (section 5.3)."
#define TAIL_HINT                                                                                    \
    "A message proves only that the logs match up to its last entry. A follower commits no further " \
    "than that entry, even if its log is longer and the leader has committed more (figure 2)."
#define LOSS_HINT RESTRICTION_HINT " If your votes are right, the voter has lost the entry. " TRUNCATION_HINT
#define CONFLICT_HINT                                                                                   \
    "When an entry conflicts with the leader's, remove that entry and all that follow it. Overwriting " \
    "is not enough: the log must then end with the last entry of the message (figure 2)."
#define RETURN_HINT                                                                              \
    "A node can lead several terms, with a different log in each. Reset matchIndex after every " \
    "election, and ignore replies of older terms (figure 2)."
#define GENERAL_HINT                                                                                     \
    "Fix any earlier check first. Then compare your code with figure 2: ignore replies of older terms, " \
    "reset matchIndex after each election, take it from what the reply acknowledges, and let a "         \
    "follower commit no further than the last entry of the message."

/* stage, name, function, script, variations, hint */
#define CHECKS(X)                                                                            \
    X(ELECTION, first_leader, election_check, first_leader, 6, GENERAL_HINT)                 \
    X(ELECTION, leader_fails, election_check, leader_fails, 6, GENERAL_HINT)                 \
    X(ELECTION, minority, election_check, minority, 18, GENERAL_HINT)                        \
    X(ELECTION, rival_candidates, election_check, rival_candidates, 18, GENERAL_HINT)        \
    X(ELECTION, late_votes, election_check, late_votes, 6, GENERAL_HINT)                     \
    X(ELECTION, stale_heartbeats, election_check, stale_heartbeats, 3, GENERAL_HINT)         \
    X(ELECTION, random_elections, election_check, script_random_elections, 12, GENERAL_HINT) \
    X(REPLICATION, puts_and_gets, script_check, puts_and_gets, 6, MATCHING_HINT)             \
    X(REPLICATION, logs_diverge, script_check, logs_diverge, 30, MATCHING_HINT)              \
    X(REPLICATION, stale_tail, script_check, stale_tail, 12, TAIL_HINT)                      \
    X(REPLICATION, stale_candidate, script_check, stale_candidate, 18, LOSS_HINT)            \
    X(REPLICATION, hopeless_candidate, script_check, hopeless_candidate, 3, LOSS_HINT)       \
    X(REPLICATION, conflicting_tail, script_check, conflicting_tail, 6, CONFLICT_HINT)       \
    X(REPLICATION, late_entries, script_check, late_entries, 6, TRUNCATION_HINT)             \
    X(REPLICATION, deposed_leader, script_check, deposed_leader, 36, GENERAL_HINT)           \
    X(REPLICATION, new_leader_reads, script_check, new_leader_reads, 24, GENERAL_HINT)       \
    X(REPLICATION, figure_8, script_check, figure_8, 36, GENERAL_HINT)                       \
    X(REPLICATION, leader_returns, script_check, leader_returns, 24, RETURN_HINT)            \
    X(REPLICATION, random_requests, script_check, script_random_requests, 30, GENERAL_HINT)  \
    X(RECOVERY, all_restart, recovery_check, all_restart, 6, GENERAL_HINT)                   \
    X(RECOVERY, vote_survives, recovery_check, vote_survives, 90, GENERAL_HINT)              \
    X(RECOVERY, vote_in_known_term, recovery_check, vote_in_known_term, 18, GENERAL_HINT)    \
    X(RECOVERY, entry_survives, recovery_check, entry_survives, 36, GENERAL_HINT)            \
    X(RECOVERY, replaced_entries, recovery_check, replaced_entries, 9, GENERAL_HINT)         \
    X(RECOVERY, random_crashes, recovery_check, script_random_crashes, 30, GENERAL_HINT)

#define DEFINE_RUN(part, id, function, script, variations, text) \
    static void run_##id(void)                                   \
    {                                                            \
        function(script, variations);                            \
    }
CHECKS(DEFINE_RUN)

#define TABLE_ROW(part, id, function, script, variations, text) \
    {.stage = STAGE_##part, .name = #id, .hint = (text), .run = run_##id},

const struct check assignment_checks[] = {
    {.stage = STAGE_MEASUREMENT, .name = "availability", .hint = GENERAL_HINT, .run = measure_availability},
    CHECKS(TABLE_ROW){0},
};
