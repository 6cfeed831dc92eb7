/* The JSON form of causal keys, counters and sets, which kvcli and the gateway share. Each json_t that a function returns
 * is a new reference. */
#ifndef CMD_SHARED_JSON_CAUSAL_H
#define CMD_SHARED_JSON_CAUSAL_H

#include "report/json.h"
#include "kv_causal.h"
#include "kv_gateway.h"

static inline bool kind_is_mergeable(enum kv_kind kind)
{
    return kind == KV_KIND_CAUSAL || kind == KV_KIND_COUNTER || kind == KV_KIND_SET;
}

static inline enum kv_causal_action kind_delete_action(enum kv_kind mergeable)
{
    return mergeable == KV_KIND_COUNTER ? KV_COUNTER_DEL
           : mergeable == KV_KIND_SET   ? KV_SET_DEL
                                        : KV_CAUSAL_DEL;
}

/* The options of the read with which a delete looks for a counter, whose additions could outlive a plain tombstone. The read
 * needs no more nodes than the delete, and waits for no lock. */
static inline struct kv_request delete_type_read(struct kv_request request)
{
    request.flags =
        (request.flags & ~(uint32_t)(KV_STRICT | KV_EXPLAIN)) | KV_SLOPPY | KV_PAGED | KV_BEFORE_WRITE;
    request.r = request.w;
    return request;
}

/* Returns the value of the field "type". */
const char *kind_word(enum kv_kind kind);

/* An array of {"value", "dot"}. */
json_t *json_siblings(const struct kv_causal_result *r);

/* An array of the members of a set. */
json_t *json_members(const struct kv_causal_result *r);

/* The outcome of a read of any kind of key. For a plain key, this is json_result. */
json_t *json_causal_result(struct bytes key, const struct kv_causal_result *r, uint64_t now_ms);

/* Adds "type", "vector" and "dots" to the description of one replica, if its key is mergeable. The dots are for display, so
 * their number and their values are truncated. */
void json_add_versions(json_t *replica, const struct kv_causal_result *r);

#endif
