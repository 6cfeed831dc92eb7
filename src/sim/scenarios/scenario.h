/* Named stories. A scenario is a function that reads like a logbook: what happens to the cluster, one line
 * after the other, and what must be seen. Afterwards everything heals and all invariants are checked, as in
 * every run. docs/internals/testing.md, "Writing a scenario", says how to write one. */
#ifndef SIM_SCENARIO_H
#define SIM_SCENARIO_H

#include "model/ring_value.h"
#include "sim/world/fault.h"
#include "sim/workloads/workload.h"

/* By then a held stream has broken, and its data is lost. */
#define BROKEN_MS (SIM_HOLD_LIMIT_US / 1000 + 1000)

struct run;

struct scenario {
    const char *name;
    const char *text; /* one line for `kvsim list` */
    uint32_t nodes;
    void (*play)(struct run *r);
};

#define SCENARIO(play, nodes, text) const struct scenario scenario_##play = {#play, text, nodes, play}

/* All of them; `name` NULL behind the last. */
extern const struct scenario *const scenarios[];
const struct scenario *scenario_find(const char *name);

/* The topology that it is a story of; `any` for one that can be told of any. */
enum topology scenario_topology(const struct scenario *scenario, enum topology any);

/* After how long its members are set aside, and how long they may then come back with what they have; 0: none is. */
struct away_limits {
    uint64_t aside_us, return_us;
};
struct away_limits scenario_away_limits(const struct scenario *scenario);

/* Gives `world` the default timers of kvd, or tiny tables, if the scenario needs them. */
void scenario_set_timers(const struct scenario *scenario, struct sim_config *world);

/* ---- what a script may say: nodes are 1.., times in milliseconds ---- */

void say(struct run *r, const char *format, ...) __attribute__((format(printf, 2, 3)));
void rest(struct run *r, uint64_t ms);
void load(struct run *r, uint32_t ops_per_s); /* clients begin to work in the background */

void crash(struct run *r, uint32_t node);
void power_cut(struct run *r, uint32_t node);
void start(struct run *r, uint32_t node);
void stop(struct run *r, uint32_t node); /* gracefully; until it has left */
void move(struct run *r, uint32_t node); /* one that does not run will live at another address */
void exchange(struct run *r);            /* each that does not run will live where the next one did */
void tell(struct run *r, uint32_t node, uint32_t other);  /* the other's new address, at its next start */
void tell_clients(struct run *r, uint32_t node);          /* its address now */
void hold(struct run *r, uint32_t node);                  /* pauses it */
void hold_for(struct run *r, uint32_t node, uint64_t ms); /* returns at once */
void resume(struct run *r, uint32_t node);
void wipe(struct run *r, uint32_t node);
void cut_one_way(struct run *r, uint32_t from, uint32_t to);
void cut(struct run *r, uint32_t a, uint32_t b);
void split(struct run *r, uint32_t group); /* bit i: node i is on the other side; bit 0: the clients */
void clients_reach(struct run *r, uint32_t group); /* these nodes, and no others */
void heal(struct run *r);                          /* the network */
struct sim_link *link_of(struct run *r, uint32_t from, uint32_t to);
void slow_link(struct run *r, uint32_t from, uint32_t to, uint64_t ms);
void shift_clock(struct run *r, uint32_t node, int64_t ms);
void slow_disk(struct run *r, uint32_t node, uint64_t ms);
void fill_disk(struct run *r, uint32_t node, bool full);
void damage(struct run *r, uint32_t node, const char *key); /* its row is gone, and the node does not know */
void tear(struct run *r, uint32_t node,
          const char *key);               /* it is gone, and the store has noticed; NULL: all are */
void doubt(struct run *r, uint32_t node); /* its store may lack rows, by its own account; it has them all */

/* Changes of the ring, as an operator asks for them. */
uint32_t join(struct run *r); /* the node that does */
void leave(struct run *r, uint32_t node);
void set_factor(struct run *r, const char *datacenter, uint32_t factor);
void lose(struct run *r, uint32_t node); /* machine and disk are gone for ever; it is removed */
void put_back(struct run *r, uint32_t node, uint64_t ms); /* then it crashes, its disk is as it is now */

/* It is killed as soon as it has sent `count` more messages; after a minute without so many, too. */
void crash_after(struct run *r, uint32_t node, uint64_t count);

/* The node that hands most partitions over in the change that is under way. */
uint32_t displaced(struct run *r);
uint64_t epoch_of(struct run *r, uint32_t node);    /* of its ring; 0: it has none */
uint64_t compared_by(struct run *r, uint32_t node); /* partitions, since it was started */

/* A request of the scenario's own client, and its status. A get's value stays until the next request. */
int put(struct run *r, const char *key, const char *value, bool strict);
int put_once(struct run *r, const char *key, const char *value);                 /* sloppy, W is 1 */
int put_for(struct run *r, const char *key, const char *value, uint64_t ttl_ms); /* strict */
int del(struct run *r, const char *key, bool strict);
int get(struct run *r, const char *key, bool strict, const char **value);
bool was_proven(const struct run *r); /* the absence that it found */

/* ---- what must be seen: the first that is not ends the run ---- */

void expect_put(struct run *r, const char *key, const char *value, bool strict);
void expect_value(struct run *r, const char *key, const char *value, bool strict);
void expect_absent(struct run *r, const char *key);
void expect(struct run *r, bool seen, const char *what);

/* Calls expect_put or expect_value for SCENARIO_KEYS keys, named "PREFIX 0", "PREFIX 1" and so on. */
#define SCENARIO_KEYS 24
typedef void key_step(struct run *r, const char *key, const char *value, bool strict);
void for_keys(struct run *r, key_step *step, const char *prefix, const char *value, bool strict);

/* The time since `began_us` is within these bounds. */
void expect_elapsed(struct run *r, const char *what, uint64_t began_us, uint64_t least_ms, uint64_t most_ms);

/* Within `ms` so many stores have a row of the key, dead or alive: 0 is that all have purged it. */
void expect_rows(struct run *r, const char *key, uint32_t count, uint64_t ms);

/* Every other live node believes so within `ms`. */
void expect_dead(struct run *r, uint32_t node, uint64_t ms);
void expect_alive(struct run *r, uint32_t node, uint64_t ms);

/* Within `ms` the newest ring is in this phase. */
void expect_phase(struct run *r, enum ring_phase phase, uint64_t ms);

/* Within `ms` all changes are over, and the newest ring has so many members. */
void expect_members(struct run *r, uint32_t count, uint64_t ms);

/* Within `ms` the ring is at rest, and the node is set aside in it; or home of something. */
void expect_aside(struct run *r, uint32_t node, uint64_t ms);
void expect_home(struct run *r, uint32_t node, uint64_t ms);

/* Within `ms` the node, with another store under its old name, is a member in the place of `before`. */
void expect_replaced(struct run *r, uint32_t node, uint32_t before, uint64_t ms);

/* No node has called `node` dead so far. */
void expect_never_dead(struct run *r, uint32_t node);
bool takes_for_dead(struct run *r, uint32_t observer, uint32_t node);

/* How far a node takes its wall clock to be ahead of its peers'. */
int64_t lead_of(struct run *r, uint32_t node);

/* The homes of a key, in order, and its fallbacks. */
uint32_t places_of(struct run *r, const char *key, uint32_t out[PREFERENCE_MAX]);

struct sim *sim_of(struct run *r);
uint64_t seed_of(const struct run *r);

#endif
