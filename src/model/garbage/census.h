/* A count of rows, and of the dead rows among them that await garbage collection. */
#ifndef MODEL_CENSUS_H
#define MODEL_CENSUS_H

#include "model/garbage/expired.h"

struct census {
    uint64_t at_hlc; /* Rows that have expired by this time count as dead. */
    uint64_t rows;
    uint64_t pages;     /* Only a census of the store counts the pages of collections. */
    uint64_t key_bytes; /* The sum of `key_cost` over all rows, in a census of the store. */
    size_t (*key_cost)(size_t key_len, const struct row *head, size_t payload_len); /* May be NULL. */
    uint64_t dead;
    uint64_t oldest_death_hlc; /* 0 if no row is dead. */
    uint64_t next_expiry_hlc;  /* 0 if no live row expires. */
    uint64_t
        payload_expiry_hlc; /* The earliest row_payload_expiry, whether past or future. 0 if there is none. */
};

static inline void census_add(struct census *c, const struct row *row)
{
    bool deleted = row->flags & ROW_TOMBSTONE;
    c->rows++;
    if (!deleted && !row->expires_hlc)
        return;
    uint64_t expiry_hlc = row_payload_expiry(row);
    if (expiry_hlc && (!c->payload_expiry_hlc || expiry_hlc < c->payload_expiry_hlc))
        c->payload_expiry_hlc = expiry_hlc;
    uint64_t death_hlc = deleted || row->expires_hlc < row->stamp.hlc ? row->stamp.hlc : row->expires_hlc;
    bool dead = deleted || row->expires_hlc <= c->at_hlc;
    uint64_t *earliest = dead ? &c->oldest_death_hlc : &c->next_expiry_hlc;
    c->dead += dead;
    if (!*earliest || death_hlc < *earliest)
        *earliest = death_hlc;
}

#endif
