/* The ids of pages and tickets. Numbers are big-endian:
 *
 *     0     1                     17       25      29
 *     | v   | version of the key  | random | nonce |     a page under a version
 *     | t   | random 12 | nonce 4 | random | nonce |     a page under a ticket
 *     | t   | random 12 | nonce 4 | zeros          |     the ticket itself
 *     | s   | zeros                                |     the record of scan.c, whose guard never ends
 *     | p   | zeros               | random | nonce |     a private primary (client/txn/txn_private.h), which never has a value
 *
 * The nonce makes the row's key hash into the partition of the collection's key, so the row is available whenever the root is. */
#ifndef COLLECTION_PAGER_PAGE_ID_H
#define COLLECTION_PAGER_PAGE_ID_H

#include "base/prng.h"
#include "collection/pager/pager.h"
#include "model/paged.h"

enum guard_kind {
    GUARD_NONE = 0,
    GUARD_PRIVATE_PRIMARY = PRIVATE_PRIMARY_TAG,
    GUARD_SCAN_RECORD = 's',
    GUARD_TICKET = 't',
    GUARD_VERSION = 'v'
};

static inline enum guard_kind guard_kind_of(const struct page_id *id)
{
    return (enum guard_kind)id->bytes[0];
}

static inline bool page_id_eq(const struct page_id *a, const struct page_id *b)
{
    return memcmp(a, b, sizeof *a) == 0;
}

/* A guard is an id that ends in zeros. */
struct page_id guard_of(const struct page_id *id);
struct page_id guard_from_version(struct kv_stamp version);
struct page_id guard_new_ticket(struct bytes key, uint32_t partitions, struct prng *prng);
uint64_t guard_hlc(const struct page_id *guard); /* For a guard that is a version. */
bool guard_is_below(const struct page_id *guard, struct kv_stamp version);

struct page_id page_id_new(struct bytes key, const struct page_id *guard, uint32_t partitions,
                           uint64_t random);

/* `room` has space for the key and PAGE_SUFFIX_BYTES. */
struct bytes page_key_of(struct bytes key, const struct page_id *id, uint8_t *room);

/* Returns the collection's key, or nothing if `page_key` names no page or ticket. */
struct bytes page_key_split(struct bytes page_key, struct page_id *id);

#endif
