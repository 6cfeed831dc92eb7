/* Recognises the rows of paged collections (base/collection_magic.h). */
#ifndef MODEL_PAGED_H
#define MODEL_PAGED_H

#include "base/collection_magic.h"
#include "model/row.h"

/* Returns the size of the whole collection if the row's visible value is a root, and otherwise 0. */
uint64_t row_paged_bytes(const struct row *row, struct bytes payload);

static inline bool row_is_root(const struct row *row)
{
    return row->payload && row_paged_bytes(row, blob_bytes(row->payload)) > 0;
}

/* The id of a ticket ends in zeros (collection/pager/page_id.h). */
static inline bool collection_is_ticket_key(struct bytes key)
{
    return collection_is_page_key(key) && be64_get(key.data + key.len - sizeof(uint64_t)) == 0;
}

/* A private primary of libkv has the name of a page, which hides it from scans and watches. */
#define PRIVATE_PRIMARY_TAG 'p'

static inline bool key_is_private_primary(struct bytes key)
{
    return collection_is_page_key(key) && key.data[key.len - PAGE_ID_BYTES] == PRIVATE_PRIMARY_TAG;
}

/* Whether the row is a page, a root or a long commit record. */
bool row_needs_large_support(struct bytes key, const struct row *row, struct bytes payload);

#endif
