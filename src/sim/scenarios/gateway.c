/* See gateway.h. */
#include "sim/scenarios/gateway.h"

#include "model/collection/expiry.h"
#include "round/known.h"
#include "sim/scenarios/writer.h"

static struct gateway *gateway_of(const struct rounds *all)
{
    return container_of(all, struct gateway, rounds);
}

static struct gateway_command *command_of(const struct round_member *m)
{
    return container_of(m, struct gateway_command, member);
}

/* ---- requests ---- */

static void fire_request(struct sim *s, struct sim_timer *t)
{
    (void)s;
    struct gateway *g = container_of(t, struct gateway, request.timer);
    KV_ASSERT(sim_kv_submit(g->kv, &g->request.order) == KV_OK);
}

static int send_soon(struct gateway *g, struct kv_request request)
{
    struct gateway_request *q = &g->request;
    q->options = (struct kv_request){
        .flags = request.flags, .ttl_ms = request.ttl_ms, .via = g->via, .timeout_ms = PATIENT_MS};
    q->order.request = &q->options;
    sim_schedule(g->sim, &q->timer, g->sim->now_us);
    return KV_OK;
}

/* A round frees its values as soon as it has made the request. */
static const void *keep_value(struct gateway_request *q, const void *value, size_t len)
{
    KV_ASSERT(len <= sizeof q->value);
    return len ? memcpy(q->value, value, len) : NULL;
}

static int update(struct rounds *all, struct step_state *step, struct bytes key, const struct kv_update *u,
                  uint32_t flags, kv_result_fn done, void *arg)
{
    (void)step;
    struct gateway_request *q = &gateway_of(all)->request;
    q->update = *u;
    q->update.value = keep_value(q, u->value, u->value_len);
    q->order = (struct client_order){.op = CLIENT_UPDATE,
                                     .key = key,
                                     .value = bytes_of(q->update.value, u->value_len),
                                     .update = &q->update,
                                     .callback.result = done,
                                     .arg = arg};
    return send_soon(gateway_of(all), (struct kv_request){.flags = flags});
}

static int transact(struct step_state *step, const struct kv_txn *txn, struct kv_request request,
                    kv_txn_fn done, void *arg)
{
    struct gateway *g = gateway_of(round_member_of(round_members(step)->next)->all);
    struct gateway_request *q = &g->request;
    KV_ASSERT(txn->write_count <= 1);
    q->txn = *txn;
    if (txn->write_count) {
        q->write = *txn->writes;
        q->write.value = keep_value(q, q->write.value, q->write.value_len);
        q->txn.writes = &q->write;
    }
    q->order = (struct client_order){.op = CLIENT_TXN, .txn = &q->txn, .callback.txn = done, .arg = arg};
    return send_soon(g, request);
}

/* ---- the surroundings ---- */

static const char *reason(void)
{
    return "";
}

static uint64_t now_ms(const struct rounds *all, enum round_clock clock)
{
    const struct gateway *g = gateway_of(all);
    if (clock == ROUND_CLOCK_MONOTONIC)
        return g->sim->now_us / 1000;
    return clock == ROUND_CLOCK_CLUSTER ? sim_kv_confirmed_time_ms(g->kv) : sim_kv_time_ms(g->kv);
}

static bool is_closed(const struct rounds *all)
{
    (void)all;
    return false;
}

static struct paging_policy policy(const struct rounds *all, struct bytes value, size_t inline_bytes,
                                   bool is_new)
{
    (void)all, (void)value, (void)inline_bytes, (void)is_new;
    return (struct paging_policy){.inline_max_bytes = COLLECTION_MAX_BYTES};
}

static void fire_turn(struct sim *s, struct sim_timer *t)
{
    (void)s;
    struct gateway *g = container_of(t, struct gateway, turn);
    for (struct list *link; (link = list_pop_front(&g->deferred)) != NULL;)
        container_of(link, struct task, link)->run(container_of(link, struct task, link));
}

static void defer(struct rounds *all, struct task *task)
{
    struct gateway *g = gateway_of(all);
    list_push_back(&g->deferred, &task->link);
    sim_schedule(g->sim, &g->turn, g->sim->now_us);
}

static bool slice_over(const struct rounds *all)
{
    (void)all;
    return false;
}

static bool charge(struct step_state *step, size_t bytes)
{
    (void)step, (void)bytes;
    return true;
}

static void notify(struct step_state *step, enum round_event event)
{
    (void)step, (void)event;
}

/* ---- commands ---- */

static bool has(const struct round_member *m, enum member_trait trait)
{
    (void)m, (void)trait;
    return false;
}

static void ignore_result(const struct kv_result *result, void *arg)
{
    (void)result, (void)arg;
}

static bool run(struct round_member *m, struct task *resume)
{
    struct gateway_command *c = command_of(m);
    struct collection hash = {0};
    m->step->dependency = DEPENDS_ON_VALUE;
    struct cell *cell = step_use(m->step, m->keys.at[0].key);
    struct bytes value = cell->now.value;
    if (collection_open(value, &hash) == COLLECTION_HASH)
        expiry_skip_expired(&hash, cell->now_ms);
    c->letter = (char)(value.len ? value.data[0] : 0);
    c->fields = hash.left;
    struct kv_update same = {.value = value.data, .value_len = value.len, .ttl_ms = KV_TTL_KEEP};
    if (c->verb != GATEWAY_READS)
        (void)cell_update(cell, &same, false, cell->now_ms, ignore_result, NULL);
    c->resume = resume;
    return c->verb != GATEWAY_REWRITES_SLOWLY;
}

static bool keep_reply(struct round_member *m, size_t *reply_bytes)
{
    ++*reply_bytes;
    step_settle(m->step, true);
    return true;
}

static void drop_reply(struct round_member *m)
{
    (void)m;
}

static void fail(struct round_member *m, int status, enum round_failure failure, const char *message)
{
    (void)failure, (void)message;
    struct gateway_command *c = command_of(m);
    c->status = status;
    c->busy = false;
    line_leave(m);
    arena_deinit(&c->arena);
}

static void succeed(struct round_member *m, uint8_t acked)
{
    (void)acked;
    fail(m, KV_OK, ROUND_NOT_APPLIED, "");
}

static const struct round_port PORT = {.update = update,
                                       .txn = transact,
                                       .reason = reason,
                                       .now_ms = now_ms,
                                       .is_closed = is_closed,
                                       .policy = policy,
                                       .defer = defer,
                                       .slice_over = slice_over,
                                       .charge = charge,
                                       .notify = notify,
                                       .has = has,
                                       .run_alone = round_lead,
                                       .run = run,
                                       .keep_reply = keep_reply,
                                       .drop_reply = drop_reply,
                                       .succeed = succeed,
                                       .fail = fail};

void gateway_init(struct gateway *g, struct run *r, struct sim_kv *kv, bool prelocks)
{
    *g = (struct gateway){
        .rounds = {.port = &PORT, .conflicts_one_key = prelocks ? 0 : STEP_CONFLICTS_ONE_KEY},
        .sim = sim_of(r),
        .kv = kv,
        .request.timer = {.fire = fire_request, .embedded = true},
        .turn = {.fire = fire_turn, .embedded = true}};
    list_init(&g->deferred);
}

void gateway_deinit(struct gateway *g)
{
    sim_cancel(g->sim, &g->request.timer);
    sim_cancel(g->sim, &g->turn);
    known_forget(&g->rounds);
    map_deinit(&g->rounds.lines);
}

void gateway_send(struct gateway *g, struct gateway_command *c, enum gateway_verb verb, const char *key)
{
    *c = (struct gateway_command){
        .verb = verb,
        .busy = true,
        .member = {&g->rounds, &c->arena, &c->followers, TURN_STEP, .combines = true}};
    arena_init(&c->arena, ROUND_ARENA_BYTES);
    list_init(&c->followers);
    line_enter(&c->member, bytes_str(key));
    sim_run(g->sim, 1); /* The round's first request is on its way when this function returns. */
}

void gateway_resume(struct gateway_command *c)
{
    KV_ASSERT(c->verb == GATEWAY_REWRITES_SLOWLY && c->resume);
    c->verb = GATEWAY_REWRITES;
    defer(c->member.all, c->resume);
}

int gateway_await(struct gateway *g, struct gateway_command *c)
{
    return sim_run_until(g->sim, sim_is_false, &c->busy, TIMEOUT_MAX_US) ? c->status : KV_E_TIMEOUT;
}
