#include "course/playground/script.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "sim/world/cluster.h"

static const char *const ACTION_VERBS[ACTION_TYPES] = {"put",     "get",     "delete",   "kill",
                                                       "restart", "isolate", "reconnect"};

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

static bool parse_action(struct script *script, enum action_type type, const char *fields)
{
    struct action a = {.type = type};
    if (type <= ACTION_DELETE) {
        uint32_t strict;
        if (sscanf(fields, "%" SCNu64 " %u %u %u %u", &a.at_us, &a.client, &a.node, &strict, &a.key) != 5 ||
            a.client >= SCRIPT_CLIENTS || a.key >= script->key_count)
            return false;
        a.strict = strict != 0;
    } else if (sscanf(fields, "%" SCNu64 " %u", &a.at_us, &a.node) != 2) {
        return false;
    }
    uint64_t earliest_us = script->action_count ? script->actions[script->action_count - 1].at_us : 0;
    if (script->action_count == SCRIPT_ITEMS_MAX || a.node < 1 || a.node > SCRIPT_NODES ||
        a.at_us < earliest_us || a.at_us > SCRIPT_END_MAX_US)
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
    return NULL;
}

uint32_t script_find_key(const struct script *script, struct bytes key)
{
    uint32_t number = 0;
    while (number < script->key_count && !bytes_eq(script_key(script, number), key))
        number++;
    return number;
}
