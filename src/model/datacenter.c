/* See datacenter.h. */
#include "model/datacenter.h"

#include <stdio.h>
#include <string.h>

#include "kv_error.h"
#include "model/addr.h"

#define QUOTED_MAX 40 /* An error message quotes at most this much of the input. */

const struct replication_factor *replication_find(const struct replication *r, const char *name)
{
    for (uint32_t i = 0; i < r->count; i++)
        if (strcmp(r->factors[i].name, name) == 0)
            return &r->factors[i];
    return NULL;
}

bool replication_set(struct replication *r, const char *name, uint32_t replicas)
{
    const struct replication_factor *known = replication_find(r, name);
    if (!known && r->count == DATACENTERS_MAX)
        return false;
    struct replication_factor factor = {.replicas = (uint8_t)replicas};
    (void)snprintf(factor.name, sizeof factor.name, "%s", name);
    r->factors[known ? known - r->factors : r->count++] = factor;
    return true;
}

uint32_t replication_total(const struct replication *r)
{
    uint32_t sum = 0;
    for (uint32_t i = 0; i < r->count; i++)
        sum += r->factors[i].replicas;
    return sum;
}

bool replication_ok(const struct replication *r)
{
    if (r->count < 1 || r->count > DATACENTERS_MAX || replication_total(r) > REPLICAS_MAX)
        return false;
    if (r->count == 1 && r->factors[0].name[0] == '\0')
        return r->factors[0].replicas >= 1;
    for (uint32_t i = 0; i < r->count; i++)
        if (!name_ok(r->factors[i].name) || replication_find(r, r->factors[i].name) != &r->factors[i])
            return false;
    return true;
}

static int refuse(char error[REPLICATION_ERROR_BYTES], const char *item, size_t len, const char *why)
{
    (void)snprintf(error, REPLICATION_ERROR_BYTES, "'%.*s' %s", (int)(len < QUOTED_MAX ? len : QUOTED_MAX),
                   item, why);
    return KV_E_INVALID;
}

static_assert(REPLICAS_MAX == 7, "a factor is one digit, and the messages state the limit");

static bool is_factor(const char *text, size_t len)
{
    return len == 1 && text[0] >= '0' && text[0] <= '7';
}

static int parse_item(const char *item, size_t len, struct replication *out,
                      char error[REPLICATION_ERROR_BYTES])
{
    char name[NAME_MAX_BYTES + 1] = "";
    const char *equals = memchr(item, '=', len);
    if (!equals)
        return refuse(error, item, len, "is not of the form NAME=FACTOR, as in eu=3");
    size_t name_len = (size_t)(equals - item);
    if (name_len <= NAME_MAX_BYTES)
        memcpy(name, item, name_len);
    if (!name_ok(name))
        return refuse(error, item, name_len,
                      "is not a name of 1 to 31 letters, digits, dots, dashes or underscores");
    if (!is_factor(equals + 1, len - name_len - 1))
        return refuse(error, item, len, "needs a factor from 0 to 7");
    if (replication_find(out, name))
        return refuse(error, item, name_len, "is named twice");
    if (!replication_set(out, name, (uint32_t)(equals[1] - '0')))
        return refuse(error, item, name_len, "is one too many: a cluster has at most 7 data centres");
    return KV_OK;
}

int replication_parse(const char *text, struct replication *out, char error[REPLICATION_ERROR_BYTES])
{
    *out = (struct replication){0};
    if (!strchr(text, '=')) {
        if (!is_factor(text, strlen(text)) || text[0] == '0')
            return refuse(error, text, strlen(text),
                          "is neither a factor from 1 to 7 nor a list such as eu=3,us=3");
        (void)replication_set(out, "", (uint32_t)(text[0] - '0'));
        return KV_OK;
    }
    for (const char *item = text; item;) {
        size_t len = strcspn(item, ",");
        int status = parse_item(item, len, out, error);
        if (status != KV_OK)
            return status;
        item = item[len] ? item + len + 1 : NULL;
    }
    if (replication_total(out) > REPLICAS_MAX)
        return refuse(error, text, strlen(text), "adds up to more than 7 replicas, which is the limit");
    return KV_OK;
}

const char *replication_format(const struct replication *r, char out[REPLICATION_TEXT_BYTES])
{
    size_t len = 0;
    out[0] = '\0';
    for (uint32_t i = 0; i < r->count; i++) {
        const struct replication_factor *f = &r->factors[i];
        len += (size_t)snprintf(out + len, REPLICATION_TEXT_BYTES - len, "%s%s%s%u", i ? "," : "", f->name,
                                f->name[0] ? "=" : "", f->replicas % 10U);
    }
    return out;
}
