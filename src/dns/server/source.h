/* How current the zones are that source.c keeps. */
#ifndef CMD_KVDNS_SOURCE_H
#define CMD_KVDNS_SOURCE_H

#include "dns/server/kvdns.h"

/* Returns the age of the zone data: the milliseconds since the server last knew that it had every change, or since its
 * start if it never did. The age stays below about two seconds while the cluster is healthy. */
uint64_t source_age_ms(const struct server *s);

/* A monotonic clock that also counts this machine's sleep, as far as the cluster's time shows it. */
uint64_t source_elapsed_ms(const struct server *s);

/* See dns_mirror_is_unsettled. `zone` is NULL for a zone that the server does not have. */
bool source_is_unsettled(const struct server *s, const struct dns_zone *zone);

/* See dns_mirror_withdraw. */
void source_withdraw(struct server *s, struct bytes part);

/* Call it before the handle of libkv is closed. */
void source_stop(struct source *source);

#endif
