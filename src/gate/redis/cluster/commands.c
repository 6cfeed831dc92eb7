/* CLUSTER and its subcommands. Every gateway is described as a master without replicas. */
#include "gate/redis/cluster/cluster.h"
#include "gate/redis/redis.h"
#include "gate/redis/refusal.h"
#include "gate/redis/cluster/sentinel.h"
#include "gate/word.h"

#define SUPPORTED "INFO, KEYSLOT, MYID, MYSHARDID, NODES, REPLICAS, SHARDS, SLAVES, SLOTS"

static const struct cluster *cluster_of(const struct command *c)
{
    return c->conn->redis->cluster;
}

/* Returns the number of ranges of one gateway, or of all gateways for SLOT_NO_OWNER. */
static size_t count_ranges(const struct cluster *cluster, uint32_t owner)
{
    size_t count = 0;
    for (struct slot_range range = {0}; slot_map_next(&cluster->map, &range);)
        count += owner == SLOT_NO_OWNER || range.owner == owner;
    return count;
}

static void finish_text(struct command *c, bool complete)
{
    if (!complete) {
        command_overloaded(c, "out of memory");
        return;
    }
    reply_verbatim(command_reply(c), buf_bytes(&c->scratch));
    command_done(c);
}

static void cluster_slots(struct command *c)
{
    const struct cluster *cluster = cluster_of(c);
    if (sentinel_refuses(c))
        return;
    struct reply *reply = command_reply(c);
    reply_array(reply, count_ranges(cluster, SLOT_NO_OWNER));
    for (struct slot_range range = {0}; slot_map_next(&cluster->map, &range);) {
        const struct peer *owner = &cluster->gateways[range.owner];
        reply_array(reply, 3);
        reply_integer(reply, range.first);
        reply_integer(reply, range.end - 1);
        reply_array(reply, 4);
        reply_text(reply, owner->host);
        reply_integer(reply, owner->cluster_port);
        reply_text(reply, owner->id);
        reply_map(reply, 0); /* Alternative addresses. */
    }
    command_done(c);
}

static void reply_text_field(struct reply *reply, const char *name, const char *value)
{
    reply_text(reply, name);
    reply_text(reply, value);
}

/* A gateway with TLS accepts it on the same port. */
static void reply_shard_node(struct reply *reply, const struct peer *peer, bool tls)
{
    reply_map(reply, tls ? 8 : 7);
    reply_text_field(reply, "id", peer->id);
    reply_text(reply, "port");
    reply_integer(reply, peer->cluster_port);
    if (tls) {
        reply_text(reply, "tls-port");
        reply_integer(reply, peer->cluster_port);
    }
    reply_text_field(reply, "ip", peer->host);
    reply_text_field(reply, "endpoint", peer->host);
    reply_text_field(reply, "role", "master");
    reply_text(reply, "replication-offset");
    reply_integer(reply, 0);
    reply_text_field(reply, "health", "online");
}

static void cluster_shards(struct command *c)
{
    const struct cluster *cluster = cluster_of(c);
    if (sentinel_refuses(c))
        return;
    struct reply *reply = command_reply(c);
    reply_array(reply, cluster->gateway_count);
    for (uint32_t i = 0; i < cluster->gateway_count; i++) {
        reply_map(reply, 2);
        reply_text(reply, "slots");
        reply_array(reply, 2 * count_ranges(cluster, i));
        for (struct slot_range range = {0}; slot_map_next(&cluster->map, &range);) {
            if (range.owner != i)
                continue;
            reply_integer(reply, range.first);
            reply_integer(reply, range.end - 1);
        }
        reply_text(reply, "nodes");
        reply_array(reply, 1);
        reply_shard_node(reply, &cluster->gateways[i], c->gate->keys != NULL);
    }
    command_done(c);
}

/* Tools expect distinct configuration epochs, so a gateway's position stands in for one. The port after the @ is that of
 * Redis's cluster bus, whose counterpart is the port that the links between gateways use. */
static void cluster_nodes(struct command *c)
{
    const struct cluster *cluster = cluster_of(c);
    struct buf *text = &c->scratch;
    bool ok = true;
    if (sentinel_refuses(c))
        return;
    for (uint32_t i = 0; ok && i < cluster->gateway_count; i++) {
        const struct peer *peer = &cluster->gateways[i];
        ok = buf_printf(text, "%s %s:%u@%u %smaster - 0 %llu %u connected", peer->id, peer->host,
                        peer->cluster_port, peer->redis_port, peer->self ? "myself," : "",
                        (unsigned long long)gate_wall_ms(), i + 1) == KV_OK;
        for (struct slot_range range = {0}; ok && slot_map_next(&cluster->map, &range);)
            ok = range.owner != i || buf_printf(text, " %u-%u", range.first, range.end - 1) == KV_OK;
        ok = ok && buf_printf(text, "\n") == KV_OK;
    }
    finish_text(c, ok);
}

static void cluster_info(struct command *c)
{
    const struct cluster *cluster = cluster_of(c);
    uint32_t owners = 0, failed = peers_stranded(c->gate->peers) ? SLOT_COUNT : 0;
    for (uint32_t i = 0; i < cluster->gateway_count; i++)
        owners += slot_map_count(&cluster->map, i) > 0;
    int rc = buf_printf(&c->scratch,
                        "cluster_state:%s\r\ncluster_slots_assigned:%u\r\ncluster_slots_ok:%u\r\n"
                        "cluster_slots_pfail:0\r\ncluster_slots_fail:%u\r\ncluster_known_nodes:%u\r\n"
                        "cluster_size:%u\r\ncluster_current_epoch:%u\r\ncluster_my_epoch:%u\r\n",
                        failed ? "fail" : "ok", SLOT_COUNT, SLOT_COUNT - failed, failed,
                        cluster->gateway_count, owners, cluster->gateway_count, cluster->self + 1);
    finish_text(c, rc == KV_OK);
}

static void cluster_myid(struct command *c)
{
    const struct cluster *cluster = cluster_of(c);
    reply_text(command_reply(c), cluster->gateways[cluster->self].id);
    command_done(c);
}

static void cluster_keyslot(struct command *c)
{
    command_integer(c, slot_of(c->argv[2]));
}

static void cluster_replicas(struct command *c)
{
    const struct cluster *cluster = cluster_of(c);
    struct bytes id = c->argv[2];
    for (uint32_t i = 0; i < cluster->gateway_count; i++) {
        if (bytes_eq(id, bytes_str(cluster->gateways[i].id))) {
            reply_array(command_reply(c), 0);
            command_done(c);
            return;
        }
    }
    command_error(c, "ERR Unknown node %.*s", (int)(id.len < PEER_ID_DIGITS ? id.len : PEER_ID_DIGITS),
                  (const char *)id.data);
}

static const struct {
    const char *name;
    uint32_t argc;
    void (*run)(struct command *c);
} SUBCOMMANDS[] = {
    {"info", 2, cluster_info},      {"keyslot", 3, cluster_keyslot}, {"myid", 2, cluster_myid},
    {"myshardid", 2, cluster_myid}, {"nodes", 2, cluster_nodes},     {"replicas", 3, cluster_replicas},
    {"shards", 2, cluster_shards},  {"slaves", 3, cluster_replicas}, {"slots", 2, cluster_slots},
};

/* Returns false after an answer. */
static bool require_cluster_mode(struct command *c)
{
    uint16_t port = peers_self(c->gate->peers)->cluster_port;
    if (c->conn->mode == MODE_CLUSTER)
        return true;
    if (port)
        command_unsupported(c, "%s: this port has cluster support disabled; connect to port %u",
                            c->info->name, port);
    else
        command_unsupported(c, "%s: this port has cluster support disabled; see kvgate --redis-cluster",
                            c->info->name);
    return false;
}

void run_cluster(struct command *c)
{
    if (!require_cluster_mode(c))
        return;
    for (size_t i = 0; i < sizeof SUBCOMMANDS / sizeof *SUBCOMMANDS; i++) {
        if (word_is(c->argv[1], SUBCOMMANDS[i].name) && c->argc == SUBCOMMANDS[i].argc) {
            SUBCOMMANDS[i].run(c);
            return;
        }
    }
    refuse_subcommand(c, SUPPORTED);
}

/* There are no replicas to read from and no slots in migration, so these commands change nothing. */
void run_cluster_flag(struct command *c)
{
    if (c->conn->mode == MODE_CLUSTER)
        command_ok(c);
    else /* redis-cli 8 sends READONLY before --bigkeys, and continues only after this exact error. */
        command_error(c, "ERR This instance has cluster support disabled");
}
