/* The command table, and the checks that every command passes before it runs. */
#include <stdlib.h>

#include "gate/redis/cluster/cluster.h"
#include "gate/redis/commands/crdt.h"
#include "gate/redis/pubsub/pubsub.h"
#include "gate/redis/redis.h"
#include "gate/redis/refusal.h"
#include "gate/redis/cluster/sentinel.h"
#include "gate/redis/commands/transfer.h"
#include "gate/word.h"

#define READ   "readonly fast"
#define WRITE  "write denyoom"
#define QUICK  "write denyoom fast"
#define ANY    "loading stale fast"
#define PUBSUB "pubsub " ANY

/* By name. */
static const struct command_info TABLE[] = {
    {"append", 3, 1, 1, 1, ACCESS_CHANGE, run_append, QUICK, "string", "Appends to a value"},
    {"asking", 1, 0, 0, 0, ACCESS_NONE, run_cluster_flag, ANY " noscript", "cluster", "Has no effect"},
    {"auth", -2, 0, 0, 0, ACCESS_WALL, run_auth, ANY, "connection", "Authenticates the connection"},
    {"bitcount", -2, 1, 1, 1, ACCESS_READ, run_bitcount, "readonly", "bitmap",
     "Counts the bits that are set"},
    {"bitfield", -2, 1, 1, 1, ACCESS_CHANGE, run_bitfield, WRITE, "bitmap",
     "Reads and writes numbers of a few bits"},
    {"bitfield_ro", -2, 1, 1, 1, ACCESS_READ, run_bitfield, READ, "bitmap", "Reads numbers of a few bits"},
    {"bitop", -4, 2, -1, 1, ACCESS_ALL, run_bitop, WRITE, "bitmap", "Combines values bit by bit"},
    {"bitpos", -3, 1, 1, 1, ACCESS_READ, run_bitpos, "readonly", "bitmap",
     "Finds the first bit that is set, or not"},
    {"blmove", 6, 1, 2, 1, ACCESS_ALL, run_blocking_move, "write denyoom blocking", "list",
     "Moves an element to another list, or waits for one"},
    {"blmpop", -5, 3, KEYS_COUNTED, 1, ACCESS_ALL, run_multi_pop, "write blocking", "list",
     "Pops elements from the first list that exists, or waits for one"},
    {"blpop", -3, 1, -2, 1, ACCESS_ALL, run_blocking, "write blocking", "list",
     "Pops the first element, or waits for one"},
    {"brpop", -3, 1, -2, 1, ACCESS_ALL, run_blocking, "write blocking", "list",
     "Pops the last element, or waits for one"},
    {"brpoplpush", 4, 1, 2, 1, ACCESS_ALL, run_blocking_move, "write denyoom blocking", "list",
     "Moves the last element to the front of a list, or waits for one"},
    {"bzmpop", -5, 3, KEYS_COUNTED, 1, ACCESS_ALL, run_multi_pop, "write blocking", "sorted-set",
     "Pops members from the first sorted set that exists, or waits for one"},
    {"bzpopmax", -3, 1, -2, 1, ACCESS_ALL, run_blocking, "write blocking", "sorted-set",
     "Pops the member with the highest score, or waits for one"},
    {"bzpopmin", -3, 1, -2, 1, ACCESS_ALL, run_blocking, "write blocking", "sorted-set",
     "Pops the member with the lowest score, or waits for one"},
    {"client", -2, 0, 0, 0, ACCESS_NONE, run_client, ANY " noscript", "connection",
     "Names and lists connections"},
    {"cluster", -2, 0, 0, 0, ACCESS_NONE, run_cluster, ANY " noscript", "cluster",
     "Describes the gateways and their hash slots"},
    {"command", -1, 0, 0, 0, ACCESS_NONE, run_commands, ANY, "server", "Lists the supported commands"},
    {"config", -2, 0, 0, 0, ACCESS_NONE, run_config, ANY " noscript", "server",
     "Returns the gateway's settings"},
    {"copy", -3, 1, 2, 1, ACCESS_ALL, run_copy, WRITE, "generic", "Copies a value to another key"},
    {"dbsize", 1, 0, 0, 0, ACCESS_ALL, run_dbsize, "readonly", "server", "Counts all keys, one by one"},
    {"decr", 2, 1, 1, 1, ACCESS_CHANGE, run_incr, QUICK, "string", "Decrements an integer by 1"},
    {"decrby", 3, 1, 1, 1, ACCESS_CHANGE, run_incr, QUICK, "string", "Decrements an integer"},
    {"del", -2, 1, -1, 1, ACCESS_ALL, run_del, "write", "generic", "Deletes keys and returns their number"},
    {"delex", -2, 1, 1, 1, ACCESS_CHANGE, run_delex, "write fast", "string",
     "Deletes a key if it has the given value"},
    {"discard", 1, 0, 0, 0, ACCESS_NONE, run_discard, ANY, "transactions", "Discards a transaction"},
    {"echo", 2, 0, 0, 0, ACCESS_NONE, run_echo, ANY, "connection", "Returns its argument"},
    {"eval", -3, 0, 0, 0, ACCESS_WALL, run_eval, "", "scripting", "Runs a script"},
    {"eval_ro", -3, 0, 0, 0, ACCESS_WALL, run_eval, "readonly", "scripting", "Runs a script that only reads"},
    {"evalsha", -3, 0, 0, 0, ACCESS_WALL, run_eval, "", "scripting", "Runs a cached script"},
    {"evalsha_ro", -3, 0, 0, 0, ACCESS_WALL, run_eval, "readonly", "scripting",
     "Runs a cached read-only script"},
    {"exec", 1, 0, 0, 0, ACCESS_WALL, run_exec, ANY, "transactions", "Executes a transaction"},
    {"exists", -2, 1, -1, 1, ACCESS_ALL, run_exists, READ, "generic", "Counts the given keys that exist"},
    {"expire", -3, 1, 1, 1, ACCESS_CHANGE, run_expire, "write fast", "generic", "Sets a TTL in seconds"},
    {"expireat", -3, 1, 1, 1, ACCESS_CHANGE, run_expire, "write fast", "generic", "Sets an expiry time"},
    {"expiretime", 2, 1, 1, 1, ACCESS_READ, run_ttl, READ, "generic", "Returns a key's expiry time"},
    {"flushall", -1, 0, 0, 0, ACCESS_ALL, run_flush, "write", "server", "Deletes the keys of all databases"},
    {"flushdb", -1, 0, 0, 0, ACCESS_ALL, run_flush, "write", "server", "Deletes the keys of this database"},
    {"get", 2, 1, 1, 1, ACCESS_READ, run_get, READ, "string", "Reads a value"},
    {"getbit", 3, 1, 1, 1, ACCESS_READ, run_getbit, READ, "bitmap", "Reads a bit"},
    {"getdel", 2, 1, 1, 1, ACCESS_CHANGE, run_getdel, "write fast", "string", "Reads a value and deletes it"},
    {"getex", -2, 1, 1, 1, ACCESS_CHANGE, run_getex, "write fast", "string",
     "Reads a value and sets its TTL"},
    {"getrange", 4, 1, 1, 1, ACCESS_READ, run_getrange, "readonly", "string", "Reads a part of a value"},
    {"getset", 3, 1, 1, 1, ACCESS_CHANGE, run_getset, QUICK, "string",
     "Replaces a value and returns the old value"},
    {"gureum.consistency", -1, 0, 0, 0, ACCESS_NONE, run_consistency, ANY, "connection",
     "Sets or returns R, W and the quorum mode"},
    {"gureum.where", 2, 1, 1, 1, ACCESS_READ, run_where, READ, "generic",
     "Returns a key's replicas and fallback nodes"},
    {"hdel", -3, 1, 1, 1, ACCESS_CHANGE, run_type_change, "write fast", "hash", "Removes fields"},
    {"hello", -1, 0, 0, 0, ACCESS_WALL, run_hello, ANY, "connection", "Chooses the protocol"},
    {"hexists", 3, 1, 1, 1, ACCESS_READ, run_type_read, READ, "hash", "Checks whether a field exists"},
    {"hexpire", -6, 1, 1, 1, ACCESS_CHANGE, run_type_change, QUICK, "hash",
     "Sets the TTLs of fields in seconds"},
    {"hexpireat", -6, 1, 1, 1, ACCESS_CHANGE, run_type_change, QUICK, "hash",
     "Sets the expiry times of fields"},
    {"hexpiretime", -5, 1, 1, 1, ACCESS_READ, run_type_read, READ, "hash",
     "Returns the expiry times of fields"},
    {"hget", 3, 1, 1, 1, ACCESS_READ, run_type_read, READ, "hash", "Reads a field"},
    {"hgetall", 2, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "hash",
     "Reads all fields and their values"},
    {"hincrby", 4, 1, 1, 1, ACCESS_CHANGE, run_type_change, QUICK, "hash", "Increments an integer field"},
    {"hincrbyfloat", 4, 1, 1, 1, ACCESS_CHANGE, run_type_change, QUICK, "hash",
     "Increments a floating-point field"},
    {"hkeys", 2, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "hash", "Lists all fields"},
    {"hlen", 2, 1, 1, 1, ACCESS_READ, run_type_read, READ, "hash", "Counts the fields"},
    {"hmget", -3, 1, 1, 1, ACCESS_READ, run_type_read, READ, "hash", "Reads some fields"},
    {"hmset", -4, 1, 1, 1, ACCESS_CHANGE, run_type_change, QUICK, "hash", "Writes fields"},
    {"hpersist", -5, 1, 1, 1, ACCESS_CHANGE, run_type_change, "write fast", "hash",
     "Removes the TTLs of fields"},
    {"hpexpire", -6, 1, 1, 1, ACCESS_CHANGE, run_type_change, QUICK, "hash", "Sets the TTLs of fields in ms"},
    {"hpexpireat", -6, 1, 1, 1, ACCESS_CHANGE, run_type_change, QUICK, "hash",
     "Sets the expiry times of fields in ms"},
    {"hpexpiretime", -5, 1, 1, 1, ACCESS_READ, run_type_read, READ, "hash",
     "Returns the expiry times of fields in ms"},
    {"hpttl", -5, 1, 1, 1, ACCESS_READ, run_type_read, READ, "hash", "Returns the TTLs of fields in ms"},
    {"hrandfield", -2, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "hash", "Returns random fields"},
    {"hscan", -3, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "hash",
     "Lists fields and values that match"},
    {"hset", -4, 1, 1, 1, ACCESS_CHANGE, run_type_change, QUICK, "hash",
     "Writes fields and returns the number of new ones"},
    {"hsetnx", 4, 1, 1, 1, ACCESS_CHANGE, run_type_change, QUICK, "hash",
     "Writes a field if it does not exist"},
    {"hstrlen", 3, 1, 1, 1, ACCESS_READ, run_type_read, READ, "hash",
     "Returns the length of a field's value"},
    {"httl", -5, 1, 1, 1, ACCESS_READ, run_type_read, READ, "hash", "Returns the TTLs of fields in seconds"},
    {"hvals", 2, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "hash", "Lists all values"},
    {"incr", 2, 1, 1, 1, ACCESS_CHANGE, run_incr, QUICK, "string", "Increments an integer by 1"},
    {"incrby", 3, 1, 1, 1, ACCESS_CHANGE, run_incr, QUICK, "string", "Increments an integer"},
    {"incrbyfloat", 3, 1, 1, 1, ACCESS_CHANGE, run_incrbyfloat, QUICK, "string",
     "Increments a floating-point number"},
    {"info", -1, 0, 0, 0, ACCESS_NONE, run_info, "loading stale", "server",
     "Returns information about the gateway"},
    {"keys", 2, 0, 0, 0, ACCESS_ALL, run_keys, "readonly", "generic", "Lists matching keys, up to a limit"},
    {"lindex", 3, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "list", "Reads an element by index"},
    {"linsert", 5, 1, 1, 1, ACCESS_CHANGE, run_type_change, WRITE, "list",
     "Inserts an element before or after another"},
    {"llen", 2, 1, 1, 1, ACCESS_READ, run_type_read, READ, "list", "Returns the length of a list"},
    {"lmove", 5, 1, 2, 1, ACCESS_ALL, run_type_move, WRITE, "list", "Moves an element to another list"},
    {"lmpop", -4, 2, KEYS_COUNTED, 1, ACCESS_ALL, run_multi_pop, "write", "list",
     "Pops elements from the first list that exists"},
    {"lpop", -2, 1, 1, 1, ACCESS_CHANGE, run_type_change, "write fast", "list", "Pops the first elements"},
    {"lpos", -3, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "list", "Finds the index of an element"},
    {"lpush", -3, 1, 1, 1, ACCESS_CHANGE, run_type_change, QUICK, "list", "Prepends elements"},
    {"lpushx", -3, 1, 1, 1, ACCESS_CHANGE, run_type_change, QUICK, "list",
     "Prepends elements if the list exists"},
    {"lrange", 4, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "list", "Reads some elements"},
    {"lrem", 4, 1, 1, 1, ACCESS_CHANGE, run_type_change, "write", "list", "Removes elements by their value"},
    {"lset", 4, 1, 1, 1, ACCESS_CHANGE, run_type_change, WRITE, "list", "Replaces an element"},
    {"ltrim", 4, 1, 1, 1, ACCESS_CHANGE, run_type_change, "write", "list", "Keeps only some elements"},
    {"mget", -2, 1, -1, 1, ACCESS_ALL, run_mget, READ, "string", "Reads several values"},
    {"move", 3, 1, 1, 1, ACCESS_ALL, run_move, "write fast", "generic", "Moves a key to another database"},
    {"mset", -3, 1, -1, 2, ACCESS_ALL, run_mset, WRITE, "string", "Writes several values"},
    {"msetnx", -3, 1, -1, 2, ACCESS_ALL, run_msetnx, WRITE, "string",
     "Writes several values if none of the keys exists"},
    {"multi", 1, 0, 0, 0, ACCESS_NONE, run_multi, ANY, "transactions", "Begins a transaction"},
    {"object", -2, 2, 2, 1, ACCESS_READ, run_object, "readonly", "generic",
     "Returns the encoding that Redis would use"},
    {"persist", 2, 1, 1, 1, ACCESS_CHANGE, run_persist, "write fast", "generic", "Removes a key's TTL"},
    {"pexpire", -3, 1, 1, 1, ACCESS_CHANGE, run_expire, "write fast", "generic", "Sets a TTL in ms"},
    {"pexpireat", -3, 1, 1, 1, ACCESS_CHANGE, run_expire, "write fast", "generic",
     "Sets an expiry time in ms"},
    {"pexpiretime", 2, 1, 1, 1, ACCESS_READ, run_ttl, READ, "generic", "Returns a key's expiry time, in ms"},
    {"ping", -1, 0, 0, 0, ACCESS_NONE, run_ping, "fast", "connection", "Answers"},
    {"psetex", 4, 1, 1, 1, ACCESS_PUT, run_setex, WRITE, "string", "Writes a value with a TTL in ms"},
    {"psubscribe", -2, 0, 0, 0, ACCESS_WALL, run_subscribe, PUBSUB, "pubsub",
     "Subscribes to channels by pattern"},
    {"pttl", 2, 1, 1, 1, ACCESS_READ, run_ttl, READ, "generic", "Returns a key's TTL in ms"},
    {"publish", 3, 0, 0, 0, ACCESS_ALL, run_publish, PUBSUB, "pubsub", "Publishes a message on a channel"},
    {"pubsub", -2, 0, 0, 0, ACCESS_NONE, run_pubsub, PUBSUB, "pubsub",
     "Lists channels and counts subscribers"},
    {"punsubscribe", -1, 0, 0, 0, ACCESS_WALL, run_unsubscribe, PUBSUB, "pubsub", "Ends PSUBSCRIBE"},
    {"quit", -1, 0, 0, 0, ACCESS_NONE, run_quit, ANY, "connection", "Ends the connection"},
    {"randomkey", 1, 0, 0, 0, ACCESS_ALL, run_randomkey, "readonly", "generic", "Returns a random key"},
    {"readonly", 1, 0, 0, 0, ACCESS_NONE, run_cluster_flag, ANY " noscript", "cluster", "Has no effect"},
    {"readwrite", 1, 0, 0, 0, ACCESS_NONE, run_cluster_flag, ANY " noscript", "cluster", "Has no effect"},
    {"rename", 3, 1, 2, 1, ACCESS_ALL, run_rename, "write", "generic", "Renames a key"},
    {"renamenx", 3, 1, 2, 1, ACCESS_ALL, run_rename, "write fast", "generic",
     "Renames a key if the new name is free"},
    {"reset", 1, 0, 0, 0, ACCESS_ALL, run_reset, ANY, "connection", "Resets the connection"},
    {"role", 1, 0, 0, 0, ACCESS_NONE, run_role, "noscript " ANY, "server", "Reports the gateway as a master"},
    {"rpop", -2, 1, 1, 1, ACCESS_CHANGE, run_type_change, "write fast", "list", "Pops the last elements"},
    {"rpoplpush", 3, 1, 2, 1, ACCESS_ALL, run_type_move, WRITE, "list",
     "Moves the last element to the front of a list"},
    {"rpush", -3, 1, 1, 1, ACCESS_CHANGE, run_type_change, QUICK, "list", "Appends elements"},
    {"rpushx", -3, 1, 1, 1, ACCESS_CHANGE, run_type_change, QUICK, "list",
     "Appends elements if the list exists"},
    {"sadd", -3, 1, 1, 1, ACCESS_CHANGE, run_type_change, QUICK, "set", "Adds members"},
    {"scan", -2, 0, 0, 0, ACCESS_ALL, run_scan, "readonly", "generic", "Lists keys, page by page"},
    {"scard", 2, 1, 1, 1, ACCESS_READ, run_type_read, READ, "set", "Counts the members"},
    {"script", -2, 0, 0, 0, ACCESS_CHANGE, run_script, "", "scripting", "Manages the script cache"},
    {"sdiff", -2, 1, -1, 1, ACCESS_ALL, run_type_several, "readonly", "set",
     "Returns the difference of sets"},
    {"sdiffstore", -3, 1, -1, 1, ACCESS_ALL, run_type_store, WRITE, "set", "Stores the difference of sets"},
    {"select", 2, 0, 0, 0, ACCESS_NONE, run_select, ANY, "connection", "Chooses one of 16 databases"},
    {"sentinel", -2, 0, 0, 0, ACCESS_NONE, run_sentinel, "noscript " ANY, "sentinel",
     "Names the gateway that clients should use"},
    {"set", -3, 1, 1, 1, ACCESS_PUT, run_set, WRITE, "string", "Writes a value"},
    {"setbit", 4, 1, 1, 1, ACCESS_CHANGE, run_setbit, WRITE, "bitmap", "Writes a bit"},
    {"setex", 4, 1, 1, 1, ACCESS_PUT, run_setex, WRITE, "string", "Writes a value with a TTL in seconds"},
    {"setnx", 3, 1, 1, 1, ACCESS_CHANGE, run_setnx, QUICK, "string", "Writes a value if it does not exist"},
    {"setrange", 4, 1, 1, 1, ACCESS_CHANGE, run_setrange, WRITE, "string", "Writes over a part of a value"},
    {"sinter", -2, 1, -1, 1, ACCESS_ALL, run_type_several, "readonly", "set",
     "Returns the intersection of sets"},
    {"sintercard", -3, 2, KEYS_COUNTED, 1, ACCESS_ALL, run_type_several, "readonly", "set",
     "Returns the size of an intersection"},
    {"sinterstore", -3, 1, -1, 1, ACCESS_ALL, run_type_store, WRITE, "set",
     "Stores the intersection of sets"},
    {"sismember", 3, 1, 1, 1, ACCESS_READ, run_type_read, READ, "set", "Checks whether a value is a member"},
    {"smembers", 2, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "set", "Lists all members"},
    {"smismember", -3, 1, 1, 1, ACCESS_READ, run_type_read, READ, "set", "Checks which values are members"},
    {"smove", 4, 1, 2, 1, ACCESS_ALL, run_type_move, "write fast", "set", "Moves a member to another set"},
    {"spop", -2, 1, 1, 1, ACCESS_CHANGE, run_type_change, "write fast", "set", "Pops random members"},
    {"spublish", 3, 0, 0, 0, ACCESS_ALL, run_publish, PUBSUB, "pubsub", "Publishes on a shard channel"},
    {"srandmember", -2, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "set", "Returns random members"},
    {"srem", -3, 1, 1, 1, ACCESS_CHANGE, run_type_change, "write fast", "set", "Removes members"},
    {"sscan", -3, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "set", "Lists members that match"},
    {"ssubscribe", -2, 0, 0, 0, ACCESS_WALL, run_subscribe, PUBSUB, "pubsub", "Subscribes to shard channels"},
    {"strlen", 2, 1, 1, 1, ACCESS_READ, run_strlen, READ, "string", "Returns the length of a value"},
    {"subscribe", -2, 0, 0, 0, ACCESS_WALL, run_subscribe, PUBSUB, "pubsub", "Subscribes to channels"},
    {"substr", 4, 1, 1, 1, ACCESS_READ, run_getrange, "readonly", "string", "Reads a part of a value"},
    {"sunion", -2, 1, -1, 1, ACCESS_ALL, run_type_several, "readonly", "set", "Returns the union of sets"},
    {"sunionstore", -3, 1, -1, 1, ACCESS_ALL, run_type_store, WRITE, "set", "Stores the union of sets"},
    {"sunsubscribe", -1, 0, 0, 0, ACCESS_WALL, run_unsubscribe, PUBSUB, "pubsub", "Ends SSUBSCRIBE"},
    {"time", 1, 0, 0, 0, ACCESS_NONE, run_time, ANY, "server", "Returns the time"},
    {"touch", -2, 1, -1, 1, ACCESS_ALL, run_exists, READ, "generic", "Counts the given keys that exist"},
    {"ttl", 2, 1, 1, 1, ACCESS_READ, run_ttl, READ, "generic", "Returns a key's TTL in seconds"},
    {"type", 2, 1, 1, 1, ACCESS_READ, run_type, READ, "generic", "Returns a key's type"},
    {"unlink", -2, 1, -1, 1, ACCESS_ALL, run_del, "write fast", "generic",
     "Deletes keys and returns their number"},
    {"unsubscribe", -1, 0, 0, 0, ACCESS_WALL, run_unsubscribe, PUBSUB, "pubsub", "Ends SUBSCRIBE"},
    {"unwatch", 1, 0, 0, 0, ACCESS_NONE, run_unwatch, ANY, "transactions", "Cancels WATCH"},
    {"wait", 3, 0, 0, 0, ACCESS_ALL, run_wait, "", "generic",
     "Counts the other replicas that have the last write"},
    {"watch", -2, 1, -1, 1, ACCESS_ALL, run_watch, READ, "transactions",
     "Aborts the next transaction if a key changes"},
    {"zadd", -4, 1, 1, 1, ACCESS_CHANGE, run_type_change, QUICK, "sorted-set",
     "Adds members, or changes their scores"},
    {"zcard", 2, 1, 1, 1, ACCESS_READ, run_type_read, READ, "sorted-set", "Counts the members"},
    {"zcount", 4, 1, 1, 1, ACCESS_READ, run_type_read, READ, "sorted-set",
     "Counts members between two scores"},
    {"zdiff", -3, 2, KEYS_COUNTED, 1, ACCESS_ALL, run_type_several, "readonly", "sorted-set",
     "Returns the difference of sets"},
    {"zdiffstore", -4, 1, KEYS_STORED, 1, ACCESS_ALL, run_type_store, WRITE, "sorted-set",
     "Stores the difference of sets"},
    {"zincrby", 4, 1, 1, 1, ACCESS_CHANGE, run_type_change, QUICK, "sorted-set", "Adds to a member's score"},
    {"zinter", -3, 2, KEYS_COUNTED, 1, ACCESS_ALL, run_type_several, "readonly", "sorted-set",
     "Returns the intersection of sets"},
    {"zintercard", -3, 2, KEYS_COUNTED, 1, ACCESS_ALL, run_type_several, "readonly", "sorted-set",
     "Returns the size of an intersection"},
    {"zinterstore", -4, 1, KEYS_STORED, 1, ACCESS_ALL, run_type_store, WRITE, "sorted-set",
     "Stores the intersection of sets"},
    {"zlexcount", 4, 1, 1, 1, ACCESS_READ, run_type_read, READ, "sorted-set",
     "Counts members between two names"},
    {"zmpop", -4, 2, KEYS_COUNTED, 1, ACCESS_ALL, run_multi_pop, "write", "sorted-set",
     "Pops members from the first sorted set that exists"},
    {"zmscore", -3, 1, 1, 1, ACCESS_READ, run_type_read, READ, "sorted-set",
     "Returns the scores of some members"},
    {"zpopmax", -2, 1, 1, 1, ACCESS_CHANGE, run_type_change, "write fast", "sorted-set",
     "Pops members with the highest scores"},
    {"zpopmin", -2, 1, 1, 1, ACCESS_CHANGE, run_type_change, "write fast", "sorted-set",
     "Pops members with the lowest scores"},
    {"zrandmember", -2, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "sorted-set",
     "Returns random members"},
    {"zrange", -4, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "sorted-set",
     "Lists members by rank, score or name"},
    {"zrangebylex", -4, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "sorted-set",
     "Lists members between two names"},
    {"zrangebyscore", -4, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "sorted-set",
     "Lists members between two scores"},
    {"zrangestore", -5, 1, 2, 1, ACCESS_ALL, run_type_store, WRITE, "sorted-set",
     "Stores a range of members"},
    {"zrank", -3, 1, 1, 1, ACCESS_READ, run_type_read, READ, "sorted-set", "Returns a member's rank"},
    {"zrem", -3, 1, 1, 1, ACCESS_CHANGE, run_type_change, "write fast", "sorted-set", "Removes members"},
    {"zremrangebylex", 4, 1, 1, 1, ACCESS_CHANGE, run_type_change, "write", "sorted-set",
     "Removes members between two names"},
    {"zremrangebyrank", 4, 1, 1, 1, ACCESS_CHANGE, run_type_change, "write", "sorted-set",
     "Removes members by rank"},
    {"zremrangebyscore", 4, 1, 1, 1, ACCESS_CHANGE, run_type_change, "write", "sorted-set",
     "Removes members between two scores"},
    {"zrevrange", -4, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "sorted-set",
     "Lists members from the highest score on"},
    {"zrevrangebylex", -4, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "sorted-set",
     "Lists members between two names, backwards"},
    {"zrevrangebyscore", -4, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "sorted-set",
     "Lists members between two scores, backwards"},
    {"zrevrank", -3, 1, 1, 1, ACCESS_READ, run_type_read, READ, "sorted-set",
     "Returns a member's rank from the end"},
    {"zscan", -3, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "sorted-set",
     "Lists members and scores that match"},
    {"zscore", 3, 1, 1, 1, ACCESS_READ, run_type_read, READ, "sorted-set", "Returns a member's score"},
    {"zunion", -3, 2, KEYS_COUNTED, 1, ACCESS_ALL, run_type_several, "readonly", "sorted-set",
     "Returns the union of sets"},
    {"zunionstore", -4, 1, KEYS_STORED, 1, ACCESS_ALL, run_type_store, WRITE, "sorted-set",
     "Stores the union of sets"},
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

/* A part of a step keeps to its keys, and a script does not wait. */
static bool may_join(struct command *c)
{
    void (*run)(struct command *) = c->info->run;
    if (!c->cell)
        return true;
    if (part_in_script(c) &&
        (run == run_blocking || run == run_blocking_move || strstr(c->info->flags, "noscript")))
        command_error(c, "ERR This Redis command is not allowed from script");
    else if (!step_admits(c))
        command_error(c, "UNSUPPORTED %s cannot be called from a script", c->info->name);
    else if (!part_select_cell(c))
        step_refuse_key(c);
    else
        return true;
    return false;
}

/* A string that would be taken for a hash or list once it is written. */
static bool looks_like_collection(const struct command *c)
{
    for (uint32_t i = 2; i < c->argc; i++)
        if (collection_kind_of(c->argv[i]) != COLLECTION_NONE)
            return strcmp(c->info->group, "string") == 0 && strstr(c->info->flags, "write");
    return false;
}

void run_command(struct command *c)
{
    const struct command_info *info = c->info;
    struct multi *m = &c->conn->multi;
    bool queues = m->on && !c->cell && !(info && (info->run == run_multi || info->run == run_watch));
    bool fits =
        info && (info->arity > 0 ? c->argc == (uint32_t)info->arity : c->argc >= (uint32_t)-info->arity);
    bool moved = false;
    if (!info)
        refuse_command(c);
    else if (!fits && c->cell) /* MULTI has looked at it before */
        command_error(c, "ERR Wrong number of args calling Redis command from script");
    else if (!fits)
        command_error(c, "ERR wrong number of arguments for '%s' command", info->name);
    else if (!command_authenticated(c))
        return;
    else if (c->conn->cluster_mode && cluster_redirects(c))
        moved = true;
    else if (looks_like_collection(c))
        command_error(c, "UNSUPPORTED a string cannot begin with these bytes, which are reserved for hashes, "
                         "lists and sets");
    else if (!notify_refuses(c) && !crdt_refuses(c) && !multi_waits(c) && command_place_keys(c) &&
             command_allowed(c) && may_join(c) && track_reads(c) && !crdt_runs(c) && !line_follows(c))
        info->run(c);
    if (info)
        track_passed(c);
    m->broken |= queues && c->failed;
    if (fits && info->run == run_watch && c->failed && !moved && !m->on && !c->cell)
        m->watches.failed = true;
}
