#include "cmd/kvcli/data/sweep.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/lock/spare.h"
#include "client/scan.h"
#include "app/human.h"
#include "report/json_causal.h"
#include "app/stop.h"
#include "model/key.h"

#define PAGE_BYTES    (32u << 20) /* of values; one more fits always */
#define RETRY_WAIT_US 200000u
#define BRIEF_MS      5000u /* for values that cannot be read, when nodes are not waited for */
#define LOOKS_MAX     16u   /* scans at once */

static int fail(struct sweep *s, int status, const char *message)
{
    s->status = status;
    snprintf(s->message, sizeof s->message, "%s", message);
    return status;
}

static int end_page_at(struct sweep *s, struct bytes last_key)
{
    s->next_done = false;
    s->next_token = key_token(last_key);
    return buf_set(&s->next, last_key);
}

static void clear_rows(struct sweep *s)
{
    for (; s->count > 0; s->count--)
        buf_deinit(&s->rows[s->count - 1].assembled);
}

static void on_page(const struct kv_scan_page *page, void *arg)
{
    struct sweep *s = arg;
    size_t size = 0;
    if (page->status != KV_OK) {
        fail(s, page->status, page->message);
        return;
    }
    for (uint32_t i = 0; s->on_locked && i < client_scan_page_of(page)->locked_count; i++)
        s->on_locked(client_scan_page_of(page)->locked[i], s->arg);
    s->page_coverage = page->complete       ? COVERAGE_ALL
                       : page->all_answered ? COVERAGE_LIVE_NODES
                                            : COVERAGE_GAPS;
    snprintf(s->coordinator, sizeof s->coordinator, "%s", page->coordinator);
    s->next_done = page->done;
    s->next_token = page->next.token;
    s->status = buf_set(&s->next, bytes_of(page->next.key, page->next.key_len));
    for (uint32_t i = 0; i < page->count && s->status == KV_OK; i++) {
        const struct kv_scan_entry *e = &page->entries[i];
        if (i == SWEEP_ROWS_MAX || (i > 0 && size + e->value_len > PAGE_BYTES)) {
            s->status = end_page_at(s, bytes_of(e[-1].key, e[-1].key_len));
            break;
        }
        s->rows[s->count++] = (struct sweep_row){.sweep = s,
                                                 .status = KV_E_UNAVAILABLE,
                                                 .seen = e->stamp,
                                                 .key_at = s->bytes.len,
                                                 .key_len = e->key_len};
        size += e->value_len;
        s->status = buf_append(&s->bytes, bytes_of(e->key, e->key_len));
    }
}

static void on_row(const struct kv_causal_result *read, void *arg)
{
    const struct kv_result *r = &read->result;
    struct sweep_row *row = arg;
    struct sweep *s = row->sweep;
    row->status = r->status;
    if (r->status != KV_OK) {
        fail(s, r->status, r->message);
        return;
    }
    bool mergeable = kind_is_mergeable(read->kind);
    bool newest = r->stamp.hlc > row->seen.hlc ||
                  (r->stamp.hlc == row->seen.hlc && r->stamp.origin >= row->seen.origin);
    struct bytes state = bytes_of(read->state.data, mergeable ? read->state.len : 0);
    struct bytes value = bytes_of(r->value, r->value_len);
    char lock[LEASE_MAX_BYTES];
    if (!mergeable)
        value = spare_save(value, r->stamp, lock);
    row->kind = read->kind;
    row->value_at = s->bytes.len;
    row->value_len = value.len;
    row->expires_ms = r->ttl_ms; /* KV_UNTIL */
    row->status = buf_append(&s->bytes, value);
    row->status = row->status ? row->status : buf_append(&s->bytes, state);
    row->state_len = row->status ? 0 : state.len;
    /* Even the newest replica may lack concurrent writes, so a quorum is asked next. */
    if (mergeable && s->asks_one_replica)
        row->status = KV_E_UNAVAILABLE;
    else if (!newest)
        row->status = fail(s, KV_E_UNAVAILABLE, "the replicas with the newest version do not answer");
}

/* Asks for all that have no value yet. Returns how many are left without. */
static uint32_t get_rows(struct sweep *s, struct kv *kv, const struct kv_request *request)
{
    static const struct kv_causal_op GET = {.action = KV_CAUSAL_GET};
    uint32_t left = 0;
    for (uint32_t i = 0; i < s->count; i++) {
        struct sweep_row *row = &s->rows[i];
        if (row->status == KV_OK)
            continue;
        /* The call copies the key, so the buffer may grow under later ones. */
        int rc = kv_causal(kv, s->bytes.data + row->key_at, row->key_len, &GET, request, on_row, row);
        if (rc != KV_OK)
            row->status = fail(s, rc, kv_reason());
    }
    kv_wait(kv);
    for (uint32_t i = 0; i < s->count; i++)
        left += s->rows[i].status != KV_OK;
    return left;
}

/* All live nodes have answered, which suffices only if they hold every partition. The scan's coordinator is
 * asked, because it chose the nodes. */
static void check_outage(struct sweep *s, struct kv *kv)
{
    s->page_outage = outage_ask(s->cli, kv, s->coordinator, &s->page_outage);
    if (s->page_coverage == COVERAGE_LIVE_NODES && s->page_outage.rereplicated)
        s->outage = s->page_outage;
    else if (s->page_coverage == COVERAGE_LIVE_NODES || s->page_outage.partitioned)
        s->page_coverage = COVERAGE_GAPS;
}

/* One attempt: the keys, then their values. One replica's answer will do where it is the newest; a key that
 * is not found there or at a majority was deleted, or will be seen by the next attempt again. */
static int read_page(struct sweep *s, struct kv *kv, uint32_t *left)
{
    struct kv_request scan = {.timeout_ms = s->cli->timeout_ms, .via = s->cli->via};
    struct kv_request get = cli_request(s->cli);
    struct kv_cursor after = {s->token, s->after.data, s->after.len};
    scan.flags = s->on_locked ? CLIENT_SCAN_LOCKED_KEYS : 0;
    get.flags |= KV_UNTIL | KV_PAGED;
    clear_rows(s);
    s->bytes.len = 0;
    *left = 0;
    int rc = kv_scan(kv, s->cli->key.data, s->cli->key.len, after, SWEEP_ROWS_MAX, &scan, on_page, s);
    if (rc != KV_OK)
        return fail(s, rc, kv_reason());
    kv_wait(kv);
    if (s->status != KV_OK)
        return s->status;
    if (s->page_coverage == COVERAGE_LIVE_NODES || s->needs_all_sides)
        check_outage(s, kv);
    if (s->waits && s->page_coverage == COVERAGE_GAPS)
        return KV_OK; /* sweep_next reads the page again */
    if (!get.r && !s->cli->strict) {
        get.r = 1;
        s->asks_one_replica = true;
        *left = get_rows(s, kv, &get);
        s->asks_one_replica = false;
        get.r = 0;
    }
    if (*left > 0 || get.r || s->cli->strict)
        *left = get_rows(s, kv, &get);
    return KV_OK;
}

/* ---- keys that the scan saw, and a get does not find ---- */

static void on_look(const struct kv_scan_page *page, void *arg)
{
    struct sweep_row *row = arg;
    struct bytes key = bytes_of(row->sweep->bytes.data + row->key_at, row->key_len);
    bool there = page->count > 0 && bytes_eq(bytes_of(page->entries[0].key, page->entries[0].key_len), key);
    row->gone = page->status == KV_OK && !there;
}

/* They were deleted, unless all nodes together still know them: then one that is away, or slow, has the
 * value. */
static void look_for_missing(struct sweep *s, struct kv *kv)
{
    struct kv_request request = {.timeout_ms = s->cli->timeout_ms, .via = s->cli->via};
    uint32_t asked = 0;
    for (uint32_t i = 0; i < s->count && asked < LOOKS_MAX; i++) {
        struct sweep_row *row = &s->rows[i];
        struct kv_cursor before = {key_token(bytes_of(s->bytes.data + row->key_at, row->key_len)), NULL, 0};
        if (row->status == KV_E_NOT_FOUND &&
            kv_scan(kv, s->cli->key.data, s->cli->key.len, before, 1, &request, on_look, row) == KV_OK)
            asked++;
    }
    kv_wait(kv);
}

/* Puts the rows together; returns how many have no value though they should. */
static uint32_t settle(struct sweep *s)
{
    uint32_t kept = 0, left = 0;
    for (uint32_t i = 0; i < s->count; i++) {
        struct sweep_row *row = &s->rows[i];
        if (row->gone)
            continue;
        /* Without a quorum, one replica's state is better than none, but the page then counts as having gaps. */
        bool lacks_quorum = row->state_len && row->status != KV_OK && row->status != KV_E_NOT_FOUND;
        left += lacks_quorum ? s->page_coverage != COVERAGE_GAPS : row->status != KV_OK;
        if (lacks_quorum)
            row->status = KV_OK;
        row->state = bytes_of(s->bytes.data + row->value_at + row->value_len, row->state_len);
        row->key = bytes_of(s->bytes.data + row->key_at, row->key_len);
        row->value = bytes_of(s->bytes.data + row->value_at, row->value_len);
        s->rows[kept++] = *row;
    }
    s->count = kept;
    return left;
}

static int attempt(struct sweep *s, struct kv *kv, uint32_t *left)
{
    s->status = KV_OK;
    int rc = read_page(s, kv, left);
    if (rc != KV_OK)
        return rc;
    if (*left > 0)
        look_for_missing(s, kv);
    *left = settle(s);
    if (*left > 0 && s->status == KV_E_NOT_FOUND)
        fail(s, KV_E_UNAVAILABLE, "the replicas with the newest version of some keys do not answer");
    return KV_OK;
}

/* ---- paged collections ---- */

/* Another attempt cannot mend these failures, so the sweep does not wait. */
static bool is_hopeless(const struct sweep_row *row)
{
    return row->is_paged &&
           (row->status == KV_E_CORRUPT || row->status == KV_E_STALE || row->status == KV_E_NO_MEMORY);
}

static void on_assembled(struct pager_result *r, void *arg)
{
    struct sweep_row *row = arg;
    row->is_paged = true;
    row->gone = r->status == KV_E_NOT_FOUND;
    if (r->status == KV_OK && collection_bytes(buf_bytes(&r->value)) > 0) {
        row->assembled = r->value;
        r->value = (struct buf){0};
        row->value = buf_bytes(&row->assembled);
        row->expires_ms = r->expires_ms;
    } else if (r->status == KV_OK) { /* Only a new attempt would read the state of a mergeable key. */
        row->status = fail(row->sweep, KV_E_BUSY, "a collection was replaced while it was read");
    } else if (!row->gone) {
        row->status = fail(row->sweep, r->status, r->message);
    }
    if (is_hopeless(row)) {
        cli_progress_clear(row->sweep->walks->progress);
        paged_report(row->key, r->message);
    }
}

/* The scan knows only the size of a root, so the page may have to end earlier. The next page reads the remaining roots again,
 * which also keeps them fresh. */
static int walk_roots(struct sweep *s)
{
    size_t bytes = 0;
    int rc = KV_OK;
    for (uint32_t i = 0; i < s->count; i++) {
        struct sweep_row *row = &s->rows[i];
        if (!sweep_has_root(row))
            continue;
        if (bytes > 0 && bytes + collection_counted_bytes(row->value) > WALKS_BYTES) {
            s->count = i;
            rc = end_page_at(s, row[-1].key);
            break;
        }
        bytes += collection_counted_bytes(row->value);
        struct pager_read read = {.key = row->key, .root = row->value, .expires_ms = row->expires_ms};
        walks_add(s->walks, &read, on_assembled, row);
    }
    walks_finish(s->walks);
    return bytes > 0 && stop_signal() ? KV_E_CLOSED : rc;
}

/* Adds the collections that a later attempt may read to `*left`, and those that none will read to `*lost`. */
static int assemble(struct sweep *s, uint32_t *left, uint32_t *lost)
{
    uint32_t kept = 0;
    int rc = walk_roots(s);
    for (const struct sweep_row *row = s->rows; row < s->rows + s->count; row++) {
        if (row->is_paged && row->status != KV_OK)
            ++*(is_hopeless(row) ? lost : left);
        if (!row->gone)
            s->rows[kept++] = *row;
    }
    s->count = kept;
    return rc;
}

/* ---- attempts ---- */

static bool is_acceptable(const struct sweep *s, uint32_t left, uint64_t waited_ms)
{
    return s->waits ? left == 0 && s->page_coverage != COVERAGE_GAPS : left == 0 || waited_ms >= BRIEF_MS;
}

static void accept_page(struct sweep *s, enum coverage coverage)
{
    struct buf behind = s->after;
    s->after = s->next;
    s->next = behind;
    s->token = s->next_token;
    s->done = s->next_done;
    if (coverage == COVERAGE_GAPS && *s->page_outage.obstacle)
        memcpy(s->obstacle, s->page_outage.obstacle, sizeof s->obstacle);
    s->coverage = coverage > s->coverage ? coverage : s->coverage;
}

static void announce_wait(const struct sweep *s)
{
    if (*s->page_outage.obstacle)
        fprintf(stderr, "kvcli: %s; waiting up to %u s for nodes to return\n", s->page_outage.obstacle,
                s->patience_ms / 1000);
    else
        fprintf(stderr,
                "kvcli: some keys cannot be read; waiting up to %u s for nodes to return or for "
                "re-replication\n",
                s->patience_ms / 1000);
}

int sweep_next(struct sweep *s, struct kv *kv)
{
    uint64_t begun = cli_now_ms();
    for (;;) {
        uint32_t left = 0, lost = 0;
        int rc = attempt(s, kv, &left);
        uint64_t waited_ms = cli_now_ms() - begun;
        if (rc == KV_OK && s->walks && is_acceptable(s, left, waited_ms))
            rc = assemble(s, &left, &lost);
        if (rc == KV_OK && is_acceptable(s, left, waited_ms)) {
            accept_page(s, left + lost > 0 ? COVERAGE_GAPS : s->page_coverage);
            return KV_OK;
        }
        if (stop_signal())
            return KV_E_CLOSED;
        if (rc == KV_E_NOT_PERMITTED)
            return rc;
        if (rc != KV_OK && waited_ms >= (s->waits ? s->patience_ms : BRIEF_MS))
            return rc;
        if (waited_ms >= s->patience_ms)
            s->waits = false;
        if (s->waits && !s->announced && waited_ms >= BRIEF_MS) {
            s->announced = true;
            announce_wait(s);
        }
        usleep(RETRY_WAIT_US);
    }
}

void sweep_warn_of_outage(const struct sweep *s, const char *result)
{
    if (s->coverage == COVERAGE_LIVE_NODES)
        fprintf(stderr, "kvcli: warning: %s %s down; the %s lacks any writes that reached no other node\n",
                s->outage.down_count ? s->outage.down : "some nodes",
                human_word(s->outage.down_count, "is", "are"), result);
}

void sweep_deinit(struct sweep *s)
{
    clear_rows(s);
    buf_deinit(&s->after);
    buf_deinit(&s->next);
    buf_deinit(&s->bytes);
}
