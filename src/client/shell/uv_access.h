/* What the gateway and the authority's program need of libkv for the access list. Applications do not use it. */
#ifndef CLIENT_UV_ACCESS_H
#define CLIENT_UV_ACCESS_H

#include "kv.h"
#include "model/access/exchange.h"

struct tls_keys;

/* Sends one step to a node. KV_E_UNSUPPORTED as the answer's status: the node runs 0.8.0. */
int kv_access(struct kv *kv, const struct msg_access *step, const struct kv_request *request,
              access_answer_fn done, void *arg);

/* The credentials of kv_use_keys, or NULL. They stay the handle's. */
struct tls_keys *kv_credentials(const struct kv *kv);

#endif
