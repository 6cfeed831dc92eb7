#include "cmd/kvcli/import/plan.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/hash.h"
#include "app/exit.h"
#include "kv_error.h"

#define CLUSTER_SLOTS    16384
#define NODE_FIELDS      8 /* In a line of CLUSTER NODES, before the slots. */
#define DATABASES_PROBED 65536u

static struct source_reply call_select(struct source *s, uint32_t database)
{
    char command[32];
    (void)snprintf(command, sizeof command, "SELECT %u", database);
    return source_call(s, command);
}

/* A connection starts in database 0, so a user who may not run SELECT can still import that database. */
void source_select(struct source *s, uint32_t database)
{
    if (database == 0)
        return;
    struct source_reply reply = call_select(s, database);
    if (reply.type != RESP_STATUS)
        source_reject(s, "SELECT", &reply);
}

/* Returns the string that `head` announces, null-terminated in `to`. */
static char *read_text(struct source *s, const struct source_reply *head, struct buf *to)
{
    buf_clear(to);
    source_read_string(s, head, to);
    if (!source_is_ok(s))
        return NULL;
    to->data[to->len] = '\0';
    return (char *)to->data;
}

static uint64_t count_keys(struct source *s)
{
    struct source_reply reply = source_call(s, "DBSIZE");
    if (reply.type != RESP_INTEGER)
        source_reject(s, "DBSIZE", &reply);
    return (uint64_t)reply.number;
}

/* ---- the kind of server ---- */

struct server_kind {
    bool cluster, replica;
};

/* Every user may run HELLO. Servers before Redis 6 lack it, but they also lack the ACLs that could deny INFO. */
static struct server_kind identify(struct source *s)
{
    struct buf text = {0};
    struct server_kind kind = {0};
    struct source_reply head = source_call(s, "HELLO 2");
    for (int64_t i = 0; head.type == RESP_ARRAY && i < head.number && source_is_ok(s); i++) {
        bool is_mode = bytes_eq(buf_bytes(&text), bytes_str("mode"));
        bool is_role = bytes_eq(buf_bytes(&text), bytes_str("role"));
        struct source_reply field = source_read(s);
        buf_clear(&text);
        if (field.type == RESP_STRING)
            source_read_string(s, &field, &text);
        else
            source_skip(s, &field);
        kind.cluster |= is_mode && bytes_eq(buf_bytes(&text), bytes_str("cluster"));
        kind.replica |= is_role && !bytes_eq(buf_bytes(&text), bytes_str("master"));
    }
    if (head.type == RESP_ERROR && (head = source_call(s, "INFO")).type == RESP_STRING) {
        const char *info = read_text(s, &head, &text);
        kind.cluster = info && strstr(info, "cluster_enabled:1");
        kind.replica = info && strstr(info, "role:slave");
    }
    buf_deinit(&text);
    return kind;
}

/* By default, a replica answers from whatever data it has, even if it has never reached its master. */
static void require_synced(struct source *s)
{
    struct buf text = {0};
    struct source_reply head = source_call(s, "INFO replication");
    if (head.type == RESP_ERROR)
        source_fail(s, EXIT_REFUSED,
                    "the server is a replica, and INFO cannot confirm that it is in sync; import from its "
                    "master, or give the user +info");
    const char *info = read_text(s, &head, &text);
    if (info && strstr(info, "master_link_status:down"))
        source_fail(s, EXIT_UNAVAILABLE,
                    "the server is a replica that is not in sync (master_link_status:down); wait for it, or "
                    "import from its master");
    buf_deinit(&text);
}

/* ---- Redis Cluster ---- */

/* The field has the form IP:PORT@BUS_PORT[,HOSTNAME]. A certificate is more likely to name the host name than the IP. */
static struct source_address parse_address(char *field, const struct source_address *asked)
{
    struct source_address address = *asked;
    char *endpoint = strsep(&field, ",");
    const char *hostname = strsep(&field, ",");
    endpoint[strcspn(endpoint, "@")] = '\0';
    char *colon = strrchr(endpoint, ':');
    if (colon) {
        *colon = '\0';
        address.port = (uint16_t)strtoul(colon + 1, NULL, 10);
    }
    const char *host = hostname && *hostname ? hostname : endpoint;
    if (*host)
        (void)snprintf(address.host, sizeof address.host, "%s", host);
    return address;
}

static long count_slots(const char *ranges)
{
    long count = 0;
    for (char *end;; ranges = end) {
        long first = strtol(ranges, &end, 10);
        if (end == ranges || first < 0 || first >= CLUSTER_SLOTS)
            return count;
        long last = *end == '-' ? strtol(end + 1, &end, 10) : first;
        count += last >= first && last < CLUSTER_SLOTS ? last - first + 1 : 0;
    }
}

const char *import_plan_add_masters(struct import_plan *plan, char *nodes, const struct source_address *asked)
{
    long slots = 0;
    for (char *line; (line = strsep(&nodes, "\n"));) {
        char *fields[NODE_FIELDS];
        for (size_t i = 0; i < NODE_FIELDS; i++)
            fields[i] = strsep(&line, " ");
        if (!line || !strstr(fields[2], "master"))
            continue;
        if (strchr(line, '['))
            return "the Redis Cluster is migrating slots; import when that has finished";
        struct keyspace keyspace = {.address = parse_address(fields[1], asked)};
        if (strstr(fields[2], "myself")) /* A node may not know the address under which it is reachable. */
            keyspace.address = *asked;
        if (buf_append(&plan->keyspaces, bytes_of(&keyspace, sizeof keyspace)) != KV_OK)
            return "out of memory";
        slots += count_slots(line);
        plan->slot_digest += hash64_seeded(bytes_str(line), hash64(bytes_str(fields[0])));
    }
    return slots == CLUSTER_SLOTS
               ? NULL
               : "some slots of the Redis Cluster have no master; repair the cluster first";
}

static void list_masters(struct source *s, struct import_plan *out)
{
    struct buf text = {0};
    struct source_reply head = source_call(s, "CLUSTER NODES");
    if (head.type != RESP_STRING)
        source_reject(s, "CLUSTER NODES", &head);
    char *nodes = read_text(s, &head, &text);
    const char *problem = nodes ? import_plan_add_masters(out, nodes, &s->address) : NULL;
    if (problem)
        source_fail(s, EXIT_UNAVAILABLE, "%s", problem);
    buf_deinit(&text);
}

void import_plan_verify(struct source *s, const struct import_plan *plan)
{
    struct import_plan now = {0};
    if (identify(s).replica)
        require_synced(s);
    if (plan->slot_digest == 0)
        return;
    list_masters(s, &now);
    if (now.slot_digest != plan->slot_digest)
        source_fail(s, EXIT_UNAVAILABLE, "the slots of the Redis Cluster have moved during the import");
    buf_deinit(&now.keyspaces);
}

/* Only the two nodes of a migration report it, so every master is asked. */
static void survey_cluster(struct source *s, const struct redis_url *url, struct import_plan *out)
{
    if (url->database > 0)
        source_fail(s, EXIT_USAGE, "a Redis Cluster has only database 0");
    list_masters(s, out);
    const struct keyspace *masters = (const struct keyspace *)(const void *)out->keyspaces.data;
    for (size_t i = 0; i < out->keyspaces.len / sizeof *masters; i++) {
        struct source master;
        source_connect(&master, url, masters[i].address, s->timeout_ms, s->failure);
        import_plan_verify(&master, out);
        out->keys += count_keys(&master);
        source_disconnect(&master);
    }
}

/* ---- a single server ---- */

static void add_selected_database(struct source *s, uint32_t database, struct import_plan *out)
{
    struct keyspace keyspace = {s->address, database};
    uint64_t keys = count_keys(s);
    out->keys += keys;
    if (keys && buf_append(&out->keyspaces, bytes_of(&keyspace, sizeof keyspace)) != KV_OK)
        source_fail(s, EXIT_REFUSED, "out of memory");
}

/* INFO would list the databases in one reply, but ACLs and hosted services often deny it. */
static void add_all_databases(struct source *s, struct import_plan *out)
{
    for (uint32_t next = 1; source_is_ok(s); next++) {
        add_selected_database(s, next - 1, out);
        struct source_reply reply = call_select(s, next);
        if (reply.error == SOURCE_OUT_OF_RANGE)
            return;
        if (reply.type != RESP_STATUS || next == DATABASES_PROBED)
            source_fail(s, EXIT_REFUSED,
                        "cannot list the databases; name one in the URL, as in /0. SELECT %u returned: %s",
                        next, reply.text);
    }
}

/* A gateway of the destination would have every key overwritten with an older copy of itself. */
static void refuse_gateway(struct source *s)
{
    struct source_reply reply = source_call(s, "GUREUM.CONSISTENCY");
    if (reply.type != RESP_ERROR)
        source_fail(s, EXIT_USAGE,
                    "this is a Gureum gateway, not Redis; to copy between clusters, use kvcli backup and "
                    "kvcli restore");
}

void import_plan_make(struct source *s, const struct redis_url *url, struct import_plan *out)
{
    *out = (struct import_plan){0};
    refuse_gateway(s);
    struct server_kind kind = identify(s);
    if (kind.replica && !kind.cluster)
        require_synced(s);
    if (kind.cluster) {
        survey_cluster(s, url, out);
    } else if (url->database == URL_ALL_DATABASES) {
        add_all_databases(s, out);
    } else {
        source_select(s, (uint32_t)url->database);
        add_selected_database(s, (uint32_t)url->database, out);
    }
}
