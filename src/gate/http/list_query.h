/* The query of GET /kv: which keys to list, in which order, and where the next page begins. */
#ifndef GATE_HTTP_LIST_QUERY_H
#define GATE_HTTP_LIST_QUERY_H

#include "gate/httpd/handler.h"

enum list_kind {
    LIST_BY_TOKEN,
    LIST_SORTED,
    LIST_CONSISTENT,
};

struct list_query {
    enum list_kind kind;
    struct buf prefix, first, last, separator;
    struct buf after; /* With `token`, the position of the next page. A sorted listing needs no token. */
    uint64_t token;
    uint32_t limit; /* Never 0. */
    bool values, reverse, watcher;
};

/* Returns false after an answer. `out` needs list_query_deinit in either case. */
bool list_query_parse(struct http_request *q, struct list_query *out);
void list_query_deinit(struct list_query *query);

/* Asks for the next page of a listing that is not consistent. Returns what libkv returns. */
int list_query_scan(const struct list_query *query, struct gate *g, kv_scan_fn done, void *arg);

/* Makes the next page begin behind `position`. */
int list_query_advance(struct list_query *query, struct kv_cursor position);

bool list_query_is_level(const struct list_query *query, struct bytes key);

/* Appends the members that follow `keys` in a response, each with a leading comma. */
int list_query_write_ending(const struct list_query *query, bool complete, bool done, struct buf *out);

#endif
