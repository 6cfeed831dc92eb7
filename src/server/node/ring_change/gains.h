/* The partitions that this node takes over while the ring changes. Part of internal.h. */
#ifndef NODE_GAINS_H
#define NODE_GAINS_H

#include "server/node/node.h"

struct gains {
    uint64_t source_epoch; /* of the change under way (ring_value); 0: none */
    uint64_t whole;        /* the same, once all that is gained is here, durably */
    bool begun_before;     /* under this change: much may be here already */
    uint64_t noted_epoch;  /* before a restart: what of `source_epoch` is on disk, */
    bool noted_whole;      /* and of `whole` */
    uint8_t *done;         /* a bit for each partition that was taken over */
    uint32_t done_count, total;
    uint32_t
        round; /* 0: the usual sources are read. Each later round salvages from REPLICAS_MAX more members. */
    uint32_t serial;  /* of the note on its way */
    uint64_t note_us; /* when it is written again; UINT64_MAX: it need not be */
    uint64_t log_us;  /* when to say that nothing can move */
    uint64_t began_us, began_bytes;
    uint64_t lost; /* partitions with fewer old homes left than could prove them complete */
};

int gains_config(struct node *n, struct bytes noted); /* KV_E_NO_MEMORY */
int gains_ring_set(struct node *n);                   /* after comparing_ring_set */
void gains_repaired(struct node *n); /* Resumes streaming for partitions that waited for their repair. */
void gains_noted(struct node *n, const struct event *in);
void gains_tick(struct node *n);
uint64_t gains_deadline_us(const struct node *n);
struct msg_progress gains_progress(const struct node *n); /* but for `whole` */
void gains_deinit(struct node *n);

#endif
