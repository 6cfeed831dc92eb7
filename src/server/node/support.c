/* See support.h. */
#include "base/assert.h"
#include "model/paged.h"
#include "server/node/internal.h"

void support_restore(struct node *n, struct bytes stored)
{
    struct support *s = &n->support;
    *s = (struct support){.common_release = RELEASE_OLDEST, .disk = SUPPORT_CHANGED};
    for (size_t i = 0; i < SUPPORT_LEVELS; i++)
        s->levels[i] = i < stored.len && stored.data[i] >= SUPPORT_IN_USE ? SUPPORT_IN_USE : SUPPORT_ALL;
    if (stored.len >= SUPPORT_RECORD_BYTES) {
        s->common_release = (uint32_t)min_u64(be32_get(stored.data + SUPPORT_LEVELS), RELEASE_OWN);
        s->disk = SUPPORT_STORED;
    }
}

static void note_change(struct support *s)
{
    s->disk = s->disk >= SUPPORT_WRITING ? SUPPORT_CHANGED_WHILE_WRITING : SUPPORT_CHANGED;
}

/* A write that fails is repeated with the next handshake or the next page. */
static void persist(struct node *n)
{
    struct support *s = &n->support;
    uint8_t *record = s->disk == SUPPORT_CHANGED ? arena_alloc(&n->out->arena, SUPPORT_RECORD_BYTES) : NULL;
    if (!record)
        return;
    memcpy(record, s->levels, SUPPORT_LEVELS);
    be32_put(record + SUPPORT_LEVELS, s->common_release);
    s->disk = SUPPORT_WRITING;
    node_write_meta(n, OP_SUPPORT, META_SUPPORT, bytes_of(record, SUPPORT_RECORD_BYTES));
}

void support_written(struct node *n, int status)
{
    struct support *s = &n->support;
    s->disk = status == KV_OK && s->disk == SUPPORT_WRITING ? SUPPORT_STORED : SUPPORT_CHANGED;
    if (status == KV_OK)
        persist(n);
}

static void note_pages(struct support *s)
{
    if (!support_has_pages(s))
        note_change(s);
    s->levels[SUPPORT_LARGE_AT] = SUPPORT_IN_USE;
}

void support_note_row(struct node *n, struct bytes key, const struct row *row, struct bytes payload)
{
    if (!row_needs_large_support(key, row, payload))
        return;
    note_pages(&n->support);
    persist(n);
}

/* For a member that this process has not met, the earlier knowledge counts, or what a peer has `reported`. */
static void review(struct node *n, uint32_t reported)
{
    struct support *s = &n->support;
    uint64_t presumed = max_u64(s->common_release, reported), common = RELEASE_OWN;
    if (!n->self || n->peers.hoped)
        return;
    for (uint32_t i = 0; i < n->peers.count; i++)
        common = min_u64(common, n->peers.items[i].release ? n->peers.items[i].release : presumed);
    if (common != s->common_release)
        note_change(s);
    s->common_release = (uint32_t)common;
}

int support_ring_set(struct node *n)
{
    review(n, 0);
    persist(n);
    return KV_OK;
}

void support_heard(struct node *n, struct peer *p, uint32_t release, uint32_t common_release, uint8_t large)
{
    KV_ASSERT(release >= RELEASE_OLDEST);
    p->release = release;
    if (large == SUPPORT_IN_USE)
        note_pages(&n->support);
    review(n, common_release);
    persist(n);
}

static const char *release_text(struct node *n, uint32_t release)
{
    return arena_printf(&n->out->arena, "%u.%u.%u", release / 10000, release / 100 % 100, release % 100);
}

static const char *obstacle_text(struct node *n, uint32_t release)
{
    const char *unmet = n->name;
    for (const struct peer *p = n->peers.items; p < n->peers.items + n->peers.count; p++) {
        if (!p->release)
            unmet = peers_name(n, p->id);
        else if (p->release < release)
            return arena_printf(&n->out->arena, "%s runs %s; upgrade it", peers_name(n, p->id),
                                release_text(n, p->release));
    }
    return arena_printf(&n->out->arena, "the release of %s is unknown; start or remove it", unmet);
}

bool support_refuses(struct node *n, uint64_t conn, uint64_t id, uint32_t release, const char *feature)
{
    KV_ASSERT(release <= RELEASE_OWN);
    if (n->support.common_release >= release)
        return false;
    const char *text = arena_printf(&n->out->arena, "%s needs Gureum %s or later on every member, but %s",
                                    feature, release_text(n, release), obstacle_text(n, release));
    outbox_send(n->out, to_conn(conn), MSG_REFUSED, id)->refused =
        (struct msg_refused){.status = KV_E_UNSUPPORTED, .text = text};
    conns_answered(n, conn);
    return true;
}
