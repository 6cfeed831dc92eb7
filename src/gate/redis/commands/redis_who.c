/* AUTH, and what each user may do. Errors begin as Redis's do. */
#include <string.h>

#include "gate/redis/glob.h"
#include "gate/redis/lua/eval.h"
#include "gate/redis/redis.h"
#include "gate/redis/commands/transfer.h"
#include "gate/word.h"

/* ---- sessions ---- */

static bool is_anonymous(const struct redis_conn *conn)
{
    return gate_asks_who(conn->gate) && conn->who.role == IDENTITY_NONE;
}

static void update_anonymous_list(struct redis_conn *conn)
{
    struct list *link = &conn->session.anonymous_link;
    if (conn->closed || !is_anonymous(conn))
        list_remove(link);
    else if (!list_linked(link))
        list_push_back(&conn->redis->anonymous.all, link);
}

void session_accepted(struct redis_conn *conn)
{
    struct sockaddr_storage peer;
    int len = sizeof peer;
    bool known = uv_tcp_getpeername(&conn->stream.tcp, (struct sockaddr *)&peer, &len) == 0;
    conn->session.address = audit_address(known ? (struct sockaddr *)&peer : NULL);
    update_anonymous_list(conn);
}

void session_reset(struct redis_conn *conn)
{
    conn->who = conn->stream.tls ? *tls_peer(conn->stream.tls) : (struct identity){0};
    conn->session.credential = 0;
}

static void audit_as(const struct redis_conn *conn, enum audit_event event, struct bytes user,
                     const char *details)
{
    struct audit_details all = audit_details("id=%llu %s", (unsigned long long)conn->id, details);
    audit_write(&conn->gate->access.audit, event, user, conn->session.address.text, all.text);
}

void session_audit(const struct redis_conn *conn, enum audit_event event, struct audit_details details)
{
    bool claimed = !conn->who.name[0] && conn->stream.tls;
    audit_as(conn, event, bytes_str(claimed ? tls_claimed_name(conn->stream.tls) : conn->who.name),
             details.text);
}

bool session_is_admin(const struct redis_conn *conn)
{
    return !gate_asks_who(conn->gate) || conn->who.role >= IDENTITY_ADMIN;
}

/* A user and a certificate may share a name without being the same client. */
bool session_same_user(const struct redis_conn *a, const struct redis_conn *b)
{
    return a->session.credential == b->session.credential && a->who.role == b->who.role &&
           strcmp(a->who.name, b->who.name) == 0 && strcmp(a->who.prefix, b->who.prefix) == 0;
}

void session_kill(struct redis_conn *conn)
{
    conn->closed = conn->deaf = true;
    /* redis_touch moves the input buffer, into which the words of a running command point. */
    if (!conn->turning)
        redis_touch(conn);
}

static const char *why_invalid(const struct redis_conn *conn)
{
    uint64_t credential = conn->session.credential;
    if (conn->stream.tls && tls_peer_is_revoked(conn->stream.tls))
        return tls_peer_revocation_word(conn->stream.tls);
    return credential && !users_still_valid(conn->gate->users, conn->who.name, credential) ? "user_changed"
                                                                                           : NULL;
}

void redis_close_invalid_sessions(struct redis *redis)
{
    list_each (it, &redis->conns) {
        struct redis_conn *conn = container_of(it, struct redis_conn, link);
        const char *reason = conn->closed ? NULL : why_invalid(conn);
        if (!reason)
            continue;
        session_audit(conn, AUDIT_ACCESS_ENDED, audit_details("reason=%s", reason));
        session_kill(conn);
    }
}

static void set_pool_bytes(struct redis_conn *conn, size_t bytes)
{
    struct anonymous_pool *pool = &conn->redis->anonymous;
    struct redis_session *s = &conn->session;
    pool->bytes += bytes - s->pool_bytes;
    s->pool_bytes = bytes;
    if (!bytes)
        list_remove(&s->pool_link);
    else if (!list_linked(&s->pool_link))
        list_push_back(&pool->conns, &s->pool_link);
}

/* The oldest connection has to go, because the newest may be a client whose login is on its way. */
size_t session_charge(struct redis_conn *conn, size_t bytes)
{
    struct anonymous_pool *pool = &conn->redis->anonymous;
    bool anonymous = is_anonymous(conn);
    update_anonymous_list(conn);
    set_pool_bytes(conn, anonymous && bytes > ANONYMOUS_FREE_BYTES ? bytes : 0);
    while (pool->bytes > ANONYMOUS_POOL_BYTES) {
        struct redis_conn *oldest = container_of(pool->conns.next, struct redis_conn, session.pool_link);
        set_pool_bytes(oldest, 0);
        session_audit(
            oldest, AUDIT_UNAUTHENTICATED,
            audit_details("text=\"closed, because connections without a login hold too much memory\""));
        session_kill(oldest);
    }
    return anonymous ? 0 : bytes;
}

struct redis_conn *session_displace(struct redis *redis)
{
    for (struct list *it; (it = list_pop_front(&redis->anonymous.all));) {
        struct redis_conn *conn = container_of(it, struct redis_conn, session.anonymous_link);
        if (!is_anonymous(conn)) /* It has logged in during this turn of the loop. */
            continue;
        session_audit(conn, AUDIT_UNAUTHENTICATED, audit_details("text=\"%s\"", AUDIT_DISPLACED));
        return conn;
    }
    return NULL;
}

/* ---- AUTH ---- */

struct login {
    void (*then)(struct command *c);
};

static void on_checked(const struct login_result *r, void *arg)
{
    struct command *c = arg;
    const struct login *l = c->state;
    if (r->is_unavailable) {
        command_error(c, "UNAVAILABLE %s", r->why);
        return;
    }
    if (!r->user) {
        struct audit_details why = audit_details("text=\"%s\"", r->why);
        audit_as(c->conn, AUDIT_LOGIN_FAILED, r->name, why.text);
        command_error(c, "WRONGPASS %s", r->why);
        return;
    }
    c->conn->who = r->user->who;
    c->conn->session.credential = r->user->credential;
    l->then(c);
}

void command_login(struct command *c, struct bytes name, struct bytes password,
                   void (*then)(struct command *c))
{
    struct login *l = command_state(c, sizeof *l);
    if (!l)
        return;
    l->then = then;
    if (c->gate->users)
        access_login(c->gate, c->conn->session.address.host, name, password, on_checked, c);
    else if (!c->gate->keys && bytes_eq(name, bytes_str("default")))
        then(c); /* as in Redis: its own user needs no password there */
    else
        on_checked(&(struct login_result){.name = name,
                                          .why = "invalid username-password pair or user is disabled."},
                   c);
}

void run_auth(struct command *c)
{
    if (c->argc > 3)
        command_syntax(c);
    else if (c->argc == 2 && !gate_asks_who(c->gate))
        command_error(
            c, "ERR AUTH <password> called without any password configured for the default user. Are you "
               "sure your configuration is correct?");
    else
        command_login(c, c->argc == 3 ? c->argv[1] : bytes_str("default"), c->argv[c->argc - 1], command_ok);
}

/* ---- rights ---- */

/* A command on all keys is for those who may see all, or asks for some of theirs. */
static bool stays_inside(const struct command *c, const struct identity *who)
{
    struct bytes pattern = {NULL, 0};
    if (command_has(c, CMD_MATCH_WORD))
        pattern = c->argv[1];
    for (uint32_t i = 2; command_has(c, CMD_MATCH_OPTION) && i + 1 < c->argc; i += 2)
        if (word_is(c->argv[i], "match"))
            pattern = c->argv[i + 1];
    return database_is_inside(c->database, bytes_of(pattern.data, glob_prefix(pattern)),
                              bytes_str(who->prefix));
}

bool command_may_count(const struct command *c)
{
    const struct identity *who = &c->conn->who;
    return !gate_asks_who(c->gate) || (who->role != IDENTITY_NONE && !who->prefix[0]);
}

static bool may_use_keys(const struct command *c, const struct identity *who, bool writes)
{
    const struct command_info *info = c->info;
    const struct bytes *declared;
    /* A script occupies its keys even if it runs no command. */
    for (uint32_t i = 0, count = script_keys(c, &declared); i < count; i++)
        if (!database_is_inside(c->database, declared[i], bytes_str(who->prefix)))
            return false;
    if ((info->flags & CMD_DB_WORD) &&
        !database_is_inside(transfer_database(c), database_name_of(c->argv[1]), bytes_str(who->prefix)))
        return false;
    uint32_t end = command_key_end(c);
    for (uint32_t i = command_first_key(c); i < end; i = command_next_key(c, i))
        if (!identity_may(who, writes, c->argv[i]))
            return false;
    if (command_has(c, CMD_ALL_DATABASES))
        return command_may_count(c);
    return info->first || info->access != ACCESS_ALL || (info->flags & CMD_CONNECTION) ||
           stays_inside(c, who);
}

static void deny_command(struct command *c, const char *name)
{
    session_audit(c->conn, AUDIT_DENIED, audit_details("command=%s reason=role", name));
    command_error(c, "NOPERM this user has no permissions to run the '%s' command", name);
}

bool command_require_admin(struct command *c, const char *name)
{
    if (!session_is_admin(c->conn)) {
        deny_command(c, name);
        return false;
    }
    session_audit(c->conn, AUDIT_ADMIN, audit_details("command=%s", name));
    return true;
}

bool session_is_operator(const struct redis_conn *conn)
{
    return session_is_admin(conn) && !conn->who.prefix[0];
}

bool command_require_operator(struct command *c, const char *name)
{
    if (session_is_operator(c->conn))
        return command_require_admin(c, name);
    deny_command(c, name);
    return false;
}

static bool is_open_to_all(const struct command *c)
{
    return !gate_asks_who(c->gate) || command_has(c, CMD_NO_AUTH);
}

bool command_authenticated(struct command *c)
{
    if (c->conn->who.role != IDENTITY_NONE || is_open_to_all(c))
        return true;
    session_audit(c->conn, AUDIT_UNAUTHENTICATED, audit_details("command=%s", c->info->name));
    command_error(c, "NOAUTH Authentication required.");
    return false;
}

bool command_allowed(struct command *c)
{
    const struct identity *who = &c->conn->who;
    bool writes = command_has(c, CMD_WRITE);
    if (command_has(c, CMD_PUBLISH))
        return publish_allowed(c);
    if (is_open_to_all(c))
        return true;
    if (who->role < (writes ? IDENTITY_WRITER : IDENTITY_READER)) {
        deny_command(c, c->info->name);
    } else if (!may_use_keys(c, who, writes)) {
        session_audit(c->conn, AUDIT_DENIED, audit_details("command=%s reason=prefix", c->info->name));
        command_error(c, "NOPERM this user has no permissions to access one of the keys used as arguments");
    } else {
        return true;
    }
    return false;
}
