/* Datagrams: membership only. Each is one frame, small enough never to be fragmented. */
#include <stdio.h>

#include "kv_error.h"
#include "server/shell/shell.h"

static int from_sockaddr(const struct sockaddr *a, struct addr *out)
{
    static const char mapped[] = "::ffff:"; /* IPv4, as a socket that takes both shows it */
    *out = (struct addr){0};
    if (uv_ip_name(a, out->host, sizeof out->host) != 0)
        return KV_E_INVALID;
    if (strncmp(out->host, mapped, strlen(mapped)) == 0 && strchr(out->host, '.'))
        memmove(out->host, out->host + strlen(mapped), strlen(out->host) - strlen(mapped) + 1);
    out->port = ntohs(a->sa_family == AF_INET ? ((const struct sockaddr_in *)(const void *)a)->sin_port
                                              : ((const struct sockaddr_in6 *)(const void *)a)->sin6_port);
    return KV_OK;
}

void udp_deliver(struct shell *s, const struct addr *from, struct bytes datagram)
{
    struct message m;
    arena_reset(&s->receive_arena);
    int rc = wire_decode_datagram(datagram, &s->receive_arena, &m);
    if (rc != KV_OK) {
        s->counters.malformed++;
        shell_complain(s, from->host, "malformed_datagram", rc, kv_error_text(rc));
        return;
    }
    traffic_in(&s->counters, m.type, datagram.len);
    m.from = message_datagram_from(&m);
    if (m.from) {
        struct event e = {.type = EV_DATAGRAM,
                          .datagram = {.from = *from, .message = &m, .bytes = (uint32_t)datagram.len}};
        shell_step(s, &e);
    }
    message_release(&m);
}

/* The sender's id stands in the message, so a fault on a member is judged after a look at it. */
static uint32_t sender_of(struct shell *s, struct bytes datagram)
{
    struct message m;
    arena_reset(&s->receive_arena);
    if (wire_decode_datagram(datagram, &s->receive_arena, &m) != KV_OK)
        return 0;
    uint32_t from = message_datagram_from(&m);
    message_release(&m);
    return from;
}

static void receive(struct shell *s, const struct addr *from, struct bytes datagram)
{
    struct verdict v = {0};
    if (s->faults.count || s->wan.count) {
        uint32_t sender = sender_of(s, datagram);
        v = faults_judge(&s->faults, sender);
        if (s->wan.count)
            wan_judge_datagram(s, sender, &v);
    }
    if (v.drop)
        return;
    for (int i = 0; i < 1 + v.twice; i++) {
        if (v.delay_ms)
            delay_datagram(s, from, datagram, v.delay_ms);
        else
            udp_deliver(s, from, datagram);
    }
}

/* ---- keys ---- */

void udp_key(struct shell *s, const struct addr *to, const uint8_t secret[TLS_SECRET_BYTES],
             const struct tls_chain *peer)
{
    (void)sealers_add(&s->seals, to, secret, peer,
                      shell_now_us()); /* without memory datagrams are lost, as they may be */
}

/* What was sealed, in s->udp_plain. False: it does nothing and gets no answer. */
static bool unseal(struct shell *s, struct bytes *datagram)
{
    if (!s->options.keys)
        return true;
    if (datagram->data[0] != SEAL_BEGINS)
        return s->options.open;
    struct seal *seal = sealers_of(&s->seals, seal_id(*datagram), shell_now_us());
    buf_clear(&s->udp_plain);
    if (!seal || seal_open(seal, *datagram, &s->udp_plain) != KV_OK || s->udp_plain.len == 0)
        return false;
    *datagram = buf_bytes(&s->udp_plain);
    return true;
}

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf)
{
    (void)suggested;
    struct shell *s = container_of((uv_udp_t *)handle, struct shell, udp);
    *buf = uv_buf_init((char *)s->udp_scratch, sizeof s->udp_scratch);
}

static void on_receive(uv_udp_t *udp, ssize_t n, const uv_buf_t *buf, const struct sockaddr *from,
                       unsigned flags)
{
    struct shell *s = container_of(udp, struct shell, udp);
    struct addr addr;
    if (n <= 0 || !from || from_sockaddr(from, &addr) != KV_OK)
        return;
    s->counters.udp_packets_in++;
    s->counters.udp_bytes_in += (uint64_t)n;
    if (flags & UV_UDP_PARTIAL) {
        s->counters.malformed++;
        return;
    }
    struct bytes datagram = bytes_of(buf->base, (size_t)n);
    if (unseal(s, &datagram))
        receive(s, &addr, datagram);
    else
        s->counters.malformed++;
}

int udp_listen(struct shell *s, char error[256])
{
    char text[ADDR_TEXT_MAX];
    int rc = uv_udp_init(s->loop, &s->udp);
    if (rc == 0)
        rc = uv_udp_bind(&s->udp, (struct sockaddr *)&s->bound, 0);
    if (rc == 0)
        rc = uv_udp_recv_start(&s->udp, on_alloc, on_receive);
    if (rc != 0) {
        snprintf(error, 256, "cannot listen on UDP address %.180s: %s", addr_format(&s->options.listen, text),
                 uv_strerror(rc));
        return rc == UV_EADDRINUSE ? KV_E_BUSY : KV_E_IO;
    }
    return KV_OK;
}

void udp_send(struct shell *s, const struct addr *to, const struct message *m)
{
    struct wire_frame frame;
    struct sockaddr_storage a;
    buf_clear(&s->udp_out);
    if (wire_encode(m, &s->udp_out, &frame) != KV_OK || names_resolve(&s->names, to, 0, &a) != KV_OK)
        return;
    struct seal *seal = s->options.keys ? sealers_to(&s->seals, to, shell_now_us()) : NULL;
    struct buf *out = &s->udp_out;
    if (s->options.keys && !seal && !s->options.open)
        return; /* it has not been called yet */
    if (seal) {
        out = &s->udp_sealed;
        buf_clear(out);
        if (seal_close(seal, buf_bytes(&s->udp_out), out) != KV_OK)
            return;
    }
    uv_buf_t buf = uv_buf_init((char *)out->data, (unsigned)out->len);
    /* A full socket buffer loses the datagram, as the network may; so does a name not looked up yet. */
    if (uv_udp_try_send(&s->udp, &buf, 1, (struct sockaddr *)&a) >= 0) {
        s->counters.udp_packets_out++;
        s->counters.udp_bytes_out += out->len;
        traffic_out(&s->counters, m->type, out->len);
    }
}
