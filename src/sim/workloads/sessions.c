/* See sessions.h. */
#include "sim/workloads/sessions.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/session/session.h"
#include "sim/run_internal.h"
#include "sim/check/session_check.h"

#define USERS        3u
#define HANDLES      3u
#define AT_A_TIME    3u  /* requests of one user */
#define ELEMENTS_MAX 50u /* of one key; a counter has 53 bits */

enum key_type { KEY_PLAIN, KEY_UPDATED, KEY_CAUSAL, KEY_COUNTER, KEY_SET };

static const struct family {
    const char *name;
    enum key_type kind;
    uint32_t count, bytes;
    uint32_t weight; /* its share of the requests */
} FAMILIES[] = {
    {"hot", KEY_PLAIN, 3, 8, 6},   {"cold", KEY_PLAIN, 12, 330, 8}, {"huge", KEY_PLAIN, 1, 2500, 1},
    {"cas", KEY_UPDATED, 1, 8, 1}, {"cart", KEY_CAUSAL, 1, 8, 1},   {"counter", KEY_COUNTER, 1, 200, 2},
    {"tags", KEY_SET, 1, 200, 2},
};
#define KEYS 20u

struct key {
    const struct family *family;
    struct buf name;
    uint32_t elements;
    bool lost;
    uint64_t lost_us; /* When a disk first lost the key. */
};

struct user {
    struct sessions *all;
    struct sim_timer timer;
    struct kv_session *session;
    struct sim_kv *kv;
    uint32_t pending;
    uint32_t last_key;
};

struct pending_act {
    struct list link;
    struct user *user;
    struct session_act act;
};

struct sessions {
    struct sim *sim;
    struct sim_kv *handles[HANDLES];
    struct user users[USERS];
    struct key keys[KEYS];
    uint32_t weight;
    uint32_t left;
    uint32_t features;
    uint64_t gap_us;
    uint32_t values;
    struct list pending;
    struct session_act *acts; /* in the order of their ends */
    struct sessions_counts counts;
};

static const char *const VERBS[] = {"get", "put", "put with a TTL", "delete", "conditional write",
                                    "get", "add", "remove"};

/* Results. */

static int label_len(const struct key *key)
{
    return (int)strcspn((const char *)key->name.data, ".");
}

static void record(struct pending_act *p, const struct kv_result *r)
{
    struct sessions *w = p->user->all;
    struct session_act *a = &p->act;
    const struct key *key = &w->keys[a->key];
    a->end_us = w->sim->now_us;
    a->stamp = (struct stamp){r->stamp.hlc, r->stamp.origin};
    a->unordered = r->unordered;
    a->outcome = r->status == KV_OK            ? SESSION_OK
                 : r->status == KV_E_NOT_FOUND ? SESSION_NOT_FOUND
                 : r->unknown                  ? SESSION_UNKNOWN
                                               : SESSION_REFUSED;
    sim_note(w->sim, a->key, (uint64_t)(int64_t)r->status);
    sim_say(w->sim, 0, "session %u: %s %.*s, begun at %.6f: %s, version %llx, elements %llx, by %s",
            a->session, VERBS[a->verb], label_len(key), (const char *)key->name.data,
            (double)a->start_us / 1e6, r->message, (unsigned long long)a->stamp.hlc,
            (unsigned long long)a->elements, r->coordinator);
    w->acts = sim_must(realloc(w->acts, (size_t)(w->counts.done + 1) * sizeof *w->acts));
    w->acts[w->counts.done++] = *a;
    w->counts.ok += a->outcome >= SESSION_OK;
    w->counts.retired += r->status == KV_E_INVALID && strstr(r->message, "has been retired");
    w->counts.pending--;
    p->user->pending--;
    list_remove(&p->link);
    free(p);
}

static void on_plain(const struct kv_result *r, void *arg)
{
    record(arg, r);
}

static void on_mergeable(const struct kv_causal_result *r, void *arg)
{
    struct pending_act *p = arg;
    if (p->act.verb == SESSION_READ_ELEMENTS) {
        p->act.elements = (uint64_t)r->total;
        for (size_t i = 0; i < r->value_count; i++)
            p->act.elements |= UINT64_C(1) << *(const uint8_t *)r->values[i].data;
    }
    record(p, &r->result);
}

/* A result has only the last version of a write. The message does not name its session, so the offered version is noted for
 * every pending write of that key and verb. */
static void note_confirmation(const struct message *m, void *sessions)
{
    struct sessions *w = sessions;
    const struct msg_request *q = &m->request;
    if (q->op != OP_UPDATE || q->update.what != UPDATE_PUT)
        return;
    enum session_verb verb = q->row.flags & ROW_TOMBSTONE ? SESSION_DELETE
                             : q->row.expires_hlc         ? SESSION_PUT_TTL
                                                          : SESSION_PUT;
    list_each (it, &w->pending) {
        struct session_act *a = &container_of(it, struct pending_act, link)->act;
        if (a->verb == verb && bytes_eq(q->key, buf_bytes(&w->keys[a->key].name)) &&
            (stamp_is_zero(a->offered) || stamp_cmp(q->row.stamp, a->offered) < 0))
            a->offered = q->row.stamp;
    }
}

/* Requests. */

static uint32_t draw(struct sessions *w, uint32_t below)
{
    return (uint32_t)prng_below(&w->sim->prng, below);
}

/* An idle user continues elsewhere from the text of its token, as an HTTP client does. */
static void move_user(struct user *u)
{
    char token[KV_SESSION_TOKEN_BYTES];
    session_token_encode(&u->session->token, token);
    session_unref(u->session);
    KV_ASSERT(session_open(bytes_str(token), &u->session) == KV_OK);
    u->kv = u->all->handles[draw(u->all, HANDLES)];
}

static void submit(struct user *u, uint32_t key, enum session_verb verb, uint64_t elements,
                   struct client_order order)
{
    struct sessions *w = u->all;
    struct pending_act *p = sim_must(calloc(1, sizeof *p));
    if (u->pending == 0)
        move_user(u);
    p->user = u;
    p->act = (struct session_act){.session = (uint32_t)(u - w->users),
                                  .key = key,
                                  .verb = verb,
                                  .start_us = w->sim->now_us,
                                  .elements = elements,
                                  .party = sim_kv_party(u->kv),
                                  .strict = order.request->flags & KV_STRICT};
    list_push_back(&w->pending, &p->link);
    u->pending++;
    w->counts.pending++;
    order.key = buf_bytes(&w->keys[key].name);
    order.session = u->session;
    order.arg = p;
    observe_name(u->all->sim, sim_kv_party(u->kv), PLAN_SESSION, (uint32_t)(u - u->all->users) + 1, 0);
    KV_ASSERT(sim_kv_submit(u->kv, &order) == KV_OK);
}

static void read_key(struct user *u, uint32_t key, const struct kv_request *request)
{
    static const struct kv_causal_op GET = {.action = KV_CAUSAL_GET};
    if (u->all->keys[key].family->kind >= KEY_CAUSAL)
        submit(u, key, SESSION_READ_ELEMENTS, 0,
               client_causal_order(NO_KEY, &GET, request, on_mergeable, NULL));
    else
        submit(u, key, SESSION_READ, 0,
               (struct client_order){.op = CLIENT_GET, .request = request, .callback.result = on_plain});
}

static void write_plain(struct user *u, uint32_t key, struct kv_request request)
{
    struct sessions *w = u->all;
    char value[16];
    (void)snprintf(value, sizeof value, "v%u", ++w->values);
    struct client_order order = {.op = CLIENT_PUT, .request = &request, .callback.result = on_plain};
    struct kv_update update = {.what = KV_READ};
    enum session_verb verb = SESSION_PUT;
    uint32_t dice = draw(w, 10);
    if (w->keys[key].family->kind == KEY_UPDATED && draw(w, 2)) {
        verb = SESSION_UPDATE;
        order.op = CLIENT_UPDATE;
        order.update = &update;
    } else if (dice < 3) {
        verb = SESSION_DELETE;
        order.op = CLIENT_DEL;
    } else {
        verb = dice < 4 ? SESSION_PUT_TTL : SESSION_PUT;
        request.ttl_ms = verb == SESSION_PUT_TTL ? sim_between(w->sim, 200, 4000) : 0;
        order.value = bytes_str(value);
    }
    submit(u, key, verb, 0, order);
}

static void write_mergeable(struct user *u, uint32_t number, const struct kv_request *request)
{
    static const enum kv_causal_action ADDS[] = {KV_CAUSAL_PUT, KV_COUNTER_ADD, KV_SET_ADD};
    static const enum kv_causal_action CLEARS[] = {KV_CAUSAL_DEL, KV_COUNTER_DEL, KV_SET_DEL};
    struct key *key = &u->all->keys[number];
    uint32_t dice = draw(u->all, 12), row = key->family->kind - KEY_CAUSAL;
    uint8_t element = (uint8_t)key->elements;
    struct kv_bytes bytes = {&element, 1};
    struct kv_causal_op op = {.action = ADDS[row], .value = bytes, .members = &bytes, .member_count = 1};
    enum session_verb verb = SESSION_REMOVE_ELEMENTS;
    if (dice == 0 || key->elements == ELEMENTS_MAX) {
        op.action = CLEARS[row];
    } else if (dice < 4 && key->family->kind == KEY_SET && key->elements > 0) {
        op.action = KV_SET_REMOVE;
        element = (uint8_t)draw(u->all, key->elements);
    } else {
        verb = SESSION_ADD_ELEMENTS;
        op.amount = INT64_C(1) << key->elements++;
    }
    submit(u, number, verb, op.action == CLEARS[row] ? UINT64_MAX : UINT64_C(1) << element,
           client_causal_order(NO_KEY, &op, request, on_mergeable, NULL));
}

static uint32_t draw_key(struct sessions *w)
{
    uint32_t dice = draw(w, w->weight), first = 0;
    const struct family *f = FAMILIES;
    for (; dice >= f->weight; f++) {
        dice -= f->weight;
        first += f->count;
    }
    return first + draw(w, f->count);
}

/* Returns the name of a random member, or NULL if that node is not one. */
static const char *draw_coordinator(struct sessions *w)
{
    uint32_t node = 1 + draw(w, w->sim->config.founders);
    return w->sim->config.topology != TOPOLOGY_CENTRAL && sim_member(w->sim, node) &&
                   served_allows_via(w->sim)
               ? sim_setup(w->sim, node)->name
               : NULL;
}

static void fire_user(struct sim *s, struct sim_timer *t)
{
    struct user *u = container_of(t, struct user, timer);
    struct sessions *w = u->all;
    if (w->left == 0 || s->reseeds)
        return;
    sim_schedule(s, t, s->now_us + sim_between(s, 0, 2 * w->gap_us));
    if (u->pending == AT_A_TIME)
        return;
    w->left--;
    struct plan_step step = plan_draw(s, PLAN_SESSION, (uint32_t)(u - w->users) + 1, "*");
    sessions_perform(w, &step);
}

void sessions_perform(struct sessions *w, const struct plan_step *step)
{
    if (!w)
        return;
    struct user *u = &w->users[(step->client - 1) % USERS];
    plan_seed(w->sim, step);
    if (draw(w, 2)) /* Anomalies show when a user returns to a key before its replicas agree. */
        u->last_key = draw_key(w);
    uint32_t key = u->last_key, dice = draw(w, 16);
    struct kv_request request = {.r = dice < 13, .w = dice < 10, .flags = dice == 15 ? KV_STRICT : 0};
    if (w->keys[key].family->kind != KEY_UPDATED &&
        draw(w, 2)) /* Rival coordinators may time out even without faults. */
        request.via = draw_coordinator(w);
    if (w->features & FEATURE_BIT(LOCAL) && !request.flags && draw(w, 2))
        request.flags = KV_LOCAL_QUORUM;
    if (draw(w, 5) < 3)
        read_key(u, key, &request);
    else if (w->keys[key].family->kind >= KEY_CAUSAL)
        write_mergeable(u, key, &request);
    else
        write_plain(u, key, request);
}

/* The workload. */

static void name_keys(struct sessions *w)
{
    struct key *key = w->keys;
    for (const struct family *f = FAMILIES; f < FAMILIES + sizeof FAMILIES / sizeof *FAMILIES; f++) {
        w->weight += f->weight;
        for (uint32_t i = 0; i < f->count; i++, key++) {
            KV_ASSERT(key < w->keys + KEYS && buf_printf(&key->name, "%s-%u.", f->name, i) == KV_OK);
            while (key->name.len < f->bytes)
                KV_ASSERT(buf_append_byte(&key->name, '.') == KV_OK);
            key->family = f;
        }
    }
    KV_ASSERT(key == w->keys + KEYS);
}

struct sessions *sessions_create(struct sim *s, uint32_t ops, uint64_t us, uint32_t features)
{
    struct sessions *w = sim_must(calloc(1, sizeof *w));
    w->sim = s;
    w->left = ops;
    w->features = features;
    w->gap_us = ops ? us * USERS / ops : 0;
    list_init(&w->pending);
    name_keys(w);
    for (uint32_t i = 0; i < HANDLES; i++) {
        w->handles[i] = sim_kv_create(s);
        sim_kv_tap(w->handles[i], note_confirmation, w);
    }
    for (struct user *u = w->users; u < w->users + USERS; u++) {
        *u = (struct user){.all = w, .timer = {.fire = fire_user, .embedded = true}};
        KV_ASSERT(session_open(bytes_str(KV_SESSION_NEW), &u->session) == KV_OK);
        sim_schedule(s, &u->timer, s->now_us + 1);
    }
    return w;
}

void sessions_destroy(struct sessions *w)
{
    if (!w)
        return;
    for (uint32_t i = 0; i < HANDLES; i++)
        sim_kv_destroy(w->handles[i]);
    for (uint32_t i = 0; i < USERS; i++) {
        sim_cancel(w->sim, &w->users[i].timer);
        session_unref(w->users[i].session);
    }
    list_each_safe (it, &w->pending)
        free(container_of(it, struct pending_act, link));
    for (uint32_t i = 0; i < KEYS; i++)
        buf_deinit(&w->keys[i].name);
    free(w->acts);
    free(w);
}

void sessions_end(struct sessions *w)
{
    w->left = 0;
}

void sessions_lost(struct sessions *w, struct bytes key)
{
    for (struct key *k = w->keys; k < w->keys + KEYS; k++) {
        if (!k->lost && bytes_eq(buf_bytes(&k->name), key)) {
            k->lost = true;
            k->lost_us = w->sim->now_us;
        }
    }
}

struct sessions_counts sessions_counts(const struct sessions *w)
{
    return w->counts;
}

/* The verdict. */

static bool is_idle(struct sim *s, void *sessions)
{
    (void)s;
    return ((const struct sessions *)sessions)->counts.pending == 0;
}

static void read_finally(struct run *r, struct user *u, uint32_t number)
{
    struct sessions *w = u->all;
    const struct key *key = &w->keys[number];
    uint64_t began_us;
    do {
        uint64_t ok = w->counts.ok;
        began_us = r->sim->now_us;
        read_key(u, number, &(struct kv_request){.r = 1});
        (void)sim_run_until(r->sim, is_idle, w, DRAIN_LIMIT_US);
        if (w->counts.ok > ok || key->lost)
            return;
    } while (run_was_disturbed(r, began_us));
    observe_violation(r->sim, "session", buf_bytes(&key->name), 0, 0);
    observe_offender(r->sim, sim_kv_party(u->kv) - SIM_PARTY_CLIENT, began_us);
    run_violated(r, "session", "after all faults have ended, session %u cannot read %.*s",
                 (unsigned)(u - w->users), label_len(key), (const char *)key->name.data);
}

static void judge(struct run *r, uint32_t session, uint32_t number)
{
    const struct sessions *w = r->sessions;
    const struct key *key = &w->keys[number];
    uint64_t judged = 0;
    struct session_violation v = session_judge(w->acts, (size_t)w->counts.done, session, number, &judged);
    r->result->judged += judged;
    r->result->ops_judged += key->lost ? 0 : judged;
    if (!v.what || (key->lost && v.act->end_us >= key->lost_us))
        return;
    observe_violation(r->sim, "session", buf_bytes(&key->name), 0, 0);
    if (v.earlier)
        observe_offender(r->sim, v.earlier->party - SIM_PARTY_CLIENT, v.earlier->start_us);
    observe_offender(r->sim, v.act->party - SIM_PARTY_CLIENT, v.act->start_us);
    run_violated(r, "session",
                 "at %.3f ms, session %u %s (%s of %.*s; its previous operation on the key ended at %.3f ms)",
                 (double)v.act->end_us / 1e3, session, v.what, VERBS[v.act->verb], label_len(key),
                 (const char *)key->name.data, v.earlier ? (double)v.earlier->end_us / 1e3 : 0.0);
}

void run_verify_sessions(struct run *r)
{
    struct sessions *w = r->sessions;
    if (!w)
        return;
    for (uint32_t i = 0; i < USERS * KEYS && !run_failed(r); i++)
        if (!w->keys[i % KEYS].lost)
            read_finally(r, &w->users[i / KEYS], i % KEYS);
    for (uint32_t i = 0; i < USERS * KEYS && !run_failed(r); i++)
        judge(r, i / KEYS, i % KEYS);
}
