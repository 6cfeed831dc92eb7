#include "gate/peers/link.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "gate/gate.h"
#include "gate/peers/peers.h"
#include "net/tls/hmac.h"

#define CONNECT_TIMEOUT_MS   2000u
#define HANDSHAKE_TIMEOUT_MS 5000u
#define HANDSHAKE_FRAME_MAX  1024u
#define ACCEPTING_MAX        PEERS_MAX
#define KEPT_BYTES           65536u

enum link_state {
    STATE_CONNECTING,
    STATE_AWAIT_PREAMBLE,
    STATE_AWAIT_TLS,
    STATE_AWAIT_CHALLENGE,
    STATE_AWAIT_RESPONSE,
    STATE_AWAIT_HELLO,
    STATE_AWAIT_HEARTBEAT,
    STATE_ESTABLISHED,
};

/* A name lookup cannot always be cancelled, so it may outlive its link. */
struct lookup {
    uv_getaddrinfo_t request;
    struct link *link;
    uint32_t attempt;
};

struct link {
    struct stream stream;
    struct links *all;
    struct list in_all, in_unflushed;
    void *owner;
    enum link_state state;
    bool dialled;
    bool only_address; /* The host has no other address, so a refusal is conclusive. */
    uint64_t begun_ms;
    struct lookup *lookup;
    uv_connect_t connect;
    struct registration peer;
    uint8_t nonces[2][NONCE_BYTES]; /* The dialler's and the acceptor's. */
    struct buf in;
    enum link_end end;
    char reason[TLS_ERROR_MAX];
    char address[ADDRESS_TEXT_MAX];
};

static struct link *link_of(struct stream *s)
{
    return container_of(s, struct link, stream);
}

struct links *link_group(const struct link *l)
{
    return l->all;
}

void *link_owner(const struct link *l)
{
    return l->owner;
}

void link_set_owner(struct link *l, void *owner)
{
    l->owner = owner;
}

bool link_was_dialled(const struct link *l)
{
    return l->dialled;
}

bool link_is_closing(const struct link *l)
{
    return uv_is_closing((const uv_handle_t *)&l->stream.tcp);
}

const struct identity *link_identity(const struct link *l)
{
    return l->stream.tls ? tls_peer(l->stream.tls) : NULL;
}

const char *link_address(const struct link *l)
{
    return l->address;
}

size_t link_queued_bytes(const struct link *l)
{
    return stream_queued(&l->stream);
}

/* ---- Closing ---- */

static bool is_accepting(const struct link *l)
{
    return !l->dialled && l->state != STATE_ESTABLISHED;
}

static void on_closed(uv_handle_t *handle)
{
    struct link *l = handle->data;
    l->all->calls->closed(l, l->end, l->reason);
    stream_deinit(&l->stream);
    buf_deinit(&l->in);
    free(l);
}

static void end_link(struct link *l, enum link_end end, const char *reason)
{
    if (link_is_closing(l))
        return;
    l->end = end;
    (void)snprintf(l->reason, sizeof l->reason, "%s", reason);
    l->all->accepting_count -= is_accepting(l);
    list_remove(&l->in_all);
    list_remove(&l->in_unflushed);
    if (l->lookup) {
        l->lookup->link = NULL;
        (void)uv_cancel((uv_req_t *)&l->lookup->request);
    }
    uv_close((uv_handle_t *)&l->stream.tcp, on_closed);
}

void link_close(struct link *l, const char *reason)
{
    end_link(l, LINK_BROKEN, reason);
}

/* ---- Sending ---- */

static void flush_later(struct link *l)
{
    if (!link_is_closing(l) && !list_linked(&l->in_unflushed))
        list_push_back(&l->all->unflushed, &l->in_unflushed);
}

static void flush(struct link *l)
{
    int rc = stream_flush(&l->stream);
    if (rc != 0)
        link_close(l, rc == STREAM_E_TLS && l->stream.tls ? tls_why(l->stream.tls) : uv_strerror(rc));
}

static void on_prepare(uv_prepare_t *prepare)
{
    struct links *all = prepare->data;
    for (struct list *it; (it = list_pop_front(&all->unflushed)) != NULL;)
        flush(container_of(it, struct link, in_unflushed));
}

static void on_written(struct stream *s, int status)
{
    if (status < 0)
        link_close(link_of(s), uv_strerror(status));
    flush_later(link_of(s));
}

int link_send(struct link *l, uint8_t type, const struct bytes *parts, uint32_t part_count)
{
    if (!link_is_closing(l) && frame_append(&l->stream.out.bytes, type, parts, part_count) != KV_OK)
        link_close(l, "out of memory");
    flush_later(l);
    return link_is_closing(l) ? KV_E_UNAVAILABLE : KV_OK;
}

int link_send_blob(struct link *l, uint8_t type, struct blob *body)
{
    struct output *out = &l->stream.out;
    size_t head = out->bytes.len;
    if (!link_is_closing(l) && (frame_append_header(&out->bytes, type, body->len) != KV_OK ||
                                output_add_payloads(out, head, &body, 1) != KV_OK))
        link_close(l, "out of memory");
    flush_later(l);
    return link_is_closing(l) ? KV_E_UNAVAILABLE : KV_OK;
}

/* ---- The handshake ---- */

/* The sender's role is part of the text, so that neither end can return the other's proof. */
static bool make_proof(const struct link *l, enum frame_type sent_in, uint8_t proof[HMAC_BYTES_MAX])
{
    const uint8_t *token = l->dialled ? l->peer.token : l->all->self->token;
    uint8_t text[1 + sizeof l->nonces] = {(uint8_t)sent_in};
    memcpy(text + 1, l->nonces, sizeof l->nonces);
    return hmac_of("sha256", bytes_of(token, TOKEN_BYTES), bytes_of(text, sizeof text), proof) == PROOF_BYTES;
}

static bool take_proof(const struct link *l, enum frame_type sent_in, struct bytes *body)
{
    uint8_t expected[HMAC_BYTES_MAX];
    struct bytes proof;
    return bytes_take(body, PROOF_BYTES, &proof) == KV_OK && make_proof(l, sent_in, expected) &&
           hmac_is(proof, bytes_of(expected, PROOF_BYTES));
}

static bool take_nonce(struct link *l, struct bytes *body)
{
    struct bytes nonce;
    if (bytes_take(body, NONCE_BYTES, &nonce) != KV_OK)
        return false;
    memcpy(l->nonces[l->dialled], nonce.data, NONCE_BYTES);
    return true;
}

static struct bytes own_nonce(const struct link *l)
{
    return bytes_of(l->nonces[!l->dialled], NONCE_BYTES);
}

static void begin_challenge(struct link *l)
{
    struct bytes nonce = own_nonce(l);
    l->state = l->dialled ? STATE_AWAIT_RESPONSE : STATE_AWAIT_CHALLENGE;
    if (l->dialled)
        (void)link_send(l, FRAME_CHALLENGE, &nonce, 1);
}

static void after_preambles(struct link *l)
{
    struct tls_keys *keys = l->all->gate->keys;
    if (!keys) {
        begin_challenge(l);
        return;
    }
    l->state = STATE_AWAIT_TLS;
    l->stream.tls = tls_create(keys, !l->dialled);
    if (!l->stream.tls)
        link_close(l, "out of memory");
    else if (l->dialled)
        stream_greet(&l->stream);
}

static void on_secured(struct stream *s)
{
    if (identity_is_server(tls_peer(s->tls)))
        begin_challenge(link_of(s));
    else
        end_link(link_of(s), LINK_REJECTED, "the certificate names no host, so it is not a gateway's");
}

static void answer_challenge(struct link *l, struct bytes body)
{
    uint8_t proof[HMAC_BYTES_MAX];
    if (!take_nonce(l, &body) || !make_proof(l, FRAME_RESPONSE, proof)) {
        end_link(l, LINK_REJECTED, "the challenge is malformed");
        return;
    }
    l->state = STATE_AWAIT_HELLO;
    (void)link_send(l, FRAME_RESPONSE, (struct bytes[]){own_nonce(l), bytes_of(proof, PROOF_BYTES)}, 2);
}

/* The registration contains this gateway's token, so it is sent only after the acceptor has proved itself. */
static void answer_response(struct link *l, struct bytes body)
{
    uint8_t proof[HMAC_BYTES_MAX];
    struct buf self = {0};
    l->state = STATE_AWAIT_HEARTBEAT;
    if (!take_nonce(l, &body) || !take_proof(l, FRAME_RESPONSE, &body))
        end_link(l, LINK_REFUSED, "another process answers at the gateway's address");
    else if (!make_proof(l, FRAME_HELLO, proof) || registration_encode(l->all->self, &self) != KV_OK)
        link_close(l, "out of memory");
    else
        (void)link_send(l, FRAME_HELLO, (struct bytes[]){bytes_of(proof, PROOF_BYTES), buf_bytes(&self)}, 2);
    buf_deinit(&self);
}

static void establish(struct link *l)
{
    l->all->accepting_count -= is_accepting(l);
    l->state = STATE_ESTABLISHED;
    l->all->calls->established(l, &l->peer);
}

static void answer_hello(struct link *l, struct bytes body)
{
    if (!take_proof(l, FRAME_HELLO, &body))
        end_link(l, LINK_REJECTED, "the peer does not know this gateway's token");
    else if (!registration_decode(body, &l->peer))
        end_link(l, LINK_REJECTED, "the peer's registration is malformed");
    else
        establish(l);
}

/* ---- Receiving ---- */

static void on_frame(struct link *l, struct frame frame)
{
    if (l->state == STATE_AWAIT_HEARTBEAT && frame.type == FRAME_HEARTBEAT)
        establish(l);
    if (link_is_closing(l))
        return;
    if (l->state == STATE_ESTABLISHED)
        l->all->calls->received(l, frame);
    else if (l->state == STATE_AWAIT_CHALLENGE && frame.type == FRAME_CHALLENGE)
        answer_challenge(l, frame.body);
    else if (l->state == STATE_AWAIT_RESPONSE && frame.type == FRAME_RESPONSE)
        answer_response(l, frame.body);
    else if (l->state == STATE_AWAIT_HELLO && frame.type == FRAME_HELLO)
        answer_hello(l, frame.body);
    else
        end_link(l, LINK_REJECTED, "the peer sent a frame that the handshake does not allow");
}

static void take_frames(struct link *l, struct bytes *rest)
{
    struct frame frame;
    while (!link_is_closing(l)) {
        size_t body_max = l->state >= STATE_AWAIT_HEARTBEAT ? PEERS_MESSAGE_MAX_BYTES : HANDSHAKE_FRAME_MAX;
        enum frame_result result = frame_take(rest, body_max, &frame);
        if (result == FRAME_INCOMPLETE)
            return;
        if (result == FRAME_TOO_LARGE)
            end_link(l, LINK_REJECTED, "the peer sent a frame that is too large");
        else
            on_frame(l, frame);
    }
}

static void on_received(struct stream *s, struct bytes plain)
{
    struct link *l = link_of(s);
    if (s->sealed.len)
        flush_later(l);
    if (plain.len == 0)
        return;
    if (buf_append(&l->in, plain) != KV_OK) {
        link_close(l, "out of memory");
        return;
    }
    struct bytes rest = buf_bytes(&l->in);
    take_frames(l, &rest);
    if (rest.len < l->in.len)
        memmove(l->in.data, rest.data, rest.len);
    l->in.len = rest.len;
    if (l->in.len == 0 && l->in.cap > KEPT_BYTES)
        buf_deinit(&l->in);
}

/* The acceptor sends nothing after its preamble until the dialler has spoken again. */
static void read_preamble(struct link *l, struct bytes came)
{
    struct bytes preamble = bytes_str(LINK_PREAMBLE);
    if (buf_append(&l->in, came) != KV_OK || !bytes_starts_with(preamble, buf_bytes(&l->in))) {
        link_close(l, "the address does not accept links from gateways");
    } else if (l->in.len == preamble.len) {
        buf_clear(&l->in);
        after_preambles(l);
    }
}

static bool on_heard(struct stream *s, struct bytes came)
{
    struct link *l = link_of(s);
    if (l->state == STATE_AWAIT_PREAMBLE) {
        read_preamble(l, came);
        return false;
    }
    if (l->state == STATE_ESTABLISHED)
        l->all->calls->traffic(l);
    return true;
}

static uv_buf_t on_place(struct stream *s)
{
    struct links *all = link_of(s)->all;
    return uv_buf_init((char *)all->received, sizeof all->received);
}

static void on_ended(struct stream *s, int status)
{
    if (status == STREAM_E_TLS && s->tls)
        end_link(link_of(s), LINK_REJECTED, tls_why(s->tls));
    else
        link_close(link_of(s), status == UV_EOF ? "the peer closed the connection" : uv_strerror(status));
}

/* ---- Opening ---- */

static struct link *new_link(struct links *all, bool dialled)
{
    struct link *l = calloc(1, sizeof *l);
    if (!l || uv_random(NULL, NULL, l->nonces, sizeof l->nonces, 0, NULL) != 0) {
        free(l);
        return NULL;
    }
    l->all = all;
    l->dialled = dialled;
    l->begun_ms = uv_now(all->gate->loop);
    stream_init(&l->stream, &all->streams, all->gate->loop);
    l->stream.tcp.data = l;
    list_push_back(&all->all, &l->in_all);
    all->accepting_count += !dialled;
    return l;
}

/* The preamble is written at once, because TLS may encrypt whatever is queued later. */
static void send_preamble(struct link *l)
{
    (void)uv_tcp_nodelay(&l->stream.tcp, 1);
    if (buf_append(&l->stream.out.bytes, bytes_str(LINK_PREAMBLE)) != KV_OK ||
        stream_read(&l->stream, true) != 0)
        link_close(l, "cannot use the socket");
    else
        flush(l);
}

static void connect_failed(struct link *l, int status)
{
    end_link(l, status == UV_ECONNREFUSED && l->only_address ? LINK_REFUSED : LINK_BROKEN,
             uv_strerror(status));
}

static void on_connected(uv_connect_t *request, int status)
{
    struct link *l = container_of(request, struct link, connect);
    if (status < 0 || link_is_closing(l)) {
        connect_failed(l, status);
        return;
    }
    l->state = STATE_AWAIT_PREAMBLE;
    send_preamble(l);
}

static void connect_to(struct link *l, const struct sockaddr *at)
{
    (void)address_text(at, l->address);
    int rc = uv_tcp_connect(&l->connect, &l->stream.tcp, at, on_connected);
    if (rc != 0)
        connect_failed(l, rc);
}

static void on_resolved(uv_getaddrinfo_t *request, int status, struct addrinfo *list)
{
    struct lookup *lookup = container_of(request, struct lookup, request);
    struct link *l = lookup->link;
    if (l)
        l->lookup = NULL;
    if (l && (status < 0 || !list)) {
        link_close(l, uv_strerror(status));
    } else if (l) {
        uint32_t count = 1;
        const struct addrinfo *chosen = list;
        for (const struct addrinfo *a = list->ai_next; a; a = a->ai_next)
            count++;
        for (uint32_t skip = lookup->attempt % count; skip > 0 && chosen->ai_next; skip--)
            chosen = chosen->ai_next;
        l->only_address = count == 1;
        connect_to(l, chosen->ai_addr);
    }
    uv_freeaddrinfo(list);
    free(lookup);
}

static void resolve(struct link *l, const char *host, uint16_t port, uint32_t attempt)
{
    char service[sizeof "65535"];
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    struct lookup *lookup = malloc(sizeof *lookup);
    (void)snprintf(service, sizeof service, "%u", port);
    if (!lookup ||
        uv_getaddrinfo(l->all->gate->loop, &lookup->request, on_resolved, host, service, &hints) != 0) {
        free(lookup);
        link_close(l, "cannot look up the host");
        return;
    }
    lookup->link = l;
    lookup->attempt = attempt;
    l->lookup = lookup;
}

struct link *link_dial(struct links *all, const struct registration *to, const char *host, uint16_t port,
                       uint32_t attempt)
{
    struct sockaddr_storage at;
    struct link *l = new_link(all, true);
    if (!l)
        return NULL;
    l->peer = *to;
    l->only_address = uv_ip4_addr(host, port, (struct sockaddr_in *)&at) == 0 ||
                      uv_ip6_addr(host, port, (struct sockaddr_in6 *)&at) == 0;
    if (l->only_address)
        connect_to(l, (struct sockaddr *)&at);
    else
        resolve(l, host, port, attempt);
    return l;
}

/* Connections that never authenticate must not lock out a gateway, so the oldest of them makes room. */
static void close_oldest_accepting(struct links *all)
{
    list_each (it, &all->all) {
        struct link *l = container_of(it, struct link, in_all);
        if (is_accepting(l)) {
            link_close(l, "too many handshakes are in progress");
            return;
        }
    }
}

void link_accept(struct links *all, const uv_tcp_t *socket)
{
    struct sockaddr_storage from;
    int len = sizeof from;
    uv_os_fd_t fd;
    if (all->accepting_count >= ACCEPTING_MAX)
        close_oldest_accepting(all);
    struct link *l = uv_fileno((const uv_handle_t *)socket, &fd) == 0 ? new_link(all, false) : NULL;
    if (!l)
        return;
    if (uv_tcp_getpeername(socket, (struct sockaddr *)&from, &len) == 0)
        (void)address_text((struct sockaddr *)&from, l->address);
    fd = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    if (fd < 0 || uv_tcp_open(&l->stream.tcp, fd) != 0) {
        if (fd >= 0)
            close(fd);
        link_close(l, "out of file descriptors");
        return;
    }
    send_preamble(l);
    after_preambles(l);
}

/* ---- All links ---- */

void peer_links_init(struct links *all, struct gate *g, const struct registration *self,
                     const struct link_calls *calls)
{
    static const struct stream_calls stream_calls = {on_place,    on_heard, on_secured,
                                                     on_received, on_ended, on_written};
    all->gate = g;
    all->self = self;
    all->calls = calls;
    all->streams = (struct streams){.calls = &stream_calls, .tls = &tls_calls, .keep_bytes = KEPT_BYTES};
    list_init(&all->all);
    list_init(&all->unflushed);
    uv_prepare_init(g->loop, &all->flusher);
    all->flusher.data = all;
    uv_prepare_start(&all->flusher, on_prepare);
    uv_unref((uv_handle_t *)&all->flusher);
}

void peer_links_tick(struct links *all)
{
    uint64_t now_ms = uv_now(all->gate->loop);
    list_each_safe (it, &all->all) {
        struct link *l = container_of(it, struct link, in_all);
        bool connecting = l->dialled && l->state == STATE_CONNECTING && !l->lookup;
        if (l->state != STATE_ESTABLISHED &&
            now_ms - l->begun_ms > (connecting ? CONNECT_TIMEOUT_MS : HANDSHAKE_TIMEOUT_MS))
            link_close(l, "the connection timed out");
    }
}

void peer_links_close(struct links *all)
{
    on_prepare(&all->flusher);
    list_each_safe (it, &all->all)
        link_close(container_of(it, struct link, in_all), "this gateway stops");
}

void peer_links_deinit(struct links *all)
{
    streams_deinit(&all->streams);
}

size_t peer_links_queued_bytes(const struct links *all)
{
    size_t bytes = 0;
    for (const struct list *it = all->all.next; it != &all->all; it = it->next)
        bytes += link_queued_bytes(container_of(it, struct link, in_all));
    return bytes;
}
