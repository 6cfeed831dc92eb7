/* Selects the rows of a listing by their headers. A search for a few rows then neither sorts nor copies the others. */
#ifndef MODEL_ROW_FILTER_H
#define MODEL_ROW_FILTER_H

#include "model/garbage/expired.h"

enum row_filter_kind {
    FILTER_NONE,
    FILTER_COLLECTABLE, /* Tombstones, rows with an expiry time, and prunable rows. */
    FILTER_LOCKED,
    FILTER_EXPIRED, /* Rows whose payload has expired by `hlc`. */
};

struct row_filter {
    enum row_filter_kind kind;
    uint64_t hlc;
};

static inline bool row_filter_passes(struct row_filter filter, const struct row *head)
{
    switch (filter.kind) {
    case FILTER_COLLECTABLE: return head->flags & (ROW_TOMBSTONE | ROW_PRUNABLE) || head->expires_hlc;
    case FILTER_LOCKED: return head->flags & ROW_LOCKED;
    case FILTER_EXPIRED: return row_payload_has_expired(head, filter.hlc);
    case FILTER_NONE: break;
    }
    return true;
}

#endif
