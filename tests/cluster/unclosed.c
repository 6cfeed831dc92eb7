/* A careless program for vanished_client_test.sh: it waits for its puts, and exits without closing its handles.
 *
 * usage: unclosed NODES */
#include <stdio.h>
#include <unistd.h>
#include <uv.h>

#include "kv.h"

#define BURSTS         5
#define PUTS_PER_BURST 50
#define TIMEOUT_MS     60000

static void on_put(const struct kv_result *r, void *acknowledged)
{
    *(int *)acknowledged += r->status == KV_OK;
}

static void put_burst(struct kv *kv, int *acknowledged)
{
    for (int i = 0; i < PUTS_PER_BURST; i++) {
        char key[32];
        int len = snprintf(key, sizeof key, "unclosed/%d", i);
        (void)kv_put(kv, key, (size_t)len, "v", 1, NULL, on_put, acknowledged);
    }
}

int main(int argc, char **argv)
{
    const struct kv_options options = {.nodes = argc == 2 ? argv[1] : NULL, .timeout_ms = TIMEOUT_MS};
    struct kv *blocking = NULL;
    struct kv *looping = NULL;
    int acknowledged = 0;
    if (kv_connect(&options, &blocking) != KV_OK || kv_open(uv_default_loop(), &options, &looping) != KV_OK) {
        (void)fprintf(stderr, "unclosed: %s\n", kv_reason());
        _exit(1);
    }
    for (int i = 0; i < BURSTS; i++) {
        put_burst(blocking, &acknowledged);
        kv_wait(blocking);
        put_burst(looping, &acknowledged);
        (void)uv_run(uv_default_loop(), UV_RUN_DEFAULT);
    }
    _exit(acknowledged != 2 * BURSTS * PUTS_PER_BURST); /* A leak checker must not see the open handles. */
}
