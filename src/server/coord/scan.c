/* Scans: see scan.h. Nothing is kept between pages; the cursor in the client's hand is the whole state. */
#include "server/coord/scan.h"

#include "base/assert.h"
#include "base/buf.h"
#include "base/heap.h"
#include "base/list.h"
#include "base/map.h"
#include "base/mutant.h"
#include "base/number.h"
#include "server/coord/scan_order.h"
#include "ring/quorum.h"
#include "kv_error.h"
#include "model/causal/flatten.h"
#include "model/id.h"

#include <stdlib.h>

#define SLOT_BITS 6u
_Static_assert(1u << SLOT_BITS == SCANS_MAX, "a scan's index fits its bits");

#define CURSOR_PRECISION 64u

/* A place in token order; the last one is behind everything. */
struct place {
    uint64_t token;
    struct bytes key;
    bool end;
};

enum asked_state {
    ASKED_SENT,
    ASKED_HELD, /* it has another ring: asked again in a while */
    ASKED_ANSWERED,
    ASKED_FAILED,
};

struct asked {
    uint32_t member;
    uint8_t state; /* enum asked_state */
    bool behind;
};

struct scan {
    struct heap_node timer; /* in the heap while in progress */
    uint64_t generation;    /* tells answers to a former scan of this slot apart */
    struct endpoint client;
    uint64_t client_id;
    uint64_t began_us, deadline_us;
    uint64_t
        began_hlc; /* Expiry is judged at this time, because a key may be renewed after a member has listed it. */
    uint64_t retry_us; /* when those that are held are asked again; UINT64_MAX: there are none */
    uint32_t limit;    /* rows to return */
    bool strict_complete, local_quorum, locked_keys, pages, orphans;
    uint32_t scope; /* Of the members that were asked. */
    bool outdated;  /* the ring has changed: the page is begun anew with the next tick */
    struct buf after_key, prefix;
    uint64_t after_token, until_token;
    struct asked *asked;
    uint32_t asked_count, waiting;
    struct scan_rows rows;
    struct buf front_key; /* the frontier: what all answers cover, up to and with it */
    uint64_t front_token;
    bool front_end;
    struct scan_order order; /* In byte order, the tokens and the frontier above cover the whole ring. */
};

struct scans {
    uint32_t self;
    const struct ring *ring; /* NULL: none yet */
    struct map reachable;    /* member -> anything */
    struct heap timers;
    struct scan slots[SCANS_MAX];
};

static bool in_progress(const struct scan *s)
{
    return heap_contains(&s->timer);
}

static bool is_ordered(const struct scan *s)
{
    return s->order.kind == ORDER_OF_KEYS;
}

static int place_cmp(struct place a, struct place b)
{
    if (a.end || b.end)
        return (int)a.end - (int)b.end;
    if (a.token != b.token)
        return a.token < b.token ? -1 : 1;
    return bytes_cmp(a.key, b.key);
}

static struct place after_of(const struct scan *s)
{
    return (struct place){s->after_token, buf_bytes(&s->after_key), false};
}

static struct place front_of(const struct scan *s)
{
    return (struct place){s->front_token, buf_bytes(&s->front_key), s->front_end};
}

static struct place place_of(const struct scan *s, size_t index)
{
    return (struct place){s->rows.at[index].token, scan_rows_key(&s->rows, index), false};
}

static uint64_t serial_of(const struct scans *all, const struct scan *s)
{
    return s->generation << SLOT_BITS | (uint64_t)(s - all->slots);
}

/* ---- create and destroy */

int scans_create(uint32_t self, struct scans **out)
{
    struct scans *s = calloc(1, sizeof *s);
    if (!s)
        return KV_E_NO_MEMORY;
    s->self = self;
    map_init(&s->reachable);
    heap_init(&s->timers);
    if (heap_reserve(&s->timers, SCANS_MAX)) {
        free(s);
        return KV_E_NO_MEMORY;
    }
    *out = s;
    return KV_OK;
}

static void scan_clear(struct scan *s)
{
    buf_deinit(&s->after_key);
    buf_deinit(&s->prefix);
    buf_deinit(&s->front_key);
    free(s->asked);
    scan_order_deinit(&s->order);
    scan_rows_deinit(&s->rows);
    *s = (struct scan){.generation = s->generation + 1};
}

void scans_destroy(struct scans *s)
{
    if (!s)
        return;
    for (uint32_t i = 0; i < SCANS_MAX; i++)
        scan_clear(&s->slots[i]);
    map_deinit(&s->reachable);
    heap_deinit(&s->timers);
    free(s);
}

static bool reachable(const struct scans *s, uint32_t member)
{
    return member == s->self || map_get(&s->reachable, member) != NULL;
}

static void wake(struct scans *all, struct scan *s, uint64_t at_us)
{
    int rc = heap_set(&all->timers, &s->timer, at_us);
    KV_ASSERT(rc == KV_OK);
}

/* Nothing is found yet, and no member asked; answers to what was asked before are no longer meant. Only the
 * first time there may be no memory for it. */
static int page_begin(struct scan *s)
{
    s->generation++;
    s->asked_count = s->waiting = 0;
    scan_rows_deinit(&s->rows);
    s->retry_us = UINT64_MAX;
    s->front_token = s->after_token;
    s->front_end = true;
    buf_clear(&s->order.frontier);
    return buf_set(&s->front_key, buf_bytes(&s->after_key));
}

void scans_ring_set(struct scans *s, struct now now, const struct ring *ring)
{
    s->ring = ring;
    for (uint32_t i = 0; i < SCANS_MAX; i++) {
        if (!in_progress(&s->slots[i]))
            continue;
        int rc = page_begin(&s->slots[i]);
        KV_ASSERT(rc == KV_OK);
        s->slots[i].outdated = true;
        wake(s, &s->slots[i], now.mono_us);
    }
}

/* ---- asking */

/* So many rows of each member that all together find about SCAN_PAGE_MAX keys: a key has `homes` rows. */
static uint32_t rows_of_each(const struct ring *ring, const struct scan *s)
{
    uint32_t members = s->scope == SCOPE_GLOBAL ? ring->value.member_count : s->asked_count;
    uint32_t rows = SCAN_PAGE_MAX * scope_homes(ring, s->scope) / members;
    rows = rows > SCAN_READ_MIN ? rows : SCAN_READ_MIN;
    /* One more than the limit shows whether the range ends with this page. */
    return is_ordered(s) ? min_u32(rows, s->limit + 1) : rows;
}

static void set_cursor(struct arena *arena, struct cursor *out, uint64_t token, struct bytes key)
{
    out->token = token;
    out->key = arena_copy(arena, key);
}

/* Asks those that are to be asked. */
static void ask(struct scans *all, struct scan *s, struct outbox *out)
{
    uint64_t serial = serial_of(all, s);
    struct cursor after;
    struct bytes prefix = arena_copy(&out->arena, buf_bytes(&s->prefix));
    set_cursor(&out->arena, &after, s->after_token, buf_bytes(&s->after_key));
    struct key_range range = s->order.asked.range;
    bool is_copied = key_range_copy(&range, &out->arena) && prefix.len == s->prefix.len;
    s->retry_us = UINT64_MAX;
    if (is_ordered(s) &&
        !is_copied) /* Other bounds would select other rows, so the page times out instead. */
        return;
    for (uint32_t i = 0; i < s->asked_count; i++) {
        if (s->asked[i].state != ASKED_HELD)
            continue;
        s->asked[i].state = ASKED_SENT;
        struct message *m =
            outbox_send(out, to_peer(s->asked[i].member), MSG_RANGE, id_make(ID_SCAN, serial));
        m->range.after = after;
        m->range.prefix = prefix;
        m->range.limit = rows_of_each(all->ring, s);
        m->range.local_quorum = s->scope != SCOPE_GLOBAL;
        m->range.pages = s->pages;
        m->range.orphans = s->orphans;
        m->range.until_token = s->until_token;
        m->range.ordered = is_ordered(s);
        m->range.range = range;
        m->range.live_hlc = is_ordered(s) ? s->began_hlc : 0;
    }
}

/* All members that can be reached, and are not given up by the ring. */
static int ask_everybody(struct scans *all, struct scan *s, struct outbox *out)
{
    const struct ring_value *v = &all->ring->value;
    struct asked *asked = realloc(s->asked, v->member_count * sizeof *asked);
    s->outdated = false;
    if (!asked)
        return KV_E_OVERLOADED;
    s->asked = asked;
    s->scope = s->local_quorum ? scope_local(all->ring, all->self) : SCOPE_GLOBAL;
    for (uint32_t i = 0; i < v->member_count; i++) {
        if (!v->members[i].dead && scope_includes(all->ring, s->scope, i) && reachable(all, v->members[i].id))
            asked[s->asked_count++] = (struct asked){v->members[i].id, ASKED_HELD, false};
    }
    s->waiting = s->asked_count;
    ask(all, s, out);
    return KV_OK;
}

/* ---- the page */

/* Whether enough homes of every partition between the cursor and the frontier answered: of slots that move,
 * those that are read. Half of an even number may be enough, but only if they have caught up. */
static bool complete(const struct scans *all, const struct scan *s)
{
    const struct ring *ring = all->ring;
    const struct ring_value *v = &ring->value;
    bool answered[MEMBERS_MAX] = {false}, caught_up[MEMBERS_MAX] = {false};
    uint32_t a = 0, answers = 0;
    for (uint32_t i = 0; i < v->member_count; i++) { /* both in order of id */
        while (a < s->asked_count && s->asked[a].member < v->members[i].id)
            a++;
        answered[i] = a < s->asked_count && s->asked[a].member == v->members[i].id &&
                      s->asked[a].state == ASKED_ANSWERED;
        caught_up[i] = answered[i] && !s->asked[a].behind;
        answers += answered[i];
    }
    /* A page of a range covers every partition, and looking at each would cost more than the page. */
    if (is_ordered(s) && s->scope == SCOPE_GLOBAL && answers == v->member_count)
        return true;
    uint32_t last = ring_partition(ring, s->front_end ? s->until_token - 1 : s->front_token);
    struct quorum read =
        quorum_of_ring(ring, (struct quorum_level){.access = QUORUM_READ, .scope = s->scope});
    bool won = true, proven = true;
    MUTANT(scan_one_home, read.needed = 1);
    MUTANT(range_checks_one_partition, last = is_ordered(s) ? 0 : last);
    for (uint32_t p = ring_partition(ring, s->after_token); p <= last; p++) {
        won = won && quorum_is_won_by(&read, quorum_positions(ring, p, s->scope, answered));
        proven = proven && quorum_proves_absence(&read, quorum_positions(ring, p, s->scope, caught_up));
    }
    return won || proven;
}

/* The frontier is the last key that a member looked at, which may lie outside the prefix. Neither that key nor its token
 * may reach a client that is limited to the prefix. So the cursor names no key, and its token is rounded down to a few
 * bits. The next page then looks again at no more than 1/64 of the rows that follow the last entry. */
static void conceal_cursor(const struct scan *s, struct msg_scan_page *page)
{
    if (bytes_starts_with(page->next.key, buf_bytes(&s->prefix)))
        return;
    uint64_t last = page->count ? key_token(page->entries[page->count - 1].key) : s->after_token;
    if (page->done) {
        page->next = (struct cursor){.token = UINT64_MAX};
    } else if (page->next.token > last) {
        uint64_t slack = (page->next.token - last) / CURSOR_PRECISION, step = 1;
        while (step * 2 <= slack)
            step *= 2;
        page->next = (struct cursor){.token = page->next.token & ~(step - 1)};
    }
}

/* Live keys up to the frontier, or until the page is full: then it ends at the last key looked at. */
static int fill_page(struct scan *s, struct arena *arena, struct msg_scan_page *page)
{
    struct scan_entry *entries = arena_alloc(arena, s->limit * sizeof *entries);
    size_t bytes = 0;
    if (!entries)
        return KV_E_OVERLOADED;
    page->entries = entries;
    page->done = s->front_end;
    set_cursor(arena, &page->next, s->front_token, buf_bytes(&s->front_key));
    for (size_t i = 0; i < s->rows.count; i = scan_rows_next_key(&s->rows, i)) {
        struct bytes key = scan_rows_key(&s->rows, i);
        const struct row *live = scan_rows_live(&s->rows, i, s->began_hlc);
        bool locked = s->locked_keys && scan_rows_locked(&s->rows, i);
        if (!live && !locked)
            continue;
        bytes += key.len;
        if (scan_rows_entry(&s->rows, i, live, s->locked_keys, arena, &entries[page->count++]) != KV_OK)
            return KV_E_OVERLOADED;
        if (page->count == s->limit || bytes >= SCAN_PAGE_MAX_BYTES) {
            page->done = s->front_end && i + 1 == s->rows.count;
            MUTANT(scan_full_ends, page->done = s->front_end);
            page->next = (struct cursor){s->rows.at[i].token, entries[page->count - 1].key};
            break;
        }
    }
    conceal_cursor(s, page);
    return KV_OK;
}

static uint32_t count_answered(const struct scan *s)
{
    uint32_t answered = 0;
    for (uint32_t i = 0; i < s->asked_count; i++)
        answered += s->asked[i].state == ASKED_ANSWERED;
    return answered;
}

static int judge(const struct scans *all, const struct scan *s, bool is_complete)
{
    if (s->asked_count == 0 || !all->ring)
        return KV_E_UNAVAILABLE;
    if (count_answered(s) == 0)
        return KV_E_TIMEOUT;
    return s->strict_complete && !is_complete ? KV_E_UNAVAILABLE : KV_OK;
}

static void finish(struct scans *all, struct scan *s, const struct step *at)
{
    bool is_complete = s->asked_count && complete(all, s);
    struct message *m = outbox_send(at->out, s->client, MSG_SCAN_PAGE, s->client_id);
    struct msg_scan_page *page = &m->scan_page;
    page->status = judge(all, s, is_complete);
    MUTANT(expiry_late_in_scan, s->began_hlc = at->hlc);
    if (page->status == KV_OK)
        page->status = is_ordered(s) ? scan_order_fill(&s->order, &s->rows, s->limit, s->began_hlc,
                                                       &at->out->arena, page)
                                     : fill_page(s, &at->out->arena, page);
    if (page->status == KV_OK)
        page->complete = is_complete;
    else
        page->count = 0;
    page->all_answered = page->status == KV_OK && count_answered(s) == s->asked_count;
    page->least_fence = s->pages;
    page->ordered = is_ordered(s);
    heap_remove(&all->timers, &s->timer);
    scan_clear(s);
}

/* All have answered, and none has found anything: what lies behind that is the same page. */
static bool goes_on(struct scans *all, struct scan *s, const struct step *at)
{
    if (s->waiting || s->rows.count || s->front_end || at->now.mono_us >= s->began_us + SCAN_GOES_ON_US ||
        outbox_room(at->out) <= MEMBERS_MAX || !complete(all, s))
        return false;
    if (buf_set(&s->after_key, buf_bytes(&s->front_key)) != KV_OK)
        return false;
    s->after_token = s->front_token;
    return page_begin(s) == KV_OK && ask_everybody(all, s, at->out) == KV_OK;
}

static void sort_rows(struct scan *s)
{
    struct scan_rows *rows = &s->rows;
    if (is_ordered(s)) {
        scan_order_sort(&s->order, rows);
        return;
    }
    scan_rows_sort(rows);
    while (rows->count && place_cmp(place_of(s, rows->count - 1), front_of(s)) > 0)
        rows->count--;
}

/* Moves the frontier back to the row before `end`. */
static void end_rows_at(struct scan *s, size_t end)
{
    struct bytes key = scan_rows_key(&s->rows, end - 1);
    if ((is_ordered(s) ? scan_order_end_at(&s->order, key) : buf_set(&s->front_key, key)) != KV_OK)
        return;
    if (!is_ordered(s)) {
        s->front_token = s->rows.at[end - 1].token;
        s->front_end = false;
    }
    s->rows.count = end;
}

/* Ends the listing, and answers unless states must be read first. Their members have just answered, so the wait for them
 * is short. */
static void close_page(struct scans *all, struct scan *s, const struct step *at)
{
    struct scan_rows *rows = &s->rows;
    for (uint32_t i = 0; i < s->asked_count; i++)
        if (s->asked[i].state != ASKED_ANSWERED)
            s->asked[i].state = ASKED_FAILED;
    s->waiting = 0;
    sort_rows(s);
    /* Several live keys may make one entry of a level. */
    uint32_t limit = s->order.asked.range.separator.len ? UINT32_MAX : s->limit + is_ordered(s);
    size_t end = scan_rows_read_states(rows, at->out, s->began_hlc, limit,
                                       id_make(ID_SCAN, serial_of(all, s) * SCAN_STATES_MAX));
    if (end < rows->count && rows->awaited)
        end_rows_at(s, end);
    uint64_t due_us = at->now.mono_us + (at->now.mono_us - s->began_us) + SCAN_PATIENCE_US;
    if (rows->awaited)
        wake(all, s, due_us < s->deadline_us ? due_us : s->deadline_us);
    else
        finish(all, s, at);
}

/* Answers when all members have, or when it is not worth waiting any longer; else sets the timer. */
static void scan_run(struct scans *all, struct scan *s, const struct step *at)
{
    uint64_t now_us = at->now.mono_us;
    uint64_t patience_us = s->began_us + SCAN_PATIENCE_US;
    bool patient = now_us < patience_us;
    bool over = s->waiting == 0 || now_us >= s->deadline_us || (!patient && complete(all, s));
    if (over && !goes_on(all, s, at)) {
        close_page(all, s, at);
        return;
    }
    if (now_us >= s->retry_us)
        ask(all, s, at->out);
    uint64_t due_us = patient && patience_us < s->deadline_us ? patience_us : s->deadline_us;
    wake(all, s, due_us < s->retry_us ? due_us : s->retry_us);
}

/* ---- requests */

static struct scan *slot_take(struct scans *all)
{
    for (uint32_t i = 0; i < SCANS_MAX; i++) {
        if (!in_progress(&all->slots[i]))
            return &all->slots[i];
    }
    return NULL;
}

static int scan_begin(struct scan *s, const struct ring *ring, const struct step *at, struct endpoint from,
                      const struct message *m)
{
    const struct msg_scan *q = &m->scan;
    uint64_t now_us = at->now.mono_us;
    uint64_t timeout_us = q->timeout_us ? q->timeout_us : TIMEOUT_DEFAULT_US;
    if (timeout_us > TIMEOUT_MAX_US)
        timeout_us = TIMEOUT_MAX_US;
    s->client = from;
    s->client_id = m->id;
    s->began_us = now_us;
    s->began_hlc = at->hlc;
    s->deadline_us = now_us + timeout_us - timeout_us / 4;
    s->limit = q->limit && q->limit < SCAN_PAGE_MAX ? q->limit : SCAN_PAGE_MAX;
    s->strict_complete = q->strict_complete;
    s->local_quorum = q->local_quorum;
    s->locked_keys = q->locked_keys;
    s->pages = q->pages;
    s->orphans = q->orphans;
    struct cursor after = q->after;
    if (q->one_partition) {
        uint32_t partition = ring_partition(ring, key_token(q->prefix));
        s->until_token = partition_first_token(partition + 1, ring->value.partitions);
        if (ring_partition(ring, after.token) > partition)
            return KV_E_INVALID;
        if (ring_partition(ring, after.token) < partition)
            after = (struct cursor){.token = partition_first_token(partition, ring->value.partitions)};
    }
    s->after_token = after.token;
    if (buf_set(&s->after_key, after.key) || buf_set(&s->prefix, q->prefix) ||
        scan_order_init(&s->order, q) || page_begin(s))
        return KV_E_OVERLOADED;
    return KV_OK;
}

void scans_request(struct scans *s, const struct step *at, struct endpoint from, const struct message *m)
{
    struct scan *scan = slot_take(s);
    int status = !s->ring ? KV_E_UNAVAILABLE : scan ? KV_OK : KV_E_OVERLOADED;
    if (status == KV_OK) {
        status = scan_begin(scan, s->ring, at, from, m);
        if (status == KV_OK)
            status = ask_everybody(s, scan, at->out);
        if (status != KV_OK)
            scan_clear(scan);
    }
    if (status == KV_OK) {
        scan_run(s, scan, at);
    } else {
        outbox_send(at->out, from, MSG_SCAN_PAGE, m->id)->scan_page.status = status;
    }
}

/* ---- answers */

/* Takes one member's rows in, as far as the others cover them too. A page that does not move forward would
 * make the client ask for ever: it is none. */
static int page_add(struct scan *s, uint32_t member, const struct msg_range_page *page)
{
    struct place next = {page->next.token, page->next.key, page->done};
    if (place_cmp(next, after_of(s)) <= 0)
        return KV_E_MALFORMED;
    if (page->count > SCAN_PAGE_MAX)
        return KV_E_MALFORMED;
    for (uint32_t i = 0; i < page->count; i++) {
        const struct scan_entry *e = &page->entries[i];
        struct place at = {key_token(e->key), e->key, false};
        if (!key_ok(e->key) || !bytes_starts_with(e->key, buf_bytes(&s->prefix)))
            return KV_E_MALFORMED;
        if (place_cmp(at, after_of(s)) <= 0 || place_cmp(at, next) > 0)
            return KV_E_MALFORMED;
        int status = place_cmp(at, front_of(s)) <= 0 ? scan_rows_add(&s->rows, member, at.token, e) : KV_OK;
        if (status != KV_OK)
            return status;
    }
    if (place_cmp(next, front_of(s)) >= 0)
        return KV_OK;
    int status = buf_set(&s->front_key, next.key);
    if (status == KV_OK) {
        s->front_token = next.token;
        s->front_end = false;
    }
    return status;
}

static struct asked *asked_of(struct scan *s, uint32_t member)
{
    for (uint32_t i = 0; i < s->asked_count; i++) {
        if (s->asked[i].member == member)
            return &s->asked[i];
    }
    return NULL;
}

void scans_answer(struct scans *s, const struct step *at, uint32_t member, const struct message *m)
{
    uint64_t serial = id_serial(m->id) / (m->type == MSG_READ_REPLY ? SCAN_STATES_MAX : 1);
    struct scan *scan = &s->slots[serial & (SCANS_MAX - 1)];
    if (!in_progress(scan) || scan->generation != serial >> SLOT_BITS)
        return;
    if (m->type == MSG_READ_REPLY && scan->rows.awaited) {
        scan_rows_take_state(&scan->rows, (uint32_t)(m->id % SCAN_STATES_MAX), &m->read_reply);
        if (!scan->rows.awaited)
            finish(s, scan, at);
        return;
    }
    struct asked *asked = asked_of(scan, member);
    if (m->type != MSG_RANGE_PAGE || !asked || asked->state != ASKED_SENT)
        return;
    int status = m->range_page.status;
    if (status == KV_OK)
        status = is_ordered(scan) ? scan_order_add(&scan->order, &scan->rows, member, &m->range_page)
                                  : page_add(scan, member, &m->range_page);
    if (status == KV_E_WRONG_RING) {
        asked->state = ASKED_HELD;
        if (scan->retry_us == UINT64_MAX)
            scan->retry_us = at->now.mono_us + SCAN_RETRY_US;
        scan_run(s, scan, at);
        return;
    }
    asked->behind = m->range_page.behind;
    asked->state = status == KV_OK ? ASKED_ANSWERED : ASKED_FAILED;
    scan->waiting--;
    scan_run(s, scan, at);
}

/* A member there is no memory for stays unreachable. */
void scans_peer_set(struct scans *s, const struct step *at, uint32_t member, bool is_reachable)
{
    if (is_reachable) {
        (void)map_set(&s->reachable, member, s);
        return;
    }
    map_remove(&s->reachable, member);
    for (uint32_t i = 0; i < SCANS_MAX; i++) {
        struct scan *scan = &s->slots[i];
        struct asked *asked = in_progress(scan) ? asked_of(scan, member) : NULL;
        if (!asked || (asked->state != ASKED_SENT && asked->state != ASKED_HELD))
            continue;
        asked->state = ASKED_FAILED;
        scan->waiting--;
        scan_run(s, scan, at);
    }
}

void scans_tick(struct scans *s, const struct step *at)
{
    while (heap_deadline(&s->timers) <= at->now.mono_us && outbox_room(at->out) > MEMBERS_MAX) {
        struct scan *scan = container_of(heap_first(&s->timers), struct scan, timer);
        if (scan->outdated)
            (void)ask_everybody(s, scan, at->out); /* no memory: no member is asked, and that is the answer */
        if (scan->rows.awaited)
            finish(s, scan, at);
        else
            scan_run(s, scan, at);
    }
}

uint64_t scans_deadline_us(const struct scans *s)
{
    return heap_deadline(&s->timers);
}

uint32_t scans_active(const struct scans *s)
{
    return (uint32_t)s->timers.count;
}

void scans_check(const struct scans *s)
{
    for (uint32_t i = 0; i < SCANS_MAX; i++) {
        const struct scan *scan = &s->slots[i];
        uint32_t waiting = 0;
        for (uint32_t a = 0; a < scan->asked_count; a++)
            waiting += scan->asked[a].state == ASKED_SENT || scan->asked[a].state == ASKED_HELD;
        KV_ASSERT(waiting == scan->waiting &&
                  in_progress(scan) == (waiting > 0 || scan->outdated || scan->rows.awaited));
        KV_ASSERT(in_progress(scan) || (!scan->asked && !scan->rows.at));
    }
}
