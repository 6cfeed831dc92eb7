/* Passes over a whole family. The thread that closes the gate (engine.h) waits for all readers inside, and
 * new readers wait for it: on a slow disk a count that stayed inside would hold up every get for as long as
 * it takes. So a pass leaves after each slice, and goes on where it was. It sees each key that is there all
 * the time once. */
#include "server/storage/engine/engine.h"

#define SLICE_US UINT64_C(4000)

int family_pass(struct store *s, enum family family, const atomic_bool *stop, pass_visit *visit, void *arg)
{
    struct engine_key at = {.len = 0};
    bool done = false, intact = true;
    int status = KV_OK;
    while (!done && intact && status == KV_OK) {
        struct walk w;
        if (stop && atomic_load(stop))
            return KV_E_AGAIN;
        uint64_t began_us = pacer_now_us();
        walk_begin_as(&w, s, family, engine_key_bytes(&at), (struct bytes){NULL, 0}, WALK_LONG);
        /* From here on, so that each slice gets on however long it took to begin. */
        for (uint64_t until_us = pacer_now_us() + SLICE_US;
             walk_valid(&w) && intact && pacer_now_us() < until_us; walk_next(&w))
            intact = visit(&w, arg);
        done = !walk_valid(&w);
        at.len = 0;
        if (!done)
            engine_key_append(&at, walk_key(&w));
        status = walk_end(&w);
        if (!done && family != FAMILY_HINTS) /* Hints are counted by a job that the scheduler has admitted. */
            pacer_yield(&s->pacer, WORK_COUNTING, pacer_now_us() - began_us);
    }
    return intact ? status : KV_E_CORRUPT;
}

static void count_row(struct census *census, struct bytes key, const struct row *head, size_t payload_len)
{
    census_add(census, head);
    if (census->key_cost && !row_is_absent(head))
        census->key_bytes += census->key_cost(key.len, head, payload_len);
    census->pages += collection_is_page_key(key);
}

struct counting {
    struct census *census;
    store_see_token *see;
    void *arg;
};

static bool count_one(const struct walk *w, void *arg)
{
    const struct counting *c = arg;
    struct cursor at = {0};
    struct row head;
    if (!engine_key_split(walk_key(w), 0, &at) || row_peek(walk_value(w), &head) != KV_OK)
        head = row_absent(); /* It still counts as a row. */
    count_row(c->census, at.key, &head, walk_value(w).len - ROW_HEADER_BYTES);
    if (c->see)
        c->see(c->arg, at.token);
    return true;
}

static bool count_entry(const struct walk *w, void *arg)
{
    const struct counting *c = arg;
    struct cursor at = index_cursor(walk_key(w));
    struct bytes entry = walk_value(w);
    struct buf storage = {0};
    struct row head;
    int status = index_resolve(w->store, at, 0, &entry, &storage);
    if (status == KV_OK && row_decode_header(entry, &head) == KV_OK)
        count_row(c->census, at.key, &head, head.raw_size);
    if (c->see)
        c->see(c->arg, at.token);
    buf_deinit(&storage);
    return status == KV_OK;
}

/* The index may be dropped between two slices, and then the tables are counted instead. */
int store_census_tokens(struct store *s, const atomic_bool *stop, struct census *census, store_see_token *see,
                        void *arg)
{
    struct census indexed = *census;
    uint64_t life = s->index.life;
    if (s->index.state == INDEX_READY && !store_damaged(s) &&
        family_pass(s, FAMILY_INDEX, stop, count_entry, &(struct counting){&indexed, see, arg}) == KV_OK &&
        s->index.life == life) {
        *census = indexed;
        return KV_OK;
    }
    return family_pass(s, FAMILY_DATA, stop, count_one, &(struct counting){census, see, arg});
}

int store_census(struct store *s, const atomic_bool *stop, struct census *census)
{
    return store_census_tokens(s, stop, census, NULL, NULL);
}

static int count_candidate(void *census, struct cursor at, struct bytes row)
{
    struct row head;
    int status = row_decode_header(row, &head);
    if (status == KV_OK)
        count_row(census, at.key, &head, head.raw_size);
    return status;
}

int store_census_dead(struct store *s, const atomic_bool *stop, struct census *census)
{
    struct census dead = *census;
    struct store_run run = {.filter.kind = FILTER_COLLECTABLE, .gaps = true};
    struct index_listing listing = {.run = &run, .visit = count_candidate, .arg = &dead};
    do {
        uint64_t began_us = pacer_now_us();
        if ((stop && atomic_load(stop)) || index_list(s, &listing) != KV_OK)
            return store_census(s, stop, census);
        if (listing.omitted_hlc && (!dead.next_expiry_hlc || listing.omitted_hlc < dead.next_expiry_hlc))
            dead.next_expiry_hlc = listing.omitted_hlc;
        pacer_yield(&s->pacer, WORK_COUNTING, pacer_now_us() - began_us);
        run.after.token = listing.last + 1;
    } while (run.after.token);
    *census = dead;
    return KV_OK;
}

int store_count_rows(struct store *s, const atomic_bool *stop, uint64_t *rows)
{
    struct census census = {0};
    int status = store_census(s, stop, &census);
    *rows = status == KV_OK ? census.rows : 0;
    return status;
}

uint64_t store_rows_estimate(struct store *s)
{
    uint64_t rows = 0;
    pthread_rwlock_rdlock(&s->gate);
    if (s->db)
        (void)rocksdb_property_int_cf(s->db, s->families[FAMILY_DATA], "rocksdb.estimate-num-keys", &rows);
    pthread_rwlock_unlock(&s->gate);
    return rows;
}

/* ---- hints: those of a member are neighbours */

struct totals {
    void (*visit)(uint32_t member, uint64_t count, uint64_t bytes, void *arg);
    void *arg;
    uint32_t member;
    uint64_t count;
    uint64_t bytes;
};

static void member_end(struct totals *t)
{
    if (t->count)
        t->visit(t->member, t->count, t->bytes, t->arg);
    t->count = t->bytes = 0;
}

static bool add_hint(const struct walk *w, void *arg)
{
    struct totals *t = arg;
    struct bytes key = walk_key(w);
    struct cursor at;
    struct hint hint;
    if (!engine_key_split(key, HINT_PREFIX_BYTES, &at) || !hint_decode(walk_value(w), &hint))
        return false;
    if (be32_get(key.data) != t->member)
        member_end(t);
    t->member = be32_get(key.data);
    t->count++;
    t->bytes += hint.size;
    return true;
}

int store_hint_totals(struct store *s,
                      void (*visit)(uint32_t member, uint64_t count, uint64_t bytes, void *arg), void *arg)
{
    struct totals t = {.visit = visit, .arg = arg};
    int status = family_pass(s, FAMILY_HINTS, NULL, add_hint, &t);
    member_end(&t);
    return status;
}

struct kept_totals {
    struct buf totals;
    int status;
};

static void keep_total(uint32_t member, uint64_t count, uint64_t bytes, void *arg)
{
    struct kept_totals *kept = arg;
    struct hint_total total = {member, count, bytes};
    if (buf_append(&kept->totals, bytes_of(&total, sizeof total)) != KV_OK)
        kept->status = KV_E_NO_MEMORY;
}

int store_load_hint_totals(struct store *s, struct buf *totals, char error[STORE_ERROR_MAX])
{
    struct kept_totals kept = {.status = KV_OK};
    int status = store_hint_totals(s, keep_total, &kept);
    if (status == KV_E_CORRUPT && (status = mend_hints(s)) == KV_OK) {
        buf_clear(&kept.totals);
        status = store_hint_totals(s, keep_total, &kept);
    }
    *totals = kept.totals;
    return status == KV_OK ? kept.status : load_refusal(s, status, "the hints", error);
}
