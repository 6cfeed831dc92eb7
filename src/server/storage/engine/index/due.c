/* The family `due` finds the dead, expiring and locked rows.
 *
 * A write files its key by its own row alone. The sweep later *settles* the key: it looks at the merged row, makes the key's index
 * entry exact, and moves the key to the area where that row belongs.
 *
 *     a wrapped or mergeable write --> DUE_UNSETTLED     Each pass settles these keys. Locked rows stay.
 *     a write that expires later ----> DUE_LATER         The sweep takes these keys in the order of their times.
 *     a tombstone, or a short TTL ---> DUE_DEAD          Garbage collection lists these keys, and its delete removes them.
 *
 * Every replica sweeps, so the entries of renewed keys do not accumulate. A key that lives again keeps its single entry in
 * DUE_DEAD until a listing meets it.
 *
 * Writes are blind, so a key that is deleted or gets another TTL leaves its entry in DUE_LATER, perhaps for years. The sweep
 * *prunes* that area at a pace that follows the writes. It checks a sample of the entries, and all those behind a superfluous one.
 *
 * A plain write can also leave a mergeable row dead. Its index entry is then unknown, so the next census has it settled. */
#include "base/number.h"
#include "server/storage/engine/engine.h"

#define SOON_MS      60000U /* Rows that expire within this time are listed already. */
#define LEAD_MS      5000U  /* The sweep takes entries this long before their time. */
#define UNSETTLED_MS 5000U  /* Between two passes. Most locks are gone by then. */
#define TTL_SHARES   8U

#define STEP_KEYS          64U
#define STEP_KEYS_MAX      4096U
#define STEP_BYTES         (1U << 20)
#define REQUESTS_MAX_BYTES (1U << 20)
#define LIST_KEYS (STORE_KEYS_MAX + STORE_KEYS_MAX / 8) /* These fill a round of garbage collection. */

#define PRUNE_CREDIT 2U  /* For each write. At most about half of the entries can then be superfluous. */
#define PRUNE_SAMPLE 61U /* One in so many entries is checked, because a check is a random read. */
#define PRUNE_RUN    16U /* So many entries are checked behind a superfluous one, which also pays for them. */
#define PRUNE_PAUSE_MS 2000U

#define NEVER UINT64_MAX

static void due_key(struct engine_key *k, enum due_area area, uint64_t number, struct bytes key)
{
    k->data[0] = (uint8_t)area;
    k->len = 1;
    engine_key_append_token(k, number);
    engine_key_append(k, key);
}

/* Walks from an entry to the last one of its area whose token or time is `last`. */
static void walk_area(struct walk *w, struct store *s, const struct engine_key *from, uint64_t last)
{
    uint8_t to[1 + TOKEN_BYTES] = {(uint8_t)(from->data[0] + (last == UINT64_MAX))};
    be64_put(to + 1, last + 1);
    walk_begin_as(w, s, FAMILY_DUE, engine_key_bytes(from), bytes_of(to, sizeof to),
                  WALK_NO_GATE | WALK_CACHED);
}

static bool walk_entry(const struct walk *w, struct cursor *entry)
{
    return walk_valid(w) && engine_key_split(walk_key(w), 1, entry);
}

/* ---- Filing */

static void file(struct store *s, enum due_area area, uint64_t number, struct bytes key)
{
    struct engine_key k;
    due_key(&k, area, number, key);
    family_put(s, FAMILY_DUE, &k, bytes_str(""));
}

static void sweep_from(struct sweep *sweep, uint64_t hlc, struct bytes key)
{
    due_key(&sweep->later, DUE_LATER, hlc, key);
    sweep->next_hlc = hlc;
}

static void file_later(struct store *s, uint64_t hlc, struct bytes key)
{
    struct sweep *sweep = &s->index.sweep;
    file(s, DUE_LATER, hlc, key);
    MUTANT(index_sweep_passes_entry, return );
    if (hlc <= sweep->next_hlc)
        sweep_from(sweep, hlc, (struct bytes){NULL, 0});
}

static void file_unsettled(struct store *s, struct cursor at)
{
    struct sweep *sweep = &s->index.sweep;
    file(s, DUE_UNSETTLED, at.token, at.key);
    sweep->unsettled_hlc = min_u64(sweep->unsettled_hlc, hlc_add_ms(sweep->now_hlc, UNSETTLED_MS));
}

static bool is_dead_soon(const struct store *s, const struct row *head)
{
    return head->flags & (ROW_TOMBSTONE | ROW_PRUNABLE) ||
           (head->expires_hlc && head->expires_hlc <= hlc_add_ms(s->index.sweep.now_hlc, SOON_MS));
}

/* Renewals of a key share an entry, because its time is rounded down by up to an eighth of the TTL. The token shifts the grid, so
 * that the entries of different keys do not fall due together. Once the sweep has reached that time, the exact one applies. */
static uint64_t later_time(const struct store *s, const struct row *head, uint64_t token)
{
    uint64_t share = (head->expires_hlc - min_u64(head->stamp.hlc, head->expires_hlc)) / TTL_SHARES;
    uint64_t grid = UINT64_C(1) << (63 - __builtin_clzll(share | 1));
    MUTANT(index_rounds_up, return head->expires_hlc + grid);
    uint64_t rounded_hlc = head->expires_hlc - (head->expires_hlc + token) % grid;
    return rounded_hlc > hlc_add_ms(s->index.sweep.now_hlc, LEAD_MS) ? rounded_hlc : head->expires_hlc;
}

void due_file_write(struct store *s, struct cursor at, const struct row *head)
{
    s->index.sweep.pruning.credit += PRUNE_CREDIT;
    if (row_is_wrapped(head) || row_is_mergeable(head)) {
        file_unsettled(s, at);
        s->index.sweep.filed++;
    } else if (is_dead_soon(s, head)) {
        file(s, DUE_DEAD, at.token, at.key);
    } else if (head->expires_hlc) {
        file_later(s, later_time(s, head, at.token), at.key);
        s->index.sweep.filed++;
    }
}

void due_file_merged(struct store *s, struct cursor at, const struct row *head)
{
    MUTANT(index_forgets_lock, if (row_is_locked(head)) return );
    if (row_is_locked(head))
        file_unsettled(s, at);
    else if (is_dead_soon(s, head))
        file(s, DUE_DEAD, at.token, at.key);
    else if (head->expires_hlc)
        file_later(s, later_time(s, head, at.token), at.key);
}

void due_remove(struct store *s, struct cursor at)
{
    struct engine_key k;
    due_key(&k, DUE_DEAD, at.token, at.key);
    family_delete(s, FAMILY_DUE, &k);
    s->index.sweep.pruning.credit += PRUNE_CREDIT;
}

void due_request(struct store *s, struct bytes key)
{
    struct sweep *sweep = &s->index.sweep;
    pthread_mutex_lock(&sweep->lock);
    if (sweep->requests.len < REQUESTS_MAX_BYTES && buf_reserve(&sweep->requests, key.len + 4) == KV_OK) {
        (void)buf_append(&sweep->requests, key);
        (void)buf_append_be32(&sweep->requests, (uint32_t)key.len);
    }
    pthread_mutex_unlock(&sweep->lock);
}

/* ---- The sweep */

void due_reset(struct sweep *sweep)
{
    sweep_from(sweep, 0, (struct bytes){NULL, 0});
    sweep->unsettled.len = 0;
    sweep->unsettled_hlc = 0;
    sweep->pruning = (struct pruning){0};
}

/* Replaces an entry of `due` by those that the key's row needs now. */
static int settle(struct store *s, const struct engine_key *entry, struct bytes key)
{
    struct cursor at = {key_token(key), key};
    struct buf row = {0};
    struct row head;
    family_delete(s, FAMILY_DUE, entry);
    if (index_header(s, at, s->read_any, &head) == KV_OK) {
        due_file_merged(s, at, &head);
        return KV_OK;
    }
    int status = index_fetch(s, at, &row);
    if (status == KV_OK && row.len)
        index_replace(s, at, buf_bytes(&row));
    buf_deinit(&row);
    return status;
}

static bool batch_has_room(const struct store *s)
{
    size_t size = 0;
    (void)rocksdb_writebatch_data(s->batch, &size);
    return size < STEP_BYTES;
}

/* Commits the batch of a step that has settled `count` keys. KV_E_AGAIN: the engine was reopened, and the sweep was reset. */
static int commit_settled(struct store *s, int status, uint32_t count)
{
    if (status != KV_OK)
        batch_begin(s);
    return status == KV_OK && count ? engine_commit(s, false) : status;
}

/* Settles up to `max` entries from `*at` on, as far as the token or time `last`. `*at` becomes the last entry that was settled. */
static int settle_run(struct store *s, struct engine_key *at, uint64_t last, uint32_t max, uint32_t *count)
{
    struct walk w;
    struct cursor entry;
    int status = KV_OK;
    walk_area(&w, s, at, last);
    for (*count = 0; status == KV_OK && *count < max && batch_has_room(s) && walk_entry(&w, &entry);
         walk_next(&w)) {
        due_key(at, at->data[0], entry.token, entry.key);
        status = settle(s, at, entry.key);
        ++*count;
    }
    int walked = walk_end(&w);
    return commit_settled(s, status == KV_OK ? walked : status, *count);
}

/* The time rises only after the commit, so a listing finds a key in DUE_DEAD or is told of its time. */
static int sweep_later(struct store *s, uint32_t max, bool *more)
{
    struct sweep *sweep = &s->index.sweep;
    uint64_t last_hlc = hlc_add_ms(sweep->now_hlc, LEAD_MS);
    if (sweep->next_hlc > last_hlc)
        return KV_OK;
    struct engine_key at = sweep->later;
    struct cursor next;
    struct walk w;
    uint32_t count;
    int status = settle_run(s, &at, last_hlc, max, &count);
    if (status != KV_OK)
        return status;
    walk_area(&w, s, &at, NEVER);
    bool found = walk_entry(&w, &next);
    if (found)
        sweep_from(sweep, next.token, next.key);
    status = walk_end(&w);
    if (!found && status == KV_OK)
        sweep_from(sweep, NEVER, (struct bytes){NULL, 0});
    *more |= sweep->next_hlc <= last_hlc;
    return status;
}

static int sweep_unsettled(struct store *s, uint32_t max, bool *more)
{
    struct sweep *sweep = &s->index.sweep;
    if (!sweep->unsettled.len) {
        if (sweep->now_hlc < sweep->unsettled_hlc)
            return KV_OK;
        due_key(&sweep->unsettled, DUE_UNSETTLED, 0, (struct bytes){NULL, 0});
        sweep->unsettled_hlc = NEVER;
    }
    struct engine_key at = sweep->unsettled;
    uint32_t count;
    int status = settle_run(s, &at, UINT64_MAX, max, &count);
    if (status != KV_OK)
        return status;
    engine_key_successor(&at);
    sweep->unsettled = at;
    if (count == 0)
        sweep->unsettled.len = 0;
    *more |= count > 0;
    return KV_OK;
}

/* Takes the latest request, as the key's entry in DUE_DEAD. */
static bool take_request(struct sweep *sweep, struct engine_key *entry)
{
    struct buf *requests = &sweep->requests;
    pthread_mutex_lock(&sweep->lock);
    bool found = requests->len > 0;
    if (found) {
        size_t len = be32_get(requests->data + requests->len - 4);
        requests->len -= len + 4;
        struct bytes key = bytes_of(requests->data + requests->len, len);
        due_key(entry, DUE_DEAD, key_token(key), key);
    }
    pthread_mutex_unlock(&sweep->lock);
    return found;
}

static int sweep_requests(struct store *s, bool *more)
{
    struct engine_key entry;
    uint32_t count = 0;
    int status = KV_OK;
    for (; status == KV_OK && count < STEP_KEYS && batch_has_room(s) && take_request(&s->index.sweep, &entry);
         count++)
        status = settle(s, &entry, bytes_of(entry.data + 1 + TOKEN_BYTES, entry.len - 1 - TOKEN_BYTES));
    *more |= count > 0;
    return commit_settled(s, status, count);
}

/* If the key's header is unknown, the entry stays. */
static bool is_superfluous(struct store *s, struct cursor entry)
{
    struct cursor at = {key_token(entry.key), entry.key};
    struct row head;
    return index_header(s, at, s->read_any, &head) == KV_OK &&
           (!head.expires_hlc || is_dead_soon(s, &head) || later_time(s, &head, at.token) != entry.token);
}

static bool is_sampled(struct pruning *p)
{
    if (p->unsampled == 0)
        return ++p->skipped % PRUNE_SAMPLE == 0;
    p->unsampled--;
    return true;
}

/* A pass that ends with credit is followed by one more, which finds what the writes have left behind this one. */
static void end_pruning_pass(struct sweep *sweep)
{
    struct pruning *p = &sweep->pruning;
    p->at.len = 0;
    p->credit = min_u64(p->credit, p->visited);
    p->next_hlc = hlc_add_ms(sweep->now_hlc, PRUNE_PAUSE_MS);
}

static int prune_run(struct store *s)
{
    struct pruning *p = &s->index.sweep.pruning;
    struct walk w;
    struct cursor entry;
    uint32_t checked = 0, settled = 0;
    int status = KV_OK;
    walk_begin_as(&w, s, FAMILY_DUE, engine_key_bytes(&p->at), bytes_of(&(uint8_t){DUE_LATER + 1}, 1),
                  WALK_NO_GATE);
    for (; status == KV_OK && p->credit && checked < STEP_KEYS && batch_has_room(s) && walk_entry(&w, &entry);
         walk_next(&w)) {
        p->credit--;
        p->visited++;
        if (!is_sampled(p))
            continue;
        checked++;
        if (!is_superfluous(s, entry))
            continue;
        due_key(&p->at, DUE_LATER, entry.token, entry.key);
        status = settle(s, &p->at, entry.key);
        settled++;
        p->credit += PRUNE_RUN;
        p->unsampled = PRUNE_RUN;
    }
    if (walk_entry(&w, &entry))
        due_key(&p->at, DUE_LATER, entry.token, entry.key);
    else
        end_pruning_pass(&s->index.sweep);
    int walked = walk_end(&w);
    return commit_settled(s, status == KV_OK ? walked : status, settled);
}

static int sweep_superfluous(struct store *s, bool *more)
{
    struct sweep *sweep = &s->index.sweep;
    struct pruning *p = &sweep->pruning;
    /* The pause also ends if the cluster's time goes back. */
    bool pauses = sweep->now_hlc < p->next_hlc && p->next_hlc <= hlc_add_ms(sweep->now_hlc, PRUNE_PAUSE_MS);
    if (!p->credit || pauses || !index_is_usable(s))
        return KV_OK;
    if (!p->at.len) {
        p->at = sweep->later;
        p->visited = 0;
        p->unsampled = PRUNE_RUN;
    }
    int status = prune_run(s);
    *more |= p->at.len && p->credit >= STEP_KEYS; /* A few writes wait for the next regular step. */
    return status;
}

/* A step that follows many writes is longer, so that the sweep keeps up even at the scheduler's smallest share. */
int due_sweep(struct store *s)
{
    struct sweep *sweep = &s->index.sweep;
    uint32_t max = (uint32_t)min_u64(STEP_KEYS + (sweep->is_behind ? 2 * sweep->filed : 0), STEP_KEYS_MAX);
    bool more = false;
    int status = sweep_later(s, max, &more);
    if (status == KV_OK)
        status = sweep_unsettled(s, max, &more);
    if (status == KV_OK)
        status = sweep_requests(s, &more);
    sweep->filed = 0;
    sweep->is_behind = more;
    if (status == KV_OK)
        status = sweep_superfluous(s, &more);
    return status == KV_OK && more ? KV_E_AGAIN : status;
}

/* ---- Listings */

static void walk_run(struct walk *w, struct store *s, enum due_area area, const struct store_run *run)
{
    struct engine_key from;
    due_key(&from, area, run->after.token, run->after.key);
    engine_key_successor(&from);
    walk_area(w, s, &from, run->until_token - 1);
}

/* Keys move from DUE_UNSETTLED through DUE_LATER to DUE_DEAD, so a reader that looks in this order misses none. */
static uint64_t omitted_hlc(struct store *s, const struct store_run *run)
{
    struct walk w;
    walk_run(&w, s, DUE_UNSETTLED, run);
    bool unsettled = walk_valid(&w);
    if (walk_end(&w) != KV_OK || unsettled)
        return 1;
    uint64_t next_hlc = s->index.sweep.next_hlc;
    return next_hlc == NEVER ? 0 : max_u64(next_hlc, 1);
}

static int visit_candidate(struct store *s, struct index_listing *l, enum due_area area, struct cursor at)
{
    uint8_t header[ROW_HEADER_BYTES];
    struct row head;
    int status = index_header(s, at, s->read_any, &head);
    bool known = status == KV_OK;
    if (!known)
        status = engine_get_stored(s, at.token, at.key, s->read_any, true, &head);
    if (area == DUE_DEAD && (!known || !is_dead_soon(s, &head)))
        due_request(s, at.key);
    if (status != KV_OK || row_is_absent(&head))
        return status;
    row_encode_header(&head, header);
    return l->visit(l->arg, at, bytes_of(header, sizeof header));
}

int due_list(struct store *s, struct index_listing *l)
{
    enum due_area area = l->run->filter.kind == FILTER_LOCKED ? DUE_UNSETTLED : DUE_DEAD;
    /* Expired rows must be found on a full disk above all. */
    if (l->value_max || (area == DUE_DEAD && s->index.sweep.stalled))
        return KV_E_NOT_FOUND;
    l->omitted_hlc = area == DUE_DEAD ? omitted_hlc(s, l->run) : 0;
    struct walk w;
    struct cursor at;
    uint32_t count = 0;
    int status = KV_OK;
    for (walk_run(&w, s, area, l->run); status == KV_OK && walk_entry(&w, &at); walk_next(&w)) {
        if (count++ >= LIST_KEYS && at.token != l->last)
            break;
        l->last = at.token;
        status = visit_candidate(s, l, area, at);
    }
    if (!walk_valid(&w))
        l->last = l->run->until_token - 1;
    int walked = walk_end(&w);
    return status == KV_OK ? walked : status;
}
