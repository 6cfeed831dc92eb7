/* Every row on its way into this store goes through here, from any sender, so that nothing overlooks one: the
 * clock hears its stamp, purging learns of dead rows and of keys that it watches (server/repair/purge.h), and updates
 * are promised nothing while rows of their key are on their way (server/acceptor/). Followers are told of it when it is
 * durable (follow.h). */
#include "server/node/internal.h"

#include "model/pack.h"

struct effect *node_write_row(struct node *n, uint64_t op, struct bytes key, const struct row *row)
{
    hlc_heard(n, row->stamp.hlc);
    support_note_row(n, key, row, blob_bytes(row->payload));
    purge_wrote(n->purge, step_of(n), key, row);
    follow_write(n, op, key, row);
    lock_log_note(n, key, row, blob_bytes(row->payload));
    lock_sweep_note(n, key, row, blob_bytes(row->payload));
    if (support_has_pages(&n->support))
        orphans_note(n, key, row, blob_bytes(row->payload));
    struct effect *e = outbox_add(n->out, EF_STORE_WRITE);
    e->op = op;
    e->write.key = key;
    e->write.row = row_ref(row);
    return e;
}

void write_pack(void *node, uint64_t op, struct blob *pack)
{
    struct node *n = node;
    struct bytes rest = blob_bytes(pack);
    struct packed_row p;
    uint64_t newest = 0;
    bool delays_prepares = acceptor_pack_begins(n->acceptor, op, pack);
    while (rest.len && pack_take(&rest, &p) == KV_OK) {
        uint64_t hlc = p.row.stamp.hlc;
        support_note_row(n, p.key, &p.row, p.payload);
        struct row_view row = {p.row, p.payload};
        acceptor_pack_row(n->acceptor, ACCEPTOR_STEP(n), key_token(p.key), row, delays_prepares);
        purge_wrote(n->purge, step_of(n), p.key, &p.row);
        drop_wrote(n->drop, n->now, key_token(p.key));
        lock_log_note(n, p.key, &p.row, p.payload);
        lock_sweep_note(n, p.key, &p.row, p.payload);
        orphans_note(n, p.key, &p.row, p.payload);
        if (hlc > newest && clock_accepts(&n->clock, n->now.wall_ms, hlc))
            newest = hlc;
    }
    if (newest)
        hlc_heard(n, newest);
    follow_pack(n, op, pack);
    struct effect *e = outbox_add(n->out, EF_STORE_MERGE);
    e->op = op;
    e->merge.pack = blob_ref(pack);
}
