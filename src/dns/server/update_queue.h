/* Decides the dynamic updates that have prerequisites. Each zone has its own queue, so that the updates of one server
 * do not compete with each other, and a zone without a majority delays no other zone. */
#ifndef DNS_SERVER_UPDATE_QUEUE_H
#define DNS_SERVER_UPDATE_QUEUE_H

#include "base/list.h"
#include "dns/server/kvdns.h"
#include "dns/zone/update.h"

struct queued_update {
    struct dns_wish wish;
    void (*done)(struct queued_update *update, unsigned rcode);
    /* Private. */
    struct list link;
    uint64_t ticket; /* The position in the order of arrival. */
    uint64_t deadline_ms;
};

/* Calls update->done once, possibly before it returns. The rcode is SERVFAIL if the queue is full or the wait too long. */
void update_queue_push(struct server *s, struct dns_zone *zone, struct queued_update *update);

/* Closes the queues that have no request in flight. Call it before kv_close, which ends the others. */
void update_queues_stop(struct server *s);

#endif
