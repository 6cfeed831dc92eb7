/* Collections and HyperLogLogs: each command is a function of types/, which is given what its key has. What it makes
 * of that is written if nothing came in between; if something did, it is called again with what is there then. */
#include "model/collection/database.h"
#include "gate/redis/commands/lookup.h"
#include "gate/redis/redis.h"
#include "gate/redis/refusal.h"
#include "gate/word.h"

/* The memory and the reply of one command grow with --collection-max, by these factors. */
#define WORK_FACTOR  64u
#define REPLY_FACTOR 8u

static size_t limit_bytes(const struct command *c)
{
    return max_u64((size_t)c->gate->o->collection_max_mib << 20, COLLECTION_MAX_BYTES);
}

static struct type_call make_call(struct command *c, struct reply *reply, struct arena *arena)
{
    size_t own = !command_has(c, CMD_COMBINES) ? database_prefix(c->database).len : 0;
    arena_init(arena, WORK_FACTOR * limit_bytes(c));
    return (struct type_call){.info = c->info,
                              .words = c->argv,
                              .count = c->argc,
                              .key = c->argc > 1 ? bytes_of(c->argv[1].data + own, c->argv[1].len - own)
                                                 : (struct bytes){NULL, 0},
                              .reply = reply,
                              .random = &c->conn->redis->random,
                              .now_ms = c->cell ? c->cell->now_ms : gate_now_ms(c->gate),
                              .items = {.arena = arena, .limit_bytes = limit_bytes(c)}};
}

/* Replaces what was written from `from` on by an error, if the command has exceeded a limit. `rc` is of its items. */
static bool check_limits(const struct command *c, struct type_call *t, size_t from, int rc)
{
    struct reply *reply = t->reply;
    if (rc == KV_OK && !reply->failed)
        return true;
    reply->to->len = from;
    reply->failed = false;
    if (rc == KV_E_TOO_LARGE)
        reply_refuse(
            reply, REFUSAL_OVERLOADED,
            "a %s is limited to %zu MiB; nothing was changed. Shrink it, or raise kvgate --collection-max",
            collection_name(t->items.kind), limit_bytes(c) >> 20);
    else if (rc == KV_OK)
        reply_refuse(reply, REFUSAL_OVERLOADED, "the reply would be too large");
    else
        reply_refuse(reply, REFUSAL_OVERLOADED, "out of memory; nothing was changed");
    return false;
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
    items->limit_bytes = limit_bytes(c); /* Reading an oversized source has raised it. */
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
    if (t->items.arena == &job->arena)
        return items_status(&t->items);
    int rc = cell_keep_items(c->cell, &t->items, t->changed);
    if (rc == KV_OK && t->target && t->target != t)
        rc = cell_keep_items(step_use(step_of(c->cell), c->argv[2]), &t->target->items, t->target->changed);
    for (uint32_t i = 1, first = command_first_key(c); rc == KV_OK && t->calls && i < t->other_count; i++)
        rc = cell_keep_items(step_use(step_of(c->cell), c->argv[first + i]), &t->calls[i]->items,
                             t->calls[i]->changed);
    return rc;
}

static void end_job(struct type_job *job)
{
    struct command *c = job->command;
    struct type_call *t = &job->call;
    bool aside = job->reply.to == &c->scratch;
    size_t from = aside ? 0 : c->reply_from;
    (void)check_limits(c, t, from, keep_items(job));
    c->failed = job->reply.to->len > from && job->reply.to->data[from] == '-';
    arena_deinit(&job->arena);
    if (aside)
        job->reply.failed |= !step_move_reply(command_reply(c)->to, &c->scratch);
    c->reply.failed = job->reply.failed;
    c->reply.refusal = job->reply.refusal;
    command_done(c);
}

/* Returns NULL after an answer. */
static struct type_job *make_job(struct command *c)
{
    struct type_job *job = command_state(c, sizeof *job);
    if (job) {
        *job = (struct type_job){.command = c, .reply = *command_reply(c), .then = end_job};
        job->call = make_call(c, &job->reply, &job->arena);
    }
    return job;
}

/* A heavy job writes its reply aside, since the connection's output belongs to the loop. */
static void start_job(struct type_job *job, bool heavy)
{
    if (heavy)
        job->reply.to = &job->command->scratch;
    size_t least_bytes = job->call.others ? TYPE_UNION_MAX_BYTES : TYPE_ANSWER_MAX_BYTES;
    job->reply.limit = job->reply.to->len + max_u64(least_bytes, REPLY_FACTOR * limit_bytes(job->command));
    if (heavy)
        type_job_submit(job);
    else
        type_job_run(job);
}

/* A part works on the cell's decoded items, so its cost does not depend on the size of the collection. */
static void lend_cell(struct type_call *t, struct cell *cell)
{
    t->value = (struct type_value){cell->now.there, cell->now.value};
    size_t limit = t->items.limit_bytes;
    t->items = cell_items(cell);
    t->items.limit_bytes = max_u64(limit, t->items.limit_bytes);
}

static void run_on_cell(struct command *c)
{
    struct type_job *job = make_job(c);
    if (!job)
        return;
    lend_cell(&job->call, c->cell);
    start_job(job, type_job_is_heavy(job));
}

/* Values that were read are valid only during the callback, so a heavy job needs copies. Returns NULL if they would take more
 * than their share of --memory. The job then runs on the loop, which also keeps further values from being received. */
static const struct type_value *keep_values(struct command *c, const struct type_value *values,
                                            uint32_t count)
{
    size_t bytes = 0, share = ((size_t)c->gate->o->memory_mib << 20) / 2;
    for (uint32_t i = 0; i < count; i++)
        bytes += values[i].bytes.len;
    bool fits = c->conn->turn.charged_bytes + bytes <= share && command_charge(c, bytes);
    struct type_value *kept = fits ? arena_alloc(&c->arena, count * sizeof *kept) : NULL;
    for (uint32_t i = 0; kept && i < count; i++) {
        kept[i] = (struct type_value){values[i].there, arena_copy(&c->arena, values[i].bytes)};
        if (kept[i].bytes.len != values[i].bytes.len)
            kept = NULL;
    }
    return kept;
}

/* For the few commands that need their cells' collections in the stored form. False after an answer. */
static bool encode_cells(struct command *c, uint32_t first, uint32_t end)
{
    for (uint32_t i = first; c->cell && i < end; i++) {
        if (cell_encode(step_use(step_of(c->cell), c->argv[i])) != KV_OK) {
            command_overloaded(c, "out of memory");
            return false;
        }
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
    const struct type_value *kept = type_job_is_heavy(job) ? keep_values(c, &job->call.value, 1) : NULL;
    if (kept)
        job->call.value = *kept;
    start_job(job, kept != NULL);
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
    start_job(job, values && type_job_is_heavy(job));
}

void run_type_several(struct command *c)
{
    uint32_t first, count = find_sources(c, &first);
    if (count == 0)
        on_all(c, NULL); /* which says what is wrong with their number */
    else if (encode_cells(c, first, first + count) && command_keep(c))
        command_get_all(c, c->argv + first, count, SIZE_MAX, on_all);
}

/* ---- changing several keys ---- */

void run_type_store(struct command *c)
{
    if (c->cell)
        run_type_several(c);
    else
        step_change_all(c);
}

static void move_on_cells(struct command *c)
{
    struct cell *to = step_use(step_of(c->cell), c->argv[2]);
    struct type_call *target = command_state(c, sizeof *target);
    struct type_job *job = target ? make_job(c) : NULL;
    if (!job)
        return;
    *target = job->call;
    lend_cell(&job->call, c->cell);
    lend_cell(target, to);
    job->call.target = to == c->cell ? &job->call : target;
    start_job(job, type_job_is_heavy(job));
}

void run_type_move(struct command *c)
{
    if (!c->cell)
        step_change_all(c);
    else if (c->cell->now.there)
        move_on_cells(c);
    else /* The reply does not depend on the destination, so polling an empty source takes no transaction. */
        run_on_cell(c);
}

/* Gives each different key a call with its cell. Returns false if memory runs out. */
static bool lend_cells(struct command *c, struct type_call *t)
{
    uint32_t first;
    struct map by_cell;
    map_init(&by_cell);
    t->other_count = find_sources(c, &first);
    t->calls = (struct type_call **)arena_alloc(&c->arena, t->other_count * sizeof *t->calls);
    const struct type_call blank = *t;
    bool ok = t->calls != NULL;
    for (uint32_t i = 0; ok && i < t->other_count; i++) {
        struct cell *cell = step_use(step_of(c->cell), c->argv[first + i]);
        t->calls[i] = map_get(&by_cell, (uintptr_t)cell);
        if (t->calls[i])
            continue;
        t->calls[i] = i ? arena_alloc(&c->arena, sizeof *t) : t;
        ok = t->calls[i] && map_set(&by_cell, (uintptr_t)cell, t->calls[i]) == KV_OK;
        if (ok) {
            *t->calls[i] = blank;
            lend_cell(t->calls[i], cell);
        }
    }
    map_deinit(&by_cell);
    return ok;
}

void run_type_change_all(struct command *c)
{
    if (!c->cell) {
        step_change_all(c);
        return;
    }
    struct type_job *job = make_job(c);
    if (!job)
        return;
    job->call.cursor = wait_cursor(c->conn);
    if (lend_cells(c, &job->call))
        start_job(job, type_job_is_heavy(job));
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
    start_job(job, type_job_is_heavy(job));
}

void run_sort(struct command *c)
{
    bool stores = command_key_end(c) > 2;
    if (c->cell)
        sort_on_cells(c, stores);
    else if (stores || type_sort_looks_up(c->argv, c->argc))
        step_change_all(c);
    else
        run_type_read(c);
}

/* ---- changing: in a round, except for a pop that may have to wait ---- */

/* c->scratch has the answer, and behind it the new value. */
struct changing {
    size_t answer_len;
};

static void answer(struct command *c)
{
    const struct changing *s = c->state;
    struct reply *reply = command_reply(c);
    reply->failed |= buf_append(reply->to, bytes_of(c->scratch.data, s->answer_len)) != KV_OK;
    c->failed = s->answer_len && c->scratch.data[0] == '-';
    command_done(c);
}

/* Says in `to` what the items are to become. */
static int take_items(struct command *c, struct type_call *t, struct kv_update *to)
{
    size_t from = c->scratch.len;
    if (t->items.count == 0 && !t->items.failed) {
        *to = (struct kv_update){.what = KV_REMOVE};
        return KV_OK;
    }
    int rc = items_write(&t->items, &c->scratch);
    *to = (struct kv_update){.what = KV_SET,
                             .value = c->scratch.data + from,
                             .value_len = c->scratch.len - from,
                             .ttl_ms = KV_TTL_KEEP};
    return rc;
}

static bool work_out(struct command *c, const struct modified *now, struct kv_update *to)
{
    if (c->waiter && wait_passes_over(c, now)) {
        wait_for_more(c);
        return false;
    }
    struct changing *s = c->state;
    struct reply reply = {.to = &c->scratch, .resp3 = c->conn->resp3};
    struct arena arena;
    struct type_call t = make_call(c, &reply, &arena);
    t.value = (struct type_value){now->there, now->value};
    buf_clear(&c->scratch);
    c->info->work(&t);
    s->answer_len = c->scratch.len;
    bool changed =
        check_limits(c, &t, 0, t.changed ? take_items(c, &t, to) : items_status(&t.items)) && t.changed;
    arena_deinit(&arena);
    if (changed)
        return true;
    s->answer_len = c->scratch.len;
    answer(c);
    return false;
}

void run_type_change(struct command *c)
{
    if (c->cell)
        run_on_cell(c);
    else if (!c->waiter)
        step_change(c);
    else if (command_state(c, sizeof(struct changing)))
        modify_run(c, work_out, answer);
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
        command_integer(c, (int64_t)(c->argv[2].len + r->value_len));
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
