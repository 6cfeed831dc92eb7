/* A libkv client for scenarios. It has one request at a time, which goes through a chosen node. */
#ifndef SIM_SCENARIOS_WRITER_H
#define SIM_SCENARIOS_WRITER_H

#include "sim/scenarios/scenario.h"
#include "sim/world/internal.h"

#define PATIENT_MS 30000u

struct writer {
    struct sim_kv *kv;
    bool busy, unordered;
    int status;
    struct kv_stamp version;
    char value[8];
    size_t siblings;
};

/* The callback of every request. Its argument is the writer. */
void writer_on_result(const struct kv_result *result, void *writer);

void writer_submit(struct writer *w, uint32_t node, uint32_t flags, struct client_order order);
void writer_begin_put(struct writer *w, uint32_t node, const char *key, const char *value);
void writer_begin_txn(struct writer *w, const struct kv_txn *txn, const struct kv_request *request);

/* Waits for the cluster's start, and connects the writer to the node through a put of another key. */
void writer_connect(struct run *r, struct writer *w, uint32_t node);

/* Runs the simulation until the request has ended, and returns its status. */
int writer_await(struct run *r, struct writer *w);

/* Changes the key "k", and waits for the status. */
int writer_update(struct run *r, struct writer *w, uint32_t node, struct kv_update change);

/* Whether a new client reads this value through the node. */
bool is_read_as(struct run *r, uint32_t node, uint32_t flags, const char *key, const char *value);

#endif
