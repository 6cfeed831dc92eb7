/* A pass over all partitions with all reachable peers, whose outcome the caller waits for: see entropy_audit. */
#include "server/repair/entropy_internal.h"

void entropy_audit(struct entropy *e, struct now now)
{
    e->audit_failed = false;
    for (uint32_t i = 0; i < e->peer_count; i++)
        if (e->peers[i]->reachable)
            e->peers[i]->due_us = now.mono_us;
    e->audit_began_us = now.mono_us;
}

enum entropy_audit entropy_audit_progress(const struct entropy *e)
{
    bool retrying = e->again_count || (e->slice.state != SLICE_NONE && e->slice.kind == SLICE_AGAIN);
    if (e->pass.active || retrying)
        return ENTROPY_AUDIT_RUNNING;
    for (uint32_t i = 0; i < e->peer_count; i++)
        if (e->peers[i]->reachable && e->peers[i]->due_us <= e->audit_began_us)
            return ENTROPY_AUDIT_RUNNING;
    return e->audit_failed ? ENTROPY_AUDIT_FAILED : ENTROPY_AUDIT_DONE;
}
