/* The one table of errors: code, word, sentence.
 *
 * Every function of libkv and of the node returns 0 (KV_OK) or one of these negative codes. The word is what
 * `--json` prints as "status" and what travels in logs; the sentence is for users. The numbers travel on the
 * wire and never change their meaning; new ones are added at the end. */
#ifndef KV_ERROR_H
#define KV_ERROR_H

#define KV_ERROR_TABLE(X)                                                                                 \
    X(KV_OK, 0, "ok", "done")                                                                             \
    /* What a client may be told of a request. */                                                         \
    X(KV_E_NOT_FOUND, -1, "not_found", "no such key")                                                     \
    X(KV_E_UNAVAILABLE, -2, "unavailable", "too few nodes can be reached; nothing was tried")             \
    X(KV_E_TIMEOUT, -3, "timeout",                                                                        \
      "no answer in time; the outcome is unknown: the write may still be applied")                        \
    X(KV_E_OVERLOADED, -4, "overloaded", "a limit is reached or a disk is full; try again later")         \
    X(KV_E_TOO_LARGE, -5, "too_large", "the key, value or message exceeds its size limit")                \
    X(KV_E_INVALID, -6, "invalid", "the request is invalid")                                              \
    X(KV_E_NOT_PERMITTED, -7, "not_permitted", "the node does not permit this request")                   \
    X(KV_E_NO_NODE, -8, "no_node", "no node could be reached")                                            \
    X(KV_E_CONDITION, -9, "condition", "the condition does not hold; nothing was changed")                \
    X(KV_E_WRONG_TYPE, -10, "wrong_type", "the key holds another type of value; nothing was changed")     \
    X(KV_E_SIBLINGS, -11, "siblings", "the key has too many siblings; nothing was changed")               \
    X(KV_E_UNSUPPORTED, -12, "unsupported", "a member of the cluster does not support this request")      \
    /* Between nodes. */                                                                                  \
    X(KV_E_WRONG_RING, -20, "wrong_ring", "the sender has a different version of the ring")               \
    X(KV_E_WRONG_CLUSTER, -21, "wrong_cluster", "the node belongs to another cluster")                    \
    X(KV_E_VERSION, -22, "version", "the protocol version is not supported")                              \
    X(KV_E_DUPLICATE_ID, -23, "duplicate_id", "another live process has this node's id")                  \
    X(KV_E_NOT_MEMBER, -24, "not_member", "this store is not a member of the ring")                       \
    X(KV_E_STALE, -25, "stale", "the message is too old to be applied")                                   \
    X(KV_E_STALE_STORE, -26, "stale_store", "the data directory was rolled back to an older state")       \
    X(KV_E_NOT_COORDINATOR, -27, "not_coordinator", "in this topology only the hub answers this request") \
    /* Inside a node. */                                                                                  \
    X(KV_E_NO_MEMORY, -40, "no_memory", "out of memory")                                                  \
    X(KV_E_IO, -41, "io", "the disk failed")                                                              \
    X(KV_E_CORRUPT, -42, "corrupt", "the data is corrupt")                                                \
    X(KV_E_FULL, -43, "full", "no space left on the disk")                                                \
    X(KV_E_BUSY, -44, "busy", "locked by a transaction, or in use by another process")                    \
    X(KV_E_AGAIN, -45, "again", "temporarily not possible")                                               \
    X(KV_E_CLOSED, -46, "closed", "the connection or handle is closed")                                   \
    X(KV_E_MALFORMED, -47, "malformed", "the message is malformed")

enum kv_error {
#define KV_ERROR_ENUM(name, value, word, text) name = (value),
    KV_ERROR_TABLE(KV_ERROR_ENUM)
#undef KV_ERROR_ENUM
};

#ifdef __cplusplus
extern "C" {
#endif
#ifdef __GNUC__
#pragma GCC visibility push(default)
#endif

/* The word of a code ("timeout"); "unknown" for a number that is not in the table. Never NULL, static. */
const char *kv_error_word(int code);

/* The sentence of a code, for users. Never NULL, static. */
const char *kv_error_text(int code);

#ifdef __GNUC__
#pragma GCC visibility pop
#endif
#ifdef __cplusplus
}
#endif

#endif
