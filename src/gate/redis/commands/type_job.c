#include "gate/redis/commands/type_job.h"

#include <stdlib.h>

#include "base/number.h"
#include "collection/pager/view.h"
#include "gate/redis/redis.h"

/* The memory and the reply of one command grow with the limit of an inline collection, by these factors. */
#define WORK_FACTOR  64u
#define REPLY_FACTOR 8u

/* With pages, they grow with --read-max. */
#define PAGED_WORK_FACTOR  4u
#define PAGED_REPLY_FACTOR 2u

static void end_run(struct type_job *job);

/* ---- the thread ---- */

static void run_on_thread(uv_work_t *work)
{
    struct thread_turn *turn = container_of(work, struct type_jobs, work)->running;
    turn->work(turn->arg);
}

/* Other connections go first, so that a pipeline of heavy commands does not hold them up. */
static struct thread_turn *take_next(struct type_jobs *jobs, const struct redis_conn *last)
{
    struct list *next = list_empty(&jobs->waiting) ? NULL : jobs->waiting.next;
    list_each (it, &jobs->waiting)
        if (container_of(it, struct thread_turn, link)->conn != last) {
            next = it;
            break;
        }
    if (!next)
        return NULL;
    list_remove(next);
    return container_of(next, struct thread_turn, link);
}

static void on_ran(uv_work_t *work, int status);

static void start(struct redis *redis, struct thread_turn *turn)
{
    redis->type_jobs.running = turn;
    if (turn) /* This fails only without a function. */
        (void)uv_queue_work(redis->gate->loop, &redis->type_jobs.work, run_on_thread, on_ran);
}

static void on_ran(uv_work_t *work, int status)
{
    struct redis *redis = container_of(work, struct redis, type_jobs.work);
    struct thread_turn *turn = redis->type_jobs.running;
    (void)status;
    start(redis, take_next(&redis->type_jobs, turn->conn));
    turn->then(turn);
}

static void submit(struct redis *redis, struct thread_turn *turn)
{
    struct type_jobs *jobs = &redis->type_jobs;
    if (jobs->running) {
        list_push_back(&jobs->waiting, &turn->link);
        return;
    }
    list_init(&jobs->waiting);
    start(redis, turn);
}

struct offload {
    struct thread_turn turn;
    const struct gate *gate;
    void (*done)(int status, void *arg);
};

static void end_offload(struct thread_turn *turn)
{
    struct offload *offload = container_of(turn, struct offload, turn);
    offload->done(offload->gate->kv ? KV_OK : KV_E_CLOSED, turn->arg);
    free(offload);
}

int type_jobs_offload(void *context, void (*work)(void *arg), void (*done)(int status, void *arg), void *arg)
{
    struct redis *redis = context;
    struct offload *offload = malloc(sizeof *offload);
    if (!offload)
        return KV_E_NO_MEMORY;
    *offload = (struct offload){{.work = work, .arg = arg, .then = end_offload}, redis->gate, done};
    submit(redis, &offload->turn);
    return KV_OK;
}

/* ---- one run ---- */

static size_t read_max_bytes(const struct type_job *job)
{
    return (size_t)job->command->gate->o->read_max_mib << 20;
}

static size_t memory_bytes(const struct type_job *job)
{
    return (size_t)job->command->gate->o->memory_mib << 20;
}

static size_t work_limit_bytes(const struct type_job *job)
{
    size_t paged_bytes =
        job->is_paged ? min_u64(PAGED_WORK_FACTOR * read_max_bytes(job), memory_bytes(job)) : 0;
    return max_u64(WORK_FACTOR * paging_inline_limit_bytes(job->command->gate), paged_bytes);
}

static size_t reply_limit_bytes(const struct type_job *job)
{
    size_t least_bytes = job->call.others ? TYPE_UNION_MAX_BYTES : TYPE_ANSWER_MAX_BYTES;
    size_t paged_bytes =
        job->is_paged ? min_u64(PAGED_REPLY_FACTOR * read_max_bytes(job), memory_bytes(job) / 2) : 0;
    return max_u64(REPLY_FACTOR * paging_inline_limit_bytes(job->command->gate),
                   max_u64(least_bytes, paged_bytes));
}

static void run_call(void *arg)
{
    struct type_call *call = arg;
    call->info->work(call);
}

static void end_turn(struct thread_turn *turn)
{
    end_run(container_of(turn, struct type_job, turn));
}

/* A heavy job writes its reply aside, since the connection's output belongs to the loop. */
static void run(struct type_job *job)
{
    struct command *c = job->command;
    job->reply = *command_reply(c);
    if (job->is_heavy)
        job->reply.to = &c->scratch;
    job->reply.limit = job->reply.to->len + reply_limit_bytes(job);
    arena_init(&job->arena, work_limit_bytes(job));
    if (job->call.random == &job->random)
        prng_init(&job->random, job->seed);
    if (job->is_heavy) {
        job->turn =
            (struct thread_turn){.conn = c->conn, .work = run_call, .arg = &job->call, .then = end_turn};
        submit(c->conn->redis, &job->turn);
        return;
    }
    uint64_t begun_ns = c->cell ? 0 : uv_hrtime();
    job->call.info->work(&job->call);
    if (!c->cell)
        redis_turn_spend(c->conn, (uv_hrtime() - begun_ns) / 1000);
    end_run(job);
}

/* ---- pages ---- */

static struct page_source *source_of(const struct type_job *job)
{
    return job->view ? page_view_source(job->view) : job->command->conn->redis->paging.lender;
}

static void close_pages(struct type_job *job)
{
    page_view_destroy(job->view);
    job->view = NULL;
    charge_clear(&job->charge);
    for (struct type_loan *loan = &job->loan; loan; loan = loan->next) {
        loan->call->items.pages = NULL;
        if (loan->cell)
            loan->cell->arena.limit_bytes = CELL_ARENA_BYTES;
    }
}

/* A read whose root is outdated continues as a round, which gets the current root and can make writers wait. */
static void give_up(struct type_job *job, int status, const char *message)
{
    struct command *c = job->command;
    const char *advice = type_removal_advice(c->info);
    message = arena_printf(&c->arena, "%s", message); /* It may belong to the view. */
    close_pages(job);
    if (status == KV_E_TOO_LARGE)
        command_overloaded(
            c,
            "%s would read more than %u MiB of a large collection (kvgate --read-max); nothing was changed%s",
            c->info->name, c->gate->o->read_max_mib,
            *advice ? advice : ". Use a command that reads fewer elements");
    else if (status == KV_E_NO_MEMORY)
        command_overloaded(c, "the gateway has reached its --memory limit; nothing was changed%s", advice);
    else if (c->cell)
        part_fail_pages(c, status, message);
    else if (status == KV_E_STALE)
        step_take_over(c);
    else
        command_fail_status(c, status, false, message);
}

static void restore_calls(struct type_loan *loan)
{
    do {
        if (loan->cell)
            items_carry_over(&loan->before->items, &loan->call->items);
        *loan->call = *loan->before;
        loan = loan->next;
    } while (loan);
}

static void on_fetched(int status, const char *message, void *arg)
{
    struct type_job *job = arg;
    if (status != KV_OK) {
        give_up(job, status, message);
        return;
    }
    restore_calls(&job->loan);
    run(job);
}

/* The step counts what the runs have added to its cells only when the command ends. */
static size_t cell_growth_bytes(const struct type_job *job)
{
    size_t bytes = 0;
    for (const struct type_loan *loan = &job->loan; loan && loan->cell; loan = loan->next)
        bytes += work_limit_bytes(job) - (loan->cell->arena.limit_bytes - loan->cell->arena.used_bytes);
    return bytes;
}

/* The parents of the missing leaves know their sizes, so a command is refused before it has fetched too much. */
static int fetch(struct type_job *job)
{
    struct command *c = job->command;
    struct page_source *source = source_of(job);
    size_t bytes = page_view_bytes(job->view) + source->missed_bytes;
    if (source->missed_bytes > read_max_bytes(job))
        return KV_E_TOO_LARGE;
    source->missed_bytes = 0;
    if (!charge_set(&job->charge, c->conn, bytes + cell_growth_bytes(job)))
        return KV_E_NO_MEMORY;
    return c->gate->kv ? page_view_fetch(job->view, on_fetched, job) : KV_E_CLOSED;
}

static void discard_run(struct type_job *job)
{
    struct command *c = job->command;
    if (job->is_heavy)
        buf_deinit(&c->scratch);
    else
        job->reply.to->len = c->reply_from;
    arena_deinit(&job->arena);
}

static void end_run(struct type_job *job)
{
    struct command *c = job->command;
    int status = job->loan.before ? source_of(job)->status : KV_OK;
    if (status == KV_OK) {
        if (job->loan.before)
            close_pages(job);
        job->then(job);
        return;
    }
    discard_run(job);
    if (c->cell && !part_may_wait(c)) {
        close_pages(job);
        return;
    }
    if (status == KV_E_AGAIN)
        status = fetch(job);
    if (status != KV_OK)
        give_up(job, status,
                status == KV_E_CORRUPT ? "a page of this collection is corrupt; run 'kvcli collections check'"
                                       : kv_error_text(status));
}

/* If the snapshot has the decoded root, it also keeps the pages that each run loads. The command reports a corrupt root itself. */
static void decode_root(struct type_call *t)
{
    struct items items = t->items;
    items.kind = collection_kind_of(t->value.bytes);
    items.now_ms = t->now_ms;
    if (items.count == 0 && collection_is_root(t->value.bytes) && items_read(&items, t->value.bytes) == KV_OK)
        t->items = items;
}

/* Returns false if memory has run out. */
static bool open_pages(struct type_job *job)
{
    struct command *c = job->command;
    struct paging *paging = &c->conn->redis->paging;
    if (paging->pager)
        job->view = page_view_create(paging->pager, read_max_bytes(job));
    struct page_source *source = source_of(job);
    if (!source)
        return false;
    source->status = KV_OK;
    /* A snapshot makes each change copy its path. A script that cannot wait needs none, because it starts again as a whole. */
    bool may_run_again = !c->cell || part_host(c)->caller != CALLER_SCRIPT;
    for (struct type_loan *loan = &job->loan; loan; loan = loan->next) {
        loan->before = arena_alloc(&c->arena, sizeof *loan->before);
        if (!loan->before)
            return false;
        if (loan->cell) {
            loan->cell->arena.limit_bytes = loan->cell->arena.used_bytes + work_limit_bytes(job);
            decode_root(loan->call);
        }
        loan->call->items.pages = source;
        *loan->before = *loan->call;
        if (may_run_again)
            loan->before->items = items_snapshot(&loan->call->items);
    }
    return true;
}

/* ---- the start ---- */

bool type_job_lend(struct type_job *job, struct type_call *call, struct cell *cell)
{
    struct type_loan *loan = &job->loan;
    if (call != &job->call) {
        loan = arena_alloc(&job->command->arena, sizeof *loan);
        if (!loan)
            return false;
        *loan = (struct type_loan){.next = job->loan.next, .call = call};
        job->loan.next = loan;
    }
    size_t limit_bytes = call->items.limit_bytes;
    loan->cell = cell;
    call->value = (struct type_value){cell->now.there, cell->now.value};
    call->shares_items = true;
    call->items = cell_items(cell);
    call->items.limit_bytes = max_u64(limit_bytes, call->items.limit_bytes);
    job->is_paged |= cell_is_paged(cell);
    return true;
}

static bool reads_root(const struct type_call *t)
{
    for (uint32_t i = 0; t->others && i < t->other_count; i++)
        if (collection_is_root(t->others[i].bytes))
            return true;
    return collection_is_root(t->value.bytes);
}

/* Returns false if the copy would take more than its share of --memory. An inline collection is then decoded on the loop, which
 * also keeps further values from being received. */
static bool keep_value(struct type_job *job)
{
    struct command *c = job->command;
    struct bytes *value = &job->call.value.bytes;
    if (c->cell || value->len == 0)
        return true;
    bool fits =
        c->conn->turn.charged_bytes + value->len <= memory_bytes(job) / 2 && command_charge(c, value->len);
    struct bytes copy = fits || job->is_paged ? arena_copy(&c->arena, *value) : (struct bytes){0};
    if (copy.data)
        *value = copy;
    return copy.data != NULL;
}

void type_job_start(struct type_job *job)
{
    struct command *c = job->command;
    job->loan.call = &job->call;
    job->is_paged = job->is_paged || reads_root(&job->call);
    job->is_heavy = type_job_is_heavy(job) && (job->is_paged || keep_value(job));
    if (job->is_heavy && c->cell && !part_may_wait(c))
        return;
    bool may_miss = job->is_paged || job->call.lookup;
    if (may_miss || job->is_heavy) {
        job->seed = prng_u64(job->call.random);
        for (struct type_loan *loan = &job->loan; loan; loan = loan->next)
            loan->call->random = &job->random;
    }
    if (!may_miss || (keep_value(job) && open_pages(job)))
        run(job);
    else
        give_up(job, KV_E_NO_MEMORY, "");
}
