/* What a node remembers about the whole cluster: the release that all members run, and whether pages may exist. Nodes exchange
 * both facts in the handshake and persist them, so a member that is down does not make them unknown again.
 *
 * A feature that needs every member has no fallback. Its request calls support_refuses with the release that adds the feature.
 * Part of internal.h. */
#ifndef NODE_SUPPORT_H
#define NODE_SUPPORT_H

#include "model/message.h"

struct node;
struct peer;

/* META_SUPPORT has one enum support_level for each of five features, and then the common release, big-endian. Release 0.8.0 reads
 * the levels after a downgrade, and would otherwise turn those features off until it has met every member. */
#define SUPPORT_LEVELS       5u
#define SUPPORT_LARGE_AT     2u
#define SUPPORT_RECORD_BYTES (SUPPORT_LEVELS + 4u)

struct support {
    uint8_t levels[SUPPORT_LEVELS];
    uint32_t common_release; /* It falls again if a member turns out to run an older release. */
    enum support_disk {
        SUPPORT_STORED,
        SUPPORT_CHANGED,
        SUPPORT_WRITING,
        SUPPORT_CHANGED_WHILE_WRITING,
    } disk;
};

static inline uint8_t support_large_level(const struct support *s)
{
    return s->levels[SUPPORT_LARGE_AT];
}

/* A node that has never had pages need not search its store for orphans. */
static inline bool support_has_pages(const struct support *s)
{
    return support_large_level(s) == SUPPORT_IN_USE;
}

void support_restore(struct node *n, struct bytes stored);
int support_ring_set(struct node *n);
void support_written(struct node *n, int status);

/* Takes the facts of a peer's HELLO or WELCOME. `common_release` is 0 if the message has none. */
void support_heard(struct node *n, struct peer *p, uint32_t release, uint32_t common_release, uint8_t large);

/* To be called before a row is stored. */
void support_note_row(struct node *n, struct bytes key, const struct row *row, struct bytes payload);

/* Returns false if every member runs `release` or a later one. Otherwise it answers the client's request `id` with
 * KV_E_UNSUPPORTED and a sentence that begins with `feature` and names the member to upgrade. */
bool support_refuses(struct node *n, uint64_t conn, uint64_t id, uint32_t release, const char *feature);

#endif
