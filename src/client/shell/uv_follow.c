/* Following (kv_follow.h), for the caller of the library: what there is to tell is told in the turn of the loop. */
#include "client/watch/follow.h"
#include "client/shell/uv_handle.h"

#define EVENTS_MAX_PER_TURN 1024u /* then other parts of the program have their turn */

int kv_follow(struct kv *kv, const void *prefix, size_t prefix_len, uint32_t flags, kv_event_fn told,
              void *arg, struct kv_follower **out)
{
    if (!kv || !out)
        return kv_refuse(KV_E_INVALID, "kv_follow: `kv` and `out` must not be NULL");
    if (kv_inherited(kv))
        return kv_refuse_inherited();
    if (kv->session)
        return kv_refuse(KV_E_INVALID,
                         "a session does not cover watches; begin the watch outside the session");
    struct client_following following = {bytes_of(prefix, prefix_len), flags, told, arg};
    if (kv_check_prefix(kv, "watch", following.prefix) != KV_OK)
        return KV_E_NOT_PERMITTED;
    int rc = client_follow(kv->core, kv_awake_us(kv), &following, out);
    if (rc)
        return kv_refuse(rc, kv_error_text(rc));
    uv_ref((uv_handle_t *)&kv->prepare);
    kv_effects(kv);
    return KV_OK;
}

void kv_unfollow(struct kv *kv, struct kv_follower *follower)
{
    if (!kv || !follower || kv_inherited(kv))
        return;
    client_unfollow(kv->core, follower);
    kv_effects(kv);
}

uint64_t kv_follow_lag_ms(struct kv *kv, const struct kv_follower *follower)
{
    if (!kv || !follower || kv_inherited(kv))
        return KV_LAG_UNKNOWN;
    return client_follow_lag_ms(kv->core, kv_awake_us((struct kv *)kv), follower);
}

size_t kv_follow_memory(const struct kv_follower *follower)
{
    return follower ? follower->known.bytes : 0;
}

bool kv_tell_events(struct kv *kv)
{
    uint64_t end_us = kv_now_us() + KV_TURN_US;
    for (uint32_t told = 0; told < EVENTS_MAX_PER_TURN && !kv->closing; told++) {
        const struct client_event *e = client_next_event(kv->core);
        if (!e)
            return false;
        kv->telling = true;
        if (!collection_is_root(bytes_of(e->event.value, e->event.value_len)) || !kv_assemble_event(kv, e))
            e->told(&e->event, e->arg);
        kv->telling = false;
        client_event_release(kv->core);
        if (kv_now_us() > end_us)
            break;
    }
    return !kv->closing;
}
