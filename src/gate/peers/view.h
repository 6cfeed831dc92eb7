/* The failure detector and the choice of the master, as a pure state machine: it has no sockets and reads no clock.
 *
 * A member is reachable if this gateway hears it, or hears a substitute that does. The master is the subject of a claim,
 * and every gateway adopts the highest claim whose master it can use. A gateway makes a new claim only when it can no longer
 * use its master.
 *
 * The failure detector draws these conclusions:
 *
 *     a link breaks, and the immediate redial is refused     the process has ended
 *     a link breaks, and is not back within VIEW_GRACE_MS    the member is not heard
 *     five heartbeat intervals pass in silence               the member is not heard
 *     a heartbeat lists a member that is not heard here      the member is live; only the link is broken
 *
 * A new claim names the oldest healthy gateway, so gateways with the same view make the same claim. Of two
 * claims in one epoch, the older master wins. A claim names a process, not an address, and a new process
 * begins in epoch 0, so a restart never takes the role back.
 *
 * An isolated gateway that hears no live substitute cannot name a better gateway, but its clients may
 * reach one. A stranded gateway refuses its clients, so a gateway counts as stranded only if they lose
 * nothing here and may gain elsewhere: it can serve neither reads nor writes, and at least half of its group
 * is silent. Substitutes whose process has ended serve no client, so they count neither in that group nor
 * towards the majority for a claim. */
#ifndef GATE_PEERS_VIEW_H
#define GATE_PEERS_VIEW_H

#include "gate/peers/protocol.h"

#define VIEW_SELF      0u    /* The slot of this gateway. */
#define VIEW_TICK_MS   100u  /* view_update must be called at least this often. */
#define VIEW_GRACE_MS  500u  /* The time in which a broken link can be replaced without any effect. */
#define VIEW_SETTLE_MS 3000u /* The time in which a new gateway expects to have found all others. */
/* The time for which a gateway must have been serving before it takes the clients of an isolated one. */
#define VIEW_RECOVERY_MS 4000u

enum view_history {
    VIEW_UNSEEN, /* The member has never been reachable. */
    VIEW_SEEN,
    VIEW_ENDED, /* The member's process is known to have ended. */
};

struct view_member {
    uint64_t instance; /* 0 marks a free slot. */
    uint64_t started_ms;
    bool substitute;
    enum peer_state state;
    bool demoted; /* See struct peer. */
    enum view_history history;
    uint64_t health_since_ms;
    uint64_t heard_until_ms;
    uint64_t distrust_until_ms; /* Until then, other members' reports that they hear this one are outdated. */
    /* From the member's latest heartbeat: */
    enum health health;
    struct claim claim;
    uint64_t hears[PEERS_MAX / 64]; /* One bit per slot. */
};

struct view {
    struct view_member members[PEERS_MAX];
    uint32_t member_count;
    uint32_t slot_count; /* One more than the highest slot that was ever used. */
    uint32_t master;     /* A slot, valid after view_update. */
    uint64_t clock_ms; /* The time for which this gateway has been running. It stands still during a pause. */
    uint64_t last_ms;
    uint64_t recovering_until_ms;
    bool has_a_quorum; /* An input: this gateway can serve reads or writes, even if it is isolated. */
    uint32_t news;     /* Bits of enum view_news. */
};

enum view_news {
    VIEW_CHANGED = 1 << 0, /* A member's state or the master has changed. */
    VIEW_URGENT = 1 << 1,  /* The other gateways should not have to wait for the next heartbeat. */
};

void peer_view_init(struct view *v, uint64_t now_ms, uint64_t instance, uint64_t started_ms);

/* Returns the new member's slot, or VIEW_SELF if the view is full. */
uint32_t view_add(struct view *v, uint64_t instance, uint64_t started_ms, bool substitute);
void view_remove(struct view *v, uint32_t slot);

/* Passes the time of a monotonic clock. Call it before each of the events below. */
void view_advance(struct view *v, uint64_t now_ms);

void view_set_health(struct view *v, enum health health);
void view_heartbeat_received(struct view *v, uint32_t slot, const struct heartbeat *h);
/* Any traffic proves that a member runs. Its heartbeats may be queued behind a large message. */
void view_traffic_received(struct view *v, uint32_t slot);
void view_link_broke(struct view *v, uint32_t slot);
/* The member's address refused a connection, or another process answered there. */
void view_refused(struct view *v, uint32_t slot);

/* Draws the conclusions from all events so far, and returns bits of enum view_news. */
uint32_t view_update(struct view *v);

void view_make_heartbeat(const struct view *v, struct heartbeat *out);
/* Whether this gateway has neither quorum, has no live substitute, and hears at most half of the substitutes that may still
 * run, itself included. */
bool view_is_stranded(const struct view *v);
bool view_hears(const struct view *v, uint32_t slot);
/* Whether `witness` is a substitute that is heard here, and that hears the member in `slot`. */
bool view_vouches(const struct view *v, uint32_t witness, uint32_t slot);

/* The interval grows with the number of gateways, which bounds the rate of each gateway's heartbeats. */
uint32_t view_interval_ms(const struct view *v);
uint32_t view_timeout_ms(const struct view *v);

#endif
