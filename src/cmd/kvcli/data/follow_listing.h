/* The keys and values that `kvcli follow --exec` passes to its command, built from the events of a watch.
 *
 * An expiry does not remove a key at once. An outage prevents services from renewing their keys, so the key stays until the watch
 * has heard from its nodes after the expiry, and after an outage every key gets one more TTL before it is removed.
 *
 * An outage of writes alone is invisible to the watch. An expiry therefore also needs a check, a read that finds the key
 * absent (follow_check.h). The check is repeated for as long as the key stays.
 *
 * All times are milliseconds of one monotonic clock. */
#ifndef CMD_KVCLI_FOLLOW_LISTING_H
#define CMD_KVCLI_FOLLOW_LISTING_H

#include "base/buf.h"
#include "base/list.h"
#include "base/map.h"
#include "kv_follow.h"

#define LISTING_OUTAGE_MS    2500u  /* A healthy watch hears from each of its nodes once per second. */
#define LISTING_GRACE_MAX_MS 60000u /* The longest that an outage extends a TTL. */
#define LISTING_RECHECK_MS   1000u  /* The pause between two checks of one key. */
#define LISTING_SLOW_MS 500u /* A slower check may have waited for a disk, so a second check must agree. */

struct listing {
    struct map by_hash;
    struct list entries, expired;
    size_t count;
    uint64_t confirmed_ms; /* The watch was complete as of this time; 0 until it first is. */
    uint64_t recovered_ms; /* When the last outage ended; 0 if there was none. */
    bool has_ttls;         /* Some key has had a TTL. */
    uint64_t changes;      /* How often a key or a value has changed. A renewal is no change. */
};

void listing_init(struct listing *l);
void listing_deinit(struct listing *l);

/* Applies a put, a delete or an expiry. Returns KV_OK or KV_E_NO_MEMORY. */
int listing_apply(struct listing *l, const struct kv_event *e, uint64_t now_ms);

/* Records that the watch was complete `lag_ms` ago, and removes the expired keys that this confirms. */
void listing_confirm(struct listing *l, uint64_t now_ms, uint64_t lag_ms);

/* Records that writes fail until `until_ms`. Every key gets one more TTL from then on. */
void listing_outage(struct listing *l, uint64_t until_ms);

/* Picks an expired key whose check is due; false if there is none. `key` is valid until the listing changes. */
bool listing_next_check(struct listing *l, uint64_t now_ms, struct bytes *key);

/* Records the status of the check that was picked at `asked_ms`. Returns whether renewals of the key may be failing. */
bool listing_checked(struct listing *l, struct bytes key, uint64_t asked_ms, int status, uint64_t now_ms);

/* Appends a key and its value to a state for listing_equals. Returns KV_OK or KV_E_NO_MEMORY. */
int listing_state_append(struct buf *state, struct bytes key, struct bytes value);

/* Whether the listing has exactly the keys and values of `state`, apart from the expired keys that it keeps. */
bool listing_equals(const struct listing *l, struct bytes state);

/* Returns the status with which a consistent listing of these keys must fail, and its reason; or KV_OK. */
int listing_obstacle(const struct listing *l, const char **why);

/* Replaces `out` with one line per key, sorted by key: KEY<TAB>VALUE, or a JSON object. Returns KV_OK or KV_E_NO_MEMORY. */
int listing_render(const struct listing *l, bool json, struct buf *out);

#endif
