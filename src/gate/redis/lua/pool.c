#include "gate/redis/lua/pool.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "app/os_clock.h"
#include "gate/redis/lua/lanes.h"

#define READ_BYTES           (64u << 10)
#define KEPT_BYTES           (256u << 10)                      /* A larger buffer is freed after use. */
#define ATTACHMENT_MAX_BYTES (KV_VALUE_MAX_BYTES + (1u << 20)) /* The values and their headers. */
#define WORKER_COUNT         ((size_t)LANE_COUNT * LANE_WORKERS_MAX)

#define STOPPING "CLOSING the gateway is stopping; the script changed nothing"

enum worker_state {
    WORKER_ABSENT,
    WORKER_IDLE,
    WORKER_BUSY,
    WORKER_WAITING, /* A command of its script is pending. */
    WORKER_DYING,   /* The exit status has not arrived yet. */
    WORKER_CLOSING,
};

struct worker {
    struct script_pool *pool;
    enum worker_state state;
    uv_process_t process;
    uv_pipe_t socket;
    unsigned open_handles;
    struct script_job *job; /* A dying worker may still have one. */
    struct buf input;
};

struct lane {
    struct list queue;
    uint32_t queued;
};

struct script_pool {
    struct gate *gate;
    struct worker workers[WORKER_COUNT]; /* in the order of their lanes */
    struct lane lanes[LANE_COUNT];
    struct lane_history history;
    enum { POOL_READY, POOL_DISPATCHING, POOL_STOPPED } state;
    struct buf output; /* the message that is being built */
    struct log_rate failures;
    struct bytes argv[SCRIPT_WORDS_MAX];
};

static void dispatch(struct script_pool *pool);

static void fail_job(struct script_job *job, enum refusal refusal, const char *error)
{
    char reply[256];
    (void)snprintf(reply, sizeof reply, "-%s%.230s\r\n", refusal_prefix(refusal), error);
    job->refusal = refusal;
    job->end(job, SCRIPT_STOPPED, bytes_str(reply), (struct bytes){0});
}

static void log_failure(struct script_pool *pool, const char *reason)
{
    log_rated(&pool->gate->log, &pool->failures, uv_hrtime() / 1000, LOG_WARN,
              "event=script_stopped reason=\"%s\"", reason);
}

static void stop_job(struct script_pool *pool, struct script_job *job, const char *reason)
{
    char error[192];
    log_failure(pool, reason);
    (void)snprintf(error, sizeof error, "%s; nothing was changed", reason);
    fail_job(job, REFUSAL_OVERLOADED, error);
}

/* ---- queues ---- */

static void enqueue(struct script_pool *pool, struct script_job *job, uint32_t number)
{
    struct lane *lane = &pool->lanes[number];
    char reason[96];
    if (lane->queued == LANE_POLICIES[number].queue_max) {
        (void)snprintf(reason, sizeof reason,
                       "%u other scripts that need more than %u ms are already waiting", lane->queued,
                       LANE_POLICIES[number - 1].budget_ms);
        stop_job(pool, job, reason);
        return;
    }
    job->lane = number;
    lane->queued++;
    list_push_back(&lane->queue, &job->link);
    dispatch(pool);
}

static struct script_job *dequeue(struct lane *lane)
{
    lane->queued--;
    return container_of(list_pop_front(&lane->queue), struct script_job, link);
}

/* The job has spent the budget of its lane. */
static void demote(struct script_pool *pool, struct script_job *job)
{
    char reason[96];
    if (job->lane < LANE_SLOWEST) {
        enqueue(pool, job, job->lane + 1);
        return;
    }
    (void)snprintf(reason, sizeof reason, "the script exceeded the limit of %u ms of CPU time",
                   SCRIPT_CPU_MS);
    stop_job(pool, job, reason);
}

/* ---- the end of a worker ---- */

static void on_closed(uv_handle_t *handle)
{
    struct worker *w = handle->data;
    if (--w->open_handles)
        return;
    buf_deinit(&w->input);
    w->state = WORKER_ABSENT;
    dispatch(w->pool);
}

/* Returns the job that the worker leaves unfinished, or NULL. */
static struct script_job *close_worker(struct worker *w)
{
    struct script_job *job = w->job;
    w->job = NULL;
    w->state = WORKER_CLOSING;
    uv_close((uv_handle_t *)&w->process, on_closed);
    uv_close((uv_handle_t *)&w->socket, on_closed);
    return job;
}

/* A process that is already exiting keeps its own exit status. */
static void kill_worker(struct worker *w)
{
    if (w->state != WORKER_IDLE && w->state != WORKER_BUSY && w->state != WORKER_WAITING)
        return;
    w->state = WORKER_DYING;
    (void)uv_read_stop((uv_stream_t *)&w->socket);
    (void)uv_process_kill(&w->process, SIGKILL);
}

static void on_exit_status(uv_process_t *process, int64_t status, int signal)
{
    struct worker *w = process->data;
    struct script_job *job = close_worker(w);
    uint32_t message_mib = w->pool->gate->o->script_max_mib;
    char reason[128];
    if (!job)
        return;
    lane_record(&w->pool->history, job->identity,
                true); /* Replacing a worker costs as much as a slow script. */
    if (status == WORKER_EXIT_TIME) {
        demote(w->pool, job);
        return;
    }
    if (status == WORKER_EXIT_MEMORY)
        (void)snprintf(reason, sizeof reason,
                       "the script exceeded the limit of %u MiB of memory (%u times kvgate --script-max)",
                       SCRIPT_MEMORY_FACTOR * message_mib, SCRIPT_MEMORY_FACTOR);
    else if (status == WORKER_EXIT_MESSAGE)
        (void)snprintf(reason, sizeof reason,
                       "the script's result or one of its commands exceeded %u MiB (kvgate --script-max)",
                       message_mib);
    else if (signal == SIGSEGV)
        (void)snprintf(reason, sizeof reason, "the script crashed its worker, probably by a stack overflow");
    else
        (void)snprintf(reason, sizeof reason, "the script's worker ended with %s %d",
                       signal ? "signal" : "status", signal ? signal : (int)status);
    stop_job(w->pool, job, reason);
}

/* ---- messages ---- */

struct pending_write {
    uv_write_t request;
    struct buf bytes;
};

static void on_written(uv_write_t *request, int status)
{
    struct pending_write *pending = container_of(request, struct pending_write, request);
    (void)status; /* A broken socket also ends the reading. */
    buf_deinit(&pending->bytes);
    free(pending);
}

/* Leaves room for a header in the pool's output, so that the body can be appended in place. */
static bool begin_message(struct script_pool *pool)
{
    static const struct script_header blank;
    return buf_set(&pool->output, bytes_of(&blank, sizeof blank)) == KV_OK;
}

static bool send_message(struct worker *w, struct script_header header)
{
    struct buf *output = &w->pool->output;
    uv_stream_t *socket = (uv_stream_t *)&w->socket;
    header.len = (uint32_t)(output->len - sizeof header) - header.attachment_len;
    memcpy(output->data, &header, sizeof header);
    uv_buf_t rest = uv_buf_init((char *)output->data, (unsigned)output->len);
    int written = uv_try_write(socket, &rest, 1);
    if (written > 0)
        rest = uv_buf_init(rest.base + written, (unsigned)rest.len - (unsigned)written);
    if (rest.len == 0)
        return true;
    struct pending_write *pending = malloc(sizeof *pending);
    if (!pending || uv_write(&pending->request, socket, &rest, 1, on_written) != 0) {
        free(pending);
        return false;
    }
    pending->bytes = *output;
    *output = (struct buf){0};
    return true; // NOLINT(clang-analyzer-unix.Malloc): on_written frees it
}

static bool answer_call(struct worker *w, enum script_call result, uint64_t cpu_us)
{
    w->state = result == CALL_PENDING ? WORKER_WAITING : WORKER_BUSY;
    struct script_header header = {.type = result == CALL_REPLIED ? SCRIPT_REPLY : SCRIPT_ABORT,
                                   .number = (uint32_t)cpu_us};
    return result == CALL_PENDING || send_message(w, header);
}

static bool serve_call(struct worker *w, struct script_header call, struct bytes words)
{
    struct script_pool *pool = w->pool;
    uint32_t argc = script_words_split(words, pool->argv);
    if (!w->job->call || argc == 0 || !begin_message(pool))
        return false;
    uint64_t start_us = os_clock_us(CLOCK_THREAD_CPUTIME_ID);
    enum script_call result =
        w->job->call(w->job, pool->argv, argc, call.flags & SCRIPT_RESP3, &pool->output);
    return answer_call(w, result, os_clock_us(CLOCK_THREAD_CPUTIME_ID) - start_us);
}

static bool serve_page(struct worker *w, struct bytes request)
{
    struct script_pool *pool = w->pool;
    struct bytes id;
    if (bytes_take(&request, PAGE_ID_BYTES, &id) != KV_OK || !w->job->lend_page || !begin_message(pool))
        return false;
    w->job->lend_page(w->job, request, (const struct page_id *)id.data, &pool->output);
    return answer_call(w, CALL_REPLIED, 0);
}

void script_pool_resume(struct script_pool *pool, struct script_job *job)
{
    for (struct worker *w = pool->workers; w < pool->workers + WORKER_COUNT; w++)
        if (w->job == job && w->state == WORKER_WAITING &&
            !(begin_message(pool) && answer_call(w, job->collect(job, &pool->output), 0)))
            kill_worker(w);
}

static void finish_job(struct worker *w, struct script_header result, struct bytes body)
{
    struct script_job *job = w->job;
    job->refusal = (enum refusal)result.refusal;
    w->job = NULL;
    w->state = WORKER_IDLE;
    if (result.flags & SCRIPT_RETIRING)
        kill_worker(w);
    lane_record(&w->pool->history, job->identity,
                result.cpu_ms >= LANE_POLICIES[0].budget_ms || (result.flags & SCRIPT_RETIRING));
    if (result.number == SCRIPT_INTERRUPTED)
        demote(w->pool, job);
    else
        job->end(job, (enum script_outcome)result.number, bytes_of(body.data, result.len),
                 bytes_of(body.data + result.len, result.attachment_len));
    dispatch(w->pool);
}

/* Handles the worker's message if it is complete. Returns false if the worker must be killed. */
static bool take_message(struct worker *w)
{
    struct script_header header;
    if (w->input.len < sizeof header)
        return true;
    memcpy(&header, w->input.data, sizeof header);
    struct bytes body = bytes_of(w->input.data + sizeof header, w->input.len - sizeof header);
    size_t len = (size_t)header.len + header.attachment_len;
    if (w->state != WORKER_BUSY || header.len > w->pool->gate->o->script_max_mib << 20 ||
        header.attachment_len > ATTACHMENT_MAX_BYTES || body.len > len)
        return false;
    if (body.len < len)
        return buf_reserve(&w->input, len - body.len) == KV_OK;
    buf_clear(&w->input);
    if (header.type == SCRIPT_CALL)
        return serve_call(w, header, body);
    if (header.type == SCRIPT_PAGE)
        return serve_page(w, body);
    if (header.type != SCRIPT_RESULT || header.number > SCRIPT_INTERRUPTED ||
        header.refusal > REFUSAL_MUST_WAIT)
        return false;
    finish_job(w, header, body);
    return true;
}

static void on_allocate(uv_handle_t *handle, size_t suggested, uv_buf_t *out)
{
    struct buf *input = &((struct worker *)handle->data)->input;
    (void)suggested;
    if (input->len == input->cap && buf_reserve(input, READ_BYTES) != KV_OK)
        *out = uv_buf_init(NULL, 0);
    else
        *out = uv_buf_init((char *)input->data + input->len, (unsigned)(input->cap - input->len));
}

static void on_read(uv_stream_t *socket, ssize_t len, const uv_buf_t *buffer)
{
    struct worker *w = socket->data;
    (void)buffer;
    w->input.len += len > 0 ? (size_t)len : 0;
    if (len < 0 || !take_message(w))
        kill_worker(w);
    if (w->input.len == 0 && w->input.cap > KEPT_BYTES)
        buf_deinit(&w->input);
    if (w->pool->output.cap > KEPT_BYTES)
        buf_deinit(&w->pool->output);
}

/* ---- starting workers and jobs ---- */

static const char *const INHERITED[] = {
    "LD_LIBRARY_PATH=", "ASAN_OPTIONS=", "UBSAN_OPTIONS=", "TSAN_OPTIONS="};
#define INHERITED_COUNT (sizeof INHERITED / sizeof *INHERITED)

/* The gateway's environment may contain secrets, so a worker gets only the variables that it needs in order to start. */
static void make_environment(char *env[INHERITED_COUNT + 2])
{
    size_t count = 0;
    /* Resident memory must follow what the script uses. Without any delay, though, every large string costs page faults. */
    env[count++] = "MALLOC_CONF=thp:never,dirty_decay_ms:20";
    for (char **variable = environ; *variable && count <= INHERITED_COUNT; variable++)
        for (size_t i = 0; i < INHERITED_COUNT; i++)
            if (strncmp(*variable, INHERITED[i], strlen(INHERITED[i])) == 0)
                env[count++] = *variable;
    env[count] = NULL;
}

/* /proc/self/exe is the running executable even after an upgrade has replaced the file. */
static int start_worker(struct worker *w, int niceness)
{
    char limit[16], *args[] = {"kvgate", WORKER_ARGUMENT, limit, NULL}, *env[INHERITED_COUNT + 2];
    uv_stdio_container_t stdio[] = {[WORKER_SOCKET] = {UV_CREATE_PIPE | UV_READABLE_PIPE | UV_WRITABLE_PIPE,
                                                       .data.stream = (uv_stream_t *)&w->socket},
                                    [STDOUT_FILENO] = {UV_IGNORE, .data.fd = -1},
                                    [STDERR_FILENO] = {UV_INHERIT_FD, .data.fd = STDERR_FILENO}};
    uv_process_options_t options = {.file = "/proc/self/exe",
                                    .args = args,
                                    .env = env,
                                    .stdio = stdio,
                                    .stdio_count = 3,
                                    .exit_cb = on_exit_status};
    make_environment(env);
    (void)snprintf(limit, sizeof limit, "%u", w->pool->gate->o->script_max_mib);
    (void)uv_pipe_init(w->pool->gate->loop, &w->socket, 0);
    int rc = uv_spawn(w->pool->gate->loop, &w->process, &options);
    w->process.data = w->socket.data = w;
    w->open_handles = 2;
    w->state = WORKER_IDLE;
    if (rc != 0)
        (void)close_worker(w);
    else if ((rc = uv_read_start((uv_stream_t *)&w->socket, on_allocate, on_read)) != 0)
        kill_worker(w);
    else if (niceness)
        (void)setpriority(PRIO_PROCESS, (id_t)w->process.pid, getpriority(PRIO_PROCESS, 0) + niceness);
    return rc;
}

/* Prefers a worker that is already running. Returns NULL if the lane has no free worker. */
static struct worker *find_worker(struct script_pool *pool, size_t lane)
{
    struct worker *absent = NULL;
    for (size_t i = lane * LANE_WORKERS_MAX, end = i + LANE_POLICIES[lane].workers; i < end; i++) {
        if (pool->workers[i].state == WORKER_IDLE)
            return &pool->workers[i];
        if (pool->workers[i].state == WORKER_ABSENT)
            absent = &pool->workers[i];
    }
    return absent;
}

static void start_job(struct worker *w, struct script_job *job)
{
    const struct lane_policy *policy = &LANE_POLICIES[job->lane];
    struct script_header header = {.cpu_ms = policy->budget_ms};
    int rc = w->state == WORKER_ABSENT ? start_worker(w, policy->niceness) : 0;
    if (rc == 0 && !begin_message(w->pool))
        rc = UV_ENOMEM;
    if (rc != 0) {
        char error[160];
        (void)snprintf(error, sizeof error, "cannot start a script worker: %s", uv_strerror(rc));
        log_failure(w->pool, error);
        fail_job(job, REFUSAL_OVERLOADED, error);
    } else if (job->begin(job, &header, &w->pool->output)) {
        w->job = job;
        w->state = WORKER_BUSY;
        if (!send_message(w, header))
            kill_worker(w);
    }
}

/* A job that ends at once may submit the next job, which the loop that is already running then picks up. */
static void dispatch(struct script_pool *pool)
{
    if (pool->state != POOL_READY)
        return;
    pool->state = POOL_DISPATCHING;
    for (size_t lane = 0; lane < LANE_COUNT;) {
        struct worker *w = pool->lanes[lane].queued ? find_worker(pool, lane) : NULL;
        if (w)
            start_job(w, dequeue(&pool->lanes[lane]));
        lane = w ? 0 : lane + 1;
    }
    pool->state = POOL_READY;
}

struct script_pool *script_pool_new(struct gate *gate)
{
    struct script_pool *pool = calloc(1, sizeof *pool);
    if (!pool)
        return NULL;
    pool->gate = gate;
    for (size_t i = 0; i < LANE_COUNT; i++)
        list_init(&pool->lanes[i].queue);
    for (size_t i = 0; i < WORKER_COUNT; i++)
        pool->workers[i].pool = pool;
    return pool;
}

static void submit(struct script_pool *pool, struct script_job *job, uint32_t lane)
{
    if (pool->state == POOL_STOPPED)
        fail_job(job, REFUSAL_NONE, STOPPING);
    else
        enqueue(pool, job, lane);
}

void script_pool_submit(struct script_pool *pool, struct script_job *job)
{
    submit(pool, job, lane_first(&pool->history, job->identity));
}

void script_pool_submit_waiting(struct script_pool *pool, struct script_job *job)
{
    submit(pool, job, LANE_WAITING);
}

void script_pool_stop(struct script_pool *pool)
{
    pool->state = POOL_STOPPED;
    for (size_t i = 0; i < WORKER_COUNT; i++) {
        struct worker *w = &pool->workers[i];
        kill_worker(w);
        if (w->state != WORKER_DYING)
            continue;
        (void)waitpid(w->process.pid, NULL, 0); /* The loop will not run long enough to reap the process. */
        struct script_job *job = close_worker(w);
        if (job)
            fail_job(job, REFUSAL_NONE, STOPPING);
    }
    for (size_t i = 0; i < LANE_COUNT; i++)
        while (pool->lanes[i].queued)
            fail_job(dequeue(&pool->lanes[i]), REFUSAL_NONE, STOPPING);
}

void script_pool_free(struct script_pool *pool)
{
    if (pool)
        buf_deinit(&pool->output);
    free(pool);
}
