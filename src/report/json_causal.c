#include "report/json_causal.h"

#include "base/hash.h"

#define DOTS_SHOWN_MAX        KV_SIBLINGS_MAX
#define VALUE_SHOWN_MAX_BYTES 200u

const char *kind_word(enum kv_kind kind)
{
    switch (kind) {
    case KV_KIND_CAUSAL: return "causal";
    case KV_KIND_COUNTER: return "counter";
    case KV_KIND_SET: return "set";
    default: return "plain";
    }
}

/* A node may have several actors in one vector, so a short tag follows its name. */
static json_t *json_dot(const struct kv_dot *dot)
{
    const struct kv_actor *actor = &dot->actor;
    unsigned tag = (uint16_t)hash64_mix(actor->nonce ^ actor->born_hlc);
    return json_pack("{s:o, s:s, s:I}", "actor", json_sprintf("%s.%04x", actor->node, tag), "node",
                     actor->node, "count", (json_int_t)dot->count);
}

static json_t *json_vector(const struct kv_version_vector *vector)
{
    json_t *entries = json_array();
    if (vector->floor_hlc)
        json_array_append_new(entries, json_pack("{s:s, s:s, s:I}", "actor", "pruned", "node", "", "count",
                                                 (json_int_t)vector->floor_count));
    for (size_t i = 0; i < vector->len; i++)
        json_array_append_new(entries, json_dot(&vector->entries[i]));
    return entries;
}

static json_t *json_dotted_values(const struct kv_causal_result *r, size_t count_max, size_t len_max)
{
    json_t *values = json_array();
    for (size_t i = 0; i < r->value_count && i < count_max; i++) {
        const struct kv_causal_value *v = &r->values[i];
        json_array_append_new(values,
                              json_pack("{s:o, s:o*}", "value", json_first_bytes(v->data, v->len, len_max),
                                        "dot", v->dot.count ? json_dot(&v->dot) : NULL));
    }
    return values;
}

json_t *json_siblings(const struct kv_causal_result *r)
{
    return json_dotted_values(r, SIZE_MAX, SIZE_MAX);
}

json_t *json_members(const struct kv_causal_result *r)
{
    json_t *members = json_array();
    for (size_t i = 0; i < r->value_count; i++)
        json_array_append_new(members, json_bytes(r->values[i].data, r->values[i].len));
    return members;
}

json_t *json_causal_result(struct bytes key, const struct kv_causal_result *r, uint64_t now_ms)
{
    bool found = r->result.status == KV_OK;
    /* A script that reads only "value" must not get one sibling out of several. */
    bool has_value = !kind_is_mergeable(r->kind) || (r->kind == KV_KIND_CAUSAL && r->value_count == 1);
    json_t *o = json_result(key, &r->result, found && has_value, now_ms);
    if (!found || !kind_is_mergeable(r->kind))
        return o;
    json_object_set_new(o, "type", json_string(kind_word(r->kind)));
    if (r->kind == KV_KIND_CAUSAL) {
        json_object_set_new(o, "siblings", json_siblings(r));
        json_object_set_new(o, "context", json_string(r->context));
    } else if (r->kind == KV_KIND_COUNTER) {
        json_object_set_new(o, "value", json_integer(r->total));
    } else {
        json_object_set_new(o, "members", json_members(r));
    }
    json_object_set_new(o, "vector", json_vector(&r->vector));
    return o;
}

void json_add_versions(json_t *replica, const struct kv_causal_result *r)
{
    if (!kind_is_mergeable(r->kind))
        return;
    json_object_set_new(replica, "type", json_string(kind_word(r->kind)));
    json_object_set_new(replica, "vector", json_vector(&r->vector));
    json_object_set_new(replica, "dots", json_dotted_values(r, DOTS_SHOWN_MAX, VALUE_SHOWN_MAX_BYTES));
}
