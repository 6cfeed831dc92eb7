/* A conditional write, or a linearizable read (kv_update.h). The key's proposer decides it in a Paxos round. The request's
 * version is only its id, by which another proposer can tell whether it has been applied. */
#include "base/failure.h"
#include "client/kinds/keyed.h"
#include "kv_gateway.h"
#include "model/value.h"

static int check(struct client *c, const struct client_order *o)
{
    const struct kv_update *u = o->update;
    if (!u)
        return client_refuse(c, KV_E_INVALID, "the update is NULL");
    if (u->ttl_ms != KV_TTL_KEEP && client_check_ttl(c, o->request, u->ttl_ms) != KV_OK)
        return KV_E_INVALID;
    if (u->condition < KV_ALWAYS || u->condition > KV_IF_STAMP || u->what < KV_SET ||
        u->what > KV_ADD_WITH_TTL)
        return client_refuse(c, KV_E_INVALID, "the update has an invalid condition or operation");
    return KV_OK;
}

/* An addition without a TTL uses the verb that every release knows. */
static uint8_t verb_of(const struct kv_update *u)
{
    static const uint8_t VERBS[] = {UPDATE_SET,    UPDATE_REMOVE, UPDATE_ADD,         UPDATE_APPEND,
                                    UPDATE_EXPIRE, UPDATE_READ,   UPDATE_ADD_WITH_TTL};
    bool has_ttl = u->ttl_ms && u->ttl_ms != KV_TTL_KEEP;
    return u->what == KV_ADD_WITH_TTL && !has_ttl ? UPDATE_ADD : VERBS[u->what];
}

int update_init(struct client *c, struct client_request *r, const struct client_order *o)
{
    const struct kv_update *u = o->update;
    r->flags &= ~(uint32_t)KV_STRICT; /* The round is linearizable anyway. */
    r->update.change = (struct update){
        .condition = (uint8_t)u->condition,
        .what = verb_of(u),
        .before = u->before,
        .checks_type = (r->flags & KV_CHECK_TYPE) != 0,
        .stamp = {u->stamp.hlc, u->stamp.origin},
        .number = u->number,
        .ttl_ms = u->ttl_ms,
        .fence_hlc = o->fence_hlc,
    };
    int rc = u->what == KV_READ ? KV_OK : keyed_check_write(c, o, o->key, o->value);
    if (rc == KV_OK && u->what == KV_SET) {
        rc = value_pack(o->value, &r->row);
    } else if (rc == KV_OK &&
               u->what == KV_APPEND) { /* A suffix is not compressed, so no node has to unpack it. */
        r->row.raw_size = (uint32_t)o->value.len;
        rc = client_copy_bytes(o->value, &r->row.payload);
    }
    r->row.kind = ROW_REGISTER;
    if (r->flags & KV_UNTIL && u->ttl_ms != KV_TTL_KEEP)
        r->row.expires_hlc = hlc_from_ms(u->ttl_ms);
    return rc;
}

/* A node of 0.8.0 would close the connection, which would leave the outcome of all its requests unknown. */
static int objection(const struct client *c, struct client_request *r, const struct client_node *p)
{
    if (r->update.change.what != UPDATE_ADD_WITH_TTL || p->release >= RELEASE(0, 9, 0))
        return keyed_objection(c, r, p);
    r->unsupported = arena_printf(
        &r->arena,
        "an increment with a TTL needs Gureum 0.9.0 or later on every member, but %s runs 0.8.0; upgrade it",
        client_node_name(p));
    return KV_E_UNSUPPORTED;
}

void update_fill_round(const struct client *c, uint64_t now_us, const struct client_request *r,
                       const struct update *change, struct msg_request *m)
{
    keyed_fill(now_us, r, OP_UPDATE, m);
    m->update = *change;
    if (r->row.expires_hlc) /* On the wire, `ttl_ms` is always a duration. */
        m->update.ttl_ms = client_ttl_left_ms(c, r->row.expires_hlc, now_us);
}

static void fill(struct client *c, uint64_t now_us, struct client_request *r, struct message *m)
{
    update_fill_round(c, now_us, r, &r->update.change, &m->request);
    m->request.flags |= r->fate == FATE_UNKNOWN ? REQ_AGAIN : 0;
    if (r->done.assembles && r->update.change.before)
        m->request.update.collection_max_bytes = client_value_limit(c);
}

bool update_is_decided(const struct client_request *r, const struct msg_response *m)
{
    return client_runs_paxos(r) && m->asked && m->status != KV_E_TIMEOUT && m->status != KV_E_UNAVAILABLE;
}

bool update_take(struct client *c, uint64_t now_us, const struct try *t, const struct msg_response *m)
{
    struct client_request *r = t->request;
    bool reads = r->update.change.what == UPDATE_READ;
    if (!keyed_is_answer(c, now_us, t, m, update_is_decided(r, m)) ||
        (reads && client_transfer_drops(c, now_us, r, &m->row)))
        return false;
    int rc = m->row.payload ? keyed_result_value(r, &m->row) : KV_OK;
    if (rc != KV_OK) {
        /* The node may have applied a write, whose outcome is then unknown. */
        keyed_undecoded(c, now_us, t, rc, reads ? KV_E_CORRUPT : KV_E_TIMEOUT, reads ? 0 : m->asked);
        return false;
    }
    keyed_result_response(c, now_us, t, m, m->row.stamp);
    return true;
}

/* Whether a round has evaluated the update and refused it. The replicas remember that of an update which came with REQ_AGAIN, so
 * the lost attempt cannot be applied either (server/coord/conditional/recall.c). */
static bool is_refused_by_round(const struct msg_response *m)
{
    return m->asked &&
           (m->status == KV_E_CONDITION || m->status == KV_E_NOT_FOUND || m->status == KV_E_INVALID ||
            m->status == KV_E_TOO_LARGE || m->status == KV_E_WRONG_TYPE);
}

static void judge(struct client *c, uint64_t now_us, const struct try *t, const struct message *m)
{
    struct client_request *r = t->request;
    if (!update_take(c, now_us, t, &m->response))
        return;
    if (r->fate == FATE_UNKNOWN && is_refused_by_round(&m->response))
        r->fate = FATE_UNDONE;
    client_request_finish(c, now_us, r, m->response.status);
}

void update_finish(struct client *c, uint64_t now_us, struct client_request *r)
{
    struct kv_result *out = &r->done.result;
    bool is_refused = out->status == KV_E_INVALID && out->coordinator; /* A proposer has answered so. */
    uint8_t verb = r->update.change.what;
    if (is_refused && (verb == UPDATE_ADD || verb == UPDATE_ADD_WITH_TTL))
        out->message = "the value is not an integer, or the result overflows 64 bits; nothing was changed";
    else if (is_refused && verb == UPDATE_APPEND && r->update.change.checks_type)
        out->message = "the key holds a collection, to which nothing can be appended; nothing was changed";
    else if (out->status == KV_E_BUSY)
        out->message = "transactions kept the key locked until the timeout; nothing was changed";
    else if (out->status == KV_E_WRONG_TYPE)
        out->message = FAILURE_MERGEABLE;
    keyed_finish(c, now_us, r);
}

/* The engine treats a linearizable read like a write, because both travel in the same rounds. */
static void finish(struct client *c, uint64_t now_us, struct client_request *r)
{
    struct kv_result *out = &r->done.result;
    update_finish(c, now_us, r);
    if (r->update.change.what != UPDATE_READ)
        return;
    out->unknown = false;
    if (out->status == KV_E_TIMEOUT)
        out->message = r->counted && r->refusal.status != KV_E_OVERLOADED
                           ? arena_printf(&r->arena, "no answer in time: %s", r->counted)
                           : "no answer in time";
}

const struct request_kind UPDATE_REQUEST = {
    .question = MSG_REQUEST,
    .answer = MSG_RESPONSE,
    .rules = {.route = ROUTE_PROPOSER, .repeat = REPEAT_DEDUPLICATED, .effect = EFFECT_WRITES},
    .check = check,
    .init = update_init,
    .objection = objection,
    .fill = fill,
    .judge = judge,
    .finish = finish,
};
