/* The scan of the store, which visits every collection that has pages.
 *
 * The gateways take turns. A turn covers whole partitions, and earns a rest in proportion to its cost, so all gateways together
 * use a fixed share of the cluster. The position and the time of the next turn are in a hidden row, the *record*. It is written by
 * plain puts, because a race only repeats a turn. A gateway that cannot store the record, as on full disks, goes on with its own
 * copy. Gateways whose certificates have different prefixes keep different records. */
#include "base/backoff.h"
#include "base/hash.h"
#include "base/number.h"
#include "collection/pager/schedule.h"
#include "kv_gateway.h"
#include "model/key.h"

#define RECORD_FIELDS 5U /* Big-endian numbers of 64 bits. A later release may add more. */

/* These relate times to `scan_ms`. */
#define KEYS_PER_SCAN   1000U
#define PAGES_PER_SCAN  30000U
#define LOOKS_PER_SCAN  6U  /* A gateway that waits for a turn reads the record this often. */
#define JITTER_PER_SCAN 30U /* The gateways compete for a turn within this fraction. */
#define CLAIM_SCANS     2U  /* Then another gateway repeats an unfinished turn. */
#define REST_MAX_SCANS  5U  /* A request that a failure has delayed must not stop the scan for long. */

/* A listing earns a multiple of its duration, because it may have passed any number of other rows. */
#define PAUSE_FACTOR       100U
#define ALONE_PAUSE_FACTOR 500U

static uint64_t scan_ms_of(const struct schedule *s)
{
    return s->pager->config.scan_ms;
}

static uint32_t partition_of(const struct schedule *s, uint64_t token)
{
    return token_partition(token, s->pager->config.partitions);
}

/* ---- the record ---- */

static void request_record(struct task *task, enum pager_op op, task_reply_fn handle)
{
    const struct scan_record *r = &task->pager->schedule->scan.record;
    const uint64_t fields[RECORD_FIELDS] = {r->token, r->key_count, r->changed_ms, r->due_ms,
                                            r->completed_ms};
    uint8_t value[sizeof fields];
    for (size_t i = 0; i < RECORD_FIELDS; i++)
        be64_put(value + i * sizeof *fields, fields[i]);
    struct bytes key = pager_prefix(task->pager);
    key.len++; /* The terminating zero makes a key even of the empty prefix. */
    struct pager_order order = {op, key, bytes_of(value, op == PAGER_PUT ? sizeof value : 0),
                                .request.flags = KV_SLOPPY};
    task_request(task, order, &(struct page_id){{GUARD_SCAN_RECORD}}, handle, NULL);
}

static bool decode_record(struct reply reply, struct scan_record *r)
{
    uint64_t fields[RECORD_FIELDS];
    if (reply.status != KV_OK || reply_value(reply).len < sizeof fields)
        return false;
    for (size_t i = 0; i < RECORD_FIELDS; i++)
        fields[i] = be64_get(reply_value(reply).data + i * sizeof *fields);
    *r = (struct scan_record){fields[0], fields[1], fields[2], fields[3], fields[4]};
    return true;
}

static void put_record(struct task *task)
{
    request_record(task, PAGER_PUT, NULL);
    task->step = NULL;
}

static void delete_record(struct task *task)
{
    request_record(task, PAGER_DEL, NULL);
    task->step = NULL;
}

static void postpone(struct schedule *s, uint64_t ms)
{
    s->scan.record.changed_ms = pager_time_ms(s->pager);
    s->scan.record.due_ms = s->scan.record.changed_ms + ms;
}

/* Returns false if a turn is due. Otherwise it chooses when to look again. */
static bool waits_for_turn(struct schedule *s)
{
    const struct scan_record *r = &s->scan.record;
    uint64_t time_ms = pager_time_ms(s->pager);
    uint64_t due_ms = min_u64(r->due_ms, r->changed_ms + REST_MAX_SCANS * scan_ms_of(s));
    if (due_ms <= time_ms)
        return false;
    s->scan.source.due_ms = s->now_ms + min_u64(due_ms - time_ms, scan_ms_of(s) / LOOKS_PER_SCAN) +
                            prng_u64(&s->pager->prng) % (scan_ms_of(s) / JITTER_PER_SCAN + 1);
    return true;
}

/* ---- the beginning of a turn ---- */

static void begin_listing(struct store_scan *scan)
{
    map_deinit(&scan->met);
    scan->source.cursor = (struct kv_cursor){.token = scan->record.token};
    scan->pause_us = 0;
    scan->stage = SCAN_LISTING;
}

static void claim_turn(struct task *task)
{
    struct schedule *s = task->pager->schedule;
    task->step = NULL;
    if (waits_for_turn(s))
        return;
    begin_listing(&s->scan);
    if (s->scan.mode == SCAN_ALONE)
        return;
    postpone(s, CLAIM_SCANS * scan_ms_of(s));
    task->step = put_record;
}

static void on_record(struct task *task, struct reply reply)
{
    struct store_scan *scan = &task->pager->schedule->scan;
    struct scan_record stored;
    if (decode_record(reply, &stored)) {
        if (scan->mode == SCAN_JOINING || stored.changed_ms >= scan->record.changed_ms)
            scan->record = stored;
        scan->mode = SCAN_SHARED;
    } else if (scan->mode == SCAN_SHARED) { /* Another gateway's scan has found no page. */
        scan->record = (struct scan_record){.completed_ms = scan->record.completed_ms};
        scan->mode = SCAN_ALONE;
    }
}

static void begin_turn(struct task *task)
{
    if (task->pager->schedule->scan.mode != SCAN_ALONE)
        request_record(task, PAGER_GET, on_record);
    task->step = claim_turn;
}

/* ---- listing ---- */

static void take_page(struct schedule *s, struct bytes page_key)
{
    struct store_scan *scan = &s->scan;
    struct page_id id;
    struct bytes key = page_key_split(page_key, &id);
    scan->pause_us += scan_ms_of(s) * 1000 / PAGES_PER_SCAN;
    if (guard_kind_of(&id) == GUARD_SCAN_RECORD || map_get(&scan->met, hash64(key)))
        return;
    (void)map_set(&scan->met, hash64(key), scan);
    (void)schedule_add(s, &scan->source, key);
    scan->record.key_count++;
    scan->pause_us += scan_ms_of(s) * 1000 / KEYS_PER_SCAN;
}

/* All pages of a collection are in one partition, so an unfinished partition is left to the next turn, unless it is the first. */
static void on_listed(struct task *task, struct reply reply)
{
    struct schedule *s = task->pager->schedule;
    struct store_scan *scan = &s->scan;
    const struct kv_scan_page *page = reply.scan;
    if (scan->mode == SCAN_ALONE && page->count > 0) {
        scan->mode = SCAN_JOINING;
        scan->stage = SCAN_RESTING;
        return;
    }
    uint32_t first = partition_of(s, scan->record.token), partitions = s->pager->config.partitions;
    uint32_t last = page->done ? partitions : partition_of(s, page->next.token);
    for (uint32_t i = 0; i < page->count; i++) {
        struct bytes page_key = bytes_of(page->entries[i].key, page->entries[i].key_len);
        if (last == first || partition_of(s, key_token(page_key)) < last)
            take_page(s, page_key);
    }
    scan->pause_us += (uint64_t)page->us * (scan->mode == SCAN_ALONE ? ALONE_PAUSE_FACTOR : PAUSE_FACTOR);
    if (s->demand) {
        s->demand->key_count = scan->record.key_count;
        s->demand->part = (double)last / partitions;
    }
    if (last == first) {
        task_check(task, cursor_advance(&scan->source.cursor, &scan->source.cursor_key, page));
        return;
    }
    scan->record.token = page->done ? 0 : partition_first_token(last, partitions);
    scan->stage = SCAN_VISITING;
}

/* The listing is strict, because a scan that has skipped a partition must not count as complete. */
static void list_pages(struct task *task)
{
    const struct schedule *s = task->pager->schedule;
    struct pager_order scan = {.op = PAGER_SCAN,
                               .key = s->demand && s->demand->prefix.len ? s->demand->prefix
                                                                         : pager_prefix(s->pager),
                               .after = s->scan.source.cursor,
                               .request.flags = KV_STRICT | KV_SCAN_PAGES};
    task_request(task, scan, NULL, on_listed, NULL);
    task->step = NULL;
}

/* ---- the end of a turn ---- */

/* A scan on demand may have ended during this turn. */
static void keep_completion(struct task *task, struct reply reply)
{
    struct scan_record stored, *own = &task->pager->schedule->scan.record;
    if (decode_record(reply, &stored))
        own->completed_ms = max_u64(own->completed_ms, stored.completed_ms);
}

static void end_turn(struct task *task)
{
    struct schedule *s = task->pager->schedule;
    struct store_scan *scan = &s->scan;
    bool is_complete = scan->record.token == 0, has_pages = scan->record.key_count > 0;
    if (is_complete)
        scan->record = (struct scan_record){.completed_ms = pager_time_ms(s->pager)};
    postpone(s, scan->pause_us / 1000 + (is_complete ? scan_ms_of(s) : 0));
    (void)waits_for_turn(s);
    scan->stage = SCAN_RESTING;
    if (scan->mode == SCAN_ALONE) {
        task->step = NULL;
    } else if (is_complete && !has_pages) {
        scan->mode = SCAN_ALONE;
        task->step = delete_record;
    } else {
        request_record(task, PAGER_GET, keep_completion);
        task->step = put_record;
    }
}

static void end_demanded_turn(struct task *task)
{
    struct schedule *s = task->pager->schedule;
    struct store_scan *scan = &s->scan;
    task->step = NULL;
    if (scan->record.token != 0) {
        begin_listing(scan);
        task->step = list_pages;
        return;
    }
    scan->stage = SCAN_ENDED;
    if (scan->record.key_count > 0 && s->demand->prefix.len <= pager_prefix(s->pager).len) {
        scan->record = (struct scan_record){.completed_ms = pager_time_ms(s->pager)};
        postpone(s, scan_ms_of(s));
        task->step = put_record;
    }
}

/* ---- ticks ---- */

static void on_stage_ended(int status, const char *message, void *schedule)
{
    struct schedule *s = schedule;
    if (status == KV_OK)
        return;
    if (!s->demand) {
        s->scan.source.due_ms = s->now_ms + scan_ms_of(s) / LOOKS_PER_SCAN;
    } else if (s->scan.stage == SCAN_LISTING) {
        s->demand->on_failure(s->demand, (struct bytes){0}, status, message);
        s->scan.stage = SCAN_ENDED;
    }
}

void scan_init(struct schedule *s)
{
    s->scan.record.completed_ms = pager_time_ms(s->pager);
    if (s->demand)
        begin_listing(&s->scan);
    else
        s->scan.source.due_ms = s->now_ms + backoff_jitter(&s->pager->prng, scan_ms_of(s) / 3);
    s->scan.mode = s->demand ? SCAN_ON_DEMAND : SCAN_ALONE;
}

void scan_tick(struct schedule *s)
{
    const task_step_fn steps[] = {[SCAN_RESTING] = begin_turn,
                                  [SCAN_LISTING] = list_pages,
                                  [SCAN_VISITING] = s->demand ? end_demanded_turn : end_turn};
    uint64_t time_ms = pager_time_ms(s->pager);
    s->pager->stats.scan_age_ms = time_ms - min_u64(time_ms, s->scan.record.completed_ms);
    if (!schedule_wants_more(s, &s->scan.source))
        return;
    if (s->scan.stage != SCAN_ENDED)
        (void)task_start(&s->scan.source.task, steps[s->scan.stage], on_stage_ended, s);
    else if (s->demand)
        s->demand->has_ended = map_count(&s->by_hash) == 0;
}
