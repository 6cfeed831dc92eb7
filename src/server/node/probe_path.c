/* See probe_path.h. */
#include "base/mutant.h"
#include "server/node/internal.h"

/* Packet loss rarely takes this many datagrams in a row. */
#define BLOCKED_COPIES 5U

/* The id of a copy whose sender has no connection of its own to the receiver. Such a sender may lack the receiver's address
 * or the key for datagrams, so the missing twin says nothing about UDP. */
#define ID_WITHOUT_TWIN 1U

static bool is_call(const struct message *m)
{
    return m->type == MSG_HEARTBEAT_ACK && (m->heartbeat.flags & HEARTBEAT_CALL);
}

static bool is_question(const struct message *m)
{
    return m->type == MSG_PING || m->type == MSG_HEARTBEAT || is_call(m);
}

/* An ACK without a sequence number is gossip, and one for another target is relayed. A heartbeat answers the hub's call. */
static bool is_answer(const struct message *m)
{
    if (m->type == MSG_ACK)
        return m->probe.sequence != 0 && m->probe.target == m->probe.from;
    return m->type == MSG_HEARTBEAT || (m->type == MSG_HEARTBEAT_ACK && !is_call(m));
}

/* ---- Sending ---- */

/* A member that leaves a question unanswered is most likely behind a network partition, and TCP delivers the copy when that
 * has ended. News about other members would be false by then. swim_send puts the sender and the receiver first. */
static void drop_hearsay(struct message *m, uint32_t receiver)
{
    struct msg_probe *p = &m->probe;
    uint32_t kept = 0;
    if (m->type != MSG_PING)
        return;
    while (kept < p->count && (p->gossip[kept].member == p->from || p->gossip[kept].member == receiver))
        kept++;
    p->count = kept;
}

static struct message *add_copy(struct node *n, struct endpoint to, const struct message *m)
{
    struct effect *e = outbox_add(n->out, EF_SEND);
    e->send.to = to;
    e->send.message = *m;
    n->probe_paths.copies_sent++;
    return &e->send.message;
}

static void copy_if_doubted(struct node *n, const struct peer *p, const struct message *m)
{
    if (!p->up)
        return;
    MUTANT(no_tcp_probe, return);
    if (p->path.state == PATH_ASKED && is_question(m) && !(p->health.said.problems & PROBLEM_UDP_BLOCKED))
        drop_hearsay(add_copy(n, to_peer(p->id), m), p->id);
    else if (p->path.state == PATH_TCP || (p->health.said.problems & PROBLEM_UDP_BLOCKED))
        (void)add_copy(n, to_peer(p->id), m);
}

void probe_path_copy(struct node *n, uint32_t first, const struct endpoint *asker, uint32_t asker_id)
{
    for (uint32_t i = first, end = n->out->count; i < end && outbox_room(n->out) > OUT_MAX / 4; i++) {
        const struct effect *e = &n->out->effects[i];
        struct peer *p = e->type == EF_DATAGRAM ? peers_find(n, e->datagram.member) : NULL;
        if (!p)
            continue;
        const struct message *m = &e->datagram.message;
        if (asker && p->id == asker_id)
            add_copy(n, *asker, m)->id = p->up ? 0 : ID_WITHOUT_TWIN;
        else
            copy_if_doubted(n, p, m);
        if (p->path.state == PATH_UDP && is_question(m))
            p->path.state = PATH_ASKED;
    }
}

/* ---- Receiving ---- */

void probe_path_heard_datagram(struct node *n, const struct message *m)
{
    struct peer *p = peers_find(n, m->from);
    if (!p)
        return;
    n->probe_paths.silence.copies = 0;
    p->path.silence.copies = 0;
    if (is_answer(m))
        p->path.state = PATH_UDP;
}

/* The copies that a stalled connection delivers together count as one, because their twins were lost for another reason. */
static void count_copy(const struct node *n, struct udp_silence *s)
{
    if (s->copies == BLOCKED_COPIES || n->now.mono_us < s->counted_us + n->swim_config.probe_interval_us / 2)
        return;
    s->copies++;
    s->counted_us = n->now.mono_us;
}

void probe_path_heard_copy(struct node *n, const struct message *m)
{
    struct peer *p = peers_find(n, m->from);
    if (!p)
        return;
    if (m->id != ID_WITHOUT_TWIN) {
        count_copy(n, &n->probe_paths.silence);
        count_copy(n, &p->path.silence);
    }
    if (p->path.state == PATH_ASKED && is_answer(m))
        p->path.state = PATH_TCP;
}

/* ---- The warning ---- */

/* Returns a reachable member whose datagrams do not arrive, or NULL. */
static const struct peer *find_unheard(const struct node *n)
{
    uint32_t enough = n->probe_paths.silence.copies == BLOCKED_COPIES ? 1 : BLOCKED_COPIES;
    for (uint32_t i = 0; i < n->peers.count; i++)
        if (n->peers.items[i].reachable && n->peers.items[i].path.silence.copies >= enough)
            return &n->peers.items[i];
    return NULL;
}

void probe_path_judge(struct node *n)
{
    const struct peer *unheard = find_unheard(n);
    if (n->probe_paths.blocked == (unheard != NULL))
        return;
    n->probe_paths.blocked = unheard != NULL;
    if (unheard)
        outbox_log(
            n->out, LOG_WARN,
            "event=udp_blocked peer=%s port=%u text=\"probes from this peer arrive over TCP but not over "
            "UDP; allow UDP between the nodes, on the same port as TCP\"",
            peers_name(n, unheard->id), n->addr.port);
    else
        outbox_log(n->out, LOG_INFO,
                   "event=udp_passes text=\"no reachable peer depends on probes over TCP\"");
}
