#include "course/playground/recorder.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>

#include "base/assert.h"
#include "model/majority.h"
#include "course/playground/judge.h"
#include "sim/describe.h"
#include "sim/world/kv.h"
#include "sim/world/rings.h"

#define BOOTSTRAP_US  UINT64_C(5000000)
#define ZERO_US       UINT64_C(10000000) /* Time 0 of the script: the clients are connected by then. */
#define TIMEOUT_MS    3000u
#define MESSAGE_TYPES 128u

struct recorder {
    const struct script *script;
    FILE *out;
    struct sim *sim;
    struct sim_kv *clients[SCRIPT_CLIENTS];
    bool isolated[SCRIPT_NODES + 1];
    uint32_t sent[SCRIPT_PARTIES + 1][SCRIPT_PARTIES + 1][MESSAGE_TYPES]; /* by sender, receiver and type */
    struct message_name last_sent;
    struct stamp writing[SCRIPT_ITEMS_MAX][SCRIPT_NODES + 1]; /* the newest single write, by key and node */
    struct judge judge;
    struct buf text;
};

static bool is_recording(const struct recorder *r)
{
    return r->sim && sim_now_us(r->sim) >= ZERO_US;
}

__attribute__((format(printf, 3, 4))) static void emit(struct recorder *r, const char *type,
                                                       const char *format, ...)
{
    va_list args;
    va_start(args, format);
    fprintf(r->out, "%s\t%" PRIu64 "\t", type, sim_now_us(r->sim) - ZERO_US);
    vfprintf(r->out, format, args);
    fputc('\n', r->out);
    va_end(args);
}

/* The digits have a fixed width, so that the page can sort versions as text. */
static void describe_version(struct stamp version, struct buf *out, void *arg)
{
    (void)arg;
    text_printf(out, "@%016" PRIx64 "%016" PRIx64, version.hlc, (uint64_t)version.origin);
}

static const struct describe_names NAMES = {.version = describe_version};

/* ---- messages ---- */

static uint32_t script_party(uint32_t party)
{
    return sim_party_is_client(party) ? SCRIPT_NODES + 1 + party - SIM_PARTY_CLIENT : party;
}

static void record_sent(struct recorder *r, const struct sim_event *e)
{
    struct message_name name = {script_party(e->party), script_party(e->peer), e->message->type, 0};
    KV_ASSERT(name.type < MESSAGE_TYPES);
    name.ordinal = ++r->sent[name.from][name.to][name.type];
    r->last_sent = name;
    buf_clear(&r->text);
    describe_message(e->message, &NAMES, &r->text);
    emit(r, "sent", "%" PRIu64 "\t%u\t%u\t%u\t%u\t%s\t%s", e->id, name.from, name.to, name.type, name.ordinal,
         message_topic(e->message->type) == TOPIC_DATA ? "data" : "background", (const char *)r->text.data);
}

static uint64_t extra_delay_us(uint64_t message_id, void *arg)
{
    (void)message_id; /* It is the message that record_sent has just named. */
    const struct recorder *r = arg;
    uint64_t extra_us = 0;
    for (uint32_t i = 0; is_recording(r) && i < r->script->fault_count; i++) {
        const struct message_fault *fault = &r->script->faults[i];
        if (memcmp(&fault->message, &r->last_sent, sizeof r->last_sent) != 0)
            continue;
        if (fault->extra_us == SIM_DROP)
            return SIM_DROP;
        extra_us += fault->extra_us;
    }
    return extra_us;
}

/* ---- disks and results ---- */

static void record_row(struct recorder *r, const struct sim_event *e)
{
    uint32_t key = script_find_key(r->script, e->key);
    KV_ASSERT(key < r->script->key_count);
    struct stamp *writing = &r->writing[key][e->party];
    if (e->type == SIM_ROW_WRITING) {
        if (stamp_cmp(e->row->stamp, *writing) > 0)
            *writing = e->row->stamp;
    } else if (e->type == SIM_ROW_REMOVED) {
        *writing = (struct stamp){0};
        emit(r, "removed", "%u\t%u\t%s", e->party, key, e->text);
    } else if (e->type == SIM_HINT_STORED) {
        emit(r, "hint", "%u\t%u\t%u", e->party, key, sim_process_of(r->sim, (uint32_t)e->amount));
    } else {
        judge_stored(&r->judge, key, e->party, e->row->stamp);
        buf_clear(&r->text);
        describe_row(e->row, &NAMES, &r->text);
        emit(r, "stored", "%u\t%u\t%s\t%s", e->party, key, (const char *)r->text.data,
             stamp_cmp(e->row->stamp, *writing) > 0 ? "bulk" : "write");
    }
}

static void record_verdicts(struct recorder *r, uint32_t action, const struct kv_result *result)
{
    const struct action *a = &r->script->actions[action];
    if (a->type != ACTION_GET && result->status == KV_OK) {
        uint32_t disks =
            judge_disks(&r->judge, a->key, (struct stamp){result->stamp.hlc, result->stamp.origin});
        if (disks < majority_of(REPLICAS_DEFAULT))
            emit(r, "undurable", "%u\t%u", action, disks);
    }
    struct check_violation proof;
    enum linearizability verdict = judge_history(&r->judge, action, &proof);
    if (verdict == LINEARIZABLE)
        return;
    buf_clear(&r->text);
    text_printf(&r->text, "%s", verdict == ANOMALY_ALLOWED ? "allowed" : "forbidden");
    for (uint32_t i = 0; i < proof.count; i++)
        text_printf(&r->text, "\t%u", proof.ops[i]);
    emit(r, "anomaly", "%u\t%s", action, (const char *)r->text.data);
}

static void record_result(struct recorder *r, struct judged_request *request, const struct kv_result *result)
{
    static const char *const outcomes[] = {
        [HISTORY_OK] = "ok", [HISTORY_UNKNOWN] = "unknown", [HISTORY_REFUSED] = "refused"};
    uint32_t action = (uint32_t)(request - r->judge.requests);
    bool is_get = r->script->actions[action].type == ACTION_GET;
    char value[16] = "";
    if (is_get && result->status == KV_OK) {
        KV_ASSERT(result->value_len < sizeof value);
        memcpy(value, result->value, result->value_len);
        request->value = (uint32_t)strtoul(value, NULL, 10);
    }
    request->state = REQUEST_ENDED;
    request->end_us = sim_now_us(r->sim) - ZERO_US;
    if (result->status == KV_OK || result->status == KV_E_NOT_FOUND)
        request->outcome = HISTORY_OK;
    else
        request->outcome = is_get || result->unknown ? HISTORY_UNKNOWN : HISTORY_REFUSED;
    emit(r, "result", "%u\t%s\t%s\t%s\t%s", action, outcomes[request->outcome],
         describe_status(result->status), value, result->unordered ? "unordered" : "");
    record_verdicts(r, action, result);
}

static void on_event(const struct sim_event *e, void *arg)
{
    struct recorder *r = arg;
    if (!is_recording(r))
        return;
    switch (e->type) {
    case SIM_MESSAGE_SENT: record_sent(r, e); break;
    case SIM_MESSAGE_DELIVERED: emit(r, "delivered", "%" PRIu64, e->id); break;
    case SIM_MESSAGE_HELD: emit(r, "held", "%" PRIu64, e->id); break;
    case SIM_MESSAGE_DROPPED: emit(r, "lost", "%" PRIu64 "\t%s", e->id, e->text); break;
    case SIM_ROW_WRITING:
    case SIM_ROW_STORED:
    case SIM_ROW_REMOVED:
    case SIM_HINT_STORED: record_row(r, e); break;
    case SIM_NODE_STARTED: emit(r, "up", "%u", e->party); break;
    case SIM_NODE_DOWN: emit(r, "down", "%u", e->party); break;
    case SIM_VIEW_CHANGED:
        emit(r, "view", "%u\t%u\t%s", e->party, sim_process_of(r->sim, e->gossip->member),
             member_state_name(e->gossip->state));
        break;
    case SIM_OPERATION_ENDED: record_result(r, e->done->arg, &e->done->result); break;
    default: break;
    }
}

/* ---- actions ---- */

/* Results arrive through the observer, which also has the recorder. */
static void ignore_result(const struct kv_result *result, void *arg)
{
    (void)result;
    (void)arg;
}

static void submit(struct recorder *r, const struct action *a, struct client_order order)
{
    static const enum client_op ops[] = {
        [ACTION_PUT] = CLIENT_PUT, [ACTION_GET] = CLIENT_GET, [ACTION_DELETE] = CLIENT_DEL};
    char address[ADDR_TEXT_MAX];
    addr_format(&sim_setup(r->sim, a->node)->addr, address);
    struct kv_request request = {
        .flags = a->strict ? KV_STRICT : 0, .timeout_ms = TIMEOUT_MS, .via = address};
    order.op = ops[a->type];
    order.request = &request;
    order.callback.result = ignore_result;
    KV_ASSERT(sim_kv_submit(r->clients[a->client], &order) == KV_OK);
}

static void begin_request(struct recorder *r, uint32_t action)
{
    const struct action *a = &r->script->actions[action];
    struct judged_request *request = &r->judge.requests[action];
    *request = (struct judged_request){.state = REQUEST_PENDING, .value = HISTORY_ABSENT};
    char value[16] = "";
    if (a->type == ACTION_PUT) {
        request->value = action;
        (void)snprintf(value, sizeof value, "%u", action);
    }
    submit(r, a,
           (struct client_order){
               .key = script_key(r->script, a->key), .value = bytes_str(value), .arg = request});
}

/* Clients reach both sides of the network partition. */
static void move_to_side(struct recorder *r, uint32_t node, bool isolated)
{
    r->isolated[node] = isolated;
    for (uint32_t other = 1; other <= SCRIPT_NODES; other++) {
        sim_cut(r->sim, node, other, r->isolated[other] != isolated);
        sim_cut(r->sim, other, node, r->isolated[other] != isolated);
    }
}

/* The user can insert an action before others, so a later kill may find the node down already. */
static void perform(struct recorder *r, uint32_t action)
{
    const struct action *a = &r->script->actions[action];
    switch (a->type) {
    case ACTION_KILL:
        if (sim_node(r->sim, a->node))
            sim_kill(r->sim, a->node);
        break;
    case ACTION_RESTART:
        if (!sim_node(r->sim, a->node))
            KV_ASSERT(sim_start(r->sim, a->node) == KV_OK);
        break;
    case ACTION_ISOLATE:
    case ACTION_RECONNECT: move_to_side(r, a->node, a->type == ACTION_ISOLATE); break;
    default: begin_request(r, action); break;
    }
}

/* ---- the run ---- */

/* Every client reads through every node once, so that the user's first request needs no handshake. */
static void bootstrap(struct recorder *r)
{
    /* A write to disk takes longer than two messages, so the user can see whether an acknowledgement waits for it. */
    r->sim = sim_create(&(struct sim_config){.seed = 1,
                                             .nodes = SCRIPT_NODES,
                                             .partitions = 64,
                                             .delay_min_us = 5000,
                                             .delay_max_us = 6000,
                                             .disk_min_us = 13000,
                                             .disk_max_us = 15000,
                                             .observer = {on_event, r},
                                             .extra_delay_us = extra_delay_us});
    for (uint32_t node = 1; node <= SCRIPT_NODES; node++)
        KV_ASSERT(sim_start(r->sim, node) == KV_OK);
    sim_run(r->sim, BOOTSTRAP_US);
    for (uint32_t client = 0; client < SCRIPT_CLIENTS; client++) {
        r->clients[client] = sim_kv_create(r->sim);
        for (uint32_t node = 1; node <= SCRIPT_NODES; node++)
            submit(r, &(struct action){.type = ACTION_GET, .client = client, .node = node},
                   (struct client_order){.key = bytes_str("warm-up")});
    }
    sim_run(r->sim, ZERO_US - BOOTSTRAP_US);
}

static void record_placement(struct recorder *r, uint32_t key)
{
    const struct ring *ring = sim_ring(r->sim);
    uint32_t members[PREFERENCE_MAX];
    uint32_t count =
        ring_preference(ring, ring_partition(ring, key_token(script_key(r->script, key))), members);
    buf_clear(&r->text);
    text_printf(&r->text, "%u", key);
    for (uint32_t i = 0; i < count; i++)
        text_printf(&r->text, "\t%u", sim_process_of(r->sim, members[i]));
    emit(r, "placement", "%s", (const char *)r->text.data);
}

static void run_until(struct recorder *r, uint64_t at_us)
{
    if (ZERO_US + at_us > sim_now_us(r->sim))
        sim_run(r->sim, ZERO_US + at_us - sim_now_us(r->sim));
}

void record_script(const struct script *script, FILE *out)
{
    struct recorder *r = calloc(1, sizeof *r);
    KV_ASSERT(r);
    r->script = r->judge.script = script;
    r->out = out;
    bootstrap(r);
    for (uint32_t key = 0; key < script->key_count; key++)
        record_placement(r, key);
    for (uint32_t action = 0; action < script->action_count; action++) {
        run_until(r, script->actions[action].at_us);
        perform(r, action);
    }
    run_until(r, script->end_us);
    struct sim *sim = r->sim;
    r->sim = NULL; /* The teardown is not recorded. */
    for (uint32_t client = 0; client < SCRIPT_CLIENTS; client++)
        sim_kv_destroy(r->clients[client]);
    sim_destroy(sim);
    buf_deinit(&r->text);
    free(r);
}
