/* A session sees a version on one side of a network partition, and then reads on the other side. The seed selects the case. */
#include "client/session/session.h"
#include "sim/run_internal.h"
#include "sim/scenarios/scenario_table.h"

#define PENDING   1 /* No status is positive. */
#define KEY_BYTES 330u
#define MANY_KEYS 12u /* A token has no room for so many keys. */

/* Sides of the partition, as positions in the key's preference list. */
#define TWO_REPLICAS 0x03u
#define ONE_REPLICA  0x04u
#define FALLBACKS    0x18u

static const struct crossing {
    enum { SESSION_WRITES, SESSION_SEES_PUT, SESSION_SEES_DELETE } first;
    uint32_t side;
    uint32_t further_keys; /* The session writes these before it changes sides. */
    uint8_t w;
} CROSSINGS[] = {
    {SESSION_SEES_PUT, TWO_REPLICAS, 0, 2},         {SESSION_SEES_DELETE, TWO_REPLICAS, 0, 2},
    {SESSION_SEES_PUT, TWO_REPLICAS, MANY_KEYS, 2}, {SESSION_WRITES, ONE_REPLICA, 0, 1},
    {SESSION_SEES_PUT, ONE_REPLICA, MANY_KEYS, 1},  {SESSION_WRITES, FALLBACKS, 0, 2},
};

static void note_status(const struct kv_result *result, void *status)
{
    *(int *)status = result->status;
}

/* Each request uses a new handle, so that only the session remembers anything. */
static int perform(struct run *r, struct client_order order, enum client_op op, struct kv_session *session)
{
    int status = PENDING;
    struct sim_kv *kv = sim_kv_create(r->sim);
    order.op = op;
    order.value = op == CLIENT_PUT ? bytes_str("value") : (struct bytes){0};
    order.session = session;
    order.callback.result = note_status;
    order.arg = &status;
    KV_ASSERT(sim_kv_submit(kv, &order) == KV_OK);
    while (status == PENDING)
        rest(r, 100);
    sim_kv_destroy(kv);
    return status;
}

static void session_changes_sides(struct run *r)
{
    const struct crossing *c = &CROSSINGS[seed_of(r) % (sizeof CROSSINGS / sizeof *CROSSINGS)];
    char key[KEY_BYTES + 1] = "";
    uint32_t at[PREFERENCE_MAX], side = 0;
    struct kv_session *session;
    memset(key, 'k', KEY_BYTES);
    for (uint32_t i = 0, count = places_of(r, key, at); i < count; i++)
        side |= (c->side >> i & 1) << at[i];
    struct client_order order = {.key = bytes_str(key),
                                 .request = &(struct kv_request){.r = 1, .w = c->w, .timeout_ms = 6000}};
    KV_ASSERT(session_open(bytes_str(KV_SESSION_NEW), &session) == KV_OK);
    if (c->first != SESSION_WRITES)
        expect(r, perform(r, order, CLIENT_PUT, NULL) == KV_OK, "an old version is written");
    split(r, side | 1);
    rest(r, 10000);
    int status = perform(r, order, c->first == SESSION_SEES_DELETE ? CLIENT_DEL : CLIENT_PUT,
                         c->first == SESSION_WRITES ? session : NULL);
    expect(r, status == KV_OK, "a new version is written");
    status = perform(r, order, CLIENT_GET, session);
    expect(r, status == (c->first == SESSION_SEES_DELETE ? KV_E_NOT_FOUND : KV_OK), "the session reads it");
    for (uint32_t i = 0; i < c->further_keys; i++) {
        key[0] = (char)('A' + i);
        (void)perform(r, order, CLIENT_PUT, session);
    }
    key[0] = 'k';
    clients_reach(r, ~side);
    status = perform(r, order, CLIENT_GET, session);
    expect(r, status != KV_OK && status != KV_E_NOT_FOUND, "a read on the other side fails");
    session_unref(session);
}
SCENARIO(session_changes_sides, 5,
         "a session moves to the side of a network partition that lacks its version");

static void ignore_txn(const struct kv_txn_result *result, void *arg)
{
    (void)result;
    (void)arg;
}

static void session_waits_for_lock(struct run *r)
{
    static const struct kv_txn_write WRITES[] = {{.key = {"a", 1}, .value = "1", .value_len = 1},
                                                 {.key = {"b", 1}, .value = "1", .value_len = 1}};
    struct kv_session *session;
    struct client_order order = {.key = bytes_str("b"), .request = &(struct kv_request){.w = 1}};
    KV_ASSERT(session_open(bytes_str(KV_SESSION_NEW), &session) == KV_OK);
    rest(r, 3000);
    expect(r, perform(r, order, CLIENT_PUT, session) == KV_OK, "the session writes a key with W = 1");
    say(r, "a transaction locks the key, and is abandoned");
    struct sim_kv *rival = sim_kv_create(r->sim);
    struct client_order txn = {.op = CLIENT_TXN,
                               .txn = &(struct kv_txn){.writes = WRITES, .write_count = 2},
                               .callback.txn = ignore_txn};
    sim_kv_stop_after(rival, KV_TXN_STEP_LOCKED);
    KV_ASSERT(sim_kv_submit(rival, &txn) == KV_OK);
    rest(r, 50);
    order.request = &(struct kv_request){.flags = KV_PATIENT, .timeout_ms = 200};
    order.update = &(struct kv_update){.what = KV_REMOVE};
    expect(r, perform(r, order, CLIENT_UPDATE, session) == KV_OK,
           "the session's conditional write waits for the lock");
    sim_kv_destroy(rival);
    session_unref(session);
}
SCENARIO(session_waits_for_lock, 5,
         "a session must confirm its version of a locked key before a conditional write");
