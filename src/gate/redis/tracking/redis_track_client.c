/* The subcommands of CLIENT that configure tracking: TRACKING, TRACKINGINFO, GETREDIR and CACHING. */
#include "model/collection/database.h"
#include "gate/redis/tracking/redis_track.h"
#include "gate/watch/watch_budget.h"
#include "gate/word.h"

#define PREFIXES_MAX 4096u

static const struct reply_error NO_ERROR = {0}, NO_MEMORY = {REFUSAL_OVERLOADED, "out of memory"},
                                TOO_MANY = {REFUSAL_OVERLOADED, "a client can track at most 4096 prefixes"};

static struct redis_conn *conn_by_id(const struct redis *redis, int64_t id)
{
    list_each (it, &redis->conns) {
        struct redis_conn *conn = container_of(it, struct redis_conn, link);
        if (conn->id == (uint64_t)id && !conn->closed)
            return conn;
    }
    return NULL;
}

/* Whether a key that begins with `prefix` can be inside `permitted`, which may name a database. */
static bool can_overlap(struct bytes prefix, struct bytes permitted)
{
    if (database_of(permitted) == 0 && bytes_starts_with(permitted, bytes_str("@")))
        return true;
    permitted = database_name_of(permitted);
    return bytes_starts_with(prefix, permitted) || bytes_starts_with(permitted, prefix);
}

/* Returns the error reply, or NULL. */
static struct reply_error add_prefix(const struct redis_conn *conn, struct broadcast *b, struct bytes prefix)
{
    if (!can_overlap(prefix, bytes_str(conn->who.prefix)) ||
        !can_overlap(prefix, watch_permitted_prefix(conn->gate)))
        return (struct reply_error){
            .text =
                "NOPERM not_permitted: a PREFIX is outside the key prefix of this user or of the gateway's "
                "certificate"};
    size_t counted = b->bytes;
    int rc = broadcast_add(b, prefix);
    watch_charge(conn->gate, &counted, b->bytes);
    if (rc == KV_E_TOO_LARGE)
        return (struct reply_error){REFUSAL_UNSUPPORTED, "a PREFIX is limited to 4096 bytes"};
    if (b->count > PREFIXES_MAX)
        return TOO_MANY;
    return rc != KV_OK || watch_memory_exceeded(conn->gate) ? NO_MEMORY : NO_ERROR;
}

/* Adds all prefixes of a command that `parse` has accepted, or none. No prefix means all keys. */
static struct reply_error add_prefixes(const struct command *c, struct broadcast *b)
{
    struct reply_error why = NO_ERROR;
    uint32_t before = b->count, given = 0;
    for (uint32_t i = 3; i < c->argc && !why.text; i++) {
        if (word_is(c->argv[i], "redirect")) {
            i++;
        } else if (word_is(c->argv[i], "prefix")) {
            why = add_prefix(c->conn, b, c->argv[++i]);
            given++;
        }
    }
    if (given == 0)
        why = add_prefix(c->conn, b, bytes_str(""));
    size_t counted = b->bytes;
    if (why.text)
        broadcast_truncate(b, before);
    watch_charge(c->gate, &counted, b->bytes);
    return why;
}

static struct reply_error parse(const struct command *c, struct track *t)
{
    int64_t id;
    bool prefixed = false;
    if (c->argc > 2 * PREFIXES_MAX + 8)
        return TOO_MANY;
    for (uint32_t i = 3; i < c->argc; i++) {
        bool more = i + 1 < c->argc;
        if (word_is(c->argv[i], "redirect") && more) {
            if (t->redirect)
                return (struct reply_error){.text =
                                                "ERR A client can only redirect to a single other client"};
            if (!word_integer(c->argv[++i], &id))
                return (struct reply_error){.text = "ERR value is not an integer or out of range"};
            if (!(t->to = conn_by_id(c->conn->redis, id)) || !client_may_redirect(c->conn, t->to))
                return (struct reply_error){.text = "ERR The client ID you want redirect to does not exist"};
            t->redirect = (uint64_t)id;
        } else if (word_is(c->argv[i], "prefix") && more) {
            prefixed = true;
            i++;
        } else if (word_is(c->argv[i], "bcast")) {
            t->all = true;
        } else if (word_is(c->argv[i], "optin") && t->opt != TRACK_OUT) {
            t->opt = TRACK_IN;
        } else if (word_is(c->argv[i], "optout") && t->opt != TRACK_IN) {
            t->opt = TRACK_OUT;
        } else if (word_is(c->argv[i], "noloop")) {
            t->own = t->own ? t->own : own_make();
            if (!t->own)
                return NO_MEMORY;
        } else {
            return (struct reply_error){.text = "ERR syntax error"};
        }
    }
    if (prefixed && !t->all)
        return (struct reply_error){.text = "ERR PREFIX option requires BCAST mode to be enabled"};
    if (t->all && t->opt != TRACK_ALL)
        return (struct reply_error){.text = "ERR OPTIN and OPTOUT are not compatible with BCAST"};
    if (!t->redirect && !c->conn->resp3)
        return (struct reply_error){
            REFUSAL_UNSUPPORTED, "this connection uses RESP2, which has no push messages. Send HELLO 3, or "
                                 "REDIRECT to a "
                                 "connection that has subscribed to " TRACK_CHANNEL};
    return NO_ERROR;
}

/* As in Redis, a second BCAST adds its prefixes to the earlier ones. */
static void turn_on(struct command *c)
{
    struct redis_conn *conn = c->conn;
    struct track t = {.on = true, .target = conn->track.target, .session = conn->track.session + 1};
    struct reply_error why = parse(c, &t);
    bool extends = t.all && conn->track.all;
    if (!why.text && t.all) {
        t.broadcast =
            extends ? conn->track.broadcast : broadcast_create(&conn->redis->track.broadcasts, conn);
        why = t.broadcast ? add_prefixes(c, t.broadcast) : NO_MEMORY;
    }
    if (why.text) {
        track_free_prefixes(c->gate, extends ? NULL : t.broadcast);
        own_free(t.own);
        command_refuse(c, why.refusal, "%s", why.text);
        return;
    }
    if (extends && t.redirect == conn->track.redirect && !t.own == !conn->track.own) {
        own_free(t.own);
    } else {
        conn->track.broadcast = extends ? NULL : conn->track.broadcast;
        track_restart(conn, &t);
    }
    if (t.to)
        t.to->track.target = true;
    if (track_update_watch(conn->redis) == KV_OK) {
        if (t.all)
            expiry_scan_request(conn->redis);
        command_ok(c);
        return;
    }
    track_stop(conn);
    command_overloaded(c, "out of memory");
}

static void reply_tracking(struct command *c)
{
    const struct track *t = &c->conn->track;
    const char *flags[6];
    size_t count = 0;
    flags[count++] = t->on ? "on" : "off";
    if (t->all)
        flags[count++] = "bcast";
    if (t->opt != TRACK_ALL)
        flags[count++] = t->opt == TRACK_IN ? "optin" : "optout";
    if (t->span && t->opt != TRACK_ALL)
        flags[count++] = t->opt == TRACK_IN ? "caching-yes" : "caching-no";
    if (t->own)
        flags[count++] = "noloop";
    if (t->redirect && !t->to)
        flags[count++] = "broken_redirect";
    struct reply *reply = command_reply(c);
    reply_map(reply, 3);
    reply_text(reply, "flags");
    reply_set(reply, count);
    for (size_t i = 0; i < count; i++)
        reply_text(reply, flags[i]);
    reply_text(reply, "redirect");
    reply_integer(reply, track_redirect(c->conn));
    reply_text(reply, "prefixes");
    reply_array(reply, t->all ? t->broadcast->count : 0);
    if (t->all)
        list_each (it, &t->broadcast->prefixes)
            reply_bytes(reply, container_of(it, struct broadcast_prefix, link)->entry.prefix);
    command_done(c);
}

int64_t track_redirect(const struct redis_conn *conn)
{
    return conn->track.on ? (int64_t)conn->track.redirect : -1;
}

static void set_caching(struct command *c)
{
    struct track *t = &c->conn->track;
    bool yes = word_is(c->argv[2], "yes");
    if (!yes && !word_is(c->argv[2], "no")) {
        command_syntax(c);
    } else if (t->opt != (yes ? TRACK_IN : TRACK_OUT)) {
        command_error(c, "ERR CLIENT CACHING %s is only valid when tracking is enabled in %s mode.",
                      yes ? "YES" : "NO", yes ? "OPTIN" : "OPTOUT");
    } else {
        t->span = 1;
        command_ok(c);
    }
}

bool track_client(struct command *c)
{
    struct bytes word = c->argv[1];
    if (word_is(word, "tracking") && c->argc > 2 && word_is(c->argv[2], "on")) {
        turn_on(c);
    } else if (word_is(word, "tracking") && c->argc == 3 && word_is(c->argv[2], "off")) {
        track_stop(c->conn);
        (void)track_update_watch(c->conn->redis);
        command_ok(c);
    } else if (word_is(word, "tracking") && c->argc > 2) {
        command_syntax(c);
    } else if (word_is(word, "trackinginfo") && c->argc == 2) {
        reply_tracking(c);
    } else if (word_is(word, "getredir") && c->argc == 2) {
        command_integer(c, track_redirect(c->conn));
    } else if (word_is(word, "caching") && c->argc == 3) {
        set_caching(c);
    } else {
        return false;
    }
    return true;
}
