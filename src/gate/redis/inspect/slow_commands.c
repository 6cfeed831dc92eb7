#include "gate/redis/inspect/slow_commands.h"

#include <stdlib.h>

#include "base/assert.h"
#include "gate/redis/redis.h"
#include "gate/redis/refusal.h"
#include "gate/word.h"

#define GET_DEFAULT 10

struct slow_command {
    uint64_t ended_s, duration_us;
    struct excerpt excerpt;
    struct audit_address address;
    char client_name[REDIS_NAME_MAX + 1];
};

void slow_commands_init(struct slow_commands *log, uint32_t threshold_ms)
{
    *log = (struct slow_commands){.threshold_us = threshold_ms ? (int64_t)threshold_ms * 1000 : -1,
                                  .count_max = SLOW_COMMANDS_DEFAULT};
}

void slow_commands_deinit(struct slow_commands *log)
{
    free(log->ring);
}

void slow_commands_resize(struct slow_commands *log, uint32_t count_max)
{
    KV_ASSERT(count_max <= SLOW_COMMANDS_MAX);
    log->count_max = count_max;
    log->count = log->count < count_max ? log->count : count_max;
}

/* Blocking commands wait on purpose, and idle workers would fill the log with them. */
void slow_commands_begin(struct command *c)
{
    if (!c->cell && c->conn->redis->slow_commands.threshold_us >= 0 && !command_has(c, CMD_BLOCKING))
        excerpt_take(&c->excerpt, c->argv, c->argc, command_has(c, CMD_SECRET));
}

void slow_commands_end(const struct command *c, uint64_t duration_us)
{
    struct slow_commands *log = &c->conn->redis->slow_commands;
    if (c->excerpt.argc == 0 || log->threshold_us < 0 || duration_us < (uint64_t)log->threshold_us)
        return;
    if (!log->ring && !(log->ring = calloc(SLOW_COMMANDS_MAX, sizeof *log->ring)))
        return;
    struct slow_command *entry = &log->ring[log->next_id++ % SLOW_COMMANDS_MAX];
    *entry = (struct slow_command){.ended_s = gate_wall_ms() / 1000,
                                   .duration_us = duration_us,
                                   .excerpt = c->excerpt,
                                   .address = c->conn->session.address};
    memcpy(entry->client_name, c->conn->name, sizeof entry->client_name);
    log->count += log->count < log->count_max;
}

static void reply_entry(struct reply *r, const struct slow_commands *log, uint64_t id)
{
    const struct slow_command *entry = &log->ring[id % SLOW_COMMANDS_MAX];
    reply_array(r, 6);
    reply_integer(r, (int64_t)id);
    reply_integer(r, (int64_t)entry->ended_s);
    reply_integer(r, (int64_t)entry->duration_us);
    excerpt_reply(&entry->excerpt, r);
    reply_text(r, entry->address.text);
    reply_text(r, entry->client_name);
}

static void list_entries(struct command *c, const struct slow_commands *log)
{
    int64_t wanted = GET_DEFAULT;
    if (c->argc == 3 && (!word_integer(c->argv[2], &wanted) || wanted < -1)) {
        command_error(c, "ERR count should be greater than or equal to -1");
        return;
    }
    uint32_t count = wanted == -1 || wanted > log->count ? log->count : (uint32_t)wanted;
    struct reply *r = command_reply(c);
    reply_array(r, count);
    for (uint32_t i = 1; i <= count; i++)
        reply_entry(r, log, log->next_id - i);
    command_done(c);
}

void run_slowlog(struct command *c)
{
    struct slow_commands *log = &c->conn->redis->slow_commands;
    if (!command_require_operator(c, "slowlog"))
        return;
    if (word_is(c->argv[1], "get") && c->argc <= 3) {
        list_entries(c, log);
    } else if (word_is(c->argv[1], "len") && c->argc == 2) {
        command_integer(c, log->count);
    } else if (word_is(c->argv[1], "reset") && c->argc == 2) {
        log->count = 0;
        command_ok(c);
    } else {
        refuse_subcommand(c, "GET, LEN, RESET");
    }
}
