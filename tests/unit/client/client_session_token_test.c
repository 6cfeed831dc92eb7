/* The session token: what it requires of a row, how it stays bounded, and which texts it refuses. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>

#include "client/session/session_token.h"
#include "kv_error.h"
#include "model/causal/causal.h"

#define CLUSTER_HASH 77u

static struct session_token bound_token(void)
{
    return (struct session_token){.cluster = {CLUSTER_HASH, 1, 1001}};
}

static struct row plain(uint64_t hlc)
{
    return (struct row){.kind = ROW_REGISTER, .stamp = {hlc, 5}};
}

/* The counter that results if `member` adds to `base` at time `hlc`. */
static struct row added(const struct row *base, uint32_t member, uint64_t hlc)
{
    struct causal_op op = {.kind = ROW_COUNTER, .verb = CAUSAL_ADD, .key = bytes_str("k"), .amount = 1};
    struct causal_author author = {member, member, hlc, CAUSAL_STATE_MAX_BYTES, 0};
    struct causal_outcome out;
    assert_int_equal(causal_apply(base, NULL, &op, &author, &out), KV_OK);
    return out.row;
}

static struct session_entry entry_of(const char *key, const struct row *row)
{
    struct blob *name = blob_copy(bytes_str(key));
    struct session_entry e;
    assert_int_equal(session_entry_of(name, row, &e), KV_OK);
    blob_unref(name);
    return e;
}

static int add(struct session_token *t, const char *key, struct row row, bool settled)
{
    struct session_entry e = entry_of(key, &row);
    e.settled = settled;
    int rc = session_token_add(t, &e, row_is_mergeable(&row) ? &row : NULL);
    session_entry_release(&e);
    return rc;
}

static const char *key_of(uint32_t number)
{
    static char key[16];
    (void)snprintf(key, sizeof key, "key-%u", number);
    return key;
}

static void a_larger_stamp_satisfies_only_plain_versions(void **state)
{
    struct row none = row_absent(), old = plain(10), tombstone = plain(20), late = plain(90);
    tombstone.flags = ROW_TOMBSTONE;
    struct row mine = added(&none, 1, 30), rival = added(&none, 2, 40), both = row_ref(&mine);
    struct row after_delete = added(&tombstone, 3, 50);
    assert_int_equal(row_merge(&both, &rival, NULL), KV_OK);

    struct session_entry e = entry_of("k", &tombstone);
    assert_true(session_entry_met_by(&e, &tombstone) && session_entry_met_by(&e, &late));
    assert_true(session_entry_met_by(&e, &after_delete));
    assert_false(session_entry_met_by(&e, &old) || session_entry_met_by(&e, &none));
    assert_false(session_entry_met_by(&e, &rival));
    session_entry_release(&e);

    e = entry_of("k", &mine);
    assert_true(session_entry_met_by(&e, &both) && session_entry_met_by(&e, &late));
    assert_false(session_entry_met_by(&e, &rival) || session_entry_met_by(&e, &old));
    session_entry_release(&e);

    struct session_token t = bound_token();
    assert_int_equal(add(&t, "k", mine, false), KV_OK);
    assert_int_equal(add(&t, "k", rival, false), KV_OK);
    assert_int_equal(t.count, 2);
    assert_int_equal(add(&t, "k", both, false), KV_OK);
    assert_int_equal(t.count, 1);
    session_token_deinit(&t);
    struct row *rows[] = {&mine, &rival, &both, &after_delete};
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        row_release(rows[i]);
}

static void no_key_is_forgotten_and_the_text_stays_bounded(void **state)
{
    enum { KEYS = 3000 };
    struct session_token t = bound_token();
    char text[KV_SESSION_TOKEN_BYTES], again[KV_SESSION_TOKEN_BYTES];
    assert_int_equal(add(&t, "unsettled", plain(1), false), KV_OK);
    for (uint32_t i = 0; i < KEYS; i++) {
        assert_int_equal(add(&t, key_of(i), plain(2 + i), true), KV_OK);
        assert_false(session_token_needs_majority(&t, bytes_str(key_of(i))));
        if (i % 50)
            continue;
        session_token_encode(&t, text);
        session_token_deinit(&t);
        assert_int_equal(session_token_decode(bytes_str(text), &t), KV_OK);
        session_token_encode(&t, again);
        assert_string_equal(text, again);
    }
    for (uint32_t i = 0; i < KEYS; i++)
        assert_true(session_token_knows(&t, bytes_str(key_of(i))));
    assert_true(session_token_needs_majority(&t, bytes_str(key_of(0))));
    assert_non_null(session_token_unsettled(&t, bytes_str("unsettled")));
    assert_int_equal(t.hlc, 1 + KEYS);
    session_token_deinit(&t);
}

static void an_unsettled_version_is_refused_when_there_is_no_room(void **state)
{
    struct session_token t = bound_token();
    uint32_t count = 0;
    while (add(&t, key_of(count), plain(1), false) == KV_OK)
        count++;
    assert_int_equal(t.count, count);
    assert_int_equal(add(&t, key_of(count), plain(1), false), KV_E_OVERLOADED);
    assert_false(session_token_knows(&t, bytes_str(key_of(count))));
    assert_int_equal(add(&t, key_of(7), plain(2), false), KV_OK);

    assert_int_equal(add(&t, key_of(count), plain(1), true), KV_OK);
    assert_true(session_token_needs_majority(&t, bytes_str(key_of(count))));
    for (int i = 0; i < 2; i++)
        session_token_settle(&t, session_token_next_unsettled(&t));
    assert_int_equal(add(&t, key_of(count + 1), plain(1), false), KV_OK);
    assert_true(session_token_needs_majority(&t, bytes_str(key_of(0))));
    session_token_deinit(&t);
}

static void a_write_to_a_mergeable_key_does_not_stand_for_the_summary(void **state)
{
    struct session_token t = bound_token();
    struct row none = row_absent(), row = added(&none, 1, 30);
    session_token_summarize(&t, bytes_str("k"));
    assert_int_equal(add(&t, "k", row, false), KV_OK);
    assert_true(session_token_needs_majority(&t, bytes_str("k")));
    assert_int_equal(add(&t, "k", plain(40), false), KV_OK);
    assert_false(session_token_needs_majority(&t, bytes_str("k")));
    session_token_summarize(&t, bytes_str("k"));
    assert_true(session_token_needs_majority(&t, bytes_str("k")));
    row_release(&row);
    session_token_deinit(&t);
}

static void a_token_follows_its_cluster_and_no_other(void **state)
{
    struct member members[] = {{.id = 1, .store_id = 11}, {.id = 2, .store_id = 22}};
    struct ring_value ring = {.next_id = 3, .member_count = 2, .members = members};
    struct ring_value shrunk = {.next_id = 3, .member_count = 1, .members = members + 1};
    struct ring_value founder_only = {.next_id = 2, .member_count = 1, .members = members};
    struct session_token t = {0};
    assert_true(session_token_bind(&t, CLUSTER_HASH, &ring));
    assert_false(session_token_bind(&t, CLUSTER_HASH + 1, &ring));
    members[0].store_id = 99;
    assert_false(session_token_bind(&t, CLUSTER_HASH, &ring));
    assert_true(session_token_bind(&t, CLUSTER_HASH, &shrunk));
    assert_int_equal(t.cluster.member, 2);
    assert_false(session_token_bind(&t, CLUSTER_HASH, &founder_only));
}

static void expect_refused(const char *text, size_t len)
{
    struct session_token t;
    assert_int_equal(session_token_decode(bytes_of(text, len), &t), KV_E_INVALID);
    assert_null(t.entries);
}

static void damaged_and_impossible_texts_are_refused(void **state)
{
    struct session_token t = bound_token();
    struct row none = row_absent(), row = added(&none, 1, 30);
    char text[2 * KV_SESSION_TOKEN_BYTES];
    assert_int_equal(add(&t, "a", plain(10), true), KV_OK);
    assert_int_equal(add(&t, "k", row, false), KV_OK);
    session_token_encode(&t, text);
    size_t len = strlen(text);
    for (size_t i = 0; i < len; i++) {
        char was = text[i];
        expect_refused(text, i);
        text[i] = was == 'A' ? 'B' : 'A';
        expect_refused(text, len);
        text[i] = was;
    }
    memset(text + len, 'A', sizeof text - len);
    expect_refused(text, len + 1);
    expect_refused(text, sizeof text);

    t.hlc = 29;
    session_token_encode(&t, text);
    expect_refused(text, strlen(text));
    t.hlc = 30;
    t.entries[1].key->data[0] = 'x'; /* The version vector now belongs to another key. */
    session_token_encode(&t, text);
    expect_refused(text, strlen(text));
    row_release(&row);
    session_token_deinit(&t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_larger_stamp_satisfies_only_plain_versions),
        cmocka_unit_test(no_key_is_forgotten_and_the_text_stays_bounded),
        cmocka_unit_test(an_unsettled_version_is_refused_when_there_is_no_room),
        cmocka_unit_test(a_write_to_a_mergeable_key_does_not_stand_for_the_summary),
        cmocka_unit_test(a_token_follows_its_cluster_and_no_other),
        cmocka_unit_test(damaged_and_impossible_texts_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
