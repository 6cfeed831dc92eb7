/* The text form of a plan. */
#include "sim/plan.h"

#include <stdio.h>
#include <stdlib.h>

#include "sim/describe.h"
#include "sim/world/internal.h"
#include "sim/workloads/mergeable.h"
#include "sim/workloads/updated.h"

#define STEP_TEXT_MAX 160u
#define TIME_MAX_MS   INT64_C(2000000000)
#define NODE_MAX      30 /* `group` has a bit for each node. */

static const char *const actions[] = {"get",    "put",     "delete", "update", "mergeable",
                                      "shared", "session", "local",  "scans",  "watch"};

const char *plan_verb_word(enum plan_verb verb)
{
    static const char *const words[PLAN_VERBS] = {"read",   "write", "blind", "stale",
                                                  "remove", "clear", "plain"};
    return words[verb];
}

void plan_append(struct plan *plan, struct plan_step step)
{
    if (plan && plan->count < plan->capacity)
        plan->steps[plan->count++] = step;
}

void plan_value(uint32_t number, char out[8])
{
    size_t len = 1;
    for (uint32_t rest = number; rest >= 26; rest = rest / 26 - 1)
        len++;
    out[len] = '\0';
    for (; len > 0; number = number / 26 - 1)
        out[--len] = (char)('A' + number % 26);
}

void plan_format_ms(uint64_t us, struct buf *out)
{
    text_printf(out, "%llu", (unsigned long long)(us / 1000));
    if (us % 1000)
        text_printf(out, ".%03u", (unsigned)(us % 1000));
}

static void format_field(const char *name, int64_t value, struct buf *out)
{
    if (value)
        text_printf(out, " %s=%lld", name, (long long)value);
}

static void format_step(const struct plan_step *step, struct buf *out)
{
    plan_format_ms(step->at_us, out);
    if (step->action == PLAN_FAULT) {
        text_printf(out, " %s node=%u", fault_word(step->fault), step->node);
        format_field("peer", step->peer, out);
        if (step->fault == FAULT_PARTITION || step->fault == FAULT_PARTIAL || step->fault == FAULT_SNAPSHOTS)
            format_field("group", step->group, out);
        format_field("amount", step->amount, out);
        text_printf(out, " for=");
        plan_format_ms(step->duration_us, out);
        return;
    }
    text_printf(out, " %s", actions[step->action]);
    if (!plan_is_operation(step))
        return;
    text_printf(out, " %s client=%u%s", step->key, step->client, step->strict ? " strict" : "");
    if (step->action == PLAN_MERGEABLE)
        text_printf(out, " %s", plan_verb_word(step->verb));
    format_field("via", step->via, out);
    format_field("quorum", step->quorum, out);
    format_field("ttl", step->ttl_ms, out);
    format_field("variant", step->variant, out);
}

void plan_format(const struct plan *plan, struct buf *out)
{
    text_printf(out, "%s", "");
    for (uint32_t i = 0; i < plan->count; i++) {
        text_printf(out, "%s", i ? "; " : "");
        format_step(&plan->steps[i], out);
    }
    if (!plan->heal_us)
        return;
    text_printf(out, "%s", plan->count ? "; " : "");
    plan_format_ms(plan->heal_us, out);
    text_printf(out, " heal");
}

static bool parse_ms(const char *text, uint64_t *us)
{
    char *end;
    double ms = strtod(text, &end);
    if (end == text || *end || !(ms >= 0 && ms <= (double)TIME_MAX_MS))
        return false;
    *us = (uint64_t)(ms * 1000 + 0.5);
    return true;
}

/* True if `word` is NAME=NUMBER with the number in the range. */
static bool parse_field(const char *word, const char *name, int64_t min, int64_t max, int64_t *out)
{
    size_t len = strlen(name);
    if (strncmp(word, name, len) != 0 || word[len] != '=')
        return false;
    char *end;
    *out = strtoll(word + len + 1, &end, 10);
    return end != word + len + 1 && !*end && *out >= min && *out <= max;
}

static bool parse_u32(const char *word, const char *name, uint32_t max, uint32_t *out)
{
    int64_t value;
    if (!parse_field(word, name, 0, max, &value))
        return false;
    *out = (uint32_t)value;
    return true;
}

static bool parse_amount(const char *word, struct plan_step *step)
{
    switch (step->fault) {
    case FAULT_LOSS:
    case FAULT_DUPLICATE:
    case FAULT_REORDER: return parse_field(word, "amount", 0, 100, &step->amount);
    case FAULT_OFFSET:
    case FAULT_DRIFT:
    case FAULT_JUMP: return parse_field(word, "amount", -1000000, 1000000, &step->amount);
    default: return parse_field(word, "amount", 0, 1000000, &step->amount);
    }
}

static bool parse_mergeable(const char *word, struct plan_step *step)
{
    for (uint32_t verb = 0; verb < PLAN_VERBS; verb++) {
        if (strcmp(word, plan_verb_word((enum plan_verb)verb)) == 0) {
            step->verb = (enum plan_verb)verb;
            return true;
        }
    }
    return parse_u32(word, "via", NODE_MAX, &step->via) ||
           parse_u32(word, "quorum", REPLICAS_DEFAULT, &step->quorum) ||
           parse_u32(word, "variant", MERGEABLE_ITEMS_MAX - 1, &step->variant);
}

static bool parse_argument(const char *word, struct plan_step *step)
{
    if (step->action == PLAN_FAULT)
        return parse_u32(word, "node", NODE_MAX, &step->node) ||
               parse_u32(word, "peer", NODE_MAX, &step->peer) ||
               parse_u32(word, "group", UINT32_MAX, &step->group) || parse_amount(word, step) ||
               (strncmp(word, "for=", 4) == 0 && parse_ms(word + 4, &step->duration_us));
    if (!plan_is_operation(step))
        return false;
    if (!step->key[0] && !strchr(word, '='))
        return snprintf(step->key, sizeof step->key, "%s", word) < (int)sizeof step->key;
    if (strcmp(word, "strict") == 0) {
        step->strict = true;
        return true;
    }
    if (step->action == PLAN_MERGEABLE && parse_mergeable(word, step))
        return true;
    return parse_u32(word, "client", PLAN_CLIENTS_MAX, &step->client) ||
           parse_u32(word, "ttl", UINT32_MAX, &step->ttl_ms) ||
           parse_u32(word, "variant", step->action > PLAN_MERGEABLE ? UINT32_MAX : UPDATED_VARIANTS - 1,
                     &step->variant);
}

static bool parse_action(const char *word, struct plan_step *step)
{
    for (uint32_t i = 0; i < sizeof actions / sizeof actions[0]; i++) {
        step->action = (enum plan_action)i;
        if (strcmp(word, actions[i]) == 0)
            return true;
    }
    step->action = PLAN_FAULT;
    for (uint32_t i = 0; i < FAULT_CLASSES; i++) {
        step->fault = (enum fault_class)i;
        if (strcmp(word, fault_word(step->fault)) == 0)
            return true;
    }
    return false;
}

/* What a parsed step lacks; NULL if it is complete. */
static const char *missing_part(const struct plan_step *step)
{
    if (plan_is_operation(step) && (!step->key[0] || !step->client))
        return "an operation needs a key and client=1 to 8";
    if (step->action == PLAN_UPDATE && updated_key_number(step->key) < 0)
        return "an update needs one of the keys list-0 to list-2, lock-0 and lock-1";
    if (step->action == PLAN_MERGEABLE && !mergeable_is_key(step->key))
        return "the name of a mergeable key begins with cart-, counter-, tags- or mixed-";
    if (step->action != PLAN_FAULT)
        return NULL;
    bool is_link = step->fault <= FAULT_CLOG && step->fault != FAULT_PARTIAL;
    return step->duration_us && (step->node || is_link) ? NULL : "a fault needs node=N and for=MS";
}

/* Returns the reason why the step is invalid, or NULL. */
static const char *parse_step(char *text, struct plan *plan)
{
    char *rest;
    struct plan_step step = {0};
    const char *time = strtok_r(text, " \t\n", &rest);
    if (!time)
        return NULL;
    const char *action = strtok_r(NULL, " \t\n", &rest);
    if (!parse_ms(time, &step.at_us) || !action)
        return "a step begins with a time in ms and an action";
    if (plan->heal_us || (plan->count && step.at_us < plan->steps[plan->count - 1].at_us))
        return "steps must be in order of time, and heal must be the last";
    if (strcmp(action, "heal") == 0) {
        plan->heal_us = step.at_us ? step.at_us : 1;
        return strtok_r(NULL, " \t\n", &rest) ? "heal takes no arguments" : NULL;
    }
    if (!parse_action(action, &step))
        return "the action must be get, put, delete, update, mergeable, shared, session, local, scans, "
               "watch, heal or a fault of "
               "'kvsim list'";
    for (const char *word; (word = strtok_r(NULL, " \t\n", &rest));)
        if (!parse_argument(word, &step))
            return "an argument is unknown, too long or out of range";
    plan_append(plan, step);
    return missing_part(&step);
}

bool plan_parse(const char *text, struct plan *out, struct buf *error)
{
    struct plan plan = {.capacity = 1, .timing = out->timing};
    for (const char *at = text; *at; at++)
        plan.capacity += *at == ';';
    plan.steps = sim_must(calloc(plan.capacity, sizeof *plan.steps));
    while (*text) {
        char step[STEP_TEXT_MAX];
        text += strspn(text, " \t\n");
        int len = (int)strcspn(text, ";");
        const char *why = snprintf(step, sizeof step, "%.*s", len, text) < (int)sizeof step
                              ? parse_step(step, &plan)
                              : "the step is too long; separate steps with ';'";
        if (why) {
            text_printf(error, "step '%.*s': %s", len, text, why);
            free(plan.steps);
            return false;
        }
        text += len + (text[len] == ';');
    }
    *out = plan;
    return true;
}
