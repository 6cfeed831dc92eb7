/* Finds the expiry times of the keys that exist when a client begins to track their prefix with BCAST. The watch reports
 * only later writes, and the client may read through another gateway.
 *
 * One scan at a time serves all new prefixes. A key can expire before the scan reaches it, so the scan ends with an
 * invalidation of everything for the clients that have waited for it. */
#ifndef GATE_REDIS_EXPIRY_SCAN_H
#define GATE_REDIS_EXPIRY_SCAN_H

#include "base/log.h"
#include "kv.h"

struct redis;

/* {0} is the initial state. */
struct expiry_scan {
    enum { EXPIRY_SCAN_IDLE, EXPIRY_SCAN_DATABASE_0, EXPIRY_SCAN_OTHER_DATABASES } state;
    bool wanted; /* Some prefix may be waiting for the next scan. */
    size_t prefix_len;
    uint8_t prefix[KV_KEY_MAX_BYTES];
    struct log_limit full_log;
};

/* Call this when a client has added prefixes. */
void expiry_scan_request(struct redis *redis);

/* Call this when the watch may have missed writes. All prefixes are scanned again. */
void expiry_scan_reset(struct redis *redis);

/* Call this once per second. It begins a scan that had to wait, or that has failed. */
void expiry_scan_tick(struct redis *redis);

#endif
