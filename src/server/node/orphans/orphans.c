/* See orphans.h. */
#include "model/causal/flatten.h"
#include "model/paged.h"
#include "server/node/internal.h"

#define SIZE_BYTES 4U

static struct bytes collection_of(struct bytes page_key)
{
    return bytes_of(page_key.data, page_key.len - PAGE_SUFFIX_BYTES);
}

void orphans_note(struct node *n, struct bytes key, const struct row *row, struct bytes payload)
{
    if (collection_is_page_key(key)) { /* A write under a ticket replaces all pages. */
        orphan_table_note_pages(&n->orphans.table, collection_of(key),
                                collection_is_ticket_key(key) ? UINT32_MAX : row->raw_size);
    } else {
        uint64_t bytes = row_paged_bytes(row, payload);
        uint64_t expires_hlc = bytes ? row_visible_header(row, payload).expires_hlc : 0;
        orphan_table_note_row(&n->orphans.table, key, bytes, hlc_to_ms(expires_hlc));
    }
}

/* ---- the search: it has one operation in the store at a time, and after a failure it waits for the next request ---- */

static struct bytes next_unread(const struct root_search *search)
{
    const uint8_t *end = search->unread.data + search->unread.len - SIZE_BYTES;
    return bytes_of(end - be32_get(end), be32_get(end));
}

static void end_search(struct root_search *search)
{
    buf_deinit(&search->after_key);
    buf_deinit(&search->unread);
    search->state = ROOT_SEARCH_DONE;
}

static void continue_search(struct node *n)
{
    struct root_search *search = &n->orphans.search;
    if (n->stopping || (search->has_listed_all && !search->unread.len)) {
        end_search(search);
        return;
    }
    struct bytes key = search->unread.len ? next_unread(search) : buf_bytes(&search->after_key);
    struct bytes copy = arena_copy(&n->out->arena, key);
    if (copy.len != key.len)
        return;
    search->state = ROOT_SEARCH_RUNNING;
    struct effect *e = outbox_add(n->out, search->unread.len ? EF_STORE_READ : EF_STORE_ROWS);
    e->op = id_make(ID_ORPHANS, 0);
    if (search->unread.len) {
        e->read.key = copy;
        return;
    }
    e->rows.after = (struct cursor){search->after_token, copy};
    e->rows.keys = KEYS_OF_PAGES;
    e->rows.headers = e->rows.listing = e->rows.gaps = true;
}

/* The key counts as a root from now on, so it is reported if either the read or an earlier write shows another row. */
static void take_page(struct orphans *orphans, const struct page_entry *entry)
{
    struct buf *unread = &orphans->search.unread;
    struct bytes key = collection_of(entry->key);
    if ((entry->row.flags & ROW_TOMBSTONE) || orphan_table_has(&orphans->table, key))
        return;
    orphan_table_note_row(&orphans->table, key, 1, 0);
    if (!orphan_table_has(&orphans->table, key) || buf_reserve(unread, key.len + SIZE_BYTES) != KV_OK)
        return;
    be32_put(bytes_put(unread->data + unread->len, key), (uint32_t)key.len);
    unread->len += key.len + SIZE_BYTES;
}

void orphans_stored(struct node *n, const struct event *in)
{
    struct root_search *search = &n->orphans.search;
    search->state = ROOT_SEARCH_DUE;
    if (in->type == EV_STORE_READ) {
        struct bytes key = next_unread(search);
        if (in->read.status == KV_OK)
            orphans_note(n, key, &in->read.row, blob_bytes(in->read.row.payload));
        search->unread.len -= key.len + SIZE_BYTES;
    } else if (in->page.status == KV_OK && buf_set(&search->after_key, in->page.next.key) == KV_OK) {
        for (uint32_t i = 0; i < in->page.count; i++)
            take_page(&n->orphans, &in->page.entries[i]);
        search->after_token = in->page.next.token;
        search->has_listed_all = in->page.done;
    } else {
        return;
    }
    continue_search(n);
}

/* ---- the node's calls ---- */

bool orphans_range(struct node *n, struct endpoint from, const struct message *m)
{
    uint64_t now_ms = hlc_to_ms(hlc_now(n));
    if (!m->range.orphans) {
        orphan_table_note_visit(&n->orphans.table, m->range.prefix, now_ms);
        return false;
    }
    outbox_send(n->out, from, MSG_RANGE_PAGE, m->id)->range_page =
        orphan_table_list(&n->orphans.table, &m->range, now_ms, &n->out->arena);
    if (n->orphans.search.state == ROOT_SEARCH_DUE)
        continue_search(n);
    return true;
}

void orphans_init(struct node *n)
{
    n->orphans.search.state = support_has_pages(&n->support) ? ROOT_SEARCH_DUE : ROOT_SEARCH_DONE;
}

void orphans_deinit(struct node *n)
{
    orphan_table_deinit(&n->orphans.table);
    end_search(&n->orphans.search);
}
