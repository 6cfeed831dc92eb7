/* What a watcher concludes from the nodes' views of the members.
 *
 * Each reply to a heartbeat lists the members that the node regards as down. If the watcher reaches such a
 * member, it asks for that member's list too. Two nodes that list each other show a network partition. The
 * watcher then subscribes to every reachable node, because each side may store writes on replicas or on
 * fallbacks.
 *
 * Only the listing of a partition's assigned replica shows which keys are missing. When another node's
 * subscription ends, the assigned replicas therefore list again, which puts the versions that they lack in
 * doubt. */
#include "client/state.h"

void client_follow_take_view(struct client *c, struct kv_follower *f, struct feed *feed,
                             const struct message *m)
{
    struct feed_view *view = &feed->view;
    view->epoch = m->ring_epoch;
    view->evicted = m->followed.evicted;
    view->evicted_up = m->followed.evicted_up;
    if (!bytes_eq(buf_bytes(&view->down), m->followed.down) &&
        buf_set(&view->down, m->followed.down) == KV_OK)
        client_follow_look_at(c, f);
}

static const struct feed_view *view_at(const struct kv_follower *f, uint32_t slot)
{
    static const struct feed_view NONE;
    const struct feed *feed = slot < f->feed_count ? f->feeds[slot] : NULL;
    return feed && feed->state != FEED_NONE ? &feed->view : &NONE;
}

static bool lists_as_down(const struct feed_view *view, uint32_t member)
{
    uint32_t id;
    for (struct bytes down = buf_bytes(&view->down); bytes_take_be32(&down, &id) == KV_OK;)
        if (id == member)
            return true;
    return false;
}

bool client_follow_reported_down(const struct kv_follower *f, uint32_t member)
{
    for (uint32_t slot = 0; slot < f->feed_count; slot++)
        if (lists_as_down(view_at(f, slot), member))
            return true;
    return false;
}

/* One report is not enough, because a node that has just restarted is reachable before the others know that. */
bool client_follow_is_split(const struct client *c, const struct kv_follower *f)
{
    for (uint32_t slot = 0; slot < f->feed_count; slot++) {
        uint32_t id;
        for (struct bytes down = buf_bytes(&view_at(f, slot)->down); bytes_take_be32(&down, &id) == KV_OK;) {
            const struct client_node *other = map_get(&c->members, id);
            if (other && lists_as_down(view_at(f, other->slot), c->nodes[slot]->member))
                return true;
        }
    }
    return false;
}

enum follow_evicted client_follow_evicted(const struct client *c, const struct kv_follower *f)
{
    bool current = false, evicted = false;
    for (uint32_t slot = 0; slot < f->feed_count; slot++) {
        const struct feed_view *view = view_at(f, slot);
        if (view->epoch != c->ring_value.epoch)
            continue;
        if (view->evicted_up)
            return EVICTED_RETURNING;
        current = true;
        evicted |= view->evicted > 0;
    }
    return evicted || !current ? EVICTED_UNREACHABLE : EVICTED_NONE;
}
