/* See meeting.h. */
#include "server/node/ring_change/meeting.h"

#include "server/node/internal.h"

static bool is_meeting(const struct node *n)
{
    bool ring_is_new = n->adopt.known_us && n->now.mono_us < n->adopt.known_us + MEETING_US;
    if (!ring_is_new || !node_serving(n) || n->stopping)
        return false;
    for (uint32_t i = 0; i < n->peers.count; i++)
        if (n->peers.items[i].generation == 0)
            return true;
    return !hlc_settled(n);
}

/* A member that has forwarded a request does not retry it, but coordinates it itself. */
static bool should_retry(const struct node *n, uint64_t conn, int status)
{
    const struct inbound *c = status == KV_E_UNAVAILABLE ? conns_find(n, conn) : NULL;
    return c && !c->member && is_meeting(n);
}

void meeting_invite_retry(const struct node *n, uint64_t conn, struct message *answer)
{
    if (answer->type == MSG_SCAN_PAGE && should_retry(n, conn, answer->scan_page.status)) {
        answer->scan_page.status = KV_E_AGAIN;
    } else if (answer->type == MSG_RESPONSE && should_retry(n, conn, answer->response.status)) {
        answer->response.status = KV_E_AGAIN;
        answer->response.asked = 0; /* Otherwise the client would assume that a replica has the write. */
    }
}
