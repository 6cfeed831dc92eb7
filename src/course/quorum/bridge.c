/* Forwards the functions of quorum.h to a solution in another language. */
#include "course/bridge/bridge.h"
#include "course/quorum/quorum.h"

BRIDGE_STRUCT(VERSION, FIELD(version, timestamp, NUMBER), FIELD(version, writer, NUMBER));
BRIDGE_STRUCT(REPLICA, FIELD(replica, status, NUMBER), FIELD(replica, replied, NUMBER),
              FIELD(replica, version, VERSION));
BRIDGE_STRUCT(REQUEST, FIELD(quorum_request, n, NUMBER), FIELD(quorum_request, quorum, NUMBER),
              FIELD_LIST(quorum_request, replicas, REPLICA, n));
BRIDGE_STRUCT(STEP, FIELD(quorum_step, outcome, NUMBER), FIELD_ARRAY(quorum_step, send, NUMBER),
              FIELD(quorum_step, version, VERSION));

int compare_versions(struct version a, struct version b)
{
    return bridge_compare(__func__, VERSION, &a, &b);
}

struct quorum_step coordinate_write(const struct quorum_request *request)
{
    BRIDGE_RETURN(struct quorum_step, STEP, IN(*request, REQUEST));
}

struct quorum_step coordinate_read(const struct quorum_request *request, bool linearizable)
{
    BRIDGE_RETURN(struct quorum_step, STEP, IN(*request, REQUEST), IN(linearizable, NUMBER));
}
