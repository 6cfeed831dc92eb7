/* The feature gates. An older release cannot read what the features of a later one store, so nothing of that kind may
 * exist until every member is upgraded. Nodes exchange the level of each gate (enum support_level) in HELLO and WELCOME,
 * and persist it.
 *
 * SUPPORT_ALL is revoked when a member turns out to run an older release, so an upgrade can be rolled back. The first
 * such row or ring raises the level to SUPPORT_IN_USE, which is final. Part of internal.h. */
#ifndef NODE_SUPPORT_H
#define NODE_SUPPORT_H

#include "model/message.h"

struct node;
struct peer;

enum features {
    FEATURES_MERGEABLE, /* 0.4.0: mergeable rows, the rows of transactions, and rings with data centres. */
    FEATURES_ORDERING,  /* 0.5.0: verdicts on puts, and guarded rows. */
    FEATURES_LARGE,     /* 0.6.0: long commit records and paged collections. */
    FEATURES_SEALING, /* 0.7.0: sealed locks. Older releases can read them, so this gate never becomes final. */
    FEATURES_FENCING, /* 0.8.0: the collector's fence with the least version. This gate never becomes final either. */
    FEATURES_COUNT,
};

struct support {
    uint8_t level[FEATURES_COUNT];
    uint8_t stored[FEATURES_COUNT];
    uint8_t writing[FEATURES_COUNT]; /* SUPPORT_NONE: no write of META_SUPPORT is in progress. */
};

static inline bool support_allows(const struct support *s, enum features features)
{
    return s->level[features] >= SUPPORT_ALL;
}

static inline bool support_is_used(const struct support *s, enum features features)
{
    return s->level[features] == SUPPORT_IN_USE;
}

void support_restore(struct node *n, struct bytes stored);
int support_ring_set(struct node *n);
void support_written(struct node *n, int status);

/* Why a node of this release must be kept out of the cluster, or NULL. */
const char *support_excludes(const struct node *n, enum release release);
void support_heard(struct node *n, struct peer *p, enum release release,
                   const uint8_t theirs[FEATURES_COUNT]);
/* Logs that an excluded peer has answered, and disconnects from it. */
void support_disconnect(struct node *n, struct peer *p);

/* Records that this node is about to create or store something that an older release cannot read. */
void support_use(struct node *n, enum features features);
void support_use_row(struct node *n, struct bytes key, const struct row *row, struct bytes payload);

#endif
