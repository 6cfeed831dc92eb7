/* All that a node knows of collections: how their values begin (model/collection/collection.h), and how to recognise the root and
 * the pages of a large one (collection/root.h). */
#ifndef BASE_COLLECTION_MAGIC_H
#define BASE_COLLECTION_MAGIC_H

#include "base/bytes.h"

#define COLLECTION_MAGIC       "\0gureum"
#define COLLECTION_MAGIC_BYTES (sizeof COLLECTION_MAGIC - 1)
#define COLLECTION_ROOT_BIT    0x80U /* This bit is set in the byte after the magic. */

/* A page's key is the collection's key, this marker and the page's id. */
#define PAGE_MARKER       COLLECTION_MAGIC "/"
#define PAGE_MARKER_BYTES (sizeof PAGE_MARKER - 1)
#define PAGE_ID_BYTES     29U
#define PAGE_SUFFIX_BYTES (PAGE_MARKER_BYTES + PAGE_ID_BYTES)

static inline bool collection_is_root(struct bytes value)
{
    return value.len > COLLECTION_MAGIC_BYTES && (value.data[COLLECTION_MAGIC_BYTES] & COLLECTION_ROOT_BIT) &&
           memcmp(value.data, COLLECTION_MAGIC, COLLECTION_MAGIC_BYTES) == 0;
}

static inline bool collection_is_page_key(struct bytes key)
{
    return key.len > PAGE_SUFFIX_BYTES &&
           memcmp(key.data + key.len - PAGE_SUFFIX_BYTES, PAGE_MARKER, PAGE_MARKER_BYTES) == 0;
}

#endif
