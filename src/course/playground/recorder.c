#include "course/playground/recorder.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>

#include "base/assert.h"
#include "course/playground/clients.h"
#include "course/playground/judge.h"
#include "course/playground/labels.h"
#include "sim/world/rings.h"
#include "sim/world/store_state.h"

#define BOOTSTRAP_US  UINT64_C(5000000)
#define ZERO_US       UINT64_C(10000000) /* Time 0 of the script: the clients are connected by then. */
#define MESSAGE_TYPES 128u
#define HINTS_MAX     (SCRIPT_ITEMS_MAX * SCRIPT_NODES * SCRIPT_NODES)

struct waiting_hint {
    uint32_t node, key, member;
};

struct recorder {
    const struct script *script;
    FILE *out;
    struct sim *sim;
    struct clients clients;
    bool isolated[SCRIPT_NODES + 1];
    uint32_t sent[SCRIPT_PARTIES + 1][SCRIPT_PARTIES + 1][MESSAGE_TYPES]; /* by sender, receiver and type */
    struct message_name last_sent;
    struct stamp writing[SCRIPT_ITEMS_MAX][SCRIPT_NODES + 1]; /* the newest single write, by key and node */
    struct waiting_hint hints[HINTS_MAX];
    uint32_t hint_count;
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

/* ---- messages ---- */

static void record_sent(struct recorder *r, const struct sim_event *e)
{
    struct message_name name = {clients_script_party(&r->clients, e->party),
                                clients_script_party(&r->clients, e->peer), e->message->type, 0};
    KV_ASSERT(name.type < MESSAGE_TYPES);
    name.ordinal = ++r->sent[name.from][name.to][name.type];
    r->last_sent = name;
    buf_clear(&r->text);
    label_message(e->message, &r->text);
    emit(r, "sent", "%" PRIu64 "\t%u\t%u\t%u\t%u\t%s\t%s\t%" PRIu64 "\t%u", e->id, name.from, name.to,
         name.type, name.ordinal, message_topic(e->message->type) == TOPIC_DATA ? "data" : "background",
         (const char *)r->text.data, e->message->id, script_find_key(r->script, message_key(e->message)));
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

static void emit_hint(struct recorder *r, const char *type, struct waiting_hint hint)
{
    emit(r, type, "%u\t%u\t%u", hint.node, hint.key, sim_process_of(r->sim, hint.member));
}

/* A disk has one hint for each key and member, which a newer write only renews. */
static void record_hint(struct recorder *r, struct waiting_hint hint)
{
    emit_hint(r, "hint", hint);
    for (uint32_t i = 0; i < r->hint_count; i++)
        if (memcmp(&r->hints[i], &hint, sizeof hint) == 0)
            return;
    KV_ASSERT(r->hint_count < HINTS_MAX);
    r->hints[r->hint_count++] = hint;
}

/* The simulator has no event for the removal of a hint, so the recorder looks at the disks before each event. */
static void record_removed_hints(struct recorder *r)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < r->hint_count; i++) {
        struct waiting_hint hint = r->hints[i];
        if (table_find(&sim_store(r->sim, hint.node)->hints, hint.member, script_key(r->script, hint.key)))
            r->hints[kept++] = hint;
        else
            emit_hint(r, "unhint", hint);
    }
    r->hint_count = kept;
}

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
        record_hint(r, (struct waiting_hint){e->party, key, (uint32_t)e->amount});
    } else {
        judge_stored(&r->judge, key, e->party, e->row->stamp);
        buf_clear(&r->text);
        label_row(e->row, &r->text);
        emit(r, "stored", "%u\t%u\t%s\t%s", e->party, key, (const char *)r->text.data,
             stamp_cmp(e->row->stamp, *writing) > 0 ? "bulk" : "write");
    }
}

static void record_verdicts(struct recorder *r, const struct answer *answer)
{
    uint32_t action = answer->action;
    const struct action *a = &r->script->actions[action];
    if (!judge_is_register(&r->judge, a->key))
        return;
    if ((a->type == ACTION_PUT || a->type == ACTION_DELETE) && answer->status == KV_OK) {
        uint32_t disks = judge_disks(&r->judge, a->key, answer->version);
        if (disks < r->script->w)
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

static void record_result(struct recorder *r, const struct client_done *done)
{
    static const char *const outcomes[] = {
        [HISTORY_OK] = "ok", [HISTORY_UNKNOWN] = "unknown", [HISTORY_REFUSED] = "refused"};
    struct answer answer = clients_finish(&r->clients, done);
    struct judged_request *request = &r->judge.requests[answer.action];
    request->state = REQUEST_ENDED;
    request->end_us = sim_now_us(r->sim) - ZERO_US;
    request->outcome = answer.outcome;
    if (answer.value_count)
        request->value = answer.values[0];
    buf_clear(&r->text);
    text_printf(&r->text, "%s", answer.unordered ? "unordered" : "");
    for (uint32_t i = 0; i < answer.value_count; i++)
        text_printf(&r->text, "\t%u", answer.values[i]);
    emit(r, "result", "%u\t%s\t%s\t%s", answer.action, outcomes[answer.outcome],
         describe_status(answer.status), (const char *)r->text.data);
    record_verdicts(r, &answer);
}

static void on_event(const struct sim_event *e, void *arg)
{
    struct recorder *r = arg;
    if (!is_recording(r))
        return;
    record_removed_hints(r);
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
    case SIM_OPERATION_ENDED: record_result(r, e->done); break;
    default: break;
    }
}

/* ---- actions ---- */

static void begin_request(struct recorder *r, uint32_t action)
{
    uint32_t value = action_has_value(r->script->actions[action].type) ? action : HISTORY_ABSENT;
    r->judge.requests[action] = (struct judged_request){.state = REQUEST_PENDING, .value = value};
    clients_begin(&r->clients, action);
}

static void crash_client(struct recorder *r, uint32_t client)
{
    clients_crash(&r->clients, client);
    for (uint32_t action = 0; action < r->script->action_count; action++) {
        struct judged_request *request = &r->judge.requests[action];
        if (request->state != REQUEST_PENDING || r->script->actions[action].client != client)
            continue;
        request->state = REQUEST_ENDED;
        request->end_us = sim_now_us(r->sim) - ZERO_US;
        request->outcome = HISTORY_UNKNOWN;
        emit(r, "abandoned", "%u", action);
    }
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
    case ACTION_CRASH: crash_client(r, a->client); break;
    case ACTION_SKEW: sim_setup(r->sim, a->node)->skew_ms = a->skew_ms; break;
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

static void bootstrap(struct recorder *r)
{
    /* A write to disk takes longer than two messages, so the user can see whether an acknowledgement waits for it. */
    r->sim = sim_create(&(struct sim_config){.seed = 1,
                                             .nodes = SCRIPT_NODES,
                                             .topology = r->script->topology,
                                             .replicas = r->script->n,
                                             .partitions = 64,
                                             .delay_min_us = r->script->latency_us,
                                             .delay_max_us = r->script->latency_us * 6 / 5,
                                             .disk_min_us = 13000,
                                             .disk_max_us = 15000,
                                             .observer = {on_event, r},
                                             .extra_delay_us = extra_delay_us});
    for (uint32_t node = 1; node <= SCRIPT_NODES; node++)
        KV_ASSERT(sim_start(r->sim, node) == KV_OK);
    sim_run(r->sim, BOOTSTRAP_US);
    clients_init(&r->clients, r->script, r->sim);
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
    clients_deinit(&r->clients);
    sim_destroy(sim);
    buf_deinit(&r->text);
    free(r);
}
