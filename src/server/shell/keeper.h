/* Keeps the node's access list (model/access/list.h): stores it, exchanges it with the members, and gives it to gateways.
 *
 * A node tells a member its list's number whenever either has connected, or the list has changed. The member replies with a
 * newer list, or else is offered this one. The exchange is repeated each second until it has completed, so one path between
 * any two members is enough to spread a list.
 *
 * A member that starts may have missed a revocation. It reads no client's request until every member has answered or has
 * proved unreachable, or until KEEPER_WAIT_US has passed. A node that has just joined, or whose stored list is unusable, has
 * nothing to fall back on, and also waits for at least one answer. */
#ifndef SHELL_KEEPER_H
#define SHELL_KEEPER_H

#include "model/message.h"

#define KEEPER_WAIT_US UINT64_C(5000000)

struct conn;
struct keeper;
struct shell;

struct keeper_options {
    const char *cluster;
    const char *data; /* The directory in which the list is stored, or NULL. */
    bool joins;       /* The node has never been a member. */
};

/* Does nothing without TLS, in which case the other functions do nothing either. KV_E_NO_MEMORY. */
int keeper_start(struct shell *s);
void keeper_destroy(struct keeper *k);

/* Returns whether the message was the keeper's. It looks at a WELCOME, but leaves that to the core. */
bool keeper_message(struct shell *s, struct conn *c, const struct message *m);

/* An attempt to reach the member has failed, or its connection has ended. */
void keeper_member_lost(struct shell *s, uint32_t member);

bool keeper_holds_clients(const struct shell *s);

/* At the end of each turn. Returns true once, when the clients are no longer held. */
bool keeper_releases_clients(struct shell *s);

/* Once a second. */
void keeper_tick(struct shell *s);

void keeper_credentials_reloaded(struct shell *s);

#endif
