/* Cluster bootstrap; form.c describes the protocol. Part of internal.h. */
#ifndef NODE_FORM_H
#define NODE_FORM_H

#include "server/node/node.h"

struct peer;

struct founder {
    char name[NAME_MAX_BYTES + 1];
    char zone[NAME_MAX_BYTES + 1];
    char datacenter[NAME_MAX_BYTES + 1];
    struct addr addr;
    uint32_t weight;
    uint64_t store_id;      /* 0: not heard of */
    uint64_t accepted_hash; /* what it says it has accepted durably */
};

struct form {
    struct founder *founders; /* in order of name: ids are index + 1 */
    uint32_t count;
    uint32_t self; /* index */
    uint64_t initial_hash;
    struct blob *accepted; /* epoch 1 as we accepted it; NULL: not yet */
    uint64_t accepted_hash;
    bool durable; /* ... and it is on disk, so it may be told */
    bool writing;
    uint64_t retry_us;
    struct founder caller; /* a node that is no founder, and has a ring; no name: none */
    struct log_limit mismatch, stuck;
};

int form_init(struct node *n, const struct node_config *config, char error[256]);
int form_hash(struct node *n); /* what founders must agree on, once it is known. KV_E_NO_MEMORY */
bool form_active(const struct node *n);
const struct founder *form_find(const struct node *n, const char *name);
uint32_t form_id(const struct node *n, const struct founder *f);
void form_start(struct node *n);
void form_called(struct node *n, const struct message *hello); /* by a node that is no founder */
uint32_t form_caller_id(const struct node *n); /* as a peer, behind the founders; 0: there is none */
void form_welcomed(struct node *n, const struct peer *p);
void form_message(struct node *n, struct endpoint from, uint32_t member, const struct message *m);
void form_written(struct node *n, int status);
void form_tick(struct node *n);
uint64_t form_deadline_us(const struct node *n);
void form_deinit(struct node *n);

#endif
