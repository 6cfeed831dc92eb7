/* Large values on their way. A transfer that makes progress is not overdue, however long it takes.
 *
 * Only the receiver knows whether a transfer makes progress: the kernel of a paused process accepts megabytes, and a
 * ping would wait behind the value that it asks about. A node therefore sends *progress reports* while it receives a
 * large frame, keeps one waiting for memory, or works on it (server/node/transfers.h). The sender's patience begins
 * anew with each report, and with each part of a large answer (server/coord/liveness.h, client/transfer.h).
 *
 * A report is a MSG_RING without an id or a ring, which members and libkv accept at any time. */
#ifndef MODEL_TRANSFER_H
#define MODEL_TRANSFER_H

#include "base/number.h"
#include "model/message.h"

#define TRANSFER_MIN_BYTES   (16u << 10)   /* The progress of a shorter frame is not followed. */
#define TRANSFER_LARGE_BYTES (64u << 10)   /* A longer frame waits until the node has room for its work. */
#define TRANSFER_NOTICE_US UINT64_C(25000) /* How often a shell notifies its node of one frame's progress. */
#define TRANSFER_REPORT_US UINT64_C(50000) /* How often a node reports progress on one connection. */
#define TRANSFER_QUIET_US \
    UINT64_C(300000) /* Without progress for this time and two round trips, it has stalled. */
#define TRANSFER_QUIET_MAX_US UINT64_C(5000000)

/* What a shell knows about a frame that is not complete. */
enum receiving {
    RECEIVING_BYTES,    /* More of the frame has arrived. */
    RECEIVING_QUEUED,   /* The frame waits for room, and its connection is not read meanwhile. */
    RECEIVING_ADMITTED, /* That wait is over. */
};

/* The latest signs that a node works on transfers, as its peer has seen them. 0: there was none. */
struct transfer_signs {
    uint64_t any_us;    /* A report, or a part of a large answer. */
    uint64_t answer_us; /* A part of a large answer. */
};

static inline void transfer_signs_note(struct transfer_signs *signs, uint64_t now_us, bool is_answer)
{
    signs->any_us = now_us;
    if (is_answer)
        signs->answer_us = now_us;
}

/* The observer has not run for `by_us`, so newer signs may be waiting unread. */
static inline void transfer_signs_postpone(struct transfer_signs *signs, uint64_t now_us, uint64_t by_us)
{
    signs->any_us = signs->any_us ? min_u64(signs->any_us + by_us, now_us) : 0;
    signs->answer_us = signs->answer_us ? min_u64(signs->answer_us + by_us, now_us) : 0;
}

/* When a transfer that began at `sent_us` counts as stalled, if its latest sign came at `sign_us`. The longer it has taken, the
 * busier are the nodes or links, and the more a second copy would hurt. Its progress may then pause for longer. */
static inline uint64_t transfer_stalls_us(uint64_t sent_us, uint64_t sign_us, uint64_t round_trip_us)
{
    uint64_t quiet_us = sign_us > sent_us ? min_u64((sign_us - sent_us) / 2, TRANSFER_QUIET_MAX_US) : 0;
    return sign_us ? sign_us + max_u64(quiet_us, TRANSFER_QUIET_US) + 2 * round_trip_us : 0;
}

static inline bool message_reports_progress(const struct message *m)
{
    return m->type == MSG_RING && m->id == 0 && !m->ring.value;
}

#endif
