/* Collections and HyperLogLogs: each command is a function of types/, which is given what its key has. What it makes
 * of that is written if nothing came in between; if something did, it is called again with what is there then. */
#include "model/collection/database.h"
#include "gate/redis/commands/lookup.h"
#include "gate/redis/redis.h"
#include "gate/redis/refusal.h"
#include "gate/word.h"

static struct type_call make_call(struct command *c, struct reply *reply, struct arena *arena)
{
    size_t own = !command_has(c, CMD_COMBINES) ? database_prefix(c->database).len : 0;
    return (struct type_call){.info = c->info,
                              .words = c->argv,
                              .count = c->argc,
                              .key = c->argc > 1 ? bytes_of(c->argv[1].data + own, c->argv[1].len - own)
                                                 : (struct bytes){NULL, 0},
                              .reply = reply,
                              .random = &c->conn->redis->random,
                              .now_ms = c->cell ? c->cell->now_ms : gate_now_ms(c->gate),
                              .time_may_be_late = gate_time_may_be_late(c->gate),
                              .items = {.arena = arena, .limit_bytes = paging_limit_bytes(c->gate)}};
}

/* Replaces what was written from `from` on by an error, if the command has exceeded a limit. `rc` is of its items. */
static void check_limits(const struct command *c, struct type_call *t, size_t from, int rc)
{
    struct reply *reply = t->reply;
    if (rc == KV_OK && !reply->failed)
        return;
    reply->to->len = from;
    reply->failed = false;
    if (rc == KV_E_TOO_LARGE && t->stores && items_status(&t->items) == KV_OK)
        reply_refuse(reply, REFUSAL_OVERLOADED, "a stored result is limited to %u MiB; nothing was changed",
                     (unsigned)(KV_VALUE_MAX_BYTES >> 20));
    else if (rc == KV_E_TOO_LARGE)
        reply_refuse(
            reply, REFUSAL_OVERLOADED, "a %s is limited to %zu MiB; nothing was changed. Shrink it, or %s",
            collection_name(t->items.kind), paging_limit_bytes(c->gate) >> 20, fullness_remedy(c->gate));
    else if (rc == KV_OK)
        reply_refuse(reply, REFUSAL_OVERLOADED, "the reply would be too large%s",
                     type_removal_advice(c->info));
    else
        reply_refuse(reply, REFUSAL_OVERLOADED, "out of memory; nothing was changed%s",
                     type_removal_advice(c->info));
}

static void note_status(const struct kv_result *r, void *arg)
{
    *(int *)arg = r->status == KV_E_NOT_FOUND ? KV_OK : r->status;
}

/* The result of a *STORE command replaces the destination, whatever its type and TTL. */
static int store_items(struct command *c, struct items *items)
{
    struct buf encoded = {0};
    items->is_view = false;
    items->limit_bytes = paging_limit_bytes(c->gate); /* Reading an oversized source has raised it. */
    int rc = items->count ? items_write(items, &encoded) : items_status(items);
    struct kv_update u = {
        .what = items->count ? KV_SET : KV_REMOVE, .value = encoded.data, .value_len = encoded.len};
    if (rc == KV_OK)
        (void)command_update(c, c->argv[command_has(c, CMD_STORES) ? 1 : command_key_end(c) - 1], &u,
                             note_status, &rc);
    buf_deinit(&encoded);
    return rc;
}

static int store_string(struct command *c, struct bytes value)
{
    int rc = KV_OK;
    struct kv_update u = {.what = KV_SET, .value = value.data, .value_len = value.len, .ttl_ms = KV_TTL_KEEP};
    (void)command_update(c, c->argv[1], &u, note_status, &rc);
    return rc;
}

/* An error after one of two cells has changed is a refusal, so the step is rolled back. */
static int keep_items(struct type_job *job)
{
    struct command *c = job->command;
    struct type_call *t = &job->call;
    if (t->string.len)
        return store_string(c, t->string);
    if (t->stores && t->changed)
        return store_items(c, &t->items);
    int rc = items_status(&t->items);
    for (const struct type_loan *loan = &job->loan; rc == KV_OK && loan && loan->cell; loan = loan->next)
        rc = cell_keep_items(loan->cell, &loan->call->items, loan->call->changed);
    return rc;
}

static void end_job(struct type_job *job)
{
    struct command *c = job->command;
    struct type_call *t = &job->call;
    bool aside = job->reply.to == &c->scratch;
    size_t from = aside ? 0 : c->reply_from;
    check_limits(c, t, from, keep_items(job));
    c->failed = job->reply.to->len > from && job->reply.to->data[from] == '-';
    arena_deinit(&job->arena);
    if (aside)
        job->reply.failed |= !step_move_reply(command_reply(c)->to, &c->scratch);
    c->reply.failed = job->reply.failed;
    c->reply.refusal = job->reply.refusal;
    command_done(c);
}

/* The arguments of a script's command last only until that command waits. Returns NULL after an answer. */
static struct type_job *make_job(struct command *c)
{
    if (c->cell && part_host(c)->caller == CALLER_WAITING_SCRIPT && !command_keep(c))
        return NULL;
    struct type_job *job = command_state(c, sizeof *job);
    if (job) {
        job->command = c;
        job->then = end_job;
        job->call = make_call(c, &job->reply, &job->arena);
    }
    return job;
}

static void run_on_cell(struct command *c)
{
    struct type_job *job = make_job(c);
    if (!job)
        return;
    (void)type_job_lend(job, &job->call, c->cell);
    type_job_start(job);
}

/* For the few commands that need their cells' collections in the stored form. False after an answer. */
static bool encode_cells(struct command *c, uint32_t first, uint32_t end)
{
    for (uint32_t i = first; c->cell && i < end; i++) {
        struct cell *cell = step_use(cell_step(c->cell), c->argv[i]);
        if (cell_encode(cell) != KV_OK) {
            command_overloaded(c, "out of memory");
            return false;
        }
        step_count(step_cell_of(cell));
    }
    return true;
}

/* ---- reading ---- */

static void on_read(const struct kv_result *r, void *arg)
{
    struct command *c = arg;
    if (r->status != KV_OK && r->status != KV_E_NOT_FOUND) {
        command_fail(c, r);
        return;
    }
    struct type_job *job = make_job(c);
    if (!job)
        return;
    job->call.value = (struct type_value){r->status == KV_OK, bytes_of(r->value, r->value_len)};
    job->call.now_ms = key_expiry_reading_time(r, job->call.now_ms);
    type_job_start(job);
}

void run_type_read(struct command *c)
{
    if (c->cell)
        run_on_cell(c);
    else if (command_keep(c))
        command_sent(c, command_get(c, c->argv[c->info->first], on_read, c));
}

/* Returns the number of keys that a command on several collections reads, and the index of the first. */
static uint32_t find_sources(const struct command *c, uint32_t *first)
{
    uint32_t end = command_key_end(c);
    *first = command_first_key(c);
    if (command_has(c, CMD_STORES))
        *first = command_next_key(c, *first);
    return end > *first ? end - *first : 0;
}

static void on_all(struct command *c, const struct type_value *values)
{
    uint32_t first;
    struct type_job *job = make_job(c);
    if (!job)
        return;
    struct type_call *t = &job->call;
    t->others = values;
    t->cursor = wait_cursor(c->conn);
    t->other_count = find_sources(c, &first);
    if (command_has(c, CMD_STORES)) {
        t->stores = true;
        t->words++;
        t->count--;
        t->value = values ? values[0] : t->value; /* ZRANGESTORE reads its source as ZRANGE does. */
    }
    type_job_start(job);
}

void run_type_several(struct command *c)
{
    uint32_t first, count = find_sources(c, &first);
    if (count == 0)
        on_all(c, NULL); /* which says what is wrong with their number */
    else if (encode_cells(c, first, first + count) && command_keep(c))
        command_get_all(c, c->argv + first, count, SIZE_MAX, on_all);
}

/* ---- changing ---- */

void run_type_change(struct command *c)
{
    if (command_route(c))
        run_on_cell(c);
}

void run_type_store(struct command *c)
{
    if (command_route(c))
        run_type_several(c);
}

static void move_on_cells(struct command *c)
{
    struct cell *to = step_use(cell_step(c->cell), c->argv[2]);
    struct type_call *target = command_state(c, sizeof *target);
    struct type_job *job = target ? make_job(c) : NULL;
    if (!job)
        return;
    *target = job->call;
    job->call.target = to == c->cell ? &job->call : target;
    if (type_job_lend(job, &job->call, c->cell) && (to == c->cell || type_job_lend(job, target, to)))
        type_job_start(job);
    else
        command_overloaded(c, "out of memory");
}

void run_type_move(struct command *c)
{
    if (!command_route(c))
        return;
    if (c->cell->now.there)
        move_on_cells(c);
    else /* The reply does not depend on the destination, so polling an empty source takes no transaction. */
        run_on_cell(c);
}

/* Gives each different key a call with its cell. Returns false if memory runs out. */
static bool lend_cells(struct command *c, struct type_job *job)
{
    struct type_call *t = &job->call;
    uint32_t first;
    struct map by_cell;
    map_init(&by_cell);
    t->other_count = find_sources(c, &first);
    t->calls = (struct type_call **)arena_alloc(&c->arena, t->other_count * sizeof *t->calls);
    const struct type_call blank = *t;
    bool ok = t->calls != NULL;
    for (uint32_t i = 0; ok && i < t->other_count; i++) {
        struct cell *cell = step_use(cell_step(c->cell), c->argv[first + i]);
        t->calls[i] = map_get(&by_cell, (uintptr_t)cell);
        if (t->calls[i])
            continue;
        t->calls[i] = i ? arena_alloc(&c->arena, sizeof *t) : t;
        ok = t->calls[i] && map_set(&by_cell, (uintptr_t)cell, t->calls[i]) == KV_OK;
        if (ok) {
            *t->calls[i] = blank;
            ok = type_job_lend(job, t->calls[i], cell);
        }
    }
    map_deinit(&by_cell);
    return ok;
}

void run_type_change_all(struct command *c)
{
    if (!command_route(c))
        return;
    struct type_job *job = make_job(c);
    if (!job)
        return;
    job->call.cursor = wait_cursor(c->conn);
    if (lend_cells(c, job))
        type_job_start(job);
    else
        command_overloaded(c, "out of memory");
}

/* ---- SORT ---- */

static void end_sort(struct type_job *job)
{
    struct command *c = job->command;
    if (!job->call.lacks_keys || items_status(&job->call.items) == KV_E_NO_MEMORY) {
        end_job(job);
        return;
    }
    buf_clear(job->reply.to); /* A part has its buffers to itself. */
    arena_deinit(&job->arena);
    lookup_fetch(c, c->state);
}

/* SORT decodes a copy of the collection, because it replaces the items with its result. */
static void sort_on_cells(struct command *c, bool stores)
{
    struct type_job *job = encode_cells(c, 1, 2) ? make_job(c) : NULL;
    if (!job || !command_state(c, sizeof(struct key_set)))
        return;
    job->then = end_sort;
    job->call.lookup = lookup_in_step;
    job->call.value = (struct type_value){c->cell->now.there, c->cell->now.value};
    job->call.stores = stores;
    type_job_start(job);
}

void run_sort(struct command *c)
{
    bool stores = command_key_end(c) > 2;
    if (c->cell)
        sort_on_cells(c, stores);
    else if (command_route(c))
        run_type_read(c);
}

/* ---- TYPE, OBJECT, MEMORY ---- */

static void on_type(const struct kv_result *r, void *arg)
{
    struct command *c = arg;
    if (r->status != KV_OK && r->status != KV_E_NOT_FOUND) {
        command_fail(c, r);
        return;
    }
    reply_simple(command_reply(c), r->status == KV_OK
                                       ? collection_name(collection_kind_of(bytes_of(r->value, r->value_len)))
                                       : "none");
    command_done(c);
}

void run_type(struct command *c)
{
    command_sent(c, command_get(c, c->argv[1], on_type, c));
}

static void on_object(const struct kv_result *r, void *arg)
{
    struct command *c = arg;
    if (r->status == KV_OK)
        reply_text(command_reply(c), type_encoding(bytes_of(r->value, r->value_len)));
    else if (r->status == KV_E_NOT_FOUND)
        reply_null(command_reply(c));
    else {
        command_fail(c, r);
        return;
    }
    command_done(c);
}

void run_object(struct command *c)
{
    if (!encode_cells(c, 2, command_key_end(c)))
        return;
    if (c->argc == 3 && word_is(c->argv[1], "encoding"))
        command_sent(c, command_get(c, c->argv[2], on_object, c));
    else
        refuse_subcommand(c, "ENCODING");
}

static void on_memory(const struct kv_result *r, void *arg)
{
    struct command *c = arg;
    if (r->status == KV_OK) {
        struct bytes value = bytes_of(r->value, r->value_len);
        size_t bytes = collection_is_root(value) ? collection_counted_bytes(value) : value.len;
        command_integer(c, (int64_t)(c->argv[2].len + bytes));
    } else if (r->status == KV_E_NOT_FOUND) {
        reply_null(command_reply(c));
        command_done(c);
    } else {
        command_fail(c, r);
    }
}

/* The size is exact, which satisfies any number of SAMPLES. */
void run_memory(struct command *c)
{
    int64_t samples = 0;
    bool sampled = c->argc == 5 && word_is(c->argv[3], "samples");
    if (c->argc < 3 || !word_is(c->argv[1], "usage"))
        refuse_subcommand(c, "USAGE");
    else if (sampled && !command_number(c, 4, &samples))
        return;
    else if (sampled ? samples < 0 : c->argc > 3)
        command_syntax(c);
    else if (encode_cells(c, 2, command_key_end(c)) && command_keep(c))
        command_sent(c, command_get(c, c->argv[2], on_memory, c));
}
