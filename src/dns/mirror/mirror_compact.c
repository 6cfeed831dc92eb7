/* Compacts a zone into its base (base.h). Any server may begin a round, and the compare-and-set admits only one whose zone
 * includes the current base. A round
 *
 *   1. chooses the tags to forget, and buries them: a majority deletes their keys;
 *   2. replaces the base;
 *   3. sweeps: it deletes the parts that the new base contains.
 *
 * A round may stop or pause after any request without harm.
 *
 * A change without records keeps its tag for one more round. A removal whose record is unknown is kept,
 * because the record may still arrive. Such removals accumulate only when a writer with an outdated zone
 * removes a record a second time. */
#include "dns/mirror/mirror_private.h"

#define ROUND_MS    10000u /* The least time from one base to the next. */
#define SLACK_LEAST 32u /* A zone may have this many parts or spent tags, and one more per hundred records. */
#define DELETES_MAX 64u /* at a time */

static void advance(struct dns_track *t);

/* The jitter keeps servers from beginning their rounds together. */
static void postpone(struct dns_track *t, uint64_t least_ms)
{
    t->compaction.not_before_ms = t->mirror->now_ms + least_ms + prng_below(&t->mirror->random, ROUND_MS / 2);
}

void dns_compaction_rebase(struct dns_track *t, const struct dns_base *base)
{
    buf_clear(&t->compaction.spent);
    if (base)
        (void)dns_mirror_ok(t->mirror, dns_base_spent_tags(base, &t->compaction.spent));
    postpone(t, base ? ROUND_MS : 0);
}

void dns_compaction_deinit(struct dns_compaction *c)
{
    buf_deinit(&c->spent);
    buf_deinit(&c->forget);
    buf_deinit(&c->keys);
}

static void end_round(struct dns_track *t, int status, const char *message)
{
    struct dns_compaction *c = &t->compaction;
    if (status != KV_OK && status != KV_E_CONDITION)
        dns_track_report(t, DNS_MIRROR_NOT_COMPACTED, message ? message : kv_error_text(status));
    c->step = DNS_IDLE;
    buf_clear(&c->forget);
    buf_clear(&c->keys);
    postpone(t, ROUND_MS);
}

/* ---- deleting keys ---- */

static int queue_key(struct dns_compaction *c, struct bytes key)
{
    int rc = buf_append_be32(&c->keys, (uint32_t)key.len);
    return rc ? rc : buf_append(&c->keys, key);
}

static void on_deleted(const struct dns_request *request, const struct dns_outcome *outcome)
{
    struct dns_compaction *c = &request->track->compaction;
    c->deleting--;
    if (c->status == KV_OK)
        c->status = outcome->status;
    advance(request->track);
}

static void begin_deleting(struct dns_track *t, enum dns_compaction_step step)
{
    t->compaction.step = step;
    t->compaction.next_key = 0;
    t->compaction.status = KV_OK;
    advance(t);
}

/* ---- steps 2 and 3 ---- */

static void on_swapped(const struct dns_request *request, const struct dns_outcome *outcome)
{
    struct dns_track *t = request->track;
    struct bytes value = buf_bytes(&request->value);
    if (outcome->status != KV_OK) {
        if (outcome->status == KV_E_CONDITION && outcome->value.len > 0 && request->epoch == t->epoch)
            dns_track_offer_base(t, outcome->value, outcome->version);
        end_round(t, outcome->status, outcome->message);
        return;
    }
    if (request->epoch == t->epoch)
        dns_track_offer_base(t, value, outcome->version);
    begin_deleting(t, DNS_SWEEPING);
}

static bool is_sweepable(const struct dns_entry *e)
{
    return !e->part.lease && e->use != DNS_UNUSED && e->presence == DNS_WATCHED;
}

static int swap(struct dns_track *t)
{
    struct dns_compaction *c = &t->compaction;
    struct buf key = {0}, value = {0};
    if (t->epoch != c->epoch || t->stale)
        return KV_E_CONDITION;
    c->step = DNS_SWAPPING;
    buf_clear(&c->keys);
    int rc = dns_base_key(dns_track_name(t), &key);
    list_each (at, &t->parts)
        if (rc == KV_OK && is_sweepable(dns_entry_of(at)))
            rc = queue_key(c, buf_bytes(&dns_entry_of(at)->key));
    if (rc == KV_OK)
        rc = dns_base_write(t->zone, buf_bytes(&c->forget), &value);
    if (rc == KV_OK)
        rc = dns_track_request(t, DNS_REQUEST_SWAP, buf_bytes(&key), buf_bytes(&value), on_swapped);
    buf_deinit(&key);
    buf_deinit(&value);
    return rc;
}

/* Deletes the next keys, and goes on to the next step when all are deleted. */
static void advance(struct dns_track *t)
{
    struct dns_compaction *c = &t->compaction;
    if (c->step == DNS_BURYING && t->epoch != c->epoch && c->status == KV_OK)
        c->status = KV_E_CONDITION;
    while (c->status == KV_OK && c->next_key < c->keys.len && c->deleting < DELETES_MAX) {
        const uint8_t *next = c->keys.data + c->next_key;
        struct bytes key = bytes_of(next + sizeof(uint32_t), be32_get(next));
        c->next_key += sizeof(uint32_t) + key.len;
        c->status = dns_track_request(t, DNS_REQUEST_DELETE, key, bytes_str(""), on_deleted);
        c->deleting += c->status == KV_OK;
    }
    if (c->deleting > 0)
        return;
    bool swaps = c->status == KV_OK && c->step == DNS_BURYING;
    int rc = swaps ? swap(t) : c->status;
    if (!swaps || rc != KV_OK)
        end_round(t, rc, NULL);
}

/* ---- step 1 ---- */

static int keep_tags(struct map *kept, struct bytes tags)
{
    int rc = KV_OK;
    for (size_t at = 0; rc == KV_OK && at < tags.len; at += DNS_TAG_BYTES)
        rc = map_set(kept, dns_tag_hash(dns_tag_get(tags.data + at)), kept);
    return rc;
}

/* Servers look up the tags that the head lists, and store its part again if they miss one, so those tags stay. So do the
 * tags of parts that have outlived a sweep: a delete that has lost against a put once may do so again. */
static int choose_tags(struct dns_track *t, struct bytes head)
{
    struct dns_compaction *c = &t->compaction;
    struct map kept = {0};
    struct buf key = {0};
    int rc = keep_tags(&kept, dns_head_tags(head));
    list_each (at, &t->parts) {
        const struct dns_entry *e = dns_entry_of(at);
        if (rc == KV_OK && e->presence != DNS_DELETED)
            rc = keep_tags(&kept, e->part.updates);
        /* Without its end, a lease that is still being renewed would look deleted. */
        if (rc == KV_OK && e->part.lease)
            rc = map_set(&kept, dns_tag_hash(dns_lease_end(e->tag)), &kept);
    }
    for (size_t at = 0; rc == KV_OK && at < c->spent.len; at += DNS_TAG_BYTES) {
        struct dns_tag tag = dns_tag_get(c->spent.data + at);
        if (map_get(&kept, dns_tag_hash(tag)))
            continue;
        buf_clear(&key);
        rc = dns_part_key(dns_track_name(t), tag, &key);
        if (rc == KV_OK)
            rc = queue_key(c, buf_bytes(&key));
        if (rc == KV_OK)
            rc = buf_append(&c->forget, bytes_of(c->spent.data + at, DNS_TAG_BYTES));
    }
    buf_deinit(&key);
    map_deinit(&kept);
    return rc;
}

static void on_head_read(const struct dns_request *request, const struct dns_outcome *outcome)
{
    struct dns_track *t = request->track;
    if (outcome->status != KV_OK && outcome->status != KV_E_NOT_FOUND) {
        end_round(t, outcome->status, outcome->message);
        return;
    }
    int rc = t->epoch == t->compaction.epoch ? choose_tags(t, outcome->value) : KV_E_CONDITION;
    if (rc == KV_OK)
        begin_deleting(t, DNS_BURYING);
    else
        end_round(t, rc, NULL);
}

static int read_head(struct dns_track *t)
{
    struct buf key = {0};
    t->compaction.step = DNS_READING_HEAD;
    int rc = dns_head_key(dns_track_name(t), &key);
    if (rc == KV_OK)
        rc = dns_track_request(t, DNS_REQUEST_READ, buf_bytes(&key), bytes_str(""), on_head_read);
    buf_deinit(&key);
    return rc;
}

static bool is_due(struct dns_track *t)
{
    const struct dns_zone *z = t->zone;
    uint64_t slack = SLACK_LEAST + z->record_count / 100, parts = 0, unlisted_tags = 0;
    list_each (at, &t->parts) {
        const struct dns_entry *e = dns_entry_of(at);
        /* Either another base is on its way, or keys were lost, which a new base would conceal. */
        if (e->presence == DNS_DELETED && !e->part.lease)
            return false;
        parts += is_sweepable(e);
        if (is_sweepable(e) && e->use == DNS_APPLIED)
            unlisted_tags += e->part.update_count;
    }
    uint64_t spent_tags = t->compaction.spent.len / DNS_TAG_BYTES;
    return parts > slack || spent_tags > slack || unlisted_tags > 2 * slack;
}

void dns_compaction_tick(struct dns_track *t)
{
    struct dns_compaction *c = &t->compaction;
    if (c->step != DNS_IDLE || t->stale || t->mirror->now_ms < c->not_before_ms || !is_due(t))
        return;
    c->epoch = t->epoch;
    int rc = c->spent.len > 0 ? read_head(t) : swap(t);
    if (rc != KV_OK)
        end_round(t, rc, NULL);
}
