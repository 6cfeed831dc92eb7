/* The table of host names, and dialling a name. The resolver is replaced by this file's getaddrinfo. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "kv_error.h"
#include "net/stream/dial.h"

enum resolver { ANSWERS, FAILS, HANGS };

static _Atomic enum resolver resolver;
static atomic_int lookups, hanging;
static _Atomic(const char *) last_octets; /* Each digit D is the address 127.0.0.D. */

static uv_loop_t loop;
static struct names names;

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): libc uses reserved names. */
int getaddrinfo(const char *host, const char *service, const struct addrinfo *hints, struct addrinfo **out)
{
    lookups++;
    hanging++;
    while (resolver == HANGS)
        usleep(1000);
    hanging--;
    if (resolver == FAILS)
        return EAI_NONAME;
    for (const char *digit = last_octets; *digit; digit++) {
        struct addrinfo *a = calloc(1, sizeof *a + sizeof(struct sockaddr_in));
        struct sockaddr_in *at = (struct sockaddr_in *)(a + 1);
        at->sin_family = AF_INET;
        at->sin_port = htons((uint16_t)strtol(service, NULL, 10));
        at->sin_addr.s_addr = htonl(INADDR_LOOPBACK - 1 + (uint32_t)(*digit - '0'));
        *a = (struct addrinfo){.ai_addr = (struct sockaddr *)at, .ai_addrlen = sizeof *at};
        *out = a;
        out = &a->ai_next;
    }
    return 0;
}

void freeaddrinfo(struct addrinfo *list)
{
    for (struct addrinfo *next = NULL; list; list = next) {
        next = list->ai_next;
        free(list);
    }
}
/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */

static void wake(uv_timer_t *timer) {}

static uv_timer_t pulse;

#define RUN_UNTIL(condition) \
    while (!(condition))     \
    uv_run(&loop, UV_RUN_ONCE)

static int set_up(void **state)
{
    alarm(120);
    resolver = ANSWERS;
    lookups = 0;
    uv_loop_init(&loop);
    uv_timer_init(&loop, &pulse);
    uv_timer_start(&pulse, wake, 5, 5);
    names_init(&names, &loop);
    return 0;
}

/* The loop closes even while a lookup hangs. */
static int tear_down(void **state)
{
    (void)names_end(&names, NULL);
    uv_close((uv_handle_t *)&pulse, NULL);
    uv_run(&loop, UV_RUN_DEFAULT);
    names_deinit(&names);
    int rc = uv_loop_close(&loop);
    resolver = FAILS;
    while (hanging)
        usleep(1000);
    return rc;
}

static char octet_of(const void *at)
{
    return (char)('0' + (ntohl(((const struct sockaddr_in *)at)->sin_addr.s_addr) & 0xFFU));
}

static void an_ip_address_needs_no_lookup(void **state)
{
    struct names_answer a;
    assert_int_equal(names_resolve(&names, "127.0.0.1", 7601, &a), KV_OK);
    assert_int_equal(((struct sockaddr_in *)a.addrs)->sin_port, htons(7601));
    assert_int_equal(names_resolve(&names, "::1", 7601, &a), KV_OK);
    assert_int_equal(a.addrs[0].ss_family, AF_INET6);
    assert_int_equal(names.state, NAMES_UNUSED);
}

static void a_name_keeps_its_preferred_address(void **state)
{
    struct names_answer a;
    last_octets = "1223";
    assert_int_equal(names_resolve(&names, "kv1", 7601, &a), KV_E_AGAIN);
    RUN_UNTIL(names_resolve(&names, "kv1", 7601, &a) == KV_OK);
    assert_int_equal(a.count, 3);
    assert_int_equal(((struct sockaddr_in *)a.addrs)->sin_port, htons(7601));
    names_rotate(&names, "kv1", 7601, 1);
    last_octets = "42";
    names_doubt(&names, "kv1", 7601);
    RUN_UNTIL(names_resolve(&names, "kv1", 7601, &a) == KV_OK && a.count == 2);
    assert_int_equal(octet_of(&a.addrs[0]), '2');
    assert_int_equal(octet_of(&a.addrs[1]), '4');
}

static void an_unknown_name_has_the_resolvers_error(void **state)
{
    struct names_answer a;
    resolver = FAILS;
    RUN_UNTIL(names_resolve(&names, "kv1", 7601, &a) == KV_E_NO_NODE);
    assert_int_equal(a.error, UV_EAI_NONAME);
    assert_false(names_resolve_now("kv1", 7601, &a));
}

static void a_name_outlasts_a_resolver_that_hangs(void **state)
{
    struct names_answer a;
    last_octets = "1";
    RUN_UNTIL(names_resolve(&names, "kv1", 7601, &a) == KV_OK);
    resolver = HANGS;
    names_doubt(&names, "kv1", 7601);
    RUN_UNTIL(names_peek(&names, "kv1", 7601, &a) && hanging);
    RUN_UNTIL(names_resolve(&names, "kv1", 7601, &a) == KV_OK);
    assert_int_equal(lookups, 2);
    for (uint16_t port = 1; port <= 3 * NAMES_LOOKUPS_MAX; port++)
        assert_int_equal(names_resolve(&names, "kv2", port, &a), KV_E_AGAIN);
    RUN_UNTIL(hanging == NAMES_LOOKUPS_MAX);
    assert_int_equal(names.lookups, NAMES_LOOKUPS_MAX);
}

/* ---- Dialling ---- */

static int listen_at(char octet, uint16_t *port, int backlog)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons(*port)};
    socklen_t len = sizeof at;
    at.sin_addr.s_addr = htonl(INADDR_LOOPBACK - 1 + (uint32_t)(octet - '0'));
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&at, sizeof at), 0);
    assert_int_equal(listen(fd, backlog), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&at, &len), 0);
    *port = ntohs(at.sin_port);
    return fd;
}

static void note_result(int socket, void *result)
{
    struct sockaddr_in at = {0};
    socklen_t len = sizeof at;
    *(int *)result = socket;
    if (socket < 0)
        return;
    assert_int_equal(getpeername(socket, (struct sockaddr *)&at, &len), 0);
    *(int *)result = (unsigned char)octet_of(&at);
    close(socket);
}

/* Returns the last digit of the address that has answered, or libuv's error. */
static int dial(uint16_t port)
{
    int result = 0;
    assert_non_null(dial_start(&names, "kv1", port, note_result, &result));
    RUN_UNTIL(result != 0);
    return result;
}

static void a_silent_address_does_not_hide_the_next_one(void **state)
{
    uint16_t port = 0;
    int silent = listen_at('2', &port, 0);
    last_octets = "2";
    assert_int_equal(dial(port),
                     '2'); /* This fills the backlog, so that the kernel drops further attempts. */
    int good = listen_at('4', &port, 8);
    struct names_answer a;
    last_octets = "234";
    names_doubt(&names, "kv1", port);
    RUN_UNTIL(names_peek(&names, "kv1", port, &a) && a.count == 3);
    assert_int_equal(dial(port), '4');
    close(silent);
    close(good);
    assert_int_equal(dial(port), UV_ECONNREFUSED);
}

static void dials_take_the_addresses_in_turn(void **state)
{
    uint16_t port = 0;
    int first = listen_at('2', &port, 8);
    int second = listen_at('3', &port, 8);
    last_octets = "23";
    assert_int_equal(dial(port), '2');
    assert_int_equal(dial(port), '3');
    resolver = HANGS;
    struct names_answer a;
    names_doubt(&names, "kv1", port);
    RUN_UNTIL(names_peek(&names, "kv1", port, &a) && hanging);
    assert_int_equal(dial(port), '2');
    close(first);
    close(second);
}

static void a_cancelled_dial_does_not_call_back(void **state)
{
    int result = 0;
    resolver = HANGS;
    struct dial *d = dial_start(&names, "kv1", 7601, note_result, &result);
    RUN_UNTIL(hanging);
    dial_cancel(d);
    resolver = FAILS;
    RUN_UNTIL(names.lookups == 0);
    assert_int_equal(result, 0);
    assert_int_equal(dial(7601), UV_EAI_NONAME);
}

int main(void)
{
#define test(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        test(an_ip_address_needs_no_lookup),
        test(a_name_keeps_its_preferred_address),
        test(an_unknown_name_has_the_resolvers_error),
        test(a_name_outlasts_a_resolver_that_hangs),
        test(a_silent_address_does_not_hide_the_next_one),
        test(dials_take_the_addresses_in_turn),
        test(a_cancelled_dial_does_not_call_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
