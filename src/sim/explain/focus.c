#include "sim/explain/focus.h"

#include <stdlib.h>

#include "base/map.h"
#include "client/client.h"
#include "sim/describe.h"
#include "sim/world/internal.h"
#include "sim/world/rings.h"

#define FINDINGS_MAX 32u /* more than there are invariants */

struct finding {
    const char *invariant;
    struct focus focus;
};

struct focus_finder {
    struct focus *out;
    bool decided;
    struct finding findings[FINDINGS_MAX]; /* the last one of each invariant */
    struct finding *last_finding;
    struct map operations; /* the pending ones, by their callback argument: struct focus */
    struct focus last_operation;
    struct focus last_workload; /* the last operation of a background client */
    struct focus last_notable;  /* the last thing that a scenario may have waited for */
    char last_key[SIM_NODES_MAX + 1][FOCUS_KEY_BYTES];
};

struct focus_finder *focus_finder_create(struct focus *out)
{
    struct focus_finder *finder = sim_must(calloc(1, sizeof *finder));
    finder->out = out;
    map_init(&finder->operations);
    return finder;
}

void focus_finder_destroy(struct focus_finder *finder)
{
    map_deinit_freeing(&finder->operations);
    free(finder);
}

struct bytes focus_operation_key(const struct client_order *order)
{
    bool has_key = order->op == CLIENT_GET || order->op == CLIENT_PUT || order->op == CLIENT_DEL ||
                   order->op == CLIENT_UPDATE || order->op == CLIENT_CAUSAL;
    return has_key ? order->key : NO_KEY;
}

static void copy_key(char out[FOCUS_KEY_BYTES], struct bytes key)
{
    size_t len = key.len < FOCUS_KEY_BYTES ? key.len : FOCUS_KEY_BYTES - 1;
    memcpy(out, key.data, len);
    out[len] = '\0';
}

static struct focus on_key(struct bytes key)
{
    struct focus focus = {.kind = FOCUS_KEY};
    copy_key(focus.key, key);
    return focus;
}

static struct focus on_operation(const struct sim_event *e, struct bytes key)
{
    struct focus focus = on_key(key);
    focus.offenders[focus.offender_count++] = (struct offender){e->party, e->at_us};
    return focus;
}

static void note_operation(struct focus_finder *finder, const struct sim_event *e)
{
    if (e->type == SIM_OPERATION_BEGAN) {
        struct bytes key = focus_operation_key(e->order);
        if (!key.len)
            return;
        struct focus *operation = sim_must(malloc(sizeof *operation));
        *operation = on_operation(e, key);
        free(map_remove(&finder->operations, (uintptr_t)e->order->arg));
        KV_ASSERT(map_set(&finder->operations, (uintptr_t)e->order->arg, operation) == KV_OK);
        *finder->out = *operation;
        if (e->party != SIM_PARTY_CLIENT)
            finder->last_workload = *operation;
        return;
    }
    struct focus *operation = map_remove(&finder->operations, (uintptr_t)e->done->arg);
    if (!operation)
        return;
    finder->last_operation = *operation;
    if (e->party == SIM_PARTY_CLIENT)
        finder->last_notable = *operation;
    free(operation);
}

struct pending_search {
    struct focus wanted;
    const struct focus *found;
    uint32_t count;
};

static void match_pending(uint64_t id, void *value, void *arg)
{
    (void)id;
    const struct focus *operation = value;
    struct pending_search *search = arg;
    if (strcmp(operation->key, search->wanted.key) == 0) {
        search->found = operation;
        search->count++;
    }
}

/* An operation is marked as the offender only if no other operation on its key is pending. */
void focus_finder_blame(struct focus_finder *finder, struct bytes key)
{
    struct pending_search search = {.wanted = key.len ? on_key(key) : (struct focus){.kind = FOCUS_RING}};
    uint64_t at_us = finder->out->at_us;
    map_each(&finder->operations, match_pending, &search);
    *finder->out = search.count == 1 ? *search.found : search.wanted;
    finder->out->at_us = at_us;
}

static void note_key(struct focus_finder *finder, uint32_t node, struct bytes key)
{
    if (sim_party_is_client(node))
        return;
    if (key.len)
        copy_key(finder->last_key[node], key);
    if (finder->last_key[node][0])
        *finder->out = on_key(bytes_str(finder->last_key[node]));
}

/* If the run crashes now, this message is the likely cause. */
static void note_delivery(struct focus_finder *finder, const struct sim_event *e)
{
    switch (message_topic(e->message->type)) {
    case TOPIC_DATA: note_key(finder, e->peer, message_key(e->message)); break;
    case TOPIC_RING: *finder->out = (struct focus){.kind = FOCUS_RING}; break;
    case TOPIC_MEMBERSHIP:
        *finder->out = (struct focus){.kind = FOCUS_MEMBER, .node = e->peer, .subject = e->party};
        break;
    default: break;
    }
}

static void note_violation(struct focus_finder *finder, const struct sim_event *e)
{
    struct finding *finding = finder->findings;
    while (finding->invariant && strcmp(finding->invariant, e->text) != 0)
        finding++;
    KV_ASSERT(finding < finder->findings + FINDINGS_MAX - 1);
    struct focus focus = {.kind = FOCUS_RING, .epoch = (uint64_t)e->amount};
    if (e->key.len)
        focus = on_key(e->key);
    else if (strcmp(e->text, "served") == 0)
        focus = finder->last_operation;
    else if (strcmp(e->text, "crossed") == 0 && finder->last_key[e->party][0])
        focus = on_key(bytes_str(finder->last_key[e->party]));
    else if (strcmp(e->text, "clock") == 0)
        focus.kind = FOCUS_CLOCK;
    else if (e->peer || strcmp(e->text, "members") == 0)
        focus.kind = FOCUS_MEMBER;
    focus.in_history = strcmp(e->text, "settled") != 0;
    focus.node = e->party;
    focus.subject = e->peer ? e->peer : e->party;
    focus.at_us = e->row ? (uint64_t)e->amount : e->at_us;
    focus.discarded = e->row ? e->row->stamp : (struct stamp){0};
    *finding = (struct finding){e->text, focus};
    finder->last_finding = finding;
}

static void decide(struct focus_finder *finder, const struct sim_event *e)
{
    finder->decided = true;
    for (const struct finding *finding = finder->findings; finding->invariant; finding++) {
        if (strcmp(finding->invariant, e->text) == 0) {
            *finder->out = finding->focus;
            return;
        }
    }
    bool about_requests = strcmp(e->text, "bounded") == 0 || strcmp(e->text, "converged") == 0;
    if (about_requests && finder->last_workload.kind == FOCUS_KEY)
        *finder->out = finder->last_workload;
    else if (about_requests || strcmp(e->text, "scenario") == 0)
        *finder->out = finder->last_notable;
    else
        *finder->out = (struct focus){.kind = FOCUS_RING};
    finder->out->at_us = e->at_us;
}

static void note_message(struct focus_finder *finder, const struct sim_event *e)
{
    if (e->message->type == MSG_PREPARE || e->message->type == MSG_CHANGE)
        finder->last_notable = (struct focus){.kind = FOCUS_RING};
    else if (e->party >= SIM_PARTY_CALLER && e->message->type == MSG_REQUEST)
        finder->last_notable = on_operation(e, message_key(e->message));
}

void focus_finder_observe(struct focus_finder *finder, const struct sim_event *e)
{
    if (finder->decided)
        return;
    struct focus *found = finder->last_finding ? &finder->last_finding->focus : NULL;
    switch (e->type) {
    case SIM_OPERATION_BEGAN:
    case SIM_OPERATION_ENDED: note_operation(finder, e); break;
    case SIM_MESSAGE_SENT: note_message(finder, e); break;
    case SIM_MESSAGE_DELIVERED: note_delivery(finder, e); break;
    case SIM_ROW_READ:
    case SIM_ROW_STORED: note_key(finder, e->party, e->key); break;
    case SIM_RING_ADOPTED: finder->last_notable = (struct focus){.kind = FOCUS_RING}; break;
    case SIM_NODE_DOWN:
    case SIM_NODE_PAUSED:
        finder->last_notable = (struct focus){.kind = FOCUS_MEMBER, .subject = e->party};
        break;
    case SIM_VIEW_CHANGED:
        if (e->gossip->state != MEMBER_ALIVE && sim_process_of(e->sim, e->gossip->member))
            finder->last_notable = (struct focus){
                .kind = FOCUS_MEMBER, .node = e->party, .subject = sim_process_of(e->sim, e->gossip->member)};
        break;
    case SIM_VIOLATION: note_violation(finder, e); break;
    case SIM_OFFENDER:
        if (found && found->offender_count < CHECK_PROOF_MAX)
            found->offenders[found->offender_count++] = (struct offender){e->party, (uint64_t)e->amount};
        break;
    case SIM_VERDICT: decide(finder, e); return;
    default: break;
    }
    finder->out->at_us = e->at_us;
}
