#include "gate/redis/refusal.h"

#include <stdio.h>
#include <strings.h>

#include "gate/redis/redis.h"

#define QUOTED_MAX_BYTES 128u /* of a client's arguments, in an error */

/* The commands of Redis that the gateway lacks. In `names`, every name stands between spaces, and a final
 * star matches any suffix. */
static const struct {
    const char *reason, *names;
} MISSING[] = {
    {"functions are not supported; send the code as a script with EVAL", " fcall fcall_ro function "},
    {"databases cannot be swapped atomically. Use MOVE for single keys", " swapdb "},
    {"HyperLogLogs support only PFADD, PFCOUNT and PFMERGE", " pf* "},
    {"geospatial indexes are not supported. Use a hash for coordinates", " geo* "},
    {"Redis's serialisation format is not supported. Use kvcli dump or kvcli backup to export data",
     " dump restore restore-asking migrate "},
    {"a write is on disk when it is acknowledged; WAIT returns the number of other replicas", " waitaof "},
    {"this command is newer than Redis " REDIS_VERSION "; use a transaction or a script",
     " hgetdel hgetex hsetex msetex digest xackdel xdelex "},
    {"Redis administration commands are not supported. Manage the cluster with kvcli and gureum",
     " save bgsave bgrewriteaof lastsave replicaof slaveof failover psync sync replconf role shutdown debug "
     "module acl lolwut "},
};

/* Subcommands that Redis has, and that the gateway lacks or supports only without their options. */
static const char MISSING_SUBCOMMANDS[] =
    " client|help client|kill client|list client|no-evict client|no-touch client|pause client|reply "
    "client|unblock client|unpause command|getkeysandflags command|help command|list "
    "memory|doctor memory|help memory|malloc-stats memory|purge memory|stats slowlog|help "
    "latency|doctor latency|graph latency|help latency|histogram latency|history latency|reset "
    "object|freq object|help object|idletime object|refcount script|debug script|help script|kill "
    "cluster|addslots cluster|addslotsrange cluster|bumpepoch cluster|count-failure-reports "
    "cluster|countkeysinslot cluster|delslots cluster|delslotsrange cluster|failover cluster|flushslots "
    "cluster|forget cluster|getkeysinslot cluster|help cluster|links cluster|meet cluster|replicate "
    "cluster|reset cluster|saveconfig cluster|set-config-epoch cluster|setslot pubsub|help ";

struct reply_error refusal_of_status(int status)
{
    switch (status) {
    case KV_E_UNAVAILABLE:
    case KV_E_AGAIN:
    case KV_E_BUSY:
    case KV_E_NO_NODE: return (struct reply_error){.text = "UNAVAILABLE "};
    case KV_E_TIMEOUT: return (struct reply_error){.text = "TIMEOUT "};
    case KV_E_OVERLOADED:
    case KV_E_NO_MEMORY:
    case KV_E_FULL: return (struct reply_error){REFUSAL_OVERLOADED, ""};
    case KV_E_TOO_LARGE:
    case KV_E_UNSUPPORTED:
    case KV_E_INVALID: return (struct reply_error){REFUSAL_UNSUPPORTED, ""};
    case KV_E_WRONG_TYPE: return (struct reply_error){.text = "WRONGTYPE "};
    case KV_E_NOT_PERMITTED: return (struct reply_error){.text = "NOPERM "};
    case KV_E_CLOSED: return (struct reply_error){.text = "CLOSING "};
    default: return (struct reply_error){.text = "FAILED "};
    }
}

static bool is_listed(const char *names, struct bytes name)
{
    for (const char *at = names + 1; *at; at += strcspn(at, " ") + 1) {
        size_t len = strcspn(at, " ");
        bool is_prefix = at[len - 1] == '*';
        len -= is_prefix;
        if ((is_prefix ? name.len >= len : name.len == len) &&
            strncasecmp(at, (const char *)name.data, len) == 0)
            return true;
    }
    return false;
}

static int quoted_len(struct bytes argument, size_t room)
{
    return (int)(argument.len < room ? argument.len : room);
}

static const char *quote_arguments(struct command *c)
{
    buf_clear(&c->scratch);
    for (uint32_t i = 1; i < c->argc && c->scratch.len < QUOTED_MAX_BYTES; i++)
        (void)buf_printf(&c->scratch, "'%.*s' ", quoted_len(c->argv[i], QUOTED_MAX_BYTES - c->scratch.len),
                         (const char *)c->argv[i].data);
    return c->scratch.len ? (const char *)c->scratch.data : "";
}

void refuse_command(struct command *c)
{
    int len = quoted_len(c->argv[0], QUOTED_MAX_BYTES);
    const char *name = (const char *)c->argv[0].data;
    for (size_t i = 0; i < sizeof MISSING / sizeof *MISSING; i++) {
        if (is_listed(MISSING[i].names, c->argv[0])) {
            command_unsupported(c, "%.*s: %s", len, name, MISSING[i].reason);
            return;
        }
    }
    errors_record_unknown(c);
    command_error(c, "ERR unknown command '%.*s', with args beginning with: %s", len, name,
                  quote_arguments(c));
}

void refuse_subcommand(struct command *c, const char *supported)
{
    char full_name[2 * QUOTED_MAX_BYTES];
    int len = quoted_len(c->argv[1], QUOTED_MAX_BYTES);
    const char *name = (const char *)c->argv[1].data;
    (void)snprintf(full_name, sizeof full_name, "%s|%.*s", c->info->name, len, name);
    if (is_listed(MISSING_SUBCOMMANDS, bytes_str(full_name))) {
        command_unsupported(c, "'%s' is not supported, or not with these arguments. Supported: %s.",
                            full_name, supported);
        return;
    }
    errors_record_unknown(c);
    command_error(c, "ERR unknown subcommand or wrong number of arguments for '%.*s'. Supported: %s.", len,
                  name, supported);
}

void refuse_large_value(struct command *c)
{
    command_unsupported(c, "string exceeds maximum allowed size: a value is limited to %u MiB",
                        (unsigned)(KV_VALUE_MAX_BYTES >> 20));
}
