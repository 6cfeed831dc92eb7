/* Turns dynamic updates into a part (dns/zone/part.h), and stores that part in the cluster. */
#ifndef DNS_SERVER_UPDATE_PART_H
#define DNS_SERVER_UPDATE_PART_H

#include "dns/server/kvdns.h"
#include "dns/zone/update.h"

/* Like dns_wish_apply, but logs an SOA record that is ignored. */
int update_part_add(struct server *s, const struct dns_wish *wish, struct dns_change *change);

/* Replaces `part` with the change, under a new tag. Returns KV_E_NOT_FOUND if the change is empty. */
int update_part_write(struct server *s, const struct dns_change *change, struct buf *part);

/* Begins a put of the part under its own key. `done` may be NULL. */
int update_part_put(struct server *s, struct bytes part, kv_result_fn done, void *arg);

/* Takes the result of that put, and returns the rcode for the client. The server's next answer includes a stored part. */
unsigned update_part_finish(struct server *s, struct bytes part, const struct kv_result *put);

#endif
