/* The rows in memory against a store that is a plain array: writes, deletes, refused writes, reads and loads
 * complete at random times, and no read is answered with what was already replaced. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "unit/rounds.h"
#include "unit/seeds.h"

#include "base/prng.h"
#include "kv_error.h"
#include "model/key.h"
#include "rows/rows.h"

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
    uint32_t load_at; /* the next key, in order of tokens */
    uint64_t hits, complete;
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
        rows_written(&w.rows, row_view_of(key, &row));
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
        check_row(&row, stamp_only);
        assert_true(row.stamp.hlc >= w.least[key]);
        if (!w.queued)
            assert_int_equal(row.stamp.hlc, w.disk[key]);
        row_release(&row);
    } else if (!w.full && draw(2)) {
        row = row_of(w.disk[key]);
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
            status = rows_load_add(&w.load, key_token(key), row_view_of(key, &row));
        row_release(&row);
    }
    if (w.load_at > w.load.from * PER_SEGMENT)
        token = key_token(bytes_str(w.names[w.load_at - 1]));
    if (status == KV_OK && w.load_at < end)
        return;
    rows_load_end(&w.rows, &w.load, status, token);
    w.loading = false;
}

static void settle(void)
{
    while (w.queued)
        hear();
    for (uint32_t i = 0; i < KEYS; i++)
        get_key(i);
    w.complete += w.rows.segments[0].complete;
}

static void check_sums(void)
{
    size_t bytes = 0;
    uint64_t count = 0, complete = 0;
    for (uint32_t i = 0; i < ROWS_SEGMENTS; i++) {
        bytes += w.rows.segments[i].bytes;
        count += w.rows.segments[i].count;
        complete += w.rows.segments[i].complete;
    }
    assert_int_equal(bytes, w.rows.bytes);
    assert_int_equal(count, w.rows.count);
    assert_int_equal(complete, w.rows.complete);
}

static void step(void)
{
    uint32_t key = (uint32_t)draw(KEYS);
    switch (draw(16)) {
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
    case 9: w.rows.limit_bytes = draw(3) ? 4u << 20 : draw(60000); break;
    case 10:
        if (draw(w.full ? 2 : 20) == 0)
            open_anew();
        break;
    case 11:
    case 12:
    case 13: hear(); break;
    default: get_key(key);
    }
}

static void test_no_get_tells_of_what_was_replaced(void **state)
{
    uint64_t hits = 0, complete = 0;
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
        if (w.loading)
            rows_load_end(&w.rows, &w.load, KV_E_CORRUPT, 0);
        rows_deinit(&w.rows);
    }
    assert_true(hits > runs * 300 && complete > runs * 10);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_no_get_tells_of_what_was_replaced, tell_seed),
    };
    take_seeds(argc, argv, rounds_of(60));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
