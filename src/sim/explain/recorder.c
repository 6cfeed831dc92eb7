#include "sim/explain/recorder.h"

#include <stdio.h>
#include <stdlib.h>

#include "sim/world/internal.h"
#include "sim/world/rings.h"

#define AFTERMATH_US UINT64_C(2000000) /* Recording goes on for this long after the failure. */

static void name_member(uint32_t id, struct buf *out, void *arg)
{
    const struct recorder *recorder = arg;
    const struct ring *ring = sim_ring(recorder->sim);
    const struct member *member = ring ? ring_value_find(&ring->value, id) : NULL;
    if (member)
        text_printf(out, "%s", member->name);
    else
        text_printf(out, "member %u", id);
}

struct recorder *recorder_create(struct journal *journal)
{
    struct recorder *recorder = sim_must(calloc(1, sizeof *recorder));
    recorder->journal = journal;
    recorder->names = (struct describe_names){.member = name_member, .arg = recorder};
    recorder->key = key_recorder_create();
    map_init(&recorder->in_flight);
    return recorder;
}

void recorder_destroy(struct recorder *recorder)
{
    if (!recorder)
        return;
    key_recorder_destroy(recorder->key);
    map_deinit(&recorder->in_flight);
    buf_deinit(&recorder->text);
    free(recorder);
}

void group_map_set(struct map *map, uint64_t key, uint32_t group)
{
    if (group) /* NOLINTNEXTLINE(performance-no-int-to-ptr): the pointer only carries the number. */
        KV_ASSERT(map_set(map, key, (void *)(uintptr_t)group) == KV_OK);
}

uint32_t group_map_get(const struct map *map, uint64_t key)
{
    return (uint32_t)(uintptr_t)map_get(map, key);
}

struct entry *recorder_add(struct recorder *recorder, const struct sim_event *e, uint32_t group)
{
    struct journal *journal = recorder->journal;
    if (journal->count == JOURNAL_ENTRIES_MAX) {
        journal->count /= 2;
        memcpy(journal->entries, journal->entries + journal->count,
               journal->count * sizeof *journal->entries);
    }
    struct entry *entry = &journal->entries[journal->count];
    *entry = (struct entry){
        .type = e->type, .party = e->party, .peer = e->peer, .group = group, .at_us = e->at_us, .id = e->id};
    if (e->message)
        entry->message = e->message->type;
    if (!e->id && node_bit(e->party) && recorder->received[e->party].at_us == e->at_us)
        entry->id = recorder->received[e->party].id;
    if (e->type == SIM_MESSAGE_SENT)
        group_map_set(&recorder->in_flight, e->id, group + 1);
    if (recorder->text.len)
        (void)snprintf(entry->text, sizeof entry->text, "%s", (const char *)recorder->text.data);
    buf_clear(&recorder->text);
    journal->count++;
    return entry;
}

static void record_arrival(struct recorder *recorder, const struct sim_event *e)
{
    uint32_t group = (uint32_t)(uintptr_t)map_remove(&recorder->in_flight, e->id);
    if (!group--)
        return;
    if (e->type == SIM_MESSAGE_DROPPED)
        text_printf(&recorder->text, "lost: %s", e->text);
    else if (node_bit(e->peer))
        recorder->received[e->peer] = (struct receipt){e->id, e->at_us, group};
    (void)recorder_add(recorder, e, group);
}

/* Many links change at once, and one entry describes them all. */
static void record_network(struct recorder *recorder, const struct sim_event *e)
{
    bool troubled = describe_network(e->sim, &recorder->text);
    const char *text = (const char *)recorder->text.data;
    if ((!troubled && !recorder->network[0]) ||
        strncmp(text, recorder->network, sizeof recorder->network - 1) == 0) {
        buf_clear(&recorder->text);
        return;
    }
    (void)snprintf(recorder->network, sizeof recorder->network, "%s", text);
    struct entry *entry = recorder_add(recorder, e, 0);
    entry->party = entry->peer = 0;
    entry->flags = troubled ? 0 : ENTRY_NORMAL;
}

/* Writes the text of an event that concerns a node as a whole, and returns whether the node is back to normal. */
static bool describe_node_event(const struct sim_event *e, bool restarts, struct buf *text)
{
    switch (e->type) {
    case SIM_NODE_STARTED: text_printf(text, "%s", restarts ? "restarts" : "starts"); return true;
    case SIM_NODE_RESUMED: text_printf(text, "resumes"); return true;
    case SIM_NODE_PAUSED: text_printf(text, "is paused"); return false;
    case SIM_NODE_POWER_CUT: text_printf(text, "loses power"); return false;
    case SIM_CLOCK_OFFSET:
        if (e->amount)
            text_printf(text, "has a clock that is %lld ms %s", llabs(e->amount),
                        e->amount > 0 ? "ahead" : "behind");
        else
            text_printf(text, "has the right time again");
        return !e->amount;
    case SIM_DISK_SLOW:
        if (e->amount)
            text_printf(text, "has a slow disk (up to %lld ms)", (long long)e->amount / 1000);
        else
            text_printf(text, "has a fast disk again");
        return !e->amount;
    case SIM_DISK_FULL:
        text_printf(text, "%s", e->amount ? "has a full disk" : "has disk space again");
        return !e->amount;
    default: text_printf(text, "%s%s", e->type == SIM_DISK_REPLACED ? "- " : "", e->text); return false;
    }
}

static void record_node_event(struct recorder *recorder, const struct sim_event *e)
{
    bool restarts = recorder->started & node_bit(e->party);
    if (e->type == SIM_NODE_STARTED) {
        recorder->started |= node_bit(e->party);
        if (!restarts && e->party <= e->sim->config.founders)
            return;
    }
    bool normal = describe_node_event(e, restarts, &recorder->text);
    recorder_add(recorder, e, 0)->flags = normal ? ENTRY_NORMAL : 0;
}

void recorder_observe(struct recorder *recorder, const struct sim_event *e)
{
    static void (*const record_protocol[])(struct recorder *,
                                           const struct sim_event *) = {[FOCUS_RING] = record_ring,
                                                                        [FOCUS_KEY] = record_key,
                                                                        [FOCUS_MEMBER] = record_member,
                                                                        [FOCUS_CLOCK] = record_clock};
    const struct focus *focus = &recorder->journal->focus;
    if (e->at_us > focus->at_us + AFTERMATH_US)
        return;
    recorder->sim = e->sim;
    recorder->journal->sync = e->sim->config.sync;
    switch (e->type) {
    case SIM_MESSAGE_DELIVERED:
    case SIM_MESSAGE_DROPPED: record_arrival(recorder, e); break;
    case SIM_LINK_CHANGED: record_network(recorder, e); break;
    case SIM_NODE_STARTED:
    case SIM_NODE_DOWN:
    case SIM_NODE_POWER_CUT:
    case SIM_NODE_PAUSED:
    case SIM_NODE_RESUMED:
    case SIM_CLOCK_OFFSET:
    case SIM_DISK_SLOW:
    case SIM_DISK_FULL:
    case SIM_DISK_REPLACED: record_node_event(recorder, e); break;
    default: break;
    }
    record_protocol[focus->kind](recorder, e);
}
