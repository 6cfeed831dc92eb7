#include "gate/redis/lua/eval.h"

#include <stdlib.h>

#include "base/hash.h"
#include "gate/redis/lua/cache.h"
#include "gate/redis/lua/lanes.h"
#include "gate/redis/lua/loan.h"
#include "gate/redis/lua/pool.h"
#include "gate/redis/lua/shebang.h"
#include "gate/redis/redis.h"
#include "gate/redis/refusal.h"
#include "gate/redis/lua/script_sharing.h"
#include "gate/redis/atomic/step.h"
#include "gate/word.h"

#define CACHE_MAX_COUNT 4096u
#define FIRST_KEY       3u /* EVAL SCRIPT COUNT KEY... ARG... */

/* A short script has few commands, so round trips cost it less than copying a string that is larger than this. */
#define SMALL_STRING_BYTES (64u << 10)

/* The same for a collection in a shared round. A loan would encode and decode it for each script. */
#define SMALL_COLLECTION_BYTES (4u << 10)

/* Each script of a large MULTI would borrow the keys of all others, which takes quadratic time. */
#define UNDECLARED_LOANS_MAX 100u

/* Waiting takes no CPU time, so a script that scans for ever needs another limit. */
#define SCANNING_MAX_S 10u

#define NO_SCRIPT "NOSCRIPT No matching script. Please use EVAL."
#define NO_MEMORY "the gateway is out of memory; nothing was changed"

struct scripts {
    struct script_cache sources;
    struct script_pool *pool;
    struct script_sharing sharing;
    struct lane_history waited; /* The scripts whose last run has needed LANE_WAITING. They begin there. */
};

struct scripts *scripts_new(struct gate *gate)
{
    struct scripts *scripts = calloc(1, sizeof *scripts);
    if (!scripts || !(scripts->pool = script_pool_new(gate))) {
        free(scripts);
        return NULL;
    }
    script_cache_init(&scripts->sources, CACHE_MAX_COUNT, (size_t)gate->o->script_max_mib << 20);
    script_sharing_start(&scripts->sharing, gate->peers, &scripts->sources);
    return scripts;
}

void scripts_stop(struct scripts *scripts)
{
    script_pool_stop(scripts->pool);
}

void scripts_free(struct scripts *scripts)
{
    if (!scripts)
        return;
    script_cache_clear(&scripts->sources);
    script_pool_free(scripts->pool);
    free(scripts);
}

/* ---- the script cache ---- */

static struct script_cache *cache_of(const struct command *c)
{
    return &c->conn->redis->scripts->sources;
}

/* Each key prefix has its own scope, so that a prefix-limited user cannot probe for the scripts of others. */
static uint64_t scope_of(const struct command *c)
{
    const char *prefix = c->conn->who.prefix;
    return prefix[0] ? hash64(bytes_str(prefix)) : 0;
}

static bool find_source(const struct command *c, struct bytes hex, struct script_digest *digest,
                        struct bytes *source)
{
    if (!script_digest_parse(hex, digest))
        return false;
    digest->scope = scope_of(c);
    return script_cache_get(cache_of(c), digest, source);
}

/* ---- a job for a worker ---- */

/* The current command of a script in LANE_WAITING. */
struct waiting_call {
    enum { PART_NONE, PART_BEGUN, PART_ORPHANED /* The script has lost its worker. */ } state;
    struct command part;
    struct task resume;
    struct bytes error;   /* The reply of a script that has lost its worker. */
    uint64_t deadline_ms; /* For scans; 0 before the first one. */
};

/* The state of an EVAL or SCRIPT LOAD command. */
struct eval {
    struct script_job job;
    struct command *command;
    struct script_digest digest;
    struct bytes source; /* data NULL: the script is in the cache, and is looked up when a worker is free */
    uint32_t key_count;
    bool read_only;
    enum loan_rights rights;
    bool expected_to_wait; /* It has begun in LANE_WAITING. */
    uint32_t waits_before; /* The step's count when the run began. */
    size_t trace_start;    /* Each run of the script replaces the lines for MONITOR from here on. */
    struct waiting_call waiting;
};

static struct eval *eval_of(struct script_job *job)
{
    return container_of(job, struct eval, job);
}

/* Returns false after an answer. */
static bool check_size(struct command *c, size_t bytes)
{
    uint32_t limit_mib = c->gate->o->script_max_mib;
    if (bytes <= (size_t)limit_mib << 20)
        return true;
    command_unsupported(c, "a script with its arguments is limited to %u MiB (kvgate --script-max)",
                        limit_mib);
    return false;
}

/* Checks a script that a client has sent, and computes its digest. Returns false after an answer. */
static bool accept_source(struct eval *e, struct bytes source)
{
    struct command *c = e->command;
    if (!check_size(c, source.len))
        return false;
    if (!script_digest_of(source, &e->digest)) {
        command_overloaded(c, NO_MEMORY);
        return false;
    }
    e->digest.scope = scope_of(c);
    e->source = source.len ? source : bytes_str("");
    return true;
}

/* Applies the flags of the `#!lua` line. Returns false after an answer. */
static bool apply_shebang(struct eval *e, struct bytes source)
{
    char error[SHEBANG_ERROR_BYTES];
    enum shebang shebang = shebang_parse(source, error);
    if (shebang == SHEBANG_INVALID || shebang == SHEBANG_TOO_LONG) {
        command_refuse(e->command, shebang == SHEBANG_TOO_LONG ? REFUSAL_UNSUPPORTED : REFUSAL_NONE, "%s",
                       error);
        return false;
    }
    if (shebang == SHEBANG_WRITES && e->read_only) {
        command_error(e->command, "ERR Can not execute a script with write flag using *_ro command.");
        return false;
    }
    e->read_only |= shebang == SHEBANG_NO_WRITES;
    return true;
}

/* Appends the digest, the source and the command's words from `first` on. Returns false after an answer. */
static bool write_request(struct eval *e, uint32_t first, struct buf *body)
{
    struct command *c = e->command;
    struct bytes source = e->source;
    if (!source.data && !script_cache_get(cache_of(c), &e->digest, &source)) {
        command_error(c, NO_SCRIPT);
        return false;
    }
    size_t bytes = source.len;
    for (uint32_t i = first; i < c->argc; i++)
        bytes += c->argv[i].len;
    if (!check_size(c, bytes) || !apply_shebang(e, source))
        return false;
    bool ok =
        script_word_put(body, bytes_str(e->digest.hex)) == KV_OK && script_word_put(body, source) == KV_OK;
    for (uint32_t i = first; ok && i < c->argc; i++)
        ok = script_word_put(body, c->argv[i]) == KV_OK;
    if (!ok)
        command_overloaded(c, NO_MEMORY);
    return ok;
}

static void forward_reply(struct command *c, enum refusal refusal, struct bytes resp)
{
    struct reply *reply = command_reply(c);
    reply->failed |= buf_append(reply->to, resp) != KV_OK;
    reply->refusal = refusal;
    c->failed = resp.len && resp.data[0] == '-';
    command_done(c);
}

static void submit(struct eval *e)
{
    const struct redis_conn *conn = e->command->conn;
    e->job.identity = hash64(bytes_str(e->digest.hex)) + conn->id;
    struct scripts *scripts = conn->redis->scripts;
    e->expected_to_wait = e->job.call && lane_remembers(&scripts->waited, e->job.identity);
    if (e->expected_to_wait)
        script_pool_submit_waiting(scripts->pool, &e->job);
    else
        script_pool_submit(scripts->pool, &e->job);
}

/* ---- EVAL ---- */

static bool is_costly_to_lend(const struct step_state *step, const struct cell *cell)
{
    if (collection_kind_of(cell->now.value) == COLLECTION_NONE)
        return cell->now.value.len > SMALL_STRING_BYTES;
    return step->shared && collection_counted_bytes(cell->now.value) > SMALL_COLLECTION_BYTES;
}

/* One command may use several keys, so the worker gets either all values or none. */
static enum loan_rights rights_of(const struct eval *e)
{
    const struct command *c = e->command;
    const struct step_state *step = cell_step(c->cell);
    bool open = !gate_asks_who(c->gate), writes = !e->read_only;
    if (e->job.lane == LANE_WAITING || step->visible_count == 0 ||
        step->visible_count > e->key_count + UNDECLARED_LOANS_MAX)
        return LOAN_NONE;
    if (c->conn->redis->monitors.count && e->job.lane == 0) /* MONITOR sees only what the gateway runs. */
        return LOAN_NONE;
    list_each (it, &step->visible) {
        const struct cell *cell = &container_of(it, struct step_cell, visible)->cell;
        if ((e->job.lane == 0 && is_costly_to_lend(step, cell)) ||
            !(open || identity_may(&c->conn->who, false, cell->key)))
            return LOAN_NONE;
        writes &= open || identity_may(&c->conn->who, true, cell->key);
    }
    return writes ? LOAN_WRITE : LOAN_READ;
}

static bool begin_eval(struct script_job *job, struct script_header *header, struct buf *body)
{
    struct eval *e = eval_of(job);
    struct command *c = e->command;
    if (job->lane > 0) /* The interrupted run may have changed a value that was not lent. */
        step_rollback(cell_step(c->cell));
    monitor_rewind(&part_host(c)->trace, e->trace_start);
    if (!write_request(e, FIRST_KEY, body))
        return false;
    size_t loan_start = body->len;
    e->rights = rights_of(e);
    e->waits_before = part_host(c)->waits;
    if (!loan_put(body,
                  (struct loan_terms){e->rights, c->database, c->gate->o->collection_max_mib,
                                      c->gate->o->read_max_mib, c->gate->clock_offset_us,
                                      gate_time_may_be_late(c->gate)},
                  cell_step(c->cell)) ||
        !command_charge(c, body->len - loan_start)) {
        command_overloaded(c, NO_MEMORY);
        return false;
    }
    header->type = SCRIPT_RUN;
    header->number = e->key_count;
    header->flags = c->conn->resp3 ? SCRIPT_RESP3 : 0;
    header->attachment_len = (uint32_t)(body->len - loan_start);
    return true;
}

static enum script_call collect_reply(struct script_job *job, struct buf *to)
{
    struct waiting_call *call = &eval_of(job)->waiting;
    call->state = PART_NONE;
    return step_end_call(&call->part, to) ? CALL_REPLIED : CALL_REFUSED;
}

static bool scans_too_long(struct waiting_call *call)
{
    uint64_t now_ms = uv_now(call->part.gate->loop);
    if (!call->part.info || !command_has(&call->part, CMD_LISTS_KEYS))
        return false;
    if (!call->deadline_ms)
        call->deadline_ms = now_ms + SCANNING_MAX_S * UINT64_C(1000);
    return now_ms > call->deadline_ms;
}

static enum script_call call_command(struct script_job *job, struct bytes *argv, uint32_t argc, bool resp3,
                                     struct buf *to)
{
    struct eval *e = eval_of(job);
    struct waiting_call *call = &e->waiting;
    const struct command_info *info = command_find(argv[0]);
    if (info && e->read_only && (info->flags & (CMD_WRITE | CMD_PUBLISH))) {
        struct reply reply = {.to = to};
        reply_error(&reply, "ERR Write commands are not allowed from read-only scripts.");
        return reply.failed ? CALL_REFUSED : CALL_REPLIED;
    }
    if (job->lane != LANE_WAITING)
        return step_call(e->command, argv, argc, resp3, to) ? CALL_REPLIED : CALL_REFUSED;
    call->state = PART_BEGUN;
    part_init(&call->part, e->command, e->command->cell, argv, argc);
    if (scans_too_long(call))
        command_overloaded(
            &call->part,
            "the script has scanned for more than %u s; run SCAN outside the script. Nothing was changed",
            SCANNING_MAX_S);
    else if (!step_begin_call(&call->part, resp3, &call->resume))
        return CALL_PENDING;
    return collect_reply(job, to);
}

static void lend_page(struct script_job *job, struct bytes key, const struct page_id *id, struct buf *to)
{
    struct command *c = eval_of(job)->command;
    if (step_is_visible(step_find(cell_step(c->cell), key)))
        paging_lend(&c->conn->redis->paging, key, id, to);
}

/* A pending command uses the cells, so it has to end before its script. Returns false if it has not ended yet. */
static bool drop_pending_call(struct eval *e, struct bytes error)
{
    struct waiting_call *call = &e->waiting;
    struct buf unused = {0};
    if (!call->part.done) {
        call->state = PART_ORPHANED;
        call->error = arena_copy(&e->command->arena, error);
        return false;
    }
    list_remove(&call->resume.link);
    (void)collect_reply(&e->job, &unused);
    buf_deinit(&unused);
    return true;
}

static void end_eval(struct script_job *job, enum script_outcome outcome, struct bytes reply,
                     struct bytes value)
{
    struct eval *e = eval_of(job);
    struct command *c = e->command;
    struct step_state *step = cell_step(c->cell);
    if (e->waiting.state != PART_NONE && !drop_pending_call(e, reply))
        return;
    if (job->refusal == REFUSAL_MUST_WAIT || part_host(c)->refusal == REFUSAL_MUST_WAIT) {
        part_host(c)->refusal = REFUSAL_NONE;
        script_pool_submit_waiting(c->conn->redis->scripts->pool, job);
        return;
    }
    bool waited = part_host(c)->waits != e->waits_before;
    lane_record(&c->conn->redis->scripts->waited, job->identity, waited);
    if (e->expected_to_wait && !waited && job->refusal == REFUSAL_OVERLOADED && !part_host(c)->refusal) {
        step_rollback(step); /* With a loan, the script may stay within its CPU time. */
        submit(e);
        return;
    }
    if (e->source.data && (outcome == SCRIPT_RETURNED || outcome == SCRIPT_RAISED))
        (void)script_cache_put(cache_of(c), &e->digest,
                               e->source); /* On failure, EVALSHA answers NOSCRIPT. */
    if (outcome != SCRIPT_RETURNED)
        loan_abandon(step, e->rights);
    if (reply.len && (!value.len || loan_take_changes(value, step)))
        forward_reply(c, job->refusal, reply);
    else /* If the gateway has refused one of the commands, the step answers with that refusal instead. */
        command_overloaded(c, NO_MEMORY);
}

static void on_call_ended(struct task *task)
{
    struct eval *e = container_of(task, struct eval, waiting.resume);
    if (e->waiting.state == PART_ORPHANED)
        end_eval(&e->job, SCRIPT_STOPPED, e->waiting.error, (struct bytes){0});
    else
        script_pool_resume(e->command->conn->redis->scripts->pool, &e->job);
}

/* Returns false after an answer. */
static bool count_keys(struct command *c, uint32_t *out)
{
    int64_t count;
    if (!command_number(c, FIRST_KEY - 1, &count))
        return false;
    if (count < 0 || count > c->argc - FIRST_KEY) {
        command_error(c, count < 0 ? "ERR Number of keys can't be negative"
                                   : "ERR Number of keys can't be greater than number of args");
        return false;
    }
    *out = (uint32_t)count;
    return true;
}

uint32_t script_keys(const struct command *c, const struct bytes **keys)
{
    int64_t count;
    if (!command_has(c, CMD_EVAL) || !word_integer(c->argv[FIRST_KEY - 1], &count) || count <= 0 ||
        count > c->argc - FIRST_KEY)
        return 0;
    *keys = c->argv + FIRST_KEY;
    return (uint32_t)count;
}

/* A client's command starts a step. The step reads the keys and calls this function again with cells, once per attempt. */
void run_eval(struct command *c)
{
    struct eval eval = {.job = {.begin = begin_eval,
                                .call = call_command,
                                .lend_page = lend_page,
                                .collect = collect_reply,
                                .end = end_eval},
                        .waiting = {.resume = {.run = on_call_ended}},
                        .command = c,
                        .read_only = command_has(c, CMD_READONLY)};
    struct bytes cached;
    bool by_digest = c->info->variant & VAR_DIGEST;
    if (by_digest && c->argv[1].len != SCRIPT_DIGEST_LEN) { /* Redis checks this before the number of keys. */
        command_error(c, NO_SCRIPT);
    } else if (!count_keys(c, &eval.key_count)) {
        return;
    } else if (by_digest && !find_source(c, c->argv[1], &eval.digest, &cached)) {
        command_error(c, NO_SCRIPT);
    } else if (!command_route(c)) {
        return;
    } else if ((by_digest || accept_source(&eval, c->argv[1])) && command_state(c, sizeof eval)) {
        eval.trace_start = monitor_position(&part_host(c)->trace);
        submit(memcpy(c->state, &eval, sizeof eval));
    }
}

/* ---- SCRIPT ---- */

static bool begin_load(struct script_job *job, struct script_header *header, struct buf *body)
{
    struct eval *e = eval_of(job);
    header->type = SCRIPT_COMPILE;
    return write_request(e, e->command->argc, body);
}

static void end_load(struct script_job *job, enum script_outcome outcome, struct bytes error,
                     struct bytes value)
{
    struct eval *e = eval_of(job);
    struct command *c = e->command;
    (void)value;
    if (outcome != SCRIPT_RETURNED) {
        forward_reply(c, job->refusal, error);
    } else if (script_cache_put(cache_of(c), &e->digest, e->source)) {
        script_sharing_send(&c->conn->redis->scripts->sharing, e->digest.scope, e->source);
        reply_text(command_reply(c), e->digest.hex);
        command_done(c);
    } else {
        command_overloaded(c, NO_MEMORY);
    }
}

/* Compiling can take long, so a worker does it. */
static void load_script(struct command *c)
{
    struct eval *e = command_keep(c) ? command_state(c, sizeof *e) : NULL;
    if (!e)
        return;
    *e = (struct eval){.job = {.begin = begin_load, .end = end_load}, .command = c};
    if (accept_source(e, c->argv[2]))
        submit(e);
}

static void report_existing(struct command *c)
{
    struct reply *reply = command_reply(c);
    struct script_digest digest;
    struct bytes source;
    reply_array(reply, c->argc - 2);
    for (uint32_t i = 2; i < c->argc; i++)
        reply_integer(reply, find_source(c, c->argv[i], &digest, &source));
    command_done(c);
}

static void flush_scripts(struct command *c)
{
    if (c->argc > 3 || (c->argc == 3 && !word_is(c->argv[2], "sync") && !word_is(c->argv[2], "async"))) {
        command_error(c, "ERR SCRIPT FLUSH only support SYNC|ASYNC option");
    } else if (command_require_admin(c, "script|flush")) {
        if (c->conn->who.prefix[0])
            script_cache_clear_scope(cache_of(c), scope_of(c));
        else
            script_cache_clear(cache_of(c));
        command_ok(c);
    }
}

void run_script(struct command *c)
{
    if (word_is(c->argv[1], "load") && c->argc == 3)
        load_script(c);
    else if (word_is(c->argv[1], "exists") && c->argc > 2)
        report_existing(c);
    else if (word_is(c->argv[1], "flush"))
        flush_scripts(c);
    else
        refuse_subcommand(c, "LOAD, EXISTS, FLUSH");
}
