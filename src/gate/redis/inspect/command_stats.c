#include "gate/redis/inspect/command_stats.h"

#include <inttypes.h>

#include "gate/redis/redis.h"
#include "gate/redis/refusal.h"
#include "gate/word.h"

static bool is_redis(const struct metrics_call *call)
{
    return strcmp(call->door, "redis") == 0;
}

void command_stats_write_info(const struct redis_conn *conn, struct buf *out)
{
    const struct metrics *m = &conn->gate->metrics;
    (void)buf_printf(out, "# Commandstats\r\n");
    for (const struct metrics_call *call = m->calls; call < m->calls + m->call_count; call++) {
        uint64_t calls = call->count - call->released - call->rejected;
        if (is_redis(call))
            (void)buf_printf(out,
                             "cmdstat_%s:calls=%" PRIu64 ",usec=%" PRIu64 ",usec_per_call=%.2f,"
                             "rejected_calls=%" PRIu64 ",failed_calls=%" PRIu64 "\r\n",
                             call->name, calls, call->us, calls ? (double)call->us / (double)calls : 0,
                             call->rejected, call->errors - call->rejected);
    }
}

static bool is_asked_for(const struct command *c, const struct metrics_call *call)
{
    bool named = c->argc == 2;
    for (uint32_t i = 2; i < c->argc && !named; i++)
        named = word_is(c->argv[i], call->name);
    return named && is_redis(call) && command_may_count(c);
}

/* The counts are cumulative. The last bucket has no upper end, so only `calls` includes it. */
static void reply_histogram(struct reply *r, const struct metrics_call *call)
{
    uint64_t sum = 0;
    reply_text(r, call->name);
    reply_map(r, 2);
    reply_text(r, "calls");
    reply_integer(r, (int64_t)call->count);
    reply_text(r, "histogram_usec");
    reply_map(r, METRICS_BUCKETS - 1);
    for (uint32_t i = 0; i < METRICS_BUCKETS - 1; i++) {
        sum += call->buckets[i];
        reply_integer(r, (int64_t)METRICS_ENDS_US[i]);
        reply_integer(r, (int64_t)sum);
    }
}

static void list_histograms(struct command *c)
{
    const struct metrics *m = &c->gate->metrics;
    struct reply *r = command_reply(c);
    size_t count = 0;
    for (uint32_t i = 0; i < m->call_count; i++)
        count += is_asked_for(c, &m->calls[i]);
    reply_map(r, count);
    for (uint32_t i = 0; i < m->call_count; i++)
        if (is_asked_for(c, &m->calls[i]))
            reply_histogram(r, &m->calls[i]);
    command_done(c);
}

/* redis_exporter sends these subcommands with every scrape, so refusing them would keep an alert firing. LATEST is empty,
 * as in a Redis whose latency monitor is off, which is the default. */
void run_latency(struct command *c)
{
    if (word_is(c->argv[1], "histogram") && c->argc - 2 <= METRICS_CALLS_MAX) {
        list_histograms(c);
    } else if (word_is(c->argv[1], "latest") && c->argc == 2) {
        reply_array(command_reply(c), 0);
        command_done(c);
    } else {
        refuse_subcommand(c, "HISTOGRAM, LATEST");
    }
}
