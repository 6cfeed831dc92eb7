/* The lines of `scan --sort` and `scan --separator`: a scan's keys, collected in memory and put into byte order. */
#ifndef CMD_KVCLI_SORTED_KEYS_H
#define CMD_KVCLI_SORTED_KEYS_H

#include "base/buf.h"
#include "base/map.h"
#include "kv.h"

#define SORTED_LINES_MAX 1000000u
#define SORTED_MAX_BYTES (256u << 20)

struct sorted_key {
    struct map_link same_hash;
    struct kv_scan_entry entry; /* A level has only a key, which ends with the separator. */
    bool is_level;              /* The line stands for all keys that begin with it. */
    uint8_t bytes[];
};

struct sorted_keys {
    size_t prefix_len;      /* The separator counts only after the scan's prefix. */
    struct bytes separator; /* If it is empty, every key has its own line. */
    size_t lines_max, bytes_max;
    /* Private. */
    struct buf lines; /* An array of pointers to struct sorted_key. */
    struct map levels;
    size_t bytes;
};

/* Adds the next key of a scan that began at the first token. Returns KV_OK, KV_E_NO_MEMORY or KV_E_TOO_LARGE. Tokens are spread
 * evenly, so a listing that will clearly exceed `lines_max` is refused from its first pages. */
int sorted_keys_add(struct sorted_keys *s, const struct kv_scan_entry *entry);

/* Sorts the lines. */
void sorted_keys_finish(struct sorted_keys *s);

size_t sorted_keys_count(const struct sorted_keys *s);
const struct sorted_key *sorted_keys_at(const struct sorted_keys *s, size_t index);
void sorted_keys_deinit(struct sorted_keys *s);

#endif
