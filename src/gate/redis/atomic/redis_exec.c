/* An atomic transaction: EXEC is a part that runs the queued commands on the cells, in slices. A command that fails as it
 * would in Redis gets its error, and the others go on. A refusal that Redis would not give discards the whole transaction. */
#include <stdio.h>
#include <stdlib.h>

#include "gate/redis/redis.h"

#define REPLY_MEMORY_SHARE \
    4u /* The replies may take a quarter of --memory, since they may be copied once more. */

#define REPEATED_ERRORS_MAX 256u

struct exec {
    struct command *command;
    struct task task;
    struct bytes left; /* The current chunk's commands that have not begun. */
    const struct multi_chunk *next;
    struct resp parser;
    struct bytes *argv;
    uint32_t begun;
    struct command part;
};

static void free_exec(struct exec *e)
{
    resp_deinit(&e->parser);
    free(e->argv);
    free(e);
}

/* Drops the changes and the replies. The caller gives the one reply that remains. */
static struct command *discard(struct exec *e)
{
    struct command *c = e->command;
    if (multi_of(c)
            ->script) /* The savepoint is that of the last script, and the round has no other member. */
        step_discard(cell_step(c->cell));
    else
        step_rollback(cell_step(c->cell));
    buf_deinit(&c->own);
    free_exec(e);
    return c;
}

static void abort_for_watch(struct command *c)
{
    monitor_report_exec(c);
    reply_null_array(command_reply(c));
    command_done(c);
}

static void abort_for_refusal(struct exec *e)
{
    struct step_host *host = part_host(e->command);
    enum refusal refusal = host->refusal;
    uint32_t number = e->begun;
    host->refusal = REFUSAL_NONE;
    e->command->error_has_scope = true;
    command_refuse(discard(e), refusal, "%.*s (command %u; the whole transaction was discarded)",
                   400 - (int)strlen(refusal_prefix(refusal)), host->refusal_text, number);
}

static void succeed(struct exec *e)
{
    struct command *c = e->command;
    free_exec(e);
    monitor_report_exec(c);
    command_done(c);
}

/* The queue holds only whole commands, so parsing can fail only for lack of memory. */
static bool parse_next(struct exec *e)
{
    size_t used;
    resp_reset(&e->parser);
    if (resp_next(&e->parser, e->left, SIZE_MAX, &used) != RESP_COMMAND)
        return false;
    struct bytes *argv = realloc(e->argv, e->parser.count * sizeof *argv);
    if (!argv)
        return false;
    e->argv = argv;
    for (uint32_t i = 0; i < e->parser.count; i++)
        argv[i] = resp_word(&e->parser, e->left, i);
    e->left = bytes_of(e->left.data + used, e->left.len - used);
    return true;
}

/* Returns false if the transaction has ended. */
static bool finish_part(struct exec *e)
{
    struct command *c = e->command;
    uint32_t limit_mib = c->gate->o->memory_mib;
    if (!part_finish(&e->part, &c->own))
        abort_for_refusal(e);
    else if (c->own.len > ((size_t)limit_mib << 20) / REPLY_MEMORY_SHARE || !command_charge(c, c->own.cap))
        command_overloaded(discard(e), "the replies are too large for --memory %u; nothing was done",
                           limit_mib);
    else
        return true;
    return false;
}

static void run_commands_in_slice(struct task *task)
{
    struct exec *e = container_of(task, struct exec, task);
    struct command *c = e->command;
    struct tasks *tasks = &c->conn->redis->tasks;
    while (!e->part.done || finish_part(e)) {
        if (e->left.len == 0 && e->next) {
            e->left = buf_bytes(&e->next->commands);
            e->next = e->next->next;
        }
        if (e->left.len == 0) {
            watch_guard_commit(&multi_of(c)->watches, cell_step(c->cell));
            succeed(e);
            return;
        }
        if (task_slice_over(tasks)) {
            task_defer(tasks, task);
            return;
        }
        if (!parse_next(e)) {
            command_overloaded(discard(e), "out of memory; nothing was done");
            return;
        }
        e->begun++;
        part_init(&e->part, c, c->cell, e->argv, e->parser.count);
        e->part.database = multi_of(c)->database;
        if (command_has(&e->part, CMD_EVAL)) /* A script that fails undoes only its own changes. */
            step_save(cell_step(c->cell));
        if (!part_run(&e->part, run_command, task))
            return;
    }
}

void exec_on_cell(struct command *c)
{
    struct multi *m = multi_of(c);
    m->database = c->database;
    if (watch_is_broken(&m->watches, cell_step(c->cell))) {
        abort_for_watch(c);
        return;
    }
    struct exec *e = malloc(sizeof *e);
    if (!e) {
        command_overloaded(c, "out of memory; nothing was done");
        return;
    }
    *e = (struct exec){.command = c, .task = {.run = run_commands_in_slice}, .next = m->first};
    reply_array(command_reply(c), m->count);
    run_commands_in_slice(&e->task);
}

/* phpredis does not look at the type of EXEC's reply. After a single error, version 5 waits for one reply per command until
 * it times out, and version 6 returns false, as after a WATCH conflict. Both throw on an error inside an array. ioredis, in
 * contrast, rejects its promise only on a single error. phpredis does not announce itself, but it neither uses RESP3 nor sends
 * CLIENT SETINFO, and it spells EXEC in capitals, which ioredis does not. */
static bool may_be_phpredis(const struct command *exec)
{
    return !exec->conn->resp3 && !exec->conn->library[0] && bytes_eq(exec->argv[0], bytes_str("EXEC"));
}

void exec_adapt_error(struct command *c)
{
    const struct multi *m = multi_of(c);
    struct reply *reply = &c->reply;
    if (!c->info || !command_has(c, CMD_EXEC) || m->next != MULTI_FORGET || m->count == 0 || reply->failed ||
        !may_be_phpredis(c))
        return;
    char error[512];
    int len = (int)(reply->to->len - c->reply_from) - 3; /* Without the dash and the end of the line. */
    (void)snprintf(error, sizeof error, "%.*s", len, (const char *)reply->to->data + c->reply_from + 1);
    const char *scope = c->error_has_scope ? "" : " (this applies to the whole transaction)";
    reply->to->len = c->reply_from;
    reply_array(reply, m->count);
    uint32_t i = 0;
    for (; i < m->count && i < REPEATED_ERRORS_MAX; i++)
        reply_error(reply, "%.470s%s", error, scope);
    /* phpredis chains its exceptions in quadratic time, and does not throw on ERR. The short text also keeps the reply about
     * as small as the queued commands. */
    for (; i < m->count && !reply->failed; i++)
        reply->failed = buf_append(reply->to, bytes_str("-ERR see above\r\n")) != KV_OK;
}
