/* A Bloom filter of tokens. The three bits of a token lie in one word, so a lookup costs one cache miss (Putze, Sanders and
 * Singler, 2007). With 16 bits for each key, it takes under 1 % of the absent keys for present, and with 4 bits about 16 %. */
#ifndef ROWS_KEY_FILTER_H
#define ROWS_KEY_FILTER_H

#include <stddef.h>
#include <stdint.h>

struct key_filter;

/* Returns an empty filter of at most `bytes`. NULL: there is no memory, or not one word fits. */
struct key_filter *key_filter_create(size_t bytes);

/* These two accept NULL. */
void key_filter_destroy(struct key_filter *f);
size_t key_filter_bytes(const struct key_filter *f);

void key_filter_add(struct key_filter *f, uint64_t token);
bool key_filter_may_have(const struct key_filter *f, uint64_t token);
void key_filter_prefetch(const struct key_filter *f, uint64_t token);

/* Adds the tokens of another filter of the same size. */
void key_filter_merge(struct key_filter *f, const struct key_filter *other);

/* Whether over a third of the bits are set, so that about 5 % of the absent keys pass. */
bool key_filter_is_crowded(const struct key_filter *f);

#endif
