/* What is true of a cluster of cluster.sh, beside what its nodes believe: which processes run, and how the network is cut. */
#ifndef GATE_LAB_STATE_H
#define GATE_LAB_STATE_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#define LAB_NODES_MAX  99u
#define LAB_NAME_BYTES 32u

enum lab_is {
    LAB_OFF,
    LAB_RUNS,
    LAB_HANGS, /* SIGSTOP */
};

struct lab_state {
    bool founded;  /* all nodes have seen each other once */
    uint32_t base; /* node I listens on this port + I */
    uint32_t count;
    struct {
        uint32_t number;
        enum lab_is is;
    } nodes[LAB_NODES_MAX];
    char cut[512];                 /* "1,2/3,4,5"; "": the network is whole */
    char cut_sites[256];           /* "eu/us" if the links between whole data centres are cut. */
    char sites[2][LAB_NAME_BYTES]; /* The first two data centres that have nodes; empty if there are none. */
    uint32_t latency_ms;           /* The one-way delay between data centres. */
};

/* `dir`: where cluster.sh has it. No nodes: there is none. */
void lab_state_read(const char *dir, struct lab_state *out);

static inline bool lab_has_datacenters(const struct lab_state *s)
{
    return s->sites[1][0] != '\0';
}

/* {"founded", "cut", "cut_sites", "latency_ms", "is": {"n1": "runs", ...}} */
json_t *lab_state_json(const struct lab_state *s);

#endif
