/* GET /kv: chooses the kind of listing, and answers with a page of keys without values. */
#include <stdlib.h>

#include "gate/http/http.h"
#include "report/json.h"

/* One page of keys that libkv has yet to return. */
struct key_page {
    struct http_request *q;
    struct list_query query;
};

static void key_page_free(struct key_page *p)
{
    list_query_deinit(&p->query);
    free(p);
}

static int write_page(struct list_query *query, const struct kv_scan_page *page, struct buf *out)
{
    json_t *keys = json_array();
    for (const struct kv_scan_entry *e = page->entries; e != page->entries + page->count; e++)
        json_array_append_new(keys,
                              list_query_is_level(query, bytes_of(e->key, e->key_len))
                                  ? json_pack("{s:o, s:b}", "key", json_bytes(e->key, e->key_len), "level", 1)
                                  : json_entry(e));
    char *text = json_dumps(keys, JSON_COMPACT);
    json_decref(keys);
    int rc = json_lost_memory() || !text ? KV_E_NO_MEMORY : buf_printf(out, "{\"keys\":%s", text);
    free(text);
    rc = rc ? rc : list_query_advance(query, page->next);
    rc = rc ? rc : list_query_write_ending(query, page->complete, page->done, out);
    return rc ? rc : buf_printf(out, "}\n");
}

static void answer_page(struct key_page *p, const struct kv_scan_page *page)
{
    size_t bytes = 0;
    for (uint32_t i = 0; i < page->count; i++) {
        struct bytes key = bytes_of(page->entries[i].key, page->entries[i].key_len);
        bytes += key.len;
        if (!list_query_is_level(&p->query, key))
            reads_note_size(p->q->gate, key, page->entries[i].value_len);
    }
    if (!http_reserve_response(p->q, bytes))
        return;
    struct buf text = {0};
    if (write_page(&p->query, page, &text) == KV_OK)
        http_answer(p->q, MHD_HTTP_OK, "application/json", buf_bytes(&text));
    else
        http_fail(p->q, KV_E_NO_MEMORY, HTTP_NO_MEMORY, NULL);
    buf_deinit(&text);
}

static void on_page(const struct kv_scan_page *page, void *arg)
{
    struct key_page *p = arg;
    if (page->status == KV_OK)
        answer_page(p, page);
    else
        http_fail(p->q, page->status, page->message, NULL);
    key_page_free(p);
}

static void list_keys(struct http_request *q, struct list_query query)
{
    struct key_page *p = malloc(sizeof *p);
    if (!p) {
        list_query_deinit(&query);
        http_fail(q, KV_E_NO_MEMORY, HTTP_NO_MEMORY, NULL);
        return;
    }
    *p = (struct key_page){q, query};
    int rc = list_query_scan(&p->query, q->gate, on_page, p);
    http_sent(q, rc);
    if (rc != KV_OK)
        key_page_free(p);
}

void http_list(struct http_request *q)
{
    struct list_query query;
    if (!list_query_parse(q, &query))
        list_query_deinit(&query);
    else if (query.kind == LIST_CONSISTENT)
        http_list_consistent(q, query);
    else if (query.values)
        http_list_values(q, query);
    else
        list_keys(q, query);
}
