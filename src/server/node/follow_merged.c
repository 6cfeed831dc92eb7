/* See follow_merged.h. */
#include "server/node/internal.h"

#include <stdlib.h>

#include "model/pack.h"

struct reread {
    struct list link;
    uint64_t op;
    struct stamp listed; /* Watchers already have this version. */
    bool overtaken;      /* A later read of the key has completed. */
    size_t key_len;
    uint8_t key[];
};

static uint32_t filter_bit(struct bytes key)
{
    return (uint32_t)(key_token(key) % FOLLOW_FILTER_BITS);
}

bool follow_merged_has(const struct follow_merged *m, struct bytes key)
{
    uint32_t bit = filter_bit(key);
    return m->filter && (m->filter[bit / 8] >> bit % 8 & 1);
}

int follow_merged_note(struct follow_merged *m, struct bytes key)
{
    if (!m->filter) {
        list_init(&m->rereads);
        m->filter = calloc(FOLLOW_FILTER_BITS / 8, 1);
    }
    if (!m->filter)
        return KV_E_NO_MEMORY;
    uint32_t bit = filter_bit(key);
    m->filter[bit / 8] |= (uint8_t)(1u << bit % 8);
    return KV_OK;
}

int follow_merged_reread(struct node *n, struct bytes key, struct stamp listed)
{
    struct follow_merged *m = &n->follow.merged;
    if (follow_merged_note(m, key) != KV_OK)
        return KV_E_NO_MEMORY;
    if (m->reread_count == FOLLOW_REREADS_MAX || outbox_room(n->out) < OUT_MAX / 2)
        return KV_E_OVERLOADED;
    struct reread *r = malloc(sizeof *r + key.len);
    if (!r)
        return KV_E_NO_MEMORY;
    *r = (struct reread){.op = id_make(ID_FOLLOW, ++n->follow.serial), .listed = listed, .key_len = key.len};
    memcpy(r->key, key.data, key.len);
    list_push_back(&m->rereads, &r->link);
    m->reread_count++;
    struct effect *e = outbox_add(n->out, EF_STORE_READ);
    e->op = r->op;
    e->read.key = bytes_of(r->key, r->key_len);
    return KV_OK;
}

static bool may_be_merged(const struct follow_merged *m, const struct packed_row *p)
{
    return row_merges_payload(&p->row) || (m->filter && follow_merged_has(m, p->key));
}

static int notify_row(struct node *n, struct bytes key, const struct row *row)
{
    struct page_entry entry = {.key = key, .row = row_ref(row)};
    int status = follow_flatten(&entry.row);
    if (status != KV_OK)
        return status;
    struct blob *pack = pack_rows(&entry, 1);
    uint8_t kind = entry.row.flattened_from;
    row_release(&entry.row);
    if (!pack)
        return KV_E_NO_MEMORY;
    follow_notify(n, pack, row_shows_state(row_view_of(row)), follow_ballot(row), kind);
    blob_unref(pack);
    return KV_OK;
}

/* A wrapped row may be the first that this replica learns of the visible version, so watchers receive it. They report only
 * a version that they do not have yet. */
static int notify_wrapped(struct node *n, const struct packed_row *p)
{
    struct row row = p->row;
    row.payload = blob_copy(p->payload);
    int status = row.payload || !p->payload.len ? notify_row(n, p->key, &row) : KV_E_NO_MEMORY;
    row_release(&row);
    return status;
}

static bool is_all_plain(const struct follow_merged *m, const struct blob *pack)
{
    struct bytes rest = blob_bytes(pack);
    struct packed_row p;
    while (rest.len && pack_take(&rest, &p) == KV_OK)
        if (may_be_merged(m, &p) || (p.row.flags & (ROW_WRAPPED | ROW_GUARDED)))
            return false;
    return true;
}

void follow_merged_written(struct node *n, struct blob *pack)
{
    if (is_all_plain(&n->follow.merged, pack)) {
        follow_notify(n, pack, false, (struct stamp){0}, 0);
        return;
    }
    struct buf plain = {0};
    struct packed_row p;
    int status = KV_OK;
    for (struct bytes rest = blob_bytes(pack); rest.len && status == KV_OK;) {
        const uint8_t *from = rest.data;
        status = pack_take(&rest, &p);
        if (status != KV_OK || !follow_wanted(n, p.key))
            continue;
        if (may_be_merged(&n->follow.merged, &p))
            status = follow_merged_reread(n, p.key, (struct stamp){0, 0});
        else if (p.row.flags & (ROW_WRAPPED | ROW_GUARDED))
            status = notify_wrapped(n, &p);
        else
            status = buf_append(&plain, bytes_of(from, (size_t)(rest.data - from)));
    }
    struct blob *others = blob_copy(buf_bytes(&plain));
    if (status != KV_OK || (plain.len && !others))
        follow_relist(n);
    else if (others)
        follow_notify(n, others, false, (struct stamp){0}, 0);
    blob_unref(others);
    buf_deinit(&plain);
}

static struct bytes key_of(const struct reread *r)
{
    return bytes_of(r->key, r->key_len);
}

/* Reads complete almost in order, so few are ahead of this one. */
static struct reread *reread_take(struct follow_merged *m, uint64_t op)
{
    struct list *at = m->rereads.next;
    while (at != &m->rereads && container_of(at, struct reread, link)->op != op)
        at = at->next;
    KV_ASSERT(at != &m->rereads);
    struct reread *r = container_of(at, struct reread, link);
    for (struct list *it = m->rereads.next; it != at; it = it->next) {
        struct reread *earlier = container_of(it, struct reread, link);
        if (bytes_eq(key_of(earlier), key_of(r))) {
            earlier->overtaken = true;
            r->listed = (struct stamp){0, 0}; /* This read now notifies in place of the earlier one. */
        }
    }
    list_remove(at);
    m->reread_count--;
    return r;
}

void follow_merged_read(struct node *n, const struct event *in)
{
    struct reread *r = reread_take(&n->follow.merged, in->read.op);
    const struct row *row = &in->read.row;
    int status = in->read.status;
    if (status == KV_OK && !r->overtaken && !row_is_absent(row) && stamp_cmp(row->stamp, r->listed) != 0)
        status = notify_row(n, key_of(r), row);
    if (status != KV_OK)
        follow_relist(n);
    free(r);
}

void follow_merged_deinit(struct follow_merged *m)
{
    if (!m->filter)
        return;
    list_each_safe (it, &m->rereads)
        free(container_of(it, struct reread, link));
    free(m->filter);
}
