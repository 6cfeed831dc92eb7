/* JSON for scripts: what kvcli --json prints, an object a line, and what kvgate answers. Each returns a new
 * reference. */
#ifndef CMD_SHARED_JSON_H
#define CMD_SHARED_JSON_H

#include <jansson.h>

#include "base/buf.h"
#include "kv.h"
#include "kv_follow.h"

json_t *json_bytes(const void *data, size_t len); /* a string, or {"base64": ...} when it is not UTF-8 */

/* As json_bytes, of at most the first `max` bytes. A text is cut between two characters, so that it stays a string. */
json_t *json_first_bytes(const void *data, size_t len, size_t max);

/* Append the bytes that a result of json_bytes, or base64 text, stands for. KV_E_MALFORMED, KV_E_NO_MEMORY. */
int json_append_bytes(const json_t *from, struct buf *out);
int json_base64(const char *text, struct buf *out);

/* A value as people want to see it: a string as above, a collection as {"name": "value"}, ["element"] or [["member",
 * score]]. A hash with names that are no text: [[name, value]]. Fields that have expired by the cluster's time
 * `now_ms` are left out. */
json_t *json_value(struct bytes value, uint64_t now_ms);
void json_print(json_t *object); /* one line on standard output; takes the reference */

json_t *json_result(struct bytes key, const struct kv_result *r, bool with_value, uint64_t now_ms);
json_t *json_entry(const struct kv_scan_entry *e);
json_t *json_event(const struct kv_event *e);
json_t *json_status(const struct kv_status *s);
json_t *json_health(const struct kv_status *s); /* of the same answer */
json_t *json_ring(const struct kv_ring *r);
json_t *json_where(struct bytes key, const struct kv_where *w);
json_t *json_stats(const struct kv_stats *s);

/* As --if-stamp and ETags have it. */
const char *stamp_text(struct kv_stamp s, char out[40]);
bool stamp_parse(const char *text, struct kv_stamp *out);

/* When an allocation fails, jansson omits the member and carries on. After json_watch_memory, such a failure calls `handler`,
 * unless that is NULL, and makes the next call of json_lost_memory return true. */
void json_watch_memory(void (*handler)(void));
bool json_lost_memory(void);

#endif
