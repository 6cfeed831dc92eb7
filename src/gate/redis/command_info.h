/* The properties of a Redis command. commands/redis_table.c has the table, and explains how to add a command. */
#ifndef GATE_REDIS_COMMAND_INFO_H
#define GATE_REDIS_COMMAND_INFO_H

#include "base/bytes.h"

#define KEYS_COUNTED (-100) /* command_info.last: the word before the first key says how many there are */
#define KEYS_STORED  (-101) /* The same for the keys from word 3 on. Word 1 is the destination. */
#define KEYS_STREAMS (-102) /* The keys are the first half of the words after STREAMS. */
#define KEYS_SORT    (-103) /* The keys are word 1 and the word after STORE. */

/* COMMAND reports these flags, in this order. */
#define CMD_WRITE         (1ULL << 0) /* It may change keys, so it needs the role of a writer. */
#define CMD_READONLY      (1ULL << 1) /* It reads keys and changes none. */
#define CMD_DENYOOM       (1ULL << 2)
#define CMD_PUBSUB        (1ULL << 3)
#define CMD_BLOCKING      (1ULL << 4)
#define CMD_LOADING       (1ULL << 5)
#define CMD_STALE         (1ULL << 6)
#define CMD_FAST          (1ULL << 7) /* Its cost does not depend on the size of a decoded collection. */
#define CMD_SHOW_NOSCRIPT (1ULL << 8) /* COMMAND prints "noscript". Only CMD_NOSCRIPT has an effect. */

/* These flags say where a command may run. */
#define CMD_NOSCRIPT     (1ULL << 9)  /* A script that calls it gets Redis's error. */
#define CMD_NO_STEP      (1ULL << 10) /* It cannot be part of a script or an atomic transaction (step.h). */
#define CMD_CONNECTION   (1ULL << 11) /* It needs the connection, so EXEC can run it and a script cannot. */
#define CMD_STATELESS    (1ULL << 12) /* A script's worker can answer it without the gateway. */
#define CMD_NO_AUTH      (1ULL << 13) /* It is allowed before AUTH. */
#define CMD_SUBSCRIBED   (1ULL << 14) /* It is allowed on a RESP2 connection with subscriptions. */
#define CMD_NO_QUEUE     (1ULL << 15) /* It runs at once after MULTI. */
#define CMD_BEFORE_MULTI (1ULL << 16) /* After MULTI it fails, but does not abort the transaction. */

/* These flags describe effects on more than keys. */
#define CMD_EXEC          (1ULL << 17) /* It runs the queued commands, and takes its properties from them. */
#define CMD_EVAL          (1ULL << 18) /* It runs a script. */
#define CMD_WATCH         (1ULL << 19) /* It guards the next transaction. */
#define CMD_SELECT        (1ULL << 20) /* It changes the database of the commands that follow. */
#define CMD_PUBLISH       (1ULL << 21) /* It sends a message, which a read-only script must not do. */
#define CMD_KEEPS_CACHING (1ULL << 22) /* It does not use up a preceding CLIENT CACHING. */

/* These flags say how a command uses its keys. */
#define CMD_SPLITS      (1ULL << 23) /* It can also work key by key (atomicity.h). */
#define CMD_COMBINES    (1ULL << 24) /* It computes its reply from several collections. */
#define CMD_STORES      (1ULL << 25) /* It computes its first key from its other keys. */
#define CMD_OVERWRITES  (1ULL << 26) /* It ignores the old values, unless an option refers to them. */
#define CMD_SET_OPTIONS (1ULL << 27) /* From word 3 on, it takes a TTL or conditions. */
#define CMD_IDEMPOTENT  (1ULL << 28) /* Running it twice leaves the same data. */
#define CMD_PRESENCE    (1ULL << 29) /* It depends only on whether its keys exist. */
#define CMD_DELETES     (1ULL << 30) /* It deletes keys of any kind, including mergeable keys. */
#define CMD_EXPIRES     (1ULL << 31) /* It sets a TTL, which may be over. Conditions begin at word 3. */
#define CMD_NATIVE      (1ULL << 32) /* The nodes can apply it without a read by the gateway. */
#define CMD_CHECKS_TYPE (1ULL << 33) /* Its conditional write needs KV_CHECK_TYPE. */
#define CMD_MERGES      (1ULL << 35) /* It can change a counter or set under --crdt-prefix. */

/* These flags say which keys a command reaches without naming them. Permissions depend on that. */
#define CMD_LISTS_KEYS    (1ULL << 36) /* It lists or counts the keys of a database. */
#define CMD_MATCH_WORD    (1ULL << 37) /* Word 1 is a pattern. */
#define CMD_MATCH_OPTION  (1ULL << 38) /* It takes a pattern after MATCH. */
#define CMD_DB_WORD       (1ULL << 39) /* Word 2 is a database, in which it also writes its key. */
#define CMD_DB_OPTION     (1ULL << 40) /* The option DB names the database of its second key. */
#define CMD_ALL_DATABASES (1ULL << 41)

#define CMD_SENTINEL (1ULL << 62) /* It is also available on the Sentinel port. */
#define CMD_SECRET   (1ULL << 63) /* Its arguments may hold a password, so they are never shown. */

/* These bits distinguish the commands that share a handler. */
enum command_variant {
    VAR_MS = 1 << 0, /* Times are in milliseconds. */
    VAR_AT = 1 << 1, /* Times are Unix times rather than TTLs. */
    VAR_LEFT = 1 << 2,
    VAR_REVERSE = 1 << 3, /* The highest score comes first. */
    VAR_MANY = 1 << 4,    /* The reply has one element for each argument. */
    VAR_IF_EXISTS = 1 << 5,
    VAR_IF_ABSENT = 1 << 6,
    VAR_BY_SCORE = 1 << 7,
    VAR_BY_LEX = 1 << 8,
    VAR_BY_OPTION = 1 << 9, /* Options choose the kind and the direction of the range. */
    VAR_REMOVE = 1 << 10,
    VAR_UNION = 1 << 11,
    VAR_DIFF = 1 << 12,
    VAR_INCREMENT = 1 << 13,
    VAR_DECREMENT = 1 << 14,
    VAR_REPLY_OK = 1 << 15,
    VAR_EXISTS = 1 << 16,
    VAR_LENGTH = 1 << 17,
    VAR_NO_NAMES = 1 << 18,
    VAR_NO_VALUES = 1 << 19,
    VAR_POP = 1 << 20,
    VAR_MOVE = 1 << 21,
    VAR_ENDS = 1 << 22, /* Words 3 and 4 name the ends of the lists. */
    VAR_RANDOM = 1 << 23,
    VAR_SHARD = 1 << 24,
    VAR_PATTERN = 1 << 25,
    VAR_DIGEST = 1 << 26,
};

enum command_group {
    GROUP_BITMAP,
    GROUP_CLUSTER,
    GROUP_CONNECTION,
    GROUP_GENERIC,
    GROUP_HASH,
    GROUP_HYPERLOGLOG,
    GROUP_LIST,
    GROUP_PUBSUB,
    GROUP_SCRIPTING,
    GROUP_SENTINEL,
    GROUP_SERVER,
    GROUP_SET,
    GROUP_SORTED_SET,
    GROUP_STREAM,
    GROUP_STRING,
    GROUP_TRANSACTIONS,
};

/* What a command does to its key, and so which others have to be over before it begins. */
enum access {
    ACCESS_NONE,   /* no key */
    ACCESS_READ,   /* beside other reads */
    ACCESS_PUT,    /* beside other puts: libkv keeps them in order */
    ACCESS_CHANGE, /* alone */
    ACCESS_ALL,    /* several keys: all others have to be over */
    ACCESS_WALL,   /* the same, and nothing passes it: what follows depends on who it is */
};

struct command;
struct type_call;

struct subcommand_info {
    const char *name; /* NULL ends a table. */
    int arity;
    void (*work)(struct type_call *t); /* NULL for HELP. */
    const char *arguments;
};

struct command_info {
    const char *name, *summary;
    enum command_group group;
    int arity;             /* The number of words, including the name. A negative number is a minimum. */
    int first, last, step; /* The positions of the keys, as COMMAND reports them; 0 without keys. */
    enum access access;
    void (*run)(struct command *c);
    void (*work)(struct type_call *t); /* What `run` applies to a collection; see types/type.h. */
    uint64_t flags;
    uint32_t variant;
    bool (*precheck)(struct command *c); /* Optional; see atomic/precheck.h. */
    const char *tips; /* How a cluster client distributes a command without keys, or NULL. */
    const struct subcommand_info *subcommands; /* Optional; see commands/subcommand.h. */
};

const struct command_info *command_find(struct bytes name); /* Returns NULL for an unknown name. */
const struct command_info *command_table(uint32_t *count);

static inline bool command_arity_fits(const struct command_info *info, uint32_t argc)
{
    return info->arity > 0 ? argc == (uint32_t)info->arity : argc >= (uint32_t)-info->arity;
}

#endif
