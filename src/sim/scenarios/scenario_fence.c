/* The version of the page collector's fence (docs/internals/collections.md#the-fence). The workload `paged` has the collector itself. */
#include "model/clock.h"
#include "sim/scenarios/scenario_table.h"
#include "sim/scenarios/writer.h"

#define HOUR_MS UINT64_C(3600000)

static int order_of(struct kv_stamp a, struct kv_stamp b)
{
    return stamp_cmp((struct stamp){a.hlc, a.origin}, (struct stamp){b.hlc, b.origin});
}

static void begin_rewrite(struct writer *w, uint32_t node, struct kv_stamp version, uint64_t fence_hlc)
{
    struct kv_update touch = {
        .condition = KV_IF_STAMP, .what = KV_EXPIRE, .stamp = version, .ttl_ms = KV_TTL_KEEP};
    writer_submit(w, node, 0,
                  (struct client_order){
                      .op = CLIENT_UPDATE, .key = bytes_str("k"), .update = &touch, .fence_hlc = fence_hlc});
}

/* Returns the new version. */
static struct kv_stamp rewrite(struct run *r, struct writer *w, uint32_t node, struct kv_stamp version,
                               uint64_t fence_hlc)
{
    begin_rewrite(w, node, version, fence_hlc);
    expect(r, writer_await(r, w) == KV_OK && order_of(w->version, version) > 0,
           "the fence raises the version");
    return w->version;
}

static struct kv_stamp read_version(struct run *r, struct writer *w, uint32_t node, uint32_t flags)
{
    writer_submit(w, node, flags, (struct client_order){.op = CLIENT_GET, .key = bytes_str("k")});
    expect(r, writer_await(r, w) == KV_OK, "the key has a value");
    return w->version;
}

static struct kv_stamp store_old_value(struct run *r, struct writer *w, uint32_t node)
{
    writer_begin_put(w, node, "k", "old");
    expect(r, writer_await(r, w) == KV_OK, "the old value is stored");
    rest(r, 1000);
    return w->version;
}

static void fence_meets_future_guard(struct run *r)
{
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    writer_connect(r, &w, 1);
    struct kv_stamp stored = store_old_value(r, &w, 1);
    struct kv_stamp fenced = rewrite(r, &w, 1, stored, stored.hlc + hlc_from_ms(HOUR_MS));
    int status = writer_update(r, &w, 1, (struct kv_update){.what = KV_SET});
    expect(r, status == KV_OK && order_of(w.version, fenced) > 0, "the next write has a higher version");
    sim_kv_destroy(w.kv);
}
SCENARIO(fence_meets_future_guard, 3, "a collector asks for a version that lies an hour ahead");

/* The first fence also lets its proposer skip the next prepare, so that the proposer accepts the second fence alone. */
static void fence_stays_undecided(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    struct writer w = {.kv = sim_kv_create(sim_of(r))}, reader = {.kv = sim_kv_create(sim_of(r))};
    places_of(r, "k", at);
    writer_connect(r, &w, at[0]);
    writer_connect(r, &reader, at[0]);
    struct kv_stamp stored = store_old_value(r, &w, at[0]);

    cut(r, at[2], at[0]);
    cut(r, at[2], at[1]);
    struct kv_request alone = {.via = sim_setup(sim_of(r), at[2])->name, .w = 1};
    struct client_order unordered = {.op = CLIENT_PUT,
                                     .key = bytes_str("k"),
                                     .value = bytes_str("new"),
                                     .request = &alone,
                                     .callback.result = writer_on_result,
                                     .arg = &reader};
    reader.busy = true;
    KV_ASSERT(sim_kv_submit(reader.kv, &unordered) == KV_OK);
    expect(r, writer_await(r, &reader) == KV_OK && reader.unordered, "one replica takes an unordered put");
    uint64_t above_guard_hlc = reader.version.hlc + hlc_from_ms(1);
    rest(r, 1000);

    stored = rewrite(r, &w, at[0], stored, 1);
    rest(r, 5);
    cut(r, at[0], at[1]);
    begin_rewrite(&w, at[0], stored, above_guard_hlc);
    rest(r, 50);
    struct kv_stamp undecided = read_version(r, &reader, at[0], KV_LOCAL);
    expect(r, undecided.hlc == above_guard_hlc, "a plain read shows the old value under the second fence");
    sim_kv_destroy(w.kv);
    power_cut(r, at[0]);
    rest(r, BROKEN_MS);
    heal(r);
    rest(r, 5000);

    stored = read_version(r, &reader, at[1], KV_STRICT);
    expect(r, strcmp(reader.value, "new") == 0, "the put has survived the first fence");
    (void)rewrite(r, &reader, at[1], stored, above_guard_hlc);
    int status = writer_update(
        r, &reader, at[1], (struct kv_update){.condition = KV_IF_STAMP, .what = KV_SET, .stamp = undecided});
    expect(r, status == KV_E_CONDITION, "the version of the old value does not match the new value");
    sim_kv_destroy(reader.kv);
}
SCENARIO(fence_stays_undecided, 3,
         "two fences pass the same guard with different values, and only the later one is decided");
