#include "cmd/kvcli/import/source.h"

#include <errno.h>
#include <fnmatch.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "app/resp_write.h"
#include "app/exit.h"
#include "kv_error.h"

#define NOT_RESP "the server does not speak the Redis protocol; if it uses TLS, write rediss://"

bool source_is_ok(const struct source *s)
{
    return s->failure->exit_status == EXIT_OK;
}

void source_fail(struct source *s, int exit_status, const char *format, ...)
{
    struct import_failure *f = s->failure;
    if (!source_is_ok(s))
        return;
    f->exit_status = exit_status;
    int len =
        snprintf(f->text, sizeof f->text,
                 strchr(s->address.host, ':') ? "[%s]:%u: " : "%s:%u: ", s->address.host, s->address.port);
    va_list args;
    va_start(args, format);
    (void)vsnprintf(f->text + len, sizeof f->text - (size_t)len, format, args);
    va_end(args);
}

void source_reject(struct source *s, const char *command, const struct source_reply *reply)
{
    if (reply->type != RESP_ERROR)
        source_fail(s, EXIT_REFUSED, "the reply to %s has an unexpected form", command);
    else if (reply->error == SOURCE_NEEDS_PASSWORD)
        source_fail(s, EXIT_REFUSED, "the server needs a password; put it in the URL or in $REDISCLI_AUTH");
    else if (reply->error == SOURCE_NOT_READY)
        source_fail(s, EXIT_UNAVAILABLE, "the server is loading its data or has lost its master (%.*s)",
                    (int)strcspn(reply->text, " "), reply->text);
    else
        source_fail(s, EXIT_REFUSED, "%s failed: %s", command, reply->text);
}

static void check_memory(struct source *s, int rc)
{
    if (rc != KV_OK)
        source_fail(s, EXIT_REFUSED, "out of memory");
}

/* ---- the socket ---- */

static void fail_transfer(struct source *s, ssize_t result)
{
    if (result == 0)
        source_fail(s, EXIT_UNAVAILABLE, "the server closed the connection");
    else if (errno == EAGAIN)
        source_fail(s, EXIT_UNAVAILABLE, "no reply within %u ms; --timeout changes that limit",
                    s->timeout_ms);
    else
        source_fail(s, EXIT_UNAVAILABLE, "the connection failed: %s",
                    errno == EPROTO ? tls_client_error() : strerror(errno));
}

static void flush(struct source *s)
{
    for (size_t sent = 0; sent < s->out.len && source_is_ok(s);) {
        struct bytes rest = bytes_of(s->out.data + sent, s->out.len - sent);
        ssize_t len =
            s->tls ? tls_client_write(s->tls, rest) : send(s->fd, rest.data, rest.len, MSG_NOSIGNAL);
        if (len <= 0)
            fail_transfer(s, len);
        else
            sent += (size_t)len;
    }
    buf_clear(&s->out);
}

/* Receives more bytes unless more than `known` are unread. Returns false after a failure. */
static bool fill(struct source *s, size_t known)
{
    flush(s);
    if (source_is_ok(s) && s->in_len - s->in_at == known) {
        memmove(s->in, s->in + s->in_at, known);
        size_t room = sizeof s->in - known;
        ssize_t len =
            s->tls ? tls_client_read(s->tls, s->in + known, room) : read(s->fd, s->in + known, room);
        if (len <= 0)
            fail_transfer(s, len);
        s->in_at = 0;
        s->in_len = known + (len > 0 ? (size_t)len : 0);
    }
    return source_is_ok(s);
}

/* Returns the socket, or -1 with errno set. On Linux the send timeout also limits connect. */
static int connect_to(const struct addrinfo *at, uint32_t timeout_ms)
{
    struct timeval timeout = {.tv_sec = timeout_ms / 1000,
                              .tv_usec = (suseconds_t)(timeout_ms % 1000) * 1000};
    int fd = socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -1;
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    if (connect(fd, at->ai_addr, at->ai_addrlen) == 0)
        return fd;
    int error = errno == EINPROGRESS ? ETIMEDOUT : errno;
    close(fd);
    errno = error;
    return -1;
}

static void open_socket(struct source *s)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *found;
    char port[8];
    (void)snprintf(port, sizeof port, "%u", s->address.port);
    int rc = getaddrinfo(s->address.host, port, &hints, &found);
    if (rc != 0) {
        source_fail(s, EXIT_UNAVAILABLE, "cannot resolve the host: %s", gai_strerror(rc));
        return;
    }
    for (const struct addrinfo *at = found; at && s->fd < 0; at = at->ai_next)
        s->fd = connect_to(at, s->timeout_ms);
    if (s->fd < 0)
        source_fail(s, EXIT_UNAVAILABLE, "cannot connect: %s", strerror(errno));
    freeaddrinfo(found);
}

/* The server's error is not printed, because a server that lacks AUTH quotes the arguments. */
static void log_in(struct source *s, const struct redis_url *url)
{
    source_begin(s, url->user ? 3 : 2);
    source_word(s, bytes_str("AUTH"));
    if (url->user)
        source_word(s, bytes_str(url->user));
    source_word(s, bytes_str(url->password ? url->password : ""));
    struct source_reply reply = source_read(s);
    if (reply.error == SOURCE_HAS_NO_PASSWORD)
        source_fail(s, EXIT_REFUSED,
                    "the server has no password; remove it from the URL or from $REDISCLI_AUTH");
    else if (reply.type != RESP_STATUS)
        source_fail(s, EXIT_REFUSED,
                    "the server rejected the user or the password; write redis://USER:PASSWORD@HOST, or "
                    "redis://USER@HOST with the password in $REDISCLI_AUTH");
}

void source_connect(struct source *s, const struct redis_url *url, struct source_address address,
                    uint32_t timeout_ms, struct import_failure *failure)
{
    struct tls_client_failure why;
    *s = (struct source){.address = address, .failure = failure, .timeout_ms = timeout_ms, .fd = -1};
    if (source_is_ok(s))
        open_socket(s);
    if (source_is_ok(s) && url->tls && !(s->tls = tls_client_start(s->fd, address.host, &url->files, &why)))
        source_fail(s, why.in_handshake ? EXIT_UNAVAILABLE : EXIT_REFUSED, "%s", why.text);
    if (url->user || url->password)
        log_in(s, url);
}

void source_disconnect(struct source *s)
{
    tls_client_free(s->tls);
    if (s->fd >= 0)
        close(s->fd);
    buf_deinit(&s->out);
}

/* ---- commands ---- */

void source_begin(struct source *s, size_t words)
{
    check_memory(s, resp_write_head(&s->out, '*', (int64_t)words));
}

void source_word(struct source *s, struct bytes word)
{
    check_memory(s, resp_write_string(&s->out, word));
}

/* Returns the number of words, and queues them unless `s` is NULL. */
static size_t put_words(struct source *s, const char *text)
{
    size_t count = 0;
    for (size_t len; (len = strcspn(text, " ")); text += len + (text[len] == ' '), count++)
        if (s)
            source_word(s, bytes_of(text, len));
    return count;
}

void source_send(struct source *s, const char *before, struct bytes key, const char *after)
{
    source_begin(s, put_words(NULL, before) + (key.data != NULL) + put_words(NULL, after));
    (void)put_words(s, before);
    if (key.data)
        source_word(s, key);
    (void)put_words(s, after);
}

/* ---- replies ---- */

static enum source_error classify(const char *text)
{
    static const struct {
        const char *pattern;
        enum source_error error;
    } ERRORS[] = {{"LOADING *", SOURCE_NOT_READY},
                  {"MASTERDOWN *", SOURCE_NOT_READY},
                  {"NOAUTH*", SOURCE_NEEDS_PASSWORD},
                  {"WRONGTYPE*", SOURCE_WRONG_TYPE},
                  {"NOGROUP *", SOURCE_NO_SUCH_GROUP},
                  {"*no such key*", SOURCE_NO_SUCH_KEY},
                  {"*unknown command*", SOURCE_UNKNOWN_COMMAND},
                  {"*without any password*", SOURCE_HAS_NO_PASSWORD},
                  {"*no password is set*", SOURCE_HAS_NO_PASSWORD},
                  {"*out of range*", SOURCE_OUT_OF_RANGE},
                  {"*invalid DB index*", SOURCE_OUT_OF_RANGE}};
    for (size_t i = 0; i < sizeof ERRORS / sizeof *ERRORS; i++)
        if (fnmatch(ERRORS[i].pattern, text, 0) == 0)
            return ERRORS[i].error;
    return SOURCE_OTHER;
}

struct source_reply source_read(struct source *s)
{
    struct resp_reply head = {0};
    struct bytes in = {0};
    int rc = KV_E_AGAIN;
    while (rc == KV_E_AGAIN && in.len < sizeof s->in && fill(s, in.len)) {
        in = bytes_of(s->in + s->in_at, s->in_len - s->in_at);
        rc = resp_reply_take_head(&in, &head);
    }
    if (rc != KV_OK || head.type >= RESP3_NULL) {
        source_fail(s, EXIT_REFUSED, NOT_RESP);
        return (struct source_reply){.type = RESP_NONE};
    }
    s->in_at = s->in_len - in.len;
    struct source_reply reply = {.type = head.type, .number = head.number};
    for (size_t i = 0; i < head.text.len && i + 1 < sizeof reply.text; i++)
        reply.text[i] = (char)(head.text.data[i] >= ' ' && head.text.data[i] < 127 ? head.text.data[i] : '?');
    reply.error = reply.type == RESP_ERROR ? classify(reply.text) : SOURCE_OTHER;
    return reply;
}

struct source_reply source_call(struct source *s, const char *command)
{
    source_send(s, command, bytes_of(NULL, 0), "");
    return source_read(s);
}

/* Discards the bytes if `to` is NULL. */
static void read_bytes(struct source *s, size_t len, struct buf *to)
{
    while (len && fill(s, 0)) {
        size_t part = s->in_len - s->in_at < len ? s->in_len - s->in_at : len;
        if (to)
            check_memory(s, buf_append(to, bytes_of(s->in + s->in_at, part)));
        s->in_at += part;
        len -= part;
    }
}

void source_read_string(struct source *s, const struct source_reply *head, struct buf *to)
{
    if (head->type != RESP_STRING) {
        source_reject(s, "a command", head);
        return;
    }
    /* The extra byte gives an empty string an address, and leaves room for a terminator. */
    check_memory(s, buf_reserve(to, (size_t)head->number + 1));
    read_bytes(s, (size_t)head->number, to);
    read_bytes(s, 2, NULL);
}

size_t source_skip(struct source *s, const struct source_reply *head)
{
    struct source_reply reply = *head;
    size_t bytes = 0;
    for (int64_t left = 0;; left--) {
        bytes += reply.type == RESP_STRING ? (size_t)reply.number : 0;
        if (reply.type == RESP_STRING)
            read_bytes(s, (size_t)reply.number + 2, NULL);
        else if (reply.type == RESP_ARRAY)
            left += reply.number;
        if (left == 0 || !source_is_ok(s))
            return bytes;
        reply = source_read(s);
    }
}
