#include "server/coord/conditional/modify.h"

#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/absence.h"
#include "base/collection_magic.h"
#include "base/hash.h"
#include "base/mutant.h"
#include "base/number.h"
#include "server/coord/conditional/modify_lock.h"
#include "kv_error.h"
#include "model/causal/flatten.h"
#include "model/guarded.h"
#include "model/limits.h"
#include "model/paged.h"
#include "model/value.h"

#define NUMBER_MAX_BYTES 20u /* of a 64-bit integer, with its sign */

#define RECALLED UINT32_MAX /* The `version` of an answer that comes from a deed instead of a row. */

void modify_init(struct modify *c, const struct update *update, const struct row *row)
{
    *c = (struct modify){.update = *update, .row = row_ref(row), .answer = row_absent()};
}

int modify_set_lock(struct modify *c, const struct lock_request *request)
{
    c->primary = blob_copy(request->primary);
    c->lock = *request;
    c->lock.primary = blob_bytes(c->primary);
    return c->lock.primary.len == request->primary.len ? KV_OK : KV_E_NO_MEMORY;
}

void modify_deinit(struct modify *c)
{
    row_release(&c->row);
    row_release(&c->answer);
    for (uint32_t i = 0; i < c->shelved_count && i < SHELVED_ANSWERS; i++)
        row_release(&c->shelved[i]);
    blob_unref(c->primary);
}

/* A deed holds only short, raw values. */
static bool is_large(const struct row *answer)
{
    return blob_bytes(answer->payload).len > DEED_VALUE_BYTES || (answer->flags & ROW_LZ4);
}

static uint64_t hash_of(const struct row *answer)
{
    return hash64_seeded(blob_bytes(answer->payload), answer->flags & ROW_LZ4);
}

/* The accept of an earlier attempt may still be decided, and its deed can only identify a large answer. */
static void shelve_answer(struct modify *c)
{
    if (!is_large(&c->answer)) {
        row_release(&c->answer);
        return;
    }
    struct row *place = &c->shelved[c->shelved_count++ % SHELVED_ANSWERS];
    row_release(place);
    *place = c->answer;
    c->answer = row_absent();
}

static bool unshelve_answer(struct modify *c, const struct deed *deed)
{
    for (uint32_t i = 0; i < c->shelved_count && i < SHELVED_ANSWERS && deed->len == sizeof(uint64_t); i++) {
        if (hash_of(&c->shelved[i]) == be64_get(deed->value)) {
            c->answer = row_ref(&c->shelved[i]);
            c->answer.stamp = deed->version;
            c->answer.expires_hlc = deed->expires_hlc;
            return true;
        }
    }
    return false;
}

struct modify_base modify_begin(const struct row *newest, uint64_t hlc, uint32_t value_max_bytes)
{
    struct modify_base base = {.row = row_ref(newest), .hlc = hlc, .value_max_bytes = value_max_bytes};
    if (row_is_wrapped(newest)) {
        base.wrapped = row_ref(newest);
        base.status = row_unwrap(&base.row);
    }
    /* Under a lock, the value stays as the holder found it. */
    base.there = !row_is_dead(&base.row, row_lock(&base.wrapped, &base.lock) ? base.lock.acquired_hlc : hlc);
    if (!row_is_locked(newest))
        base.absorbed = row_unabsorbed_put(row_view_of(newest));
    return base;
}

/* A client that says a time and no span has it in its row. */
uint64_t modify_expiry(const struct modify_base *base, const struct modify *c)
{
    uint64_t ttl_ms = c->update.ttl_ms;
    if (ttl_ms == UPDATE_TTL_KEEP)
        return base->there ? base->row.expires_hlc : 0;
    if (c->row.expires_hlc)
        return c->row.expires_hlc;
    return ttl_ms ? base->hlc + hlc_from_ms(ttl_ms) : 0;
}

/* A number as it would be written, so that 007 stays what it is; nothing at all is 0. */
static bool take_number(const struct modify_base *base, int64_t *out)
{
    char text[NUMBER_MAX_BYTES + 1] = "", again[NUMBER_MAX_BYTES + 2];
    struct bytes value = blob_bytes(base->row.payload);
    *out = 0;
    if (!base->there)
        return true;
    if (base->row.flags & ROW_LZ4 || value.len == 0 || value.len > NUMBER_MAX_BYTES)
        return false;
    memcpy(text, value.data, value.len);
    *out = strtoll(text, NULL, 10);
    return (size_t)snprintf(again, sizeof again, "%lld", (long long)*out) == value.len &&
           memcmp(again, value.data, value.len) == 0;
}

/* A new value, which keeps the time to live of the old one. */
static int replace(struct modify_base *base, struct blob *payload, size_t len, uint64_t expires_hlc)
{
    if (len && !payload)
        return KV_E_NO_MEMORY;
    row_release(&base->row);
    base->row = (struct row){
        .kind = ROW_REGISTER, .raw_size = (uint32_t)len, .expires_hlc = expires_hlc, .payload = payload};
    return KV_OK;
}

/* `first_expires_hlc` applies only if the addition creates the key. */
static int add(struct modify_base *base, int64_t number, uint64_t first_expires_hlc)
{
    char text[NUMBER_MAX_BYTES + 2];
    int64_t sum;
    if (!take_number(base, &sum) || ckd_add(&sum, sum, number))
        return KV_E_INVALID;
    size_t len = (size_t)snprintf(text, sizeof text, "%lld", (long long)sum);
    return replace(base, blob_copy(bytes_of(text, len)), len,
                   base->there ? base->row.expires_hlc : first_expires_hlc);
}

/* Rows that were made in this round have no stamp yet, and are raw. */
static int raw_value(const struct row *row, struct blob **out)
{
    if (row->flags & ROW_LZ4)
        return value_unpack(row, VALUE_MAX_CEILING_BYTES, out);
    *out = row->payload ? blob_ref(row->payload) : NULL;
    return KV_OK;
}

/* What was packed is raw from then on, so that the next one need not unpack it. */
static int append(struct modify_base *base, const struct row *tail, bool checks_type)
{
    uint32_t limit = base->value_max_bytes, old_size = base->there ? base->row.raw_size : 0;
    struct blob *old = NULL, *more = NULL, *whole = NULL;
    if (old_size > limit || tail->raw_size > limit - old_size)
        return KV_E_TOO_LARGE;
    int rc = base->there ? raw_value(&base->row, &old) : KV_OK;
    if (checks_type && bytes_starts_with(blob_bytes(old), bytes_of(COLLECTION_MAGIC, COLLECTION_MAGIC_BYTES)))
        rc = KV_E_INVALID;
    if (rc == KV_OK)
        rc = raw_value(tail, &more);
    if (rc == KV_OK && old_size + tail->raw_size)
        whole = blob_create(old_size + tail->raw_size);
    if (whole && old_size)
        memcpy(whole->data, old->data, old_size);
    if (whole && tail->raw_size)
        memcpy(whole->data + old_size, more->data, tail->raw_size);
    blob_unref(old);
    blob_unref(more);
    if (collection_is_root(blob_bytes(whole))) {
        blob_unref(whole);
        return KV_E_TOO_LARGE;
    }
    return rc ? rc : replace(base, whole, old_size + tail->raw_size, base->there ? base->row.expires_hlc : 0);
}

static int change(struct modify_base *base, const struct modify *c)
{
    const struct update *u = &c->update;
    switch ((enum update_what)u->what) {
    case UPDATE_READ: return base->there ? KV_OK : KV_E_NOT_FOUND;
    case UPDATE_SET: {
        uint64_t expires_hlc = modify_expiry(base, c);
        row_release(&base->row);
        base->row = row_ref(&c->row);
        base->row.expires_hlc = expires_hlc;
        return KV_OK;
    }
    case UPDATE_REMOVE: return base->there ? KV_OK : KV_E_NOT_FOUND;
    case UPDATE_ADD: return add(base, u->number, 0);
    case UPDATE_ADD_WITH_TTL: return add(base, u->number, modify_expiry(base, c));
    case UPDATE_APPEND: return append(base, &c->row, u->checks_type);
    case UPDATE_EXPIRE:
        if (base->there)
            base->row.expires_hlc = modify_expiry(base, c);
        return base->there ? KV_OK : KV_E_NOT_FOUND;
    default: break;
    }
    return KV_E_INVALID;
}

bool modify_condition_holds(const struct modify_base *base, const struct update *u)
{
    switch ((enum update_condition)u->condition) {
    case UPDATE_IF_ABSENT: return !base->there;
    case UPDATE_IF_PRESENT: return base->there;
    case UPDATE_IF_STAMP:
        return base->there && base->version == 0 && stamp_cmp(base->row.stamp, u->stamp) == 0;
    case UPDATE_ALWAYS: break;
    }
    return true;
}

/* The client has the value. */
static void drop_payload(struct row *row)
{
    blob_unref(row->payload);
    row->payload = NULL;
}

/* A value that is derived from the flattened row would silently replace all siblings, or the additions of other replicas.
 * Rounds do not order mergeable writes, so neither the old value nor its version shows exactly what a write replaces. */
static bool is_wrong_type(const struct modify_base *base, const struct modify *c)
{
    const struct update *u = &c->update;
    if (!base->there || !row_is_mergeable(&base->row) || u->what == UPDATE_READ)
        return false;
    if (!stamp_is_zero(c->lock.txn)) /* A transaction on one key refuses what a LOCK would refuse. */
        return true;
    if (u->what == UPDATE_REMOVE)
        return modify_condition_holds(base, u) &&
               (u->before || u->checks_type || u->condition == UPDATE_IF_STAMP);
    return u->what != UPDATE_SET || u->condition == UPDATE_IF_STAMP ||
           (u->before && modify_condition_holds(base, u));
}

bool modify_is_unreadable(const struct modify *c, const struct row *row)
{
    uint32_t limit = c->update.collection_max_bytes;
    return limit && row_paged_bytes(row, blob_bytes(row->payload)) > limit;
}

static bool reads_state(const struct modify *c)
{
    return c->wants_state && c->update.what == UPDATE_READ;
}

static void flatten_answer(struct modify *c)
{
    if (!reads_state(c) && row_flatten(&c->answer) != KV_OK)
        c->status = KV_E_TIMEOUT; /* The change may have been made. */
}

static bool is_dead(const struct modify_base *base)
{
    return !base->there && (base->version || !row_is_absent(&base->row));
}

static void apply_lock_verb(struct modify *c, struct modify_base *base)
{
    uint8_t verb = c->update.what;
    bool displaced = base->lock.displaced;
    row_release(&c->answer);
    c->status = modify_lock_verb(c, base);
    c->version = base->version;
    c->found_dead = false;
    /* The client would take the version of a put beside its lock for that of its own write. */
    if (verb == UPDATE_LOCK ? base->lock.displaced : verb != UPDATE_RELEASE || displaced)
        return;
    c->found_dead = is_dead(base);
    c->answer = base->there ? row_ref(&base->row) : row_absent();
    flatten_answer(c);
    if (verb == UPDATE_RELEASE)
        drop_payload(&c->answer);
}

/* A newer put took effect after a strict put began, so the strict put can be ordered just before it. */
static bool covers_put(struct stamp effective, const struct modify *c)
{
    int order = stamp_cmp(effective, c->row.stamp);
    MUTANT(order_plain_put_superseded, return order >= 0);
    return order == 0 || (order > 0 && c->strict);
}

bool modify_includes_put(const struct modify_base *base, const struct modify *c)
{
    return covers_put(base->absorbed, c) || (!base->version && !base->lock.displaced &&
                                             row_is_put(&base->row) && covers_put(base->row.stamp, c));
}

/* The answer has a row, without a value, only if the put gets a new version. */
static void confirm_put(struct modify *c, struct modify_base *base)
{
    row_release(&c->answer);
    c->status = KV_OK;
    if (modify_includes_put(base, c) || (c->strict && c->superseded)) {
        /* The deed of a superseded put keeps a late copy of its confirmation from applying it. */
        base->rewrites |= stamp_cmp(c->row.stamp, base->row.stamp) != 0;
        return;
    }
    if (c->update.condition != UPDATE_ALWAYS) {
        c->status = KV_E_CONDITION;
        return;
    }
    row_release(&base->row);
    base->row = row_ref(&c->row);
    base->there = !row_is_dead(&c->row, base->hlc);
    c->version = ++base->version;
    c->answer = (struct row){.kind = ROW_REGISTER};
}

/* The tombstone is wrapped, so a put is compared with `hlc` and not with the ballot. */
static void renew_tombstone_at(struct modify_base *base, uint64_t hlc)
{
    struct stamp old = base->row.stamp;
    if (base->version || old.hlc >= hlc)
        return;
    /* A tombstone would forget which additions were deleted, and a concurrent addition would bring them back. */
    if (base->row.kind == ROW_COUNTER)
        return;
    row_release(&base->row);
    base->row = (struct row){.kind = ROW_REGISTER,
                             .flags = ROW_TOMBSTONE | ROW_UPDATED,
                             .stamp = {hlc, absence_id(hlc, absence_id(old.hlc, old.origin))}};
    base->rewrites = true;
}

void modify_renew_tombstone(struct modify_base *base)
{
    MUTANT(order_delete_leaves_nothing, return);
    renew_tombstone_at(base, base->ballot.hlc - 1);
}

/* The fence of the page collector only has to exceed the stored version and the abandoned guards. A higher version could erase an
 * unordered put that has not arrived yet (docs/internals/collections.md#the-fence). */
static uint64_t least_fence_hlc(const struct modify_base *base, const struct update *u)
{
    MUTANT(page_fence_keeps_version, return max_u64(base->row.stamp.hlc, u->fence_hlc));
    return max_u64(base->row.stamp.hlc + 1, u->fence_hlc);
}

static void fence_dead_row(struct modify_base *base, const struct update *u)
{
    MUTANT(page_fence_buries_now, modify_renew_tombstone(base); return);
    /* A tombstone above the guards is a fence already, so a repeated request changes nothing. */
    if (!(base->row.flags & ROW_TOMBSTONE) || base->row.stamp.hlc < u->fence_hlc)
        renew_tombstone_at(base, min_u64(least_fence_hlc(base, u), base->ballot.hlc - 1));
}

/* Returns false if the request is to be an ordinary write, whose version is the ballot. No version may exceed its ballot, because
 * the next write would then lower the version. */
static bool fence_live_row(struct modify_base *base, const struct update *u)
{
    uint64_t hlc = least_fence_hlc(base, u);
    bool is_fence = u->fence_hlc && u->what == UPDATE_EXPIRE && u->condition == UPDATE_IF_STAMP &&
                    u->ttl_ms == UPDATE_TTL_KEEP;
    bool is_below_ballot = hlc < base->ballot.hlc;
    MUTANT(page_fence_rewrites_now, return false);
    MUTANT(page_fence_passes_ballot, is_below_ballot = true);
    if (!is_fence || !is_below_ballot)
        return false;
    /* A plain read may have shown an undecided fence with the same clock value and another value. */
    base->row.stamp = (struct stamp){hlc, hash64_mix(base->ballot.hlc + hash64_mix(base->ballot.origin))};
    MUTANT(page_fence_shares_version, base->row.stamp.origin = 0);
    base->row.flags |= ROW_UPDATED;
    base->rewrites = true;
    return true;
}

/* A client that has created and removed the key in one step asks for a new version with UPDATE_IF_ABSENT, without `before`. */
static void remove_absent(struct modify_base *base, const struct update *u)
{
    if (u->condition == UPDATE_IF_ABSENT && !u->before)
        base->version++;
    else if (u->condition == UPDATE_IF_ABSENT && u->fence_hlc)
        fence_dead_row(base, u);
    else
        modify_renew_tombstone(base);
}

/* As in a get, a reader of the state also receives a tombstone or an expired row. */
static struct row current_answer(const struct modify_base *base, const struct modify *c)
{
    if (!base->there && !reads_state(c))
        return row_absent();
    if (!base->there && base->version)
        return (struct row){.kind = ROW_REGISTER, .flags = ROW_TOMBSTONE};
    return row_ref(&base->row);
}

void modify_apply(struct modify *c, struct modify_base *base)
{
    if (c->update.what == UPDATE_PUT) {
        confirm_put(c, base);
        return;
    }
    if (update_is_lock_verb(c->update.what)) {
        apply_lock_verb(c, base);
        return;
    }
    c->found_dead = is_dead(base);
    c->guarded = true;
    struct row before = base->there ? row_ref(&base->row) : row_absent();
    uint32_t version = base->version;
    shelve_answer(c);
    if (is_wrong_type(base, c))
        c->status = KV_E_WRONG_TYPE;
    else if (c->update.before && modify_is_unreadable(c, &before))
        c->status = KV_E_TOO_LARGE;
    else
        c->status = modify_condition_holds(base, &c->update) ? change(base, c) : KV_E_CONDITION;
    if (c->status == KV_OK && c->update.what != UPDATE_READ && !fence_live_row(base, &c->update)) {
        base->there = c->update.what != UPDATE_REMOVE;
        base->version++;
    }
    if (c->status == KV_E_NOT_FOUND && c->update.what == UPDATE_REMOVE)
        remove_absent(base, &c->update);
    if (c->update.before) {
        c->answer = before;
        c->version = version;
        flatten_answer(c);
        return;
    }
    row_release(&before);
    c->found_dead = is_dead(base);
    c->answer = current_answer(base, c);
    if (c->status == KV_OK && c->update.what == UPDATE_SET)
        drop_payload(&c->answer);
    c->version = base->version;
    flatten_answer(c);
}

/* A value that its own batch replaces gets a version just below the row's, because a session expects the key to have at least the
 * version that it has seen. */
static struct stamp answer_stamp(const struct modify *c, struct stamp stamp, uint32_t last)
{
    MUTANT(version_shared_in_batch, return stamp);
    return (struct stamp){stamp.hlc, stamp.origin - (c->version <= last ? last - c->version : 1)};
}

/* A value from before the batch has a version already, even if the batch replaces or buries it. An answer that the
 * replicas have recalled has a version too. */
static struct stamp answer_version(const struct modify *c, struct stamp stamp, uint32_t last)
{
    bool is_older = c->version == 0 && (last > 0 || c->guarded);
    bool has_version = c->version == RECALLED ? !stamp_is_zero(c->answer.stamp) : is_older;
    return has_version ? c->answer.stamp : answer_stamp(c, stamp, last);
}

struct deed modify_deed(const struct modify *c, struct stamp id, struct stamp stamp, uint32_t last)
{
    struct bytes value = blob_bytes(c->answer.payload);
    struct deed d = {.id = id, .fate = DEED_DONE, .status = c->status, .expires_hlc = c->answer.expires_hlc};
    d.flags = (uint8_t)((c->answer.kind ? DEED_VALUE : 0) | (c->version == last ? DEED_LAST : 0));
    if (c->answer.kind)
        d.version = answer_version(c, stamp, last);
    MUTANT(version_lost_in_recall, d.version = (struct stamp){0});
    if (is_large(&c->answer)) {
        d.flags |= DEED_LARGE;
        d.len = sizeof(uint64_t);
        be64_put(d.value, hash_of(&c->answer));
    } else if (value.len) {
        memcpy(d.value, value.data, d.len = (uint8_t)value.len);
    }
    return d;
}

/* A fence or a renewed tombstone counts as no change, so the deeds of its round may still have DEED_LAST. */
static bool is_answered_by_row(const struct deed *deed, const struct row *newest)
{
    if (!(deed->flags & DEED_LAST) || row_is_overlaid(newest))
        return false;
    return !row_is_guarded(newest) || stamp_is_zero(deed->version) ||
           stamp_cmp(deed->version, row_visible_stamp(newest)) == 0;
}

bool modify_recall(struct modify *c, const struct deed *deed, const struct row *newest)
{
    shelve_answer(c);
    c->status = deed->status;
    c->found_dead = false;
    if (!(deed->flags & DEED_VALUE))
        return true;
    if (is_answered_by_row(deed, newest)) {
        c->version = 0;
        c->guarded = row_is_guarded(newest);
        c->answer = row_ref(newest);
        if (row_unwrap(&c->answer) != KV_OK)
            return false;
        if (c->status == KV_OK && (c->update.what == UPDATE_SET || c->update.what == UPDATE_PUT))
            drop_payload(&c->answer);
        flatten_answer(c);
        return true;
    }
    c->version = RECALLED;
    if (deed->flags & DEED_LARGE)
        return unshelve_answer(c, deed);
    c->answer = (struct row){.kind = ROW_REGISTER,
                             .raw_size = deed->len,
                             .stamp = deed->version,
                             .expires_hlc = deed->expires_hlc};
    if (deed->len)
        c->answer.payload = blob_copy(bytes_of(deed->value, deed->len));
    return !deed->len || c->answer.payload;
}

/* Gives the visible row the form and the version that it has inside a wrapped row. */
static void prepare_for_wrapping(struct modify_base *base)
{
    if (base->version) {
        base->row.stamp = base->ballot;
        base->row.flags |= ROW_UPDATED;
    }
}

struct row modify_end(struct modify_base *base)
{
    if (base->version && !base->there) {
        row_release(&base->row);
        base->row = (struct row){.kind = ROW_REGISTER, .flags = ROW_TOMBSTONE};
    }
    bool locked = base->lock.state != LOCK_NONE;
    struct row row;
    if (base->rewrites && (locked || !base->version)) {
        prepare_for_wrapping(base);
        base->status = row_wrap(&base->row, locked ? &base->lock : NULL, &row);
    } else {
        row = row_ref(!base->version && row_is_wrapped(&base->wrapped) ? &base->wrapped : &base->row);
    }
    row_release(&base->row);
    row_release(&base->wrapped);
    return row;
}

struct stamp modify_dead_stamp(const struct modify *c, struct stamp stamp, uint32_t last)
{
    return c->found_dead ? answer_stamp(c, stamp, last) : (struct stamp){0, 0};
}

struct row modify_answer(struct modify *c, struct stamp stamp, uint32_t last)
{
    struct row row = c->answer;
    row.stamp = c->update.what == UPDATE_ABORT ? c->lock.id : answer_version(c, stamp, last);
    c->answer = row_absent();
    return row.kind ? row : row_absent();
}
