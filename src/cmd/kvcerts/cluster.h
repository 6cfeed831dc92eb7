/* The authority's connection to its cluster. A change has three steps:
 *
 *     cluster_begin     merges the lists of all members that answer, because the authority may be a restored backup
 *     (the command changes the list)
 *     cluster_commit    saves and signs the list, offers it to the members, and waits until the gateways have it too
 *
 * For an authority that is not connected, and with --offline, the first step does nothing and the last only saves. */
#ifndef CMD_KVCERTS_CLUSTER_H
#define CMD_KVCERTS_CLUSTER_H

#include "client/shell/uv_access.h"
#include "cmd/kvcerts/authority.h"
#include "model/addr.h"

enum purpose {
    FOR_RECORD, /* The list only records a certificate, so the command works without the cluster. */
    FOR_ACCESS, /* The list changes who has access, so the command fails unless it takes effect. */
};

enum member_state {
    MEMBER_SILENT,
    MEMBER_OLD, /* It runs 0.8.0. */
    MEMBER_ANSWERS,
    MEMBER_REFUSES, /* It has not taken the offered list. */
};

struct cluster_member {
    char name[NAME_MAX_BYTES + 1];
    char address[ADDR_TEXT_MAX];
    bool is_down; /* As the member that gave the status sees it. */
    enum member_state state;
    uint64_t number; /* Of its list. */
    struct cluster *cluster;
};

struct cluster {
    enum purpose purpose;
    struct kv *kv; /* NULL: there is no connection. */
    int credentials;
    const char *first_address;        /* The authority's own machine, usually. */
    char witness[NAME_MAX_BYTES + 1]; /* The member that answers there, or "". */
    char name[NAME_MAX_BYTES + 1];
    char why[512]; /* No member has answered. */
    uint32_t count;
    struct cluster_member members[MEMBERS_MAX];
    struct authority *authority; /* While it merges. */
};

/* The result is never NULL. */
struct cluster *cluster_begin(struct authority *a, enum purpose purpose);
/* Returns the command's exit status. For FOR_ACCESS, it prints which machines have the change. */
int cluster_commit(struct cluster *c, struct authority *a);
void cluster_close(struct cluster *c);

/* The parts of cluster_begin, for a command that stays connected. The last two return whether a member has answered. */
struct cluster *cluster_open(const struct authority *a, enum purpose purpose);
bool cluster_find_members(struct cluster *c);
bool cluster_fetch(struct cluster *c, struct authority *a);

/* `done` gets the member as its argument, during the next kv_wait. */
void cluster_ask(struct cluster_member *m, const struct msg_access *step, access_answer_fn done);

/* Returns the host in the address of a member, or "". */
const char *cluster_host_of(const struct cluster *c, const char *name);

/* report.c: waits until the members and gateways that run have the list, and prints the outcome. */
int report_change(struct cluster *c, const struct authority *a);

#endif
