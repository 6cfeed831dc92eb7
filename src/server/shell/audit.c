/* The node's audit log. An administrative request is logged when it arrives; the core logs what comes of it. */
#include "server/shell/shell.h"

static const char *user_of(const struct conn *c)
{
    return c->stream.tls ? tls_claimed_name(c->stream.tls) : "";
}

static const char *change_action(const struct msg_change *m)
{
    if (m->plan)
        return NULL;
    switch (m->change.kind) {
    case RING_JOIN: return "node_join";
    case RING_LEAVE: return "node_leave";
    case RING_REMOVE: return "node_remove";
    case RING_WEIGHT: return "node_weight";
    case RING_ZONE: return "node_zone";
    default: return "ring_change";
    }
}

/* NULL: the message changes nothing, or is not administrative. */
static const char *action_of(const struct message *m)
{
    switch (m->type) {
    case MSG_CHANGE: return change_action(&m->change);
    case MSG_REPAIR: return "repair";
    case MSG_FAULT: return m->fault.kind == FAULT_LIST ? NULL : "fault";
    default: return NULL;
    }
}

void audit_message(struct shell *s, const struct conn *c, const struct message *m)
{
    char host[HOST_MAX_BYTES + 1];
    const char *action = action_of(m);
    if (!action || !c->accepted || c->member)
        return;
    log_rated(&s->options.log, &s->admin_rate, shell_now_us(), LOG_INFO,
              "event=admin_action host=%s user=\"%s\" action=%s target=\"%s\"", tcp_remote_host(c, host),
              user_of(c), action, m->type == MSG_CHANGE ? m->change.change.name : "");
}

void audit_revoked(struct shell *s, const struct conn *c)
{
    char host[HOST_MAX_BYTES + 1];
    log_rated(&s->options.log, &s->revoked_rate, shell_now_us(), LOG_INFO,
              "event=access_ended host=%s user=\"%s\" reason=%s", tcp_remote_host(c, host), user_of(c),
              tls_peer_revocation_word(c->stream.tls));
}
