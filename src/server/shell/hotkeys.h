/* The busiest keys of a node: a Space-Saving sketch (Metwally, Agrawal and El Abbadi 2005) over a random sample of
 * the requests. The sample thins out as the load rises, so the sketch sees a few thousand requests per second at most,
 * and every other request costs one decrement. Two sketches take turns, so that old traffic is forgotten. */
#ifndef UV_HOTKEYS_H
#define UV_HOTKEYS_H

#include "base/prng.h"
#include "model/activity.h"

#define HOTKEYS_COUNTERS    256u
#define HOTKEYS_WINDOW_US   UINT64_C(30000000)
#define HOTKEYS_SAMPLES_MIN 3u   /* A key that was sampled less often is not reported. */
#define HOTKEYS_PER_STRIDE  512u /* After this many samples within one second, the stride doubles. */
#define HOTKEYS_REQUEST     420u /* The weight of a whole request. Every replication factor divides it. */

/* What was sampled since the key took over its counter; these are lower bounds. */
struct hot_counter {
    uint64_t reads, writes;
    uint32_t samples;
    uint32_t key_size;
    uint8_t key[ACTIVITY_KEY_BYTES];
};

struct hot_sketch {
    uint32_t count;
    uint64_t tokens[HOTKEYS_COUNTERS];
    uint64_t ranks[HOTKEYS_COUNTERS]; /* Upper bounds: each includes the rank of the key that was replaced. */
    struct hot_counter counters[HOTKEYS_COUNTERS];
};

struct hotkeys {
    uint32_t skip;   /* Requests to pass over before the next sample. */
    uint32_t stride; /* One request in this many is sampled, on average. */
    uint32_t samples_in_second;
    uint64_t second_us;
    uint64_t since_us;  /* When the older sketch began. */
    uint64_t window_us; /* When the current sketch began. */
    uint32_t current;
    struct prng prng;
    struct hot_sketch sketches[2];
};

/* `h` must be zeroed. */
void hotkeys_init(struct hotkeys *h, uint64_t now_us, uint64_t seed);

/* Call this for every request, and hotkeys_add if it returns true. */
static inline bool hotkeys_sampled(struct hotkeys *h)
{
    return h->skip == 0 || (h->skip--, false);
}

void hotkeys_add(struct hotkeys *h, uint64_t now_us, struct bytes key, bool is_write, uint32_t weight);

/* Fills the hot_ fields of `report` with the busiest keys that begin with `prefix`. The report points into `out`, and
 * its keys into `h`. */
void hotkeys_report(struct hotkeys *h, uint64_t now_us, struct bytes prefix,
                    struct hot_key out[2 * HOTKEYS_COUNTERS], struct activity_report *report);

#endif
