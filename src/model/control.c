/* See control.h. */
#include "model/control.h"

#include "base/assert.h"

enum control_kind control_kind(const struct message *m)
{
    switch (m->type) {
    case MSG_PING: return CONTROL_PROBE;
    /* SWIM spreads news in acknowledgements that no probe has asked for. */
    case MSG_ACK: return m->probe.sequence ? CONTROL_ACK : CONTROL_GOSSIP;
    case MSG_PING_REQ:
    case MSG_NACK: return CONTROL_INDIRECT;
    case MSG_SYNC:
    case MSG_SYNC_REPLY: return CONTROL_SYNC;
    case MSG_HEARTBEAT: return CONTROL_HEARTBEAT;
    case MSG_HEARTBEAT_ACK: return CONTROL_HEARTBEAT_ACK;
    default: KV_ASSERT(m->type == MSG_LIST_GET || m->type == MSG_LIST); return CONTROL_LIST;
    }
}

const char *control_stat_name(enum control_kind kind)
{
    static const char *const NAMES[CONTROL_KINDS] = {
        [CONTROL_PROBE] = "control_probes_out",
        [CONTROL_ACK] = "control_acks_out",
        [CONTROL_INDIRECT] = "control_indirect_out",
        [CONTROL_GOSSIP] = "control_gossip_out",
        [CONTROL_SYNC] = "control_syncs_out",
        [CONTROL_HEARTBEAT] = "control_heartbeats_out",
        [CONTROL_HEARTBEAT_ACK] = "control_heartbeat_acks_out",
        [CONTROL_LIST] = "control_lists_out",
    };
    KV_ASSERT(kind < CONTROL_KINDS);
    return NAMES[kind];
}
