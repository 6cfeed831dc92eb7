/* Data centres and their replication factors, as the ring stores them and as operators write them ("eu=3,us=3"). */
#ifndef MODEL_DATACENTER_H
#define MODEL_DATACENTER_H

#include <stdint.h>

#include "model/limits.h"

#define DATACENTERS_MAX    REPLICAS_MAX
#define DATACENTER_DEFAULT "default" /* The data centre of nodes that name none. */
#define DATACENTER_NONE    UINT32_MAX

/* A factor moves by one replica at a time. While a data centre is on its way from or to zero, it has too few replicas for
 * a local quorum to mean much, so requests there use global quorums. */
enum datacenter_state {
    DATACENTER_NORMAL,
    DATACENTER_FILLING,
    DATACENTER_DRAINING,
};

struct datacenter {
    char name[NAME_MAX_BYTES + 1];
    char former_name[NAME_MAX_BYTES + 1]; /* Empty unless it has been renamed. */
    uint8_t replicas;     /* The replication factor; while the ring changes, the one after the change. */
    uint8_t old_replicas; /* The factor before the change, or 0 in a stable ring. */
    uint8_t state;        /* enum datacenter_state */
};

struct replication_factor {
    char name[NAME_MAX_BYTES + 1];
    uint8_t replicas;
};

/* Factors by data centre. A single factor may have an empty name, which stands for the only data centre that stores data. */
struct replication {
    uint8_t count;
    struct replication_factor factors[DATACENTERS_MAX];
};

#define REPLICATION_TEXT_BYTES  (DATACENTERS_MAX * (NAME_MAX_BYTES + 5))
#define REPLICATION_ERROR_BYTES 128

/* Parses "5" or "eu=3,us=3". Returns KV_E_INVALID with a sentence in `error`. */
int replication_parse(const char *text, struct replication *out, char error[REPLICATION_ERROR_BYTES]);

/* Writes the form that replication_parse reads, and returns `out`. */
const char *replication_format(const struct replication *r, char out[REPLICATION_TEXT_BYTES]);

/* Whether the names are valid and distinct, and the factors add up to at most REPLICAS_MAX. */
bool replication_ok(const struct replication *r);

uint32_t replication_total(const struct replication *r);

/* Returns NULL if the data centre is not named. */
const struct replication_factor *replication_find(const struct replication *r, const char *name);

/* Replaces or appends a factor. Returns false if there is no room. */
bool replication_set(struct replication *r, const char *name, uint32_t replicas);

#endif
