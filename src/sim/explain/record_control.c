/* Records the protocols that concern no key: membership, Paxos and clocks. */
#include "sim/explain/recorder.h"
#include "sim/world/internal.h"
#include "sim/world/rings.h"

static const struct gossip *find_gossip(const struct message *m, uint32_t member)
{
    const struct gossip *gossip = NULL;
    uint32_t count = 0;
    if (m->type >= MSG_PING && m->type <= MSG_NACK) {
        gossip = m->probe.gossip;
        count = m->probe.count;
    } else if (m->type == MSG_SYNC || m->type == MSG_SYNC_REPLY) {
        gossip = m->sync.gossip;
        count = m->sync.count;
    } else if (m->type == MSG_LIST) {
        gossip = m->list.members;
        count = m->list.count;
    }
    for (uint32_t i = 0; i < count; i++)
        if (gossip[i].member == member)
            return &gossip[i];
    return NULL;
}

/* Only the gossip about the subject is described. The subject's own probes state that it is alive. */
static void record_member_message(struct recorder *recorder, const struct sim_event *e)
{
    struct message m = *e->message;
    uint32_t subject = recorder->journal->focus.subject, member = recorder->subject_member;
    bool is_probe = m.type >= MSG_PING && m.type <= MSG_NACK;
    const struct gossip *gossip = find_gossip(&m, member);
    if (!gossip && e->party != subject && e->peer != subject &&
        !(m.type == MSG_PING_REQ && m.probe.target == member))
        return;
    struct gossip own = {.member = member};
    if (is_probe && e->party == subject && !gossip) {
        own.generation = m.probe.from_generation;
        own.incarnation = m.probe.from_incarnation;
        gossip = &own;
    }
    if (is_probe)
        m.probe.count = 0;
    else if (m.type == MSG_SYNC || m.type == MSG_SYNC_REPLY)
        m.sync.count = 0;
    describe_message(&m, &recorder->names, &recorder->text);
    if (gossip) {
        text_printf(&recorder->text, " + ");
        describe_gossip(gossip, &recorder->names, &recorder->text);
    }
    struct entry *entry = recorder_add(recorder, e, 0);
    if (gossip)
        entry->version = journal_view(gossip->generation, gossip->incarnation, gossip->state);
}

static void record_view(struct recorder *recorder, const struct sim_event *e)
{
    struct stamp *view = &recorder->views[e->party], previous = *view;
    *view = journal_view(e->gossip->generation, e->gossip->incarnation, e->gossip->state);
    bool is_first_contact = previous.hlc == 0 && e->gossip->state == MEMBER_ALIVE;
    if (is_first_contact || view->hlc == 0)
        return;
    text_printf(&recorder->text, "believes ");
    describe_gossip(e->gossip, &recorder->names, &recorder->text);
    struct entry *entry = recorder_add(recorder, e, 0);
    entry->version = *view;
    entry->previous = previous;
}

void record_member(struct recorder *recorder, const struct sim_event *e)
{
    uint32_t member = sim_member(e->sim, recorder->journal->focus.subject);
    if (member)
        recorder->subject_member = member;
    if (e->type == SIM_MESSAGE_SENT && message_topic(e->message->type) == TOPIC_MEMBERSHIP)
        record_member_message(recorder, e);
    else if (e->type == SIM_VIEW_CHANGED && e->gossip->member == recorder->subject_member &&
             node_bit(e->party))
        record_view(recorder, e);
}

/* Two rings can have the same description, so the text also has the beginning of the hash. */
static uint64_t describe_hash(const struct ring_value *ring, struct buf *text)
{
    uint64_t hash = ring_value_hash(ring);
    text_printf(text, " #%04x", (unsigned)(hash >> 48));
    return hash;
}

static void record_ring_message(struct recorder *recorder, const struct sim_event *e)
{
    const struct message *m = e->message;
    bool is_paxos = m->type >= MSG_PREPARE && m->type <= MSG_PREEMPTED;
    describe_message(m, &recorder->names, &recorder->text);
    if (!is_paxos) {
        (void)recorder_add(recorder, e, 0);
        return;
    }
    struct ring_value ring;
    uint64_t value = 0;
    if (m->paxos.value && ring_value_decode(blob_bytes(m->paxos.value), &ring) == KV_OK) {
        value = describe_hash(&ring, &recorder->text);
        ring_value_deinit(&ring);
    }
    struct stamp ballot = {m->paxos.ballot.round, m->paxos.ballot.member};
    uint64_t name = hash64_mix(hash64_mix(hash64_mix(m->paxos.epoch) + ballot.hlc) + ballot.origin);
    struct entry *entry = recorder_add(recorder, e, (uint32_t)(name >> 34) + 1);
    entry->epoch = m->paxos.epoch;
    entry->value = value;
    entry->version = ballot;
    entry->previous = (struct stamp){m->paxos.other.round, m->paxos.other.member};
}

void record_ring(struct recorder *recorder, const struct sim_event *e)
{
    if (e->type == SIM_MESSAGE_SENT && message_topic(e->message->type) == TOPIC_RING) {
        record_ring_message(recorder, e);
    } else if (e->type == SIM_RING_ADOPTED) {
        text_printf(&recorder->text, "adopts epoch %llu ", (unsigned long long)e->ring->epoch);
        describe_ring(e->ring, &recorder->text);
        uint64_t value = describe_hash(e->ring, &recorder->text);
        struct entry *entry = recorder_add(recorder, e, 0);
        entry->epoch = e->ring->epoch;
        entry->value = value;
    } else if (e->type == SIM_STATE_STORED && strcmp(e->text, META_PAXOS) == 0 && node_bit(e->party)) {
        text_printf(&recorder->text, "syncs its acceptor state");
        (void)recorder_add(recorder, e, recorder->received[e->party].group);
    }
}

void record_clock(struct recorder *recorder, const struct sim_event *e)
{
    if (e->type != SIM_MESSAGE_SENT || e->party != recorder->journal->focus.node ||
        message_datagram_from(e->message))
        return;
    struct stamp reading = {.hlc = e->message->hlc};
    describe_message(e->message, &recorder->names, &recorder->text);
    uint64_t ms = hlc_to_ms(reading.hlc);
    text_printf(&recorder->text, "; clock %lld ms, counter %llu", (long long)ms - (long long)SIM_WALL_MS,
                (unsigned long long)(reading.hlc - hlc_from_ms(ms)));
    recorder_add(recorder, e, 0)->version = reading;
}
