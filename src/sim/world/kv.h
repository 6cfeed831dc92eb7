/* A client of the simulated cluster that is libkv itself: its pure core, with the simulated network as its
 * shell. It retries, hedges, follows the ring and mints stamps as an application's does.
 *
 * A handle must be destroyed before the simulation. What a callback is given is borrowed, and it must not submit: it
 * runs inside a step of the core. */
#ifndef SIM_KV_H
#define SIM_KV_H

#include "client/client.h"
#include "sim/world/cluster.h"
#include "sim/world/machine_clock.h"

struct sim_kv;

/* A handle that knows all nodes' addresses. */
struct sim_kv *sim_kv_create(struct sim *s);
void sim_kv_destroy(struct sim_kv *kv);

/* The number by which events of sim/world/observer.h identify the client. */
uint32_t sim_kv_party(const struct sim_kv *kv);

/* As client_submit. */
/* It is told where a node can be reached now. */
void sim_kv_tell(struct sim_kv *kv, uint32_t node);

int sim_kv_submit(struct sim_kv *kv, const struct client_order *order);

/* Calls `sent` with each MSG_REQUEST that the handle sends from now on. `sent` must not use the handle. */
void sim_kv_tap(struct sim_kv *kv, void (*sent)(const struct message *m, void *arg), void *arg);

/* Sends `m` over a random connection, without the knowledge of the core. Returns false if there is no connection. */
bool sim_kv_inject(struct sim_kv *kv, const struct message *m);

/* For `us`, the handle receives nothing and its timers do not fire, as after SIGSTOP. */
void sim_kv_pause(struct sim_kv *kv, uint64_t us);

/* When the handle's pause and its machine's sleep are over. */
uint64_t sim_kv_resumes_us(const struct sim_kv *kv);
const struct machine_clock *sim_kv_clock(const struct sim_kv *kv);

/* The handle is cut off wherever `node` is; 0 stands for the links of all other clients. It must not have been used yet. */
void sim_kv_place(struct sim_kv *kv, uint32_t node);

/* Confines the handle to a data centre. It must not have been used yet. */
void sim_kv_set_datacenter(struct sim_kv *kv, const char *name);
void sim_kv_stop_after(struct sim_kv *kv, enum kv_txn_step step); /* See kv_txn_stop_after. */
void sim_kv_set_waits(struct sim_kv *kv);                         /* See client_set_waits. */

uint64_t sim_kv_time_ms(const struct sim_kv *kv); /* See kv_time_ms. */
uint64_t sim_kv_confirmed_time_ms(const struct sim_kv *kv);
uint32_t sim_kv_pending(const struct sim_kv *kv);

/* As client_follow, until sim_kv_unfollow or the handle's end. */
struct kv_follower *sim_kv_follow(struct sim_kv *kv, const struct client_following *following);
void sim_kv_unfollow(struct sim_kv *kv, struct kv_follower *follower);

#endif
