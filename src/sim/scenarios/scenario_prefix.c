/* Two rules of ranges and of consistent listings whose violation random runs rarely show. */
#include "base/assert.h"
#include "client/prefix/lister.h"
#include "sim/scenarios/scenario_table.h"
#include "sim/world/kv.h"

#define ANSWER_MS 10000U

struct level {
    struct range_pages pages;
    bool is_answered, is_final, is_right;
};

static void on_page(const struct kv_scan_page *answer, void *arg)
{
    struct level *l = arg;
    struct kv_scan_page page = *answer;
    l->is_answered = true;
    l->is_final = range_pages_take(&l->pages, &page);
    l->is_right = page.status == KV_OK && page.complete && page.count == 1 &&
                  bytes_eq(bytes_of(page.entries->key, page.entries->key_len), bytes_str("d/"));
}

static void await_flag(struct run *r, bool *flag)
{
    for (uint32_t ms = 0; ms < ANSWER_MS && !*flag; ms++)
        rest(r, 1);
    KV_ASSERT(*flag);
    *flag = false;
}

static void stale_key_hides_level(struct run *r)
{
    struct sim_kv *kv = sim_kv_create(sim_of(r));
    struct level level = {0};
    const char *why;
    expect_put(r, "d/1", "old", true);
    expect_put(r, "d/2", "stays", true);
    expect_rows(r, "d/1", 3, 5000);
    expect_rows(r, "d/2", 3, 5000);
    fill_disk(r, 3, true);
    expect(r, put_for(r, "d/1", "new", 100) == KV_OK, "n3 misses the write with which the first key expires");
    rest(r, 1000);
    crash(r, 1);
    damage(r, 2, "d/2");
    say(r, "Of the live nodes, only n3 has the second key, and it skips that key because of the first.");
    KV_ASSERT(range_pages_init(&level.pages, &(struct kv_range){.separator = {"/", 1}}, &why) == KV_OK);
    while (!level.is_final) {
        struct client_order order = range_pages_order(&level.pages);
        order.request = &(struct kv_request){.timeout_ms = ANSWER_MS / 2};
        order.callback.scan = on_page;
        order.arg = &level;
        KV_ASSERT(sim_kv_submit(kv, &order) == KV_OK);
        await_flag(r, &level.is_answered);
    }
    expect(r, level.is_right, "the level is listed");
    range_pages_deinit(&level.pages);
    sim_kv_destroy(kv);
}
SCENARIO(stale_key_hides_level, 3,
         "a replica skips a subtree because of a key that has expired on the others");

struct listing {
    struct sim_kv *kv;
    bool is_answered;
};

static int submit(void *listing, const struct client_order *order, const char **why)
{
    *why = "refused";
    return sim_kv_submit(((struct listing *)listing)->kv, order);
}

static void wake(void *listing)
{
    ((struct listing *)listing)->is_answered = true;
}

static void key_expires_during_listing(struct run *r)
{
    struct listing l = {.kv = sim_kv_create(sim_of(r))};
    struct lister_port port = {submit, wake, &l, ROW_AGE_MAX_MS};
    struct lister *lister;
    const struct kv_listing *result;
    const char *why;
    expect(r, put_for(r, "p/lease", "held", 3000) == KV_OK, "a lease is taken");
    KV_ASSERT(lister_create(bytes_str("p/"), 0, NULL, port, &lister, &why) == KV_OK);
    for (uint32_t order = 0; order < 2; order++) {
        KV_ASSERT(!lister_step(lister, sim_now_us(sim_of(r))));
        await_flag(r, &l.is_answered);
    }
    say(r, "The listing has found and read the lease, and its client pauses.");
    rest(r, 5000);
    expect_put(r, "p/heir", "after the lease", true);
    while (!(result = lister_step(lister, sim_now_us(sim_of(r)))))
        await_flag(r, &l.is_answered);
    expect(r, result->status == KV_OK && result->count == 1, "the listing has the heir, and not the lease");
    lister_destroy(lister);
    sim_kv_destroy(l.kv);
}
SCENARIO(key_expires_during_listing, 3, "a key expires after a consistent listing has read it");
