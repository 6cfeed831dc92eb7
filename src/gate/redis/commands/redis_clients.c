/* What a Redis client may know about other clients, and CLIENT KILL. */
#include "gate/redis/redis.h"
#include "gate/word.h"

#define QUOTED_MAX 64u

bool client_is_visible(const struct redis_conn *conn, const struct redis_conn *other)
{
    return !other->closed && (!conn->who.prefix[0] || session_same_user(conn, other));
}

bool client_may_redirect(const struct redis_conn *conn, const struct redis_conn *target)
{
    return client_is_visible(conn, target) && (session_is_admin(conn) || session_same_user(conn, target));
}

enum client_type { TYPE_ANY, TYPE_NORMAL, TYPE_PUBSUB, TYPE_REPLICATION };

/* A client must match all filters that are set. */
struct filter {
    const struct bytes *address, *local_address, *user;
    int64_t id, max_age_s; /* 0: not set */
    enum client_type type;
    bool skip_caller;
};

static bool refuse_word(struct command *c, const char *what, struct bytes word)
{
    command_error(c, "ERR %s '%.*s'", what, (int)(word.len < QUOTED_MAX ? word.len : QUOTED_MAX),
                  (const char *)word.data);
    return false;
}

static bool parse_type(struct command *c, struct bytes word, enum client_type *out)
{
    if (word_is(word, "normal"))
        *out = TYPE_NORMAL;
    else if (word_is(word, "pubsub"))
        *out = TYPE_PUBSUB;
    else if (word_is(word, "master") || word_is(word, "replica") || word_is(word, "slave"))
        *out = TYPE_REPLICATION;
    else
        return refuse_word(c, "Unknown client type", word);
    return true;
}

static bool parse_positive(struct command *c, struct bytes word, const char *what, int64_t *out)
{
    if (word_integer(word, out) && *out > 0)
        return true;
    command_error(c, "ERR %s should be greater than 0", what);
    return false;
}

/* Includes a removed user or a certificate's holder, as long as one of its connections is open. */
static bool user_exists(const struct redis_conn *conn, struct bytes name)
{
    if (conn->who.prefix[0] || bytes_eq(name, bytes_str("default")) ||
        (conn->gate->users && users_find(conn->gate->users, name)))
        return true;
    list_each (it, &conn->redis->conns)
        if (name.len && bytes_eq(name, bytes_str(container_of(it, struct redis_conn, link)->who.name)))
            return true;
    return false;
}

/* Parses the filter that begins at word `i`. False after an answer. */
static bool parse_filter(struct command *c, uint32_t i, struct filter *f)
{
    if (i + 1 == c->argc) {
        command_syntax(c);
        return false;
    }
    struct bytes name = c->argv[i];
    const struct bytes *value = &c->argv[i + 1];
    if (word_is(name, "id"))
        return parse_positive(c, *value, "client-id", &f->id);
    if (word_is(name, "maxage"))
        return parse_positive(c, *value, "maxage", &f->max_age_s);
    if (word_is(name, "type"))
        return parse_type(c, *value, &f->type);
    if (word_is(name, "addr")) {
        f->address = value;
    } else if (word_is(name, "laddr")) {
        f->local_address = value;
    } else if (word_is(name, "user")) {
        f->user = value;
        return user_exists(c->conn, *value) || refuse_word(c, "No such user", *value);
    } else if (word_is(name, "skipme") && (word_is(*value, "yes") || word_is(*value, "no"))) {
        f->skip_caller = word_is(*value, "yes");
    } else {
        command_syntax(c);
        return false;
    }
    return true;
}

static bool has_local_address(const struct redis_conn *conn, struct bytes address)
{
    struct sockaddr_storage local;
    int len = sizeof local;
    if (uv_tcp_getsockname(&conn->stream.tcp, (struct sockaddr *)&local, &len) != 0)
        return false;
    struct audit_address own = audit_address((struct sockaddr *)&local);
    return bytes_eq(address, bytes_str(own.text));
}

static bool matches(const struct filter *f, const struct redis_conn *conn)
{
    enum client_type type = conn->subscribed_count ? TYPE_PUBSUB : TYPE_NORMAL;
    uint64_t age_s = (uv_now(conn->gate->loop) - conn->begun_ms) / 1000;
    return (!f->id || (uint64_t)f->id == conn->id) && (f->type == TYPE_ANY || f->type == type) &&
           age_s >= (uint64_t)f->max_age_s &&
           (!f->user || bytes_eq(*f->user, bytes_str(conn->who.name[0] ? conn->who.name : "default"))) &&
           (!f->address || bytes_eq(*f->address, bytes_str(conn->session.address.text))) &&
           (!f->local_address || has_local_address(conn, *f->local_address));
}

static int64_t kill_matching(struct redis_conn *caller, const struct filter *f)
{
    int64_t killed = 0;
    list_each (it, &caller->redis->conns) {
        struct redis_conn *conn = container_of(it, struct redis_conn, link);
        if ((conn == caller && f->skip_caller) || !client_is_visible(caller, conn) || !matches(f, conn))
            continue;
        killed++;
        session_audit(conn, AUDIT_ACCESS_ENDED,
                      audit_details("reason=client_kill by=%llu", (unsigned long long)caller->id));
        if (conn == caller)
            conn->closing = true; /* after the reply */
        else
            session_kill(conn);
    }
    return killed;
}

void run_client_kill(struct command *c)
{
    bool by_address = c->argc == 3; /* the old form, CLIENT KILL HOST:PORT */
    struct filter f = {.address = by_address ? &c->argv[2] : NULL, .skip_caller = !by_address};
    if (c->argc < 3) {
        command_error(c, "ERR wrong number of arguments for 'client|kill' command");
        return;
    }
    if (!command_require_admin(c, "client|kill"))
        return;
    for (uint32_t i = 2; !by_address && i < c->argc; i += 2)
        if (!parse_filter(c, i, &f))
            return;
    int64_t killed = kill_matching(c->conn, &f);
    if (!by_address)
        command_integer(c, killed);
    else if (killed)
        command_ok(c);
    else
        command_error(c, "ERR No such client");
}
