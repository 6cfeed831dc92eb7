/* Removals that have to search more pages than fit into memory. Only this folder uses them.
 *
 * A sieve reads each leaf once, notes the runs of items to remove, and forgets the leaf. The trees change only when the search is
 * complete. Until then, `items.sieve` carries the progress from one run of the command to the next. */
#ifndef COLLECTION_SIEVE_H
#define COLLECTION_SIEVE_H

#include "collection/items.h"

/* Whether `count` members of a paged sorted set are too many to load their pages. */
bool sieve_is_needed(const struct items *items, uint32_t count);

/* These work as items_delete on a sorted set and as items_remove_equal, but leave the summary in `items` to the caller. */
void sieve_delete_members(struct items *items, uint32_t place, uint32_t count);
uint32_t sieve_remove_equal(struct items *items, struct bytes element, uint32_t count_max, bool backward);

#endif
