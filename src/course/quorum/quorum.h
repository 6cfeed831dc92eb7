/* Assignment "quorum": the coordinator of quorum reads and writes (Attiya, Bar-Noy and Dolev, "Sharing Memory Robustly
 * in Message-Passing Systems", 1995).
 *
 * Each key is stored on N replicas. A client sends its request to one node, the coordinator, which sends messages to the
 * replicas and answers the client. You write the coordinator's decisions. The replicas are given:
 *   - READ:  the replica replies with the version that it stores.
 *   - WRITE: the replica stores the version and its value, unless it has a newer version. It acknowledges in both cases.
 *
 * The framework keeps a table of what the coordinator knows of each replica. It calls your function when a request
 * begins, and again whenever the table may have changed, until you return QUORUM_SUCCEED or QUORUM_FAIL. Your function
 * looks at the table and returns the next step. It needs no memory of its own: use no global or static variables.
 *
 * Several replies can arrive between two calls.
 * A replica can be slow, or never reply. The framework fails a request that is still undecided at the client's timeout. */
#ifndef COURSE_QUORUM_QUORUM_H
#define COURSE_QUORUM_QUORUM_H

#include <stdbool.h>
#include <stdint.h>

#define QUORUM_REPLICAS_MAX 7

/* Each write has its own version. A version stands for its value, which the framework carries along. A delete is a write
 * like any other. {0, 0} is the version of a key that was never written, and is older than all others. */
struct version {
    uint64_t timestamp;
    uint64_t writer; /* the id of the client that wrote it */
};

/* Returns a negative number if a is older than b, zero if they are equal, and a positive number if a is newer. The
 * timestamp decides; between equal timestamps, the higher writer id is the newer version. */
int compare_versions(struct version a, struct version b);

enum replica_status {
    REPLICA_READY, /* You may send a message to this replica. */
    REPLICA_BUSY,  /* A message was sent. The reply has not arrived yet, but still may. */
    REPLICA_DOWN /* The replica is unreachable or has refused. Do not count on a reply, although the replica may
                    * become READY again. */
};

/* What the coordinator knows of one replica during one request. */
struct replica {
    enum replica_status status; /* After a reply, a replica is READY again. */

    /* In a write: the replica has acknowledged the WRITE. In a read: the replica has replied to the READ. Once true, the
     * field stays true, even if the replica later becomes BUSY or DOWN. */
    bool replied;

    /* Only in a read, and only if `replied` is true: the version in the replica's reply. When the replica acknowledges a
     * WRITE of read repair, the framework raises this field to the repaired version. Otherwise the field holds garbage. */
    struct version version;
};

struct quorum_request {
    uint32_t n; /* the replication factor N, 1 to QUORUM_REPLICAS_MAX */
    uint32_t
        quorum; /* W for a write and R for a read, 1 to n; a majority unless the client chose another number */
    struct replica replicas[QUORUM_REPLICAS_MAX]; /* The first n are in use. */
};

enum quorum_outcome {
    QUORUM_WAIT,    /* Undecided: call again later. */
    QUORUM_SUCCEED, /* Report success to the client. */
    QUORUM_FAIL     /* Report failure to the client. */
};

enum quorum_message { SEND_NOTHING, SEND_READ, SEND_WRITE };

/* A step that is all zero waits and sends nothing. A step that succeeds or fails may also send messages, but need not: the
 * framework sends them, and does not call you for their replies. */
struct quorum_step {
    enum quorum_outcome outcome;
    enum quorum_message
        send[QUORUM_REPLICAS_MAX]; /* by replica; only a READY replica may be sent a message */

    /* Only in a read: the version that SEND_WRITE sends, and that QUORUM_SUCCEED returns to the client. It must be a
     * version from the table. */
    struct version version;
};

/* Decides the next step of a write. SEND_WRITE sends the client's new version.
 *
 * Send the WRITE to every replica that has not acknowledged it, not only to W of them. Succeed as soon as W replicas have
 * acknowledged. Fail as soon as W acknowledgements have become impossible. A replica that is READY or BUSY can still
 * acknowledge, and a replica that is DOWN cannot. */
struct quorum_step coordinate_write(const struct quorum_request *request);

/* Decides the next step of a read. SEND_READ may go only to a replica that has not replied, and SEND_WRITE only to a
 * replica that has.
 *
 * Every step that waits must send a READ to each READY replica that has not replied. This includes a replica that was DOWN
 * and is READY again, and it continues during read repair. Once R replicas have replied, the result is the newest version
 * among the replies; that can be {0, 0}. Fail as soon as R replies have become impossible, as in a write.
 *
 * If `linearizable` is false, succeed with that result at once, and send no WRITE.
 *
 * If `linearizable` is true, R is at least a majority, that is more than half of n. Succeed only when R replicas have
 * replied and the table shows the newest version on a majority of the n replicas. Until then, do read repair: send that
 * version to the READY replicas that have replied with an older one. Repair must begin once R replicas have replied, and
 * may begin earlier. During repair, fail as soon as fewer than a majority have that version or can still get it. Any
 * replica that is not DOWN can still get it, even one that has not replied yet. */
struct quorum_step coordinate_read(const struct quorum_request *request, bool linearizable);

#endif
