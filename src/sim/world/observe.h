/* How the parts of the simulator report events to the observer of sim/world/observer.h. */
#ifndef SIM_OBSERVE_H
#define SIM_OBSERVE_H

#include "sim/world/observer.h"
#include "sim/plan.h"

/* The last reported state of links, clocks and membership views. Any code may change these, so they are polled. */
struct observation;

/* NULL if the simulation has no observer. */
struct observation *observation_create(const struct sim *s);
void observation_destroy(struct observation *o);

/* Fills in the time and reports the event. Does nothing if `s` is NULL or has no observer. */
void observe(struct sim *s, struct sim_event event);
void observe_node(struct sim *s, enum sim_event_type type, uint32_t node, const char *text);

void observe_violation(struct sim *s, const char *invariant, struct bytes key, uint32_t node, uint32_t peer);
void observe_name(struct sim *s, uint32_t party, enum plan_action action, uint32_t client, uint32_t number);
void observe_offender(struct sim *s, uint32_t client, uint64_t began_us);

/* The key of a violation that concerns no key. */
#define NO_KEY ((struct bytes){NULL, 0})

/* Reports the links, clocks and disks that have changed since the last call. */
void observe_environment(struct sim *s);

/* Reports the ring and the membership view of a running node, where they have changed since the last call. */
void observe_view(struct sim *s, uint32_t node);

#endif
