/* See features.h. */
#include "sim/features.h"

#include "sim/world/kv.h"

static const struct {
    const char *word, *text;
} FEATURES[FEATURE_COUNT] = {
#define FEATURE_ROW(name, word, text) {word, text},
    FEATURE_TABLE(FEATURE_ROW)
#undef FEATURE_ROW
};

const char *feature_word(enum feature feature)
{
    return FEATURES[feature].word;
}

const char *feature_text(enum feature feature)
{
    return FEATURES[feature].text;
}

static uint32_t features_of_options(const struct kv_request *r)
{
    return (r->flags & KV_STRICT ? FEATURE_BIT(STRICT) : 0) |
           (r->flags & KV_LOCAL_QUORUM ? FEATURE_BIT(LOCAL) : 0) |
           (r->flags & KV_PATIENT ? FEATURE_BIT(GATEWAY) : 0) |
           (r->r == 1 || r->w == 1 ? FEATURE_BIT(ONE) : 0) | (r->ttl_ms ? FEATURE_BIT(TTL) : 0);
}

uint32_t features_of(const struct client_order *order)
{
    uint32_t features = order->request ? features_of_options(order->request) : 0;
    features |= order->session ? FEATURE_BIT(SESSION) : 0;
    if (order->causal)
        return features | FEATURE_BIT(MERGEABLE);
    switch (order->op) {
    case CLIENT_UPDATE:
        return features | FEATURE_BIT(CONDITIONAL) |
               (order->update->what == KV_EXPIRE ? FEATURE_BIT(TTL) : 0);
    case CLIENT_TXN: return features | FEATURE_BIT(TRANSACTION);
    case CLIENT_SCAN: return FEATURE_BIT(SCAN);
    default: return features ? features : FEATURE_BIT(PLAIN);
    }
}

void coverage_note(struct coverage *coverage, uint32_t features, uint64_t faults)
{
    for (uint32_t i = 0; i < FEATURE_COUNT; i++)
        coverage->met[i] |= features >> i & 1 ? faults : 0;
}
