/* What clients do to a cluster, and the record of it. Several clients, each a libkv of its own, several
 * requests at a time. The kinds of keys, told apart by their names:
 *
 *     reg-3     put, got and deleted, all strict: linearizable registers
 *     any-3     the same, all sloppy
 *     mix-3     sloppy puts and deletes, strict and sloppy gets
 *     ttl-3     put with a time to live
 *     gone-17   put once and deleted, soon after or at once or never: nothing later hides what comes back
 *     set-17    written once, by one client, odd ones strictly, and read again in the end: later writes would
 *               hide a lost one. All of them are scanned, page by page, again and again
 *     list-1, lock-1    written by updates only: updated.h
 *
 * Every value is put once. */
#ifndef SIM_WORKLOAD_H
#define SIM_WORKLOAD_H

#include "sim/check/check_history.h"
#include "sim/world/kv.h"

struct plan_step;
struct workload;

/* `ops` requests in all, over `us`. Nothing happens before workload_begin. */
struct workload *workload_create(struct sim *s, uint32_t clients, uint32_t ops, uint64_t us);
void workload_destroy(struct workload *w);
void workload_begin(struct workload *w);
void workload_tell(struct workload *w, uint32_t node); /* tells all clients where it can be reached now */
void workload_end(struct workload *w);                 /* no more requests; those under way go on */

/* The handle of client 0 to `workload_client_count`, for other workloads. */
struct sim_kv *workload_client(const struct workload *w, uint32_t number);
uint32_t workload_client_count(const struct workload *w);

/* Requests that have not ended. */
uint32_t workload_pending(const struct workload *w);

/* A request of client 0, the scenario's own, or with `final` the settled store's reader. Recorded as all
 * others are. */
struct workload_ask {
    enum history_kind kind;
    const char *key, *value;
    bool strict, final;
    uint8_t r, w;
    uint32_t timeout_ms;
    uint64_t ttl_ms;
    const char *via; /* the name of the only node to ask; NULL: the client chooses */
};
struct workload_answer {
    bool done;
    int status;
    bool unknown, proven;
    struct buf value; /* with a NUL behind it */
};
void workload_ask(struct workload *w, const struct workload_ask *ask, struct workload_answer *out);

/* Begins an operation of a plan, or the repeated scans. `value` is what a put writes. */
void workload_perform(struct workload *w, const struct plan_step *step, const char *value);

/* Keys in order of their first use. */
uint32_t workload_keys(const struct workload *w);
struct bytes workload_key(const struct workload *w, uint32_t number);

/* A disk has lost a row of this key; `wiped`: with all others. */
void workload_lost(struct workload *w, struct bytes key, bool wiped);

/* A node may answer from an old state of the key, so the key's history is not judged from now on. */
void workload_rolled_back(struct workload *w, struct bytes key);

/* Finds the newest acknowledged write of the key. Returns its write quorum, less the disks that have lost the key. */
uint32_t workload_owed(const struct workload *w, uint32_t key, struct stamp *version);

/* How far any two clocks of the run may have been apart. */
uint64_t workload_clock_error_ns(const struct workload *w);

/* The number of operations whose result a checker can find wrong. */
uint64_t workload_judged(const struct workload *w);

/* Looks again whether all that strict requests were told still is so. Each is looked up when it is told, too.
 */
void workload_look(struct workload *w);

/* What was found not to be so: in words, NULL for nothing. */
const char *workload_unsettled(const struct workload *w);

/* Reads all keys that are written by updates once more; what was told of them that cannot be true
 * (updated.h). */
void workload_read_updated(struct workload *w);
const char *workload_updated(const struct workload *w, uint64_t *judged);

/* How many have acknowledged, and how many there were. */
uint64_t workload_ok(const struct workload *w);
uint64_t workload_done(const struct workload *w);

/* Whether complete scans had every key that was strictly acknowledged before they began: the first
 * that one of them has missed, {NULL, 0} for none, and when it began. Returns how many keys were looked for.
 */
uint64_t workload_scans(const struct workload *w, struct bytes *missed, uint64_t *start_ns);

/* The history of each key up to a loss that the guarantees do not cover. With `kept`, the whole history of the keys that at most
 * one disk has lost, since a write with W = 2 is then still on the other disk. */
void workload_history(const struct workload *w, bool kept, struct history *out);

#endif
