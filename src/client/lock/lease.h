/* The value of a lock's key, which is one line of text:
 *
 *     state=held token=1799040000123 lease_ms=10000 id=5f0c2a91d3b47e68 holder=web1 pid 4242
 *
 * The state is `held` or `released`. In both states, the key is free `lease_ms` after this version was written. The id is
 * random, and lets a contender recognise its own write. The holder is the rest of the line. */
#ifndef CLIENT_LEASE_H
#define CLIENT_LEASE_H

#include "base/bytes.h"
#include "kv_lock.h"

#define LEASE_MAX_BYTES (KV_LOCK_HOLDER_MAX_BYTES + 100)
#define LEASE_TOKEN_MAX ((UINT64_C(1) << 53) - 1)

struct lease {
    bool held;
    uint64_t token, lease_ms, id;
    char holder[KV_LOCK_HOLDER_MAX_BYTES + 1];
};

/* Whether the text fits into a record, and can be printed. */
bool lease_holder_is_valid(struct bytes holder);

/* Returns the length of the value. */
size_t lease_format(const struct lease *record, char out[LEASE_MAX_BYTES]);

/* Returns false for any other value, and for a record whose token has no successor. */
bool lease_parse(struct bytes value, struct lease *out);

#endif
