/* A place in a scan as text, which any JSON can carry: the token in hex, then the key with its escapes:
 * "91ab...:greeting". */
#ifndef CMD_SHARED_CURSOR_H
#define CMD_SHARED_CURSOR_H

#include "base/buf.h"
#include "kv.h"

int cursor_write(const struct kv_cursor *c, struct buf *out);

/* KV_E_INVALID, KV_E_MALFORMED: cursor_write wrote no such text. Its key is kept in `key`. */
int cursor_read(struct bytes text, struct buf *key, struct kv_cursor *out);

/* The position in a scan just after `key`. The cursor points into `key`. */
struct kv_cursor cursor_after(struct bytes key);

#endif
