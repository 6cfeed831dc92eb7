/* Finds the expiry times of the keys that exist when a client begins to track their prefix with BCAST. The watch reports
 * only later writes, and the client may read through another gateway.
 *
 * One scan at a time serves all new prefixes. A key can expire before the scan reaches it, so the scan ends with an
 * invalidation of everything for the clients that have waited for it.
 *
 * A scan returns the TTLs of keys, but not those of hash fields. Every value that may be a hash is therefore *inspected* with a get.
 * The gateway keeps one time for each key, so it inspects a hash again after each expiry of a field.
 *
 * While the gateway may lack a client's expiry times, it invalidates everything for that client once per second. */
#ifndef GATE_REDIS_EXPIRY_SCAN_H
#define GATE_REDIS_EXPIRY_SCAN_H

#include "gate/redis/tracking/deadlines.h"
#include "kv.h"

struct redis;

/* {0} is the initial state. */
struct expiry_scan {
    enum { EXPIRY_SCAN_IDLE, EXPIRY_SCAN_DATABASE_0, EXPIRY_SCAN_OTHER_DATABASES } state;
    bool wanted; /* Some prefix may be waiting for the next scan. */
    size_t prefix_len;
    uint8_t prefix[KV_KEY_MAX_BYTES];
    bool has_next_page; /* The scan waits for the inspections, and continues at `next_page`. */
    struct kv_cursor next_page;
    uint8_t next_page_key[KV_KEY_MAX_BYTES];
    struct deadlines uninspected; /* Each key has the time from which its expiries are unknown. */
    uint32_t inspections;         /* In flight. */
    uint64_t resume_ms;           /* After a lack of room, no scan begins before this time of the loop. */
};

/* Call this when a client has added prefixes. */
void expiry_scan_request(struct redis *redis);

/* Call this when the watch may have missed writes. All prefixes are scanned again. */
void expiry_scan_reset(struct redis *redis);

/* Finds the next expiry of a hash that has just been invalidated. */
void expiry_scan_inspect(struct redis *redis, struct bytes key);

/* Call this when an expiry time was dropped for lack of room. All prefixes are scanned again after a pause. */
void expiry_scan_overflow(struct redis *redis);

/* Call this once per second. It begins a scan that had to wait, or that has failed. */
void expiry_scan_tick(struct redis *redis);

#endif
