/* Assignment "vectors". The header describes each function. */
#include "course/vectors/vectors.h"

bool vv_covers(const struct version_vector *vector, struct dot dot)
{
    (void)vector, (void)dot;
    return false;
}

enum vector_order vv_compare(const struct version_vector *first, const struct version_vector *second)
{
    (void)first, (void)second;
    return VECTOR_EQUAL;
}

void vv_merge(struct version_vector *vector, const struct version_vector *other)
{
    (void)vector, (void)other;
}

void key_put(struct causal_key *key, const struct version_vector *context, unsigned actor, unsigned value)
{
    (void)key, (void)context, (void)actor, (void)value;
}

void key_merge(struct causal_key *key, const struct causal_key *other)
{
    (void)key, (void)other;
}
