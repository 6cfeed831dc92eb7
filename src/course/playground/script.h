/* What the user of the playground does, and when. Times count from the moment at which the cluster is ready.
 *
 * The page writes a script as text, one line per item:
 *
 *     bug NAME                              a planted bug of base/mutant_table.h
 *     key HEX                               the next key; keys are numbered from 0
 *     cluster N R W LATENCY_US              the replication factor, the quorums and the shortest network delay
 *     topology NAME                         of model/topology.h; the default is the ring
 *     REQUEST AT CLIENT NODE STRICT KEY     put, get, delete, create, causal_put or causal_get, through NODE
 *     transaction AT CLIENT NODE STRICT KEY KEY
 *     crash AT CLIENT
 *     skew AT NODE MS                       sets the error of a wall clock
 *     kill|restart|isolate|reconnect AT NODE
 *     drop FROM TO TYPE ORDINAL             see struct message_name
 *     delay FROM TO TYPE ORDINAL US
 *     end AT
 *
 * Actions are in order of time, and are numbered from 0. */
#ifndef PLAYGROUND_SCRIPT_H
#define PLAYGROUND_SCRIPT_H

#include "base/bytes.h"
#include "model/topology.h"

#define SCRIPT_NODES          5u
#define SCRIPT_CLIENTS        2u
#define SCRIPT_PARTIES        (SCRIPT_NODES + SCRIPT_CLIENTS) /* nodes from 1, then clients */
#define SCRIPT_ITEMS_MAX      128u                            /* of each: keys, actions, message faults */
#define SCRIPT_KEY_MAX_BYTES  96u
#define SCRIPT_END_MAX_US     UINT64_C(700000000)
#define SCRIPT_LATENCY_MAX_US 100000u

enum action_type {
    ACTION_PUT,
    ACTION_GET,
    ACTION_DELETE,
    ACTION_CREATE, /* This conditional write succeeds only if the key is absent. */
    ACTION_CAUSAL_PUT,
    ACTION_CAUSAL_GET,
    ACTION_TRANSACTION, /* It writes one value to two keys. */
    ACTION_CRASH,
    ACTION_SKEW,
    ACTION_KILL,
    ACTION_RESTART,
    ACTION_ISOLATE, /* moves the node to the second side of a network partition */
    ACTION_RECONNECT,
    ACTION_TYPES
};

struct action {
    enum action_type type;
    uint64_t at_us;
    uint32_t node;
    uint32_t client, key; /* of a request */
    uint32_t second_key;  /* It equals `key`, except in a transaction. */
    bool strict;
    int32_t skew_ms;
};

static inline bool action_is_request(enum action_type type)
{
    return type <= ACTION_TRANSACTION;
}

/* These requests run Paxos, so they need a majority whatever R and W are. */
static inline bool action_is_consensus(enum action_type type)
{
    return type == ACTION_CREATE || type == ACTION_TRANSACTION;
}

static inline bool action_has_value(enum action_type type)
{
    return type == ACTION_PUT || type == ACTION_CAUSAL_PUT || action_is_consensus(type);
}

/* "The third write from n1 to n2." Unlike a serial number, this name survives changes to unrelated traffic. */
struct message_name {
    uint32_t from, to, type, ordinal;
};

struct message_fault {
    struct message_name message;
    uint64_t extra_us; /* SIM_DROP: the message is lost */
};

struct script_key {
    uint8_t data[SCRIPT_KEY_MAX_BYTES];
    size_t len;
};

struct script {
    char bug[40];
    enum topology topology;
    uint32_t n, r, w, latency_us;
    uint64_t end_us;
    uint32_t key_count, action_count, fault_count;
    struct script_key keys[SCRIPT_ITEMS_MAX];
    struct action actions[SCRIPT_ITEMS_MAX];
    struct message_fault faults[SCRIPT_ITEMS_MAX];
};

/* Splits `text` in place. Returns the first invalid line, or NULL. */
const char *script_parse(char *text, struct script *out);

static inline struct bytes script_key(const struct script *script, uint32_t key)
{
    return bytes_of(script->keys[key].data, script->keys[key].len);
}

/* The number of a key, or key_count if the script does not have the key. */
uint32_t script_find_key(const struct script *script, struct bytes key);

#endif
