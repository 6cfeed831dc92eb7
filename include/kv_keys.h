/* Clusters that only holders of a key may use (kvd --keys).
 *
 *     kv_open(loop, &options, &kv);
 *     if (kv_use_keys(kv, "/etc/myapp/keys") != KV_OK)                 // before the first request
 *         fprintf(stderr, "%s\n", kv_reason());
 *
 * Programs that use it link libkvkeys instead of libkv, which has all of it, and OpenSSL:
 *
 *     cc app.c $(pkg-config --cflags --libs libkvkeys)
 *     cc app.c -lkvkeys -luv -lprotobuf-c -llz4 -lssl -lcrypto -lm
 */
#ifndef KV_KEYS_H
#define KV_KEYS_H

#include "kv.h"

#ifdef __cplusplus
extern "C" {
#endif
#ifdef __GNUC__
#pragma GCC visibility push(default)
#endif

/* `dir` has authority.pem, cert.pem and key.pem, as `gureum keys client` makes them. The keys that a certificate may use,
 * and whether it may write them, is for nodes to judge: KV_E_NOT_PERMITTED. KV_E_INVALID: a file is missing, or no good,
 * or others can read the key. */
/* The handle refuses nodes that are revoked by crl.pem in `dir`, or by the file that $KV_TLS_CRL names. It notices when those
 * files change. Call the function again to use a renewed certificate for new connections. */
int kv_use_keys(struct kv *kv, const char *dir);

/* Returns the key prefix to which the handle's certificate is limited, or "" if there is none. kv_scan and kv_follow return
 * KV_E_NOT_PERMITTED for a prefix that does not begin with it. */
const char *kv_permitted_prefix(const struct kv *kv);

/* Returns whether a node has rejected the handle's certificate as revoked. Retrying cannot help then, and a watch stays cut
 * off, until kv_use_keys loads another certificate. An expired certificate does not count. */
bool kv_certificate_revoked(const struct kv *kv);

/* Like kv_certificate_revoked, but also true if a node has rejected the certificate as expired and the local clock agrees. */
bool kv_certificate_rejected(const struct kv *kv);

#ifdef __GNUC__
#pragma GCC visibility pop
#endif
#ifdef __cplusplus
}
#endif

#endif
