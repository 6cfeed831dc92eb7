/* Looks up in the stores whether the answer to a strict request still holds. That a put was acknowledged
 * strictly, or a value got strictly, says that it, or something newer, is on the disks of
 *
 *     a majority of the read homes under the newest ring of any node, at once and from then on; homes whose
 *     disks are gone for good are left out;
 *     in SWITCH a majority of the homes before, too, since the change may yet be undone;
 *     so many under any older ring that members still at it are no majority without them (ring/next.c).
 *
 * A client would find out only by luck: by asking just the other homes, before they are repaired.
 *
 * Exemptions: a replica that knows of its damage, and a store that was rolled back to an earlier ring. */
#ifndef SIM_SETTLED_H
#define SIM_SETTLED_H

#include "sim/world/cluster.h"

struct settled {
    uint64_t epoch;
    uint32_t have, homes; /* so many of them have what was told, or newer, or would not answer under it */
};

/* Whether the next reader may miss what was answered about the key: `stamp` is its row's. False if that row may have
 * been collected. */
bool settled_broken(struct sim *s, struct bytes key, struct stamp stamp, struct settled *out);

#endif
