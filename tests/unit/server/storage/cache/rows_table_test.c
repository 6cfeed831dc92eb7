/* The rows in memory against a store that is a plain array: writes, deletes, refused writes, reads and loads
 * complete at random times, and no read is answered with what was already replaced.
 *
 * In the planted-bug build, $KV_BUG names the bug of MUTANT_CACHE_TABLE that is awake. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "unit/rounds.h"
#include "unit/seeds.h"

#include "base/mutant.h"
#include "base/mutant_table.h"
#include "base/prng.h"
#include "kv_error.h"
#include "model/key.h"
#include "server/storage/cache/walk.h"

enum { SEGMENTS = 3, PER_SEGMENT = 12, KEYS = SEGMENTS * PER_SEGMENT, QUEUE = 64, STEPS = 3000 };

/* A change of the store, which the table hears of later, in order. */
struct change {
    enum { WRITE, DELETE, REFUSED } what;
    uint32_t key;
    uint64_t hlc;
};

static struct world {
    struct prng prng;
    struct rows rows;
    char names[KEYS][16];
    uint64_t disk[KEYS];  /* stamps; 0: no row */
    uint64_t least[KEYS]; /* the table has heard of it, and no delete came: no get may tell of less */
    struct change queue[QUEUE];
    uint32_t queued;
    uint64_t next_hlc;
    struct { /* a read that takes long */
        bool open;
        uint32_t key, changes;
        uint64_t hlc;
    } slow;
    bool full;
    uint64_t refused[KEYS]; /* may turn up when the store is opened anew */
    struct rows_load load;
    bool loading;
    uint32_t load_at;          /* the next key, in order of tokens */
    struct key_filter *filter; /* A pass over the store fills it. */
    uint32_t pass_at;
    uint64_t hits, complete, stripped, filtered;
} w;

/* Keys of a few segments, in the order of their tokens. */
static void name_keys(void)
{
    uint32_t count[SEGMENTS] = {0}, left = KEYS;
    for (uint32_t n = 0; left; n++) {
        char name[16];
        snprintf(name, sizeof name, "k%u", n);
        uint32_t segment = token_partition(key_token(bytes_str(name)), ROWS_SEGMENTS);
        if (segment >= SEGMENTS || count[segment] == PER_SEGMENT)
            continue;
        uint32_t at = segment * PER_SEGMENT + count[segment]++;
        for (;
             at > segment * PER_SEGMENT && key_token(bytes_str(w.names[at - 1])) > key_token(bytes_str(name));
             at--)
            memcpy(w.names[at], w.names[at - 1], sizeof name);
        memcpy(w.names[at], name, sizeof name);
        left--;
    }
}

static uint64_t draw(uint64_t below)
{
    return prng_u64(&w.prng) % below;
}

/* Short, long, or too long for the table: the stamp decides. */
static size_t size_of(uint64_t hlc)
{
    return hlc % 7 == 0 ? 6000 : hlc % 23 == 0 ? 70000 : hlc % 5 == 0 ? 0 : hlc % 200;
}

static struct row row_of(uint64_t hlc)
{
    if (!hlc)
        return row_absent();
    struct row row = {.kind = ROW_REGISTER, .stamp = {hlc, 1}, .raw_size = (uint32_t)size_of(hlc)};
    row.payload = row.raw_size ? blob_create(row.raw_size) : NULL;
    if (row.payload)
        memset(row.payload->data, (int)(hlc & 0xff), row.raw_size);
    return row;
}

static void check_row(const struct row *row, bool stamp_only)
{
    struct bytes payload = blob_bytes(row->payload);
    assert_int_equal(row->raw_size, row->stamp.hlc ? size_of(row->stamp.hlc) : 0);
    assert_int_equal(payload.len, stamp_only ? 0 : row->raw_size);
    for (size_t i = 0; i < payload.len; i += 1 + payload.len / 8)
        assert_int_equal(payload.data[i], row->stamp.hlc & 0xff);
}

static bool will_be_deleted(uint32_t key)
{
    for (uint32_t i = 0; i < w.queued; i++)
        if (w.queue[i].key == key && w.queue[i].what == DELETE)
            return true;
    return false;
}

/* The table hears of the oldest change. */
static void hear(void)
{
    if (!w.queued)
        return;
    struct change c = w.queue[0];
    memmove(w.queue, w.queue + 1, --w.queued * sizeof c);
    struct bytes key = bytes_str(w.names[c.key]);
    struct row row = row_of(c.hlc);
    if (c.what == WRITE) {
        rows_written(&w.rows, keyed_row_of(key, &row));
        if (c.hlc > w.least[c.key] && !will_be_deleted(c.key))
            w.least[c.key] = c.hlc;
    } else if (c.what == DELETE)
        rows_deleted(&w.rows, key, row.stamp);
    else
        rows_forget(&w.rows, (struct token_run){key_token(key), key_token(key)});
    row_release(&row);
}

static void queue(struct change c)
{
    if (w.queued == QUEUE)
        hear();
    w.queue[w.queued++] = c;
}

static void write_key(uint32_t key)
{
    uint64_t hlc = draw(4) ? w.next_hlc++ : 1 + draw(w.next_hlc); /* some are late */
    if (w.full) {
        w.refused[key] = hlc > w.refused[key] ? hlc : w.refused[key];
        queue((struct change){REFUSED, key, 0});
        return;
    }
    w.disk[key] = hlc > w.disk[key] ? hlc : w.disk[key];
    queue((struct change){WRITE, key, hlc});
}

static void delete_key(uint32_t key)
{
    if (!w.disk[key])
        return;
    queue((struct change){DELETE, key, w.disk[key]});
    w.disk[key] = w.least[key] = 0;
}

/* What was refused may be there, or not. */
static void open_anew(void)
{
    for (uint32_t i = 0; w.full && i < KEYS; i++) {
        if (draw(2) && w.refused[i] > w.disk[i])
            w.disk[i] = w.refused[i];
        w.refused[i] = 0;
    }
    w.full = !w.full;
}

static void get_key(uint32_t key)
{
    struct bytes name = bytes_str(w.names[key]);
    struct row row;
    bool stamp_only = draw(4) == 0;
    if (rows_get(&w.rows, name, stamp_only, &row)) {
        w.hits++;
        w.filtered +=
            row_is_absent(&row) && !rows_has(&w.rows, name) && !w.rows.segments[key / PER_SEGMENT].complete;
        check_row(&row, stamp_only);
        assert_true(row.stamp.hlc >= w.least[key]);
        if (!w.queued)
            assert_int_equal(row.stamp.hlc, w.disk[key]);
        row_release(&row);
    } else if (!w.full && draw(2)) {
        row = row_of(w.disk[key]);
        if (stamp_only) {
            blob_unref(row.payload);
            row.payload = NULL;
        }
        rows_fill(&w.rows, name, &row, rows_changes(&w.rows, name));
        row_release(&row);
    } else if (w.slow.open) { /* one that took long comes back */
        row = row_of(w.slow.hlc);
        if (!w.full)
            rows_fill(&w.rows, bytes_str(w.names[w.slow.key]), &row, w.slow.changes);
        row_release(&row);
        w.slow.open = false;
    } else if (!w.full) {
        w.slow.key = key;
        w.slow.changes = rows_changes(&w.rows, name);
        w.slow.hlc = w.disk[key];
        w.slow.open = true;
    }
}

/* A page of the load that runs, or a new one. */
static void load_some(void)
{
    if (!w.loading) {
        uint32_t awaited = (uint32_t)draw(SEGMENTS);
        if (w.rows.segments[awaited].complete || draw(2))
            awaited = SEGMENT_NONE;
        if (w.rows.next >= SEGMENTS && draw(2))
            w.rows.next = 0; /* the rest of the round has no keys */
        w.loading = !w.full && rows_load_begin(&w.rows, &w.load, awaited);
        w.load_at = w.load.from * PER_SEGMENT;
        return;
    }
    uint32_t end = w.load.to < SEGMENTS ? w.load.to * PER_SEGMENT : KEYS;
    int status = draw(20) ? KV_OK : draw(2) ? KV_E_AGAIN : KV_E_CORRUPT;
    uint64_t token = rows_load_run(&w.load).first;
    for (uint64_t n = draw(PER_SEGMENT); n && w.load_at < end && status == KV_OK; n--, w.load_at++) {
        struct row row = row_of(w.disk[w.load_at]);
        struct bytes key = bytes_str(w.names[w.load_at]);
        if (row.stamp.hlc)
            status = rows_load_add(&w.load, key_token(key), keyed_row_of(key, &row));
        row_release(&row);
    }
    if (w.load_at > w.load.from * PER_SEGMENT)
        token = key_token(bytes_str(w.names[w.load_at - 1]));
    if (status == KV_OK && w.load_at < end)
        return;
    rows_load_end(&w.rows, &w.load, status, token);
    w.loading = false;
}

/* Continues the pass that fills the filter, or begins one. */
static void pass_some(void)
{
    if (!w.filter) {
        w.filter = w.full ? NULL : rows_filter_begin(&w.rows);
        w.pass_at = 0;
        return;
    }
    for (uint64_t n = draw(KEYS); n && w.pass_at < KEYS; n--, w.pass_at++)
        if (w.disk[w.pass_at])
            key_filter_add(w.filter, key_token(bytes_str(w.names[w.pass_at])));
    if (w.pass_at < KEYS && draw(10))
        return;
    rows_filter_end(&w.rows, w.filter, w.pass_at == KEYS);
    w.filter = NULL;
}

static void settle(void)
{
    while (w.queued)
        hear();
    for (uint32_t i = 0; i < KEYS; i++)
        get_key(i);
    w.complete += w.rows.segments[0].complete;
    w.stripped += w.rows.segments[0].complete && w.rows.segments[0].stripped;
}

static void check_sums(void)
{
    size_t bytes = 0, value_bytes = 0;
    uint64_t count = 0, complete = 0;
    for (uint32_t i = 0; i < ROWS_SEGMENTS; i++) {
        const struct segment *g = &w.rows.segments[i];
        for (uint32_t at = 0; at < g->cap; at++)
            value_bytes += g->rows[at] ? held_value_bytes(g->rows[at], *segment_marks(g, at)) : 0;
        bytes += w.rows.segments[i].bytes;
        count += w.rows.segments[i].count;
        complete += w.rows.segments[i].complete;
    }
    assert_int_equal(bytes + key_filter_bytes(w.rows.filter), w.rows.bytes);
    assert_int_equal(value_bytes, w.rows.value_bytes);
    assert_int_equal(count, w.rows.count);
    assert_int_equal(complete, w.rows.complete);
}

static void step(void)
{
    uint32_t key = (uint32_t)draw(KEYS);
    switch (draw(17)) {
    case 0: settle(); break;
    case 1: delete_key(key); break;
    case 2:
    case 3:
    case 4: write_key(key); break;
    case 5:
    case 6:
    case 7: load_some(); break;
    case 8:
        while (rows_sweep(&w.rows))
            ;
        break;
    case 9: w.rows.limit_bytes = draw(3) ? 4u << 20 : draw(draw(2) ? 60000 : 8000); break;
    case 10:
        if (draw(w.full ? 2 : 20) == 0)
            open_anew();
        break;
    case 11:
    case 12:
    case 13: hear(); break;
    case 14: pass_some(); break;
    default: get_key(key);
    }
}

static void test_no_get_tells_of_what_was_replaced(void **state)
{
    uint64_t hits = 0, complete = 0, stripped = 0, filtered = 0;
    for (seed = first_seed; seed < first_seed + runs; seed++) {
        memset(&w, 0, sizeof w);
        name_keys();
        prng_init(&w.prng, seed);
        w.next_hlc = 1;
        assert_int_equal(rows_init(&w.rows), KV_OK);
        w.rows.limit_bytes = 4u << 20;
        for (uint32_t i = 0; i < STEPS; i++)
            step();
        settle();
        check_sums();
        hits += w.hits;
        complete += w.complete;
        stripped += w.stripped;
        filtered += w.filtered;
        rows_filter_end(&w.rows, w.filter, false);
        if (w.loading)
            rows_load_end(&w.rows, &w.load, KV_E_CORRUPT, 0);
        rows_deinit(&w.rows);
    }
    assert_true(hits > runs * 300 && complete > runs * 10 && stripped > runs && filtered > runs / 4);
}

/* ---- what goes when memory ends ---- */

enum { MANY = 20000, VALUE_BYTES = 1000 };
#define ALL_BYTES ((size_t)MANY * 1400)

static struct named {
    uint64_t token;
    char key[16];
} many[MANY];

static int by_token(const void *a, const void *b)
{
    const struct named *x = a, *y = b;
    return (x->token > y->token) - (x->token < y->token);
}

static int many_setup(void **state)
{
    for (uint32_t i = 0; i < MANY; i++) {
        snprintf(many[i].key, sizeof many[i].key, "k%u", i);
        many[i].token = key_token(bytes_str(many[i].key));
    }
    qsort(many, MANY, sizeof *many, by_token);
    struct row *row = *state = malloc(sizeof *row);
    *row = (struct row){.kind = ROW_REGISTER, .stamp = {1, 1}, .raw_size = VALUE_BYTES};
    row->payload = blob_create(VALUE_BYTES);
    memset(row->payload->data, 1, VALUE_BYTES);
    return rows_init(&w.rows);
}

static int many_teardown(void **state)
{
    row_release(*state);
    free(*state);
    rows_deinit(&w.rows);
    return 0;
}

/* As the storage does for some seconds with so much memory. Returns how many rows it has read. */
static uint32_t live_with(size_t limit_bytes, const struct row *row)
{
    uint32_t read = 0;
    w.rows.limit_bytes = limit_bytes;
    for (int seconds = 0; seconds < 5;) {
        while (rows_sweep(&w.rows))
            ;
        if (!rows_load_begin(&w.rows, &w.load, SEGMENT_NONE)) {
            seconds++;
            continue;
        }
        struct token_run run = rows_load_run(&w.load);
        uint64_t token = run.first;
        int status = KV_OK;
        for (uint32_t i = 0; i < MANY && many[i].token <= run.last && status == KV_OK; i++) {
            if (many[i].token < run.first)
                continue;
            token = many[i].token;
            status = rows_load_add(&w.load, token, keyed_row_of(bytes_str(many[i].key), row));
            read++;
        }
        rows_load_end(&w.rows, &w.load, status, token);
        seconds += status == KV_E_FULL;
    }
    assert_true(w.rows.bytes <= limit_bytes);
    return read;
}

static bool knows(uint32_t i, bool stamp_only)
{
    struct row row;
    bool known = rows_get(&w.rows, bytes_str(many[i].key), stamp_only, &row);
    assert_true(!known || blob_bytes(row.payload).len == (stamp_only ? 0 : VALUE_BYTES));
    assert_true(!known || !row_is_absent(&row));
    row_release(&row);
    return known;
}

static uint32_t count_known(bool stamp_only)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < MANY; i++)
        count += knows(i, stamp_only);
    return count;
}

static void test_values_go_before_keys_and_come_back(void **state)
{
    const struct row *row = *state;
    w.rows.limit_grows = true;
    (void)live_with(ALL_BYTES / 6, row);
    assert_true(w.rows.stripped == 0 && w.rows.count < MANY / 4);
    w.rows.limit_grows = false;
    uint64_t lacking = MANY - w.rows.count;
    assert_int_equal(live_with(ALL_BYTES / 6, row), lacking);
    assert_int_equal(w.rows.complete, ROWS_SEGMENTS);
    assert_int_equal(count_known(true), MANY);
    assert_in_range(count_known(false), 1, MANY / 6);
    assert_false(knows(0, false));
    rows_fill(&w.rows, bytes_str(many[0].key), row, 0);
    assert_true(knows(0, false));
    assert_int_equal(live_with(ALL_BYTES / 6, row), 0);

    (void)live_with(ALL_BYTES * 2, row);
    assert_int_equal(count_known(false), MANY);
    assert_int_equal(live_with(ALL_BYTES / 6, row), 0);
    assert_int_equal(count_known(true), MANY);
}

static void test_keys_that_do_not_fit_are_not_read_again_and_again(void **state)
{
    const struct row *row = *state;
    assert_in_range(live_with(ALL_BYTES / 40, row), 1, MANY / 2);
    assert_int_equal(live_with(ALL_BYTES / 40, row), 0);
    for (uint32_t i = MANY - 200; i < MANY; i++) { /* their values need more than a quarter of the memory */
        struct bytes key = bytes_str(many[i].key);
        rows_fill(&w.rows, key, row, rows_changes(&w.rows, key));
    }
    (void)live_with(ALL_BYTES / 40, row);
    assert_true(knows(MANY - 200, false) && knows(MANY - 1, false));
    (void)live_with(ALL_BYTES / 6, row);
    assert_int_equal(count_known(true), MANY);
}

static void test_keys_return_after_a_burst(void **state)
{
    const struct row *row = *state;
    size_t limit_bytes = ALL_BYTES / 6, key_bytes = 0;
    (void)live_with(limit_bytes, row);
    for (int removes = 0; removes < 2; removes++) {
        for (uint32_t i = 0; i < MANY; i++) {
            char key[1000];
            struct keyed_row v =
                keyed_row_of(bytes_of(key, (size_t)snprintf(key, sizeof key, "%0900u", i)), row);
            if (removes)
                rows_deleted(&w.rows, v.key, row->stamp);
            else
                rows_written(&w.rows, v);
            rows_sweep(&w.rows);
        }
        (void)live_with(limit_bytes, row);
        assert_true(w.rows.complete < ROWS_SEGMENTS);
    }
    for (uint32_t i = 0; i < MANY; i++)
        key_bytes += held_stripped_bytes(strlen(many[i].key), row, VALUE_BYTES);
    rows_keys_counted(&w.rows, 10 * MANY, 10 * key_bytes);
    assert_true(live_with(limit_bytes, row) < MANY / 100);
    rows_keys_counted(&w.rows, MANY, key_bytes);
    (void)live_with(limit_bytes, row);
    assert_int_equal(w.rows.complete, ROWS_SEGMENTS);
    assert_int_equal(count_known(true), MANY);
}

/* ---- The filter of keys ---- */

enum { STRANGERS = 2000 };
#define FEW_KEYS_BYTES (ALL_BYTES / 40)

static struct bytes stranger(uint32_t number, char text[32])
{
    return bytes_of(text, (size_t)snprintf(text, 32, "new%u", number));
}

static bool is_known_absent(struct bytes key)
{
    struct row row;
    return rows_get(&w.rows, key, true, &row) && row_is_absent(&row);
}

/* The percentage of new keys for which the store need not be asked. Fails if a stored key passes for absent. */
static uint32_t percent_known_absent(void)
{
    char text[32];
    uint32_t count = 0;
    (void)count_known(true);
    for (uint32_t i = 0; i < STRANGERS; i++)
        count += is_known_absent(stranger(i, text));
    return count * 100 / STRANGERS;
}

static void finish_pass(struct key_filter *filter)
{
    assert_non_null(filter);
    for (uint32_t i = 0; i < MANY; i++)
        key_filter_add(filter, many[i].token);
    rows_filter_end(&w.rows, filter, true);
}

static void test_evicted_keys_go_into_the_filter(void **state)
{
    const struct row *row = *state;
    char text[32];
    (void)live_with(ALL_BYTES / 6, row);
    assert_null(rows_filter_begin(&w.rows));
    assert_null(w.rows.filter);
    (void)live_with(FEW_KEYS_BYTES, row);
    assert_true(w.rows.count < MANY / 2);
    assert_in_range(percent_known_absent(), 97, 100);

    for (uint32_t i = 0; i < STRANGERS; i++)
        rows_written(&w.rows, keyed_row_of(stranger(i, text), row));
    (void)live_with(FEW_KEYS_BYTES, row);
    for (uint32_t i = 0; i < STRANGERS; i++)
        assert_false(is_known_absent(stranger(i, text)));

    (void)live_with(ALL_BYTES / 3, row);
    assert_null(w.rows.filter);
}

static void test_the_filter_answers_only_after_a_whole_pass(void **state)
{
    (void)live_with(FEW_KEYS_BYTES, *state);
    struct key_filter *filter = rows_filter_begin(&w.rows);
    assert_in_range(percent_known_absent(), 0, 50);
    rows_filter_end(&w.rows, filter, false);
    assert_in_range(percent_known_absent(), 0, 50);
    finish_pass(rows_filter_begin(&w.rows));
    assert_in_range(percent_known_absent(), 97, 100);
    assert_null(rows_filter_begin(&w.rows));
}

static void test_forgotten_tokens_need_a_new_pass(void **state)
{
    const struct token_run all = {0, UINT64_MAX};
    (void)live_with(FEW_KEYS_BYTES, *state);
    struct key_filter *filter = rows_filter_begin(&w.rows);
    rows_forget(&w.rows, all);
    finish_pass(filter);
    assert_int_equal(percent_known_absent(), 0);
    finish_pass(rows_filter_begin(&w.rows));
    rows_forget(&w.rows, all);
    assert_int_equal(percent_known_absent(), 0);
}

static void test_the_filter_shrinks_with_the_cache(void **state)
{
    (void)live_with(FEW_KEYS_BYTES, *state);
    struct key_filter *filter = rows_filter_begin(&w.rows);
    (void)live_with(FEW_KEYS_BYTES / 20, *state);
    assert_in_range(key_filter_bytes(w.rows.filter), 1, w.rows.limit_bytes / ROWS_FILTER_SHARE);
    finish_pass(filter);
    assert_in_range(percent_known_absent(), 0, 50);
}

static void test_a_pass_clears_the_filter_of_deleted_keys(void **state)
{
    const struct row *row = *state;
    char text[32];
    (void)live_with(FEW_KEYS_BYTES, row);
    finish_pass(rows_filter_begin(&w.rows));
    for (uint32_t i = 0; i < 10 * MANY; i++) {
        struct bytes key = stranger(STRANGERS + i, text);
        rows_written(&w.rows, keyed_row_of(key, row));
        rows_deleted(&w.rows, key, row->stamp);
    }
    assert_in_range(percent_known_absent(), 0, 80);
    finish_pass(rows_filter_begin(&w.rows));
    assert_in_range(percent_known_absent(), 97, 100);
}

static void test_a_huge_collection_is_listed_on_disk_and_hashed_in_memory(void **state)
{
    enum { SEGMENT = 5 };
    struct rows rows;
    struct arena arena = {.limit_bytes = 4u << 20};
    uint8_t key[1 + PAGE_SUFFIX_BYTES] = "k" PAGE_MARKER;
    assert_int_equal(rows_init(&rows), KV_OK);
    for (uint32_t i = 0; i < ROWS_SEGMENTS; i++)
        rows.segments[i].complete = true;
    for (uint32_t i = 0, marks = 0; i <= ROWS_WALK_MAX; i++) {
        be32_put(key + sizeof key - sizeof i, i);
        struct keyed_row v = {.key = bytes_of(key, sizeof key), .row = &(struct row){.kind = ROW_REGISTER}};
        struct blob *held = held_create(&v, 0, &marks);
        assert_int_equal(segment_add(&rows.segments[SEGMENT], key_token(v.key), held, marks), KV_OK);
    }
    struct rows_page page = {.keys = KEYS_OF_PAGES, .limit = 10, .arena = &arena};
    assert_int_equal(rows_page(&rows, &page), KV_OK);
    assert_true(!page.done && page.next.token == partition_first_token(SEGMENT, ROWS_SEGMENTS));
    page.after = page.next;
    assert_int_equal(rows_page(&rows, &page), KV_E_AGAIN);
    page.keys = KEYS_OF_USERS;
    assert_int_equal(rows_page(&rows, &page), KV_OK);
    assert_true(page.done && page.count == 0);
    uint64_t hashes[TREE_LEAVES];
    assert_true(rows_hash(&rows, 0, 1, hashes));
    arena_deinit(&arena);
    rows_deinit(&rows);
}

static void wake_bug(const char *name)
{
#ifdef MUTANTS
#define WAKE(bug, text) mutant_awake = name && strcmp(name, #bug) == 0 ? MUTANT_##bug : mutant_awake;
    MUTANT_CACHE_TABLE(WAKE)
#endif
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_huge_collection_is_listed_on_disk_and_hashed_in_memory),
        cmocka_unit_test_teardown(test_no_get_tells_of_what_was_replaced, tell_seed),
        cmocka_unit_test_setup_teardown(test_keys_return_after_a_burst, many_setup, many_teardown),
        cmocka_unit_test_setup_teardown(test_values_go_before_keys_and_come_back, many_setup, many_teardown),
        cmocka_unit_test_setup_teardown(test_keys_that_do_not_fit_are_not_read_again_and_again, many_setup,
                                        many_teardown),
        cmocka_unit_test_setup_teardown(test_evicted_keys_go_into_the_filter, many_setup, many_teardown),
        cmocka_unit_test_setup_teardown(test_the_filter_answers_only_after_a_whole_pass, many_setup,
                                        many_teardown),
        cmocka_unit_test_setup_teardown(test_forgotten_tokens_need_a_new_pass, many_setup, many_teardown),
        cmocka_unit_test_setup_teardown(test_the_filter_shrinks_with_the_cache, many_setup, many_teardown),
        cmocka_unit_test_setup_teardown(test_a_pass_clears_the_filter_of_deleted_keys, many_setup,
                                        many_teardown),
    };
    wake_bug(getenv("KV_BUG"));
    take_seeds(argc, argv, rounds_of(60));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
