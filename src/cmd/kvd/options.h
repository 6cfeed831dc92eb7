/* What kvd was told: by flags, and by the file that --config names. Flags win. */
#ifndef CMD_KVD_OPTIONS_H
#define CMD_KVD_OPTIONS_H

#include "server/node/node.h"
#include "server/shell/shell.h"

struct kvd_options {
    char name[NAME_MAX_BYTES + 1];
    char cluster[NAME_MAX_BYTES + 1];
    char zone[NAME_MAX_BYTES + 1];
    char datacenter[NAME_MAX_BYTES + 1];
    char data[4096];
    struct addr listen;
    struct addr advertise; /* port 0: not said */
    struct node_founder founders[MEMBERS_MAX];
    uint32_t founder_count;
    struct addr join[MEMBERS_MAX];
    uint32_t join_count;
    bool replace;
    uint64_t transfer_rate_bytes;       /* 0: the default */
    uint64_t standin_after_us;          /* 0: the default; UINT64_MAX: never */
    uint64_t aside_after_us;            /* 0: the default; UINT64_MAX: never */
    uint64_t return_within_us;          /* 0: the default */
    uint64_t repair_round_us;           /* 0: the default; UINT64_MAX: only when asked */
    uint64_t scrub_us;                  /* 0: the default */
    uint64_t purge_interval_us;         /* 0: the default */
    char snapshots[NAME_MAX_BYTES + 1]; /* the label of --from-snapshots; "": none */
    unsigned explicit_settings;         /* node_setting bits */
    struct replication replication;
    enum topology topology;
    bool topology_given; /* else the store's ring says */
    char hub[NAME_MAX_BYTES + 1];
    uint32_t weight;
    enum sync_mode sync;
    uint32_t value_max_bytes;
    enum index_mode index;
    uint32_t memory_mib; /* 0: follows the machine's memory */
    uint32_t table_kib;  /* 0: the default */
    bool batch_scheduling;
    bool trust_network;
    char keys[4096]; /* their folder; "": none */
    bool accept_open;
    uint32_t row_age_max_ms;  /* 0: the default */
    uint32_t keep_expired_ms; /* Likewise. */
    uint32_t held_percent, table_max;
    bool lab;
    char lab_links[4096]; /* The path of the file; empty if there is none. */
    uint32_t slow_motion; /* membership's times are so many times as long; 1 */
    int64_t clock_skew_ms;
    enum log_level log_level;
    uint32_t slow_request_ms; /* 0 disables the slow-request log. */
};

/* Parses, checks, and leaves with exit 2 and a sentence when something is wrong. */
void kvd_options_parse(int argc, char **argv, struct kvd_options *out);

#endif
