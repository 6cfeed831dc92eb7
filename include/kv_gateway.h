/* The directory through which gateways (kvgate) find each other. Applications do not need this header. Since 0.4.0. */
#ifndef KV_GATEWAY_H
#define KV_GATEWAY_H

#include "kv.h"

#ifdef __cplusplus
extern "C" {
#endif
#ifdef __GNUC__
#pragma GCC visibility push(default)
#endif

/* 20 to 512 bytes, which the nodes do not interpret. The first 20 bytes identify the gateway. */
struct kv_registration {
    const void *data;
    size_t len;
};

struct kv_gateways {
    uint32_t count; /* 0 from a node older than 0.4.0. At most 256. */
    const struct kv_registration *registrations;
};

/* Works as kv_status, and also stores `registration` in the memory of the answering node for 30 seconds. After success,
 * `gateways` in the result lists the registrations at that node. With TLS, the handle needs a node's certificate or one
 * that names a host; otherwise the result is KV_E_NOT_PERMITTED. */
int kv_register_gateway(struct kv *kv, struct kv_registration registration, const struct kv_request *request,
                        kv_status_fn done, void *arg);

#ifdef __GNUC__
#pragma GCC visibility pop
#endif
#ifdef __cplusplus
}
#endif

#endif
