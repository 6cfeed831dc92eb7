/* See support.h. */
#include "base/assert.h"
#include "model/paged.h"
#include "server/node/internal.h"

#define REFUSAL_TEXT(release)                                                                         \
    "this cluster uses features that older releases cannot read, so every node needs Gureum " release \
    " or later"

static const enum release ADDED_IN[FEATURES_COUNT] = {RELEASE_0_4, RELEASE_0_5, RELEASE_0_6, RELEASE_0_7,
                                                      RELEASE_0_8};

static const char *refusal_text(const struct node *n)
{
    if (n->support.level[FEATURES_LARGE] == SUPPORT_IN_USE)
        return REFUSAL_TEXT("0.6.0");
    return n->support.level[FEATURES_ORDERING] == SUPPORT_IN_USE ? REFUSAL_TEXT("0.5.0")
                                                                 : REFUSAL_TEXT("0.4.0");
}

void support_restore(struct node *n, struct bytes stored)
{
    for (size_t f = 0; f < FEATURES_COUNT; f++) {
        uint8_t level = f < stored.len && stored.data[f] ? stored.data[f] : SUPPORT_OWN;
        n->support.level[f] = n->support.stored[f] = level > SUPPORT_IN_USE ? SUPPORT_IN_USE : level;
    }
}

/* Passes the levels to the proposer and to the disk.
 * A write that fails is repeated with the next WELCOME or the next call of support_use. */
static void publish(struct node *n)
{
    struct support *s = &n->support;
    if (n->updates) {
        updates_guard(n->updates, support_allows(s, FEATURES_ORDERING));
        updates_trust_seals(n->updates, support_allows(s, FEATURES_SEALING));
    }
    if (s->writing[0] || memcmp(s->stored, s->level, sizeof s->level) == 0)
        return;
    struct bytes value = arena_copy(&n->out->arena, bytes_of(s->level, sizeof s->level));
    if (!value.len)
        return;
    memcpy(s->writing, s->level, sizeof s->level);
    node_write_meta(n, OP_SUPPORT, META_SUPPORT, value);
}

void support_written(struct node *n, int status)
{
    struct support *s = &n->support;
    if (status == KV_OK)
        memcpy(s->stored, s->writing, sizeof s->stored);
    memset(s->writing, SUPPORT_NONE, sizeof s->writing);
    if (status == KV_OK)
        publish(n);
}

const char *support_excludes(const struct node *n, enum release release)
{
    for (size_t f = 0; f < FEATURES_COUNT; f++)
        if (release < ADDED_IN[f] && n->support.level[f] == SUPPORT_IN_USE)
            return refusal_text(n);
    return NULL;
}

void support_disconnect(struct node *n, struct peer *p)
{
    if (log_may(n, &p->refused))
        outbox_log(n->out, LOG_ERROR, "event=old_release peer=%s text=\"%s\"", peers_name(n, p->id),
                   refusal_text(n));
    peers_leave_alone(n, p, REFUSED_RETRY_US);
}

void support_use(struct node *n, enum features features)
{
    if (n->support.level[features] != SUPPORT_IN_USE) {
        n->support.level[features] = SUPPORT_IN_USE;
        outbox_log(n->out, LOG_INFO, "event=upgrade_permanent text=\"%s\"", refusal_text(n));
    }
    publish(n);
}

void support_use_row(struct node *n, struct bytes key, const struct row *row, struct bytes payload)
{
    if (row_is_mergeable(row) || row_is_wrapped(row))
        support_use(n, FEATURES_MERGEABLE);
    if (row_is_guarded(row))
        support_use(n, FEATURES_ORDERING);
    if (row_needs_large_support(key, row, payload))
        support_use(n, FEATURES_LARGE);
}

/* `vouched`: a peer knows that all members are upgraded, which covers those that this node has not met. */
static void review(struct node *n, enum features f, bool vouched)
{
    bool all = true, none_old = true;
    if (n->support.level[f] == SUPPORT_IN_USE || !n->self || n->peers.hoped)
        return;
    for (uint32_t i = 0; i < n->peers.count; i++) {
        all = all && n->peers.items[i].announced >= ADDED_IN[f];
        none_old = none_old && !release_known_before(n->peers.items[i].announced, ADDED_IN[f]);
    }
    if (!none_old)
        n->support.level[f] = SUPPORT_OWN;
    else if (all || vouched)
        n->support.level[f] = SUPPORT_ALL;
}

int support_ring_set(struct node *n)
{
    for (enum features f = 0; f < FEATURES_COUNT; f++)
        review(n, f, false);
    publish(n);
    return KV_OK;
}

void support_heard(struct node *n, struct peer *p, enum release release, const uint8_t theirs[FEATURES_COUNT])
{
    KV_ASSERT(release != RELEASE_UNKNOWN);
    p->announced = release;
    for (enum features f = 0; f < FEATURES_COUNT; f++) {
        if (theirs[f] == SUPPORT_IN_USE)
            support_use(n, f);
        review(n, f, theirs[f] == SUPPORT_ALL);
    }
    publish(n);
}

/* The index came with the same release as the seals. */
bool node_allows_index(const struct node *n)
{
    return support_allows(&n->support, FEATURES_SEALING);
}
