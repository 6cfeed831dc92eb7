#include "gate/redis/cluster/sentinel.h"

#include <stdio.h>

#include "gate/redis/pubsub/pubsub.h"
#include "gate/redis/redis.h"
#include "gate/word.h"

#define EVENT_MAX_BYTES (GATE_SERVICE_MAX_BYTES + 2u * (PEER_HOST_MAX + 32u))
#define QUOTED_MAX      64u /* The part of a client's word that an error repeats. */

/* ---- Events ---- */

/* Some clients ask a sentinel again only after their connection has closed. An isolated gateway would otherwise keep them, and
 * fail all their requests. A stranded gateway has no better gateway to announce, so it keeps only the subscribers of application
 * channels, which need no quorum. */
static void release_clients(struct redis *redis, bool stranded)
{
    list_each_safe (it, &redis->conns) {
        struct redis_conn *conn = container_of(it, struct redis_conn, link);
        if (stranded ? !subscribes_to_application(conn)
                     : !conn->subscribed_count && conn->mode == MODE_STANDALONE) {
            conn->closing = true;
            redis_touch(conn);
        }
    }
}

/* redis-py tries the next address after no other error, and some clients only when the connection closes. */
bool sentinel_refuses(struct command *c)
{
    if (!peers_stranded(c->gate->peers))
        return false;
    c->conn->closing = true;
    command_error(c, "LOADING " STRANDED_TEXT "; ask another gateway");
    return true;
}

/* +sdown is published whatever the reason for the switch, because it is the only event on which node-redis acts. */
static void report_switch(struct sentinel *s)
{
    const struct peers *peers = s->redis->gate->peers;
    const struct peer *old = &s->master, *next = peers_master(peers);
    const char *service = s->redis->gate->o->sentinel_name;
    char text[EVENT_MAX_BYTES];
    if (strcmp(old->id, next->id) == 0)
        return;
    (void)snprintf(text, sizeof text, "master %s %s %u", service, old->host, old->redis_port);
    pubsub_announce(s->redis, "+sdown", text);
    (void)snprintf(text, sizeof text, "%s %s %u %s %u", service, old->host, old->redis_port, next->host,
                   next->redis_port);
    pubsub_announce(s->redis, "+switch-master", text);
    if (old->self && peers_self(peers)->state == PEER_ISOLATED)
        release_clients(s->redis, false);
    s->master = *next;
}

static void on_changed(struct peers_observer *o)
{
    struct sentinel *s = container_of(o, struct sentinel, observer);
    bool stranded = peers_stranded(s->redis->gate->peers);
    report_switch(s);
    if (stranded && !s->stranded)
        release_clients(s->redis, true);
    s->stranded = stranded;
    if (s->joined || !peers_joined(s->redis->gate->peers))
        return;
    s->joined = true;
    list_each_safe (it, &s->redis->conns)
        redis_advance(container_of(it, struct redis_conn, link));
}

void sentinel_start(struct sentinel *s, struct redis *redis)
{
    struct peers *peers = redis->gate->peers;
    *s = (struct sentinel){
        .observer = {.changed = on_changed}, .redis = redis, .master = *peers_master(peers)};
    peers_observe(peers, &s->observer);
}

/* ---- Replies ---- */

/* A client learns only of ports of the kind that it uses already. It may be unable to reach or to use the other kind. */
static uint16_t fellow_port(const struct redis_conn *conn, const struct peer *peer)
{
    return conn->mode == MODE_SENTINEL ? peer->sentinel_port : peer->redis_port;
}

static bool is_fellow(const struct redis_conn *conn, const struct peer *peer)
{
    return !peer->self && peer->substitute && peer->state <= PEER_ISOLATED && fellow_port(conn, peer);
}

static uint32_t count_fellows(const struct redis_conn *conn)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < peers_count(conn->gate->peers); i++)
        count += is_fellow(conn, peers_at(conn->gate->peers, i));
    return count;
}

void sentinel_write_info(const struct redis_conn *conn, struct buf *out)
{
    const struct gate *g = conn->gate;
    const struct peer *master = peers_master(g->peers);
    (void)buf_printf(out,
                     "# Sentinel\r\nsentinel_masters:1\r\nsentinel_tilt:0\r\n"
                     "master0:name=%s,status=%s,address=%s:%u,slaves=0,sentinels=%u\r\n",
                     g->o->sentinel_name, peers_stranded(g->peers) ? "sdown" : "ok", master->host,
                     master->redis_port, count_fellows(conn) + 1);
}

/* Sentinel sends numbers as strings, also in RESP3. */
static void reply_decimal(struct reply *r, uint64_t number)
{
    char text[sizeof "18446744073709551615"];
    (void)snprintf(text, sizeof text, "%llu", (unsigned long long)number);
    reply_text(r, text);
}

static void text_field(struct reply *r, const char *name, const char *value)
{
    reply_text(r, name);
    reply_text(r, value);
}

static void number_field(struct reply *r, const char *name, uint64_t value)
{
    reply_text(r, name);
    reply_decimal(r, value);
}

/* Begins a map with the fields that masters and sentinels share. The caller adds `more_fields` further ones. */
static void begin_instance(struct reply *r, const struct redis_conn *conn, const struct peer *peer,
                           uint16_t port, const char *name, const char *flags, uint32_t more_fields)
{
    const uint32_t common_fields = 6;
    reply_map(r, common_fields + more_fields);
    text_field(r, "name", name);
    text_field(r, "ip", peer->host);
    number_field(r, "port", port);
    text_field(r, "runid", peer->id);
    text_field(r, "flags", flags);
    number_field(r, "down-after-milliseconds", peers_timeout_ms(conn->gate->peers));
}

static void reply_master(struct reply *r, const struct redis_conn *conn)
{
    const struct peer *master = peers_master(conn->gate->peers);
    begin_instance(r, conn, master, master->redis_port, conn->gate->o->sentinel_name, "master", 7);
    text_field(r, "role-reported", "master");
    number_field(r, "config-epoch", peers_master_epoch(conn->gate->peers));
    number_field(r, "num-slaves", 0);
    number_field(r, "num-other-sentinels", count_fellows(conn));
    number_field(r, "quorum", 1);
    number_field(r, "failover-timeout", 0);
    number_field(r, "parallel-syncs", 0);
}

static void reply_masters(struct reply *r, const struct redis_conn *conn)
{
    reply_array(r, 1);
    reply_master(r, conn);
}

static void reply_master_address(struct reply *r, const struct redis_conn *conn)
{
    reply_array(r, 2);
    reply_text(r, peers_master(conn->gate->peers)->host);
    reply_decimal(r, peers_master(conn->gate->peers)->redis_port);
}

static void reply_sentinels(struct reply *r, const struct redis_conn *conn)
{
    reply_array(r, count_fellows(conn));
    for (uint32_t i = 0; i < peers_count(conn->gate->peers); i++) {
        const struct peer *peer = peers_at(conn->gate->peers, i);
        if (is_fellow(conn, peer))
            begin_instance(r, conn, peer, fellow_port(conn, peer), peer->id, "sentinel", 0);
    }
}

static void reply_replicas(struct reply *r, const struct redis_conn *conn)
{
    (void)conn;
    reply_array(r, 0);
}

static void reply_id(struct reply *r, const struct redis_conn *conn)
{
    reply_text(r, peers_self(conn->gate->peers)->id);
}

static void reply_quorum(struct reply *r, const struct redis_conn *conn)
{
    char text[sizeof "OK 4294967295 usable Sentinels. A failover needs no quorum"];
    if (peers_stranded(conn->gate->peers)) {
        reply_error(r, "NOQUORUM " STRANDED_TEXT);
        return;
    }
    (void)snprintf(text, sizeof text, "OK %u usable Sentinels. A failover needs no quorum",
                   count_fellows(conn) + 1);
    reply_simple(r, text);
}

static void reply_help(struct reply *r, const struct redis_conn *conn);

static const struct subcommand {
    const char *name;
    bool takes_service;
    void (*reply)(struct reply *r, const struct redis_conn *conn);
    const char *help;
} SUBCOMMANDS[] = {
    {"get-master-addr-by-name", true, reply_master_address,
     "GET-MASTER-ADDR-BY-NAME <service>: the host and port of the gateway that clients should use"},
    {"master", true, reply_master, "MASTER <service>: details of that gateway"},
    {"masters", false, reply_masters, "MASTERS: a list that contains those details"},
    {"get-primary-addr-by-name", true, reply_master_address,
     "GET-PRIMARY-ADDR-BY-NAME <service>: the same as GET-MASTER-ADDR-BY-NAME"},
    {"primary", true, reply_master, "PRIMARY <service>: the same as MASTER"},
    {"primaries", false, reply_masters, "PRIMARIES: the same as MASTERS"},
    {"sentinels", true, reply_sentinels, "SENTINELS <service>: the other gateways that are reachable"},
    {"replicas", true, reply_replicas,
     "REPLICAS <service>: an empty list, because every gateway accepts writes"},
    {"slaves", true, reply_replicas, "SLAVES <service>: the same as REPLICAS"},
    {"ckquorum", true, reply_quorum, "CKQUORUM <service>: the number of gateways that are reachable"},
    {"myid", false, reply_id, "MYID: the id of this gateway"},
    {"help", false, reply_help, "HELP: this text"},
};

#define SUBCOMMAND_COUNT (sizeof SUBCOMMANDS / sizeof *SUBCOMMANDS)

static void reply_help(struct reply *r, const struct redis_conn *conn)
{
    (void)conn;
    reply_array(r, SUBCOMMAND_COUNT);
    for (size_t i = 0; i < SUBCOMMAND_COUNT; i++)
        reply_simple(r, SUBCOMMANDS[i].help);
}

/* ---- Commands ---- */

static const struct subcommand *find_subcommand(struct bytes name)
{
    for (size_t i = 0; i < SUBCOMMAND_COUNT; i++)
        if (word_is(name, SUBCOMMANDS[i].name))
            return &SUBCOMMANDS[i];
    return NULL;
}

static bool directs_clients(const struct subcommand *sub)
{
    return sub->reply != reply_quorum && sub->reply != reply_id && sub->reply != reply_help;
}

static int quoted_length(struct bytes word)
{
    return (int)(word.len < QUOTED_MAX ? word.len : QUOTED_MAX);
}

void run_sentinel(struct command *c)
{
    const struct subcommand *sub = find_subcommand(c->argv[1]);
    if (c->conn->mode == MODE_CLUSTER) {
        command_error(c, "ERR SENTINEL is not available in Cluster mode; use the gateway's --redis port");
    } else if (word_is(c->argv[1], "failover")) {
        command_unsupported(
            c, "the master changes only when its gateway fails or stops; send that gateway SIGTERM");
    } else if (!sub) {
        errors_record_unknown(c);
        command_error(c, "ERR unknown subcommand '%.*s'. Try SENTINEL HELP.", quoted_length(c->argv[1]),
                      c->argv[1].data);
    } else if (c->argc != 2u + sub->takes_service) {
        command_error(c, "ERR wrong number of arguments for 'sentinel|%s' command", sub->name);
    } else if (directs_clients(sub) && sentinel_refuses(c)) {
        return;
    } else if (!sub->takes_service || bytes_eq(c->argv[2], bytes_str(c->gate->o->sentinel_name))) {
        sub->reply(command_reply(c), c->conn);
        command_done(c);
    } else if (sub->reply == reply_master_address) { /* Clients expect a null here, and an error elsewhere. */
        reply_null_array(command_reply(c));
        command_done(c);
    } else {
        command_error(c,
                      "ERR No such master with that name: '%.*s'. The service is called '%s'; see kvgate "
                      "--sentinel-name",
                      quoted_length(c->argv[2]), c->argv[2].data, c->gate->o->sentinel_name);
    }
}

void run_role(struct command *c)
{
    struct reply *r = command_reply(c);
    if (c->conn->mode == MODE_SENTINEL) {
        reply_array(r, 2);
        reply_text(r, "sentinel");
        reply_array(r, 1);
        reply_text(r, c->gate->o->sentinel_name);
    } else {
        reply_array(r, 3);
        reply_text(r, "master");
        reply_integer(r, 0); /* The replication offset. */
        reply_array(r, 0);
    }
    command_done(c);
}
