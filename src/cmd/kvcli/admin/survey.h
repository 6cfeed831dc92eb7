/* Checks one node's status by contacting members directly. A node cannot distinguish a dead member from a member on the
 * other side of a network partition, but a client that reaches both sides can. */
#ifndef CMD_KVCLI_SURVEY_H
#define CMD_KVCLI_SURVEY_H

#include "cmd/kvcli/kvcli.h"
#include "report/health.h"
#include "report/summary.h"
#include "model/limits.h"

enum survey_finding {
    SURVEY_SILENT,  /* The member has not answered. */
    SURVEY_UP,      /* The member has answered, and the witness considers it up. */
    SURVEY_CUT_OFF, /* The member has answered, although the witness considers it down. */
};

struct survey_member {
    const struct survey *survey;
    uint32_t id;
    char name[NAME_MAX_BYTES + 1];
    char label[HEALTH_LABEL_BYTES];
    char *address; /* Clients cannot look up an evicted member by its name. */
    bool disowns;  /* The member has a newer ring that does not contain the witness. */
    enum survey_finding finding;
};

struct survey {
    char witness[NAME_MAX_BYTES + 1]; /* The node whose status is checked. */
    uint32_t witness_id;
    uint64_t epoch;     /* Of the witness's ring. */
    uint32_t travel_ms; /* How long the network may delay the answer of a distant member. */
    uint32_t count;
    struct survey_member *members;
};

/* Selects the members to contact; there are none in a healthy cluster. Returns KV_OK or KV_E_NO_MEMORY. */
int survey_init(struct survey *v, const struct kv_status *s);
void survey_deinit(struct survey *v);

/* Contacts the selected members at once, and waits `patience_ms` plus a few round trips for those that hang. */
void survey_run(struct survey *v, struct kv *kv, uint32_t patience_ms);

/* Asks the members that may be running for their fault rules. Without --lab, the witness refuses, and no other member is asked. */
struct injected survey_faults(const struct survey *v, struct kv *kv, uint32_t patience_ms);

/* Lists the members that are cut off from the witness. */
void survey_cut_off(const struct survey *v, struct buf *names);

/* If some members are cut off from the witness, appends a clause that names them and returns true. */
bool survey_partition(const struct survey *v, struct buf *out);

/* Returns a member whose newer ring no longer contains the witness, or NULL. */
const struct survey_member *survey_disowner(const struct survey *v);

/* If the witness is no member, returns a member that runs but that the witness does not reach; otherwise NULL. */
const struct survey_member *survey_insider(const struct survey *v);

#endif
