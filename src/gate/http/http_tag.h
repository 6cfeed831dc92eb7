/* If-Match and If-None-Match (RFC 9110, 13.1): for which values a request is meant. A value's stamp is its ETag.
 *
 * A field is `*`, any value at all, or a list of tags, some of them weak (W/"..."), some maybe not of this store. Where an
 * argument is empty, the request has no such field. */
#ifndef GATE_HTTP_TAG_H
#define GATE_HTTP_TAG_H

#include "base/buf.h"
#include "kv.h"

#define TAG_MAX_BYTES 48u

/* "STAMP", with the quotes. */
const char *tag_write(struct kv_stamp stamp, char out[TAG_MAX_BYTES]);

bool tag_is_list(struct bytes field); /* or * */
bool tag_is_any(struct bytes field);  /* * */

/* Whether If-Match allows the request, and whether If-None-Match does, where the value's stamp is `there`; 0: where there is
 * none. A weak tag never matches the first, since it does not say which bytes were seen. */
bool tag_match(struct bytes field, struct kv_stamp there);
bool tag_none_match(struct bytes field, struct kv_stamp there);

/* The first stamp that If-Match names. */
bool tag_first(struct bytes field, struct kv_stamp *out);

#endif
