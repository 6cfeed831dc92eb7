/* Rounds commit the Redis commands that depend on stored values. They are pure, and reach their host through port.h.
 *
 * A gateway's changes to a key wait in that key's line (line.h), so they do not conflict with each other. A round reads each key
 * into a cell, runs the commands at the front of the lines on the cells, and writes the result if the stored values have not
 * changed. Otherwise it makes another attempt. To a round, a command, a transaction and a script are all *members*.
 *
 * The members take effect at one instant, in the order in which they ran. That instant is the commit, or the last read of a round
 * that changes nothing. This rests on the following rules, and the planted bug round_RULE breaks each:
 *
 *     used_keys     The commit validates every key that a member has used, even if no member has written it.
 *     version       It requires the version of a key whose value was used. Presence is not enough.
 *     confirm       No reply rests on a remembered value before a later request has confirmed that value.
 *     snapshot      Separate reads of several keys are no snapshot, so they justify no reply.
 *     added_keys    Keys that were added to a snapshot are no part of it.
 *     in_time       A command joins only if the round's instant lies after the command's arrival.
 *     follower      For that purpose, a pipelined command arrives when its predecessor ends.
 *     joins_prelock The instant of a prelocked round is its prelock.
 *     old_time      A late command does not share a cell whose hash fields are judged at an old time.
 *     order         Commands that leave a round go back to where they waited, in their order.
 *     undo          A member that is refused or postponed leaves no change.
 *     unknown       A commit whose outcome is unknown is never repeated.
 *     ticket        A commit consumes the tickets of its pages (collection/pager/commit.h).
 *     root          A root is written on the condition of the key's version, even if the members have only overwritten the key.
 *     expiry        A value is remembered only together with its expiry.
 *     watch         The commit validates the watched keys.
 *     tombstone     A watched key that was written and removed again has changed.
 *     turns         A round gives back every turn that it has taken. */
#ifndef ROUND_ROUNDS_H
#define ROUND_ROUNDS_H

#include "round/forecast.h"
#include "round/line.h"
#include "round/port.h"

/* After this many conflicts, a change prelocks its keys, so that faster writers have to wait. A retry on one key is much
 * cheaper than a prelock, and a retry on several keys is not. */
#define STEP_CONFLICTS_ONE_KEY      16U
#define STEP_CONFLICTS_SEVERAL_KEYS 2U

/* A command has this many linearizable reads in flight, so that other requests find room in libkv and at the nodes. */
#define STEP_READS_MAX 128U

#define ROUND_ATTEMPTS_MIN \
    64U /* A slow network or a long wait in line must not use up a command's attempts. */
#define ROUND_ARENA_BYTES (64U << 20)

/* The rounds of one gateway. The host sets the first three fields, zeroes the others, and finally calls known_forget. */
struct rounds {
    const struct round_port *port;
    struct pager *pager;
    uint32_t conflicts_one_key; /* STEP_CONFLICTS_ONE_KEY, or less in the simulator. */
    struct map lines;           /* By the hashes of their keys. */
    uint64_t arrivals;
    struct last_value *known;
    size_t known_bytes;
    struct forecasts forecasts;
};

void round_lead(struct round_member *first); /* The member has the turn in the lines of all its keys. */

/* The members that have run in the current attempt. The list begins with the member that leads the round. */
const struct list *round_members(const struct step_state *step);

enum fetch_outcome {
    FETCH_DONE,
    FETCH_INTERRUPTED, /* The member must end its run. The round drops the reply, and decides what follows. */
    FETCH_TOO_MANY_KEYS,
};

struct fetch_order {
    /* Announces the read of a key, and may set its site (forecast.h). Returns false if memory has run out. */
    bool (*announce)(struct round_member *m, struct bytes key, uint64_t *site, void *arg);
    void (*done)(enum fetch_outcome outcome, void *arg);
    void *arg;
};

/* Makes further keys visible to the running member. Returns true if the round has them, and otherwise calls `done`, perhaps at once. */
bool round_fetch(struct step_state *step, const struct key_set *keys, struct fetch_order order);

/* The running member cannot get the pages of `cell`, and must end as after FETCH_INTERRUPTED. After KV_E_STALE, the round starts
 * again from the current roots. */
void round_lacks_pages(struct cell *cell, int status, const char *message);

#endif
