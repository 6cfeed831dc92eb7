/* The value of a lock's key, which is one line of text:
 *
 *     state=held token=1799040000123 lease_ms=10000 id=5f0c2a91d3b47e68 holder=web1 pid 4242 ttl_ms=10000
 *
 * The state is `held` or `released`. In both states, the key is free `lease_ms` after this version was written. The id is
 * random, and lets a contender recognise its own write. `ttl_ms` and `turn` are optional. They count towards the holder's 200 bytes,
 * so a client that does not know them reads them as a part of the holder. */
#ifndef CLIENT_LEASE_H
#define CLIENT_LEASE_H

#include "base/bytes.h"
#include "kv_lock.h"

#define LEASE_QUEUE_SUFFIX ".lock-queue" /* The keys of a lock's queue have this behind its name (queue.h). */
#define LEASE_MAX_BYTES    (KV_LOCK_HOLDER_MAX_BYTES + 100)
#define LEASE_TOKEN_MAX    ((UINT64_C(1) << 53) - 1)

struct lease {
    bool held;
    uint64_t token, lease_ms, id;
    char holder[KV_LOCK_HOLDER_MAX_BYTES + 1];
    uint64_t
        ttl_ms; /* The part of `lease_ms` for which a holder may be running, or 0 if it is not published. */
    uint64_t turn; /* The holder's place in the queue (queue.h), or 0. */
};

/* Whether the text fits into a record, and can be printed. */
bool lease_holder_is_valid(struct bytes holder);

/* Returns the length of the value. A long holder is shortened to make room for the optional fields. */
size_t lease_format(const struct lease *record, char out[LEASE_MAX_BYTES]);

/* Returns false for any other value, and for a record whose token has no successor. */
bool lease_parse(struct bytes value, struct lease *out);

/* Returns false unless the text is an id and nothing else. */
bool lease_parse_id(struct bytes text, uint64_t *out);

#endif
