/* See follow.h. Nothing is looked up when a plain row is told: what was written is told, and whether the store had a
 * newer row already is for the follower to know. */
#include "server/node/internal.h"

#include <stdlib.h>

#include "model/causal/flatten.h"
#include "model/pack.h"

static bool has_bit(const struct buf *bits, uint32_t at)
{
    return at / 8 < bits->len && bits->data[at / 8] & 1u << at % 8;
}

static bool wants(const struct node *n, const struct feed *f, uint64_t token, struct bytes key)
{
    return has_bit(&f->partitions, ring_partition(n->ring, token)) &&
           key_matches(key, buf_bytes(&f->prefix), KEYS_OF_USERS);
}

/* ---- feeds ---- */

static struct feed *feed_find(struct node *n, uint64_t conn, uint32_t follower)
{
    for (uint32_t i = 0; i < n->follow.count; i++) {
        struct feed *f = &n->follow.feeds[i];
        if (f->conn == conn && f->follower == follower)
            return f;
    }
    return NULL;
}

static struct feed *feed_waiting(struct node *n, uint64_t op)
{
    for (uint32_t i = 0; i < n->follow.count; i++)
        if (n->follow.feeds[i].op == op)
            return &n->follow.feeds[i];
    return NULL;
}

static void feed_free(struct feed *f)
{
    buf_deinit(&f->prefix);
    buf_deinit(&f->partitions);
    buf_deinit(&f->lists);
}

static void feed_drop(struct node *n, struct feed *f)
{
    feed_free(f);
    *f = n->follow.feeds[--n->follow.count];
}

static struct feed *feed_add(struct node *n, uint64_t conn, uint32_t follower)
{
    struct follow *all = &n->follow;
    if (all->count == FEEDS_MAX)
        return NULL;
    if (all->count == all->cap) {
        uint32_t cap = all->cap ? 2 * all->cap : 4;
        struct feed *feeds = realloc(all->feeds, cap * sizeof *feeds);
        if (!feeds)
            return NULL;
        all->feeds = feeds;
        all->cap = cap;
    }
    struct feed *f = &all->feeds[all->count++];
    *f = (struct feed){.conn = conn, .follower = follower};
    return f;
}

/* ---- saying ---- */

static struct msg_followed *say(struct node *n, const struct feed *f, enum follow_step step)
{
    struct message *m = outbox_send(n->out, to_conn(f->conn), MSG_FOLLOWED, f->id);
    m->followed.step = (uint8_t)step;
    m->followed.follower = f->follower;
    m->followed.told = f->told;
    return &m->followed;
}

/* A watcher learns from this view whether it reaches both sides of a network partition, and whether members that its ring
 * omits may hold rows. */
static void say_view(struct node *n, const struct feed *f, enum follow_step step)
{
    const struct ring_value *v = &n->ring->value;
    struct msg_followed *view = say(n, f, step);
    uint8_t down[MEMBERS_MAX * FOLLOW_MEMBER_BYTES];
    size_t len = 0;
    for (uint32_t i = 0; i < v->member_count; i++) {
        const struct member *m = &v->members[i];
        bool up = m->id == n->self || membership_alive(n, m->id);
        bool evicted = m->aside_ms && !ring_value_expelled(m);
        view->evicted += evicted;
        view->evicted_up += evicted && up;
        if (!up) {
            be32_put(down + len, m->id);
            len += FOLLOW_MEMBER_BYTES;
        }
    }
    if (len)
        view->down = arena_copy(&n->out->arena, bytes_of(down, len));
    view->misses = catchup_behind_for(n, f->local_quorum);
}

static void say_over(struct node *n, uint64_t conn, const struct message *m, int status)
{
    struct message *answer = outbox_send(n->out, to_conn(conn), MSG_FOLLOWED, m->id);
    answer->followed.status = status;
    answer->followed.follower = m->follow.follower;
}

/* It begins anew, and is listed what it misses now. */
static void fell_behind(struct node *n, struct feed *f)
{
    say(n, f, FOLLOW_CHANGES)->status = KV_E_AGAIN;
    n->follow.behind++;
    feed_drop(n, f);
}

/* ---- what followers ask ---- */

static int begin(struct node *n, uint64_t conn, const struct message *m)
{
    const struct msg_follow *q = &m->follow;
    if (!node_serving(n) || n->stopping || !hlc_settled(n))
        return KV_E_UNAVAILABLE;
    if (n->topology == TOPOLOGY_CENTRAL)
        return KV_E_NOT_COORDINATOR;
    size_t bytes = (n->ring->value.partitions + 7) / 8;
    if (q->partitions.len > bytes || q->lists.len > bytes)
        return KV_E_INVALID;
    struct feed *f = feed_find(n, conn, q->follower);
    f = f ? f : feed_add(n, conn, q->follower);
    if (!f && log_may(n, &n->follow.refused))
        outbox_log(n->out, LOG_WARN,
                   "event=watch_refused watchers=%u text=\"this node has reached its limit of watchers; "
                   "clients that "
                   "watch through a gateway share watches\"",
                   n->follow.count);
    if (!f)
        return KV_E_OVERLOADED;
    if (buf_set(&f->prefix, q->prefix) || buf_set(&f->partitions, q->partitions) ||
        buf_set(&f->lists, q->lists)) {
        feed_drop(n, f);
        return KV_E_NO_MEMORY;
    }
    f->id = m->id;
    f->local_quorum = m->follow.local_quorum;
    f->op = id_make(ID_FOLLOW, ++n->follow.serial);
    /* Nobody wants to know: but the answer comes behind all writes that were asked for before. */
    static const struct bytes any_key = {(const uint8_t *)"-", 1};
    struct effect *e = outbox_add(n->out, EF_STORE_HAS);
    e->op = f->op;
    e->has.count = 1;
    e->has.keys = &any_key;
    return KV_OK;
}

/* The first place behind `after` where rows are to be listed. False: there is none. */
static bool next_listed(const struct node *n, const struct feed *f, struct cursor *after)
{
    uint32_t all = n->ring->value.partitions, first = ring_partition(n->ring, after->token), p = first;
    while (p < all && !has_bit(&f->lists, p))
        p++;
    if (p > first)
        *after = (struct cursor){.token = partition_first_token(p, all)};
    return p < all;
}

static void list(struct node *n, struct feed *f, struct cursor after)
{
    if (!next_listed(n, f, &after)) {
        f->op = 0;
        say(n, f, FOLLOW_LIST)->done = true;
        return;
    }
    f->op = id_make(ID_FOLLOW, ++n->follow.serial);
    f->told_at_list = f->told;
    struct effect *e = outbox_add(n->out, EF_STORE_ROWS);
    e->op = f->op;
    e->rows.listing = true;
    e->rows.after = after;
    e->rows.prefix = buf_bytes(&f->prefix);
    e->rows.keys = KEYS_OF_USERS;
}

void follow_message(struct node *n, uint64_t conn, const struct message *m)
{
    const struct msg_follow *q = &m->follow;
    if (q->step == FOLLOW_BEGIN) {
        int rc = begin(n, conn, m);
        if (rc != KV_OK)
            say_over(n, conn, m, rc);
        return;
    }
    struct feed *f = feed_find(n, conn, q->follower);
    if (!f) {
        if (q->step != FOLLOW_END)
            say_over(n, conn, m, KV_E_AGAIN);
    } else if (q->step == FOLLOW_END) {
        feed_drop(n, f);
    } else if (f->stale) {
        fell_behind(n, f);
    } else if (q->step == FOLLOW_LIST) {
        if (m->id == f->id && !f->op)
            list(n, f, q->after);
    } else if (q->step == FOLLOW_TAKEN) {
        if (q->taken <= f->told && q->taken > f->taken)
            f->taken = q->taken;
        say_view(n, f, FOLLOW_TAKEN);
    }
}

void follow_closed(struct node *n, uint64_t conn)
{
    for (uint32_t i = n->follow.count; i-- > 0;)
        if (n->follow.feeds[i].conn == conn)
            feed_drop(n, &n->follow.feeds[i]);
}

/* ---- a page of what there is ---- */

int follow_flatten(struct row *row)
{
    int status = row_flatten(row);
    /* A pack cannot hold an absent row. A tombstone that is older than every write has the same meaning. */
    if (status == KV_OK && row_is_absent(row))
        *row = (struct row){.kind = ROW_REGISTER, .flags = ROW_TOMBSTONE, .stamp = {.hlc = 1}};
    row->flags &= (uint8_t)~ROW_ROUND_FLAGS;
    return status;
}

struct stamp follow_ballot(const struct row *row)
{
    return row_is_wrapped(row) ? row_ballot(row_view_of(row)) : (struct stamp){0};
}

static void put_ballot(uint8_t *ballots, uint32_t index, struct stamp ballot)
{
    be64_put(ballots + (size_t)index * FOLLOW_BALLOT_BYTES, ballot.hlc);
    be64_put(ballots + (size_t)index * FOLLOW_BALLOT_BYTES + 8, ballot.origin);
}

/* If changes were notified while the page was read, one may have been a plain operand of a key that was not known to be
 * mergeable yet. Such a key is read again. */
static int flatten_listed(struct node *n, const struct feed *f, struct page_entry *entry)
{
    struct follow_merged *merged = &n->follow.merged;
    int status = KV_OK;
    if (!row_merges_payload(&entry->row))
        return follow_flatten(&entry->row);
    if (f->told != f->told_at_list && !follow_merged_has(merged, entry->key))
        status = follow_merged_reread(n, entry->key, entry->row.stamp);
    if (status == KV_OK)
        status = follow_merged_note(merged, entry->key);
    return status == KV_OK ? follow_flatten(&entry->row) : status;
}

static void say_page(struct node *n, struct feed *f, const struct event *in)
{
    struct page_entry *kept = arena_alloc(&n->out->arena, (in->page.count + 1) * sizeof *kept);
    uint8_t *ballots = arena_alloc(&n->out->arena, ((size_t)in->page.count + 1) * FOLLOW_BALLOT_BYTES);
    uint8_t *kinds = arena_alloc(&n->out->arena, (size_t)in->page.count + 1);
    bool unwrapped = false, flattened = false;
    uint32_t count = 0;
    int status = kept && ballots && kinds ? KV_OK : KV_E_NO_MEMORY;
    for (uint32_t i = 0; status == KV_OK && i < in->page.count; i++) {
        const struct page_entry *entry = &in->page.entries[i];
        if (!has_bit(&f->lists, ring_partition(n->ring, key_token(entry->key))))
            continue;
        unwrapped |= row_is_wrapped(&entry->row);
        put_ballot(ballots, count, follow_ballot(&entry->row));
        kept[count] = (struct page_entry){.key = entry->key, .row = row_ref(&entry->row)};
        status = flatten_listed(n, f, &kept[count]);
        kinds[count] = kept[count].row.flattened_from;
        flattened |= kinds[count++] != 0;
    }
    uint32_t fit = status == KV_OK ? pack_fit(kept, count, ROWS_PAGE_MAX_BYTES) : 0;
    struct blob *pack = fit ? pack_rows(kept, fit) : NULL;
    for (uint32_t i = 0; i < count; i++)
        row_release(&kept[i].row);
    struct msg_followed *page = say(n, f, FOLLOW_LIST);
    if (status != KV_OK || (fit && !pack)) {
        page->status = status != KV_OK ? status : KV_E_NO_MEMORY;
        return;
    }
    page->pack = pack;
    page->ballots = bytes_of(ballots, unwrapped ? (size_t)fit * FOLLOW_BALLOT_BYTES : 0);
    page->kinds = bytes_of(kinds, flattened ? fit : 0);
    page->done = in->page.done && fit == count;
    page->next = in->page.next;
    if (fit < count)
        page->next = (struct cursor){key_token(kept[fit - 1].key), kept[fit - 1].key};
}

void follow_stored(struct node *n, const struct event *in)
{
    struct feed *f = feed_waiting(n, in->type == EV_STORE_HAS ? in->has.op : in->page.op);
    if (!f)
        return; /* it has begun anew, or is gone */
    f->op = 0;
    if (in->type == EV_STORE_HAS) {
        say_view(n, f, FOLLOW_BEGIN);
    } else if (in->page.status == KV_OK) {
        say_page(n, f, in);
    } else {
        say(n, f, FOLLOW_LIST)->status = in->page.status;
        feed_drop(n, f);
    }
}

/* ---- writes ---- */

bool follow_wanted(const struct node *n, struct bytes key)
{
    uint64_t token = key_token(key);
    for (uint32_t i = 0; i < n->follow.count; i++)
        if (wants(n, &n->follow.feeds[i], token, key))
            return true;
    return false;
}

/* What cannot be remembered must be compared. */
void follow_relist(struct node *n)
{
    for (uint32_t i = 0; i < n->follow.count; i++)
        n->follow.feeds[i].stale = true;
    while (n->follow.count && outbox_room(n->out) > OUT_MAX / 4)
        fell_behind(n, &n->follow.feeds[n->follow.count - 1]);
}

static void remember(struct node *n, uint64_t op, struct blob *pack)
{
    struct follow *all = &n->follow;
    if (all->first == all->end)
        all->first = all->end = 0;
    if (all->end == all->room && all->first > all->room / 2) {
        memmove(all->writes, all->writes + all->first, (all->end - all->first) * sizeof *all->writes);
        all->end -= all->first;
        all->first = 0;
    }
    if (pack && all->end == all->room) {
        uint32_t room = all->room ? 2 * all->room : 64;
        struct told_write *writes = realloc(all->writes, room * sizeof *writes);
        all->writes = writes ? writes : all->writes;
        all->room = writes ? room : all->room;
    }
    if (!pack || all->end == all->room) {
        blob_unref(pack);
        follow_relist(n);
        return;
    }
    all->writes[all->end++] = (struct told_write){op, pack};
}

void follow_write(struct node *n, uint64_t op, struct bytes key, const struct row *row)
{
    if (!n->follow.count || !follow_wanted(n, key))
        return;
    struct page_entry entry = {.key = key, .row = *row};
    if (!row_is_wrapped(row))
        entry.row.flags &= (uint8_t)~ROW_ROUND_FLAGS;
    remember(n, op, pack_rows(&entry, 1));
}

void follow_pack(struct node *n, uint64_t op, struct blob *pack)
{
    struct bytes rest = blob_bytes(pack);
    struct packed_row p;
    while (n->follow.count && rest.len && pack_take(&rest, &p) == KV_OK) {
        if (!follow_wanted(n, p.key))
            continue;
        remember(n, op, blob_ref(pack));
        return;
    }
}

/* The rows of a pack that this follower may see, which may be all. NULL: none, or no memory. */
static struct blob *share(const struct node *n, const struct feed *f, struct blob *pack, bool *lost)
{
    struct bytes all = blob_bytes(pack), rest = all;
    struct packed_row p;
    struct buf some = {0};
    while (rest.len) {
        const uint8_t *from = rest.data;
        if (pack_take(&rest, &p) != KV_OK)
            break;
        if (wants(n, f, key_token(p.key), p.key))
            *lost = buf_append(&some, bytes_of(from, (size_t)(rest.data - from))) != KV_OK || *lost;
    }
    struct blob *shared = some.len == all.len ? blob_ref(pack) : blob_copy(buf_bytes(&some));
    *lost = *lost || (some.len && !shared);
    buf_deinit(&some);
    return shared;
}

/* One row is the usual case: all who want it share the pack. */
static struct blob *share_row(const struct node *n, const struct feed *f, struct blob *pack,
                              const struct packed_row *row, uint64_t token)
{
    return wants(n, f, token, row->key) ? blob_ref(pack) : NULL;
}

void follow_notify(struct node *n, struct blob *pack, bool merged, struct stamp ballot, uint8_t kind)
{
    static const uint8_t KINDS[] = {0, ROW_REGISTER, ROW_CAUSAL, ROW_COUNTER, ROW_SET};
    KV_ASSERT(kind < sizeof KINDS);
    struct bytes rest = blob_bytes(pack);
    struct packed_row first;
    if (pack_take(&rest, &first) != KV_OK)
        return;
    uint8_t encoded[FOLLOW_BALLOT_BYTES];
    put_ballot(encoded, 0, ballot);
    struct bytes ballots = {0};
    if (!stamp_is_zero(ballot))
        ballots = arena_copy(&n->out->arena, bytes_of(encoded, sizeof encoded));
    uint64_t token = key_token(first.key);
    for (uint32_t i = n->follow.count; i-- > 0;) {
        struct feed *f = &n->follow.feeds[i];
        bool lost = !stamp_is_zero(ballot) && !ballots.len;
        struct blob *rows = rest.len ? share(n, f, pack, &lost) : share_row(n, f, pack, &first, token);
        size_t bytes = blob_bytes(rows).len + FOLLOW_CHANGE_BYTES;
        bool full = f->told > f->taken && f->told - f->taken + bytes > FOLLOW_WINDOW_BYTES;
        if (lost || (rows && (full || f->stale || outbox_room(n->out) < OUT_MAX / 2))) {
            blob_unref(rows);
            fell_behind(n, f);
        } else if (rows) {
            f->told += bytes;
            n->follow.changes++;
            struct msg_followed *change = say(n, f, FOLLOW_CHANGES);
            change->pack = rows;
            change->merged = merged;
            change->ballots = ballots;
            change->kinds = bytes_of(&KINDS[kind], kind != 0);
        }
    }
}

/* The store answers in the order of the writes, but for what was refused. */
static struct blob *recall(struct follow *all, uint64_t op)
{
    struct blob *pack = NULL;
    for (uint32_t i = all->first; i < all->end && !pack; i++) {
        if (all->writes[i].op != op || !all->writes[i].pack)
            continue;
        pack = all->writes[i].pack;
        all->writes[i].pack = NULL;
    }
    while (all->first < all->end && !all->writes[all->first].pack)
        all->first++;
    return pack;
}

void follow_written(struct node *n, const struct event *in)
{
    struct follow *all = &n->follow;
    struct blob *pack = all->first < all->end ? recall(all, in->written.op) : NULL;
    all->unsure = all->unsure || in->written.unsure;
    if (pack && in->written.status == KV_OK)
        follow_merged_written(n, pack);
    blob_unref(pack);
    if (all->unsure && in->written.status == KV_OK && !n->replica.full) {
        all->unsure = false;
        follow_relist(n);
    }
}

void follow_check(const struct node *n)
{
    const struct follow *all = &n->follow;
    KV_ASSERT(all->first <= all->end && all->end <= all->room && all->count <= FEEDS_MAX);
    for (uint32_t i = 0; i < all->count; i++)
        KV_ASSERT(all->feeds[i].taken <= all->feeds[i].told);
}

void follow_deinit(struct node *n)
{
    struct follow *all = &n->follow;
    while (all->count)
        feed_drop(n, &all->feeds[0]);
    for (uint32_t i = all->first; i < all->end; i++)
        blob_unref(all->writes[i].pack);
    follow_merged_deinit(&all->merged);
    free(all->feeds);
    free(all->writes);
}
