#include "course/playground/script.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "kv_error.h"
#include "sim/world/cluster.h"

static const char *const ACTION_VERBS[ACTION_TYPES] = {
    "put",   "get",  "delete", "create",  "causal_put", "causal_get", "transaction",
    "crash", "skew", "kill",   "restart", "isolate",    "reconnect"};

static bool parse_key(struct script *script, const char *hex)
{
    size_t len = strlen(hex) / 2;
    if (script->key_count == SCRIPT_ITEMS_MAX || len == 0 || len > SCRIPT_KEY_MAX_BYTES)
        return false;
    struct script_key *key = &script->keys[script->key_count++];
    for (; key->len < len; key->len++)
        if (sscanf(hex + 2 * key->len, "%2" SCNx8, &key->data[key->len]) != 1)
            return false;
    return true;
}

static bool parse_fault(struct script *script, bool drop, const char *fields)
{
    struct message_fault fault = {.extra_us = SIM_DROP};
    struct message_name *m = &fault.message;
    int count =
        sscanf(fields, "%u %u %u %u %" SCNu64, &m->from, &m->to, &m->type, &m->ordinal, &fault.extra_us);
    if (script->fault_count == SCRIPT_ITEMS_MAX || count != (drop ? 4 : 5) ||
        (!drop && fault.extra_us > SCRIPT_END_MAX_US))
        return false;
    script->faults[script->fault_count++] = fault;
    return true;
}

static bool parse_cluster(struct script *s, const char *fields)
{
    return sscanf(fields, "%u %u %u %u", &s->n, &s->r, &s->w, &s->latency_us) == 4 && s->n <= SCRIPT_NODES &&
           s->r >= 1 && s->r <= s->n && s->w >= 1 && s->w <= s->n && s->latency_us >= 1 &&
           s->latency_us <= SCRIPT_LATENCY_MAX_US;
}

static bool is_node(uint32_t number)
{
    return number >= 1 && number <= SCRIPT_NODES;
}

static bool parse_request(const struct script *script, const char *fields, struct action *a)
{
    uint32_t strict = 0;
    int count = sscanf(fields, "%u %u %u %u %u", &a->client, &a->node, &strict, &a->key, &a->second_key);
    bool complete = a->type == ACTION_TRANSACTION ? count == 5 && a->second_key != a->key : count == 4;
    if (count == 4)
        a->second_key = a->key;
    a->strict = strict != 0;
    return complete && a->client < SCRIPT_CLIENTS && is_node(a->node) && a->key < script->key_count &&
           a->second_key < script->key_count;
}

static bool parse_operands(const struct script *script, const char *fields, struct action *a)
{
    if (action_is_request(a->type))
        return parse_request(script, fields, a);
    if (a->type == ACTION_CRASH)
        return sscanf(fields, "%u", &a->client) == 1 && a->client < SCRIPT_CLIENTS;
    return sscanf(fields, "%u %" SCNd32, &a->node, &a->skew_ms) == (a->type == ACTION_SKEW ? 2 : 1) &&
           is_node(a->node);
}

static bool parse_action(struct script *script, enum action_type type, const char *fields)
{
    struct action a = {.type = type};
    int used = 0;
    if (sscanf(fields, "%" SCNu64 "%n", &a.at_us, &used) != 1 || !parse_operands(script, fields + used, &a))
        return false;
    uint64_t earliest_us = script->action_count ? script->actions[script->action_count - 1].at_us : 0;
    if (script->action_count == SCRIPT_ITEMS_MAX || a.at_us < earliest_us || a.at_us > SCRIPT_END_MAX_US)
        return false;
    script->actions[script->action_count++] = a;
    return true;
}

static bool parse_line(struct script *script, const char *line)
{
    char verb[16];
    int used = 0;
    if (sscanf(line, "%15s %n", verb, &used) != 1)
        return false;
    const char *fields = line + used;
    if (strcmp(verb, "bug") == 0)
        return (size_t)snprintf(script->bug, sizeof script->bug, "%s", fields) < sizeof script->bug;
    if (strcmp(verb, "cluster") == 0)
        return parse_cluster(script, fields);
    if (strcmp(verb, "topology") == 0)
        return topology_parse(fields, &script->topology) == KV_OK;
    if (strcmp(verb, "key") == 0)
        return parse_key(script, fields);
    if (strcmp(verb, "drop") == 0 || strcmp(verb, "delay") == 0)
        return parse_fault(script, strcmp(verb, "drop") == 0, fields);
    if (strcmp(verb, "end") == 0)
        return sscanf(fields, "%" SCNu64, &script->end_us) == 1 && script->end_us <= SCRIPT_END_MAX_US;
    for (int type = 0; type < ACTION_TYPES; type++)
        if (strcmp(verb, ACTION_VERBS[type]) == 0)
            return parse_action(script, (enum action_type)type, fields);
    return false;
}

const char *script_parse(char *text, struct script *out)
{
    char *rest = NULL;
    memset(out, 0, sizeof *out);
    for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest))
        if (!parse_line(out, line))
            return line;
    return out->n ? NULL : "the line \"cluster\" is missing";
}

uint32_t script_find_key(const struct script *script, struct bytes key)
{
    uint32_t number = 0;
    while (number < script->key_count && !bytes_eq(script_key(script, number), key))
        number++;
    return number;
}
