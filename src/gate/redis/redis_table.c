/* Which commands there are, and why others of Redis are not. */
#include <stdlib.h>

#include "gate/redis/redis.h"
#include "gate/word.h"

#define READ  "readonly fast"
#define WRITE "write denyoom"
#define QUICK "write denyoom fast"
#define ANY   "loading stale fast"

/* By name. */
static const struct command_info TABLE[] = {
    {"append", 3, 1, 1, 1, ACCESS_CHANGE, run_append, QUICK, "string", "Adds to the end of a value"},
    {"auth", -2, 0, 0, 0, ACCESS_WALL, run_auth, ANY, "connection", "Says who this is"},
    {"bitcount", -2, 1, 1, 1, ACCESS_READ, run_bitcount, "readonly", "bitmap",
     "Counts the bits that are set"},
    {"bitfield", -2, 1, 1, 1, ACCESS_CHANGE, run_bitfield, WRITE, "bitmap",
     "Reads and writes numbers of a few bits"},
    {"bitfield_ro", -2, 1, 1, 1, ACCESS_READ, run_bitfield, READ, "bitmap", "Reads numbers of a few bits"},
    {"bitop", -4, 2, -1, 1, ACCESS_ALL, run_bitop, WRITE, "bitmap", "Combines values bit by bit"},
    {"bitpos", -3, 1, 1, 1, ACCESS_READ, run_bitpos, "readonly", "bitmap",
     "Finds the first bit that is set, or not"},
    {"blpop", -3, 1, -2, 1, ACCESS_ALL, run_blocking, "write blocking", "list",
     "Takes the first element, or waits for one"},
    {"brpop", -3, 1, -2, 1, ACCESS_ALL, run_blocking, "write blocking", "list",
     "Takes the last element, or waits for one"},
    {"bzpopmax", -3, 1, -2, 1, ACCESS_ALL, run_blocking, "write blocking", "sorted-set",
     "Takes the member with the highest score, or waits for one"},
    {"bzpopmin", -3, 1, -2, 1, ACCESS_ALL, run_blocking, "write blocking", "sorted-set",
     "Takes the member with the lowest score, or waits for one"},
    {"client", -2, 0, 0, 0, ACCESS_NONE, run_client, ANY, "connection", "Names and lists connections"},
    {"command", -1, 0, 0, 0, ACCESS_NONE, run_commands, ANY, "server", "Lists the commands that there are"},
    {"config", -2, 0, 0, 0, ACCESS_NONE, run_config, ANY, "server", "Tells the gate's limits"},
    {"dbsize", 1, 0, 0, 0, ACCESS_ALL, run_dbsize, "readonly", "server", "Counts all keys, one by one"},
    {"decr", 2, 1, 1, 1, ACCESS_CHANGE, run_incr, QUICK, "string", "Takes 1 from a number"},
    {"decrby", 3, 1, 1, 1, ACCESS_CHANGE, run_incr, QUICK, "string", "Takes a number from another"},
    {"del", -2, 1, -1, 1, ACCESS_ALL, run_del, "write", "generic", "Deletes keys; tells how many there were"},
    {"delex", -2, 1, 1, 1, ACCESS_CHANGE, run_delex, "write fast", "string",
     "Deletes a key if its value is this one"},
    {"discard", 1, 0, 0, 0, ACCESS_NONE, run_discard, ANY, "transactions",
     "Forgets the commands since MULTI"},
    {"echo", 2, 0, 0, 0, ACCESS_NONE, run_echo, ANY, "connection", "Says the same"},
    {"eval", -3, 0, 0, 0, ACCESS_WALL, run_eval, "", "scripting", "Runs a script on one key"},
    {"eval_ro", -3, 0, 0, 0, ACCESS_WALL, run_eval, "readonly", "scripting",
     "Runs a script that only reads one key"},
    {"evalsha", -3, 0, 0, 0, ACCESS_WALL, run_eval, "", "scripting",
     "Runs a script that the gate has been told"},
    {"evalsha_ro", -3, 0, 0, 0, ACCESS_WALL, run_eval, "readonly", "scripting",
     "Runs a script that the gate has been told, and that only reads"},
    {"exec", 1, 0, 0, 0, ACCESS_WALL, run_exec, ANY, "transactions", "Does the commands since MULTI"},
    {"exists", -2, 1, -1, 1, ACCESS_ALL, run_exists, READ, "generic", "Tells how many of the keys are there"},
    {"expire", -3, 1, 1, 1, ACCESS_CHANGE, run_expire, "write fast", "generic",
     "Lets a key live so many seconds"},
    {"expireat", -3, 1, 1, 1, ACCESS_CHANGE, run_expire, "write fast", "generic",
     "Lets a key live until a time"},
    {"expiretime", 2, 1, 1, 1, ACCESS_READ, run_ttl, READ, "generic", "Tells until when a key lives"},
    {"flushall", -1, 0, 0, 0, ACCESS_ALL, run_flush, "write", "server", "Deletes the keys of all databases"},
    {"flushdb", -1, 0, 0, 0, ACCESS_ALL, run_flush, "write", "server", "Deletes the keys of this database"},
    {"get", 2, 1, 1, 1, ACCESS_READ, run_get, READ, "string", "Reads a value"},
    {"getbit", 3, 1, 1, 1, ACCESS_READ, run_getbit, READ, "bitmap", "Reads a bit"},
    {"getdel", 2, 1, 1, 1, ACCESS_CHANGE, run_getdel, "write fast", "string", "Reads a value and deletes it"},
    {"getex", -2, 1, 1, 1, ACCESS_CHANGE, run_getex, "write fast", "string",
     "Reads a value and sets how long it lives"},
    {"getrange", 4, 1, 1, 1, ACCESS_READ, run_getrange, "readonly", "string", "Reads a part of a value"},
    {"getset", 3, 1, 1, 1, ACCESS_CHANGE, run_getset, QUICK, "string",
     "Replaces a value and tells the old one"},
    {"gureum.consistency", -1, 0, 0, 0, ACCESS_NONE, run_consistency, ANY, "connection",
     "R, W, and whether only homes count"},
    {"gureum.where", 2, 1, 1, 1, ACCESS_READ, run_where, READ, "generic",
     "Tells a key's homes and fallbacks"},
    {"hdel", -3, 1, 1, 1, ACCESS_CHANGE, run_type_change, "write fast", "hash", "Removes fields"},
    {"hello", -1, 0, 0, 0, ACCESS_WALL, run_hello, ANY, "connection", "Chooses the protocol"},
    {"hexists", 3, 1, 1, 1, ACCESS_READ, run_type_read, READ, "hash", "Tells whether there is such a field"},
    {"hget", 3, 1, 1, 1, ACCESS_READ, run_type_read, READ, "hash", "Reads a field"},
    {"hgetall", 2, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "hash",
     "Reads all fields and their values"},
    {"hincrby", 4, 1, 1, 1, ACCESS_CHANGE, run_type_change, QUICK, "hash", "Adds a number to a field"},
    {"hincrbyfloat", 4, 1, 1, 1, ACCESS_CHANGE, run_type_change, QUICK, "hash", "Adds a fraction to a field"},
    {"hkeys", 2, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "hash", "Lists all fields"},
    {"hlen", 2, 1, 1, 1, ACCESS_READ, run_type_read, READ, "hash", "Tells how many fields there are"},
    {"hmget", -3, 1, 1, 1, ACCESS_READ, run_type_read, READ, "hash", "Reads some fields"},
    {"hmset", -4, 1, 1, 1, ACCESS_CHANGE, run_type_change, QUICK, "hash", "Writes fields"},
    {"hrandfield", -2, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "hash", "Tells fields, any"},
    {"hscan", -3, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "hash",
     "Lists fields and values that match"},
    {"hset", -4, 1, 1, 1, ACCESS_CHANGE, run_type_change, QUICK, "hash",
     "Writes fields; tells how many are new"},
    {"hsetnx", 4, 1, 1, 1, ACCESS_CHANGE, run_type_change, QUICK, "hash", "Writes a field if there is none"},
    {"hstrlen", 3, 1, 1, 1, ACCESS_READ, run_type_read, READ, "hash", "Tells how long a field's value is"},
    {"hvals", 2, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "hash", "Lists all values"},
    {"incr", 2, 1, 1, 1, ACCESS_CHANGE, run_incr, QUICK, "string", "Adds 1 to a number"},
    {"incrby", 3, 1, 1, 1, ACCESS_CHANGE, run_incr, QUICK, "string", "Adds a number to another"},
    {"incrbyfloat", 3, 1, 1, 1, ACCESS_CHANGE, run_incrbyfloat, QUICK, "string",
     "Adds a fraction to a number"},
    {"info", -1, 0, 0, 0, ACCESS_NONE, run_info, "loading stale", "server", "Tells about the gate"},
    {"keys", 2, 0, 0, 0, ACCESS_ALL, run_keys, "readonly", "generic", "Lists keys, if they are not many"},
    {"lindex", 3, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "list", "Reads an element by its place"},
    {"linsert", 5, 1, 1, 1, ACCESS_CHANGE, run_type_change, WRITE, "list",
     "Puts an element before or after another"},
    {"llen", 2, 1, 1, 1, ACCESS_READ, run_type_read, READ, "list", "Tells how many elements there are"},
    {"lpop", -2, 1, 1, 1, ACCESS_CHANGE, run_type_change, "write fast", "list", "Takes the first elements"},
    {"lpos", -3, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "list", "Finds the place of an element"},
    {"lpush", -3, 1, 1, 1, ACCESS_CHANGE, run_type_change, QUICK, "list", "Puts elements in front"},
    {"lpushx", -3, 1, 1, 1, ACCESS_CHANGE, run_type_change, QUICK, "list",
     "Puts elements in front if there is a list"},
    {"lrange", 4, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "list", "Reads some elements"},
    {"lrem", 4, 1, 1, 1, ACCESS_CHANGE, run_type_change, "write", "list", "Removes elements by their value"},
    {"lset", 4, 1, 1, 1, ACCESS_CHANGE, run_type_change, WRITE, "list", "Replaces an element"},
    {"ltrim", 4, 1, 1, 1, ACCESS_CHANGE, run_type_change, "write", "list", "Keeps only some elements"},
    {"mget", -2, 1, -1, 1, ACCESS_ALL, run_mget, READ, "string", "Reads several values"},
    {"mset", -3, 1, -1, 2, ACCESS_ALL, run_mset, WRITE, "string", "Writes several values, each by itself"},
    {"multi", 1, 0, 0, 0, ACCESS_NONE, run_multi, ANY, "transactions", "Lets commands wait for EXEC"},
    {"object", -2, 2, 2, 1, ACCESS_READ, run_object, "readonly", "generic",
     "ENCODING: how Redis would keep a value"},
    {"persist", 2, 1, 1, 1, ACCESS_CHANGE, run_persist, "write fast", "generic", "Lets a key live for ever"},
    {"pexpire", -3, 1, 1, 1, ACCESS_CHANGE, run_expire, "write fast", "generic",
     "Lets a key live so many ms"},
    {"pexpireat", -3, 1, 1, 1, ACCESS_CHANGE, run_expire, "write fast", "generic",
     "Lets a key live until a time in ms"},
    {"pexpiretime", 2, 1, 1, 1, ACCESS_READ, run_ttl, READ, "generic", "Tells until when a key lives, in ms"},
    {"ping", -1, 0, 0, 0, ACCESS_NONE, run_ping, "fast", "connection", "Answers"},
    {"psetex", 4, 1, 1, 1, ACCESS_PUT, run_setex, WRITE, "string", "Writes a value that lives so many ms"},
    {"psubscribe", -2, 0, 0, 0, ACCESS_WALL, run_subscribe, ANY, "pubsub",
     "Tells what happens to keys, by patterns"},
    {"pttl", 2, 1, 1, 1, ACCESS_READ, run_ttl, READ, "generic", "Tells how many ms a key lives"},
    {"punsubscribe", -1, 0, 0, 0, ACCESS_WALL, run_unsubscribe, ANY, "pubsub", "Ends PSUBSCRIBE"},
    {"quit", -1, 0, 0, 0, ACCESS_NONE, run_quit, ANY, "connection", "Ends the connection"},
    {"randomkey", 1, 0, 0, 0, ACCESS_ALL, run_randomkey, "readonly", "generic", "Tells a key, any"},
    {"reset", 1, 0, 0, 0, ACCESS_ALL, run_reset, ANY, "connection", "Begins the connection anew"},
    {"rpop", -2, 1, 1, 1, ACCESS_CHANGE, run_type_change, "write fast", "list", "Takes the last elements"},
    {"rpush", -3, 1, 1, 1, ACCESS_CHANGE, run_type_change, QUICK, "list", "Puts elements behind the last"},
    {"rpushx", -3, 1, 1, 1, ACCESS_CHANGE, run_type_change, QUICK, "list",
     "Puts elements behind the last if there is a list"},
    {"sadd", -3, 1, 1, 1, ACCESS_CHANGE, run_type_change, QUICK, "set", "Adds members"},
    {"scan", -2, 0, 0, 0, ACCESS_ALL, run_scan, "readonly", "generic", "Lists keys, page by page"},
    {"scard", 2, 1, 1, 1, ACCESS_READ, run_type_read, READ, "set", "Tells how many members there are"},
    {"script", -2, 0, 0, 0, ACCESS_NONE, run_script, "", "scripting", "Tells the gate scripts, for EVALSHA"},
    {"sdiff", -2, 1, -1, 1, ACCESS_ALL, run_type_several, "readonly", "set",
     "Members of the first set that no other has"},
    {"select", 2, 0, 0, 0, ACCESS_NONE, run_select, ANY, "connection", "Chooses one of 16 databases"},
    {"set", -3, 1, 1, 1, ACCESS_PUT, run_set, WRITE, "string", "Writes a value"},
    {"setbit", 4, 1, 1, 1, ACCESS_CHANGE, run_setbit, WRITE, "bitmap", "Writes a bit"},
    {"setex", 4, 1, 1, 1, ACCESS_PUT, run_setex, WRITE, "string",
     "Writes a value that lives so many seconds"},
    {"setnx", 3, 1, 1, 1, ACCESS_CHANGE, run_setnx, QUICK, "string", "Writes a value if there is none"},
    {"setrange", 4, 1, 1, 1, ACCESS_CHANGE, run_setrange, WRITE, "string", "Writes over a part of a value"},
    {"sinter", -2, 1, -1, 1, ACCESS_ALL, run_type_several, "readonly", "set", "Members that all sets have"},
    {"sintercard", -3, 2, KEYS_COUNTED, 1, ACCESS_ALL, run_type_several, "readonly", "set",
     "Tells how many members all sets have"},
    {"sismember", 3, 1, 1, 1, ACCESS_READ, run_type_read, READ, "set", "Tells whether this is a member"},
    {"smembers", 2, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "set", "Lists all members"},
    {"smismember", -3, 1, 1, 1, ACCESS_READ, run_type_read, READ, "set", "Tells which of these are members"},
    {"spop", -2, 1, 1, 1, ACCESS_CHANGE, run_type_change, "write fast", "set", "Takes members, any"},
    {"srandmember", -2, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "set", "Tells members, any"},
    {"srem", -3, 1, 1, 1, ACCESS_CHANGE, run_type_change, "write fast", "set", "Removes members"},
    {"sscan", -3, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "set", "Lists members that match"},
    {"strlen", 2, 1, 1, 1, ACCESS_READ, run_strlen, READ, "string", "Tells how long a value is"},
    {"subscribe", -2, 0, 0, 0, ACCESS_WALL, run_subscribe, ANY, "pubsub", "Tells what happens to keys"},
    {"substr", 4, 1, 1, 1, ACCESS_READ, run_getrange, "readonly", "string", "Reads a part of a value"},
    {"sunion", -2, 1, -1, 1, ACCESS_ALL, run_type_several, "readonly", "set",
     "Members that any of the sets has"},
    {"time", 1, 0, 0, 0, ACCESS_NONE, run_time, ANY, "server", "Tells the time"},
    {"touch", -2, 1, -1, 1, ACCESS_ALL, run_exists, READ, "generic", "Tells how many of the keys are there"},
    {"ttl", 2, 1, 1, 1, ACCESS_READ, run_ttl, READ, "generic", "Tells how many seconds a key lives"},
    {"type", 2, 1, 1, 1, ACCESS_READ, run_type, READ, "generic", "Tells string, or none"},
    {"unlink", -2, 1, -1, 1, ACCESS_ALL, run_del, "write fast", "generic",
     "Deletes keys; tells how many there were"},
    {"unsubscribe", -1, 0, 0, 0, ACCESS_WALL, run_unsubscribe, ANY, "pubsub", "Ends SUBSCRIBE"},
    {"unwatch", 1, 0, 0, 0, ACCESS_NONE, run_unwatch, ANY, "transactions", "Forgets the key of WATCH"},
    {"wait", 3, 0, 0, 0, ACCESS_ALL, run_wait, "", "generic",
     "Tells how many other copies the last write has"},
    {"watch", -2, 1, -1, 1, ACCESS_ALL, run_watch, READ, "transactions",
     "Lets EXEC do nothing if the key changes before it"},
    {"zadd", -4, 1, 1, 1, ACCESS_CHANGE, run_type_change, QUICK, "sorted-set",
     "Adds members, or changes their scores"},
    {"zcard", 2, 1, 1, 1, ACCESS_READ, run_type_read, READ, "sorted-set", "Tells how many members there are"},
    {"zcount", 4, 1, 1, 1, ACCESS_READ, run_type_read, READ, "sorted-set",
     "Counts members between two scores"},
    {"zdiff", -3, 2, KEYS_COUNTED, 1, ACCESS_ALL, run_type_several, "readonly", "sorted-set",
     "Members of the first set that no other has"},
    {"zincrby", 4, 1, 1, 1, ACCESS_CHANGE, run_type_change, QUICK, "sorted-set", "Adds to a member's score"},
    {"zinter", -3, 2, KEYS_COUNTED, 1, ACCESS_ALL, run_type_several, "readonly", "sorted-set",
     "Members that all sets have"},
    {"zintercard", -3, 2, KEYS_COUNTED, 1, ACCESS_ALL, run_type_several, "readonly", "sorted-set",
     "Tells how many members all sets have"},
    {"zlexcount", 4, 1, 1, 1, ACCESS_READ, run_type_read, READ, "sorted-set",
     "Counts members between two names"},
    {"zmscore", -3, 1, 1, 1, ACCESS_READ, run_type_read, READ, "sorted-set",
     "Tells the scores of some members"},
    {"zpopmax", -2, 1, 1, 1, ACCESS_CHANGE, run_type_change, "write fast", "sorted-set",
     "Takes members with the highest scores"},
    {"zpopmin", -2, 1, 1, 1, ACCESS_CHANGE, run_type_change, "write fast", "sorted-set",
     "Takes members with the lowest scores"},
    {"zrandmember", -2, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "sorted-set", "Tells members, any"},
    {"zrange", -4, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "sorted-set",
     "Lists members by place, score or name"},
    {"zrangebylex", -4, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "sorted-set",
     "Lists members between two names"},
    {"zrangebyscore", -4, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "sorted-set",
     "Lists members between two scores"},
    {"zrank", 3, 1, 1, 1, ACCESS_READ, run_type_read, READ, "sorted-set", "Tells a member's place"},
    {"zrem", -3, 1, 1, 1, ACCESS_CHANGE, run_type_change, "write fast", "sorted-set", "Removes members"},
    {"zremrangebylex", 4, 1, 1, 1, ACCESS_CHANGE, run_type_change, "write", "sorted-set",
     "Removes members between two names"},
    {"zremrangebyrank", 4, 1, 1, 1, ACCESS_CHANGE, run_type_change, "write", "sorted-set",
     "Removes members by their places"},
    {"zremrangebyscore", 4, 1, 1, 1, ACCESS_CHANGE, run_type_change, "write", "sorted-set",
     "Removes members between two scores"},
    {"zrevrange", -4, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "sorted-set",
     "Lists members from the highest score on"},
    {"zrevrangebylex", -4, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "sorted-set",
     "Lists members between two names, backwards"},
    {"zrevrangebyscore", -4, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "sorted-set",
     "Lists members between two scores, backwards"},
    {"zrevrank", 3, 1, 1, 1, ACCESS_READ, run_type_read, READ, "sorted-set",
     "Tells a member's place from the end"},
    {"zscan", -3, 1, 1, 1, ACCESS_READ, run_type_read, "readonly", "sorted-set",
     "Lists members and scores that match"},
    {"zscore", 3, 1, 1, 1, ACCESS_READ, run_type_read, READ, "sorted-set", "Tells a member's score"},
    {"zunion", -3, 2, KEYS_COUNTED, 1, ACCESS_ALL, run_type_several, "readonly", "sorted-set",
     "Members that any of the sets has"},
};

#define COUNT     (sizeof TABLE / sizeof *TABLE)
#define NAME_MAX_ 32u

/* Redis's other commands, by the reason why they are none here. */
static const struct {
    const char *why;
    const char *names; /* each between spaces; a star at the end stands for any letters */
} REFUSED[] = {
    {"a gate keeps no functions; send their code as a script, by EVAL", " fcall fcall_ro function "},
    {"two keys cannot change in one step here, for different nodes have them. Write them one by one",
     " msetnx rename renamenx copy move swapdb lcs lmove blmove rpoplpush brpoplpush smove sinterstore "
     "sunionstore sdiffstore zinterstore zunionstore zdiffstore zrangestore lmpop blmpop zmpop bzmpop "},
    {"a key has a string, hash, list, set or sorted set here. A stream can be a list, a place two fields of "
     "a "
     "hash, and a count of different members the size of a set",
     " x* geo* pf* "},
    {"a gate does not sort. Read the members and sort them, or keep them in a sorted set", " sort sort_ro "},
    {"a copy of a value with its type is none here. kvcli dump and kvcli backup write whole clusters to "
     "files",
     " dump restore restore-asking migrate "},
    {"there are no messages between clients here. SET a key, whose changes others are told by SUBSCRIBE "
     "__keyspace@0__:KEY; or LPUSH to a list, from which one of them takes each element by BRPOP",
     " publish spublish ssubscribe sunsubscribe pubsub "},
    {"a gate sees only its own clients' commands. SUBSCRIBE __keyevent@0__:set tells of changes by all",
     " monitor "},
    {"this is for the server that Redis is. Nodes keep their copies and logs by themselves; kvcli and gureum "
     "look "
     "after them",
     " save bgsave bgrewriteaof lastsave replicaof slaveof failover psync sync replconf role shutdown debug "
     "latency slowlog memory module acl lolwut readonly readwrite asking "},
};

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

static bool is_listed(const char *names, const char *name)
{
    size_t len = strlen(name);
    for (const char *at = names; (at = strchr(at, ' ')) && at[1];) {
        size_t word = strcspn(++at, " ");
        if (at[word - 1] == '*' ? strncmp(at, name, word - 1) == 0
                                : word == len && memcmp(at, name, len) == 0)
            return true;
    }
    return false;
}

static const char *refusal(struct bytes name)
{
    char small[NAME_MAX_];
    for (size_t i = 0; small_letters(name, small) && i < sizeof REFUSED / sizeof *REFUSED; i++)
        if (is_listed(REFUSED[i].names, small))
            return REFUSED[i].why;
    return NULL;
}

/* The words of a command as they are quoted in an error, up to a length. */
static const char *quote(struct command *c)
{
    enum { MOST = 128 };
    buf_clear(&c->scratch);
    for (uint32_t i = 1; i < c->argc && c->scratch.len < MOST; i++) {
        size_t room = MOST - c->scratch.len;
        (void)buf_printf(&c->scratch, "'%.*s' ", (int)(c->argv[i].len < room ? c->argv[i].len : room),
                         (const char *)c->argv[i].data);
    }
    return c->scratch.len ? (const char *)c->scratch.data : "";
}

static void refuse(struct command *c)
{
    struct bytes name = c->argv[0];
    int len = name.len < 128 ? (int)name.len : 128;
    const char *why = refusal(name), *text = (const char *)name.data;
    if (why)
        command_error(c, "ERR %.*s: %s", len, text, why);
    else
        command_error(c, "ERR unknown command '%.*s', with args beginning with: %s", len, text, quote(c));
}

/* A part of a step keeps to its key, and a script does not wait. */
static bool may_join(struct command *c)
{
    bool script = c->cell && c->cell->resp2;
    if (script && strstr(c->info->flags, "blocking"))
        command_error(c, "ERR This Redis command is not allowed from script");
    else if (c->cell && !step_has(c, c->cell->key))
        command_error(c, "ERR %s is not about the one key that the script was called with", c->info->name);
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
    if (!info)
        refuse(c);
    else if (!fits && c->cell) /* MULTI has looked at it before */
        command_error(c, "ERR Wrong number of args calling Redis command from script");
    else if (!fits)
        command_error(c, "ERR wrong number of arguments for '%s' command", info->name);
    else if (looks_like_collection(c))
        command_error(c, "ERR no string can begin with these bytes: they mark hashes, lists and sets");
    else if (!notify_refuses(c) && !multi_waits(c) && command_place_keys(c) && command_allowed(c) &&
             may_join(c) && track_reads(c))
        info->run(c);
    if (info)
        track_passed(c);
    m->broken |= queues && c->failed;
}
