#include "dns/zone/policy.h"

#include <ctype.h>
#include <stdio.h>

#include "dns/zone/rdata.h"
#include "kv_error.h"

#define TYPES_MAX 32U
#define WORDS_MAX 5U
#define LABEL_MAX 63U

enum match {
    MATCH_ALL,    /* an asterisk alone */
    MATCH_EXACT,  /* www.example.lab */
    MATCH_BELOW,  /* *.hosts.example.lab */
    MATCH_LEADING /* _acme-challenge.* */
};

struct pattern {
    enum match match;
    size_t len;
    uint8_t name[DNS_NAME_MAX];
};

struct grant {
    struct pattern key, zone, names;
    enum dns_action action;
    uint32_t type_count; /* 0 allows every type */
    uint16_t types[TYPES_MAX];
};

size_t dns_policy_name(struct bytes text, uint8_t out[DNS_NAME_MAX])
{
    size_t len = 0;
    while (text.len) {
        const uint8_t *dot = memchr(text.data, '.', text.len);
        size_t label = dot ? (size_t)(dot - text.data) : text.len, taken = label + (dot != NULL);
        if (label == 0 || label > LABEL_MAX || len + label + 2 > DNS_NAME_MAX ||
            memchr(text.data, '\\', label))
            return 0;
        out[len] = (uint8_t)label;
        memcpy(out + len + 1, text.data, label);
        len += label + 1;
        text = bytes_of(text.data + taken, text.len - taken);
    }
    if (len == 0)
        return 0;
    out[len++] = 0;
    dns_name_lower(out, len);
    return len;
}

static struct bytes name_of(const struct pattern *pattern)
{
    return bytes_of(pattern->name, pattern->len);
}

static bool is_word(struct bytes word, const char *text)
{
    return bytes_eq(word, bytes_str(text));
}

static bool parse_pattern(struct bytes word, struct pattern *out)
{
    out->match = is_word(word, "*") ? MATCH_ALL : MATCH_EXACT;
    if (out->match == MATCH_ALL)
        return true;
    if (word.len > 2 && is_word(bytes_of(word.data, 2), "*.")) {
        out->match = MATCH_BELOW;
        word = bytes_of(word.data + 2, word.len - 2);
    } else if (word.len > 2 && is_word(bytes_of(word.data + word.len - 2, 2), ".*")) {
        out->match = MATCH_LEADING;
        word.len -= 2;
    }
    out->len = dns_policy_name(word, out->name);
    return out->len && !memchr(word.data, '*', word.len) && !memchr(word.data, ',', word.len);
}

static bool matches(const struct pattern *pattern, struct bytes name)
{
    switch (pattern->match) {
    case MATCH_ALL: return true;
    case MATCH_EXACT: return bytes_eq(name, name_of(pattern));
    case MATCH_BELOW: return name.len > pattern->len && dns_name_within(name, name_of(pattern));
    default: return name.len > pattern->len && memcmp(name.data, pattern->name, pattern->len - 1) == 0;
    }
}

static bool parse_types(struct bytes list, struct grant *grant)
{
    if (is_word(list, "*"))
        return true;
    for (size_t begin = 0, at = 0; at <= list.len; at++) {
        if (at < list.len && list.data[at] != ',')
            continue;
        uint16_t type = dns_rrtype_number(bytes_of(list.data + begin, at - begin));
        if (!dns_rdata_served(type) || grant->type_count == TYPES_MAX)
            return false;
        grant->types[grant->type_count++] = type;
        begin = at + 1;
    }
    return true;
}

/* Returns the number of words, which exceeds WORDS_MAX if there are too many. */
static size_t split(struct bytes line, struct bytes words[WORDS_MAX + 1])
{
    size_t count = 0, at = 0;
    while (count <= WORDS_MAX) {
        while (at < line.len && isspace(line.data[at]))
            at++;
        if (at == line.len || line.data[at] == '#')
            break;
        size_t begin = at;
        while (at < line.len && !isspace(line.data[at]))
            at++;
        words[count++] = bytes_of(line.data + begin, at - begin);
    }
    return count;
}

/* A grant for names outside its zone would never match, which usually means that a relative name was written. */
static bool can_match(const struct grant *grant)
{
    bool anchored = grant->names.match == MATCH_EXACT || grant->names.match == MATCH_BELOW;
    return !anchored || grant->zone.match != MATCH_EXACT ||
           dns_name_within(name_of(&grant->names), name_of(&grant->zone));
}

static int refuse(char *why, size_t size, struct bytes word, const char *problem)
{
    (void)snprintf(why, size, "'%.*s' %s", (int)(word.len < 100 ? word.len : 100), (const char *)word.data,
                   problem);
    return KV_E_INVALID;
}

int dns_policy_add(struct dns_policy *policy, struct bytes line, char *why, size_t why_size)
{
    struct bytes words[WORDS_MAX + 1] = {0};
    size_t count = split(line, words);
    if (count == 0)
        return KV_OK;
    bool update = count == 5 && is_word(words[1], "update");
    struct grant grant = {.action = update ? DNS_ACTION_UPDATE : DNS_ACTION_TRANSFER};
    if (!update && !(count == 3 && is_word(words[1], "transfer")))
        return refuse(why, why_size, line, "is neither KEY update ZONE NAMES TYPES nor KEY transfer ZONE");
    if (!parse_pattern(words[0], &grant.key) || grant.key.match != MATCH_EXACT)
        return refuse(why, why_size, words[0], "is not the name of a key");
    if (!parse_pattern(words[2], &grant.zone) ||
        (grant.zone.match != MATCH_EXACT && grant.zone.match != MATCH_ALL))
        return refuse(why, why_size, words[2], "is neither the name of a zone nor *");
    if (update && !parse_pattern(words[3], &grant.names))
        return refuse(why, why_size, words[3], "is not one of NAME, *.NAME, LABEL.* and *");
    if (!can_match(&grant))
        return refuse(why, why_size, words[3], "is outside the zone; write the fully qualified name");
    if (update && !parse_types(words[4], &grant))
        return refuse(why, why_size, words[4],
                      "is neither * nor a list of up to 32 record types, such as A,AAAA");
    return buf_append(&policy->grants, bytes_of(&grant, sizeof grant));
}

void dns_policy_deinit(struct dns_policy *policy)
{
    buf_deinit(&policy->grants);
}

size_t dns_policy_count(const struct dns_policy *policy)
{
    return policy->grants.len / sizeof(struct grant);
}

static const struct grant *grant_at(const struct dns_policy *policy, size_t index)
{
    return (const struct grant *)(const void *)policy->grants.data + index;
}

struct bytes dns_policy_key(const struct dns_policy *policy, size_t grant)
{
    return name_of(&grant_at(policy, grant)->key);
}

static bool applies(const struct grant *grant, struct bytes key, enum dns_action action, struct bytes zone)
{
    return grant->action == action && matches(&grant->key, key) && matches(&grant->zone, zone);
}

bool dns_policy_allows(const struct dns_policy *policy, struct bytes key, enum dns_action action,
                       struct bytes zone)
{
    for (size_t i = 0; i < dns_policy_count(policy); i++)
        if (applies(grant_at(policy, i), key, action, zone))
            return true;
    return false;
}

static bool has_type(const struct grant *grant, uint16_t type)
{
    for (uint32_t i = 0; i < grant->type_count; i++)
        if (grant->types[i] == type)
            return true;
    return grant->type_count == 0;
}

bool dns_policy_allows_change(const struct dns_policy *policy, struct bytes key, struct bytes zone,
                              struct bytes owner, uint16_t type)
{
    for (size_t i = 0; i < dns_policy_count(policy); i++) {
        const struct grant *grant = grant_at(policy, i);
        if (applies(grant, key, DNS_ACTION_UPDATE, zone) && matches(&grant->names, owner) &&
            has_type(grant, type))
            return true;
    }
    return false;
}
