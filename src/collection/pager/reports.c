/* Fetches the keys that the nodes report as having orphaned pages. A visit acknowledges a report, so the gateways divide this work
 * without knowing each other. */
#include "base/backoff.h"
#include "collection/pager/schedule.h"
#include "kv_gateway.h"

#define POLLS_PER_SCAN 3U

static void rest(struct schedule *s)
{
    s->reports.source.due_ms =
        s->now_ms + backoff_jitter(&s->pager->prng, s->pager->config.scan_ms / POLLS_PER_SCAN);
}

static bool take_keys(struct schedule *s, const struct kv_scan_page *page)
{
    bool has_queued = false;
    for (uint32_t i = 0; i < page->count; i++) {
        const struct kv_scan_entry *entry = &page->entries[i];
        has_queued |= schedule_add(s, &s->reports.source, bytes_of(entry->key, entry->key_len));
    }
    return has_queued;
}

/* Gateways that went through a backlog in the same order would all fetch the same keys, so each continues at a random token. */
static void on_reported(struct task *task, struct reply reply)
{
    struct schedule *s = task->pager->schedule;
    struct reports *r = &s->reports;
    bool has_queued = take_keys(s, reply.scan);
    if (reply.scan->done) {
        if (!r->has_skipped)
            rest(s);
        r->source.cursor = (struct kv_cursor){0};
        r->has_skipped = false;
    } else if (has_queued) {
        r->source.cursor = (struct kv_cursor){.token = prng_u64(&s->pager->prng)};
        r->has_skipped = true;
    } else {
        task_check(task, cursor_advance(&r->source.cursor, &r->source.cursor_key, reply.scan));
    }
}

static void fetch(struct task *task)
{
    struct pager_order scan = {.op = PAGER_SCAN,
                               .key = pager_prefix(task->pager),
                               .after = task->pager->schedule->reports.source.cursor,
                               .request.flags = KV_SLOPPY | KV_SCAN_ORPHANS};
    task_request(task, scan, NULL, on_reported, NULL);
    task->step = NULL;
}

static void on_fetched(int status, const char *message, void *schedule)
{
    (void)message;
    if (status != KV_OK)
        rest(schedule);
}

void reports_tick(struct schedule *s)
{
    if (schedule_wants_more(s, &s->reports.source))
        (void)task_start(&s->reports.source.task, fetch, on_fetched, s);
}
