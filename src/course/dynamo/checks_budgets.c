/* The budgets. Each compares a solution with itself in two situations, so the format of its messages and its disk cancels out.
 * The keys are the same with every seed, so a ring that is even enough for the public seeds is so for all. */
#include <inttypes.h>
#include <stdio.h>

#include "course/dynamo/rules.h"
#include "course/harness/check.h"

#define SMALL_NODES         3u
#define LARGE_NODES         12u
#define SOME_KEYS           60u
#define IDLE_MESSAGES_PER_S 50u /* of one node */

static struct script script_of(enum lesson lesson, uint32_t nodes, uint32_t keys)
{
    struct script script = {.stage = lesson, .nodes = nodes, .seed = check_seed()};
    STEP(&script, PUTS, ALL, .amount = keys, .salt = 1);
    return script;
}

struct cost {
    struct host_usage total; /* without the disk of a hub, which may keep a directory */
    uint64_t fullest_bytes, newest_bytes;
    uint32_t disks;
};

static struct cost cost_of(struct script *script)
{
    script_require(script);
    check_withdraw_diagram("a budget counts messages and bytes, and no request has failed");
    struct cost cost = {0};
    hosts_each (host, ALL) {
        cost.total.sent += host->usage.sent;
        cost.total.sent_bytes += host->usage.sent_bytes;
        if (script->stage == HUB && NODE(host->id) == HUB_NODE)
            continue;
        cost.disks++;
        cost.total.disk_bytes += host->usage.disk_bytes;
        cost.total.growth_bytes += host->usage.growth_bytes;
        cost.newest_bytes = host->usage.disk_bytes;
        if (cost.newest_bytes > cost.fullest_bytes)
            cost.fullest_bytes = cost.newest_bytes;
    }
    KV_ASSERT(cost.disks);
    return cost;
}

/* Requires `used` to be at most `percent` of `base`. In the report, each noun phrase follows its number. */
static void require_ratio(const char *what, uint64_t used, uint32_t percent, uint64_t base,
                          const char *base_what, const char *hint)
{
    char text[256];
    snprintf(text, sizeof text, "%" PRIu64 " %s; the budget is %" PRIu64 ", or %u %% of the %" PRIu64 " %s.",
             used, what, base * percent / 100, percent, base, base_what);
    CHECK_HINTED(100 * used <= percent * base, hint, "Over budget: %s", text);
    check_note(text);
}

static struct cost cost_of_storing(enum lesson lesson, uint32_t nodes, uint32_t keys)
{
    struct script script = script_of(lesson, nodes, keys);
    STEP(&script, SETTLE, ALL);
    if (lesson >= QUORUMS)
        STEP(&script, CRASH, N1);
    STEP(&script, GETS, ALL, .amount = SOME_KEYS);
    return cost_of(&script);
}

/* The difference between two amounts of keys leaves out what a node stores about the cluster. */
static uint64_t bytes_of_further_keys(enum lesson lesson, uint32_t nodes, struct cost with_all)
{
    uint64_t few = cost_of_storing(lesson, nodes, SOME_KEYS).total.disk_bytes;
    return with_all.total.disk_bytes > few ? with_all.total.disk_bytes - few : 0;
}

/* Three nodes can hold only three replicas, so a fourth replica shows as a third more bytes. */
static void require_three_replicas(enum lesson lesson, struct cost small, struct cost large)
{
    uint64_t base = bytes_of_further_keys(lesson, SMALL_NODES, small);
    require_ratio("bytes for 240 further keys on 12 nodes", bytes_of_further_keys(lesson, LARGE_NODES, large),
                  120, base, "bytes on 3 nodes",
                  "Perhaps a key has more than three replicas. With N = 4, R + W > N no longer holds, so two "
                  "quorums need not meet (section 4.5).");
}

void budget_storage(enum lesson lesson)
{
    struct cost small = cost_of_storing(lesson, SMALL_NODES, KEYS_MAX);
    struct cost large = cost_of_storing(lesson, LARGE_NODES, KEYS_MAX);
    CHECK_HINTED(small.total.disk_bytes, "The servers must store the keys. The hub only passes requests on.",
                 "No server has synced anything to its disk.");
    require_ratio(
        "bytes on the disks of 12 nodes", large.total.disk_bytes, 200, small.total.disk_bytes,
        "bytes with 3 nodes",
        "If every node stores every key, more nodes add no room. The number of copies of a key must not grow "
        "with the cluster.");
    require_ratio("bytes on the fullest of those disks", large.fullest_bytes, 200,
                  large.total.disk_bytes / large.disks, "bytes on the average disk",
                  "Spread the keys evenly, by their hash. On a ring, one position per node leaves very "
                  "uneven gaps, so give "
                  "each node 50 positions or more (section 4.2).");
    if (lesson >= QUORUMS)
        require_three_replicas(lesson, small, large);
}

static uint64_t messages_for_requests(enum lesson lesson, uint32_t nodes)
{
    struct script script = script_of(lesson, nodes, SOME_KEYS);
    STEP(&script, SETTLE, ALL);
    STEP(&script, COUNT, ALL);
    STEP(&script, PUTS, ALL, .amount = 2 * SOME_KEYS, .salt = 2);
    STEP(&script, GETS, ALL, .amount = 2 * SOME_KEYS, .salt = 3);
    return cost_of(&script).total.sent;
}

void budget_requests(enum lesson lesson)
{
    uint64_t small = messages_for_requests(lesson, SMALL_NODES);
    CHECK_HINTED(small, "The servers must store the keys. The hub only passes requests on.",
                 "The requests have caused no message.");
    require_ratio("messages for the requests to 12 nodes", messages_for_requests(lesson, LARGE_NODES), 200,
                  small, "messages with 3 nodes",
                  "If a request goes to every node, more nodes serve no more requests. Compute where the key "
                  "lives, and ask "
                  "only there.");
}

static uint64_t bytes_moved_by_join(enum lesson lesson, uint32_t nodes)
{
    struct script script = script_of(lesson, nodes, KEYS_MAX);
    STEP(&script, SETTLE, ALL);
    STEP(&script, COUNT, ALL);
    STEP(&script, JOIN, ALL);
    STEP(&script, GETS, ALL, .amount = SOME_KEYS);
    struct cost cost = cost_of(&script);
    CHECK_HINTED(10 * cost.newest_bytes * cost.disks > cost.total.disk_bytes,
                 "A new member must take over its share of the keys, which the other nodes send to it. Only "
                 "the bytes that it has synced count (section 4.9).",
                 "%u s after a node has joined %u others, it stores %" PRIu64
                 " bytes, while the average node stores %" PRIu64 ".",
                 SETTLE_MS / 1000, nodes, cost.newest_bytes, cost.total.disk_bytes / cost.disks);
    return cost.total.growth_bytes;
}

void budget_join(enum lesson lesson)
{
    uint64_t small = bytes_moved_by_join(lesson, SMALL_NODES);
    require_ratio("bytes stored anew when a node joins 12 others", bytes_moved_by_join(lesson, LARGE_NODES),
                  80, small, "bytes when it joins 3",
                  "If the place of a key depends on the number of nodes, as with hash % n, a join moves most "
                  "keys. On a ring, "
                  "the old nodes keep their positions, and keys move only to the new node (section 4.2).");
}

static struct cost cost_of_idling(struct script *script)
{
    STEP(script, SETTLE, ALL);
    STEP(script, COUNT, ALL);
    STEP(script, WAIT, ALL, .amount = SETTLE_MS);
    return cost_of(script);
}

void budget_hints(enum lesson lesson)
{
    struct script calm = script_of(lesson, 6, SOME_KEYS), split = calm;
    STEP(&split, SPLIT, N1 | N2);
    for (uint32_t round = 0; round < 2; round++)
        STEP(&split, PUTS, round ? N1 | N2 : ALL, .amount = SOME_KEYS, .salt = 2);
    uint64_t before = cost_of_idling(&calm).total.sent_bytes;
    require_ratio("bytes sent in 10 idle seconds, long after a network partition",
                  cost_of_idling(&split).total.sent_bytes, 200, before, "bytes without that partition",
                  "A replica must acknowledge a hint, even one that it does not need. The fallback node then "
                  "stops sending "
                  "that hint (section 4.6).");
}

static uint64_t idle_messages_per_node(enum lesson lesson, uint32_t nodes)
{
    struct script script = script_of(lesson, nodes, SOME_KEYS);
    STEP(&script, CRASH, N2);
    STEP(&script, EXPECT_SUSPECTS, ALL);
    return cost_of_idling(&script).total.sent / nodes;
}

void budget_gossip(enum lesson lesson)
{
    static const char hint[] =
        "If every node talks to every other, a large cluster does nothing else. In each round, gossip "
        "with one or two nodes, a few times per second (section 4.8).";
    uint64_t small = idle_messages_per_node(lesson, SMALL_NODES),
             large = idle_messages_per_node(lesson, LARGE_NODES);
    require_ratio("messages from each of 12 nodes in 10 idle seconds", large, 300, small,
                  "messages with 3 nodes", hint);
    CHECK_HINTED(large <= IDLE_MESSAGES_PER_S * SETTLE_MS / 1000, hint,
                 "Over budget: an idle node sends %" PRIu64 " messages per second, but the limit is %u.",
                 large * 1000 / SETTLE_MS, IDLE_MESSAGES_PER_S);
}

static uint64_t idle_bytes_with(enum lesson lesson, uint32_t keys)
{
    struct script script = script_of(lesson, SMALL_NODES, SOME_KEYS);
    STEP(&script, WIPE, N1 | N2);
    STEP(&script, WIPE, N3);
    STEP(&script, GETS, ALL, .amount = SOME_KEYS);
    STEP(&script, PUTS, ALL, .amount = keys, .salt = 2);
    return cost_of_idling(&script).total.sent_bytes;
}

void budget_repair(enum lesson lesson)
{
    uint64_t few = idle_bytes_with(lesson, KEYS_MAX / 4);
    require_ratio(
        "bytes sent in 10 idle seconds with 300 keys", idle_bytes_with(lesson, KEYS_MAX), 200, few,
        "bytes with 75 keys",
        "Replicas that agree should find that out cheaply. Compare a hash of the keys that two nodes share, "
        "and send "
        "keys only if the hashes differ. Equal data must give equal hashes, so sort it first (section 4.7).");
}
