/* What the rounds (rounds.h) need from their host: the requests of libkv, clocks, and the commands themselves. A round is named
 * by its step. The hosts are gate/redis/atomic/host.c and sim/workloads/paged_gateway.c. */
#ifndef ROUND_PORT_H
#define ROUND_PORT_H

#include "collection/root.h"
#include "kv_txn.h"
#include "round/step_state.h"

struct round_member;
struct rounds;

struct task {
    struct list link;
    void (*run)(struct task *task);
};

enum round_clock {
    ROUND_CLOCK_MONOTONIC,
    ROUND_CLOCK_CLUSTER,  /* As kv_confirmed_time_ms, which is 0 while the time is unknown or may be late. */
    ROUND_CLOCK_ESTIMATE, /* The cluster's time, or an earlier one while that is not known. */
};

enum member_trait {
    TRAIT_ONLY_READS,
    TRAIT_PLAIN_READ, /* By itself, the command is one get. */
    TRAIT_NATIVE,     /* By itself, it is one request that never conflicts, as INCR is. */
    TRAIT_SPLITS,     /* It can also work key by key. */
    TRAIT_STRICT,
    TRAIT_CACHES, /* Its client caches values. */
    TRAIT_OUT_OF_TIME,
    TRAIT_LEADS_PIPELINE, /* The first of its `followers` is next, and all earlier commands are in its round. */
    TRAIT_RAN_TOO_EARLY, /* It has just run, and will block or has overtaken a blocked client. */
};

enum round_event {
    ROUND_BEGINS, /* The host initialises its state. */
    ROUND_STARTS_AGAIN,
    ROUND_MEMBER_UNDONE,
    ROUND_MEMBERS_RAN,
    ROUND_STORED,
    ROUND_PERHAPS_STORED,
    ROUND_ENDS, /* The host frees its state. The replies follow. */
};

enum round_failure {
    ROUND_NOT_APPLIED,
    ROUND_NOT_SEPARABLE, /* Nothing was applied, but the commands of a transaction must not run one by one. */
    ROUND_OUTCOME_UNKNOWN,
};

struct round_port {
    size_t host_bytes; /* The size of the `host` of each step. */

    /* As kv_update, kv_txn and kv_reason. A read for WATCH has no step. */
    int (*update)(struct rounds *all, struct step_state *step, struct bytes key, const struct kv_update *u,
                  uint32_t flags, kv_result_fn done, void *arg);
    int (*txn)(struct step_state *step, const struct kv_txn *txn, struct kv_request request, kv_txn_fn done,
               void *arg);
    const char *(*reason)(void);

    uint64_t (*now_ms)(const struct rounds *all, enum round_clock clock);
    bool (*is_closed)(const struct rounds *all); /* Whether the host takes no further request. */
    struct paging_policy (*policy)(const struct rounds *all, struct bytes value, size_t inline_bytes,
                                   bool is_new);
    void (*defer)(struct rounds *all, struct task *task); /* Runs the task once, after this call. */
    bool (*slice_over)(const struct rounds *all);
    bool (*charge)(struct step_state *step, size_t bytes); /* Whether the round may hold so much memory. */
    void (*notify)(struct step_state *step, enum round_event event);

    bool (*has)(const struct round_member *m, enum member_trait trait);
    void (*run_alone)(struct round_member *m); /* It has its turn, and needs no round. */
    /* Optional. The member gets to see a key, whose value or one of whose fields expires in `stable_ms`; 0 means never. */
    void (*show)(const struct round_member *m, struct bytes key, uint64_t stable_ms);
    /* Runs the member on the visible cells, and returns whether it has ended. If not, its end defers `resume`. */
    bool (*run)(struct round_member *m, struct task *resume);
    /* Keeps the reply of that run, and adds its size. Returns false if the member's changes must be undone. */
    bool (*keep_reply)(struct round_member *m, size_t *reply_bytes);
    void (*drop_reply)(struct round_member *m);

    /* Each member ends with one of these, and the host then calls line_leave. `acked` is 0 if it is not known. */
    void (*succeed)(struct round_member *m, uint8_t acked);
    void (*fail)(struct round_member *m, int status, enum round_failure failure, const char *message);
};

#endif
