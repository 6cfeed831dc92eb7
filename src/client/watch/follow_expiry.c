/* Confirms the expiry of watched keys. The watcher's clock shows only that the last reported version has expired. Its renewal may
 * be on its way, or on other replicas than the watched one. The watcher therefore reads the key after the expiry, and reports
 * what that read finds.
 *
 * The read only decides whether the key has ended. A renewal is reported when the watched replica has it, like any other write. */
#include "base/mutant.h"
#include "base/question_time.h"
#include "client/paged.h"
#include "client/state.h"

#define RECHECK_MIN_MS 10u
#define RECHECK_MAX_MS 1000u

/* Never called: it marks the requests of this file. Their argument is the number of the watcher, which may end meanwhile. */
static void on_checked(const struct kv_result *result, void *arg)
{
    (void)result;
    (void)arg;
}

static bool can_check(const struct client *c, const struct kv_follower *f)
{
    return f->expiry_checks < FOLLOW_EXPIRY_CHECKS_MAX && c->ready_count > 0;
}

void client_follow_expiry(struct client *c, const struct kv_follower *f)
{
    uint64_t next = heap_deadline(&f->known.expiring), hlc = client_follow_hlc(c);
    if (next != UINT64_MAX && can_check(c, f))
        client_follow_due(c, next > hlc ? c->follow.now_us + (hlc_to_ms(next - hlc) + 1) * 1000 : 0);
}

void client_follow_check_expiry(struct client *c, struct kv_follower *f)
{
    uint64_t hlc = client_follow_hlc(c);
    struct known_key *e;
    while (can_check(c, f) && (e = known_take_due(&f->known, hlc))) {
        MUTANT(follower_misses_expiry, continue);
        MUTANT(expiry_unasked_in_watch, known_expire(&f->known, e, hlc); continue);
        // NOLINTNEXTLINE(performance-no-int-to-ptr): the argument is a number
        void *number = (void *)(uintptr_t)f->number;
        struct client_order order = {
            .op = CLIENT_GET, .key = known_bytes(e), .callback.result = on_checked, .arg = number};
        if (client_request_start(c, c->follow.now_us, &GET_REQUEST, &order) == KV_OK)
            f->expiry_checks++;
        else
            known_postpone(&f->known, e, hlc_add_ms(hlc, RECHECK_MAX_MS));
    }
    client_follow_expiry(c, f);
}

/* Without a majority, the watcher accepts what a plain read accepts, provided that it watches an up-to-date replica of the key.
 * If too few nodes are left for any read, that replica decides alone. */
static bool shows_end(const struct client *c, const struct kv_follower *f, const struct known_key *e,
                      const struct kv_result *r)
{
    if (r->status == KV_E_NOT_FOUND && r->proven)
        return true;
    bool is_older =
        r->status == KV_OK && stamp_cmp((struct stamp){r->stamp.hlc, r->stamp.origin}, e->stamp) < 0;
    return (is_older || r->status == KV_E_NOT_FOUND || r->status == KV_E_UNAVAILABLE) &&
           client_follow_covers(c, f, token_partition(e->token, f->partitions));
}

static void take_check(struct client *c, struct kv_follower *f, struct bytes key, const struct kv_result *r)
{
    struct known_key *e = known_find(&f->known, key);
    uint64_t hlc = client_follow_hlc(c);
    if (!e || !e->live)
        return;
    if (known_had_expired(e, question_time_ms(r->asked_mark, hlc_to_ms(hlc))) && shows_end(c, f, e, r)) {
        known_expire(&f->known, e, hlc);
        return;
    }
    uint64_t left_ms = r->status == KV_OK && r->ttl_ms ? r->ttl_ms : RECHECK_MAX_MS;
    known_postpone(&f->known, e, hlc_add_ms(hlc, max_u64(min_u64(left_ms, RECHECK_MAX_MS), RECHECK_MIN_MS)));
}

bool client_follow_checked(struct client *c, const struct client_done *done)
{
    if (done->op != CLIENT_GET || done->callback.result != on_checked)
        return false;
    struct kv_follower *f = client_follow_find(c, (uint32_t)(uintptr_t)done->arg);
    if (f) {
        f->expiry_checks--;
        take_check(c, f, client_done_key(done), &done->result);
        client_follow_due(c, 0);
    }
    return true;
}
