/* A node hides pages, and keeps roots from clients whose HELLO lacks `large`. */
#include "unit/server/node/node_support.h"

#include "model/paged.h"
#include "model/value.h"
#include "server/coord/conditional/modify.h"
#include "unit/server/node/node_reads.h"
#include "unit/wrapped.h"

#define NOW_HLC    hlc_from_ms(WALL_MS)
#define LIST_BYTES 0x10010U

static const uint8_t PAGE_NAME[1 + PAGE_SUFFIX_BYTES] = "k" PAGE_MARKER;
static const struct bytes PAGE = {PAGE_NAME, sizeof PAGE_NAME};

enum root_form { RAW, COMPRESSED, LOCKED, FORMS };

static struct row root_row(enum root_form form)
{
    static const uint8_t ROOT[8192] = COLLECTION_MAGIC "\xec\0\0\0\1\0\1\0\0";
    struct row row = {.kind = ROW_REGISTER, .stamp = {NOW_HLC - 10, 1}};
    assert_int_equal(value_pack(bytes_of(ROOT, form == RAW ? 50 : sizeof ROOT), &row), KV_OK);
    assert_int_equal(row.flags, form == RAW ? 0 : ROW_LZ4);
    return form == LOCKED ? wrap_row(row, &SOME_LOCK, NOW_HLC) : row;
}

static struct endpoint client_of(struct bench *b, enum support_level large)
{
    struct endpoint user = to_conn(++b->next_conn);
    struct message m = {
        .type = MSG_HELLO, .id = 5, .hello = {.cluster = "", .name = "", .large = (uint8_t)large}};
    say(b, user, &m);
    return user;
}

static void only_a_client_that_handles_pages_reads_a_root(void **state)
{
    struct bench b;
    bench_member(&b, 1);
    for (enum support_level large = SUPPORT_NONE; large <= SUPPORT_OWN; large++) {
        struct endpoint user = client_of(&b, large);
        int status = large == SUPPORT_OWN ? KV_OK : KV_E_TOO_LARGE;
        for (enum root_form form = RAW; form < FORMS; form++) {
            const struct msg_read_reply *reply = read_as(&b, user, (struct msg_read){0}, root_row(form));
            assert_int_equal(reply->status, status);
            assert_int_equal(reply->row.payload != NULL, status == KV_OK);
            assert_int_equal(read_as(&b, user, (struct msg_read){.stamp_only = true}, root_row(form))->status,
                             KV_OK);
            for (int i = 0; i < 4; i++) {
                struct message m = message_of(&b, MSG_REQUEST);
                m.request = (struct msg_request){.op = OP_GET,
                                                 .key = bytes_str("k"),
                                                 .flags = i & 1 ? REQ_LOCAL : 0,
                                                 .wants_state = i & 2};
                say(&b, user, &m);
                read_done(&b, effect(&b, EF_STORE_READ)->op, root_row(form));
                assert_int_equal(sent(&b, MSG_RESPONSE)->response.status, status);
                assert_int_equal(row_is_root(&sent(&b, MSG_RESPONSE)->response.row), status == KV_OK);
            }
        }
    }
    bench_destroy(&b);
}

static int write_directly(struct bench *b, struct endpoint from, struct bytes key, struct row owned)
{
    struct message m = write_of(b, "k", "v");
    m.write.key = key;
    if (!row_is_absent(&owned)) {
        row_release(&m.write.row);
        m.write.row = owned;
    }
    say(b, from, &m);
    if (effect(b, EF_STORE_WRITE))
        written(b, effect(b, EF_STORE_WRITE)->op, KV_OK);
    return sent(b, MSG_WRITE_ACK)->write_ack.status;
}

static void writes_need_a_client_that_handles_pages_and_are_noted(void **state)
{
    for (int page = 0; page < 2; page++) {
        struct bench b;
        bench_member(&b, 3);
        struct endpoint old = client_of(&b, SUPPORT_NONE), current = client_of(&b, SUPPORT_OWN);
        struct bytes key = page ? PAGE : bytes_str("k");
        struct row row = page ? row_absent() : root_row(COMPRESSED);
        assert_int_equal(write_directly(&b, old, key, row_ref(&row)), KV_E_TOO_LARGE);
        assert_false(support_has_pages(&b.node->support));
        assert_int_equal(write_directly(&b, current, key, row), KV_OK);
        assert_true(support_has_pages(&b.node->support));
        bench_destroy(&b);
    }
}

static void a_write_fails_before_it_loses_an_unreadable_value(void **state)
{
    static const struct {
        struct update update;
        int status;
    } CASES[] = {
        {{.what = UPDATE_REMOVE, .before = true, .collection_max_bytes = LIST_BYTES - 1}, KV_E_TOO_LARGE},
        {{.what = UPDATE_REMOVE, .before = true, .collection_max_bytes = LIST_BYTES}, KV_OK},
        {{.what = UPDATE_REMOVE, .collection_max_bytes = 1}, KV_OK},
        {{.what = UPDATE_EXPIRE, .collection_max_bytes = 1}, KV_OK},
        {{.what = UPDATE_LOCK, .collection_max_bytes = 1}, KV_E_TOO_LARGE},
        {{.what = UPDATE_LOCK}, KV_OK},
        {{.what = UPDATE_APPEND}, KV_E_TOO_LARGE},
    };
    struct row root = root_row(COMPRESSED);
    for (size_t i = 0; i < sizeof CASES / sizeof *CASES; i++) {
        struct modify change;
        struct modify_base base = modify_begin(&root, NOW_HLC, VALUE_MAX_BYTES);
        modify_init(&change, &CASES[i].update, &(struct row){.kind = ROW_REGISTER});
        modify_apply(&change, &base);
        assert_int_equal(change.status, CASES[i].status);
        assert_int_equal(base.version || base.rewrites, CASES[i].status == KV_OK);
        row_release(&base.row);
        modify_deinit(&change);
    }
    row_release(&root);
}

static void only_a_backup_that_handles_pages_gets_the_image_of_a_root(void **state)
{
    for (enum support_level large = SUPPORT_NONE; large <= SUPPORT_OWN; large++) {
        struct bench b;
        bench_member(&b, 3);
        struct endpoint peer = member(&b, 2), user = client_of(&b, large);
        struct message m = message_of(&b, MSG_SCAN);
        m.scan = (struct msg_scan){.lock_log = true, .lock_images = true};
        say(&b, user, &m);
        assert_int_equal(write_directly(&b, peer, bytes_str("k"), root_row(LOCKED)), KV_OK);
        assert_int_equal(b.node->lock_log.bytes.len > 0, large == SUPPORT_OWN);
        bench_destroy(&b);
    }
}

static void a_watch_receives_roots_but_no_pages(void **state)
{
    struct bench b;
    uint8_t all[RING_PARTITIONS_MAX / 8];
    memset(all, 0xff, sizeof all);
    bench_member(&b, 3);
    struct endpoint peer = member(&b, 2), user = client(&b);
    struct message m = message_of(&b, MSG_FOLLOW);
    m.follow = (struct msg_follow){.step = FOLLOW_BEGIN, .partitions = bytes_of(all, b.node->partitions / 8)};
    say(&b, user, &m);
    assert_int_equal(write_directly(&b, peer, PAGE, row_absent()), KV_OK);
    assert_null(sent(&b, MSG_FOLLOWED));
    assert_int_equal(write_directly(&b, peer, bytes_str("k"), root_row(RAW)), KV_OK);
    assert_non_null(sent(&b, MSG_FOLLOWED));
    bench_destroy(&b);
}

static void a_scan_for_the_pages_of_a_key_reads_one_partition(void **state)
{
    struct bench b;
    bench_member(&b, 1);
    struct endpoint user = client(&b);
    struct message m = message_of(&b, MSG_SCAN);
    m.scan = (struct msg_scan){.prefix = bytes_str("k"), .pages = true, .one_partition = true};
    say(&b, user, &m);
    const struct effect *e = effect(&b, EF_STORE_RANGE);
    uint32_t partition = token_partition(key_token(bytes_str("k")), b.node->partitions);
    assert_int_equal(e->range.keys, KEYS_OF_PAGES);
    assert_int_equal(e->range.after.token, partition_first_token(partition, b.node->partitions));
    assert_int_equal(e->range.until_token, partition_first_token(partition + 1, b.node->partitions));
    bench_destroy(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_client_that_handles_pages_reads_a_root),
        cmocka_unit_test(writes_need_a_client_that_handles_pages_and_are_noted),
        cmocka_unit_test(a_write_fails_before_it_loses_an_unreadable_value),
        cmocka_unit_test(only_a_backup_that_handles_pages_gets_the_image_of_a_root),
        cmocka_unit_test(a_watch_receives_roots_but_no_pages),
        cmocka_unit_test(a_scan_for_the_pages_of_a_key_reads_one_partition),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
