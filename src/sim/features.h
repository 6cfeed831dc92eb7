/* The table of operations from which a seed draws a subset, and the record of which of them have met which faults.
 *
 * Leaving features out finds more bugs than using all of them in every run, because some hide the errors of others: a strict
 * read repairs the key that it reads. This is swarm testing (Groce et al. 2012). */
#ifndef SIM_FEATURES_H
#define SIM_FEATURES_H

#include <stdint.h>

#define FEATURE_TABLE(X)                                                         \
    X(PLAIN, "plain", "gets, puts and deletes with default quorums")             \
    X(STRICT, "strict", "strict gets, puts and deletes")                         \
    X(ONE, "quorum_one", "requests with R = 1 or W = 1")                         \
    X(LOCAL, "local", "requests with local quorums")                             \
    X(CONDITIONAL, "conditional", "conditional writes")                          \
    X(TTL, "ttl", "writes that set or change a TTL")                             \
    X(TRANSACTION, "transaction", "transactions")                                \
    X(GATEWAY, "gateway", "the prelocks and patient requests of Redis gateways") \
    X(MERGEABLE, "mergeable", "causal keys, counters and sets")                  \
    X(SESSION, "session", "requests in sessions")                                \
    X(SCAN, "scan", "scans")                                                     \
    X(WATCH, "watch", "watches and client-side caches")

enum feature {
#define FEATURE_ENUM(name, word, text) FEATURE_##name,
    FEATURE_TABLE(FEATURE_ENUM)
#undef FEATURE_ENUM
        FEATURE_COUNT
};

#define FEATURE_BIT(name) (UINT32_C(1) << FEATURE_##name)
#define FEATURE_ALL       ((UINT32_C(1) << FEATURE_COUNT) - 1)

const char *feature_word(enum feature feature);
const char *feature_text(enum feature feature);

struct client_order;
uint32_t features_of(const struct client_order *order);

/* A feature meets a fault if one of its requests begins, or a watcher gets an event, while the fault is active. */
struct coverage {
    uint64_t met[FEATURE_COUNT]; /* The bits of enum fault_class. */
};
void coverage_note(struct coverage *coverage, uint32_t features, uint64_t faults);

#endif
