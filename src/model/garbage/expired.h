/* The rule by which an expired row loses its payload before it can be collected. server/node/recovery/expiry.h decides when.
 *
 * The row becomes a tombstone with the same stamp and round flags. Digests cover only the key and the stamp, so replicas that
 * have dropped the payload and replicas that have not count as equal. Both forms win and lose the same merges, and a renewal
 * carries its own payload under a newer stamp. An emptied value would not do, because a lagging clock would take it for alive.
 *
 * Two kinds of row keep their payload:
 *
 *   - A wrapped row has a version and perhaps a lock in its payload. A lock judges the expiry at its acquisition.
 *   - The tombstone of a paged collection's root would allow the collector to delete the pages without its fence. */
#ifndef MODEL_EXPIRED_H
#define MODEL_EXPIRED_H

#include "model/row.h"

#define EXPIRY_KEEP_MS 600000u /* How long an expired row keeps its payload by default. */

/* When the payload of a row with this header expires, or 0 if the payload must stay. The header does not reveal a root. */
uint64_t row_payload_expiry(const struct row *head);

static inline bool row_payload_has_expired(const struct row *head, uint64_t by_hlc)
{
    uint64_t expiry_hlc = row_payload_expiry(head);
    return expiry_hlc && expiry_hlc <= by_hlc;
}

/* The tombstone that replaces a whole row whose payload has expired by `by_hlc`. It is absent if the row must stay. */
struct row row_without_expired_payload(const struct row *row, uint64_t by_hlc);

/* Whether a visible row is dead at `hlc`, perhaps only because it has expired. Such a row says nothing about the renewals that its
 * node was not sent. An old tombstone may have replaced an expired value, so only a recent one proves a delete. */
bool row_may_have_expired(const struct row *visible, uint64_t hlc, uint32_t keep_ms);

#endif
