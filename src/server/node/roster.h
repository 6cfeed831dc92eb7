/* One member's view of the others, as its topology has it: SWIM, where all judge all, or heartbeats to a hub,
 * which judges alone. The two are called here and nowhere else. The calls mean what those of swim/ and hub/
 * mean. */
#ifndef NODE_ROSTER_H
#define NODE_ROSTER_H

#include "server/membership/hub/hub.h"
#include "server/membership/swim/swim.h"

/* One of the two is there; neither: this node is no member, or does not run. */
struct roster {
    struct swim *swim;
    struct hub *hub;
};

static inline bool roster_runs(const struct roster *r)
{
    return r->swim || r->hub;
}

/* `hub`: its id; 0: SWIM. The same times for both, so that they can be compared: how often one is asked or
 * speaks, how long it may be silent, how long a suspect has. KV_E_NO_MEMORY. */
int roster_create(struct roster *r, const struct swim_config *config, uint32_t hub);
void roster_destroy(struct roster *r);

/* `met`: SWIM takes the member to be alive. KV_E_NO_MEMORY. */
int roster_add(struct roster *r, struct now now, uint32_t member, const struct addr *addr, bool met);
void roster_remove(struct roster *r, uint32_t member);
void roster_heard(struct roster *r, struct now now, uint32_t member, uint64_t generation,
                  const struct addr *addr);

/* Lengthens the timeouts of `base` where they are too short for the longest round trip to a member. */
void roster_round_trip_set(struct roster *r, const struct swim_config *base, uint64_t round_trip_us);

int roster_lookup(const struct roster *r, uint32_t member, struct member_view *out); /* KV_E_NOT_FOUND */
bool roster_next_change(struct roster *r, struct member_change *out);

void roster_datagram(struct roster *r, struct now now, const struct addr *from, const struct message *m,
                     struct outbox *out);
void roster_message(struct roster *r, struct now now, struct endpoint from, const struct message *m,
                    struct outbox *out);

void roster_tick(struct roster *r, struct now now, struct outbox *out);
uint64_t roster_deadline_us(const struct roster *r);
void roster_leave(struct roster *r, struct now now, struct outbox *out);
void roster_check(const struct roster *r);

#endif
