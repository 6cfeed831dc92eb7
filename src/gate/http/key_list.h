/* A list of keys whose memory counts against --memory, and the parser that fills it from a request's body. */
#ifndef GATE_KEY_LIST_H
#define GATE_KEY_LIST_H

#include "gate/http/http.h"

struct key_list {
    struct buf bytes;
    struct buf ends; /* a size_t for each key: where the key ends in `bytes` */
};

/* KV_E_OVERLOADED if --memory is used up. */
int key_list_add(struct key_list *list, struct gate *g, struct bytes key);
void key_list_deinit(struct key_list *list, struct gate *g);
size_t key_list_count(const struct key_list *list);
struct bytes key_list_at(const struct key_list *list, size_t index);

/* Takes ownership of `keys`. */
typedef void (*key_list_fn)(struct http_request *q, struct key_list keys, uint64_t arg);

/* Parses the body as a JSON array of keys, and checks that the user may read or write each key. A long body takes several
 * turns of the event loop. Either answers the request with an error, or calls `then`. */
void key_list_parse(struct http_request *q, bool writes, key_list_fn then, uint64_t arg);

#endif
