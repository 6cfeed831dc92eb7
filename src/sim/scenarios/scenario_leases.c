/* Scenarios about time: a reader is late while the key "k" is renewed, a value expires inside a transaction, and a write follows
 * an unordered put. */
#include "client/session/session.h"
#include "model/collection/expiry.h"
#include "sim/scenarios/gateway.h"
#include "sim/scenarios/scenario_table.h"
#include "sim/scenarios/writer.h"

#define MS       UINT64_C(1000)
#define TTL_MS   500U
#define RENEW_MS 100U
#define PAUSE_MS \
    3300U /* Longer than the TTL and the margin within which libkv leaves a transaction's read to a node. */

static const struct kv_key KEYS[] = {{"k", 1}, {"l", 1}};

/* ---- the holder ---- */

enum lease_kind { LEASE_OF_KEY, LEASE_OF_FIELD };

struct holder {
    struct run *run;
    enum lease_kind kind;
    struct writer writer;
    struct sim_timer timer;
    uint32_t at[PREFERENCE_MAX];
};

/* A hash whose only field expires at `expires_ms`. */
static struct buf make_hash(uint64_t expires_ms)
{
    static const char ITEM[] = "\1a\1x";
    uint8_t header[COLLECTION_HEADER_BYTES];
    struct buf hash = {0};
    collection_put_header(header, COLLECTION_HASH, 1, sizeof ITEM - 1);
    KV_ASSERT(buf_set(&hash, bytes_of(header, sizeof header)) == KV_OK &&
              buf_append(&hash, bytes_str(ITEM)) == KV_OK && expiry_begin_table(&hash, 0) == KV_OK &&
              buf_append_be64(&hash, expires_ms) == KV_OK);
    return hash;
}

static void renew(struct sim *s, struct sim_timer *t)
{
    struct holder *h = container_of(t, struct holder, timer);
    struct buf hash = make_hash(sim_kv_time_ms(h->writer.kv) + TTL_MS);
    struct bytes value = h->kind == LEASE_OF_FIELD ? buf_bytes(&hash) : bytes_str("mine");
    struct kv_update set = {
        .value = value.data, .value_len = value.len, .ttl_ms = h->kind == LEASE_OF_KEY ? TTL_MS : 0};
    expect(h->run, !h->writer.busy && h->writer.status == KV_OK,
           "each renewal succeeds before the next begins");
    writer_submit(
        &h->writer, h->at[0], 0,
        (struct client_order){.op = CLIENT_UPDATE, .key = bytes_str("k"), .value = value, .update = &set});
    buf_deinit(&hash);
    sim_schedule(s, t, s->now_us + RENEW_MS * MS);
}

/* Returns between two renewals. */
static void hold_lease(struct holder *h, struct run *r, enum lease_kind kind)
{
    *h = (struct holder){.run = r,
                         .kind = kind,
                         .writer.kv = sim_kv_create(sim_of(r)),
                         .timer = {.fire = renew, .embedded = true}};
    places_of(r, "k", h->at);
    writer_connect(r, &h->writer, h->at[0]);
    renew(sim_of(r), &h->timer);
    rest(r, RENEW_MS / 2);
}

static void stop_renewing(struct holder *h)
{
    sim_cancel(sim_of(h->run), &h->timer);
    (void)writer_await(h->run, &h->writer);
}

static void end_lease(struct holder *h)
{
    stop_renewing(h);
    sim_kv_destroy(h->writer.kv);
    expect_put(h->run, "k", "last", true); /* The final checks know only the values of puts. */
}

/* ---- late readers ---- */

static void on_scan(const struct kv_scan_page *page, void *writer)
{
    int status = page->status == KV_OK && page->count == 0 ? KV_E_NOT_FOUND : page->status;
    writer_on_result(&(struct kv_result){.status = status}, writer);
}

/* With `node` 0, libkv asks the replicas itself if it can. */
static void begin_read(struct run *r, struct writer *w, uint32_t node, struct client_order order)
{
    order.key = bytes_str("k");
    order.arg = w;
    order.request =
        &(struct kv_request){.via = node ? sim_setup(sim_of(r), node)->name : NULL, .timeout_ms = PATIENT_MS};
    if (order.op == CLIENT_SCAN)
        order.callback.scan = on_scan;
    else
        order.callback.result = writer_on_result;
    w->busy = true;
    KV_ASSERT(sim_kv_submit(w->kv, &order) == KV_OK);
}

/* The client then has the ring and its connections, so its next request is sent at once, and straight to the replicas. */
static struct writer connect_reader(struct run *r)
{
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    for (uint32_t i = 0; i < 10; i++) {
        begin_read(r, &w, i <= 5 ? i : 0, (struct client_order){.op = CLIENT_GET});
        expect(r, writer_await(r, &w) == KV_OK, "the lease exists");
        rest(r, RENEW_MS);
    }
    return w;
}

/* The replicas answer at once, but the coordinator hears them only when the value that they held has expired. */
static int read_through_slow_node(struct holder *h, struct writer *w, struct client_order order)
{
    struct run *r = h->run;
    for (uint32_t i = 0; i < REPLICAS_DEFAULT; i++)
        slow_link(r, h->at[i], h->at[3], TTL_MS + 200);
    begin_read(r, w, h->at[3], order);
    rest(r, RENEW_MS);
    heal(r);
    int status = writer_await(r, w);
    rest(r, 2000);
    return status;
}

static void lease_at_slow_node(struct run *r)
{
    static const struct kv_update READ = {.what = KV_READ};
    static const struct kv_update RENEW = {.what = KV_EXPIRE, .ttl_ms = TTL_MS};
    const struct client_order orders[] = {{.op = CLIENT_GET},
                                          {.op = CLIENT_SCAN},
                                          {.op = CLIENT_UPDATE, .update = &READ},
                                          {.op = CLIENT_UPDATE, .update = &RENEW}};
    struct holder h;
    hold_lease(&h, r, LEASE_OF_KEY);
    struct writer w = connect_reader(r);
    expect(r, read_through_slow_node(&h, &w, orders[seed_of(r) % 4]) == KV_OK, "the request finds the lease");
    sim_kv_destroy(w.kv);
    end_lease(&h);
}
SCENARIO(lease_at_slow_node, 5, "a coordinator hears the replicas later than a renewed key's TTL");

static int pause_and_await(struct run *r, struct writer *w)
{
    sim_kv_pause(w->kv, PAUSE_MS * MS);
    return writer_await(r, w);
}

static void lease_at_paused_client(struct run *r)
{
    static const struct kv_txn_condition ABSENT = {.key = {"k", 1}, .test = KV_TXN_ABSENT};
    struct holder h;
    struct kv_session *session;
    hold_lease(&h, r, LEASE_OF_KEY);
    struct writer w = connect_reader(r);
    begin_read(r, &w, 0, (struct client_order){.op = CLIENT_GET});
    expect(r, pause_and_await(r, &w) == KV_OK, "a get finds the lease");
    writer_begin_txn(&w, &(struct kv_txn){.conditions = &ABSENT, .condition_count = 1}, NULL);
    expect(r, pause_and_await(r, &w) == KV_E_CONDITION, "a transaction finds the lease");
    KV_ASSERT(session_open(bytes_str(KV_SESSION_NEW), &session) == KV_OK);
    begin_read(r, &w, 0, (struct client_order){.op = CLIENT_GET, .session = session});
    sim_run(sim_of(r), 50); /* A session sends its request with the next tick. */
    expect(r, pause_and_await(r, &w) == KV_OK, "a session finds the lease");
    sim_kv_destroy(w.kv);
    session_unref(session);
    end_lease(&h);
}
SCENARIO(lease_at_paused_client, 5, "a client pauses during its read of a key that is renewed meanwhile");

static void count_expiries(const struct kv_event *e, void *count)
{
    *(uint32_t *)count += e->kind == KV_EVENT_EXPIRED;
}

static void lease_at_late_watcher(struct run *r)
{
    struct holder h;
    uint32_t expiries = 0;
    hold_lease(&h, r, LEASE_OF_KEY);
    struct sim_kv *watcher = sim_kv_create(sim_of(r));
    sim_kv_place(watcher, h.at[4]);
    sim_kv_follow(watcher, &(struct client_following){
                               .prefix = bytes_str("k"), .told = count_expiries, .arg = &expiries});
    rest(r, 1000);
    sim_kv_pause(watcher, PAUSE_MS * MS);
    rest(r, PAUSE_MS + 1000);
    expect(r, expiries == 0, "a watcher that has paused reports no expiry");
    split(r, 1U << h.at[4]);
    rest(r, 8000);
    heal(r);
    rest(r, 8000);
    expect(r, expiries == 0, "a watcher that was cut off reports no expiry");
    stop_renewing(&h);
    rest(r, TTL_MS + 50);
    expect(r, expiries == 1, "the watcher reports the expiry at once when the renewals end");
    sim_kv_destroy(watcher);
    end_lease(&h);
}
SCENARIO(lease_at_late_watcher, 5, "a watcher pauses and is cut off, while its key is renewed");

/* ---- hash fields ---- */

static void field_at_paused_gateway(struct run *r)
{
    struct holder h;
    struct gateway g;
    struct gateway_command first, second;
    hold_lease(&h, r, LEASE_OF_FIELD);
    struct writer w = connect_reader(r);
    gateway_init(&g, r, w.kv, false);
    gateway_send(&g, &first, GATEWAY_READS, "k");
    sim_kv_pause(w.kv, PAUSE_MS * MS);
    expect(r, gateway_await(&g, &first) == KV_OK && first.fields == 1,
           "a command finds the field that was renewed");

    stop_renewing(&h);
    gateway_send(&g, &first, GATEWAY_REWRITES, "k");
    sim_kv_pause(w.kv, PAUSE_MS * MS);
    rest(r, 2 * TTL_MS);
    gateway_send(&g, &second, GATEWAY_READS, "k");
    expect(r, gateway_await(&g, &first) == KV_OK, "the paused command succeeds");
    expect(r, gateway_await(&g, &second) == KV_OK && second.fields == 0,
           "a command that began after the expiry does not find the field");
    gateway_deinit(&g);
    sim_kv_destroy(w.kv);
    end_lease(&h);
}
SCENARIO(field_at_paused_gateway, 5, "a gateway pauses during its read of a hash whose field expires");

/* ---- transactions ---- */

struct pair_reader {
    bool busy;
    int status;
    uint32_t found;
};

static void on_pair(const struct kv_txn_result *result, void *arg)
{
    struct pair_reader *p = arg;
    *p = (struct pair_reader){.status = result->status};
    for (uint32_t i = 0; i < result->read_count; i++)
        p->found += result->reads[i].found;
}

/* The transaction pauses when it has locked "k". By the seed, it then reads "l" with or without a lock, and has a condition on "k". */
static void expiry_between_two_keys(struct run *r)
{
    static const struct kv_txn_condition PRESENT = {.key = {"k", 1}, .test = KV_TXN_PRESENT};
    static const struct kv_txn_write REMOVE = {.key = {"k", 1}, .remove = true};
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    writer_connect(r, &w, 1);
    uint64_t until_ms = sim_kv_time_ms(w.kv) + TTL_MS;
    const struct kv_txn_write both[] = {{.key = KEYS[0], .ttl_ms = until_ms, .until = true},
                                        {.key = KEYS[1], .ttl_ms = until_ms, .until = true}};
    writer_begin_txn(&w, &(struct kv_txn){.writes = both, .write_count = 2}, NULL);
    expect(r, writer_await(r, &w) == KV_OK, "both keys get the same expiry time");

    bool locks_both = seed_of(r) % 3 == 0, has_condition = seed_of(r) % 3 == 1;
    struct pair_reader p = {.busy = true};
    struct kv_txn txn = {&PRESENT, has_condition, KEYS, 2, &REMOVE, !locks_both};
    struct kv_request request = {.flags = locks_both ? KV_TXN_CLAIM : 0, .timeout_ms = PATIENT_MS};
    struct client_order order = {
        .op = CLIENT_TXN, .txn = &txn, .request = &request, .callback.txn = on_pair, .arg = &p};
    KV_ASSERT(sim_kv_submit(w.kv, &order) == KV_OK);
    sim_kv_pause(w.kv, 2 * MS * TTL_MS);
    (void)sim_run_until(sim_of(r), sim_is_false, &p.busy, TIMEOUT_MAX_US);
    expect(r, p.status == (has_condition ? KV_E_CONDITION : KV_OK) && p.found == 0,
           "a transaction that sees one key expired sees the other expired too");
    sim_kv_destroy(w.kv);
    expect_put(r, "k", "last", true);
    expect_put(r, "l", "last", true);
}
SCENARIO(expiry_between_two_keys, 5,
         "two keys expire together, when a transaction has locked only the first");

/* ---- unordered puts ---- */

static void write_after_unordered_put(struct run *r)
{
    static const struct kv_update ADD = {.what = KV_ADD, .number = 1};
    uint32_t at[PREFERENCE_MAX];
    struct writer large = {.kv = sim_kv_create(sim_of(r))}, small = {.kv = sim_kv_create(sim_of(r))};
    places_of(r, "k", at);
    sim_kv_place(small.kv, at[2]);
    writer_connect(r, &large, at[0]);
    writer_connect(r, &small, at[2]);
    split(r, 1U << at[2] | 1U << at[3]);
    rest(r, 10000);
    expect(r, writer_update(r, &large, at[0], ADD) == KV_OK, "an addition opens the one-round path");
    rest(r, 10);
    writer_begin_put(&small, at[2], "k", "500");
    expect(r, writer_await(r, &small) == KV_OK && small.unordered,
           "the small side acknowledges an unordered put");
    rest(r, 500);
    expect(r, writer_update(r, &large, at[0], ADD) == KV_OK, "the large side acknowledges a later addition");
    heal(r);
    rest(r, 10000);
    expect(r, is_read_as(r, at[2], KV_STRICT, "k", "2"), "the earlier put has not replaced the addition");
    sim_kv_destroy(large.kv);
    sim_kv_destroy(small.kv);
    expect_put(r, "k", "last", true);
}
SCENARIO(write_after_unordered_put, 5,
         "an addition follows an unordered put on the other side of a network partition");
