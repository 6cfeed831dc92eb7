/* See atomicity.h. */
#include "gate/redis/atomic/atomicity.h"

#include <inttypes.h>
#include <stdio.h>

#include "gate/redis/redis.h"
#include "kv_txn.h"

/* With ADVICE, a longer cause would not fit into an error that exec_adapt_error repeats. */
#define CAUSE_MAX_BYTES 360
#define ADVICE          "; if you need no atomicity, start kvgate with --atomicity off"

static const struct {
    const char *label, *text;
} REASONS[FALLBACK_REASONS] = {
    [FALLBACK_QUORUM] = {"quorum", "the connection's quorum is not a majority of all replicas"},
    [FALLBACK_UNAVAILABLE] =
        {"unavailable", "a key lacks a majority of its replicas, or has a lock that cannot be resolved"},
    [FALLBACK_OVERLOADED] = {"overloaded", "the gateway or a node has no room for the transaction"},
    [FALLBACK_LIMIT] =
        {"limit", "it exceeds a limit of a transaction, such as 10000 keys, 5000 writes or 16 MiB; split it"},
    [FALLBACK_MERGEABLE] = {"mergeable", "a key is a causal key, or a counter or set that merges"},
};

static const char *reason_text(const struct command *c, enum fallback_reason reason)
{
    if (reason == FALLBACK_LIMIT && command_has(c, CMD_EXEC) && multi_of(c)->scope == MULTI_CLUSTER)
        return "the transaction contains SCRIPT or a command on all keys; send that command outside MULTI";
    if (reason == FALLBACK_LIMIT && atomicity_keys_max(c) == KV_TXN_KEYS_MAX)
        return "it has more than 100 keys or 16 MiB, and the gateway has --atomicity off";
    return REASONS[reason].text;
}

static void record(const struct command *c, enum fallback_reason reason)
{
    struct fallbacks *all = &c->conn->redis->fallbacks;
    struct log_limit *limit = &all->logs[reason];
    all->counts[reason]++;
    if (!log_allowed(uv_hrtime() / 1000, &limit->last_us, &limit->suppressed))
        return;
    log_line(&c->gate->log, reason == FALLBACK_QUORUM ? LOG_INFO : LOG_WARN,
             "event=not_atomic command=%s reason=%s suppressed=%" PRIu64 " text=\"%s\"", c->info->name,
             REASONS[reason].label, limit->suppressed, reason_text(c, reason));
    limit->suppressed = 0;
}

bool atomicity_can_split(const struct command *c)
{
    return command_has(c, CMD_EXEC) ? multi_can_split(multi_of(c)) : command_has(c, CMD_SPLITS) && !c->waiter;
}

/* Whether --atomicity off or a smaller quorum makes the command work key by key from the start. The other commands that can be split
 * do so only where no transaction could run them. */
static bool prefers_availability(const struct command *c)
{
    if (c->conn->strict || c->gate->o->atomicity == ATOMICITY_REQUIRE || command_has(c, CMD_STORES))
        return false;
    return !command_has(c, CMD_EXEC) || multi_prefers_availability(multi_of(c));
}

static bool is_below_majority(const struct gate *g, uint8_t quorum)
{
    return gate_uses_local_quorums(g->o) || (quorum && quorum < g->majority);
}

bool atomicity_allows_plain_delete(const struct command *c, int status)
{
    return prefers_availability(c) &&
           (status == KV_E_BUSY || (status == KV_E_UNAVAILABLE && is_below_majority(c->gate, c->conn->w)));
}

static bool has_smaller_quorum(const struct command *c)
{
    return is_below_majority(c->gate, command_only_reads(c) ? c->conn->r : c->conn->w);
}

static bool skips_transaction(const struct command *c)
{
    return prefers_availability(c) &&
           (command_has(c, CMD_COMBINES) ? gate_uses_local_quorums(c->gate->o) : has_smaller_quorum(c));
}

/* Whether the gateway's setting lets the command work key by key, after `reason` has ruled out a transaction. By default, a user who
 * has not asked for less loses atomicity in two cases only. Reads stay as available as GET, and data can always be deleted. */
static bool may_split(const struct command *c, enum fallback_reason reason)
{
    if (c->gate->o->atomicity != ATOMICITY_PREFER)
        return c->gate->o->atomicity == ATOMICITY_OFF;
    if (!c->conn->strict && has_smaller_quorum(c))
        return true;
    if (reason == FALLBACK_UNAVAILABLE)
        return command_has(c, CMD_READONLY) && !command_has(c, CMD_COMBINES);
    return (reason == FALLBACK_LIMIT || reason == FALLBACK_OVERLOADED) && command_has(c, CMD_DELETES);
}

uint32_t atomicity_keys_max(const struct command *c)
{
    bool is_off = c->gate->o->atomicity == ATOMICITY_OFF && !c->conn->strict;
    return is_off ? KV_TXN_KEYS_MAX : KV_TXN_LARGE_KEYS_MAX;
}

bool atomicity_writes_fit(const struct command *c, const struct key_set *keys)
{
    if (keys->overflowed || keys->count > atomicity_keys_max(c))
        return false;
    if (c->gate->o->atomicity == ATOMICITY_REQUIRE || command_has(c, CMD_STORES))
        return true;
    size_t name_bytes = 0;
    for (uint32_t i = 0; i < keys->count; i++)
        name_bytes += keys->at[i].key.len;
    return kv_txn_writes_fit(keys->count, name_bytes);
}

enum command_route atomicity_choose(struct command *c, enum command_route atomic,
                                    enum fallback_reason obstacle)
{
    enum gate_atomicity mode = c->gate->o->atomicity;
    if (c->form == FORM_KEY_BY_KEY || (mode == ATOMICITY_OFF && prefers_availability(c)))
        return ROUTE_KEY_BY_KEY;
    if (skips_transaction(c))
        obstacle = FALLBACK_QUORUM;
    if (obstacle == FALLBACK_NONE)
        return atomic;
    if (mode == ATOMICITY_REQUIRE) {
        command_unsupported(c, "%s cannot be atomic, so --atomicity require refuses it: %s; nothing was done",
                            c->info->name, reason_text(c, obstacle));
        return ROUTE_REFUSED;
    }
    /* The other obstacles are the user's choice: a quorum, or --crdt-prefix. */
    if (obstacle == FALLBACK_LIMIT && !may_split(c, obstacle)) {
        command_unsupported(c, "%s cannot be atomic: %s. Nothing was done" ADVICE, c->info->name,
                            reason_text(c, obstacle));
        return ROUTE_REFUSED;
    }
    record(c, obstacle);
    return ROUTE_KEY_BY_KEY;
}

/* Counts as route.c does: a read counts each repetition of a key. */
static uint32_t key_count(const struct command *c)
{
    return command_has(c, CMD_WRITE) ? c->place.keys.count : command_key_end(c) - command_first_key(c);
}

/* Returns FALLBACK_NONE if the command must fail with every setting. */
static enum fallback_reason reason_of(const struct command *c, int status)
{
    bool strict_exec = c->conn->strict && command_has(c, CMD_EXEC);
    bool strict_and_large = c->conn->strict && !strict_exec && key_count(c) > KV_TXN_KEYS_MAX;
    if (!atomicity_can_split(c))
        return FALLBACK_NONE;
    switch (status) {
    case KV_E_WRONG_TYPE: return strict_exec ? FALLBACK_NONE : FALLBACK_MERGEABLE;
    case KV_E_TOO_LARGE: return strict_exec ? FALLBACK_NONE : FALLBACK_LIMIT;
    case KV_E_AGAIN: /* --lock-wait has passed, and contention is no reason to give up atomicity. */
    case KV_E_CLOSED:
    case KV_E_NO_NODE:
    case KV_E_NOT_PERMITTED: return FALLBACK_NONE;
    case KV_E_FULL:
    case KV_E_OVERLOADED:
        return strict_and_large || prefers_availability(c) ? FALLBACK_OVERLOADED : FALLBACK_NONE;
    default: return prefers_availability(c) ? FALLBACK_UNAVAILABLE : FALLBACK_NONE;
    }
}

bool atomicity_fall_back(struct command *c, int status)
{
    enum fallback_reason reason = reason_of(c, status);
    if (reason == FALLBACK_NONE || !may_split(c, reason) || !c->gate->kv)
        return false;
    record(c, reason);
    line_leave(&c->place);
    buf_deinit(&c->scratch);
    c->form = FORM_KEY_BY_KEY;
    c->arena.limit_bytes += c->arena.used_bytes; /* The failed attempt must not count against the second. */
    if (command_has(c, CMD_EXEC))
        multi_release(c);
    else
        c->info->run(c);
    return true;
}

const char *atomicity_advise(const struct command *c, int status, const char *message, struct advice *storage)
{
    if (c->gate->o->atomicity != ATOMICITY_PREFER || reason_of(c, status) == FALLBACK_NONE)
        return message;
    (void)snprintf(storage->text, sizeof storage->text, "%.*s" ADVICE, CAUSE_MAX_BYTES, message);
    return storage->text;
}

int atomicity_write_metrics(const struct fallbacks *fallbacks, struct buf *out)
{
    int rc = buf_printf(
        out, "# HELP gureum_gate_not_atomic_total Redis commands on several keys that ran key by key.\n"
             "# TYPE gureum_gate_not_atomic_total counter\n");
    for (int i = FALLBACK_NONE + 1; i < FALLBACK_REASONS && rc == KV_OK; i++)
        rc = buf_printf(out, "gureum_gate_not_atomic_total{reason=\"%s\"} %" PRIu64 "\n", REASONS[i].label,
                        fallbacks->counts[i]);
    return rc;
}
