/* The certificate that the HTTP door shows. libmicrohttpd speaks TLS by GnuTLS, and takes another certificate only if it
 * asks for it at each handshake. */
#include <gnutls/abstract.h>
#include <stdio.h>

#include "gate/http/http.h"

#define CHAIN_MAX 8u /* the gate's own, and those between it and an authority */

static struct {
    gnutls_datum_t chain, key; /* PEM */
} own;

static bool parse(gnutls_pcert_st **chain, unsigned *count, gnutls_privkey_t *key)
{
    *count = CHAIN_MAX;
    *key = NULL;
    *chain = gnutls_calloc(CHAIN_MAX, sizeof **chain);
    if (*chain && gnutls_pcert_list_import_x509_raw(*chain, count, &own.chain, GNUTLS_X509_FMT_PEM, 0) == 0) {
        if (gnutls_privkey_init(key) == 0 &&
            gnutls_privkey_import_x509_raw(*key, &own.key, GNUTLS_X509_FMT_PEM, NULL, 0) == 0)
            return true;
        gnutls_privkey_deinit(*key);
        while (*count)
            gnutls_pcert_deinit(&(*chain)[--*count]);
    }
    gnutls_free(*chain);
    return false;
}

int http_certificate(gnutls_session_t session, const struct gnutls_cert_retr_st *info,
                     gnutls_pcert_st **chain, unsigned *count, gnutls_ocsp_data_st **ocsp,
                     unsigned *ocsp_count, gnutls_privkey_t *key, unsigned *flags)
{
    (void)session, (void)info, (void)ocsp;
    *ocsp_count = 0;
    *flags = GNUTLS_CERT_RETR_DEINIT_ALL;
    return parse(chain, count, key) ? 0 : -1;
}

bool http_keys_read(const char *dir)
{
    char path[4200];
    gnutls_datum_t chain = {0}, key = {0};
    (void)snprintf(path, sizeof path, "%s/cert.pem", dir);
    bool ok = gnutls_load_file(path, &chain) == 0;
    (void)snprintf(path, sizeof path, "%s/key.pem", dir);
    ok = ok && gnutls_load_file(path, &key) == 0;
    if (ok) {
        http_keys_forget();
        own.chain = chain;
        own.key = key;
        return true;
    }
    gnutls_free(chain.data);
    return false;
}

void http_keys_forget(void)
{
    gnutls_free(own.chain.data);
    gnutls_free(own.key.data);
    own.chain = own.key = (gnutls_datum_t){0};
}
