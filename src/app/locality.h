/* --datacenter, --local-quorum and --allow-remote, which apply to every handle that a program opens through keys.h. Their
 * defaults are $KV_DATACENTER, $KV_LOCAL_QUORUM and $KV_ALLOW_REMOTE. */
#ifndef CMD_SHARED_LOCALITY_H
#define CMD_SHARED_LOCALITY_H

#include <argp.h>

#include "kv_locality.h"

enum { LOCALITY_KEY_DATACENTER = 0x1f0, LOCALITY_KEY_LOCAL_QUORUM, LOCALITY_KEY_ALLOW_REMOTE };

/* Rows for a table of argp options. They are not a child parser, because configuration files read only the main table. */
/* clang-format off */
#define LOCALITY_OPTIONS \
    {"datacenter", LOCALITY_KEY_DATACENTER, "NAME", 0, \
     "Use only the nodes of this data centre (default: $KV_DATACENTER; with --local-quorum, the data centre of the " \
     "first address in --nodes)", 0}, \
    {"local-quorum", LOCALITY_KEY_LOCAL_QUORUM, NULL, 0, \
     "Wait only for replicas in one data centre. Strict requests and conditional writes stay global (default: " \
     "$KV_LOCAL_QUORUM)", 0}, \
    {"allow-remote", LOCALITY_KEY_ALLOW_REMOTE, NULL, 0, \
     "Fail over to another data centre, which may lack recent writes (default: $KV_ALLOW_REMOTE)", 0}
/* clang-format on */

/* The argp parser of those options. It returns ARGP_ERR_UNKNOWN for any other key. */
error_t locality_parse(int key, const char *arg, struct argp_state *state);

/* Returns the settings, or NULL if none is given. A malformed environment variable ends the program with exit status 2. */
const struct kv_locality *locality_settings(void);

#endif
