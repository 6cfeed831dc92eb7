/* The kinds of membership messages. A node counts each kind that it sends, so that the topologies can be compared. */
#ifndef MODEL_CONTROL_H
#define MODEL_CONTROL_H

#include "model/message.h"

enum control_kind {
    /* SWIM */
    CONTROL_PROBE,
    CONTROL_ACK,
    CONTROL_INDIRECT, /* A request for an indirect probe, or the report that such a probe got no answer. */
    CONTROL_GOSSIP,
    CONTROL_SYNC,
    /* With a hub */
    CONTROL_HEARTBEAT,
    CONTROL_HEARTBEAT_ACK,
    CONTROL_LIST,
    CONTROL_KINDS
};

/* The message must be of CLASS_CONTROL. */
enum control_kind control_kind(const struct message *m);

/* The name of the statistic that counts the kind, such as "control_probes_out". */
const char *control_stat_name(enum control_kind kind);

#endif
