/* A line that changes, drops and repeats bytes of a TLS connection and of sealed datagrams. What arrives nevertheless is
 * what was sent, in order; a datagram arrives once at most. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "kv_error.h"
#include "net/tls/seal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerInitialize(int *argc, char ***argv);

#define WORDS 4u

static struct tls_keys *keys;

int LLVMFuzzerInitialize(int *argc, char ***argv)
{
    char dir[] = "/tmp/tls-fuzz-XXXXXX", command[300], error[TLS_ERROR_MAX];
    (void)argc;
    (void)argv;
    KV_ASSERT(mkdtemp(dir));
    (void)snprintf(command, sizeof command,
                   "scripts/keys.sh init --dir %s >/dev/null && scripts/keys.sh node n1 --dir %s >/dev/null",
                   dir, dir);
    KV_ASSERT(system(command) == 0);
    (void)snprintf(command, sizeof command, "%s/n1", dir);
    KV_ASSERT(tls_keys_load(command, &keys, error) == KV_OK);
    (void)snprintf(command, sizeof command, "rm -r %s", dir);
    return system(command);
}

/* Three bytes of input tell what happens to the next flight: | what | where | by how much |. */
static void disturb(struct bytes *input, struct buf *flight)
{
    if (input->len < 3 || flight->len == 0)
        return;
    const uint8_t *d = input->data;
    size_t at = (size_t)d[1] * flight->len / 256;
    *input = bytes_of(d + 3, input->len - 3);
    if (d[0] % 4 == 1)
        flight->data[at] ^= d[2];
    else if (d[0] % 4 == 2)
        flight->len = at;
    else if (d[0] % 4 == 3 && buf_reserve(flight, at) == KV_OK) {
        memcpy(flight->data + flight->len, flight->data, at);
        flight->len += at;
    }
}

static bool pass(struct tls *to, struct buf *flight, struct buf *back, struct buf *plain)
{
    int rc = flight->len ? tls_receive(to, buf_bytes(flight), plain, back) : KV_OK;
    buf_clear(flight);
    return rc == KV_OK;
}

static void talk(struct bytes input)
{
    static const char SAID[] = "one two three four ";
    struct tls *client = tls_create(keys, false), *server = tls_create(keys, true);
    struct buf there = {0}, back = {0}, heard = {0}, answered = {0};
    struct bytes said = bytes_str(SAID);
    KV_ASSERT(client && server && tls_receive(client, (struct bytes){0}, &answered, &there) == KV_OK);
    bool goes = true, disturbed = input.len >= 3;
    for (uint32_t round = 0; round < 3 + WORDS && goes; round++) {
        if (tls_ready(client))
            goes = tls_send(client, &said, 1, &there) == KV_OK;
        disturb(&input, &there);
        goes = goes && pass(server, &there, &back, &heard);
        disturb(&input, &back);
        goes = goes && pass(client, &back, &there, &answered);
    }
    KV_ASSERT(answered.len == 0);
    KV_ASSERT(disturbed || (tls_ready(client) && tls_ready(server) && heard.len >= WORDS * said.len));
    for (size_t i = 0; i < heard.len; i++)
        KV_ASSERT(heard.data[i] == (uint8_t)SAID[i % said.len]);
    tls_destroy(client);
    tls_destroy(server);
    buf_deinit(&there);
    buf_deinit(&back);
    buf_deinit(&heard);
    buf_deinit(&answered);
}

static void listen_to(struct bytes anything)
{
    struct tls *server = tls_create(keys, true);
    struct buf plain = {0}, out = {0};
    KV_ASSERT(server);
    (void)tls_receive(server, anything, &plain, &out);
    KV_ASSERT(plain.len == 0 && !tls_ready(server));
    tls_destroy(server);
    buf_deinit(&plain);
    buf_deinit(&out);
}

static void send_datagrams(struct bytes input)
{
    static const uint8_t SECRET[TLS_SECRET_BYTES] = {7};
    struct seal from, to;
    struct buf sealed = {0}, opened = {0};
    uint32_t arrived = 0;
    seal_init(&from, SECRET);
    seal_init(&to, SECRET);
    (void)seal_open(&to, input, &opened);
    for (uint32_t i = 0; i < WORDS; i++) {
        buf_clear(&sealed);
        buf_clear(&opened);
        KV_ASSERT(seal_close(&from, bytes_str("datagram"), &sealed) == KV_OK);
        disturb(&input, &sealed);
        for (uint32_t twice = 0; twice < 2; twice++) {
            if (seal_open(&to, buf_bytes(&sealed), &opened) == KV_OK)
                arrived++;
            KV_ASSERT(arrived <= i + 1);
        }
        KV_ASSERT(opened.len == 0 || bytes_eq(buf_bytes(&opened), bytes_str("datagram")));
    }
    buf_deinit(&sealed);
    buf_deinit(&opened);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = size ? bytes_of(data + 1, size - 1) : (struct bytes){NULL, 0};
    switch (size ? data[0] % 3 : 0) {
    case 0: listen_to(input); break;
    case 1: talk(input); break;
    default: send_datagrams(input); break;
    }
    return 0;
}
