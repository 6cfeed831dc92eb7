/* The invariant "served": while nothing fails and nothing is overloaded, no request ends as timeout or
 * unavailable, however far apart the machines are. The other invariants accept any failed request, because they
 * expect faults; so they cannot see a timer that is too short for the network.
 *
 * Exemptions, which are all exceptions of the guarantee: the timeout of a conditional write, strict put or transaction that met a
 * ring change; a request without KV_PATIENT whose key a slow Redis command holds; and a request that is confined to a site which
 * has left the ring (retired.h). */
#ifndef SIM_SERVED_H
#define SIM_SERVED_H

#include <stdint.h>

#define SERVED_ROUND_TRIP_MAX_US UINT64_C(400000) /* the longest round trip that the guarantee covers */

struct client_done;
struct sim;

struct served {
    bool watching;
    char failure[300]; /* the first request that failed; "": none */
};

/* Gives every link a round trip of up to SERVED_ROUND_TRIP_MAX_US. The seed chooses the distance, and whether
 * the nodes form sites and the clients stand beside them. */
void served_spread_out(struct sim *s, uint64_t seed);

/* Whether a request may name its coordinator. It must fail once the site of that node is retired, which is no fault. */
bool served_allows_via(const struct sim *s);
/* Judges a request that libkv has finished. */
void served_judge(struct sim *s, struct client_done *done);

#endif
