/* The Prometheus metrics of the links between gateways. */
#include "gate/metrics.h"
#include "gate/peers/peers.h"
#include "kv_error.h"

static int write_states(const struct peers *p, struct buf *out)
{
    uint32_t counts[PEER_UNREACHABLE + 1] = {0};
    for (uint32_t i = 0; i < peers_count(p); i++)
        counts[peers_at(p, i)->state]++;
    int rc = buf_printf(out, "# HELP gureum_gate_peers Gateways that this gateway knows, including itself.\n"
                             "# TYPE gureum_gate_peers gauge\n");
    for (enum peer_state state = PEER_LIVE; rc == KV_OK && state <= PEER_UNREACHABLE; state++)
        rc = buf_printf(out, "gureum_gate_peers{state=\"%s\"} %u\n", peer_state_name(state), counts[state]);
    return rc;
}

int peers_write_metrics(const struct peers *p, struct buf *out)
{
    const struct peers_counters *c = peers_counters(p);
    uint64_t links = 0, missing = 0;
    for (uint32_t i = 0; i < peers_count(p); i++) {
        const struct peer *peer = peers_at(p, i);
        links += peer->direct;
        missing += !peer->self && !peer->direct && peer->state == PEER_LIVE;
    }
    const struct metrics_series series[] = {
        {"master", "gauge", "1 if this gateway names itself as the Sentinel master.", peers_master(p)->self},
        {"master_changes_total", "counter", "Times that this gateway named another master.",
         c->master_changes},
        {"peer_links", "gauge", "Links to other gateways.", links},
        {"peer_links_missing", "gauge", "Live gateways to which this gateway has no link.", missing},
        {"peer_links_lost_total", "counter", "Links to other gateways that broke.", c->links_lost},
        {"peer_links_rejected_total", "counter", "Links that failed authentication or violated the protocol.",
         c->links_rejected},
        {"peer_links_overflowed_total", "counter", "Links that were reset because their queue was full.",
         c->links_overflowed},
        {"peer_messages_sent_total", "counter", "Messages sent to other gateways, without heartbeats.",
         c->messages_sent},
        {"peer_messages_received_total", "counter",
         "Messages received from other gateways, without heartbeats.", c->messages_received},
    };
    int rc = write_states(p, out);
    return rc ? rc : metrics_write_series(series, sizeof series / sizeof *series, out);
}
