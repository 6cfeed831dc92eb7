/* See follow_check.h. */
#include "cmd/kvcli/data/follow_check.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "report/health.h"
#include "kv_gateway.h"
#include "kv_update.h"

#define READS_MAX 16u
#define STATUS_MS 1000u
#define WARN_MS   60000u

/* --timeout does not apply: a disk that takes longer than this delays renewals, however patient the watcher is. */
static const struct kv_request REQUEST = {.flags = KV_PAGED, .timeout_ms = 2000};

struct check {
    struct checker *checker;
    uint64_t asked_ms;
    size_t key_len;
    uint8_t key[];
};

static void warn(struct checker *c, const char *reason)
{
    if (list_empty(&c->listing->expired) || uv_now(c->loop) < c->warn_ms)
        return;
    c->warn_ms = uv_now(c->loop) + WARN_MS;
    fprintf(stderr, "kvcli: warning: expired keys stay in the listing, because renewals may be failing: %s\n",
            reason);
}

static void send_reads(struct checker *c);

static void on_read(const struct kv_result *r, void *arg)
{
    struct check *check = arg;
    struct checker *c = check->checker;
    c->reads--;
    if (r->status != KV_E_CLOSED) {
        if (listing_checked(c->listing, bytes_of(check->key, check->key_len), check->asked_ms, r->status,
                            uv_now(c->loop)))
            warn(c, r->status == KV_E_TIMEOUT ? "their replicas do not answer in time"
                                              : "too few of their replicas are available");
        send_reads(c);
    }
    free(check);
}

static void send_reads(struct checker *c)
{
    static const struct kv_update READ = {.what = KV_READ};
    uint64_t now_ms = uv_now(c->loop);
    struct bytes key;
    while (c->reads < READS_MAX && listing_next_check(c->listing, now_ms, &key)) {
        struct check *check = malloc(sizeof *check + key.len);
        int rc = KV_E_NO_MEMORY;
        if (check) {
            *check = (struct check){c, now_ms, key.len};
            memcpy(check->key, key.data, key.len);
            rc = kv_update(c->kv, key.data, key.len, &READ, &REQUEST, on_read, check);
        }
        if (rc != KV_OK) {
            free(check);
            (void)listing_checked(c->listing, key, now_ms, rc, now_ms);
            return;
        }
        c->reads++;
    }
}

/* Whether full disks, together with the nodes that are down, can leave a key without a majority that accepts writes. */
static bool disks_block_renewals(const struct kv_status *s)
{
    uint32_t full = 0, down = 0, replicas = s->copy_count ? s->copy_count - 1 : 0;
    for (uint32_t i = 0; i < s->count; i++) {
        if (!s->members[i].in_ring || s->members[i].ring == KV_RING_ASIDE)
            continue;
        if (health_is_down(&s->members[i]))
            down++;
        else if (health_problems_of(s, i) & KV_PROBLEM_DISK_FULL)
            full++;
    }
    return full > 0 && 2 * (full + down) >= replicas;
}

static void on_status(const struct kv_status *s, void *arg)
{
    struct checker *c = arg;
    c->status_ms = uv_now(c->loop) + STATUS_MS;
    if (s->status == KV_OK && disks_block_renewals(s)) {
        listing_outage(c->listing, uv_now(c->loop) + STATUS_MS);
        warn(c, "disks are full");
    }
}

/* The status is polled before any key expires, because a key can also expire just after the disks have space again. */
void checker_run(struct checker *c)
{
    send_reads(c);
    if (c->listing->has_ttls && uv_now(c->loop) >= c->status_ms &&
        kv_status(c->kv, &REQUEST, on_status, c) == KV_OK)
        c->status_ms = UINT64_MAX;
}
