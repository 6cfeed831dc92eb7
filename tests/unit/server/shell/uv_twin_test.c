/* The simulator's store and the real one, with its rows in memory, are given the same random effects and must give the
 * same answers: through restarts, damaged tables, and memory that comes and goes. What seeds show of the simulated
 * cluster holds for the real one only so far as this does. Answers are compared as text, so that a failure shows them. */
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "unit/rounds.h"
#include "unit/seeds.h"
#include "unit/server/shell/uv_support.h"

#include "model/pack.h"
#include "sim/world/store.h"
#include "server/storage/engine/engine.h"
#include "server/storage/thread/storage_state.h"

enum { KEYS = 300, HOT_KEYS = 8, MEMBERS = 2, PARTITIONS = 8, BURST_MAX = 24, STEPS = 600, MEMORY = 8 << 20 };

/* What one of the two has answered since they were last compared. */
struct side {
    struct buf said;
    int status; /* of the last answer */
    bool done;  /* of the last page, and where the next one begins: */
    uint64_t next_token;
    struct buf next_key;
};

static struct side simulated, real;
static struct sim_store *sim;
static struct prng prng;
static uint64_t clock_hlc;
static uint32_t submitted;
static char names[KEYS][8];
static uint64_t from_memory, from_disk, damages; /* of all runs: that they have come to all of it */

static uint32_t below(uint32_t bound)
{
    return (uint32_t)prng_below(&prng, bound);
}

/* ---- answers as text */

__attribute__((format(printf, 2, 3))) static void say(struct side *s, const char *format, ...)
{
    char line[160];
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    assert_int_equal(buf_append(&s->said, bytes_str(line)), KV_OK);
}

static void say_row(struct side *s, const struct row *row)
{
    struct bytes value = blob_bytes(row->payload);
    say(s, "stamp %" PRIu64 ".%" PRIu64 " flags %u expires %" PRIu64 " size %u value %zu:%" PRIx64 "\n",
        row->stamp.hlc, row->stamp.origin, row->flags, row->expires_hlc, row->raw_size, value.len,
        hash64_seeded(value, 0));
}

/* Pages may end at different places, so only their rows are said. */
static void hear_page(struct side *s, const struct event *e)
{
    for (uint32_t i = 0; i < e->page.count; i++) {
        const struct page_entry *entry = &e->page.entries[i];
        say(s, "%.*s hint %" PRIu64 "%s ", (int)entry->key.len, entry->key.data, entry->hint.hlc,
            entry->in_gap       ? " in a gap"
            : entry->unreadable ? " unreadable"
                                : "");
        say_row(s, &entry->row);
    }
    s->done = e->page.done;
    s->next_token = e->page.next.token;
    assert_int_equal(buf_set(&s->next_key, e->page.next.key), KV_OK);
}

static void hear(struct side *s, const struct event *e)
{
    s->status = status_of(e);
    if (s->status == KV_E_AGAIN && e->type == EV_STORE_TREE)
        return; /* it is asked again */
    if (s->status != KV_OK) {
        say(s, "%s\n", kv_error_word(s->status));
        return;
    }
    switch (e->type) {
    case EV_STORE_WRITTEN: say(s, "written, %u deleted\n", e->written.deleted); break;
    case EV_STORE_READ: say_row(s, &e->read.row); break;
    case EV_STORE_PAGE: hear_page(s, e); break;
    case EV_STORE_HAS:
        for (uint32_t i = 0; i < e->has.count; i++)
            say(s, "has %" PRIu64 " hinted %d\n", e->has.keys[i].row.hlc, e->has.keys[i].hinted);
        break;
    case EV_STORE_TREE:
        for (uint32_t i = 0; i < TREE_LEAVES; i++)
            say(s, "leaf %u: %" PRIx64 "\n", i, e->tree.hashes[i]);
        break;
    default:
        for (uint32_t i = 0; i < e->totals.count; i++)
            say(s, "member %u: %" PRIu64 " hints\n", e->totals.members[i].member, e->totals.members[i].count);
    }
}

static void hear_real(const struct event *e)
{
    hear(&real, e);
}

static void settle(void)
{
    wait_for(submitted);
    t.count = submitted = 0;
}

static void forget_answers(void)
{
    simulated.said.len = real.said.len = 0;
}

static void compare(void)
{
    settle();
    assert_int_equal(buf_append(&simulated.said, bytes_of("", 1)), KV_OK);
    assert_int_equal(buf_append(&real.said, bytes_of("", 1)), KV_OK);
    assert_string_equal((const char *)simulated.said.data, (const char *)real.said.data);
    forget_answers();
}

/* ---- effects */

/* The simulated store answers at once, the real one by `settle`. Both take the effect's references over. */
static void ask(const struct side *s, struct effect e)
{
    if (s == &real) {
        assert_int_equal(storage_submit(t.storage, &e), KV_OK);
        submitted++;
        return;
    }
    struct arena arena;
    struct event done;
    arena_init(&arena, 1u << 20);
    struct sim_job *job = sim_store_submit(sim, &e);
    sim_store_finish(sim, job, &arena, &done);
    hear(&simulated, &done);
    sim_job_release(job, &done);
    arena_deinit(&arena);
}

static void ask_both(struct effect e)
{
    struct effect twin = e;
    if (e.type == EF_STORE_WRITE)
        twin.write.row = row_ref(&e.write.row);
    if (e.type == EF_STORE_MERGE)
        twin.merge.pack = blob_ref(e.merge.pack);
    ask(&simulated, twin);
    ask(&real, e);
}

static struct bytes any_key(void)
{
    return bytes_str(names[below(below(2) ? HOT_KEYS : KEYS)]);
}

/* Some come late, and some twice: the stamp says all of the row. */
static struct row any_row(void)
{
    struct row row = {.kind = ROW_REGISTER, .stamp = {++clock_hlc - (below(4) ? 0 : below(40)), 1}};
    uint64_t mixed = hash64_mix(row.stamp.hlc);
    row.flags = mixed % 8 == 0 ? ROW_TOMBSTONE : 0;
    row.expires_hlc = mixed % 8 == 1 ? row.stamp.hlc + 100 : 0;
    row.raw_size = row.flags ? 0 : (uint32_t)(mixed >> 8) % (mixed % 64 == 2 ? 20000 : 200);
    if (row.raw_size) {
        row.payload = blob_create(row.raw_size);
        memset(row.payload->data, (int)(mixed >> 56), row.raw_size);
    }
    return row;
}

/* Mostly that of the key's row. */
static struct stamp any_stamp(struct bytes key)
{
    const struct row *row = sim_store_row(sim, key);
    return (struct stamp){row && below(4) ? row->stamp.hlc : clock_hlc - below(40), 1};
}

static void put(void)
{
    struct effect e = {.type = EF_STORE_WRITE, .write.key = any_key()};
    e.write.row = any_row();
    e.write.hint_count = below(4) == 0;
    e.write.hints[0] = 1 + below(MEMBERS);
    ask_both(e);
}

static void merge(void)
{
    struct page_entry entries[8];
    uint32_t count = 1 + below(8);
    for (uint32_t i = 0; i < count; i++) {
        entries[i] = (struct page_entry){.key = any_key()};
        entries[i].row = any_row();
    }
    ask_both((struct effect){.type = EF_STORE_MERGE, .merge.pack = pack_rows(entries, count)});
    for (uint32_t i = 0; i < count; i++)
        row_release(&entries[i].row);
}

static void write_any(void)
{
    struct row_version version = {.key = any_key()};
    version.stamp = any_stamp(version.key);
    uint32_t member = 1 + below(MEMBERS);
    bool flag = below(2);
    switch (below(10)) {
    case 0: merge(); break;
    case 1: ask_both((struct effect){.type = EF_STORE_DELETE, .remove = {1, &version, flag}}); break;
    case 2:
    case 3:
        ask_both((struct effect){.type = EF_STORE_HINT_DONE,
                                 .hint_done = {member, version.key, version.stamp, flag}});
        break;
    case 4: ask_both((struct effect){.type = EF_STORE_HAS, .has = {1, &version.key}}); break;
    default: put();
    }
}

/* Without waiting in between, so that the real store has them in one batch or in several. */
static void write_burst(void)
{
    for (uint32_t left = 1 + below(BURST_MAX); left > 0; left--) {
        write_any();
        if (below(8) == 0)
            storage_turn();
    }
    compare();
}

static void get(struct bytes key, bool stamp_only)
{
    ask_both((struct effect){.type = EF_STORE_READ, .read = {key, stamp_only}});
    settle();
}

static void ask_to_the_end(struct side *s, struct effect e)
{
    struct cursor *after = e.type == EF_STORE_RANGE   ? &e.range.after
                           : e.type == EF_STORE_HINTS ? &e.hints.after
                                                      : &e.rows.after;
    do {
        ask(s, e);
        settle();
        *after = (struct cursor){s->next_token, buf_bytes(&s->next_key)};
    } while (s->status == KV_OK && !s->done);
}

static void scan(void)
{
    static const char *const prefixes[] = {"", "", "k1", "k27", "none"};
    struct bytes prefix = bytes_str(prefixes[below(5)]);
    struct cursor after = {.token = below(2) ? prng_u64(&prng) : 0};
    uint32_t limit = 1 + below(100), member = 1 + below(MEMBERS);
    bool headers = below(2);
    struct effect kinds[] = {
        {.type = EF_STORE_RANGE, .range = {.after = after, .prefix = prefix, .limit = limit}},
        {.type = EF_STORE_HINTS, .hints = {member, after, limit}},
        {.type = EF_STORE_ROWS, .rows = {.after = after, .prefix = prefix, .listing = true}},
        {.type = EF_STORE_ROWS, .rows = {.after = after, .limit = limit, .headers = headers}},
    };
    struct effect e = kinds[below(4)];
    ask_to_the_end(&simulated, e);
    ask_to_the_end(&real, e);
    compare();
}

static void ask_tree(struct side *s, uint32_t partition, bool rehash)
{
    do {
        ask(s, (struct effect){.type = EF_STORE_TREE, .tree = {partition, PARTITIONS, rehash}});
        settle();
        rehash = false;
    } while (s->status == KV_E_AGAIN);
}

static void hash(void)
{
    uint32_t partition = below(PARTITIONS);
    bool rehash = below(8) == 0;
    ask_tree(&simulated, partition, rehash);
    ask_tree(&real, partition, rehash);
    compare();
}

/* ---- what happens to the real one */

/* For all rows, for the keys alone, or not even for those. */
static void change_memory(void)
{
    storage_use_memory(t.storage, MEMORY);
    if (below(2))
        t.storage->rows.limit_bytes = below(60000);
}

static void stop(void)
{
    struct storage_counters c = storage_counters(t.storage);
    from_memory += c.row_cache_hits;
    from_disk += c.cold_reads;
    close_storage();
}

static void start(void)
{
    open_storage(SYNC_NONE);
    change_memory();
}

/* The only table of rows, once all are in it. */
static void make_one_table(char path[PATH_MAX])
{
    stop();
    open_storage(SYNC_NONE);
    rocksdb_compact_range_cf(t.store->db, t.store->families[FAMILY_DATA], NULL, 0, NULL, 0);
    const rocksdb_livefiles_t *files = rocksdb_livefiles(t.store->db);
    for (int i = 0; i < rocksdb_livefiles_count(files); i++)
        if (strcmp(rocksdb_livefiles_column_family_name(files, i), family_name(t.store, FAMILY_DATA)) == 0)
            snprintf(path, PATH_MAX, "%s%s", t.dir, rocksdb_livefiles_name(files, i));
    rocksdb_livefiles_destroy(files);
}

/* In its first half, which is rows. */
static void flip_a_bit(const char *path)
{
    struct stat about;
    uint8_t byte;
    int fd = open(path, O_RDWR);
    assert_int_equal(fstat(fd, &about), 0);
    off_t at = below((uint32_t)about.st_size / 2);
    assert_int_equal(pread(fd, &byte, 1, at), 1);
    byte ^= 1;
    assert_int_equal(pwrite(fd, &byte, 1, at), 1);
    close(fd);
}

/* Until it knows what it has lost, the real store may refuse any get, but answers none wrongly. */
static void get_until_gaps_are_told(void)
{
    uint64_t end_us = shell_now_us() + WAIT_MAX_US;
    for (uint32_t i = 0; t.gaps.count == 0; i++) {
        get(bytes_str(names[i % KEYS]), false);
        if (real.status == KV_E_CORRUPT)
            forget_answers();
        compare();
        assert_true(shell_now_us() < end_us);
    }
}

static void put_again(struct bytes key, const struct row *row, void *arg)
{
    if (gaps_has(&t.gaps, key_token(key)))
        ask_both((struct effect){.type = EF_STORE_WRITE, .write = {.key = key, .row = row_ref(row)}});
}

/* A block goes bad. The simulated store loses the runs that the real one says it has lost; then both get the rows back, as from
 * their other homes. */
static void damage(void)
{
    char path[PATH_MAX] = "";
    struct sim_store *other_homes = sim_store_copy(sim);
    make_one_table(path);
    stop();
    flip_a_bit(path);
    t.gaps.count = 0;
    start();
    get_until_gaps_are_told();
    for (uint32_t i = 0; i < t.gaps.count; i++)
        sim_store_tear(sim, t.gaps.runs[i]);

    for (uint32_t i = 0; i < KEYS; i++) {
        if (i % 16 == 0) {
            put();
            compare();
            scan();
        }
        get(bytes_str(names[i]), below(4) == 0);
        compare();
    }

    sim_store_each(other_homes, put_again, NULL);
    sim_store_destroy(other_homes);
    struct effect whole = {.type = EF_STORE_WHOLE, .whole = {t.mending, {0, UINT64_MAX}}};
    ask(&real, whole);
    sim_store_gaps(sim, &whole.whole.mending);
    ask(&simulated, whole);
    compare();
    damages++;
}

/* ---- runs */

static void step(void)
{
    uint32_t what = below(200);
    if (what < 70) {
        write_burst();
    } else if (what < 140) {
        for (uint32_t i = 0; i < 16; i++) {
            struct bytes key = any_key();
            get(key, below(4) == 0);
            compare();
        }
    } else if (what < 160) {
        scan();
    } else if (what < 180) {
        hash();
    } else if (what < 184) {
        ask_both((struct effect){.type = EF_STORE_TOTALS});
        compare();
    } else if (what < 195) {
        change_memory();
    } else if (what < 199) {
        stop();
        start();
    } else {
        damage();
    }
}

static void run_seed(void)
{
    prng_init(&prng, seed);
    clock_hlc = 1000;
    sim = sim_store_create(1);
    storage_setup(NULL);
    t.hear = hear_real;
    for (uint32_t i = 0; i < 2 * KEYS; i++)
        put();
    compare();
    for (uint32_t i = 0; i < STEPS; i++)
        step();
    storage_teardown(NULL);
    sim_store_destroy(sim);
}

static void test_both_stores_answer_alike(void **state)
{
    for (uint32_t i = 0; i < KEYS; i++)
        snprintf(names[i], sizeof names[i], "k%u", i);
    for (seed = first_seed; seed < first_seed + runs; seed++)
        run_seed();
    print_message("%" PRIu64 " gets from memory, %" PRIu64 " from the disk, %" PRIu64 " damaged tables\n",
                  from_memory, from_disk, damages);
    assert_true(runs == 1 || (from_memory && from_disk && damages));
    buf_deinit(&simulated.said);
    buf_deinit(&simulated.next_key);
    buf_deinit(&real.said);
    buf_deinit(&real.next_key);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test_teardown(test_both_stores_answer_alike, tell_seed)};
    take_seeds(argc, argv, rounds_of(8));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
