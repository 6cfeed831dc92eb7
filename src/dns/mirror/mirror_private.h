/* What the files of the mirror (mirror.h) share. */
#ifndef DNS_MIRROR_PRIVATE_H
#define DNS_MIRROR_PRIVATE_H

#include "base/list.h"
#include "base/prng.h"
#include "dns/zone/base.h"
#include "dns/zone/layout.h"
#include "dns/mirror/mirror.h"
#include "kv_error.h"

/* Events of different keys have no order. A watch that is not cut off has delivered related events after this long. */
#define DNS_SETTLE_MS 5000u

enum dns_presence {
    DNS_UNSAVED, /* This server has yet to put the key. */
    DNS_SAVED,   /* This server has put the key, and the watch has not reported it yet. */
    DNS_WATCHED,
    DNS_UNLISTED, /* The key was known before a reload, and the new watch has not reported it yet. */
    DNS_DELETED,  /* The key has been deleted, or has expired. */
};

enum dns_use {
    DNS_UNUSED, /* The part is doubtful, or the zone has not been built since the part arrived. */
    DNS_APPLIED,
    DNS_IN_BASE,
};

/* What strict reads have shown about a part since the zone's newest base arrived. */
enum dns_verdict {
    DNS_UNASKED,
    DNS_ASKING,
    DNS_UNDECIDED, /* The read failed, or did not find a key that the watch has not reported as deleted. */
    DNS_FOUND,
    DNS_GONE, /* The key was deleted, and no newer base accounts for that. */
};

/* A key that holds a part or a will. */
struct dns_entry {
    struct list link;
    struct dns_track *track;
    struct buf key, value;
    struct dns_part part; /* It points into `value`. */
    struct dns_tag tag;   /* The part's first tag; for a will, that of its lease. */
    enum dns_presence presence;
    enum dns_use use;
    enum dns_verdict verdict;
    uint64_t since_ms; /* When `presence` was last set. */
    uint64_t
        written_ms; /* The time in the key's version, by the cluster's clock; 0 until the watch reports it. */
    uint64_t expires_ms; /* When a lease runs out, by the mirror's clock. */
    uint64_t exposed_ms; /* Just after the lease's heartbeat key was deleted; 0 while its record is served. */
    bool is_will;
    bool busy; /* A put or a delete of the key is under way. */
};

enum dns_compaction_step { DNS_IDLE, DNS_READING_HEAD, DNS_BURYING, DNS_SWAPPING, DNS_SWEEPING };

struct dns_compaction {
    enum dns_compaction_step step;
    uint64_t not_before_ms;
    uint64_t epoch;    /* The track's epoch when the round began. */
    struct buf spent;  /* The tags of the served base that have no record. */
    struct buf forget; /* Those that this round drops. */
    struct buf keys;   /* The keys that this step deletes, each behind its length. */
    size_t next_key;
    uint32_t deleting;
    int status; /* The first failure of this step. */
};

enum dns_reload_step { DNS_RELOAD_DONE, DNS_RELOAD_BASE_UNLISTED, DNS_RELOAD_WAITING };

struct dns_reload {
    enum dns_reload_step step;
    uint64_t until_ms; /* The end of the grace period for unlisted keys. */
};

/* Everything that the mirror knows about one zone. */
struct dns_track {
    struct dns_mirror *mirror;
    struct dns_zone *zone;
    struct list parts, wills, heartbeats;
    struct map lease_by_tag, will_by_tag; /* Their keys are dns_tag_hash. */
    struct map
        removed_ms; /* By a tag's origin: the latest `written_ms` of a part that removes a record of that tag. */
    struct map heartbeat_by_series; /* By the origin of the lease that the key holds. */
    struct buf base;                /* The newest base; empty if there is none. */
    struct dns_version base_version;
    uint64_t epoch;         /* It grows whenever `base` changes. */
    uint64_t base_since_ms; /* When it last did. */
    bool stale;             /* `zone` has to be built again. */
    bool missed_base;       /* `base` has forgotten tags that the base of `zone` does not list as spent. */
    uint32_t reads;         /* Reads about doubtful parts that are under way. */
    bool served;            /* Whether `served_serial` is set. */
    uint64_t served_serial; /* The latest serial that clients may have seen, as dns_serial_wide returns it. */
    struct dns_compaction compaction;
    struct dns_reload reload;
};

enum dns_mirror_phase {
    DNS_LOADING,
    DNS_CHECKING, /* The first listing is complete, and reads about doubtful parts and wills are under way. */
    DNS_CURRENT,
    DNS_CUT_OFF,
    DNS_RELOADING, /* The old zones are served while a new watch lists the keys. */
};

struct dns_mirror {
    struct dns_zones *zones;
    struct dns_mirror_io io;
    struct map tracks;     /* by hash64 of the zone's name as text */
    struct map entries;    /* by hash64 of the key */
    struct map heartbeats; /* by hash64 of the key */
    enum dns_mirror_phase phase;
    uint32_t reads; /* All reads that are under way. */
    uint64_t now_ms;
    struct prng random;
};

static inline struct bytes dns_track_name(const struct dns_track *t)
{
    return dns_node_name(t->zone->apex);
}

static inline struct dns_entry *dns_entry_of(struct list *link)
{
    return container_of(link, struct dns_entry, link);
}

static inline bool dns_mirror_is_connected(const struct dns_mirror *m)
{
    return m->phase == DNS_CURRENT || m->phase == DNS_CHECKING;
}

static inline bool dns_version_is_older(struct dns_version a, struct dns_version b)
{
    return a.hlc != b.hlc ? a.hlc < b.hlc : a.origin < b.origin;
}

/* The low 16 bits of a version are a counter. */
static inline uint64_t dns_version_ms(struct dns_version version)
{
    return version.hlc >> 16;
}

/* ---- mirror.c ---- */

/* Returns whether `rc` is KV_OK, and otherwise reports that memory has run out. */
bool dns_mirror_ok(struct dns_mirror *m, int rc);

void dns_track_report(struct dns_track *t, enum dns_mirror_event event, const char *text);

/* Submits a request with copies of `key` and `value`. If that fails, `done` is not called. A swap
 * either replaces the base or creates the key of a sequel. */
int dns_track_request(struct dns_track *t, enum dns_request_kind kind, struct bytes key, struct bytes value,
                      void (*done)(const struct dns_request *request, const struct dns_outcome *outcome));

/* Has the zone built again, and voids the requests and verdicts that depend on its base. */
void dns_track_invalidate(struct dns_track *t);

/* Takes a base, or with an empty value its deletion, unless a newer one is known. */
void dns_track_offer_base(struct dns_track *t, struct bytes value, struct dns_version version);

struct dns_entry *dns_entry_find(const struct dns_mirror *m, struct bytes key);

/* Replaces any entry of this key. Returns NULL if the value is not a part. */
struct dns_entry *dns_entry_create(struct dns_mirror *m, struct bytes key, struct bytes value,
                                   enum dns_presence presence);

/* As dns_entry_create, under the key of the part's first tag. Returns NULL also if that entry exists. */
struct dns_entry *dns_entry_create_own(struct dns_mirror *m, struct bytes value, enum dns_presence presence);
void dns_entry_destroy(struct dns_entry *e);

/* Puts the key of an unsaved entry. The next tick repeats a put that fails. */
void dns_entry_save(struct dns_entry *e);

/* ---- mirror_build.c ---- */

/* Applies a part that has arrived, or begins to find out whether to. */
void dns_track_admit(struct dns_entry *e);

/* Builds a stale zone again if it can, and makes the reads that doubtful parts need. */
void dns_track_settle(struct dns_track *t);

/* Repeats undecided reads, and looks into deletions that no base has accounted for. */
void dns_track_review(struct dns_track *t);

/* Raises the serial if it has fallen, and reports the zone as changed. */
void dns_track_publish(struct dns_track *t, bool records_changed);

/* ---- mirror_lease.c ---- */

/* Writes the will of a live lease, finishes a lease that is over, and continues one that was renewed after its end. This
 * may destroy the entry. */
void dns_lease_attend(struct dns_entry *lease);

/* Attends to the leases that a part removes or ends. */
void dns_leases_attend_named(struct dns_track *t, const struct dns_part *part);

/* Stores a sequel for the renewal at `renewed_ms`, unless there is one or too little time is left. */
void dns_lease_continue(struct dns_track *t, const struct dns_part *lease, uint64_t renewed_ms,
                        uint64_t expires_ms);

/* Returns when a part last removed a lease of this series, or 0. */
uint64_t dns_lease_removed_ms(const struct dns_track *t, struct dns_tag lease);

/* Enters a part into `removed_ms`. */
void dns_leases_note_removals(const struct dns_entry *e);

/* Fills `removed_ms` again from the parts that are left. */
void dns_leases_reindex(struct dns_track *t);

/* Attends to all leases and wills. */
void dns_leases_attend_all(struct dns_track *t);

/* ---- mirror_reload.c ---- */

void dns_reload_begin(struct dns_track *t);
void dns_reload_extend(struct dns_track *t);
void dns_reload_advance(struct dns_track *t);

/* ---- mirror_heartbeat.c ---- */

/* The events of the watch for a heartbeat key. */
void dns_heartbeat_put(struct dns_track *t, struct bytes key, struct bytes value, struct dns_version version,
                       uint64_t ttl_ms);
void dns_heartbeat_deleted(struct dns_mirror *m, struct bytes key);
void dns_heartbeat_expired(struct dns_mirror *m, struct bytes key, struct dns_version version);

/* Forgets the keys, which the cluster may have lost, but not which of them are untrusted. */
void dns_heartbeats_reload(struct dns_track *t);
void dns_heartbeats_deinit(struct dns_track *t);

/* Whether the lease's last renewal was followed by a delete of its record, or by a heartbeat that has run out. */
bool dns_lease_is_overruled(const struct dns_entry *lease);

/* Stores a withdrawal for each lease that a change of this server removes. */
void dns_heartbeats_withdraw(struct dns_track *t, const struct dns_part *change);

/* Stops trusting the heartbeat key if the lease was shortened without it. */
void dns_heartbeat_note_renewal(const struct dns_entry *lease);

/* Brings back the records that have a live heartbeat but no lease. */
void dns_heartbeats_attend(struct dns_track *t);

/* Deletes the heartbeat key of a live lease whose record is not served, once for each renewal. */
void dns_lease_expose_if_unserved(struct dns_entry *lease);

/* ---- mirror_compact.c ---- */

/* Call it when the zone has been built from a base, which may be NULL. */
void dns_compaction_rebase(struct dns_track *t, const struct dns_base *base);
void dns_compaction_tick(struct dns_track *t);
void dns_compaction_deinit(struct dns_compaction *c);

#endif
