/* See paged.h. */
#include "cmd/kvcli/paged/paged.h"

#include <stdlib.h>

#include "app/stop.h"
#include "base/number.h"
#include "client/shell/uv_handle.h"
#include "client/shell/uv_pager.h"
#include "cmd/kvcli/key.h"
#include "model/limits.h"

#define WALKS_MAX 64U

struct pager *paged_pager(struct cli *cli)
{
    struct pager_config config = pager_defaults();
    config.patience_ms = (uint32_t)max_u64(config.patience_ms, cli->timeout_ms);
    if (!cli->pager)
        cli->pager = uv_pager_create(cli->kv, &config);
    if (!cli->pager)
        cli_exit_without_memory();
    return cli->pager;
}

static uint64_t pages_copied(const struct cli *cli)
{
    struct pager_stats stats = cli->pager ? pager_stats(cli->pager) : (struct pager_stats){0};
    return stats.pages_read + stats.pages_written;
}

static void turn(const struct cli *cli, struct cli_progress *progress)
{
    uint64_t before = pages_copied(cli);
    (void)uv_run(cli->kv->loop, UV_RUN_ONCE);
    if (pages_copied(cli) > before)
        cli_progress_count(progress, pages_copied(cli), "pages of large collections");
}

void paged_wait(struct cli *cli, struct cli_progress *progress)
{
    while (cli->kv->outstanding > 0)
        turn(cli, progress);
    kv_wait(cli->kv);
}

bool paged_fits_value(const struct cli *cli, struct bytes value)
{
    size_t limit = kv_value_limit(cli->kv);
    return value.len <= (limit ? limit : VALUE_MAX_BYTES);
}

void paged_report(struct bytes key, const char *message)
{
    struct buf text = {0};
    if (key_print(key, false, &text) == KV_OK)
        (void)fprintf(stderr, "kvcli: %.*s: %s\n", (int)text.len, (const char *)text.data, message);
    buf_deinit(&text);
}

int paged_fail(const struct cli *cli, struct bytes key, int status, const char *message)
{
    if (cli->json)
        json_print(json_pack("{s:s, s:o, s:s}", "status", kv_error_word(status), "key",
                             json_bytes(key.data, key.len), "message", message));
    else
        paged_report(key, message);
    return cli_exit_of(status);
}

/* ---- reading ---- */

struct walk {
    struct walks *all;
    size_t bytes;
    pager_result_fn done;
    void *arg;
};

static void on_walked(struct pager_result *result, void *arg)
{
    struct walk *walk = arg;
    walk->all->running--;
    walk->all->bytes -= walk->bytes;
    walk->done(result, walk->arg);
    free(walk);
}

static void advance(struct walks *w)
{
    if (stop_signal()) {
        pager_destroy(w->cli->pager);
        w->cli->pager = NULL;
    }
    turn(w->cli, w->progress);
    if (w->on_turn)
        w->on_turn(w->arg);
}

void walks_add(struct walks *w, const struct pager_read *read, pager_result_fn done, void *arg)
{
    size_t bytes = read->root.len ? collection_counted_bytes(read->root) : read->limit_bytes;
    while (w->running == WALKS_MAX || (w->running > 0 && w->bytes + bytes > WALKS_BYTES))
        advance(w);
    struct walk *walk = malloc(sizeof *walk);
    if (!walk)
        cli_exit_without_memory();
    *walk = (struct walk){w, bytes, done, arg};
    w->running++;
    w->bytes += bytes;
    int rc = stop_signal() ? KV_E_CLOSED : pager_read(paged_pager(w->cli), read, on_walked, walk);
    if (rc != KV_OK)
        on_walked(&(struct pager_result){.status = rc, .message = kv_error_text(rc)}, walk);
}

void walks_finish(struct walks *w)
{
    while (w->running > 0)
        advance(w);
}

bool paged_may_equal(struct bytes stored, struct bytes value)
{
    return collection_is_root(stored) && collection_counted_bytes(stored) == collection_counted_bytes(value);
}

/* ---- writing ---- */

bool paged_is_wanted(const struct cli *cli, struct bytes value, bool prefers_pages)
{
    return collection_bytes(value) > COLLECTION_MAX_BYTES &&
           ((prefers_pages && collection_counted_bytes(value) > COLLECTION_MAX_BYTES) ||
            !paged_fits_value(cli, value));
}

struct store_job {
    struct cli *cli;
    struct pager_write write;
    struct kv_request request;
    bool may_delete;
    kv_result_fn done;
    void *arg;
    uint8_t key[];
};

static void on_stored(const struct kv_result *result, void *arg)
{
    struct store_job *job = arg;
    job->done(result, job->arg);
    free(job);
}

static int store_inline(struct store_job *job)
{
    const struct pager_write *w = &job->write;
    struct kv_update update = {
        .condition = w->condition, .value = w->value.data, .value_len = w->value.len, .ttl_ms = w->ttl_ms};
    return w->condition == KV_ALWAYS
               ? kv_put(job->cli->kv, job->key, w->key.len, w->value.data, w->value.len, &job->request,
                        on_stored, job)
               : kv_update(job->cli->kv, job->key, w->key.len, &update, &job->request, on_stored, job);
}

static void on_written(struct pager_result *result, void *arg);

static void on_deleted(const struct kv_result *result, void *arg)
{
    struct store_job *job = arg;
    int rc =
        result->status ? result->status : pager_write(paged_pager(job->cli), &job->write, on_written, job);
    if (rc != KV_OK)
        on_stored(&(struct kv_result){.status = rc, .message = kv_error_text(rc)}, job);
}

/* Unlike a put, the transaction that writes a root cannot replace a mergeable key. */
static void on_written(struct pager_result *result, void *arg)
{
    struct store_job *job = arg;
    int status = result->status;
    bool refuses_pages = status == KV_E_UNSUPPORTED || status == KV_E_UNAVAILABLE || status == KV_E_TOO_LARGE;
    if (status == KV_E_WRONG_TYPE && job->may_delete) {
        job->may_delete = false;
        if (kv_del(job->cli->kv, job->key, job->write.key.len, NULL, on_deleted, job) == KV_OK)
            return;
    }
    if (refuses_pages && !result->unknown && paged_fits_value(job->cli, job->write.value) &&
        store_inline(job) == KV_OK)
        return;
    on_stored(&(struct kv_result){.status = status, .message = result->message}, job);
}

int paged_store(struct cli *cli, struct bytes key, struct bytes value, enum kv_condition condition,
                const struct kv_request *request, kv_result_fn done, void *arg)
{
    struct store_job *job = malloc(sizeof *job + key.len);
    if (!job)
        return KV_E_NO_MEMORY;
    *job = (struct store_job){
        .cli = cli, .request = *request, .may_delete = condition == KV_ALWAYS, .done = done, .arg = arg};
    memcpy(job->key, key.data, key.len);
    job->write = (struct pager_write){.key = bytes_of(job->key, key.len),
                                      .value = value,
                                      .policy = {PAGE_DEFAULT_BYTES, PAGE_DEFAULT_BYTES},
                                      .condition = condition,
                                      .ttl_ms = request->ttl_ms,
                                      .until = request->ttl_ms && (request->flags & KV_UNTIL)};
    int rc = pager_write(paged_pager(cli), &job->write, on_written, job);
    if (rc != KV_OK)
        free(job);
    return rc;
}
