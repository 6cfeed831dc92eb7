/* What a session has read and written, in bounded space (docs/internals/multi-key.md#sessions).
 *
 * Recent versions are listed exactly, as entries. An entry is *settled* once a majority of its key's replicas is known
 * to hold the version or a newer one. Only a settled entry may be evicted. Its key then enters the summary, a Bloom filter,
 * and a key in the summary is read from a strict majority.
 *
 * A strict write, a write that a majority of the replicas has acknowledged, and a majority read settle
 * their version. Any other entry is settled later by a majority read, which completes read repair before
 * it returns. That read needs the key, so an entry holds the key rather than its hash. A write reserves
 * room for its entry before it is sent. Without that room it uses a strict majority, which settles its
 * version.
 *
 * The entry of a mergeable row also has the version vector, because a larger timestamp does not show that
 * a row includes another. Concurrent writes leave several entries, and a read must include all of them.
 * The size of a vector is not known in advance, so an entry whose vector does not fit keeps only the
 * timestamp. Such an entry is met by the same state, or by the merge of all members' states. */
#ifndef CLIENT_SESSION_TOKEN_H
#define CLIENT_SESSION_TOKEN_H

#include "kv_session.h"
#include "model/ring_value.h"
#include "model/row.h"

#define SESSION_SUMMARY_BYTES 256u
#define SESSION_ENTRIES_BYTES 1950u /* the room for encoded entries */
#define SESSION_DEAD          1u    /* `expires_hlc` of a tombstone, or of a row that was seen expired */

struct session_entry {
    struct blob *key;
    struct stamp stamp;
    struct blob
        *context; /* the version vector of a mergeable row; NULL for a plain row, or if it did not fit */
    uint64_t expires_hlc; /* 0: never */
    bool settled;
    bool complete; /* It includes whatever the summary stands for, so its key needs no majority. */
};

/* Clusters often share a name, but never a store id. */
struct session_cluster {
    uint64_t hash;
    uint32_t member; /* the oldest member when the session was last used; 0: it has not been used */
    uint64_t store_id;
};

/* {0} is a new session. */
struct session_token {
    struct session_cluster cluster;
    uint64_t hlc;                  /* No version that the session has seen is later. */
    struct session_entry *entries; /* least recently used first; a mergeable key may have several */
    size_t count;
    uint8_t summary[SESSION_SUMMARY_BYTES];
};

/* An unsettled entry for `row`, which must not be absent. KV_E_CORRUPT, KV_E_NO_MEMORY. */
int session_entry_of(struct blob *key, const struct row *row, struct session_entry *out);
struct session_entry session_entry_ref(const struct session_entry *e);
void session_entry_release(struct session_entry *e);
size_t session_entry_bytes(const struct session_entry *e);

/* Whether `row` includes the entry's version, or a write that replaced it. */
bool session_entry_met_by(const struct session_entry *e, const struct row *row);

void session_token_deinit(struct session_token *t);

void session_token_saw_time(struct session_token *token, uint64_t hlc);

/* Binds the token to the cluster that has this ring. False: the token belongs to another cluster. */
bool session_token_bind(struct session_token *t, uint64_t cluster_hash, const struct ring_value *ring);

/* Whether the session may have seen a version of the key that no entry describes. */
bool session_token_needs_majority(const struct session_token *t, struct bytes key);

/* Whether the session may have seen any version of the key. */
bool session_token_knows(const struct session_token *t, struct bytes key);

/* The encoded size of the unsettled entries, and the first of them for a key (NULL: there is none). */
size_t session_token_unsettled_bytes(const struct session_token *t);
const struct session_entry *session_token_unsettled(const struct session_token *t, struct bytes key);

/* Adds a reference to `e`, and evicts settled entries to make room. If `partial` is NULL, `e` replaces all that the token
 * knows of its key. Otherwise it replaces only the entries that the row `partial` meets. An error changes nothing.
 * KV_E_OVERLOADED: `e` is unsettled and does not fit. KV_E_NO_MEMORY. */
int session_token_add(struct session_token *t, const struct session_entry *e, const struct row *partial);

/* Removes the entries of a key. */
void session_token_forget(struct session_token *t, struct bytes key);

/* Notes that the session has seen a version of the key that a majority of its replicas holds. */
void session_token_summarize(struct session_token *t, struct bytes key);

/* Marks the entry that has the key and the stamp of `e` as settled, if it is still there. */
void session_token_settle(struct session_token *t, const struct session_entry *e);

/* Returns the least recently used unsettled entry and makes it the most recent, so that an entry which cannot be settled
 * does not block the others. NULL: all are settled. */
const struct session_entry *session_token_next_unsettled(struct session_token *t);

void session_token_encode(const struct session_token *t, char out[KV_SESSION_TOKEN_BYTES]);

/* KV_E_INVALID, KV_E_NO_MEMORY; `out` is then empty. */
int session_token_decode(struct bytes text, struct session_token *out);

#endif
