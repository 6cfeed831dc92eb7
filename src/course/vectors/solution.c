/* The reference solution of the assignment "vectors". */
#include "course/vectors/vectors.h"

bool vv_covers(const struct version_vector *vector, struct dot dot)
{
    return dot.count <= vector->count[dot.actor];
}

enum vector_order vv_compare(const struct version_vector *first, const struct version_vector *second)
{
    bool is_ahead = false, is_behind = false;
    for (unsigned a = 0; a < MAX_ACTORS; a++) {
        is_ahead |= first->count[a] > second->count[a];
        is_behind |= first->count[a] < second->count[a];
    }
    if (is_ahead)
        return is_behind ? VECTOR_CONCURRENT : VECTOR_AFTER;
    return is_behind ? VECTOR_BEFORE : VECTOR_EQUAL;
}

void vv_merge(struct version_vector *vector, const struct version_vector *other)
{
    for (unsigned a = 0; a < MAX_ACTORS; a++)
        if (other->count[a] > vector->count[a])
            vector->count[a] = other->count[a];
}

void key_put(struct causal_key *key, const struct version_vector *context, unsigned actor, unsigned value)
{
    size_t kept = 0;
    for (size_t i = 0; i < key->sibling_count; i++)
        if (!vv_covers(context, key->siblings[i].dot))
            key->siblings[kept++] = key->siblings[i];
    vv_merge(&key->seen, context);
    key->seen.count[actor]++;
    key->siblings[kept] = (struct sibling){{actor, key->seen.count[actor]}, value};
    key->sibling_count = kept + 1;
}

static bool has_dot(const struct causal_key *key, struct dot dot)
{
    for (size_t i = 0; i < key->sibling_count; i++)
        if (key->siblings[i].dot.actor == dot.actor && key->siblings[i].dot.count == dot.count)
            return true;
    return false;
}

void key_merge(struct causal_key *key, const struct causal_key *other)
{
    size_t len = 0;
    for (size_t i = 0; i < key->sibling_count; i++)
        if (has_dot(other, key->siblings[i].dot) || !vv_covers(&other->seen, key->siblings[i].dot))
            key->siblings[len++] = key->siblings[i];
    for (size_t i = 0; i < other->sibling_count; i++)
        if (!vv_covers(&key->seen, other->siblings[i].dot))
            key->siblings[len++] = other->siblings[i];
    key->sibling_count = len;
    vv_merge(&key->seen, &other->seen);
}
