/* When and how the client samples the time of its nodes. clock.h weighs the samples.
 *
 * The handshake gives the first sample. Further samples go along with the handle's traffic and need no timer, so an
 * idle handle sends nothing, and a program that blocks in its calls is listening when the answers arrive.
 *
 * A sample can be late by its round trip, plus the drift since it was taken. A slow sample is therefore
 * repeated at once, and a new sample replaces the previous one only if it is more exact or shows that the
 * previous one is wrong. For the reply's travel time, the client adds half of the connection's shortest round
 * trip. The TCP handshake counts as a round trip.
 *
 * Invariant: a connection has at most one unanswered question for the time. */
#ifndef CLIENT_TIME_SYNC_H
#define CLIENT_TIME_SYNC_H

#include "model/message.h"

#define CLIENT_TIME_ID UINT64_MAX /* The id of a question for the time. No request or watch reaches it. */

struct client;
struct client_node;

/* The state of one connection. */
struct time_sync {
    bool awaited;
    uint32_t retries;     /* The number of slow samples that may still be repeated at once. */
    uint32_t shortest_us; /* The shortest round trip, including that of the TCP handshake. */
    uint64_t asked_us;
    uint64_t sampled_us;
};

/* The TCP connection is made, and the first HELLO is being sent. */
void client_time_connected(struct client_node *p, uint64_t now_us);

/* Asks a connected node for another WELCOME. */
void client_time_greet(struct client *c, uint64_t now_us, struct client_node *p);

/* Takes the time from a WELCOME that answers a HELLO. */
void client_time_welcome(struct client *c, uint64_t now_us, struct client_node *p, const struct message *m);

/* Takes the time from a WELCOME that a node has sent because the cluster time has stepped (server/node/hlc.c). */
void client_time_stepped(struct client *c, uint64_t now_us, struct client_node *p, const struct message *m);

/* Takes a message with the id CLIENT_TIME_ID. */
void client_time_answer(struct client *c, uint64_t now_us, struct client_node *p, const struct message *m);

/* Asks the nodes whose samples are old. */
void client_time_refresh(struct client *c, uint64_t now_us);

/* Asks the nodes whose samples predate `since_us`. Returns true while an answer is worth waiting for. */
bool client_time_recheck(struct client *c, uint64_t now_us, uint64_t since_us);

#endif
