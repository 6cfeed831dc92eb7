/* The quiet keys of the paged workload. On a shared key, some later write would excuse the loss of almost any unordered put. A quiet
 * key is therefore used only once: it gets pages that need a fence, and then at most one put, which races with that fence. */
#include <stdio.h>

#include "base/number.h"
#include "collection/pager/collector.h"
#include "collection/pager/commit.h"
#include "sim/workloads/paged.h"
#include "sim/workloads/paged_state.h"

#define TTL_MAX_MS   200U
#define PAUSE_MAX_US UINT64_C(500000)
#define DRAWS_MAX    20U

static void must(int status)
{
    KV_ASSERT(status == KV_OK);
}

static struct bytes key_of(const struct quiet_key *q)
{
    return bytes_str(q->name);
}

static struct quiet_key *find(struct paged *p, struct bytes key)
{
    for (struct quiet_key *q = p->quiet; q < p->quiet + p->quiet_count; q++)
        if (bytes_eq(key_of(q), key))
            return q;
    return NULL;
}

/* ---- the garbage ---- */

static void on_collected(int status, const char *message, void *key)
{
    (void)status, (void)message, (void)key;
}

static void collect(void *key)
{
    struct quiet_key *q = key;
    if (q->owner->kv)
        must(pager_collect(q->owner->pager, key_of(q), on_collected, q));
}

static void await_fence(struct quiet_key *q)
{
    q->stage = QUIET_AWAITS_FENCE;
    paged_sleep(q->owner, sim_between(q->owner->paged->sim, 0, PAUSE_MAX_US), collect, q);
}

static void on_pages_stored(int status, const char *message, void *key)
{
    (void)message;
    struct quiet_key *q = key;
    page_commit_destroy(q->commit);
    if (status == KV_OK)
        await_fence(q);
}

/* A writer stores pages and dies. It may have read a round that was never decided, whose version the key does not reach. */
static void abandon_write(struct quiet_key *q, struct kv_stamp version)
{
    struct paged *p = q->owner->paged;
    if (paged_one_in(p, 2))
        version = (struct kv_stamp){hlc_from_ms(sim_kv_time_ms(q->owner->kv)), 1};
    q->written_hlc = max_u64(q->written_hlc, version.hlc);
    q->commit = sim_must(page_commit_create(q->owner->pager));
    must(page_commit_run(q->commit,
                         &(struct page_change){key_of(q), buf_bytes(&q->value), version, p->policy},
                         on_pages_stored, q));
}

static void on_root_written(struct pager_result *result, void *key)
{
    struct quiet_key *q = key;
    if (result->status != KV_OK)
        return;
    q->written_hlc = result->version.hlc;
    if (q->ttl_ms && paged_one_in(q->owner->paged, 2))
        await_fence(q);
    else
        abandon_write(q, result->version);
}

static void draw_collection(struct paged *p, struct quiet_key *q)
{
    struct arena arena;
    arena_init(&arena, SIZE_MAX / 2);
    for (uint32_t i = 0; i < DRAWS_MAX && !root_needs_flush(buf_bytes(&q->value), key_of(q), p->policy);
         i++) {
        struct items items = {.arena = &arena, .kind = p->kind};
        paged_change(&items, &p->sim->prng, (struct paged_seal){.writer = 1});
        buf_clear(&q->value);
        must(items_write(&items, &q->value));
    }
    arena_deinit(&arena);
}

void paged_quiet_begin(struct paged_client *c)
{
    struct paged *p = c->paged;
    if (p->quiet_count == PAGED_QUIET_KEYS)
        return;
    struct quiet_key *q = &p->quiet[p->quiet_count++];
    (void)snprintf(q->name, sizeof q->name, "paged/quiet%u", p->quiet_count);
    q->owner = c;
    draw_collection(p, q);
    if (paged_one_in(p, 4)) {
        abandon_write(q, (struct kv_stamp){0});
        return;
    }
    q->ttl_ms = paged_one_in(p, 2) ? sim_between(p->sim, 1, TTL_MAX_MS) : 0;
    struct pager_write write = {
        .key = key_of(q), .value = buf_bytes(&q->value), .policy = p->policy, .ttl_ms = q->ttl_ms};
    must(pager_write(c->pager, &write, on_root_written, q));
}

/* ---- the put ---- */

static void on_put(const struct kv_result *result, void *key)
{
    struct quiet_key *q = key;
    sim_say(q->owner->paged->sim, 0, "the put of %s ends as %s", q->name, kv_error_word(result->status));
    if (result->status == KV_OK)
        q->put_hlc = result->stamp.hlc;
}

static void send_put(void *key)
{
    struct quiet_key *q = key;
    if (q->rival->kv)
        paged_submit(q->rival, &(struct pager_order){PAGER_PUT, key_of(q), key_of(q), .request.w = 1,
                                                     .on_result = on_put, .arg = q});
}

/* The put comes from another client, because it would precede the fence on the collector's own connections. */
void paged_quiet_note_fence(struct paged_client *collector, struct bytes key)
{
    struct paged *p = collector->paged;
    struct quiet_key *q = find(p, key);
    struct paged_client *rival = &p->clients[(size_t)(collector - p->clients + 1) % PAGED_CLIENTS];
    if (!q || q->stage != QUIET_AWAITS_FENCE || !rival->kv)
        return;
    q->stage = QUIET_FENCED;
    q->rival = rival;
    if (!paged_one_in(p, 3))
        paged_sleep(rival, sim_between(p->sim, 0, p->sim->config.delay_max_us), send_put, q);
}

/* ---- the verdict ---- */

void paged_lost(struct paged *p, struct bytes key)
{
    struct quiet_key *q = p ? find(p, key) : NULL;
    if (q)
        q->has_lost_copy = true;
}

struct reading {
    struct quiet_key *key;
    bool is_pending, is_answered;
};

static void on_read(const struct kv_result *result, void *arg)
{
    struct reading *reading = arg;
    reading->is_pending = false;
    reading->is_answered = result->status == KV_OK || result->status == KV_E_NOT_FOUND;
    must(buf_set(&reading->key->value, bytes_of(result->value, result->value_len)));
}

bool paged_quiet_read(struct paged_client *c)
{
    struct paged *p = c->paged;
    for (struct quiet_key *q = p->quiet; q < p->quiet + p->quiet_count; q++) {
        struct reading reading = {.key = q, .is_pending = true};
        paged_submit(c, &(struct pager_order){PAGER_GET, key_of(q), .request.flags = KV_PAGED | KV_STRICT,
                                              .on_result = on_read, .arg = &reading});
        bool has_ended = sim_run_until(p->sim, sim_is_false, &reading.is_pending, SETTLE_LIMIT_US);
        KV_ASSERT(has_ended); /* The request has a timeout. */
        if (!reading.is_answered)
            return false;
    }
    return true;
}
