/* The latest accepts of the keys on which proposers compete.
 *
 * Rival proposers build on each other's undecided rows, so the rows of such a key form a tree, and its accepts arrive in
 * any order. A replica cannot tell yet which branch will be decided. It holds the accepts here until later ones show
 * that, and only then appends them to the key's chain (deeds.h). */
#ifndef NODE_CONDITIONAL_FORKS_H
#define NODE_CONDITIONAL_FORKS_H

#include "base/list.h"
#include "base/map.h"
#include "model/deed.h"

#define FORK_ACCEPTS 32u /* The most accepts that are held for one key. */
#define FORKS_MAX_BYTES \
    (1u << 20) /* Beyond this, the key that was written least recently is settled at once. */

/* What an accept says about the origin of its row. It is true whether or not the replica has accepted the row. */
struct accept {
    struct stamp row, base;
    bool base_put;    /* No round has made the base. */
    bool keeps_chain; /* The key needs a chain even if it has no deeds. */
    uint32_t deed_count;
    const struct deed *deeds;
};

/* The held accepts from which a row descends. The row's own accept comes first, and each was made from the next. */
struct ancestry {
    const struct accept *accepts[FORK_ACCEPTS];
    uint32_t count;
};

/* All zero is empty. */
struct forks {
    struct map by_token;
    struct list by_use;
    size_t bytes;
};

typedef void forks_settled_fn(void *arg, uint64_t token, const struct accept *accept);

bool forks_holds(const struct forks *all, uint64_t token);

/* Copies the accept, or drops it without memory. Older accepts on the winning branch, of any key, may leave through
 * `settled`, in the order of their ballots. */
void forks_add(struct forks *all, uint64_t token, const struct accept *accept, forks_settled_fn *settled,
               void *arg);

/* The result is valid until the next forks_add. */
void forks_trace(const struct forks *all, uint64_t token, struct stamp row, struct ancestry *out);

void forks_deinit(struct forks *all);

#endif
