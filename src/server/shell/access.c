/* What a certificate lets its owner do, looked at wherever a message comes in: also where a client coordinates its
 * requests itself and asks each replica. */
#include <stdio.h>

#include "kv_error.h"
#include "net/tls/revocation.h"
#include "server/shell/shell.h"

/* A node under its own name, or a client. */
static bool is_who_it_says(const struct identity *who, const struct message *m)
{
    const char *name = m->type == MSG_HELLO ? m->hello.name : m->welcome.name;
    bool is_node = m->type == MSG_WELCOME || m->hello.member_id || *name;
    return !is_node || (who->role == IDENTITY_MEMBER && strcmp(who->name, name) == 0);
}

/* A resolver acts on the keys that a lock names, so the client must be allowed to write them too. */
static bool may_name_keys(const struct identity *who, const struct msg_request *q)
{
    struct bytes record = blob_bytes(q->update.what == UPDATE_COMMIT ? q->row.payload : NULL);
    struct lock_secondary secondary;
    while (lock_secondary_take(&record, &secondary))
        if (!identity_may(who, true, secondary.key))
            return false;
    return !q->lock.primary.len || identity_may(who, true, q->lock.primary);
}

static bool may_request(const struct identity *who, const struct message *m)
{
    const struct msg_request *q = &m->request;
    bool reads = q->op == OP_GET || (q->op == OP_UPDATE && q->update.what == UPDATE_READ);
    return identity_may(who, !reads, q->key) && may_name_keys(who, q);
}

/* The access list has password hashes, so only servers may read it. */
static bool may_take_step(const struct identity *who, enum access_step step)
{
    size_t len = strlen(who->name), suffix_len = strlen(INVITATION_SUFFIX);
    switch (step) {
    case ACCESS_SURVEY: return who->role >= IDENTITY_READER;
    case ACCESS_SYNC:
    case ACCESS_FETCH: return identity_is_server(who);
    case ACCESS_REQUEST:
        return len > suffix_len && strcmp(who->name + len - suffix_len, INVITATION_SUFFIX) == 0;
    case ACCESS_COLLECT:
    case ACCESS_GRANT: return who->role == IDENTITY_ADMIN && who->names_host;
    }
    return false;
}

static bool may(const struct identity *who, const struct conn *c, const struct message *m)
{
    switch (m->type) {
    case MSG_HELLO:
    case MSG_WELCOME: return is_who_it_says(who, m);
    case MSG_REQUEST: return may_request(who, m);
    case MSG_READ: return identity_may(who, false, m->read.key);
    case MSG_WRITE: return identity_may(who, true, m->write.key);
    case MSG_SCAN: return identity_may(who, false, m->scan.prefix);
    case MSG_FOLLOW: return m->follow.step != FOLLOW_BEGIN || identity_may(who, false, m->follow.prefix);
    case MSG_STATUS_GET:
        return m->status_get.gateway.len ? identity_is_server(who) : who->role >= IDENTITY_READER;
    case MSG_ACCESS: return may_take_step(who, m->access.step);
    case MSG_CHANGE:
    case MSG_REPAIR:
    case MSG_FAULT: return who->role >= IDENTITY_ADMIN;
    default: return c->member || who->role >= IDENTITY_READER;
    }
}

/* In the form that the question has an answer in. */
static void answer(struct conn *c, const struct message *m, uint64_t cluster, const char *text)
{
    struct message a = {.type = MSG_REFUSED,
                        .id = m->id,
                        .cluster = cluster,
                        .refused = {.status = KV_E_NOT_PERMITTED, .text = text}};
    if (m->type == MSG_REQUEST) {
        a.type = MSG_RESPONSE;
        a.response = (struct msg_response){.status = KV_E_NOT_PERMITTED};
    } else if (m->type == MSG_READ) {
        a.type = MSG_READ_REPLY;
        a.read_reply = (struct msg_read_reply){.status = KV_E_NOT_PERMITTED};
    } else if (m->type == MSG_WRITE) {
        a.type = MSG_WRITE_ACK;
        a.write_ack = (struct msg_write_ack){.status = KV_E_NOT_PERMITTED};
    } else if (m->type == MSG_FOLLOW) {
        a.type = MSG_FOLLOWED;
        a.followed = (struct msg_followed){.status = KV_E_NOT_PERMITTED, .follower = m->follow.follower};
    } else if (m->type == MSG_SCAN) {
        a.type = MSG_SCAN_PAGE;
        a.scan_page = (struct msg_scan_page){.status = KV_E_NOT_PERMITTED};
    }
    conn_send(c, &a);
    if (a.type == MSG_REFUSED)
        conn_close_when_flushed(c);
}

/* The members give a revoked node no access list, so it would admit clients that have lost their access since. Its operator can still
 * ask it with the node's own certificate. */
static bool turns_client_away(struct shell *s, struct conn *c, const struct identity *who)
{
    static const char TEXT[] = "this node's certificate is revoked, so it serves no client";
    if (who->role == IDENTITY_MEMBER || !tls_own_is_rejected(s->options.keys))
        return false;
    shell_complain_about(s, c, "not_let_in", KV_E_UNAVAILABLE, TEXT);
    conn_send(c, &(struct message){.type = MSG_REFUSED,
                                   .cluster = node_cluster_hash(s->node),
                                   .refused = {.status = KV_E_NO_NODE, .text = TEXT}});
    conn_close_when_flushed(c);
    return true;
}

bool access_allows(struct shell *s, struct conn *c, const struct message *m)
{
    char text[480];
    const struct identity *who = c->stream.tls ? tls_peer(c->stream.tls) : NULL;
    if (who && turns_client_away(s, c, who))
        return false;
    if (!who || (c->member && m->type != MSG_HELLO && m->type != MSG_WELCOME) || may(who, c, m))
        return true;
    snprintf(text, sizeof text, "the certificate of %s (role %s%s%s) does not permit this %s message",
             who->name, identity_role_word(who->role), *who->prefix ? ", key prefix " : "", who->prefix,
             message_name(m->type));
    shell_complain_about(s, c, "not_permitted", KV_E_NOT_PERMITTED, text);
    answer(c, m, node_cluster_hash(s->node), text);
    return false;
}
