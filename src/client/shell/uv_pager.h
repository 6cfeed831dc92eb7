/* Connects a pager to a handle of libkv. */
#ifndef CLIENT_UV_PAGER_H
#define CLIENT_UV_PAGER_H

#include "collection/pager/pager.h"

/* Returns NULL without memory or randomness. The pager's operations count as requests of the handle, so kv_wait and kv_finish wait
 * for them, and kv_close ends them. pager_destroy may come before or after kv_close. */
struct pager *uv_pager_create(struct kv *kv, const struct pager_config *config);

#endif
