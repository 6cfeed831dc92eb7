/* Forwards the functions of vectors.h to a solution in another language. */
#include "course/bridge/bridge.h"
#include "course/vectors/vectors.h"

BRIDGE_STRUCT(DOT, FIELD(dot, actor, NUMBER), FIELD(dot, count, NUMBER));
BRIDGE_STRUCT(VECTOR, FIELD_ARRAY(version_vector, count, NUMBER));
BRIDGE_STRUCT(SIBLING, FIELD(sibling, dot, DOT), FIELD(sibling, value, NUMBER));
BRIDGE_STRUCT(KEY, FIELD(causal_key, seen, VECTOR), FIELD_LIST(causal_key, siblings, SIBLING, sibling_count));

bool vv_covers(const struct version_vector *vector, struct dot dot)
{
    BRIDGE_RETURN(bool, NUMBER, IN(*vector, VECTOR), IN(dot, DOT));
}

enum vector_order vv_compare(const struct version_vector *first, const struct version_vector *second)
{
    BRIDGE_RETURN(enum vector_order, NUMBER, IN(*first, VECTOR), IN(*second, VECTOR));
}

void vv_merge(struct version_vector *vector, const struct version_vector *other)
{
    BRIDGE_CALL(IN_OUT(*vector, VECTOR), IN(*other, VECTOR));
}

void key_put(struct causal_key *key, const struct version_vector *context, unsigned actor, unsigned value)
{
    BRIDGE_CALL(IN_OUT(*key, KEY), IN(*context, VECTOR), IN(actor, NUMBER), IN(value, NUMBER));
}

void key_merge(struct causal_key *key, const struct causal_key *other)
{
    BRIDGE_CALL(IN_OUT(*key, KEY), IN(*other, KEY));
}
