/* Reads keys from Redis in pipelines, and converts their values to the form in which the gateway stores them. Redis may change a
 * key between two commands, so any step can find that the key has vanished or has another type.
 *
 * A large collection is read in pieces, so that it does not fill Redis's memory. Elements that are added or removed meanwhile may be
 * missed; all others are copied. A large list whose elements keep shifting is refused after three attempts. */
#ifndef CMD_KVCLI_IMPORT_FETCH_H
#define CMD_KVCLI_IMPORT_FETCH_H

#include "app/progress_line.h"
#include "cmd/kvcli/import/source.h"
#include "model/collection/stream.h"

enum import_state {
    IMPORT_LISTED,   /* Only the name is known. */
    IMPORT_DOUBTFUL, /* `kind` and `estimate` are known, but the value may be too large to read at once. */
    IMPORT_MEASURED, /* The value is small enough for that. */
    IMPORT_LARGE,    /* The collection must be read in pieces. */
    IMPORT_FETCHED,  /* `value` and `expires_ms` are ready to be stored. */
    IMPORT_STORED,
    IMPORT_SPARED,   /* The cluster has a lock of that name, which stays as it is. */
    IMPORT_VANISHED, /* The key was deleted or has expired since it was listed. */
    IMPORT_FAILED,   /* `reason` says why. */
};

/* How far a doubtful collection has been read in pieces. */
struct import_probe {
    uint64_t cursor; /* An index in a list, or the cursor of a scan. */
    struct stream_id next_id;
    size_t bytes;
};

struct import_key {
    struct buf name;
    enum import_state state;
    enum collection_kind kind;
    size_t estimate; /* Of the value's bytes. */
    uint64_t items;
    struct import_probe probe;
    struct buf value;
    bool has_records;    /* The stream has consumer groups, or counters that its entries do not imply. */
    uint64_t expires_ms; /* By the cluster's clock; 0: never. */
    char reason[256];
};

struct import_keys {
    struct import_key *at;
    size_t count;
    size_t string_max_bytes; /* The cluster's limit on values. */
    size_t collection_max_bytes;
    size_t
        inline_max_bytes; /* A larger collection is stored in pages, and a much larger one is read in pieces. */
};

/* Returns the first key in `state` after `previous`, which may be NULL, or NULL if there is none. */
struct import_key *import_keys_next(struct import_keys keys, enum import_state state,
                                    const struct import_key *previous);

void import_key_fail(struct import_key *key, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Reads the head of a reply about `key`. If its type is not the expected one, this updates the key's state and returns false. */
bool import_expect(struct source *s, struct import_key *key, enum resp_type type, struct source_reply *head);

#define TTL_MISSING (-2) /* From PTTL and HPTTL, if there is no such key or field. */

/* Relative TTLs stay correct when the clocks of Redis and the cluster differ. */
static inline uint64_t import_expiry(int64_t ttl_ms, uint64_t now_ms)
{
    return ttl_ms < 0 ? 0 : now_ms + (uint64_t)ttl_ms;
}

/* Advances the keys in IMPORT_LISTED. It reads no values, so a huge collection costs Redis nothing. */
void fetch_sizes(struct source *s, struct import_keys keys);

/* Advances the keys in IMPORT_DOUBTFUL. Redis builds a whole reply in memory, and evicts keys to make room for it. These
 * collections are therefore read in pieces until they end or prove large. The pieces are only counted, because together
 * they need not be a value that the key ever had. */
void fetch_probes(struct source *s, struct import_keys keys);

/* Advances the keys in IMPORT_MEASURED. A key whose type has changed returns to IMPORT_LISTED. TTLs are added to `now_ms`. */
void fetch_values(struct source *s, struct import_keys keys, uint64_t now_ms);

/* Does the same for one key in IMPORT_LARGE. The value has every element that the key had throughout. A list whose elements have
 * moved meanwhile returns to IMPORT_LISTED. */
void fetch_large(struct source *s, struct import_key *key, size_t max_bytes, uint64_t now_ms,
                 struct cli_progress *progress);

/* Whether the server has TTLs on hash fields, as Redis has from 7.4 on. */
bool source_has_field_ttls(struct source *s);

/* Adds the TTLs of fields to the hashes in IMPORT_FETCHED. */
void fetch_field_ttls(struct source *s, struct import_keys keys, uint64_t now_ms);

/* Adds the consumer groups to the streams in IMPORT_FETCHED. */
void fetch_groups(struct source *s, struct import_keys keys, uint64_t now_ms);

#endif
