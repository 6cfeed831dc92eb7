/* kvcli collections collect runs a gateway's collector over the whole store, without the pauses of the background scan. */
#include <inttypes.h>
#include <unistd.h>

#include "app/human.h"
#include "app/stop.h"
#include "base/list.h"
#include "client/shell/uv_handle.h"
#include "cmd/kvcli/paged/paged.h"
#include "collection/pager/collector.h"

#define TICK_MS 10U /* The scan makes at most one request per tick. */

struct collecting {
    struct cli *cli;
    struct cli_progress progress;
    struct pager_demand demand;
    uint64_t failed;
    int exit;
};

static void on_failure(struct pager_demand *demand, struct bytes key, int status, const char *message)
{
    struct collecting *c = container_of(demand, struct collecting, demand);
    if (status == KV_E_CLOSED) /* The user has interrupted the command. */
        return;
    cli_progress_clear(&c->progress);
    status = status == KV_E_STALE ? KV_E_UNAVAILABLE : status; /* A later attempt can succeed. */
    c->failed += key.len > 0;
    c->exit = key.len ? paged_fail(c->cli, key, status, message) : cli_fail_status(c->cli, status, message);
}

static void on_status(const struct kv_status *status, void *arg)
{
    struct collecting *c = arg;
    if (status->status != KV_OK)
        c->exit = cli_fail_status(c->cli, status->status, status->message);
}

static void probe(struct collecting *c, kv_status_fn done)
{
    struct kv_request request = {.timeout_ms = c->cli->timeout_ms};
    int rc = kv_status(c->cli->kv, &request, done, c);
    if (rc != KV_OK)
        done(&(struct kv_status){.status = rc, .message = kv_error_text(rc)}, c);
}

static void on_tick(uv_timer_t *timer)
{
    struct collecting *c = timer->data;
    pager_tick(paged_pager(c->cli), uv_now(timer->loop));
    if (c->demand.part < 1)
        cli_progress_draw(&c->progress, c->demand.part, c->demand.key_count, "collections");
    else
        cli_progress_count(&c->progress, pager_stats(paged_pager(c->cli)).pages_deleted,
                           "pages deleted; waiting for the grace period of the last ones");
}

static void run(struct collecting *c)
{
    uv_loop_t *loop = c->cli->kv->loop;
    uv_timer_t timer = {.data = c};
    if (pager_collect_all(paged_pager(c->cli), &c->demand) != KV_OK)
        cli_exit_without_memory();
    uv_timer_init(loop, &timer);
    uv_timer_start(&timer, on_tick, 0, TICK_MS);
    while (!c->demand.has_ended && !stop_signal())
        (void)uv_run(loop, UV_RUN_ONCE);
    uv_close((uv_handle_t *)&timer, NULL);
    (void)uv_run(loop, UV_RUN_NOWAIT);
    cli_progress_clear(&c->progress);
}

static void summarize(const struct collecting *c)
{
    uint64_t pages = pager_stats(paged_pager(c->cli)).pages_deleted;
    bool complete = c->exit == EXIT_OK && c->demand.has_ended;
    if (c->cli->json)
        json_print(json_pack("{s:s, s:I, s:I, s:I}", "status", complete ? "ok" : "failed", "visited",
                             (json_int_t)c->demand.key_count, "failed", (json_int_t)c->failed,
                             "pages_deleted", (json_int_t)pages));
    else
        printf("paged collections: %" PRIu64 " visited, %" PRIu64 " failed; %" PRIu64 " unused %s deleted\n",
               c->demand.key_count, c->failed, pages, human_word(pages, "page", "pages"));
    (void)fflush(stdout);
    if (!complete && !c->cli->json)
        (void)fputs("kvcli: incomplete: some unused pages may remain\n", stderr);
    else if (!c->cli->json && !c->demand.key_count && c->demand.prefix.len &&
             memchr(c->demand.prefix.data, '*', c->demand.prefix.len))
        (void)fputs("kvcli: a prefix is literal, so '*' is no wildcard\n", stderr);
}

int paged_collect(struct cli *cli, struct bytes prefix)
{
    struct collecting c = {.cli = cli,
                           .progress.shown = isatty(STDERR_FILENO) && !cli->json,
                           .demand = {.prefix = prefix, .on_failure = on_failure}};
    probe(&c, on_status);
    kv_wait(cli->kv);
    if (c.exit != EXIT_OK)
        return c.exit;
    stop_hold();
    run(&c);
    if (c.exit == EXIT_OK || c.demand.key_count > 0)
        summarize(&c);
    pager_destroy(cli->pager); /* It refers to `c`. */
    cli->pager = NULL;
    kv_wait(cli->kv);
    cli_end_stopped();
    return c.exit;
}
