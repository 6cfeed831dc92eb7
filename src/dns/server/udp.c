/* Questions over UDP: many with one system call, and their answers with another. */
#include <errno.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/hash.h"
#include "dns/server/kvdns.h"
#include "dns/server/transfers.h"
#include "kv_error.h"

#define BATCH         64u
#define ROUNDS_MAX    16u       /* then TCP and the cluster have their turn */
#define BUFFER_BYTES  (4 << 20) /* of the socket: a burst waits there */
#define CONTROL_BYTES 64u       /* the address that a question came to */
#define LENGTH_BYTES  2u

/* A buffer holds any datagram, because clients send large updates whatever EDNS size we announce. Only the pages that a
 * datagram fills become resident. The odd size keeps the buffers from competing for the same cache lines. */
#define DATAGRAM_BYTES (65536u + 192u)

struct udp {
    uv_poll_t poll;
    struct server *server;
    int fd;           /* -1: closed */
    uint32_t users;   /* the socket, and answers that are not there yet */
    uint64_t queries; /* Seeds the rotation of addresses. */
    struct mmsghdr in[BATCH], out[BATCH];
    struct iovec in_data[BATCH], out_data[BATCH];
    struct sockaddr_storage from[BATCH];
    _Alignas(struct cmsghdr) uint8_t control[BATCH][CONTROL_BYTES];
    uint8_t questions[BATCH][DATAGRAM_BYTES];
    uint8_t answers[BATCH][DATAGRAM_BYTES];
};

static void leave(struct udp *u)
{
    if (--u->users == 0)
        free(u);
}

static int receive(struct udp *u)
{
    for (unsigned i = 0; i < BATCH; i++) {
        u->in_data[i] = (struct iovec){u->questions[i], DATAGRAM_BYTES};
        u->in[i].msg_hdr = (struct msghdr){.msg_name = &u->from[i],
                                           .msg_namelen = sizeof u->from[i],
                                           .msg_iov = &u->in_data[i],
                                           .msg_iovlen = 1,
                                           .msg_control = u->control[i],
                                           .msg_controllen = CONTROL_BYTES};
    }
    return recvmmsg(u->fd, u->in, BATCH, MSG_DONTWAIT, NULL);
}

/* What cannot be sent at once is dropped: clients ask again. */
static void send_all(struct udp *u, unsigned count)
{
    for (unsigned sent = 0; sent < count;) {
        int n = sendmmsg(u->fd, u->out + sent, count - sent, MSG_DONTWAIT);
        if (n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK))
            return;
        sent += n > 0 ? (unsigned)n : 1; /* to this one it is not possible */
    }
}

/* Where an answer goes that is not there yet. */
struct later {
    struct udp *udp;
    struct sockaddr_storage from;
    _Alignas(struct cmsghdr) uint8_t control[CONTROL_BYTES];
    struct msghdr header;
};

static void on_later(struct bytes answer, void *arg)
{
    struct later *l = arg;
    struct iovec data = {(void *)(uintptr_t)answer.data, answer.len};
    l->header.msg_iov = &data;
    if (answer.len && l->udp->fd >= 0)
        (void)sendmsg(l->udp->fd, &l->header, MSG_DONTWAIT);
    leave(l->udp);
    free(l);
}

static void update(struct udp *u, const struct msghdr *header, struct bytes in, const struct dns_question *q,
                   const struct tsig *tsig)
{
    struct later *l = calloc(1, sizeof *l);
    if (!l)
        return;
    l->udp = u;
    l->header = *header;
    memcpy(&l->from, header->msg_name, header->msg_namelen);
    memcpy(l->control, header->msg_control, header->msg_controllen);
    l->header.msg_name = &l->from;
    l->header.msg_control = l->control;
    l->header.msg_flags = 0;
    u->users++;
    update_begin(u->server, (const struct sockaddr *)&l->from, in, q, tsig, on_later, l);
}

static size_t answer_ixfr(struct server *s, const struct sockaddr *from, struct bytes in,
                          struct dns_question *q, const struct tsig *tsig, uint8_t out[DNS_UDP_MAX])
{
    struct buf message = {0};
    size_t len = 0;
    if (!access_may_transfer(s, from, q, tsig)) {
        q->rcode = DNS_REFUSED;
    } else if (transfers_answer(s, from, in, q, tsig, &message, NULL) != KV_OK) {
        q->rcode = DNS_SERVFAIL;
    } else {
        len = message.len - LENGTH_BYTES;
        memcpy(out, message.data + LENGTH_BYTES, len);
    }
    buf_deinit(&message);
    return len ? len : dns_answer(&s->zones, in, q, out);
}

/* A request that is signed or needs authorisation. */
static size_t answer_signed(struct udp *u, const struct msghdr *header, struct bytes in,
                            struct dns_question *q, uint8_t out[DNS_UDP_MAX])
{
    struct tsig tsig;
    uint64_t now_s = server_now_ms() / 1000;
    unsigned wrong = access_check_signature(u->server, header->msg_name, in, q, &tsig);
    if (!wrong && !q->rcode && q->opcode == DNS_OP_UPDATE) {
        update(u, header, in, q, &tsig);
        return 0;
    }
    q->rcode = wrong ? (uint8_t)wrong : q->rcode;
    q->size = q->signature ? DNS_UDP_LEAST : q->size;
    size_t len = dns_is_transfer(q) && q->type == DNS_IXFR
                     ? answer_ixfr(u->server, header->msg_name, in, q, &tsig, out)
                     : dns_answer(&u->server->zones, in, q, out);
    return tsig_sign(&tsig, out, len, now_s);
}

/* The length of the answer; 0: there is none, or not yet. */
static size_t answer(struct udp *u, const struct msghdr *header, struct bytes in, uint8_t out[DNS_UDP_MAX])
{
    struct server *s = u->server;
    const struct sockaddr *from = header->msg_name;
    struct dns_client client = server_client(from, false);
    struct dns_question q;
    if (!dns_question_read(in, &q))
        return 0;
    dns_question_limit_udp(&q, s->o->udp_max_bytes);
    q.rotation = (uint32_t)hash64_mix(++u->queries);
    enum dns_pass verdict = dns_guard_judge(&s->guard, &client, &q);
    if (verdict != DNS_PASS) {
        metrics_count_rate_limited(s->metrics);
        return verdict == DNS_PASS_TCP ? dns_answer_by_tcp(in, &q, out) : 0;
    }
    size_t len = q.signature || q.opcode == DNS_OP_UPDATE || q.type == DNS_IXFR
                     ? answer_signed(u, header, in, &q, out)
                     : dns_answer(&s->zones, in, &q, out);
    if (len)
        metrics_count(s->metrics, &q, out);
    return len;
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
    struct udp *u = poll->data;
    (void)status;
    (void)events;
    server_date(u->server);
    for (unsigned round = 0; round < ROUNDS_MAX; round++) {
        int received = receive(u);
        unsigned count = 0;
        for (int i = 0; i < received; i++) {
            struct bytes question = bytes_of(u->questions[i], u->in[i].msg_len);
            size_t len = answer(u, &u->in[i].msg_hdr, question, u->answers[count]);
            if (len == 0)
                continue;
            u->out_data[count] = (struct iovec){u->answers[count], len};
            /* It goes out from the address that was asked: that is in the control message, as it came. */
            u->out[count].msg_hdr = u->in[i].msg_hdr;
            u->out[count].msg_hdr.msg_iov = &u->out_data[count];
            u->out[count].msg_hdr.msg_flags = 0;
            count++;
        }
        send_all(u, count);
        if (received < (int)BATCH)
            return;
    }
}

static int set(int fd, int level, int option, int value)
{
    return setsockopt(fd, level, option, &value, sizeof value);
}

static int bind_socket(int fd, const struct sockaddr *at)
{
    bool v6 = at->sa_family == AF_INET6;
    if ((v6 && set(fd, IPPROTO_IPV6, IPV6_V6ONLY, 1)) ||
        set(fd, v6 ? IPPROTO_IPV6 : IPPROTO_IP, v6 ? IPV6_RECVPKTINFO : IP_PKTINFO, 1) ||
        bind(fd, at, v6 ? sizeof(struct sockaddr_in6) : sizeof(struct sockaddr_in)))
        return -errno;
    (void)set(fd, SOL_SOCKET, SO_RCVBUF, BUFFER_BYTES);
    (void)set(fd, SOL_SOCKET, SO_SNDBUF, BUFFER_BYTES);
    return 0;
}

int udp_open(struct server *s, const struct sockaddr *at, struct udp **out)
{
    struct udp *u = calloc(1, sizeof *u);
    if (!u)
        return UV_ENOMEM;
    u->server = s;
    u->users = 1;
    u->fd = socket(at->sa_family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    int rc = u->fd < 0 ? -errno : bind_socket(u->fd, at);
    if (rc == 0)
        rc = uv_poll_init(s->loop, &u->poll, u->fd);
    if (rc) {
        if (u->fd >= 0)
            close(u->fd);
        free(u);
        return rc;
    }
    u->poll.data = u;
    *out = u;
    return uv_poll_start(&u->poll, UV_READABLE, on_readable);
}

static void on_closed(uv_handle_t *handle)
{
    struct udp *u = handle->data;
    close(u->fd);
    u->fd = -1;
    leave(u);
}

void udp_close(struct udp *u)
{
    uv_close((uv_handle_t *)&u->poll, on_closed);
}
