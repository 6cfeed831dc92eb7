/* The commands on a paged stream whose pages are often not at hand. generated.py compares the inline stream with Redis. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "collection/root.h"
#include "gate/redis/types/stream.h"
#include "kv_error.h"

#define PAGES_MAX 100000U
#define WORDS_MAX 16U
#define KEY       bytes_str("k")

enum presence { PAGE_AT_HAND, PAGE_REMOTE, PAGE_WANTED };

static struct {
    struct page_source source;
    struct arena arena;
    struct bytes pages[PAGES_MAX];
    uint8_t presence[PAGES_MAX];
    uint32_t count, fetched, round_trips;
    uint64_t now_ms;
    size_t limit_bytes;
} store;

static struct subject {
    struct paging_policy policy;
    struct buf value, reply;
} flat, paged;

static struct bytes find_page(struct page_source *source, struct bytes key, const struct page_id *id,
                              enum page_need need, struct arena *arena)
{
    uint32_t i = be32_get(id->bytes);
    if (store.presence[i] == PAGE_REMOTE && need == PAGE_REQUIRED)
        store.presence[i] = PAGE_WANTED;
    return store.presence[i] == PAGE_AT_HAND ? store.pages[i] : (struct bytes){0};
}

static int put_page(struct page_sink *sink, struct bytes page, struct page_id *id)
{
    assert_true(store.count < PAGES_MAX);
    *id = (struct page_id){0};
    be32_put(id->bytes, store.count);
    store.presence[store.count] = PAGE_AT_HAND;
    store.pages[store.count++] = arena_copy(&store.arena, page);
    return KV_OK;
}

/* Returns whether the last computation has to run again. */
static bool fetch(void)
{
    if (store.source.status == KV_OK)
        return false;
    assert_int_equal(store.source.status, KV_E_AGAIN);
    for (uint8_t *at; (at = memchr(store.presence, PAGE_WANTED, store.count)); store.fetched++)
        *at = PAGE_AT_HAND;
    store.round_trips++;
    store.source.status = KV_OK;
    return true;
}

static int tear_down(void **state)
{
    arena_deinit(&store.arena);
    buf_deinit(&flat.value);
    buf_deinit(&flat.reply);
    buf_deinit(&paged.value);
    buf_deinit(&paged.reply);
    return 0;
}

static void begin(uint32_t page_bytes)
{
    tear_down(NULL);
    arena_init(&store.arena, SIZE_MAX / 2);
    store.source = (struct page_source){.find = find_page};
    store.count = 0;
    store.now_ms = 1000;
    store.limit_bytes = 1U << 30;
    paged.policy = (struct paging_policy){page_bytes, page_bytes};
}

static void flush(void)
{
    struct buf draft = paged.value;
    if (!root_needs_flush(buf_bytes(&draft), KEY, paged.policy))
        return;
    paged.value = (struct buf){0};
    while (root_flush(buf_bytes(&draft), KEY, paged.policy, &store.source, &(struct page_sink){put_page},
                      &paged.value) != KV_OK)
        assert_true(fetch());
    buf_deinit(&draft);
}

static int try_run(struct subject *s, const char *line)
{
    struct bytes words[WORDS_MAX] = {0};
    uint32_t count = 0;
    for (; *line; line += *line == ' ') {
        words[count] = bytes_of(line, strcspn(line, " "));
        line += words[count++].len;
    }
    struct arena arena;
    struct type_call t, *self = &t;
    struct reply reply = {.to = &s->reply};
    arena_init(&arena, SIZE_MAX / 2);
    do {
        buf_clear(&s->reply);
        t = (struct type_call){
            .info = command_find(words[0]),
            .words = words,
            .count = count,
            .value = {s->value.len > 0, arena_copy(&arena, buf_bytes(&s->value))},
            .others = &t.value,
            .calls = &self,
            .other_count = 1,
            .reply = &reply,
            .now_ms = store.now_ms,
            .items = {.arena = &arena, .pages = &store.source, .limit_bytes = store.limit_bytes}};
        t.info->work(&t);
    } while (fetch());
    int rc = items_status(&t.items);
    if (rc == KV_OK && t.changed) {
        buf_clear(&s->value);
        assert_int_equal(items_write(&t.items, &s->value), KV_OK);
    }
    arena_deinit(&arena);
    return rc;
}

static void run(struct subject *s, const char *line)
{
    assert_int_equal(try_run(s, line), KV_OK);
}

static void evict(struct prng *random, uint64_t one_in)
{
    for (uint32_t i = 0; i < store.count; i++)
        store.presence[i] = prng_u64(random) % one_in ? PAGE_AT_HAND : PAGE_REMOTE;
}

/* In a template, # is a digit, and @ is one of two letters. */
static void run_on_both(struct prng *random, const char *template)
{
    char line[80] = "";
    for (size_t i = 0; template[i]; i++)
        line[i] = (char)(template[i] == '#'   ? '0' + (int)(prng_u64(random) % 10)
                         : template[i] == '@' ? 'a' + (int)(prng_u64(random) % 2)
                                              : template[i]);
    evict(random, 1 + prng_u64(random) % 4);
    store.now_ms++;
    run(&flat, line);
    run(&paged, line);
    flush();
    if (!bytes_eq(buf_bytes(&flat.reply), buf_bytes(&paged.reply)))
        fail_msg("the replies to '%s' differ", line);
}

static void lose_pages(struct prng *random)
{
    evict(random, 12);
    buf_clear(&flat.value);
    assert_int_equal(root_salvage(buf_bytes(&paged.value), &store.source, &flat.value), KV_OK);
    assert_int_equal(buf_set(&paged.value, buf_bytes(&flat.value)), KV_OK);
    flush();
}

static void misses_and_lost_pages_change_no_reply(void **state)
{
    static const char *const TEMPLATES[] = {
        "xadd k 1-* f #",
        "xadd k maxlen 8# 1-* f #",
        "xdel k 1-## 1-##",
        "xtrim k minid 1-1#",
        "xlen k",
        "xrange k 1-## 1-##",
        "xrevrange k + - count #",
        "xread count # streams k 1-##",
        "xread streams k +",
        "xsetid k 1-9#",
        "xgroup create k @ 1-# mkstream",
        "xgroup setid k @ 1-##",
        "xgroup delconsumer k @ @@",
        "xreadgroup group @ @@ count # streams k >",
        "xreadgroup group @ @@ count 2# streams k >",
        "xreadgroup group @ @@ count # streams k 1-#",
        "xack k @ 1-## 1-## 1-##",
        "xpending k @",
        "xpending k @ idle ## 1-# + #",
        "xpending k @ idle ## - 1-## # @@",
        "xclaim k @ @@ ## 1-## 1-## force",
        "xautoclaim k @ @@ ## 1-## count #",
        "xinfo stream k",
        "xinfo groups k",
        "xinfo consumers k @",
    };
    struct prng random;
    prng_init(&random, 1);
    for (uint32_t round = 0; round < 6; round++) {
        begin(PAGE_MIN_BYTES << round % 3);
        for (uint32_t step = 1; step <= 600; step++) {
            run_on_both(
                &random,
                TEMPLATES[step < 70 ? 0 : prng_u64(&random) % (sizeof TEMPLATES / sizeof *TEMPLATES)]);
            if (step % 50 == 0)
                run_on_both(&random, "xinfo stream k full count 0");
            if (step == 400)
                lose_pages(&random);
        }
        run_on_both(&random, "xgroup destroy k a");
        run_on_both(&random, "xgroup destroy k b");
        run_on_both(&random, "xtrim k maxlen 0");
        /* The last ID remains, and so do the counters unless they were lost. */
        assert_in_range(collection_count(buf_bytes(&paged.value)), 1, 2);
    }
}

static void fill(uint32_t entries)
{
    struct items stream = {.arena = &store.arena, .kind = COLLECTION_STREAM, .limit_bytes = 1U << 30};
    uint8_t id[STREAM_ID_BYTES];
    stream_set_last_id(&stream, (struct stream_id){entries, 0});
    for (uint32_t i = 1; i <= entries; i++)
        items_put(&stream, (struct collection_item){.name = stream_id_encode((struct stream_id){i, 0}, id),
                                                    .value = bytes_str("\1f\1v")});
    assert_int_equal(items_write(&stream, &paged.value), KV_OK);
}

/* The stream has about 900 pages on three levels. */
static void a_cold_command_fetches_few_pages(void **state)
{
    static const struct {
        const char *line;
        uint32_t pages_max, round_trips_max;
    } CASES[] = {
        {"xlen k", 3, 3},
        {"xadd k * f v", 6, 3},
        {"xrange k 5000 + count 1", 7, 4},
        {"xrevrange k 5000 - count 1", 7, 4},
        {"xread count 1 streams k 5000", 7, 4},
        {"xreadgroup group g c count 1 streams k >", 15, 9},
        {"xreadgroup group g c count 1 streams k 5000", 15, 9},
        {"xack k g 1000 3000 5000 7000 9000 11000", 30, 6},
        {"xclaim k g d 0 2000 4000 6000 8000 10000", 40, 6},
        {"xautoclaim k g d 0 12000 count 1", 18, 9},
        {"xpending k g", 12, 6},
        {"xpending k g - + 1 d", 12, 6},
        {"xpending k g idle 1 - + 1", 400, 20}, /* No entry matches. */
        {"xinfo stream k full", 27, 9},
        {"xtrim k maxlen ~ 1000 limit 0", 12, 9},
        {"xgroup destroy k g", 18, 9},
    };
    begin(PAGE_DEFAULT_BYTES);
    fill(30000);
    run(&paged, "xgroup create k g 0");
    run(&paged, "xreadgroup group g c count 25000 streams k >");
    for (size_t i = 0; i < sizeof CASES / sizeof *CASES; i++) {
        flush();
        memset(store.presence, PAGE_REMOTE, store.count);
        store.fetched = store.round_trips = 0;
        run(&paged, CASES[i].line);
        assert_int_not_equal(paged.reply.data[0], '-');
        if (store.fetched > CASES[i].pages_max || store.round_trips > CASES[i].round_trips_max)
            fail_msg("'%s' fetched %u pages in %u round trips", CASES[i].line, store.fetched,
                     store.round_trips);
    }
}

static void a_full_stream_can_be_drained(void **state)
{
    static char line[COLLECTION_MAX_BYTES];
    begin(PAGE_DEFAULT_BYTES);
    store.limit_bytes = COLLECTION_MAX_BYTES;
    fill(100);
    for (int width = COLLECTION_MAX_BYTES / 2; width > 0; width /= 2) {
        snprintf(line, sizeof line, "xadd k * f %0*d", width, 0);
        while (try_run(&paged, line) == KV_OK)
            flush();
    }
    assert_true(collection_counted_bytes(buf_bytes(&paged.value)) > COLLECTION_MAX_BYTES / 100 * 96);
    run(&paged, "xgroup create k g 0");
    run(&paged, "xreadgroup group g c count 100 streams k >");
    run(&paged, "xclaim k g another 0 1");
    run(&paged, "xack k g 1");
    assert_memory_equal(paged.reply.data, ":1", 2);
    assert_int_equal(try_run(&paged, "xadd k * f v"), KV_E_TOO_LARGE);
    run(&paged, "xadd k minid 2 * f v"); /* The stream does not grow. */
}

/* Releases without consumer groups left no room for them. */
static void an_inline_stream_without_groups_can_reach_the_limit(void **state)
{
    static char line[COLLECTION_MAX_BYTES];
    begin(PAGE_DEFAULT_BYTES);
    store.limit_bytes = COLLECTION_MAX_BYTES;
    snprintf(line, sizeof line, "xadd k * f %0*d", (int)COLLECTION_MAX_BYTES - 1000, 0);
    run(&flat, line);
    run(&flat, "xadd k * f v");
    assert_int_equal(try_run(&flat, line), KV_E_TOO_LARGE);
}

static bool reply_has(const struct subject *s, const char *text)
{
    return memmem(s->reply.data, s->reply.len, text, strlen(text));
}

static void expect_idle(const char *line, uint64_t after_ms, const char *idle)
{
    store.now_ms += after_ms;
    run(&flat, line);
    run(&flat, "xinfo consumers k g");
    assert_true(reply_has(&flat, idle));
}

static void a_polling_consumer_is_not_idle(void **state)
{
    begin(PAGE_DEFAULT_BYTES);
    run(&flat, "xgroup create k g 0 mkstream");
    run(&flat, "xgroup createconsumer k g c");
    expect_idle("xreadgroup group g c streams k >", 9999, "idle\r\n:9999\r");
    expect_idle("xgroup createconsumer k g c", 1, "idle\r\n:10000\r");
    expect_idle("xreadgroup group g c streams k >", 0, "idle\r\n:0\r");
    expect_idle("xautoclaim k g c 0 0", 10000, "idle\r\n:0\r");
}

static void a_stream_without_groups_counts_its_removed_entries(void **state)
{
    static const struct {
        const char *removal, *counters;
    } CASES[] = {
        {"xtrim k maxlen 1", "\r\n0-0\r\n$13\r\nentries-added\r\n:3000\r"},
        {"xadd k maxlen 0 * f v", "\r\n0-0\r\n$13\r\nentries-added\r\n:3001\r"},
        {"xdel k 7 5", "\r\n7-0\r\n$13\r\nentries-added\r\n:3000\r"},
    };
    for (size_t i = 0; i < sizeof CASES / sizeof *CASES; i++) {
        begin(PAGE_MIN_BYTES);
        fill(2999);
        flush();
        memset(store.presence, PAGE_REMOTE, store.count);
        run(&paged, CASES[i].removal);
        run(&paged, "xadd k * f v");
        run(&paged, "xinfo stream k");
        assert_true(reply_has(&paged, CASES[i].counters));
    }
}

static void a_damaged_record_is_rejected(void **state)
{
    struct stream_record_storage storage;
    struct stream_record record = {STREAM_OWNED, bytes_str("group"), bytes_str("consumer"), .id = {1, 2}};
    struct collection_item item = stream_record_encode(&record, &storage);
    assert_true(stream_record_decode(&item, &record));
    storage.bytes[STREAM_ID_BYTES]++;
    assert_false(stream_record_decode(&item, &record));
    storage.bytes[STREAM_ID_BYTES]--;
    while (item.name.len--)
        assert_false(stream_record_decode(&item, &record));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(misses_and_lost_pages_change_no_reply),
        cmocka_unit_test(a_cold_command_fetches_few_pages),
        cmocka_unit_test(a_full_stream_can_be_drained),
        cmocka_unit_test(an_inline_stream_without_groups_can_reach_the_limit),
        cmocka_unit_test(a_polling_consumer_is_not_idle),
        cmocka_unit_test(a_stream_without_groups_counts_its_removed_entries),
        cmocka_unit_test(a_damaged_record_is_rejected),
    };
    return cmocka_run_group_tests(tests, NULL, tear_down);
}
