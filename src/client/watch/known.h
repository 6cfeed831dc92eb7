/* What a follower (follow.h) knows of each key, and what of it is still to be told.
 *
 * Rows come from several nodes, twice, late and in any order; the newest stamp counts, so no key goes back. Of a key
 * that changes faster than its changes are taken only the last is told. A delete is remembered for KNOWN_DEAD_MS: until
 * then an older row of the key is told from a new one by its stamp, afterwards by asking for the key.
 *
 * A delete that failed may be gone with the one home that had it. It is taken back if the program was told nothing of the
 * key, the node that is followed now lists an older value, and a get confirms that: should the delete turn up after all, it
 * comes to that node, which tells of it.
 *
 * There are two additions. A key that appears and dies between two events is still reported (`unsent`, `missed`). A key
 * returns to an older version if the cluster has lost the newer one (`rewinds`).
 *
 * A key stays live beyond its expiry, until a read has shown that it was not renewed (follow_expiry.c).
 *
 * A higher ballot supersedes an undecided round. A put survives the ballot of a guarded row,
 * though, and a watcher cannot see how a version was written. A ballot is therefore only a reason to read the key (`outbid`). */
#ifndef CLIENT_KNOWN_H
#define CLIENT_KNOWN_H

#include "base/heap.h"
#include "base/list.h"
#include "base/map.h"
#include "model/clock.h"
#include "model/pack.h"

#define KNOWN_DEAD_MS 600000u
/* A row as old as this, of a key that is not known, may be one whose delete is forgotten. */
#define KNOWN_OLD_MS 300000u

struct known_key {
    struct map_link same; /* token */
    struct list all;
    struct list link;         /* in known.news, or in known.dead */
    struct heap_node expires; /* `at` is on the hybrid clock; when the expiry is to be confirmed */
    uint64_t token;
    struct stamp stamp;
    struct stamp ballot; /* The latest ballot of a wrapped row. */
    uint64_t died_hlc;
    uint64_t round; /* of known.round, when a node last had it: not one that only has an older delete */
    struct row row; /* to be told: flags and size of the value, */
    struct bytes payload;
    struct blob *holder; /* and what that lies in */
    bool live, shown;    /* is; as it was told last */
    bool told;           /* ever: what is older would be a step back */
    bool disputed;       /* dead, and listed as alive since */
    bool expired;        /* and not deleted */
    bool absent;         /* no node had it: the same row may yet turn up */
    bool unsent;         /* `row` holds a put that has not been reported. */
    bool missed;         /* The key's end is to be reported although no put was. */
    bool outbid;         /* A round with a higher ballot has missed this version, and may supersede it. */
    bool assembled;      /* The key was reported as a paged collection since it was last listed. */
    uint32_t key_len;
    uint8_t key[];
};

struct known {
    struct map tokens;
    struct list all, news, dead;
    struct heap expiring;
    uint64_t round;
    uint64_t count;
    size_t bytes;       /* An estimate of the memory for the keys, without values that await delivery. */
    uint64_t since_hlc; /* When the watch began; 0 until then. Keys that died earlier are not reported. */
    bool forgets;       /* what was told: each row is news */
};

void known_init(struct known *k);
void known_deinit(struct known *k);
struct known_key *known_find(const struct known *k, struct bytes key);

/* A row that some node has; `holder`: what its payload lies in. With `silent` it is known, and not told. 1: it was not
 * taken, and the key is to be asked for: it is not known, the row is old and `news` is set; the row disputes a delete; or the
 * versions and the ballots disagree about the order. KV_E_NO_MEMORY. */
struct known_row {
    struct bytes key;
    struct row row; /* without its payload */
    struct bytes payload;
    struct blob *holder;
    bool news; /* it comes as a change, not as what was there at the beginning */
    bool silent;
    bool got;      /* it is the answer to a get */
    bool relisted; /* It comes from a listing, so the watch may have missed earlier versions. */
    bool rewinds;  /* It replaces a newer version, which the cluster has lost. */
    bool merged; /* It is the result of a merge, and replaces any other version with the same clock value. */
    uint64_t listed;     /* known.round when the watched node began to list this partition; 0 for a get. */
    struct stamp ballot; /* The outer stamp, if the node stores the row wrapped. */
};
int known_take(struct known *k, const struct known_row *r, uint64_t hlc);

/* Its homes say that there is none. */
void known_gone(struct known *k, struct known_key *e, uint64_t hlc);

/* Time has passed. */
void known_tick(struct known *k, uint64_t hlc);

/* Returns a key whose expiry is to be confirmed by `hlc`, or NULL. The caller must later end the key, or postpone it. */
struct known_key *known_take_due(struct known *k, uint64_t hlc);
void known_expire(struct known *k, struct known_key *e, uint64_t hlc);
void known_postpone(struct known *k, struct known_key *e,
                    uint64_t until_hlc); /* A newer version keeps its own time. */

/* Whether the known version of a live key had expired when a read was asked. */
static inline bool known_had_expired(const struct known_key *e, uint64_t asked_ms)
{
    return e->row.expires_hlc && hlc_to_ms(e->row.expires_hlc) <= asked_ms;
}

/* The next key to be told of; NULL: none. Its value is there until known_told. */
struct known_key *known_next(struct known *k);
void known_told(struct known *k, struct known_key *e);

/* Whether the next event of this key is a put. It precedes the end of a key that died before it was reported. */
static inline bool known_is_put(const struct known_key *e)
{
    return e->live || e->unsent;
}

static inline struct bytes known_bytes(const struct known_key *e)
{
    return bytes_of(e->key, e->key_len);
}

#endif
