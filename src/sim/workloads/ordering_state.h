/* What the files of the ordering workload share: ordering.c (who uses which key when, and the verdict),
 * ordering_requests.c (what the clients send) and ordering_results.c (what they receive).
 *
 * The workload has the bank's clients, with their faults, and the bank's item keys. A value is a list of decimal tokens, each of
 * which names an operation: an append adds a token, and every other write leaves one. A long TTL names its operation too.
 *
 * In half of the seeds, the clients behave as Redis gateways do: they prelock keys and then claim the
 * locks, send patient requests, and publish committed writes. Four clients share the links of a node, so a
 * network partition has clients on both sides. */
#ifndef SIM_ORDERING_STATE_H
#define SIM_ORDERING_STATE_H

#include "sim/workloads/bank_state.h"
#include "sim/check/ordering_check.h"
#include "sim/check/reach.h"

#define ORDERING_TOKEN_BYTES  8u
#define ORDERING_TOKEN_BASE   10000000u          /* A token is this plus the operation's number. */
#define ORDERING_TTL_UNIT_MS  UINT64_C(86400000) /* A long TTL is this times the operation's number. */
#define ORDERING_PIPELINE_MAX 3u

/* What a client has last seen of a key, for its conditions. */
struct ordering_sight {
    uint32_t writer; /* As in serial_op.reads. */
    size_t len;
    struct kv_stamp stamp;
};

enum ordering_quorum { ORDERING_DEFAULT, ORDERING_STRICT, ORDERING_ONE, ORDERING_LOCAL };

/* A pending request, which is the argument of its callback. */
struct ordering_call {
    struct bank_client *client;
    uint32_t op;
    enum ordering_quorum quorum;
    uint32_t least_homes; /* The replication factor when the request began. */
    bool hindered;        /* The client may pause, or has a very short timeout. */
    bool before;          /* As in kv_update. */
};

struct ordering_client {
    struct ordering_call calls[ORDERING_PIPELINE_MAX];
    uint32_t pending;
    uint32_t pursued; /* The bit of a key that the client gets next, without a pause; 0: none. */
    struct kv_request
        options; /* While there are faults, its flags, coordinator and timeout apply to each request. */
    struct ordering_sight sights[ORDERING_KEYS];
    struct reach reach;
    struct reach_key replicas[ORDERING_KEYS];
    struct kv_session *session;          /* NULL: the client uses none. */
    uint64_t session_hlc[ORDERING_KEYS]; /* The newest versions that the session has read or written. */
    struct ordering_sight session_sights[ORDERING_KEYS]; /* The latest versions, which may not count yet. */
};

struct ordering {
    struct bank *bank;
    struct ordering_client clients[BANK_CLIENTS];
    struct sim_timer look;
    uint64_t salt; /* It determines the schedule. */
    uint64_t start_us, beat_us, beats;
    uint32_t features;

    struct ordering_op *ops;
    uint32_t count, audit, losses[ORDERING_KEYS];
    struct ordering_verdict verdict; /* The first violation that was found during the run. */
};

static inline struct bytes ordering_key(uint32_t key)
{
    return bank_key(BANK_FIRST_ITEM + key);
}

static inline struct ordering_client *ordering_client_of(const struct bank_client *c)
{
    return &c->bank->ordering->clients[c - c->bank->clients];
}

static inline struct ordering_op *ordering_op_of(const struct ordering_call *call)
{
    return &call->client->bank->ordering->ops[call->op - 1];
}

enum ordering_txn { ORDERING_TXN_ANY, ORDERING_TXN_READS, ORDERING_TXN_ABORTS, ORDERING_TXN_COMMITS };

/* ordering_requests.c */
void ordering_put(struct bank_client *c, uint32_t key); /* One or several puts or deletes. */
void ordering_put_strictly(struct bank_client *c, uint32_t key);
void ordering_get(struct bank_client *c, uint32_t key, bool strict);
void ordering_scan(struct bank_client *c);
void ordering_update(struct bank_client *c, uint32_t key);
void ordering_transact(struct bank_client *c, uint32_t keys, enum ordering_txn kind);

/* A prelock and its claim count as one operation. */
void ordering_prelock(struct bank_client *c, uint32_t keys);
void ordering_claim(struct ordering_call *call, const struct kv_stamp *lock_ids);

/* ordering_results.c */
void ordering_trace(const struct ordering_call *call, const char *message);

/* Updates what the client can reach. */
void ordering_look(struct bank_client *c);
void ordering_on_put(const struct kv_result *r, void *arg);
void ordering_on_get(const struct kv_result *r, void *arg);
void ordering_on_page(const struct kv_scan_page *page, void *arg);
void ordering_on_update(const struct kv_result *r, void *arg);
void ordering_on_prelock(const struct kv_txn_result *r, void *arg);
void ordering_on_claim(const struct kv_txn_result *r, void *arg);
void ordering_on_txn(const struct kv_txn_result *r, void *arg);

#endif
