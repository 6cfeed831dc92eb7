/* TLS, for clusters whose nodes have --tls-dir.
 *
 * If its options have no `nodes`, kv_open or kv_connect reads the client file that $KV_CLIENT_FILE names, which `gureum grant`
 * writes. The file gives the nodes, the cluster's name and the identity. Otherwise, load the credentials yourself:
 *
 *     kv_open(loop, &options, &kv);
 *     if (kv_use_keys(kv, "/etc/myapp/keys") != KV_OK)                 // before the first request
 *         fprintf(stderr, "%s\n", kv_reason());
 *
 * Either way, link OpenSSL, and libkvkeys instead of libkv. Plain libkv refuses $KV_CLIENT_FILE with KV_E_INVALID.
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

/* `dir` is a directory with authority.pem, cert.pem and key.pem, as `gureum certs client` writes it, or a client file, whose
 * addresses are then ignored. The nodes enforce the certificate's role and prefix: KV_E_NOT_PERMITTED. KV_E_INVALID: a file
 * is missing or damaged, or other users can read the private key.
 *
 * The handle refuses nodes that are revoked by crl.pem in `dir`, by the list in the client file, or by the file that $KV_TLS_CRL
 * names. It notices when those lists change. Call the function again to use a renewed certificate for new connections. During
 * the certificate's last 30 days, the handle writes event=keys_end to its log once a day. */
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
