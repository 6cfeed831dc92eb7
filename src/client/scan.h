/* What scans offer to kvcli and to consistent listings beyond the public interface. */
#ifndef CLIENT_SCAN_H
#define CLIENT_SCAN_H

#include "kv.h"
#include "model/lock_log.h"

/* Flags of a struct kv_request. */

/* The page also reports the keys that any replica has locked. A page of kv_scan_range has dead keys too, and `marks`. */
#define CLIENT_SCAN_LOCKED_KEYS (1u << 29)
#define CLIENT_SCAN_LOCK_LOG \
    (1u << 30) /* Reads the lock log of the node `via`, from the position `after.token`. */
#define CLIENT_SCAN_LOCK_IMAGES (1u << 31) /* The node also logs images for a few seconds. */

struct client_scan_mark {
    bool is_dead, is_locked;
};

/* The page that the callback of kv_scan receives is the first member of this structure. */
struct client_scan_page {
    struct kv_scan_page page;
    uint32_t locked_count;
    const struct bytes *locked; /* A key that does not exist may be locked too. */
    struct lock_log_page lock_log;
    const struct client_scan_mark *marks; /* With `dead_keys` in the order: one for each entry. */
};

static inline const struct client_scan_page *client_scan_page_of(const struct kv_scan_page *page)
{
    return (const struct client_scan_page *)page;
}

#endif
