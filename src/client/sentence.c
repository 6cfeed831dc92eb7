/* The sentence that explains how a request ended. submit.c explains why a call is refused. */
#include "client/state.h"
#include "model/paged.h"

/* What a failure says of a node: the first line that is of the latest it did. NAME_FULL: its disk is full.
 * NAME_DAMAGED: it has refused to answer from a damaged store. */
#define NAME_FULL    0u
#define NAME_DAMAGED 256u
static bool is_so(const struct msg_response *m, uint32_t i, unsigned kind)
{
    const struct trace_line *line = &m->trace[i];
    if (kind == NAME_FULL)
        return line->kind == TRACE_ANSWER && line->status == KV_E_FULL;
    if (kind == NAME_DAMAGED)
        return line->kind == TRACE_ASK && line->status == KV_E_CORRUPT;
    if (line->kind != kind || (kind == TRACE_ANSWER && line->status != KV_OK))
        return false;
    for (uint32_t k = 0; k < m->trace_count; k++) {
        const struct trace_line *other = &m->trace[k];
        bool answered = other->kind == TRACE_ANSWER && other->status == KV_OK;
        if (other->member == line->member &&
            ((k < i && other->kind == kind) || (kind != TRACE_ANSWER && answered)))
            return false;
    }
    return true;
}

/* "n1, n2 and n3": those that are meant. "": none. */
static const char *name_all(struct client *c, struct client_request *r, const struct msg_response *m,
                            unsigned kind)
{
    const char *text = "";
    uint32_t left = 0;
    for (uint32_t i = 0; i < m->trace_count; i++)
        left += is_so(m, i, kind);
    for (uint32_t i = 0; i < m->trace_count; i++) {
        if (!is_so(m, i, kind))
            continue;
        left--;
        text = arena_printf(&r->arena, "%s%s%s", text, client_member_name(c, m->trace[i].member, &r->arena),
                            left > 1    ? ", "
                            : left == 1 ? " and "
                                        : "");
    }
    return text;
}

const char *client_full_disks(struct client *c, struct client_request *r, const struct msg_response *m)
{
    const char *names = m->status == KV_E_OVERLOADED ? name_all(c, r, m, NAME_FULL) : "";
    return *names ? names : NULL;
}

const char *client_counted(struct client *c, struct client_request *r, const struct msg_response *m)
{
    const char *nodes = (r->flags & KV_STRICT) || client_runs_paxos(r) ? "replicas" : "nodes";
    if (m->trace_count == 0 || m->needed == 0)
        return NULL;
    const char *there = name_all(c, r, m, TRACE_ASK), *away = name_all(c, r, m, TRACE_SKIP);
    if (m->no_holder)
        return arena_printf(&r->arena,
                            "the key's replicas are unreachable or catching up, so it is unknown whether the "
                            "key exists%s%s%s",
                            *away ? "; " : "", away, *away ? " cannot be reached" : "");
    if (m->asked == 0 && m->reachable >= m->needed)
        return arena_printf(&r->arena, "enough %s can be reached, but the coordinator asked none", nodes);
    if (m->asked == 0)
        return arena_printf(&r->arena, "%u of %u needed %s can be reached%s%s%s%s%s", m->reachable, m->needed,
                            nodes, *there ? ": " : "", there, *away ? "; " : "", away,
                            *away ? " cannot" : "");
    /* The coordinator of a conditional write sends nothing if too few of the `asked` replicas are reachable, and then names
     * only the others. */
    if (client_runs_paxos(r) && !m->acked && !*there && m->trace_count <= m->asked &&
        m->asked - m->trace_count < m->needed)
        return arena_printf(&r->arena, "%u of %u needed replicas can be reached; %s cannot",
                            m->asked - m->trace_count, m->needed, away);
    const char *answered = name_all(c, r, m, TRACE_ANSWER);
    const char *unreached = *away ? arena_printf(&r->arena, "; %s cannot be reached", away) : "";
    const char *damaged = name_all(c, r, m, NAME_DAMAGED);
    if (*damaged)
        unreached =
            arena_printf(&r->arena, "%s; the data on %s is damaged, see kvcli health", unreached, damaged);
    /* A fallback node cannot prove that a key is absent, and a replica whose slot moves counts only with its twin. */
    if (m->acked >= m->needed && *answered)
        return arena_printf(&r->arena, "%s answered, but that did not decide the request%s%s%s%s", answered,
                            *there ? "; " : "", there, *there ? " did not answer" : "", unreached);
    return arena_printf(&r->arena, "%u of %u needed %s answered%s%s%s%s%s%s", m->acked, m->needed, nodes,
                        *answered ? ": " : "", answered, *there ? "; " : "", there, *there ? " did not" : "",
                        unreached);
}

/* `unavailable` says that nothing was done, though nodes may have been asked. */
static const char *unavailable(struct client_request *r)
{
    const struct refusal *last = &r->refusal;
    const char *undone = client_is_write(r) ? "; nothing was written" : "";
    switch (last->status) {
    case KV_OK:
    case KV_E_TIMEOUT: /* of a write, before anything could be written */
        return client_round_prepares(r)
                   ? "too few replicas reported the key's version in time; nothing was written"
                   : "no answer in time; nothing was written";
    case KV_E_NOT_COORDINATOR: return kv_error_text(KV_E_UNAVAILABLE);
    case KV_E_UNAVAILABLE:
        if (r->rules.route == ROUTE_COORDINATOR)
            return "too few nodes can be reached to list all keys";
        if (r->counted)
            return arena_printf(&r->arena, "%s%s", r->counted, last->asked ? undone : "; nothing was tried");
        if (last->asked == 0)
            return kv_error_text(KV_E_UNAVAILABLE);
        return arena_printf(&r->arena, "too few of the contacted nodes answered%s", undone);
    default:
        return arena_printf(&r->arena, "every attempt failed; %s answered last: %s%s",
                            client_node_name(last->node), kv_error_text(last->status), undone);
    }
}

#define REASONS_NODES_MAX 5u /* named; of the others it is said how many there are */

/* Whether the node is one of those why `status` is said. */
static bool is_why(const struct client_request *r, const struct client_node *p, int status)
{
    if ((r->via_node && p != r->via_node) || p->failures == 0 || !p->reason[0])
        return false;
    return status == KV_E_NO_NODE || p->refusal == status;
}

/* The first of them that has this reason too. */
static const struct client_node *first_alike(const struct client *c, const struct client_request *r,
                                             const struct client_node *p, int status)
{
    uint32_t i = 0;
    while (!is_why(r, c->nodes[i], status) || strcmp(c->nodes[i]->reason, p->reason) != 0)
        i++;
    return c->nodes[i];
}

/* "A, B: connection refused; C: the connection timed out": each reason once. "": none is known. */
static const char *reasons(const struct client *c, struct client_request *r, int status)
{
    const char *text = "";
    uint32_t named = 0, others = 0;
    for (uint32_t i = 0; i < c->node_count; i++) {
        const struct client_node *first = c->nodes[i];
        if (!is_why(r, first, status) || first_alike(c, r, first, status) != first)
            continue;
        uint32_t before = named;
        for (uint32_t k = i; k < c->node_count; k++) {
            const struct client_node *p = c->nodes[k];
            if (!is_why(r, p, status) || first_alike(c, r, p, status) != first)
                continue;
            if (named == REASONS_NODES_MAX) {
                others++;
                continue;
            }
            const char *comma = named > before ? ", " : named ? "; " : "";
            text = arena_printf(&r->arena, "%s%s%s", text, comma, p->addr_text);
            named++;
        }
        if (named > before)
            text = arena_printf(&r->arena, "%s: %s", text, first->reason);
    }
    return others ? arena_printf(&r->arena, "%s; and %u more", text, others) : text;
}

static enum tls_failure tls_failure(const struct client *c, const struct client_request *r, int status)
{
    enum tls_failure most = TLS_FAILURE_NONE;
    for (uint32_t i = 0; status == KV_E_NO_NODE && i < c->node_count; i++)
        if (is_why(r, c->nodes[i], status) && c->nodes[i]->tls > most)
            most = c->nodes[i]->tls;
    return most;
}

/* A sentence; with what is known about why no node could be reached. */
static const char *sentence(struct client *c, struct client_request *r, int status)
{
    if (status == KV_E_INVALID && r->via && !r->via_node)
        return arena_printf(&r->arena, "no node is named %s", r->via_name);
    if (status == KV_E_NOT_COORDINATOR && c->hub) {
        r->done.cause =
            (struct client_cause){CAUSE_NOT_THE_HUB, topology_name(c->topology),
                                  arena_printf(&r->arena, "%s", client_node_name(c->hub)),
                                  arena_printf(&r->arena, "%s", c->hub->addr_text), TLS_FAILURE_NONE};
        return arena_printf(&r->arena, "the topology is %s: send this request to the hub, %s at %s",
                            topology_name(c->topology), client_node_name(c->hub), c->hub->addr_text);
    }
    bool silent = (r->refusal.status == KV_OK || r->refusal.node != c->hub) && !r->unanswered;
    if (status == KV_E_UNAVAILABLE && silent && client_needs_hub(c, r)) {
        r->done.cause.kind = CAUSE_HUB_UNREACHABLE;
        return arena_printf(&r->arena, "the hub %s at %s cannot be reached%s%s; nothing was tried",
                            client_node_name(c->hub), c->hub->addr_text, c->hub->reason[0] ? ": " : "",
                            c->hub->reason);
    }
    if (status == KV_E_UNAVAILABLE)
        return unavailable(r);
    /* The last coordinator may have tried nothing; that an earlier one did is why the outcome is unknown. */
    bool counted = r->refusal.status == KV_E_TIMEOUT || r->refusal.status == KV_E_UNAVAILABLE;
    if (status == KV_E_TIMEOUT && r->counted && counted)
        return client_is_write(r)
                   ? arena_printf(&r->arena, "%s; the outcome is unknown: the write may still be applied",
                                  r->counted)
                   : arena_printf(&r->arena, "no answer in time: %s", r->counted);
    if (status == KV_E_TIMEOUT && r->counted && r->refusal.status == KV_E_OVERLOADED)
        return arena_printf(
            &r->arena, "no disk space is left on %s; the outcome is unknown: the write may still be applied",
            r->counted);
    if (status == KV_E_OVERLOADED && r->counted)
        return arena_printf(&r->arena, "no disk space is left on %s; deletes still work and free space",
                            r->counted);
    bool connection = status == KV_E_NO_NODE || status == KV_E_WRONG_CLUSTER || status == KV_E_VERSION;
    const char *why = connection ? reasons(c, r, status) : "";
    if (!*why)
        return kv_error_text(status);
    return arena_printf(&r->arena, "%s (%s)", kv_error_text(status), why);
}

/* What a node said that let this program in no further. */
static const char *not_let_in(struct client *c, struct client_request *r)
{
    for (uint32_t i = 0; i < c->node_count; i++) {
        const struct client_node *p = c->nodes[i];
        const char *text = p && p->refusal == KV_E_NOT_PERMITTED ? strchr(p->reason, ':') : NULL;
        if (text)
            return arena_printf(&r->arena, "%s", text + 2);
    }
    return "the role or key prefix in the TLS certificate does not permit this request";
}

/* NULL if the reason lies neither with what was asked, nor with the handle. */
static const char *why(struct client *c, struct client_request *r, int status)
{
    uint32_t replicas = c->ring_value.replicas, members = c->ring_value.member_count;
    const struct client_node *last = r->refusal.node;
    const char *locality = client_locality_why(c, r, status);
    if (locality)
        return locality;
    if (status == KV_E_INVALID && r->needs_ring && client_quorum_exceeds_factor(c, r))
        return arena_printf(&r->arena, "R or W is above the replication factor, %u", replicas);
    if (status == KV_E_AGAIN)
        return arena_printf(&r->arena,
                            "transactions kept the key locked for more than %u ms (kvgate --lock-wait)",
                            c->lock_wait_ms);
    if (c->closed && status == KV_E_TIMEOUT)
        return "the handle was closed before the answer came; the outcome is unknown: the write may still be "
               "applied";
    if (status == KV_E_TIMEOUT && r->rules.effect == EFFECT_NONE && !r->counted)
        return "no answer in time";
    if (status == KV_E_TOO_LARGE && last && r->row.raw_size > last->value_max_bytes)
        return arena_printf(&r->arena, "the value has %u bytes; %s accepts at most %u (kvd --value-max)",
                            r->row.raw_size, client_node_name(last), last->value_max_bytes);
    if (status == KV_E_UNAVAILABLE && r->unavailable_why)
        return r->unavailable_why;
    if (status == KV_E_UNSUPPORTED)
        return r->unsupported;
    if (status == KV_E_OVERLOADED && last && !r->counted && !r->refusal.asked &&
        blob_bytes(r->row.payload).len >= TRANSFER_LARGE_BYTES)
        return arena_printf(&r->arena,
                            "%s is busy with other large writes; try again later, or with a longer timeout",
                            client_node_name(last));
    if (status == KV_E_NOT_PERMITTED)
        return not_let_in(c, r);
    if (status != KV_E_INVALID || r->refusal.status != KV_E_INVALID)
        return NULL;
    if (members && members < replicas && (r->r > members || r->w > members))
        return arena_printf(&r->arena, "R or W is above the number of members, %u", members);
    if (replicas && (r->r > replicas || r->w > replicas))
        return arena_printf(&r->arena, "R or W is above the replication factor, %u", replicas);
    if (client_is_write(r))
        return arena_printf(&r->arena,
                            "%s refused the write, whose timestamp is too far ahead of the nodes' clocks",
                            client_node_name(last));
    return NULL;
}

void client_result_end(struct client *c, uint64_t now_us, struct client_request *r, int status)
{
    const char *text = why(c, r, status);
    r->done.outcome.status = status;
    r->done.outcome.message = text ? text : sentence(c, r, status);
    r->done.cause.tls = tls_failure(c, r, status);
    r->kind->finish(c, now_us, r);
}
