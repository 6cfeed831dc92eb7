/* A node on the minority's side of a network partition answers with the help of fallback nodes. If the client itself reaches
 * a majority of the key's replicas, it keeps that answer and asks another replica for a short time. A read then sees the
 * latest ordered write, and a put is ordered. The majority may have missed an unordered write, so a get returns the newer answer. */
#ifndef CLIENT_DETOUR_H
#define CLIENT_DETOUR_H

#include "model/message.h"

struct client;
struct client_request;
struct detour;
struct try;

/* Returns true if the request goes on at another node instead of taking this answer. */
bool detour_begin(struct client *c, uint64_t now_us, const struct try *t, const struct msg_response *m);
const struct msg_response *detour_kept(const struct client_request *r);

/* The kept answer is newer than `m`. The request goes on at another node, or takes the kept answer. */
void detour_dismiss(struct client *c, uint64_t now_us, struct client_request *r,
                    const struct msg_response *m);

/* No other node has answered, so the request takes the answer that it kept. */
void detour_give_up(struct client *c, uint64_t now_us, struct client_request *r);

/* Drops the answer that was kept, if any, and restores the deadline. */
void detour_end(struct client_request *r);

#endif
