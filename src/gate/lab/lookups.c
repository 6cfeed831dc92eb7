/* See lookups.h. */
#include "gate/lab/lookups.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"

/* RFC 5737 reserves these addresses for documentation, and RFC 2606 the domain .example. */
#define NETWORK "192.0.2."
#define SERIAL  " serial "

#define TRACE_EVERY   5u
#define WATCHED_EVERY (3u * TRACE_EVERY)
#define CHANGE_EVERY  16u /* Without changes, no answer could be stale. */

static const char *const SERVICES[] = {"www", "mail", "chat", "maps"};
static const char *const OWNERS[] = {"school", "bank", "city", "news", "museum", "hotel", "games", "shop"};
#define SERVICE_COUNT (sizeof SERVICES / sizeof SERVICES[0])
static_assert(LOOKUP_NAMES == 1 + SERVICE_COUNT * (sizeof OWNERS / sizeof OWNERS[0]),
              "each name is distinct");

struct lookup_request lookup_choose(uint64_t number, uint32_t random, const uint64_t serials[LOOKUP_NAMES])
{
    struct lookup_request request = {.name = 1 + random % (LOOKUP_NAMES - 1),
                                     .traced = number % TRACE_EVERY == 0};
    if (number < LOOKUP_NAMES)
        request.name = (uint32_t)number; /* Every other name gets an address within the first second. */
    else if (number % WATCHED_EVERY == 0)
        request.name = LOOKUP_WATCHED;

    if (request.name != LOOKUP_WATCHED && (!serials[request.name] || number % CHANGE_EVERY == 0))
        request.octet = 1 + random / LOOKUP_NAMES % LOOKUP_OCTET_MAX;
    return request;
}

const char *lookup_name(uint32_t name, char out[LOOKUP_TEXT_BYTES])
{
    KV_ASSERT(name < LOOKUP_NAMES);
    if (name == LOOKUP_WATCHED)
        (void)snprintf(out, LOOKUP_TEXT_BYTES, "www.gureum.example");
    else
        (void)snprintf(out, LOOKUP_TEXT_BYTES, "%s.%s.example", SERVICES[(name - 1) % SERVICE_COUNT],
                       OWNERS[(name - 1) / SERVICE_COUNT]);
    return out;
}

const char *lookup_key(uint32_t name, char out[LOOKUP_TEXT_BYTES])
{
    char text[LOOKUP_TEXT_BYTES];
    (void)snprintf(out, LOOKUP_TEXT_BYTES, "load/%.40s", lookup_name(name, text));
    return out;
}

const char *lookup_value(uint32_t octet, uint64_t serial, char out[LOOKUP_TEXT_BYTES])
{
    KV_ASSERT(octet >= 1 && octet <= LOOKUP_OCTET_MAX);
    (void)snprintf(out, LOOKUP_TEXT_BYTES, NETWORK "%" PRIu32 SERIAL "%" PRIu64, octet, serial);
    return out;
}

struct lookup_record lookup_parse(struct bytes value)
{
    char text[LOOKUP_TEXT_BYTES] = {0}, *end;
    if (value.len <= strlen(NETWORK) || value.len >= sizeof text ||
        memcmp(value.data, NETWORK, strlen(NETWORK)) != 0)
        return (struct lookup_record){0};
    memcpy(text, value.data, value.len);
    unsigned long octet = strtoul(text + strlen(NETWORK), &end, 10);
    if (octet < 1 || octet > LOOKUP_OCTET_MAX || strncmp(end, SERIAL, strlen(SERIAL)) != 0)
        return (struct lookup_record){0};
    return (struct lookup_record){(uint32_t)octet, strtoull(end + strlen(SERIAL), NULL, 10)};
}
