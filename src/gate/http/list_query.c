#include "gate/http/list_query.h"

#include <stdio.h>

#include "app/cursor.h"
#include "base/assert.h"
#include "base/number.h"
#include "kv_prefix.h"
#include "report/json_text.h"

#define DEFAULT_KEYS    100U
#define PAGE_KEYS_MAX   1000U
#define VALUES_KEYS_MAX 10000U

static const char *const RANGE_PARAMETERS[] = {"after", "first", "last", "reverse", "separator", NULL};
static const char *const PAGE_PARAMETERS[] = {"limit", "cursor", NULL};

static bool is_given(const struct http_request *q, const char *name)
{
    return MHD_lookup_connection_value(q->connection, MHD_GET_ARGUMENT_KIND, name) != NULL;
}

/* Returns NULL if the query has none of the names. */
static const char *first_given(const struct http_request *q, const char *const *names)
{
    while (*names && !is_given(q, *names))
        names++;
    return *names;
}

static bool refuse(struct http_request *q, const char *subject, const char *reason)
{
    char text[192];
    (void)snprintf(text, sizeof text, "%s %s", subject, reason);
    http_fail(q, KV_E_INVALID, text, NULL);
    return false;
}

static bool take_flag(struct http_request *q, const char *name, bool otherwise, bool *out)
{
    uint64_t number = 0;
    bool valid = http_number(q, name, 1, otherwise, &number);
    *out = number;
    return valid;
}

/* The server has checked the escapes, so only an allocation can fail. */
static bool take_bytes(struct http_request *q, const char *name, struct buf *out)
{
    if (!is_given(q, name) || http_argument(q, name, out))
        return true;
    http_fail(q, KV_E_NO_MEMORY, HTTP_NO_MEMORY, NULL);
    return false;
}

static bool parse_consistent(struct http_request *q)
{
    const char *range = first_given(q, RANGE_PARAMETERS);
    const char *misfit = range ? range : first_given(q, PAGE_PARAMETERS);
    return !misfit ||
           refuse(q, misfit, "does not apply to a consistent listing, which returns the whole prefix");
}

static bool parse_range(struct http_request *q, struct list_query *out)
{
    if (is_given(q, "cursor"))
        return refuse(q, "cursor", "belongs to the hash order; continue a sorted listing with after=KEY");
    if (!take_bytes(q, "after", &out->after) || !take_bytes(q, "first", &out->first) ||
        !take_bytes(q, "last", &out->last) || !take_bytes(q, "separator", &out->separator) ||
        !take_flag(q, "reverse", false, &out->reverse))
        return false;
    /* libkv would take an empty argument for none, and list more than the client has asked for. */
    if (is_given(q, "last") && !out->last.len)
        return refuse(q, "last", "is empty; give a key, or omit the parameter");
    if (is_given(q, "separator") && !out->separator.len)
        return refuse(q, "separator", "is empty; give one such as /, or omit the parameter");
    if (out->last.len && bytes_cmp(buf_bytes(&out->first), buf_bytes(&out->last)) > 0)
        return refuse(q, "first",
                      "is greater than last; first is the smallest key, also in a reverse listing");
    return true;
}

static bool parse_cursor(struct http_request *q, struct list_query *out)
{
    struct buf text = {0};
    struct kv_cursor cursor = {0};
    bool valid = take_bytes(q, "cursor", &text);
    if (valid && is_given(q, "cursor") && cursor_read(buf_bytes(&text), &out->after, &cursor) != KV_OK)
        valid = refuse(q, "invalid cursor;", "use the cursor of the previous response");
    out->token = cursor.token;
    buf_deinit(&text);
    return valid;
}

bool list_query_parse(struct http_request *q, struct list_query *out)
{
    const char *range = first_given(q, RANGE_PARAMETERS);
    bool consistent = false, sorted = false;
    uint64_t limit = 0;
    *out = (struct list_query){0};
    if (!take_bytes(q, "prefix", &out->prefix) || !take_flag(q, "watcher", false, &out->watcher) ||
        !take_flag(q, "consistent", out->watcher, &consistent) ||
        !take_flag(q, "sort", range || consistent, &sorted) ||
        !take_flag(q, "values", consistent, &out->values) ||
        !http_number(q, "limit", out->values ? VALUES_KEYS_MAX : PAGE_KEYS_MAX, DEFAULT_KEYS, &limit))
        return false;
    if (out->watcher && !consistent)
        return refuse(q, "consistent=0", "contradicts watcher=1, which is a form of the consistent listing");
    if (consistent && (!sorted || !out->values))
        return refuse(q, sorted ? "values=0" : "sort=0",
                      "does not apply to a consistent listing, which is sorted and has values");
    if (range && !sorted)
        return refuse(q, range, "needs a sorted listing; omit sort=0");
    out->limit = limit ? (uint32_t)limit : PAGE_KEYS_MAX;
    out->kind = consistent ? LIST_CONSISTENT : sorted ? LIST_SORTED : LIST_BY_TOKEN;
    return consistent ? parse_consistent(q) : sorted ? parse_range(q, out) : parse_cursor(q, out);
}

void list_query_deinit(struct list_query *query)
{
    buf_deinit(&query->prefix);
    buf_deinit(&query->first);
    buf_deinit(&query->last);
    buf_deinit(&query->separator);
    buf_deinit(&query->after);
}

static struct kv_key key_of(const struct buf *bytes)
{
    return (struct kv_key){bytes->data, bytes->len};
}

static struct kv_range range_of(const struct list_query *query)
{
    return (struct kv_range){.prefix = key_of(&query->prefix),
                             .first = key_of(&query->first),
                             .last = key_of(&query->last),
                             .after = key_of(&query->after),
                             .separator = key_of(&query->separator),
                             .reverse = query->reverse,
                             .limit = (uint32_t)min_u64(query->limit, PAGE_KEYS_MAX)};
}

static struct kv_cursor cursor_of(const struct list_query *query)
{
    return (struct kv_cursor){query->token, query->after.data, query->after.len};
}

int list_query_scan(const struct list_query *query, struct gate *g, kv_scan_fn done, void *arg)
{
    KV_ASSERT(query->kind != LIST_CONSISTENT);
    if (query->kind == LIST_BY_TOKEN)
        return kv_scan(g->kv, query->prefix.data, query->prefix.len, cursor_of(query), query->limit, NULL,
                       done, arg);
    const struct kv_range range = range_of(query);
    return kv_scan_range(g->kv, &range, &(struct kv_request){.timeout_ms = g->o->timeout_ms}, done, arg);
}

int list_query_advance(struct list_query *query, struct kv_cursor position)
{
    query->token = position.token;
    return buf_set(&query->after, bytes_of(position.key, position.key_len));
}

bool list_query_is_level(const struct list_query *query, struct bytes key)
{
    const struct kv_range range = range_of(query);
    return query->separator.len && kv_range_is_level(&range, key.data, key.len);
}

static int write_cursor(const struct list_query *query, struct buf *out)
{
    const struct kv_cursor cursor = cursor_of(query);
    struct buf text = {0};
    int rc = cursor_write(&cursor, &text);
    rc = rc ? rc : json_text_bytes(out, buf_bytes(&text));
    buf_deinit(&text);
    return rc;
}

int list_query_write_ending(const struct list_query *query, bool complete, bool done, struct buf *out)
{
    bool sorted = query->kind == LIST_SORTED;
    int rc =
        buf_printf(out, ",\"complete\":%s%s", complete ? "true" : "false", sorted ? ",\"sorted\":true" : "");
    if (rc != KV_OK || done)
        return rc;
    rc = buf_printf(out, ",\"%s\":", sorted ? "after" : "cursor");
    return rc ? rc : sorted ? json_text_bytes(out, buf_bytes(&query->after)) : write_cursor(query, out);
}
