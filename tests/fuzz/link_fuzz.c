/* What another gateway may send over a link. Whatever decodes must encode to the same meaning, and no sequence of heartbeats
 * may leave the view without a master. */
#include "base/assert.h"
#include "gate/peers/view.h"
#include "kv_error.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define BODY_MAX 4096u
#define OTHERS   3u

static void check_registration(struct bytes body)
{
    struct registration first, second;
    struct buf once = {0}, twice = {0};
    if (!registration_decode(body, &first))
        return;
    KV_ASSERT(host_is_valid(first.host) && host_is_valid(first.listener_host));
    KV_ASSERT(registration_encode(&first, &once) == KV_OK && once.len <= body.len);
    KV_ASSERT(registration_decode(buf_bytes(&once), &second) &&
              registration_encode(&second, &twice) == KV_OK);
    KV_ASSERT(bytes_eq(buf_bytes(&once), buf_bytes(&twice)));
    buf_deinit(&once);
    buf_deinit(&twice);
}

static void check_heartbeat(struct view *v, uint32_t slot, struct bytes body)
{
    struct heartbeat heartbeat;
    struct buf encoded = {0};
    if (!heartbeat_decode(body, &heartbeat))
        return;
    KV_ASSERT(heartbeat_encode(&heartbeat, &encoded) == KV_OK &&
              bytes_starts_with(body, buf_bytes(&encoded)));
    buf_deinit(&encoded);
    view_heartbeat_received(v, slot, &heartbeat);
    view_update(v);
    KV_ASSERT(v->master <= OTHERS && v->members[v->master].state != PEER_UNREACHABLE);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct view view;
    struct bytes in = bytes_of(data, size);
    struct frame frame;
    peer_view_init(&view, 0, 1, 1);
    for (uint64_t instance = 2; instance < 2 + OTHERS; instance++)
        view_add(&view, instance, instance, true);
    for (uint32_t i = 0; frame_take(&in, BODY_MAX, &frame) == FRAME_COMPLETE; i++) {
        KV_ASSERT(frame.body.len <= BODY_MAX && in.data + in.len == data + size);
        view_advance(&view, view.last_ms + frame.type);
        check_registration(frame.body);
        check_heartbeat(&view, 1 + i % OTHERS, frame.body);
    }
    return 0;
}
