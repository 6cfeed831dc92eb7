/* See old_keys.h. */
#include "sim/workloads/old_keys.h"

#include <stdlib.h>

#include "sim/run_internal.h"

#define READERS        2U
#define GAP_MAX_US     UINT64_C(400000)
#define STORE_LIMIT_US UINT64_C(20000000)

static const char *const NAMES[] = {"old/0", "old/1", "old/2", "old/3", "old/4", "old/5", "old/6", "old/7"};
#define KEYS (sizeof NAMES / sizeof *NAMES)

struct old_key {
    struct old_keys *all;
    bool is_stored, is_lost;
};

struct old_reader {
    struct old_keys *all;
    struct sim_kv *kv;
    struct sim_timer timer;
    size_t key;
    uint64_t began_us;
};

struct old_keys {
    struct run *run;
    uint64_t until_us;
    uint32_t storing;
    struct old_key keys[KEYS];
    struct old_reader readers[READERS];
};

static void schedule(struct old_reader *reader)
{
    struct sim *s = reader->all->run->sim;
    if (s->now_us < reader->all->until_us)
        sim_schedule(s, &reader->timer, s->now_us + sim_between(s, 1, GAP_MAX_US));
}

static void on_get(const struct kv_result *result, void *arg)
{
    struct old_reader *reader = arg;
    struct run *r = reader->all->run;
    const struct old_key *key = &reader->all->keys[reader->key];
    const char *name = NAMES[reader->key];
    bool is_judged = key->is_stored && !key->is_lost;
    r->result->ops++;
    r->result->ops_ok += result->status == KV_OK;
    r->result->ops_judged += is_judged && result->status == KV_OK;
    if (is_judged && result->status == KV_E_NOT_FOUND && !run_failed(r)) {
        observe_violation(r->sim, "present", bytes_str(name), 0, 0);
        observe_offender(r->sim, sim_kv_party(reader->kv) - SIM_PARTY_CLIENT, reader->began_us);
        run_violated(r, "present",
                     "at %.3f ms, a get through %s reported %s absent, although no disk has lost it",
                     (double)r->sim->now_us / 1e3, result->coordinator, name);
    }
    schedule(reader);
}

static void fire_reader(struct sim *s, struct sim_timer *t)
{
    struct old_reader *reader = container_of(t, struct old_reader, timer);
    reader->key = sim_between(s, 0, KEYS - 1);
    reader->began_us = s->now_us;
    struct kv_request request = {.r = sim_between(s, 0, 3) == 0};
    struct client_order order = {.op = CLIENT_GET,
                                 .key = bytes_str(NAMES[reader->key]),
                                 .request = &request,
                                 .callback.result = on_get,
                                 .arg = reader};
    KV_ASSERT(sim_kv_submit(reader->kv, &order) == KV_OK);
}

static void on_put(const struct kv_result *result, void *arg)
{
    struct old_key *key = arg;
    key->is_stored = result->status == KV_OK;
    key->all->storing--;
}

static bool has_stored(struct sim *s, void *old_keys)
{
    (void)s;
    return ((const struct old_keys *)old_keys)->storing == 0;
}

static void store(struct old_keys *o)
{
    struct sim *s = o->run->sim;
    struct sim_kv *kv = sim_kv_create(s);
    struct kv_request request = {.w = (uint8_t)sim_ring(s)->homes, .flags = KV_STRICT};
    for (size_t i = 0; i < KEYS; i++) {
        struct client_order order = {.op = CLIENT_PUT,
                                     .key = bytes_str(NAMES[i]),
                                     .value = bytes_str("old"),
                                     .request = &request,
                                     .callback.result = on_put,
                                     .arg = &o->keys[i]};
        o->keys[i].all = o;
        o->storing++;
        KV_ASSERT(sim_kv_submit(kv, &order) == KV_OK);
    }
    (void)sim_run_until(s, has_stored, o, STORE_LIMIT_US);
    sim_kv_destroy(kv);
}

struct old_keys *old_keys_create(struct run *r, uint64_t us)
{
    struct old_keys *o = sim_must(calloc(1, sizeof *o));
    o->run = r;
    store(o);
    o->until_us = r->sim->now_us + us;
    for (struct old_reader *reader = o->readers; reader < o->readers + READERS; reader++) {
        *reader = (struct old_reader){
            .all = o, .kv = sim_kv_create(r->sim), .timer = {.fire = fire_reader, .embedded = true}};
        sim_kv_place(reader->kv, (uint32_t)sim_between(r->sim, 1, r->founders));
        schedule(reader);
    }
    return o;
}

void old_keys_lost(struct old_keys *o, struct bytes key)
{
    for (size_t i = 0; o && i < KEYS; i++)
        o->keys[i].is_lost |= bytes_eq(key, bytes_str(NAMES[i]));
}

void old_keys_destroy(struct old_keys *o)
{
    for (uint32_t i = 0; o && i < READERS; i++) {
        sim_cancel(o->run->sim, &o->readers[i].timer);
        sim_kv_destroy(o->readers[i].kv);
    }
    free(o);
}
