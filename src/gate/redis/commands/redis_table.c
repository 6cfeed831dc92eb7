/* The command table, and the checks that every command passes before it runs.
 *
 * To add a command:
 *  1. Write its handler. A command on a collection is a function in types/, which one of the run_type_ handlers applies.
 *     Any other command has a run_ function of its own, which is declared in redis.h.
 *  2. Add a row in alphabetical order; command_info.h explains the columns and the flags. Permissions follow from
 *     CMD_WRITE and the positions of the keys. A handler that does not work on cells (step.h) needs CMD_NO_STEP.
 *  3. Remove the name from refusal.c, and run `make manual`. Add cases to tests/gate/commands.txt, whose
 *     replies are compared with those of Redis.
 *
 * Other code tests a command's flags, and never its name or its handler. */
#include <stdlib.h>

#include "gate/redis/atomic/precheck.h"
#include "gate/redis/cluster/cluster.h"
#include "gate/redis/commands/crdt.h"
#include "gate/redis/inspect/command_stats.h"
#include "gate/redis/pubsub/pubsub.h"
#include "gate/redis/redis.h"
#include "gate/redis/refusal.h"
#include "gate/redis/cluster/sentinel.h"
#include "gate/redis/commands/subcommand.h"
#include "gate/redis/commands/transfer.h"
#include "gate/redis/types/multi_pop.h"
#include "gate/redis/types/stream_group.h"

#define PUBSUB   (CMD_PUBSUB | CMD_LOADING | CMD_STALE | CMD_FAST)
#define ANY      (CMD_LOADING | CMD_STALE | CMD_FAST)
#define QUICK    (CMD_WRITE | CMD_DENYOOM | CMD_FAST)
#define WRITE    (CMD_WRITE | CMD_DENYOOM)
#define READ     (CMD_READONLY | CMD_FAST)
#define NOSCRIPT (CMD_SHOW_NOSCRIPT | CMD_NOSCRIPT)
#define CONTROL  (CMD_NOSCRIPT | CMD_NO_STEP)

static const struct command_info TABLE[] = {
    {"append", "Appends to a value", GROUP_STRING, 3, 1, 1, 1, ACCESS_CHANGE, run_append,
     .flags = QUICK | CMD_NATIVE},
    {"asking", "Has no effect", GROUP_CLUSTER, 1, 0, 0, 0, ACCESS_NONE, run_cluster_flag,
     .flags = ANY | NOSCRIPT},
    {"auth", "Authenticates the connection", GROUP_CONNECTION, -2, 0, 0, 0, ACCESS_WALL, run_auth,
     .flags = ANY | CONTROL | CMD_NO_AUTH | CMD_SENTINEL | CMD_SECRET},
    {"bitcount", "Counts the bits that are set", GROUP_BITMAP, -2, 1, 1, 1, ACCESS_READ, run_bitcount,
     .flags = CMD_READONLY},
    {"bitfield", "Reads and writes numbers of a few bits", GROUP_BITMAP, -2, 1, 1, 1, ACCESS_CHANGE,
     run_bitfield, .flags = WRITE},
    {"bitfield_ro", "Reads numbers of a few bits", GROUP_BITMAP, -2, 1, 1, 1, ACCESS_READ, run_bitfield,
     .flags = READ},
    {"bitop", "Combines values bit by bit", GROUP_BITMAP, -4, 2, -1, 1, ACCESS_ALL, run_bitop,
     .flags = WRITE | CMD_SPLITS | CMD_STORES},
    {"bitpos", "Finds the first bit that is set, or not", GROUP_BITMAP, -3, 1, 1, 1, ACCESS_READ, run_bitpos,
     .flags = CMD_READONLY},
    {"blmove", "Moves an element to another list, or waits for one", GROUP_LIST, 6, 1, 2, 1, ACCESS_ALL,
     run_blocking_move, type_list_move, .flags = WRITE | CMD_BLOCKING | CMD_NOSCRIPT,
     .variant = VAR_MOVE | VAR_ENDS},
    {"blmpop", "Pops elements from the first list that exists, or waits for one", GROUP_LIST, -5, 3,
     KEYS_COUNTED, 1, ACCESS_ALL, run_multi_pop, type_multi_pop, .flags = CMD_WRITE | CMD_BLOCKING,
     .variant = VAR_POP},
    {"blpop", "Pops the first element, or waits for one", GROUP_LIST, -3, 1, -2, 1, ACCESS_ALL, run_blocking,
     type_blocking_pop, .flags = CMD_WRITE | CMD_BLOCKING | CMD_NOSCRIPT, .variant = VAR_LEFT | VAR_POP},
    {"brpop", "Pops the last element, or waits for one", GROUP_LIST, -3, 1, -2, 1, ACCESS_ALL, run_blocking,
     type_blocking_pop, .flags = CMD_WRITE | CMD_BLOCKING | CMD_NOSCRIPT, .variant = VAR_POP},
    {"brpoplpush", "Moves the last element to the front of a list, or waits for one", GROUP_LIST, 4, 1, 2, 1,
     ACCESS_ALL, run_blocking_move, type_list_move, .flags = WRITE | CMD_BLOCKING | CMD_NOSCRIPT,
     .variant = VAR_MOVE},
    {"bzmpop", "Pops members from the first sorted set that exists, or waits for one", GROUP_SORTED_SET, -5,
     3, KEYS_COUNTED, 1, ACCESS_ALL, run_multi_pop, type_multi_pop, .flags = CMD_WRITE | CMD_BLOCKING,
     .variant = VAR_POP},
    {"bzpopmax", "Pops the member with the highest score, or waits for one", GROUP_SORTED_SET, -3, 1, -2, 1,
     ACCESS_ALL, run_blocking, type_blocking_pop, .flags = CMD_WRITE | CMD_BLOCKING | CMD_NOSCRIPT,
     .variant = VAR_REVERSE | VAR_POP},
    {"bzpopmin", "Pops the member with the lowest score, or waits for one", GROUP_SORTED_SET, -3, 1, -2, 1,
     ACCESS_ALL, run_blocking, type_blocking_pop, .flags = CMD_WRITE | CMD_BLOCKING | CMD_NOSCRIPT,
     .variant = VAR_POP},
    {"client", "Names and lists connections", GROUP_CONNECTION, -2, 0, 0, 0, ACCESS_NONE, run_client,
     .flags = ANY | NOSCRIPT | CMD_KEEPS_CACHING | CMD_SENTINEL},
    {"cluster", "Describes the gateways and their hash slots", GROUP_CLUSTER, -2, 0, 0, 0, ACCESS_NONE,
     run_cluster, .flags = ANY | NOSCRIPT},
    {"command", "Lists the supported commands", GROUP_SERVER, -1, 0, 0, 0, ACCESS_NONE, run_commands,
     .flags = ANY | CMD_SENTINEL},
    {"config", "Returns the gateway's settings", GROUP_SERVER, -2, 0, 0, 0, ACCESS_NONE, run_config,
     .flags = ANY | NOSCRIPT | CMD_SECRET},
    {"copy", "Copies a value to another key", GROUP_GENERIC, -3, 1, 2, 1, ACCESS_ALL, run_copy,
     .flags = WRITE | CMD_DB_OPTION},
    {"dbsize", "Counts all keys, one by one", GROUP_SERVER, 1, 0, 0, 0, ACCESS_ALL, run_dbsize,
     .flags = CMD_READONLY | CMD_NO_STEP | CMD_LISTS_KEYS,
     .tips = "request_policy:all_shards response_policy:agg_sum"},
    {"decr", "Decrements an integer by 1", GROUP_STRING, 2, 1, 1, 1, ACCESS_CHANGE, run_incr,
     .flags = QUICK | CMD_NATIVE | CMD_MERGES, .variant = VAR_DECREMENT},
    {"decrby", "Decrements an integer", GROUP_STRING, 3, 1, 1, 1, ACCESS_CHANGE, run_incr,
     .flags = QUICK | CMD_NATIVE | CMD_MERGES, .variant = VAR_DECREMENT},
    {"del", "Deletes keys and returns their number", GROUP_GENERIC, -2, 1, -1, 1, ACCESS_ALL, run_del,
     .flags = CMD_WRITE | CMD_SPLITS | CMD_IDEMPOTENT | CMD_PRESENCE | CMD_DELETES | CMD_CHECKS_TYPE},
    {"delex", "Deletes a key if it has the given value", GROUP_STRING, -2, 1, 1, 1, ACCESS_CHANGE, run_delex,
     .flags = CMD_WRITE | CMD_FAST | CMD_CHECKS_TYPE},
    {"discard", "Discards a transaction", GROUP_TRANSACTIONS, 1, 0, 0, 0, ACCESS_NONE, run_discard,
     .flags = ANY | CONTROL | CMD_NO_QUEUE},
    {"echo", "Returns its argument", GROUP_CONNECTION, 2, 0, 0, 0, ACCESS_NONE, run_echo,
     .flags = ANY | CMD_STATELESS | CMD_SENTINEL},
    {"eval", "Runs a script", GROUP_SCRIPTING, -3, 0, 0, 0, ACCESS_WALL, run_eval,
     .flags = CMD_NOSCRIPT | CMD_EVAL},
    {"eval_ro", "Runs a script that only reads", GROUP_SCRIPTING, -3, 0, 0, 0, ACCESS_WALL, run_eval,
     .flags = CMD_READONLY | CMD_NOSCRIPT | CMD_EVAL},
    {"evalsha", "Runs a cached script", GROUP_SCRIPTING, -3, 0, 0, 0, ACCESS_WALL, run_eval,
     .flags = CMD_NOSCRIPT | CMD_EVAL, .variant = VAR_DIGEST},
    {"evalsha_ro", "Runs a cached read-only script", GROUP_SCRIPTING, -3, 0, 0, 0, ACCESS_WALL, run_eval,
     .flags = CMD_READONLY | CMD_NOSCRIPT | CMD_EVAL, .variant = VAR_DIGEST},
    {"exec", "Executes a transaction", GROUP_TRANSACTIONS, 1, 0, 0, 0, ACCESS_WALL, run_exec,
     .flags = ANY | CONTROL | CMD_NO_QUEUE | CMD_EXEC},
    {"exists", "Counts the given keys that exist", GROUP_GENERIC, -2, 1, -1, 1, ACCESS_ALL, run_exists,
     .flags = READ | CMD_SPLITS | CMD_PRESENCE},
    {"expire", "Sets a TTL in seconds", GROUP_GENERIC, -3, 1, 1, 1, ACCESS_CHANGE, run_expire,
     .flags = CMD_WRITE | CMD_FAST | CMD_EXPIRES | CMD_NATIVE | CMD_CHECKS_TYPE, .precheck = precheck_expire},
    {"expireat", "Sets an expiry time", GROUP_GENERIC, -3, 1, 1, 1, ACCESS_CHANGE, run_expire,
     .flags = CMD_WRITE | CMD_FAST | CMD_EXPIRES | CMD_NATIVE | CMD_CHECKS_TYPE, .variant = VAR_AT,
     .precheck = precheck_expire},
    {"expiretime", "Returns a key's expiry time", GROUP_GENERIC, 2, 1, 1, 1, ACCESS_READ, run_ttl,
     .flags = READ, .variant = VAR_AT},
    {"flushall", "Deletes the keys of all databases", GROUP_SERVER, -1, 0, 0, 0, ACCESS_ALL, run_flush,
     .flags = CMD_WRITE | CMD_NO_STEP | CMD_IDEMPOTENT | CMD_ALL_DATABASES,
     .tips = "request_policy:all_shards response_policy:all_succeeded"},
    {"flushdb", "Deletes the keys of this database", GROUP_SERVER, -1, 0, 0, 0, ACCESS_ALL, run_flush,
     .flags = CMD_WRITE | CMD_NO_STEP | CMD_IDEMPOTENT,
     .tips = "request_policy:all_shards response_policy:all_succeeded"},
    {"get", "Reads a value", GROUP_STRING, 2, 1, 1, 1, ACCESS_READ, run_get, .flags = READ},
    {"getbit", "Reads a bit", GROUP_BITMAP, 3, 1, 1, 1, ACCESS_READ, run_getbit, .flags = READ},
    {"getdel", "Reads a value and deletes it", GROUP_STRING, 2, 1, 1, 1, ACCESS_CHANGE, run_getdel,
     .flags = CMD_WRITE | CMD_FAST},
    {"getex", "Reads a value and sets its TTL", GROUP_STRING, -2, 1, 1, 1, ACCESS_CHANGE, run_getex,
     .flags = CMD_WRITE | CMD_FAST},
    {"getrange", "Reads a part of a value", GROUP_STRING, 4, 1, 1, 1, ACCESS_READ, run_getrange,
     .flags = CMD_READONLY},
    {"getset", "Replaces a value and returns the old value", GROUP_STRING, 3, 1, 1, 1, ACCESS_CHANGE,
     run_getset, .flags = QUICK},
    {"gureum.consistency", "Sets or returns R, W and the quorum mode", GROUP_CONNECTION, -1, 0, 0, 0,
     ACCESS_NONE, run_consistency, .flags = ANY},
    {"gureum.where", "Returns a key's replicas and fallback nodes", GROUP_GENERIC, 2, 1, 1, 1, ACCESS_READ,
     run_where, .flags = READ | CMD_NO_STEP},
    {"hdel", "Removes fields", GROUP_HASH, -3, 1, 1, 1, ACCESS_CHANGE, run_type_change, type_remove,
     .flags = CMD_WRITE | CMD_FAST},
    {"hello", "Chooses the protocol", GROUP_CONNECTION, -1, 0, 0, 0, ACCESS_WALL, run_hello,
     .flags = ANY | CONTROL | CMD_NO_AUTH | CMD_SENTINEL | CMD_SECRET},
    {"hexists", "Checks whether a field exists", GROUP_HASH, 3, 1, 1, 1, ACCESS_READ, run_type_read,
     type_hget, .flags = READ, .variant = VAR_EXISTS},
    {"hexpire", "Sets the TTLs of fields in seconds", GROUP_HASH, -6, 1, 1, 1, ACCESS_CHANGE, run_type_change,
     type_hexpire, .flags = QUICK},
    {"hexpireat", "Sets the expiry times of fields", GROUP_HASH, -6, 1, 1, 1, ACCESS_CHANGE, run_type_change,
     type_hexpire, .flags = QUICK, .variant = VAR_AT},
    {"hexpiretime", "Returns the expiry times of fields", GROUP_HASH, -5, 1, 1, 1, ACCESS_READ, run_type_read,
     type_httl, .flags = READ, .variant = VAR_AT},
    {"hget", "Reads a field", GROUP_HASH, 3, 1, 1, 1, ACCESS_READ, run_type_read, type_hget, .flags = READ},
    {"hgetall", "Reads all fields and their values", GROUP_HASH, 2, 1, 1, 1, ACCESS_READ, run_type_read,
     type_hgetall, .flags = CMD_READONLY},
    {"hincrby", "Increments an integer field", GROUP_HASH, 4, 1, 1, 1, ACCESS_CHANGE, run_type_change,
     type_hincrby, .flags = QUICK},
    {"hincrbyfloat", "Increments a floating-point field", GROUP_HASH, 4, 1, 1, 1, ACCESS_CHANGE,
     run_type_change, type_hincrbyfloat, .flags = QUICK},
    {"hkeys", "Lists all fields", GROUP_HASH, 2, 1, 1, 1, ACCESS_READ, run_type_read, type_hgetall,
     .flags = CMD_READONLY, .variant = VAR_NO_VALUES},
    {"hlen", "Counts the fields", GROUP_HASH, 2, 1, 1, 1, ACCESS_READ, run_type_read, type_size_of,
     .flags = READ},
    {"hmget", "Reads some fields", GROUP_HASH, -3, 1, 1, 1, ACCESS_READ, run_type_read, type_hmget,
     .flags = READ, .variant = VAR_MANY},
    {"hmset", "Writes fields", GROUP_HASH, -4, 1, 1, 1, ACCESS_CHANGE, run_type_change, type_hset,
     .flags = QUICK, .variant = VAR_REPLY_OK},
    {"hpersist", "Removes the TTLs of fields", GROUP_HASH, -5, 1, 1, 1, ACCESS_CHANGE, run_type_change,
     type_hpersist, .flags = CMD_WRITE | CMD_FAST},
    {"hpexpire", "Sets the TTLs of fields in ms", GROUP_HASH, -6, 1, 1, 1, ACCESS_CHANGE, run_type_change,
     type_hexpire, .flags = QUICK, .variant = VAR_MS},
    {"hpexpireat", "Sets the expiry times of fields in ms", GROUP_HASH, -6, 1, 1, 1, ACCESS_CHANGE,
     run_type_change, type_hexpire, .flags = QUICK, .variant = VAR_MS | VAR_AT},
    {"hpexpiretime", "Returns the expiry times of fields in ms", GROUP_HASH, -5, 1, 1, 1, ACCESS_READ,
     run_type_read, type_httl, .flags = READ, .variant = VAR_MS | VAR_AT},
    {"hpttl", "Returns the TTLs of fields in ms", GROUP_HASH, -5, 1, 1, 1, ACCESS_READ, run_type_read,
     type_httl, .flags = READ, .variant = VAR_MS},
    {"hrandfield", "Returns random fields", GROUP_HASH, -2, 1, 1, 1, ACCESS_READ, run_type_read, type_draw,
     .flags = CMD_READONLY, .variant = VAR_RANDOM},
    {"hscan", "Lists fields and values that match", GROUP_HASH, -3, 1, 1, 1, ACCESS_READ, run_type_read,
     type_scan, .flags = CMD_READONLY | CMD_MATCH_OPTION},
    {"hset", "Writes fields and returns the number of new ones", GROUP_HASH, -4, 1, 1, 1, ACCESS_CHANGE,
     run_type_change, type_hset, .flags = QUICK},
    {"hsetnx", "Writes a field if it does not exist", GROUP_HASH, 4, 1, 1, 1, ACCESS_CHANGE, run_type_change,
     type_hsetnx, .flags = QUICK},
    {"hstrlen", "Returns the length of a field's value", GROUP_HASH, 3, 1, 1, 1, ACCESS_READ, run_type_read,
     type_hget, .flags = READ, .variant = VAR_LENGTH},
    {"httl", "Returns the TTLs of fields in seconds", GROUP_HASH, -5, 1, 1, 1, ACCESS_READ, run_type_read,
     type_httl, .flags = READ},
    {"hvals", "Lists all values", GROUP_HASH, 2, 1, 1, 1, ACCESS_READ, run_type_read, type_hgetall,
     .flags = CMD_READONLY, .variant = VAR_NO_NAMES},
    {"incr", "Increments an integer by 1", GROUP_STRING, 2, 1, 1, 1, ACCESS_CHANGE, run_incr,
     .flags = QUICK | CMD_NATIVE | CMD_MERGES},
    {"incrby", "Increments an integer", GROUP_STRING, 3, 1, 1, 1, ACCESS_CHANGE, run_incr,
     .flags = QUICK | CMD_NATIVE | CMD_MERGES},
    {"incrbyfloat", "Increments a floating-point number", GROUP_STRING, 3, 1, 1, 1, ACCESS_CHANGE,
     run_incrbyfloat, .flags = QUICK},
    {"info", "Returns information about the gateway", GROUP_SERVER, -1, 0, 0, 0, ACCESS_NONE, run_info,
     .flags = CMD_LOADING | CMD_STALE | CMD_CONNECTION | CMD_SENTINEL},
    {"keys", "Lists matching keys, up to a limit", GROUP_GENERIC, 2, 0, 0, 0, ACCESS_ALL, run_keys,
     .flags = CMD_READONLY | CMD_NO_STEP | CMD_LISTS_KEYS | CMD_MATCH_WORD,
     .tips = "request_policy:all_shards"},
    {"latency", "Reports how long this gateway's commands take", GROUP_SERVER, -2, 0, 0, 0, ACCESS_NONE,
     run_latency, .flags = ANY | CMD_CONNECTION},
    {"lcs", "Finds the longest common subsequence", GROUP_STRING, -3, 1, 2, 1, ACCESS_ALL, run_type_several,
     type_lcs, .flags = CMD_READONLY | CMD_SPLITS | CMD_COMBINES},
    {"lindex", "Reads an element by index", GROUP_LIST, 3, 1, 1, 1, ACCESS_READ, run_type_read, type_lindex,
     .flags = CMD_READONLY},
    {"linsert", "Inserts an element before or after another", GROUP_LIST, 5, 1, 1, 1, ACCESS_CHANGE,
     run_type_change, type_linsert, .flags = WRITE},
    {"llen", "Returns the length of a list", GROUP_LIST, 2, 1, 1, 1, ACCESS_READ, run_type_read, type_size_of,
     .flags = READ},
    {"lmove", "Moves an element to another list", GROUP_LIST, 5, 1, 2, 1, ACCESS_ALL, run_type_move,
     type_list_move, .flags = WRITE, .variant = VAR_MOVE | VAR_ENDS},
    {"lmpop", "Pops elements from the first list that exists", GROUP_LIST, -4, 2, KEYS_COUNTED, 1, ACCESS_ALL,
     run_multi_pop, type_multi_pop, .flags = CMD_WRITE, .variant = VAR_POP},
    {"lpop", "Pops the first elements", GROUP_LIST, -2, 1, 1, 1, ACCESS_CHANGE, run_type_change, type_pop,
     .flags = CMD_WRITE | CMD_FAST, .variant = VAR_LEFT | VAR_POP},
    {"lpos", "Finds the index of an element", GROUP_LIST, -3, 1, 1, 1, ACCESS_READ, run_type_read, type_lpos,
     .flags = CMD_READONLY},
    {"lpush", "Prepends elements", GROUP_LIST, -3, 1, 1, 1, ACCESS_CHANGE, run_type_change, type_push,
     .flags = QUICK, .variant = VAR_LEFT},
    {"lpushx", "Prepends elements if the list exists", GROUP_LIST, -3, 1, 1, 1, ACCESS_CHANGE,
     run_type_change, type_push, .flags = QUICK, .variant = VAR_LEFT | VAR_IF_EXISTS},
    {"lrange", "Reads some elements", GROUP_LIST, 4, 1, 1, 1, ACCESS_READ, run_type_read, type_lrange,
     .flags = CMD_READONLY},
    {"lrem", "Removes elements by their value", GROUP_LIST, 4, 1, 1, 1, ACCESS_CHANGE, run_type_change,
     type_lrem, .flags = CMD_WRITE},
    {"lset", "Replaces an element", GROUP_LIST, 4, 1, 1, 1, ACCESS_CHANGE, run_type_change, type_lset,
     .flags = WRITE},
    {"ltrim", "Keeps only some elements", GROUP_LIST, 4, 1, 1, 1, ACCESS_CHANGE, run_type_change, type_ltrim,
     .flags = CMD_WRITE},
    {"memory", "Returns the size of a key and its value", GROUP_SERVER, -2, 2, 2, 1, ACCESS_READ, run_memory,
     .flags = CMD_READONLY},
    {"mget", "Reads several values", GROUP_STRING, -2, 1, -1, 1, ACCESS_ALL, run_mget,
     .flags = READ | CMD_SPLITS},
    {"monitor", "Streams the commands that this gateway receives", GROUP_SERVER, 1, 0, 0, 0, ACCESS_WALL,
     run_monitor, .flags = ANY | CONTROL},
    {"move", "Moves a key to another database", GROUP_GENERIC, 3, 1, 1, 1, ACCESS_ALL, run_move,
     .flags = CMD_WRITE | CMD_FAST | CMD_DB_WORD},
    {"mset", "Writes several values", GROUP_STRING, -3, 1, -1, 2, ACCESS_ALL, run_mset,
     .flags = WRITE | CMD_SPLITS | CMD_OVERWRITES, .precheck = precheck_mset},
    {"msetnx", "Writes several values if none of the keys exists", GROUP_STRING, -3, 1, -1, 2, ACCESS_ALL,
     run_msetnx, .flags = WRITE, .precheck = precheck_mset},
    {"multi", "Begins a transaction", GROUP_TRANSACTIONS, 1, 0, 0, 0, ACCESS_NONE, run_multi,
     .flags = ANY | CONTROL | CMD_NO_QUEUE | CMD_BEFORE_MULTI},
    {"object", "Returns the encoding that Redis would use", GROUP_GENERIC, -2, 2, 2, 1, ACCESS_READ,
     run_object, .flags = CMD_READONLY},
    {"persist", "Removes a key's TTL", GROUP_GENERIC, 2, 1, 1, 1, ACCESS_CHANGE, run_persist,
     .flags = CMD_WRITE | CMD_FAST | CMD_IDEMPOTENT},
    {"pexpire", "Sets a TTL in ms", GROUP_GENERIC, -3, 1, 1, 1, ACCESS_CHANGE, run_expire,
     .flags = CMD_WRITE | CMD_FAST | CMD_EXPIRES | CMD_NATIVE | CMD_CHECKS_TYPE, .variant = VAR_MS,
     .precheck = precheck_expire},
    {"pexpireat", "Sets an expiry time in ms", GROUP_GENERIC, -3, 1, 1, 1, ACCESS_CHANGE, run_expire,
     .flags = CMD_WRITE | CMD_FAST | CMD_EXPIRES | CMD_NATIVE | CMD_CHECKS_TYPE, .variant = VAR_MS | VAR_AT,
     .precheck = precheck_expire},
    {"pexpiretime", "Returns a key's expiry time, in ms", GROUP_GENERIC, 2, 1, 1, 1, ACCESS_READ, run_ttl,
     .flags = READ, .variant = VAR_MS | VAR_AT},
    {"pfadd", "Adds elements to a HyperLogLog", GROUP_HYPERLOGLOG, -2, 1, 1, 1, ACCESS_CHANGE,
     run_type_change, type_pfadd, .flags = QUICK},
    {"pfcount", "Estimates the number of distinct elements", GROUP_HYPERLOGLOG, -2, 1, -1, 1, ACCESS_ALL,
     run_type_several, type_pfcount, .flags = CMD_READONLY | CMD_SPLITS | CMD_COMBINES},
    {"pfmerge", "Merges HyperLogLogs into the first", GROUP_HYPERLOGLOG, -2, 1, -1, 1, ACCESS_ALL,
     run_type_store, type_pfmerge, .flags = WRITE | CMD_COMBINES},
    {"ping", "Answers", GROUP_CONNECTION, -1, 0, 0, 0, ACCESS_NONE, run_ping,
     .flags = CMD_FAST | CMD_STATELESS | CMD_SUBSCRIBED | CMD_SENTINEL,
     .tips = "request_policy:all_shards response_policy:all_succeeded"},
    {"psetex", "Writes a value with a TTL in ms", GROUP_STRING, 4, 1, 1, 1, ACCESS_PUT, run_setex,
     .flags = WRITE | CMD_OVERWRITES | CMD_NATIVE, .variant = VAR_MS, .precheck = precheck_setex},
    {"psubscribe", "Subscribes to channels by pattern", GROUP_PUBSUB, -2, 0, 0, 0, ACCESS_WALL, run_subscribe,
     .flags = PUBSUB | CONTROL | CMD_SUBSCRIBED | CMD_SENTINEL, .variant = VAR_PATTERN},
    {"pttl", "Returns a key's TTL in ms", GROUP_GENERIC, 2, 1, 1, 1, ACCESS_READ, run_ttl, .flags = READ,
     .variant = VAR_MS},
    {"publish", "Publishes a message on a channel", GROUP_PUBSUB, 3, 0, 0, 0, ACCESS_ALL, run_publish,
     .flags = PUBSUB | CMD_PUBLISH},
    {"pubsub", "Lists channels and counts subscribers", GROUP_PUBSUB, -2, 0, 0, 0, ACCESS_NONE, run_pubsub,
     .flags = PUBSUB},
    {"punsubscribe", "Ends PSUBSCRIBE", GROUP_PUBSUB, -1, 0, 0, 0, ACCESS_WALL, run_unsubscribe,
     .flags = PUBSUB | CONTROL | CMD_SUBSCRIBED | CMD_SENTINEL, .variant = VAR_PATTERN},
    {"quit", "Ends the connection", GROUP_CONNECTION, -1, 0, 0, 0, ACCESS_NONE, run_quit,
     .flags = ANY | CONTROL | CMD_NO_AUTH | CMD_SUBSCRIBED | CMD_NO_QUEUE | CMD_SENTINEL},
    {"randomkey", "Returns a random key", GROUP_GENERIC, 1, 0, 0, 0, ACCESS_ALL, run_randomkey,
     .flags = CMD_READONLY | CMD_NO_STEP, .tips = "request_policy:all_shards response_policy:special"},
    {"readonly", "Has no effect", GROUP_CLUSTER, 1, 0, 0, 0, ACCESS_NONE, run_cluster_flag,
     .flags = ANY | NOSCRIPT},
    {"readwrite", "Has no effect", GROUP_CLUSTER, 1, 0, 0, 0, ACCESS_NONE, run_cluster_flag,
     .flags = ANY | NOSCRIPT},
    {"rename", "Renames a key", GROUP_GENERIC, 3, 1, 2, 1, ACCESS_ALL, run_rename, .flags = CMD_WRITE},
    {"renamenx", "Renames a key if the new name is free", GROUP_GENERIC, 3, 1, 2, 1, ACCESS_ALL, run_rename,
     .flags = CMD_WRITE | CMD_FAST, .variant = VAR_IF_ABSENT},
    {"reset", "Resets the connection", GROUP_CONNECTION, 1, 0, 0, 0, ACCESS_ALL, run_reset,
     .flags = ANY | CONTROL | CMD_NO_AUTH | CMD_SUBSCRIBED | CMD_NO_QUEUE | CMD_SENTINEL},
    {"role", "Reports the gateway as a master", GROUP_SERVER, 1, 0, 0, 0, ACCESS_NONE, run_role,
     .flags = ANY | NOSCRIPT | CMD_SENTINEL},
    {"rpop", "Pops the last elements", GROUP_LIST, -2, 1, 1, 1, ACCESS_CHANGE, run_type_change, type_pop,
     .flags = CMD_WRITE | CMD_FAST, .variant = VAR_POP},
    {"rpoplpush", "Moves the last element to the front of a list", GROUP_LIST, 3, 1, 2, 1, ACCESS_ALL,
     run_type_move, type_list_move, .flags = WRITE, .variant = VAR_MOVE},
    {"rpush", "Appends elements", GROUP_LIST, -3, 1, 1, 1, ACCESS_CHANGE, run_type_change, type_push,
     .flags = QUICK},
    {"rpushx", "Appends elements if the list exists", GROUP_LIST, -3, 1, 1, 1, ACCESS_CHANGE, run_type_change,
     type_push, .flags = QUICK, .variant = VAR_IF_EXISTS},
    {"sadd", "Adds members", GROUP_SET, -3, 1, 1, 1, ACCESS_CHANGE, run_type_change, type_sadd,
     .flags = QUICK | CMD_MERGES},
    {"scan", "Lists keys, page by page", GROUP_GENERIC, -2, 0, 0, 0, ACCESS_ALL, run_scan,
     .flags = CMD_READONLY | CMD_NO_STEP | CMD_LISTS_KEYS | CMD_MATCH_OPTION,
     .tips = "request_policy:special response_policy:special"},
    {"scard", "Counts the members", GROUP_SET, 2, 1, 1, 1, ACCESS_READ, run_type_read, type_size_of,
     .flags = READ},
    {"script", "Manages the script cache", GROUP_SCRIPTING, -2, 0, 0, 0, ACCESS_CHANGE, run_script,
     .flags = CONTROL},
    {"sdiff", "Returns the difference of sets", GROUP_SET, -2, 1, -1, 1, ACCESS_ALL, run_type_several,
     type_combine, .flags = CMD_READONLY | CMD_SPLITS | CMD_COMBINES, .variant = VAR_DIFF},
    {"sdiffstore", "Stores the difference of sets", GROUP_SET, -3, 1, -1, 1, ACCESS_ALL, run_type_store,
     type_combine, .flags = WRITE | CMD_STORES, .variant = VAR_DIFF},
    {"select", "Chooses one of 16 databases", GROUP_CONNECTION, 2, 0, 0, 0, ACCESS_NONE, run_select,
     .flags = ANY | CMD_CONNECTION | CMD_SELECT},
    {"sentinel", "Names the gateway that clients should use", GROUP_SENTINEL, -2, 0, 0, 0, ACCESS_NONE,
     run_sentinel, .flags = ANY | NOSCRIPT | CMD_SENTINEL | CMD_SECRET},
    {"set", "Writes a value", GROUP_STRING, -3, 1, 1, 1, ACCESS_PUT, run_set,
     .flags = WRITE | CMD_OVERWRITES | CMD_SET_OPTIONS | CMD_NATIVE, .precheck = precheck_set},
    {"setbit", "Writes a bit", GROUP_BITMAP, 4, 1, 1, 1, ACCESS_CHANGE, run_setbit, .flags = WRITE},
    {"setex", "Writes a value with a TTL in seconds", GROUP_STRING, 4, 1, 1, 1, ACCESS_PUT, run_setex,
     .flags = WRITE | CMD_OVERWRITES | CMD_NATIVE, .precheck = precheck_setex},
    {"setnx", "Writes a value if it does not exist", GROUP_STRING, 3, 1, 1, 1, ACCESS_CHANGE, run_setnx,
     .flags = QUICK | CMD_NATIVE},
    {"setrange", "Writes over a part of a value", GROUP_STRING, 4, 1, 1, 1, ACCESS_CHANGE, run_setrange,
     .flags = WRITE},
    {"sinter", "Returns the intersection of sets", GROUP_SET, -2, 1, -1, 1, ACCESS_ALL, run_type_several,
     type_combine, .flags = CMD_READONLY | CMD_SPLITS | CMD_COMBINES},
    {"sintercard", "Returns the size of an intersection", GROUP_SET, -3, 2, KEYS_COUNTED, 1, ACCESS_ALL,
     run_type_several, type_count_common, .flags = CMD_READONLY | CMD_SPLITS | CMD_COMBINES},
    {"sinterstore", "Stores the intersection of sets", GROUP_SET, -3, 1, -1, 1, ACCESS_ALL, run_type_store,
     type_combine, .flags = WRITE | CMD_STORES},
    {"sismember", "Checks whether a value is a member", GROUP_SET, 3, 1, 1, 1, ACCESS_READ, run_type_read,
     type_sismember, .flags = READ},
    {"slowlog", "Lists this gateway's slow commands", GROUP_SERVER, -2, 0, 0, 0, ACCESS_NONE, run_slowlog,
     .flags = ANY | CMD_CONNECTION},
    {"smembers", "Lists all members", GROUP_SET, 2, 1, 1, 1, ACCESS_READ, run_type_read, type_smembers,
     .flags = CMD_READONLY},
    {"smismember", "Checks which values are members", GROUP_SET, -3, 1, 1, 1, ACCESS_READ, run_type_read,
     type_sismember, .flags = READ, .variant = VAR_MANY},
    {"smove", "Moves a member to another set", GROUP_SET, 4, 1, 2, 1, ACCESS_ALL, run_type_move,
     type_set_move, .flags = CMD_WRITE | CMD_FAST},
    {"sort", "Sorts a list or set, and can store the result", GROUP_GENERIC, -2, 1, KEYS_SORT, 1, ACCESS_ALL,
     run_sort, type_sort, .flags = WRITE},
    {"sort_ro", "Sorts a list or set", GROUP_GENERIC, -2, 1, KEYS_SORT, 1, ACCESS_ALL, run_sort, type_sort,
     .flags = CMD_READONLY},
    {"spop", "Pops random members", GROUP_SET, -2, 1, 1, 1, ACCESS_CHANGE, run_type_change, type_spop,
     .flags = CMD_WRITE | CMD_FAST, .variant = VAR_POP},
    {"spublish", "Publishes on a shard channel", GROUP_PUBSUB, 3, 0, 0, 0, ACCESS_ALL, run_publish,
     .flags = PUBSUB | CMD_PUBLISH, .variant = VAR_SHARD},
    {"srandmember", "Returns random members", GROUP_SET, -2, 1, 1, 1, ACCESS_READ, run_type_read, type_draw,
     .flags = CMD_READONLY, .variant = VAR_RANDOM},
    {"srem", "Removes members", GROUP_SET, -3, 1, 1, 1, ACCESS_CHANGE, run_type_change, type_remove,
     .flags = CMD_WRITE | CMD_FAST | CMD_MERGES, .variant = VAR_REMOVE},
    {"sscan", "Lists members that match", GROUP_SET, -3, 1, 1, 1, ACCESS_READ, run_type_read, type_scan,
     .flags = CMD_READONLY | CMD_MATCH_OPTION},
    {"ssubscribe", "Subscribes to shard channels", GROUP_PUBSUB, -2, 0, 0, 0, ACCESS_WALL, run_subscribe,
     .flags = PUBSUB | CONTROL | CMD_SUBSCRIBED, .variant = VAR_SHARD},
    {"strlen", "Returns the length of a value", GROUP_STRING, 2, 1, 1, 1, ACCESS_READ, run_strlen,
     .flags = READ},
    {"subscribe", "Subscribes to channels", GROUP_PUBSUB, -2, 0, 0, 0, ACCESS_WALL, run_subscribe,
     .flags = PUBSUB | CONTROL | CMD_SUBSCRIBED | CMD_SENTINEL},
    {"substr", "Reads a part of a value", GROUP_STRING, 4, 1, 1, 1, ACCESS_READ, run_getrange,
     .flags = CMD_READONLY},
    {"sunion", "Returns the union of sets", GROUP_SET, -2, 1, -1, 1, ACCESS_ALL, run_type_several,
     type_combine, .flags = CMD_READONLY | CMD_SPLITS | CMD_COMBINES, .variant = VAR_UNION},
    {"sunionstore", "Stores the union of sets", GROUP_SET, -3, 1, -1, 1, ACCESS_ALL, run_type_store,
     type_combine, .flags = WRITE | CMD_STORES, .variant = VAR_UNION},
    {"sunsubscribe", "Ends SSUBSCRIBE", GROUP_PUBSUB, -1, 0, 0, 0, ACCESS_WALL, run_unsubscribe,
     .flags = PUBSUB | CONTROL | CMD_SUBSCRIBED, .variant = VAR_SHARD},
    {"time", "Returns the time", GROUP_SERVER, 1, 0, 0, 0, ACCESS_NONE, run_time,
     .flags = ANY | CMD_STATELESS},
    {"touch", "Counts the given keys that exist", GROUP_GENERIC, -2, 1, -1, 1, ACCESS_ALL, run_exists,
     .flags = READ | CMD_SPLITS | CMD_PRESENCE},
    {"ttl", "Returns a key's TTL in seconds", GROUP_GENERIC, 2, 1, 1, 1, ACCESS_READ, run_ttl, .flags = READ},
    {"type", "Returns a key's type", GROUP_GENERIC, 2, 1, 1, 1, ACCESS_READ, run_type, .flags = READ},
    {"unlink", "Deletes keys and returns their number", GROUP_GENERIC, -2, 1, -1, 1, ACCESS_ALL, run_del,
     .flags =
         CMD_WRITE | CMD_FAST | CMD_SPLITS | CMD_IDEMPOTENT | CMD_PRESENCE | CMD_DELETES | CMD_CHECKS_TYPE},
    {"unsubscribe", "Ends SUBSCRIBE", GROUP_PUBSUB, -1, 0, 0, 0, ACCESS_WALL, run_unsubscribe,
     .flags = PUBSUB | CONTROL | CMD_SUBSCRIBED | CMD_SENTINEL},
    {"unwatch", "Cancels WATCH", GROUP_TRANSACTIONS, 1, 0, 0, 0, ACCESS_NONE, run_unwatch,
     .flags = ANY | CMD_NOSCRIPT},
    {"wait", "Counts the other replicas that have the last write", GROUP_GENERIC, 3, 0, 0, 0, ACCESS_ALL,
     run_wait, .flags = CMD_NOSCRIPT | CMD_CONNECTION},
    {"watch", "Aborts the next transaction if a key changes", GROUP_TRANSACTIONS, -2, 1, -1, 1, ACCESS_ALL,
     run_watch, .flags = READ | CONTROL | CMD_NO_QUEUE | CMD_BEFORE_MULTI | CMD_WATCH},
    {"xack", "Acknowledges pending entries", GROUP_STREAM, -4, 1, 1, 1, ACCESS_CHANGE, run_type_change,
     type_xack, .flags = CMD_WRITE | CMD_FAST},
    {"xadd", "Appends an entry", GROUP_STREAM, -5, 1, 1, 1, ACCESS_CHANGE, run_type_change, type_xadd,
     .flags = QUICK},
    {"xautoclaim", "Finds and claims idle pending entries", GROUP_STREAM, -6, 1, 1, 1, ACCESS_CHANGE,
     run_type_change, type_xautoclaim, .flags = CMD_WRITE},
    {"xclaim", "Claims pending entries", GROUP_STREAM, -6, 1, 1, 1, ACCESS_CHANGE, run_type_change,
     type_xclaim, .flags = CMD_WRITE | CMD_FAST},
    {"xdel", "Removes entries", GROUP_STREAM, -3, 1, 1, 1, ACCESS_CHANGE, run_type_change, type_xdel,
     .flags = CMD_WRITE | CMD_FAST},
    {"xgroup", "Manages consumer groups", GROUP_STREAM, -2, 2, 2, 1, ACCESS_CHANGE, run_subcommand,
     type_subcommand, .flags = CMD_WRITE, .subcommands = XGROUP_SUBCOMMANDS},
    {"xinfo", "Describes a stream or its groups", GROUP_STREAM, -2, 2, 2, 1, ACCESS_READ, run_subcommand,
     type_subcommand, .flags = CMD_READONLY, .subcommands = XINFO_SUBCOMMANDS},
    {"xlen", "Counts the entries", GROUP_STREAM, 2, 1, 1, 1, ACCESS_READ, run_type_read, type_xlen,
     .flags = READ},
    {"xpending", "Lists unacknowledged entries", GROUP_STREAM, -3, 1, 1, 1, ACCESS_READ, run_type_read,
     type_xpending, .flags = CMD_READONLY},
    {"xrange", "Lists entries between two IDs", GROUP_STREAM, -4, 1, 1, 1, ACCESS_READ, run_type_read,
     type_xrange, .flags = CMD_READONLY},
    {"xread", "Lists entries after an ID, or waits for one", GROUP_STREAM, -4, 2, KEYS_STREAMS, 1, ACCESS_ALL,
     run_xread, type_xread, .flags = CMD_READONLY | CMD_SPLITS | CMD_COMBINES | CMD_BLOCKING},
    {"xreadgroup", "Delivers entries to a consumer, or waits for one", GROUP_STREAM, -7, 2, KEYS_STREAMS, 1,
     ACCESS_ALL, run_xread, type_xreadgroup, .flags = CMD_WRITE | CMD_BLOCKING},
    {"xrevrange", "Lists entries between two IDs, backwards", GROUP_STREAM, -4, 1, 1, 1, ACCESS_READ,
     run_type_read, type_xrange, .flags = CMD_READONLY, .variant = VAR_REVERSE},
    {"xsetid", "Sets the last ID", GROUP_STREAM, -3, 1, 1, 1, ACCESS_CHANGE, run_type_change, type_xsetid,
     .flags = QUICK},
    {"xtrim", "Removes the oldest entries", GROUP_STREAM, -4, 1, 1, 1, ACCESS_CHANGE, run_type_change,
     type_xtrim, .flags = CMD_WRITE},
    {"zadd", "Adds members, or changes their scores", GROUP_SORTED_SET, -4, 1, 1, 1, ACCESS_CHANGE,
     run_type_change, type_zadd, .flags = QUICK},
    {"zcard", "Counts the members", GROUP_SORTED_SET, 2, 1, 1, 1, ACCESS_READ, run_type_read, type_size_of,
     .flags = READ},
    {"zcount", "Counts members between two scores", GROUP_SORTED_SET, 4, 1, 1, 1, ACCESS_READ, run_type_read,
     type_zcount, .flags = READ},
    {"zdiff", "Returns the difference of sets", GROUP_SORTED_SET, -3, 2, KEYS_COUNTED, 1, ACCESS_ALL,
     run_type_several, type_combine, .flags = CMD_READONLY | CMD_SPLITS | CMD_COMBINES, .variant = VAR_DIFF},
    {"zdiffstore", "Stores the difference of sets", GROUP_SORTED_SET, -4, 1, KEYS_STORED, 1, ACCESS_ALL,
     run_type_store, type_combine, .flags = WRITE | CMD_STORES, .variant = VAR_DIFF},
    {"zincrby", "Adds to a member's score", GROUP_SORTED_SET, 4, 1, 1, 1, ACCESS_CHANGE, run_type_change,
     type_zadd, .flags = QUICK, .variant = VAR_INCREMENT},
    {"zinter", "Returns the intersection of sets", GROUP_SORTED_SET, -3, 2, KEYS_COUNTED, 1, ACCESS_ALL,
     run_type_several, type_combine, .flags = CMD_READONLY | CMD_SPLITS | CMD_COMBINES},
    {"zintercard", "Returns the size of an intersection", GROUP_SORTED_SET, -3, 2, KEYS_COUNTED, 1,
     ACCESS_ALL, run_type_several, type_count_common, .flags = CMD_READONLY | CMD_SPLITS | CMD_COMBINES},
    {"zinterstore", "Stores the intersection of sets", GROUP_SORTED_SET, -4, 1, KEYS_STORED, 1, ACCESS_ALL,
     run_type_store, type_combine, .flags = WRITE | CMD_STORES},
    {"zlexcount", "Counts members between two names", GROUP_SORTED_SET, 4, 1, 1, 1, ACCESS_READ,
     run_type_read, type_zcount, .flags = READ, .variant = VAR_BY_LEX},
    {"zmpop", "Pops members from the first sorted set that exists", GROUP_SORTED_SET, -4, 2, KEYS_COUNTED, 1,
     ACCESS_ALL, run_multi_pop, type_multi_pop, .flags = CMD_WRITE, .variant = VAR_POP},
    {"zmscore", "Returns the scores of some members", GROUP_SORTED_SET, -3, 1, 1, 1, ACCESS_READ,
     run_type_read, type_zscore, .flags = READ, .variant = VAR_MANY},
    {"zpopmax", "Pops members with the highest scores", GROUP_SORTED_SET, -2, 1, 1, 1, ACCESS_CHANGE,
     run_type_change, type_zpop, .flags = CMD_WRITE | CMD_FAST, .variant = VAR_REVERSE | VAR_POP},
    {"zpopmin", "Pops members with the lowest scores", GROUP_SORTED_SET, -2, 1, 1, 1, ACCESS_CHANGE,
     run_type_change, type_zpop, .flags = CMD_WRITE | CMD_FAST, .variant = VAR_POP},
    {"zrandmember", "Returns random members", GROUP_SORTED_SET, -2, 1, 1, 1, ACCESS_READ, run_type_read,
     type_draw, .flags = CMD_READONLY, .variant = VAR_RANDOM},
    {"zrange", "Lists members by rank, score or name", GROUP_SORTED_SET, -4, 1, 1, 1, ACCESS_READ,
     run_type_read, type_zrange, .flags = CMD_READONLY, .variant = VAR_BY_OPTION},
    {"zrangebylex", "Lists members between two names", GROUP_SORTED_SET, -4, 1, 1, 1, ACCESS_READ,
     run_type_read, type_zrange, .flags = CMD_READONLY, .variant = VAR_BY_LEX},
    {"zrangebyscore", "Lists members between two scores", GROUP_SORTED_SET, -4, 1, 1, 1, ACCESS_READ,
     run_type_read, type_zrange, .flags = CMD_READONLY, .variant = VAR_BY_SCORE},
    {"zrangestore", "Stores a range of members", GROUP_SORTED_SET, -5, 1, 2, 1, ACCESS_ALL, run_type_store,
     type_zrange, .flags = WRITE | CMD_STORES, .variant = VAR_BY_OPTION},
    {"zrank", "Returns a member's rank", GROUP_SORTED_SET, -3, 1, 1, 1, ACCESS_READ, run_type_read,
     type_zrank, .flags = READ},
    {"zrem", "Removes members", GROUP_SORTED_SET, -3, 1, 1, 1, ACCESS_CHANGE, run_type_change, type_remove,
     .flags = CMD_WRITE | CMD_FAST},
    {"zremrangebylex", "Removes members between two names", GROUP_SORTED_SET, 4, 1, 1, 1, ACCESS_CHANGE,
     run_type_change, type_zrange, .flags = CMD_WRITE, .variant = VAR_BY_LEX | VAR_REMOVE},
    {"zremrangebyrank", "Removes members by rank", GROUP_SORTED_SET, 4, 1, 1, 1, ACCESS_CHANGE,
     run_type_change, type_zrange, .flags = CMD_WRITE, .variant = VAR_REMOVE},
    {"zremrangebyscore", "Removes members between two scores", GROUP_SORTED_SET, 4, 1, 1, 1, ACCESS_CHANGE,
     run_type_change, type_zrange, .flags = CMD_WRITE, .variant = VAR_BY_SCORE | VAR_REMOVE},
    {"zrevrange", "Lists members from the highest score on", GROUP_SORTED_SET, -4, 1, 1, 1, ACCESS_READ,
     run_type_read, type_zrange, .flags = CMD_READONLY, .variant = VAR_REVERSE},
    {"zrevrangebylex", "Lists members between two names, backwards", GROUP_SORTED_SET, -4, 1, 1, 1,
     ACCESS_READ, run_type_read, type_zrange, .flags = CMD_READONLY, .variant = VAR_REVERSE | VAR_BY_LEX},
    {"zrevrangebyscore", "Lists members between two scores, backwards", GROUP_SORTED_SET, -4, 1, 1, 1,
     ACCESS_READ, run_type_read, type_zrange, .flags = CMD_READONLY, .variant = VAR_REVERSE | VAR_BY_SCORE},
    {"zrevrank", "Returns a member's rank from the end", GROUP_SORTED_SET, -3, 1, 1, 1, ACCESS_READ,
     run_type_read, type_zrank, .flags = READ, .variant = VAR_REVERSE},
    {"zscan", "Lists members and scores that match", GROUP_SORTED_SET, -3, 1, 1, 1, ACCESS_READ,
     run_type_read, type_scan, .flags = CMD_READONLY | CMD_MATCH_OPTION},
    {"zscore", "Returns a member's score", GROUP_SORTED_SET, 3, 1, 1, 1, ACCESS_READ, run_type_read,
     type_zscore, .flags = READ},
    {"zunion", "Returns the union of sets", GROUP_SORTED_SET, -3, 2, KEYS_COUNTED, 1, ACCESS_ALL,
     run_type_several, type_combine, .flags = CMD_READONLY | CMD_SPLITS | CMD_COMBINES, .variant = VAR_UNION},
    {"zunionstore", "Stores the union of sets", GROUP_SORTED_SET, -4, 1, KEYS_STORED, 1, ACCESS_ALL,
     run_type_store, type_combine, .flags = WRITE | CMD_STORES, .variant = VAR_UNION},
};

#define COUNT     (sizeof TABLE / sizeof *TABLE)
#define NAME_MAX_ 32u

static int compare(const void *key, const void *entry)
{
    return strcmp(key, ((const struct command_info *)entry)->name);
}

static bool small_letters(struct bytes name, char out[NAME_MAX_])
{
    if (name.len >= NAME_MAX_ || memchr(name.data, 0, name.len))
        return false;
    for (size_t i = 0; i < name.len; i++)
        out[i] = (char)(name.data[i] >= 'A' && name.data[i] <= 'Z' ? name.data[i] | 0x20 : name.data[i]);
    out[name.len] = 0;
    return true;
}

const struct command_info *command_find(struct bytes name)
{
    char small[NAME_MAX_];
    return small_letters(name, small) ? bsearch(small, TABLE, COUNT, sizeof *TABLE, compare) : NULL;
}

const struct command_info *command_table(uint32_t *count)
{
    *count = COUNT;
    return TABLE;
}

/* A string that would be taken for a hash or list once it is written. */
static bool looks_like_collection(const struct command *c)
{
    for (uint32_t i = 2; i < c->argc; i++)
        if (collection_kind_of(c->argv[i]) != COLLECTION_NONE)
            return c->info->group == GROUP_STRING && command_has(c, CMD_WRITE);
    return false;
}

/* Unknown commands never get here, so the passwords in ACL, MIGRATE or a mistyped AUTH are not shown either. */
static bool admit(struct command *c)
{
    if (!command_authenticated(c))
        return false;
    monitor_report(c);
    slow_commands_begin(c);
    return true;
}

void run_command(struct command *c)
{
    const struct command_info *info = c->info;
    struct multi *m = &c->conn->multi;
    bool queues = m->on && !c->cell && !(info && command_has(c, CMD_BEFORE_MULTI));
    bool fits = info && command_arity_fits(info, c->argc);
    bool moved = false;
    if (!info)
        refuse_command(c);
    else if (!fits && c->cell) /* MULTI has looked at it before */
        command_error(c, "ERR Wrong number of args calling Redis command from script");
    else if (!fits)
        command_error(c, "ERR wrong number of arguments for '%s' command", info->name);
    else if (info->subcommands && !subcommand_fits(c))
        fits = false;
    else if (part_in_script(c) && command_has(c, CMD_NOSCRIPT))
        command_error(c, "ERR This Redis command is not allowed from script");
    else if (!admit(c))
        return;
    else if (c->conn->mode == MODE_SENTINEL && !command_has(c, CMD_SENTINEL))
        command_error(c, "ERR unknown command '%s' on the Sentinel port; use the gateway's --redis port",
                      info->name);
    else if (c->conn->mode == MODE_CLUSTER && cluster_redirects(c))
        moved = true;
    else if (looks_like_collection(c))
        command_unsupported(c, "a string cannot begin with these bytes, which are reserved for hashes, "
                               "lists and sets");
    else if (!notify_refuses(c) && !crdt_refuses(c) && !multi_waits(c) && command_place_keys(c) &&
             command_allowed(c) && command_patterns_fit(c) && (!c->cell || part_enter(c)) && track_reads(c))
        pipeline_run(c);
    if (info)
        track_passed(c);
    m->broken |= queues && c->failed;
    if (fits && (info->flags & CMD_WATCH) && c->failed && !moved && !m->on && !c->cell)
        m->watches.failed = true;
}
