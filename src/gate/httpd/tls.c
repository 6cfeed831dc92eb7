/* TLS for the HTTP listener. libmicrohttpd uses GnuTLS, and can change its certificate only if it asks for the certificate
 * at each handshake. */
#include <stdio.h>
#include <sys/socket.h>

#include "gate/httpd/internal.h"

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

bool httpd_read_certificate(const char *dir)
{
    char path[4200];
    gnutls_datum_t chain = {0}, key = {0};
    (void)snprintf(path, sizeof path, "%s/cert.pem", dir);
    bool ok = gnutls_load_file(path, &chain) == 0;
    (void)snprintf(path, sizeof path, "%s/key.pem", dir);
    ok = ok && gnutls_load_file(path, &key) == 0;
    if (ok) {
        http_forget_certificate();
        own.chain = chain;
        own.key = key;
        return true;
    }
    gnutls_free(chain.data);
    return false;
}

void http_forget_certificate(void)
{
    gnutls_free(own.chain.data);
    gnutls_free(own.key.data);
    own.chain = own.key = (gnutls_datum_t){0};
}

/* ---- plain HTTP on the TLS port ----
 * The client gets an explanation instead of a closed connection. For that, GnuTLS reads the socket through these functions. */

static const char ANSWER[] =
    "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nConnection: close\r\n\r\nThis port requires "
    "HTTPS. Use an address that begins with https://\n";

static ssize_t take(gnutls_transport_ptr_t at, void *data, size_t size)
{
    return recv((int)(intptr_t)at, data, size, 0);
}

/* The request is read, or the kernel would take the answer back. */
static void tell(int fd)
{
    char rest[4096];
    (void)send(fd, ANSWER, sizeof ANSWER - 1, MSG_DONTWAIT | MSG_NOSIGNAL);
    (void)shutdown(fd, SHUT_WR);
    for (int i = 0; i < 16 && recv(fd, rest, sizeof rest, MSG_DONTWAIT) > 0; i++)
        ;
}

/* A connection's first bytes. */
static ssize_t take_first(gnutls_transport_ptr_t at, void *data, size_t size)
{
    gnutls_session_t session = at;
    gnutls_transport_ptr_t in, out;
    gnutls_transport_get_ptr2(session, &in, &out);
    ssize_t n = take(out, data, size);
    if (n > 0 && !tls_begins(*(const uint8_t *)data)) {
        tell((int)(intptr_t)out);
        return 0;
    }
    if (n > 0) {
        gnutls_transport_set_ptr2(session, out, out);
        gnutls_transport_set_pull_function(session, take);
    }
    return n;
}

void http_expect_tls(struct MHD_Connection *connection)
{
    gnutls_session_t session =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_GNUTLS_SESSION)->tls_session;
    gnutls_transport_ptr_t in, out;
    gnutls_transport_get_ptr2(session, &in, &out);
    gnutls_transport_set_ptr2(session, session, out);
    gnutls_transport_set_pull_function(session, take_first);
}
