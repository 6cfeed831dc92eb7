/* One zone of the cluster, as kvcli dns reads and changes it. */
#ifndef CMD_KVCLI_DNS_H
#define CMD_KVCLI_DNS_H

#include "dns/zonefile/dns_text.h"
#include "cmd/kvcli/kvcli.h"
#include "dns/zone/zones.h"

struct dns_listing {
    struct buf keys; /* Each key under dns/, followed by a NUL. */
    bool done;
};

struct dns_leases {
    struct map left_s; /* The remaining seconds of each lease that was read, by dns_tag_hash. */
    struct buf
        stale_keys;     /* The heartbeat keys of the leases that the draft removes, each followed by a NUL. */
    struct map renewed; /* The heartbeat keys of the leases that were stored, by hash64. */
    uint32_t created;   /* New leases that w->zone does not contain yet. */
    bool stored;        /* Whether `result` is set. */
    struct kv_result result; /* The put of the last lease, for --json. */
};

struct dns_wanted_serial {
    bool given;
    uint32_t value;
};

struct dns_work {
    struct cli *cli;
    struct dns_text text;
    struct dns_zones zones;
    struct dns_zone *zone;  /* the one that this is about */
    struct dns_draft draft; /* what is to be changed in it */
    bool incomplete;        /* there may be more, on nodes that are away */
    struct dns_listing listing;
    struct dns_leases leases;
    struct dns_wanted_serial serial;
};

/* Returns EXIT_OK, or an exit status after a message, as the functions below do. */
int dns_work_begin(struct dns_work *w, struct cli *cli);
void dns_work_end(struct dns_work *w);

/* ---- dns_read.c ---- */

/* Steps through keys that are each followed by a NUL. `*at` begins at 0. */
bool dns_keys_next(const struct buf *keys, size_t *at, struct bytes *key);

/* Lists the keys of all zones, unless that has been done. */
int dns_work_list(struct dns_work *w);

/* Reads each zone that has an SOA record into w->zone and calls `visit`. */
int dns_work_each_zone(struct dns_work *w, void (*visit)(struct dns_work *w, const char *name));

/* Reads the zone that `name` is in into w->zone; NULL: there is none. */
int dns_work_find(struct dns_work *w, struct bytes name);

/* Reads the zone of this very name; one without records is made if there is none. */
int dns_work_open(struct dns_work *w, struct bytes name);

/* ---- dns_ask.c ---- */

/* Sets w->zone to a server's excerpt, which suffices to change `name`. Returns false, without a message, if none arrives. */
bool dns_work_ask_servers(struct dns_work *w, struct bytes name);

enum dns_soa {
    DNS_SOA_ABSENT,
    DNS_SOA_LISTED,
    DNS_SOA_AT_SERVERS,
    DNS_SOA_UNKNOWN, /* The listing is incomplete, and no server has answered. */
};

/* If an incomplete listing has left w->zone without an SOA record, adds the servers' records of its apex. */
enum dns_soa dns_work_find_soa(struct dns_work *w);

/* ---- dns_work.c ---- */

/* Into the draft: a record of the zone that goes, one that comes. */
int dns_work_remove(struct dns_work *w, const struct dns_node *n, const struct dns_record *r);
int dns_work_add(struct dns_work *w, struct dns_part_record *r);

/* Makes dns_work_store give the zone this serial, or print a warning if the serial is not greater than the zone's. */
void dns_work_want_serial(struct dns_work *w, uint32_t serial);

/* Stores the draft as one update, if it changes anything, and prints the result for --json. */
int dns_work_store(struct dns_work *w);

/* As dns_work_store, but prints only errors and warnings. `result` is written if `*stored` is set. */
int dns_work_commit(struct dns_work *w, struct kv_result *result, bool *stored);

/* Returns a tag for the next change of w->zone. */
int dns_work_next_tag(struct dns_work *w, struct dns_tag *out);

int dns_work_no_memory(const struct dns_work *w);

/* Reports that there is no such record, name or zone. After an incomplete listing, that is unknown instead. */
int dns_work_not_found(const struct dns_work *w, const char *what);

/* kvcli dns upgrade, which the help omits. See DNS_KEY_UPGRADED. */
int dns_work_upgrade(struct dns_work *w);

/* ---- dns_lease.c ---- */

/* Stores or renews one lease at once. Other leases of the same record go into the draft as removals, so call
 * dns_work_store afterwards. */
int dns_work_lease(struct dns_work *w, const struct dns_part_record *r, uint32_t seconds);

/* Renews a lease for cli->expires_s without reading its zone. Returns false if the record has to be looked up in the zone:
 * it has no lease, or its TTL or check changes. A check of 0 stands for the lease's check. */
bool dns_work_heartbeat(struct dns_work *w, const struct dns_part_record *r, bool ttl_given, int *exit);

/* Returns the seconds that a record of w->zone has left, or 0 if it is not a lease. */
uint32_t dns_work_lease_left_s(const struct dns_work *w, const struct dns_record *r);

/* dns_import.c */
int dns_import(struct dns_work *w);

/* dns_file.c */
int dns_export(struct dns_work *w);

/* Prints the records of w->zone, or of `only` if it is not NULL, sorted. */
int dns_print(struct dns_work *w, const struct dns_node *only);

#endif
