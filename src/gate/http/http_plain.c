/* Plain HTTP that comes to the door where TLS is spoken: the client is told so, instead of a connection that ends without a
 * word. GnuTLS reads from the socket by the functions here. */
#include <gnutls/gnutls.h>
#include <sys/socket.h>

#include "gate/http/http.h"
#include "net/tls/tls.h"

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

void http_expect_tls(void *arg, struct MHD_Connection *connection, void **own,
                     enum MHD_ConnectionNotificationCode what)
{
    (void)arg, (void)own;
    if (what != MHD_CONNECTION_NOTIFY_STARTED)
        return;
    gnutls_session_t session =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_GNUTLS_SESSION)->tls_session;
    gnutls_transport_ptr_t in, out;
    gnutls_transport_get_ptr2(session, &in, &out);
    gnutls_transport_set_ptr2(session, session, out);
    gnutls_transport_set_pull_function(session, take_first);
}
