#include "gate/redis/pubsub/publish.h"

#include "gate/redis/pubsub/pubsub.h"
#include "gate/redis/pubsub/relay.h"
#include "gate/redis/redis.h"
#include "gate/watch/watch_budget.h"
#include "kv_keys.h"

#define NO_MEMORY "the gateway has reached its --memory limit; the message was not published"

/* Precedes each message in a step's outbox, because the commands of one round can come from several connections. */
struct publisher {
    struct redis_conn *conn;
};

static struct channel_message message_of(const struct command *c)
{
    return (struct channel_message){(c->info->variant & VAR_SHARD) ? CHANNEL_SHARD : CHANNEL_PLAIN,
                                    c->argv[1], c->argv[2]};
}

static void deny(struct command *c, const char *reason, const char *error)
{
    session_audit(c->conn, AUDIT_DENIED, audit_details("command=%s reason=%s", c->info->name, reason));
    command_error(c, "%s", error);
}

/* A released transaction is not refused for lack of room, because some of its writes may have been applied. */
bool publish_allowed(struct command *c)
{
    struct channel_message m = message_of(c);
    const struct identity *who = &c->conn->who;
    bool limited = gate_asks_who(c->gate);
    if (m.channel.len > CHANNEL_MAX_BYTES)
        command_unsupported(c, PUBSUB_NAME_TOO_LONG);
    else if (m.payload.len > MESSAGE_MAX_MIB << 20)
        command_unsupported(c, "a message is limited to %u MiB, and this one has %zu bytes", MESSAGE_MAX_MIB,
                            m.payload.len);
    else if (m.kind == CHANNEL_PLAIN && channel_is_reserved(m.channel))
        command_error(
            c,
            "NOPERM the channel '%.*s' is reserved for the gateway's own notifications; choose another name",
            (int)(m.channel.len < 64 ? m.channel.len : 64), (const char *)m.channel.data);
    else if (limited && who->role < IDENTITY_WRITER)
        deny(c, "role", "NOPERM this user has no permissions to publish");
    else if (limited && !identity_may(who, true, m.channel))
        deny(c, "prefix", PUBSUB_OUTSIDE_PREFIX);
    else if (!c->gate->kv)
        command_error(c, "CLOSING the gateway is stopping");
    else if (kv_certificate_rejected(c->gate->kv))
        command_error(c, "NOPERM not_permitted: " WATCH_REVOKED);
    else if (!relay_may_publish(c->conn->redis->pubsub->relay, m.channel))
        deny(c, "gateway_certificate",
             "NOPERM not_permitted: the gateway's certificate does not allow it to publish on this channel");
    else if (!c->conn->members && !pacer_has_room(&c->conn->redis->pubsub->pacer, &m))
        command_overloaded(c, "too many messages are waiting for the links to other gateways; the message "
                              "was not published, so try again later");
    else
        return true;
    return false;
}

static void publish_now(struct redis_conn *conn, const struct channel_message *m)
{
    struct pubsub *p = conn->redis->pubsub;
    p->published++;
    pacer_send(&p->pacer, m, conn->closed ? NULL : &conn->pace);
    pubsub_deliver(p, m);
}

/* ---- released transactions ---- */

static bool hold(struct redis_conn *conn, const struct channel_message *m)
{
    struct held_messages *held = &conn->held_messages;
    size_t before = held->messages.len;
    if (conn->closed)
        return true;
    if (channel_message_put(&held->messages, m) == KV_OK &&
        charge_set(&held->charge, conn, held->messages.len))
        return true;
    held->messages.len = before;
    return false;
}

void held_messages_clear(struct held_messages *held)
{
    charge_clear(&held->charge);
    buf_deinit(&held->messages);
    held->write_failed = false;
}

void publish_member_ended(const struct command *c)
{
    struct held_messages *held = &c->conn->held_messages;
    held->write_failed |= c->failed && c->info && command_has(c, CMD_WRITE);
    if (c->conn->members > 1)
        return;
    struct bytes rest = buf_bytes(&held->messages);
    for (struct channel_message m; !held->write_failed && channel_message_take(&rest, &m);)
        publish_now(c->conn, &m);
    held_messages_clear(held);
}

/* ---- steps ---- */

/* A rollback of the step also withdraws the messages. */
static bool add_to_outbox(struct command *c, const struct channel_message *m)
{
    struct buf *outbox = &cell_step(c->cell)->outbox;
    struct publisher publisher = {c->conn};
    size_t before = outbox->len;
    if (buf_append(outbox, bytes_of(&publisher, sizeof publisher)) == KV_OK &&
        channel_message_put(outbox, m) == KV_OK)
        return true;
    outbox->len = before;
    return false;
}

void publish_committed(const struct step_state *step)
{
    struct bytes rest = buf_bytes(&step->outbox), header;
    struct publisher publisher;
    struct channel_message m;
    while (bytes_take(&rest, sizeof publisher, &header) == KV_OK && channel_message_take(&rest, &m)) {
        memcpy(&publisher, header.data, sizeof publisher);
        if (!publisher.conn->members)
            publish_now(publisher.conn, &m);
        else if (!hold(publisher.conn, &m))
            redis_disconnect(publisher.conn, "the messages of a transaction exceed --memory");
    }
}

void run_publish(struct command *c)
{
    struct redis_conn *conn = c->conn;
    struct channel_message m = message_of(c);
    uint64_t receivers = pubsub_count(conn->redis->pubsub, &m);
    if (conn->members && conn->held_messages.write_failed) {
        command_error(c,
                      "FAILED a write of this transaction has failed, so none of its messages was published");
        return;
    }
    if (!c->cell && !conn->members) {
        publish_now(conn, &m);
        command_integer(c, (int64_t)receivers);
    } else if (c->cell ? add_to_outbox(c, &m) : hold(conn, &m)) {
        command_integer(c, (int64_t)receivers);
    } else {
        command_overloaded(c, NO_MEMORY);
    }
}
