/* Every file of a data directory is deleted, truncated, zeroed at either end, or has a bit flipped. The store then repairs itself,
 * or is refused with the true cause and a remedy. It never gives a wrong answer. The same holds if one copy of the store is unpacked
 * over another.
 *
 * A seed decides the store's history, whether it has an index, whether it was killed, and where the damage falls. Without
 * $KV_LONG, a seed tries one kind of damage on each file. `store_files_test SEED COUNT` runs other seeds. */
#include "unit/server/storage/engine/store_support.h"

#include "base/number.h"
#include "server/storage/engine/engine.h"
#include "unit/rounds.h"
#include "unit/seeds.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

enum {
    SEEDS = 4,
    KEYS = 300,
    BATCH = 6,
    NAMES = 5,
    HINTED_EVERY = 2,
    MEMBER = 2,
    LONGEST_BYTES = 300,
    FILES_MAX = 128,
    FOOTER_BYTES = 53,
    PAGE_BYTES = 4096,
};

/* The damage does not depend on syncs, which would take most of the time. */
#define INTERPOSE __attribute__((visibility("default")))

INTERPOSE int fdatasync(int fildes)
{
    return 0;
}

INTERPOSE int fsync(int fd)
{
    return 0;
}

/* ---- The history */

struct file {
    char name[64];
    enum family family; /* Of a table; otherwise FAMILY_COUNT. */
};

struct scene {
    struct prng prng;
    bool has_index;
    char sound[PATH_BYTES], dir[PATH_BYTES];
    struct row heads[KEYS]; /* What the store has acknowledged. The values follow from the stamps. */
    uint64_t names[NAMES];
    uint64_t hlc;
    uint64_t flushed_hlc; /* Later rows are in no table of rows. */
    struct file files[FILES_MAX];
    size_t file_count;
};

static char trial[256]; /* What was done to which file. */

#define expect(condition, ...)                          \
    do {                                                \
        if (!(condition)) {                             \
            print_error("%s: %s\n", trial, #condition); \
            fail_msg(__VA_ARGS__);                      \
        }                                               \
    } while (0)

static int open_store(const char *dir, struct store **s, char error[STORE_ERROR_MAX])
{
    const struct store_options options = {
        .create = true, .table_bytes = 16 << 10, .journal_bytes = 16 << 10, .prefers_index = true};
    return store_open(dir, &options, s, error);
}

static struct row with_value(struct row head)
{
    uint8_t value[LONGEST_BYTES];
    for (size_t i = 0; i < head.raw_size; i++)
        value[i] = (uint8_t)hash64_mix(head.stamp.hlc + i);
    head.payload = blob_copy(bytes_of(value, head.raw_size));
    return head;
}

static struct row next_head(struct scene *sc)
{
    struct row head = tombstone(++sc->hlc);
    if (prng_below(&sc->prng, 6) == 0)
        return head;
    head.flags = 0;
    head.raw_size = 1 + (uint32_t)prng_below(&sc->prng, LONGEST_BYTES);
    head.expires_hlc = prng_below(&sc->prng, 3) == 0 ? sc->hlc + hlc_from_ms(3600000) : 0;
    return head;
}

static void write_batch(struct scene *sc, struct store *s, uint32_t first, bool hinted)
{
    char texts[BATCH][KEY_TEXT_BYTES];
    struct store_put puts[BATCH];
    uint64_t sequence;
    for (uint32_t i = 0; i < BATCH; i++) {
        uint32_t k = (first + i) % KEYS;
        sc->heads[k] = next_head(sc);
        puts[i] = (struct store_put){.key = key_number(k, texts[i]),
                                     .row = with_value(sc->heads[k]),
                                     .hint_count = hinted && k % HINTED_EVERY == 0,
                                     .hints = {MEMBER}};
    }
    assert_int_equal(store_write(s, puts, BATCH, true, &sequence), KV_OK);
    for (uint32_t i = 0; i < BATCH; i++)
        row_release(&puts[i].row);
}

static void write_name(struct scene *sc, struct store *s, uint32_t i)
{
    char text[KEY_TEXT_BYTES];
    (void)key_number(i, text);
    sc->names[i] = ++sc->hlc;
    assert_int_equal(store_meta_put(s, text, bytes_of(&sc->names[i], sizeof sc->names[i])), KV_OK);
}

static void write_some(struct scene *sc, struct store *s)
{
    char text[KEY_TEXT_BYTES];
    uint32_t k = (uint32_t)prng_below(&sc->prng, KEYS), deleted;
    struct row_version purged = {key_number(k, text), sc->heads[k].stamp};
    assert_int_equal(store_delete(s, &purged, 1, false, &deleted), KV_OK);
    sc->heads[k] = row_absent();
    write_name(sc, s, (uint32_t)prng_below(&sc->prng, NAMES));
    for (int i = 0; i < 25; i++)
        write_batch(sc, s, (uint32_t)prng_below(&sc->prng, KEYS), false);
}

static void flush_family(struct store *s, enum family family)
{
    char *error = NULL;
    rocksdb_flushoptions_t *options = rocksdb_flushoptions_create();
    if (s->families[family])
        rocksdb_flush_cf(s->db, options, s->families[family], &error);
    assert_null(error);
    rocksdb_flushoptions_destroy(options);
}

static void compact_family(struct store *s, enum family family)
{
    rocksdb_compactoptions_t *options = rocksdb_compactoptions_create();
    rocksdb_compactoptions_set_bottommost_level_compaction(options, 2);
    if (s->families[family])
        rocksdb_compact_range_cf_opt(s->db, s->families[family], options, NULL, 0, NULL, 0);
    rocksdb_compactoptions_destroy(options);
}

static void build_index(const struct scene *sc, struct store *s)
{
    int status = KV_E_AGAIN;
    while (status == KV_E_AGAIN)
        status = store_index_step(s, sc->has_index ? INDEX_BUILD : INDEX_DROP, 1);
    expect(status == KV_OK, "the index: %s", store_last_error());
}

static void end_run(const struct scene *sc, struct store *s, bool is_killed)
{
    if (is_killed) {
        rocksdb_cancel_all_background_work(s->db, 1);
        (void)manifest_follow(s);
        copy_dir(sc->dir, sc->sound);
    }
    store_close(s);
    if (!is_killed)
        copy_dir(sc->dir, sc->sound);
}

/* The store ends up with tables on two levels and with three logs. The older logs are needed by all families but the rows. */
static void write_history(struct scene *sc, bool is_killed)
{
    char error[STORE_ERROR_MAX];
    struct store *s;
    assert_int_equal(open_store(sc->dir, &s, error), KV_OK);
    build_index(sc, s);
    for (uint32_t i = 0; i < NAMES; i++)
        write_name(sc, s, i);
    for (uint32_t first = 0; first < KEYS; first += BATCH)
        write_batch(sc, s, first, true);
    (void)check_trees(s);
    compact_family(s, FAMILY_DATA);
    store_close(s);
    assert_int_equal(open_store(sc->dir, &s, error), KV_OK);
    write_some(sc, s);
    for (enum family family = 0; family < FAMILY_COUNT; family++)
        if (family == FAMILY_JOURNAL || seed % 8 >= 4) /* Otherwise the log of the start stays the oldest. */
            flush_family(s, family);
    write_some(sc, s);
    flush_family(s, FAMILY_DATA);
    sc->flushed_hlc = sc->hlc;
    write_some(sc, s);
    end_run(sc, s, is_killed);
}

/* An engine that is opened for reading knows the tables' families, and changes nothing. */
static void list_files(struct scene *sc)
{
    char error[STORE_ERROR_MAX];
    struct store *s;
    struct dirent **entries;
    assert_int_equal(open_store(sc->dir, &s, error), KV_OK);
    engine_stop(s);
    copy_dir(sc->sound, sc->dir);
    engine_start_reading(s);
    s->refused = true;
    const rocksdb_livefiles_t *tables = rocksdb_livefiles(s->db);
    int count = scandir(sc->sound, &entries, NULL, alphasort);
    assert_in_range(count, 3, FILES_MAX);
    for (int i = 0; i < count; free(entries[i++])) {
        struct file *file = &sc->files[sc->file_count];
        sc->file_count += entries[i]->d_name[0] != '.';
        *file = (struct file){.family = FAMILY_COUNT};
        (void)snprintf(file->name, sizeof file->name, "%.63s", entries[i]->d_name);
        for (int t = 0; t < rocksdb_livefiles_count(tables); t++)
            if (strcmp(rocksdb_livefiles_name(tables, t) + 1, file->name) == 0)
                file->family = family_named(rocksdb_livefiles_column_family_name(tables, t));
    }
    free((void *)entries);
    rocksdb_livefiles_destroy(tables);
    store_close(s);
}

static void begin_scene(struct scene *sc, const char *top)
{
    *sc = (struct scene){.has_index = seed % 2};
    prng_init(&sc->prng, seed);
    (void)snprintf(trial, sizeof trial, "the history");
    assert_true(snprintf(sc->sound, sizeof sc->sound, "%s/sound-%llu", top, (unsigned long long)seed) <
                PATH_BYTES);
    assert_true(snprintf(sc->dir, sizeof sc->dir, "%s/store-%llu", top, (unsigned long long)seed) <
                PATH_BYTES);
    write_history(sc, seed % 4 < 2);
    list_files(sc);
}

/* ---- The answers */

static bool is_named(const struct file *file, const char *start)
{
    return bytes_starts_with(bytes_str(file->name), bytes_str(start));
}

static bool may_lose_rows(const struct file *file)
{
    return file->family == FAMILY_DATA || file->family == FAMILY_JOURNAL || is_log_name(file->name);
}

static bool has_head(const struct row *found, const struct row *head)
{
    return stamp_cmp(found->stamp, head->stamp) == 0 && found->flags == head->flags &&
           found->raw_size == head->raw_size && found->expires_hlc == head->expires_hlc;
}

static void check_reads(const struct scene *sc, struct store *s, bool may_fail)
{
    for (uint32_t i = 0; i < 2 * KEYS; i++) {
        char text[KEY_TEXT_BYTES];
        bool stamp_only = i < KEYS; /* The index answers these, unless a read has already met damage. */
        struct row found, wanted = with_value(sc->heads[i % KEYS]);
        int status = store_read(s, key_number(i % KEYS, text), STORE_ANY, stamp_only, &found);
        if (status != KV_E_CORRUPT || !may_fail) {
            expect(status == KV_OK && has_head(&found, &wanted), "%s: %s", text, kv_error_word(status));
            expect(stamp_only || bytes_eq(blob_bytes(found.payload), blob_bytes(wanted.payload)), "%s", text);
        }
        row_release(&found);
        row_release(&wanted);
    }
}

static bool is_wanted(const struct row *head, struct row_filter filter)
{
    return filter.kind == FILTER_NONE ? !row_is_absent(head) : head->flags & ROW_TOMBSTONE;
}

/* A listing that fails must be repeated, because only that failure makes the store distrust its index. */
static int list_keys(const struct scene *sc, struct store *s, struct row_filter filter)
{
    uint64_t omitted_hlc;
    struct store_run run = {.headers = true, .filter = filter, .omitted_hlc = &omitted_hlc};
    struct arena arena;
    int status = KV_OK, missing = 0;
    for (uint32_t k = 0; k < KEYS; k++)
        missing += is_wanted(&sc->heads[k], filter);
    arena_init(&arena, 64 << 20);
    for (bool done = false; !done && status == KV_OK;) {
        struct page_entry *entries;
        struct cursor next;
        uint32_t count = 0;
        status = store_rows(s, &run, &arena, &entries, &count, &next, &done);
        for (uint32_t i = 0; status == KV_OK && i < count; i++) {
            char text[KEY_TEXT_BYTES] = "";
            memcpy(text, entries[i].key.data, min_u64(entries[i].key.len, sizeof text - 1));
            const struct row *head = &sc->heads[strtoul(text + strlen("key-"), NULL, 10) % KEYS];
            expect(has_head(&entries[i].row, head), "a listing shows another row of %s", text);
            missing -= is_wanted(head, filter);
        }
        run.after = next;
    }
    arena_deinit(&arena);
    expect(status != KV_OK || missing == 0, "a listing lacks %d keys", missing);
    return status;
}

static bool has_names_of(const struct scene *sc, struct store *s)
{
    bool has_all = true;
    for (uint32_t i = 0; i < NAMES && has_all; i++) {
        char text[KEY_TEXT_BYTES];
        struct buf value = {0};
        (void)key_number(i, text);
        has_all = store_meta_get(s, text, &value) == KV_OK &&
                  bytes_eq(buf_bytes(&value), bytes_of(&sc->names[i], sizeof sc->names[i]));
        buf_deinit(&value);
    }
    return has_all;
}

static void check_answers(const struct scene *sc, struct store *s, bool may_fail)
{
    const struct row_filter filters[] = {{.kind = FILTER_COLLECTABLE}, {.kind = FILTER_NONE}};
    for (size_t i = 0; i < sizeof filters / sizeof *filters; i++) {
        int status = list_keys(sc, s, filters[i]);
        if (status == KV_E_CORRUPT && !may_fail)
            status = list_keys(sc, s, filters[i]);
        expect(status == KV_OK || (may_fail && status == KV_E_CORRUPT), "a listing: %s", store_last_error());
    }
    check_reads(sc, s, may_fail);
    expect(has_names_of(sc, s), "the metadata is wrong: %s", store_last_error());
}

static void check_hints(struct store *s, const struct file *file)
{
    char error[STORE_ERROR_MAX];
    struct buf totals = {0};
    struct hint_total total = {0};
    expect(store_load_hint_totals(s, &totals, error) == KV_OK, "%s", error);
    if (totals.len)
        memcpy(&total, totals.data, sizeof total);
    expect(total.count == KEYS / HINTED_EVERY || file->family == FAMILY_HINTS, "hints are lost");
    buf_deinit(&totals);
}

/* ---- The repair */

/* This plays the other replicas, which send the rows of the gaps. */
static void fill_gaps(const struct scene *sc, struct store *s, const struct file *file)
{
    struct gaps gaps;
    uint32_t mending = store_gaps(s, &gaps);
    expect(gaps.count == 0 || may_lose_rows(file), "rows are lost");
    for (uint32_t k = 0; k < KEYS; k++) {
        char text[KEY_TEXT_BYTES];
        struct bytes key = key_number(k, text);
        struct row kept;
        (void)store_read(s, key, STORE_ANY, true, &kept);
        expect(has_head(&kept, &sc->heads[k]) || file->family != FAMILY_DATA ||
                   sc->heads[k].stamp.hlc <= sc->flushed_hlc,
               "%s was not in the damaged table", text);
        expect(row_is_absent(&kept) || !row_is_absent(&sc->heads[k]), "%s has come back", text);
        if (gaps_has(&gaps, key_token(key)) && !row_is_absent(&sc->heads[k]))
            expect(put(s, key, with_value(sc->heads[k]), false) == KV_OK, "a put: %s", store_last_error());
    }
    int status = KV_E_AGAIN;
    while (gaps.count && status == KV_E_AGAIN)
        status = store_gap_close(s, mending, (struct token_run){0, UINT64_MAX});
}

/* Compactions meet the damage that no read has met. The next write learns of it. */
static void repair(const struct scene *sc, struct store *s, const struct file *file)
{
    uint32_t rounds = 0;
    do {
        expect(++rounds < 5, "the repair does not end");
        struct store_mended mended;
        int status;
        while ((status = store_mend(s, &mended)) == KV_E_AGAIN)
            continue;
        expect(status == KV_OK, "the repair: %s", store_last_error());
        check_answers(sc, s, may_lose_rows(file));
        for (enum family family = 0; family < FAMILY_COUNT && !store_damaged(s); family++)
            compact_family(s, family);
        expect(store_meta_put(s, "probe", bytes_str("1")) == KV_OK, "a write: %s", store_last_error());
    } while (store_damaged(s));
    expect(s->names[FAMILY_DATA] == 0 || file->family == FAMILY_DATA, "the rows were copied");
    fill_gaps(sc, s, file);
}

static void check_refusal(const struct file *file, int status, const char *error)
{
    const char *cause = is_log_name(file->name) ? "write-ahead log" : file->name;
    if (file->family == FAMILY_META || file->family == FAMILY_DEFAULT)
        cause = "a table of the node's own metadata";
    else
        expect(is_log_name(file->name) || is_named(file, "MANIFEST") || is_named(file, "CURRENT") ||
                   is_options_name(file->name),
               "%s", error);
    expect(status == (is_options_name(file->name) ? KV_E_VERSION : KV_E_CORRUPT), "%s", error);
    expect(strstr(error, cause) && strstr(error, status == KV_E_VERSION ? "delete that file" : "--join"),
           "%s", error);
    expect(!strstr(error, ".ldb"), "%s", error);
    expect(!strstr(error, "MANIFEST") || is_named(file, "MANIFEST") || is_named(file, "CURRENT"), "%s",
           error);
}

static void judge(const struct scene *sc, const struct file *file, const char *path)
{
    char error[STORE_ERROR_MAX];
    struct store *s;
    int status = open_store(sc->dir, &s, error);
    if (status != KV_OK) {
        check_refusal(file, status, error);
        expect(open_store(sc->dir, &s, error) == status, "the second start is not refused");
    }
    if (status == KV_E_VERSION)
        expect(unlink(path) == 0 && open_store(sc->dir, &s, error) == KV_OK, "after the remedy: %s", error);
    else if (status != KV_OK)
        return;
    check_hints(s, file);
    check_answers(sc, s, may_lose_rows(file));
    repair(sc, s, file);
    build_index(sc, s);
    check_answers(sc, s, false);
    (void)check_trees(s);
    store_close(s);
}

/* ---- The damage */

enum damage {
    DELETED,
    EMPTIED,
    TRUNCATED,
    SHORTENED,
    START_ZEROED,
    END_ZEROED,
    FLIPPED,
    END_FLIPPED,
    DAMAGES
};

/* A log may end in zeros that were written ahead of it. */
static uint64_t used_bytes(const char *path)
{
    uint64_t used = 0, at = 0;
    FILE *f = fopen(path, "re");
    assert_non_null(f);
    for (int byte; (byte = getc(f)) != EOF; at++)
        used = byte ? at + 1 : used;
    (void)fclose(f);
    return used;
}

static void write_zeros(const char *path, uint64_t at, uint64_t count)
{
    static const uint8_t ZEROS[PAGE_BYTES];
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    assert_int_equal(pwrite(fd, ZEROS, count, (off_t)at), count);
    close(fd);
}

static void do_damage(struct prng *prng, const char *path, enum damage damage)
{
    static const char *const WORDS[DAMAGES] = {"deleted",   "emptied",         "truncated",
                                               "shortened", "zeroed at first", "zeroed at last",
                                               "flipped",   "flipped at last"};
    uint64_t used = used_bytes(path), near = min_u64(used, prng_below(prng, 2) ? FOOTER_BYTES : PAGE_BYTES);
    uint64_t count = used ? 1 + prng_below(prng, near) : 0, anywhere = used ? prng_below(prng, used) : 0;
    unsigned bit = (unsigned)prng_below(prng, 8);
    (void)snprintf(trial, sizeof trial, "%s was %s (of %llu bytes: count %llu, byte %llu, bit %u)",
                   strrchr(path, '/') + 1, WORDS[damage], (unsigned long long)used, (unsigned long long)count,
                   (unsigned long long)anywhere, bit);
    if (damage == DELETED)
        assert_int_equal(unlink(path), 0);
    else if (damage <= SHORTENED)
        assert_int_equal(truncate(path, (off_t)(damage == EMPTIED     ? 0
                                                : damage == TRUNCATED ? anywhere
                                                                      : used - count)),
                         0);
    else if (damage <= END_ZEROED)
        write_zeros(path, damage == START_ZEROED ? 0 : used - count, count);
    else if (used)
        flip_bit(path, (off_t)(damage == FLIPPED ? anywhere : used - count), bit);
}

static void restore(const struct scene *sc, const struct file *file, char path[PATH_BYTES])
{
    copy_dir(sc->sound, sc->dir);
    assert_true(snprintf(path, PATH_BYTES, "%s/%s", sc->dir, file->name) < PATH_BYTES);
}

static bool is_long(void)
{
    const char *value = getenv("KV_LONG");
    return value && *value;
}

static void no_damage_to_a_file_gives_a_wrong_answer(void **state)
{
    static struct scene sc;
    char path[PATH_BYTES];
    for (seed = first_seed; seed < first_seed + runs; seed++) {
        begin_scene(&sc, *state);
        for (const struct file *file = sc.files; file < sc.files + sc.file_count; file++) {
            uint64_t sampled = prng_below(&sc.prng, DAMAGES);
            for (enum damage damage = 0; damage < DAMAGES; damage++) {
                if (damage != sampled && !is_long())
                    continue;
                restore(&sc, file, path);
                do_damage(&sc.prng, path, damage);
                judge(&sc, file, path);
            }
        }
    }
}

/* No checksum covers a table's footer. Its last twelve bytes are the format version and the magic number. */
static void no_bit_of_a_footer_keeps_the_store_from_opening(void **state)
{
    static struct scene sc;
    char path[PATH_BYTES];
    seed = first_seed | 1;
    begin_scene(&sc, *state);
    for (uint32_t bit = 0, next = 0; bit < 8 * FOOTER_BYTES; bit++) {
        if (!is_long() && bit % 8 != 3)
            continue;
        if (!is_long() && bit / 8 > 7 && bit / 8 != FOOTER_BYTES - 12 && bit / 8 != FOOTER_BYTES - 1)
            continue;
        const struct file *file;
        do
            file = &sc.files[next++ % sc.file_count];
        while (file->family == FAMILY_COUNT);
        restore(&sc, file, path);
        (void)snprintf(trial, sizeof trial, "bit %u of the footer of %s was flipped", bit, file->name);
        flip_bit(path, file_size(path) - FOOTER_BYTES + bit / 8, bit % 8);
        judge(&sc, file, path);
    }
}

/* ---- Copies that are unpacked over each other */

enum { COPIES = 5, COPIES_LONG = 8 };

/* Each copy is a scene whose directory `sound` has the files of a stopped or killed store. */
struct history {
    struct scene copies[COPIES_LONG];
    size_t parents[COPIES_LONG]; /* The copy from which the store was started. It is always an earlier one. */
};

static bool descends_from(const struct history *h, size_t copy, size_t ancestor)
{
    while (copy > ancestor)
        copy = h->parents[copy];
    return copy == ancestor;
}

/* A run may write nothing, and may end with an empty log. Its files then have no mark. */
static void run_once(struct scene *sc)
{
    char error[STORE_ERROR_MAX];
    struct store *s;
    expect(open_store(sc->dir, &s, error) == KV_OK, "%s", error);
    for (uint64_t rounds = prng_below(&sc->prng, 4); rounds > 0; rounds--) {
        write_some(sc, s);
        uint64_t upkeep = prng_below(&sc->prng, 4);
        if (upkeep == 1)
            compact_family(s, FAMILY_DATA);
        for (enum family family = 0; family < FAMILY_COUNT && upkeep > 1; family++)
            if (upkeep == 2 || prng_below(&sc->prng, 2))
                flush_family(s, family);
    }
    end_run(sc, s, prng_below(&sc->prng, 2));
}

/* Some runs begin with an earlier copy, as after a restore. Two branches then use the same file names for different files. */
static void make_copies(struct history *h, size_t count, const char *top)
{
    begin_scene(&h->copies[0], top);
    for (size_t i = 1; i < count; i++) {
        struct scene *sc = &h->copies[i], *last = sc - 1;
        h->parents[i] = prng_below(&last->prng, 4) ? i - 1 : prng_below(&last->prng, i);
        *sc = h->copies[h->parents[i]];
        sc->prng = last->prng;
        sc->hlc = last->hlc;
        copy_dir(sc->sound, sc->dir);
        assert_true(snprintf(sc->sound, PATH_BYTES, "%s/copy-%zu", top, i) < PATH_BYTES);
        run_once(sc);
    }
}

/* A hash of the files' names and contents. */
static uint64_t fingerprint(const char *dir)
{
    static uint8_t block[1 << 16];
    char path[PATH_BYTES];
    struct dirent **entries;
    uint64_t hash = 0;
    int count = scandir(dir, &entries, NULL, alphasort);
    for (int i = 0; i < count; free(entries[i++])) {
        assert_true(snprintf(path, sizeof path, "%s/%s", dir, entries[i]->d_name) < PATH_BYTES);
        hash = hash64_mix(hash ^ hash64(bytes_str(path)));
        int fd = open(path, O_RDONLY | O_CLOEXEC);
        for (ssize_t len; (len = read(fd, block, sizeof block)) > 0;)
            hash = hash64_mix(hash ^ hash64(bytes_of(block, (size_t)len)));
        close(fd);
    }
    free((void *)entries);
    return hash;
}

static void check_state(const struct scene *sc, struct store *s)
{
    check_answers(sc, s, false);
    expect(!store_damaged(s), "a table is damaged");
    store_close(s);
}

static void judge_overlay(const struct history *h, size_t upper, size_t lower)
{
    char error[STORE_ERROR_MAX];
    struct store *s;
    const struct scene *above = &h->copies[upper], *below = &h->copies[lower];
    bool is_newer = descends_from(h, upper, lower), is_older = descends_from(h, lower, upper);
    (void)snprintf(trial, sizeof trial, "copy %zu (of %zu) was unpacked over copy %zu (of %zu)", upper,
                   h->parents[upper], lower, h->parents[lower]);
    copy_dir(below->sound, above->dir);
    overlay_dir(above->sound, above->dir);
    uint64_t before = fingerprint(above->dir);
    int status = open_store(above->dir, &s, error);
    if (status == KV_OK) { /* Of two states of one branch, the newer one must survive. */
        check_state(is_older || (!is_newer && has_names_of(below, s)) ? below : above, s);
        return;
    }
    expect(status == KV_E_CORRUPT && !is_newer && strstr(error, "--join --replace"), "%s", error);
    expect(fingerprint(above->dir) == before, "the refusal has changed a file: %s", error);
    if (is_older)
        undo_overlay(above->dir, error);
    else
        copy_dir(above->sound, above->dir);
    expect(open_store(above->dir, &s, error) == KV_OK, "after the remedy: %s", error);
    check_state(is_older ? below : above, s);
}

static void two_copies_in_one_directory_open_as_one_of_them_or_are_refused(void **state)
{
    static struct history h;
    size_t count = is_long() ? COPIES_LONG : COPIES;
    for (seed = first_seed; seed < first_seed + runs; seed++) {
        make_copies(&h, count, *state);
        for (size_t upper = 0; upper < count; upper++)
            for (size_t lower = 0; lower < count; lower++)
                if (upper != lower)
                    judge_overlay(&h, upper, lower);
    }
}

static int end_trials(void **state)
{
    return tell_seed(state) || scratch_teardown(state);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(no_damage_to_a_file_gives_a_wrong_answer, scratch_setup, end_trials),
        cmocka_unit_test_setup_teardown(no_bit_of_a_footer_keeps_the_store_from_opening, scratch_setup,
                                        scratch_teardown),
        cmocka_unit_test_setup_teardown(two_copies_in_one_directory_open_as_one_of_them_or_are_refused,
                                        scratch_setup, end_trials),
    };
    take_seeds(argc, argv, is_long() ? 4 * SEEDS : rounds_of(SEEDS));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
