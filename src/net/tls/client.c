#include "net/tls/client.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <stdlib.h>

struct tls_client {
    SSL_CTX *context;
    SSL *ssl;
};

const char *tls_client_error(void)
{
    unsigned long error = ERR_peek_error();
    const char *reason =
        ERR_SYSTEM_ERROR(error) ? strerror(ERR_GET_REASON(error)) : ERR_reason_error_string(error);
    return reason ? reason : "the server did not answer";
}

/* Returns the name of the file that cannot be used, or NULL. */
static const char *load_files(SSL_CTX *context, const struct tls_client_files *files)
{
    const char *private_key = files->private_key ? files->private_key : files->certificate;
    if (!files->authority)
        (void)SSL_CTX_set_default_verify_paths(context);
    else if (SSL_CTX_load_verify_locations(context, files->authority, NULL) != 1)
        return files->authority;
    if (files->certificate && SSL_CTX_use_certificate_chain_file(context, files->certificate) != 1)
        return files->certificate;
    return private_key && SSL_CTX_use_PrivateKey_file(context, private_key, SSL_FILETYPE_PEM) != 1
               ? private_key
               : NULL;
}

static bool expect_host(SSL *ssl, const char *host)
{
    return X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host) == 1 ||
           (SSL_set1_host(ssl, host) == 1 && SSL_set_tlsext_host_name(ssl, (char *)host) == 1);
}

static bool shake_hands(struct tls_client *c, int fd, const char *host)
{
    SSL_CTX_set_verify(c->context, SSL_VERIFY_PEER, NULL);
    c->ssl = SSL_new(c->context);
    return c->ssl && expect_host(c->ssl, host) && SSL_set_fd(c->ssl, fd) == 1 && SSL_connect(c->ssl) == 1;
}

static void fail_handshake(struct tls_client_failure *why)
{
    why->in_handshake = true;
    (void)snprintf(why->text, sizeof why->text,
                   "the TLS handshake failed: %s; check that the server uses TLS on this port",
                   tls_client_error());
}

struct tls_client *tls_client_start(int fd, const char *host, const struct tls_client_files *files,
                                    struct tls_client_failure *why)
{
    struct tls_client *c = calloc(1, sizeof *c);
    const char *bad_file;
    ERR_clear_error();
    why->in_handshake = false;
    if (!c || !(c->context = SSL_CTX_new(TLS_client_method())))
        (void)snprintf(why->text, sizeof why->text, "out of memory");
    else if ((bad_file = load_files(c->context, files)))
        (void)snprintf(why->text, sizeof why->text, "cannot use %s: %s", bad_file, tls_client_error());
    else if (shake_hands(c, fd, host))
        return c;
    else if (c->ssl && SSL_get_verify_result(c->ssl) != X509_V_OK)
        (void)snprintf(why->text, sizeof why->text, "the server's certificate is not trusted: %s",
                       X509_verify_cert_error_string(SSL_get_verify_result(c->ssl)));
    else
        fail_handshake(why);
    tls_client_free(c);
    return NULL;
}

void tls_client_free(struct tls_client *c)
{
    if (!c)
        return;
    SSL_free(c->ssl);
    SSL_CTX_free(c->context);
    free(c);
}

/* On a blocking socket, OpenSSL asks for a retry only after a timeout or a signal, and leaves that in errno. */
static ssize_t result_of(const struct tls_client *c, int ok, size_t len)
{
    int error = SSL_get_error(c->ssl, ok);
    if (error == SSL_ERROR_NONE || error == SSL_ERROR_ZERO_RETURN)
        return (ssize_t)len;
    if (error == SSL_ERROR_SSL)
        errno = EPROTO;
    return -1;
}

ssize_t tls_client_read(struct tls_client *c, void *to, size_t len)
{
    size_t done = 0;
    ERR_clear_error();
    int ok = SSL_read_ex(c->ssl, to, len, &done);
    return result_of(c, ok, done);
}

ssize_t tls_client_write(struct tls_client *c, struct bytes from)
{
    size_t done = 0;
    ERR_clear_error();
    int ok = SSL_write_ex(c->ssl, from.data, from.len, &done);
    return result_of(c, ok, done);
}
