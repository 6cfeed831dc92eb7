/* Datagrams: membership only. Each is one frame, small enough never to be fragmented. */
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

/* Whether `from` is an address of the host name at which the member is dialled. */
static bool comes_from(struct shell *s, uint32_t member, const struct addr *from)
{
    const struct dialled *p = map_get(&s->peers, member);
    struct names_answer known;
    struct addr one;
    if (!p || !p->wanted || names_numeric(p->addr.host, p->addr.port, &known.addrs[0]) ||
        !names_peek(&s->names, p->addr.host, p->addr.port, &known))
        return false;
    for (uint32_t i = 0; i < known.count; i++)
        if (from_sockaddr((const struct sockaddr *)&known.addrs[i], &one) == KV_OK && addr_eq(&one, from))
            return true;
    return false;
}

void udp_deliver(struct shell *s, const struct udp_source *from, struct bytes datagram)
{
    struct message m;
    arena_reset(&s->receive_arena);
    int rc = wire_decode_datagram(datagram, &s->receive_arena, &m);
    if (rc != KV_OK) {
        s->counters.malformed++;
        shell_complain(s, from->addr.host, "malformed_datagram", rc, kv_error_text(rc));
        return;
    }
    traffic_in(&s->counters, m.type, datagram.len);
    m.from = message_datagram_from(&m);
    if (m.from) {
        struct event e = {.type = EV_DATAGRAM,
                          .datagram = {.from = from->addr,
                                       .message = &m,
                                       .bytes = (uint32_t)datagram.len,
                                       .verified = from->sealed || comes_from(s, m.from, &from->addr)}};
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

static void receive(struct shell *s, const struct udp_source *from, struct bytes datagram)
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

void udp_key(struct shell *s, uint32_t member, const uint8_t secret[TLS_SECRET_BYTES],
             const struct tls_chain *peer)
{
    (void)sealers_add(&s->seals, member, secret, peer,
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
    struct shell *s = handle->data;
    *buf = uv_buf_init((char *)s->udp_scratch, sizeof s->udp_scratch);
}

static void on_receive(uv_udp_t *udp, ssize_t n, const uv_buf_t *buf, const struct sockaddr *from,
                       unsigned flags)
{
    struct shell *s = udp->data;
    struct udp_source source;
    if (n <= 0 || !from || from_sockaddr(from, &source.addr) != KV_OK)
        return;
    s->counters.udp_packets_in++;
    s->counters.udp_bytes_in += (uint64_t)n;
    if (flags & UV_UDP_PARTIAL) {
        s->counters.malformed++;
        return;
    }
    struct bytes datagram = bytes_of(buf->base, (size_t)n);
    source.sealed = s->options.keys && datagram.data[0] == SEAL_BEGINS;
    if (unseal(s, &datagram))
        receive(s, &source, datagram);
    else
        s->counters.malformed++;
}

int udp_start(uv_udp_t *udp)
{
    return uv_udp_recv_start(udp, on_alloc, on_receive);
}

void udp_send(struct shell *s, uint32_t member, const struct addr *to, const struct message *m)
{
    struct wire_frame frame;
    struct names_answer known;
    buf_clear(&s->udp_out);
    if (wire_encode(m, &s->udp_out, &frame) != KV_OK || !names_peek(&s->names, to->host, to->port, &known))
        return;
    uv_udp_t *udp = listeners_sender(s, &known.addrs[0]);
    struct seal *seal = s->options.keys ? sealers_to(&s->seals, member, shell_now_us()) : NULL;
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
    if (udp && uv_udp_try_send(udp, &buf, 1, (struct sockaddr *)&known.addrs[0]) >= 0) {
        s->counters.udp_packets_out++;
        s->counters.udp_bytes_out += out->len;
        traffic_out(&s->counters, m, out->len);
    }
}
