/* The access list: its text, its revocations, and the merge on which a restored authority relies. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>

#include "base/prng.h"
#include "kv_error.h"
#include "model/access/list.h"

#define HEAD   "gureum access list 1\nshop\t9\n"
#define PREFIX "4AAAAAAAAAAAAAAAAAAAAAAA"

static struct access_list parsed(const char *text)
{
    struct access_list l;
    assert_int_equal(access_list_parse(bytes_str(text), &l), KV_OK);
    return l;
}

static void the_text_round_trips(void **state)
{
    const char *text =
        HEAD "later\tx\t2\tan unknown kind\nuser\tanna\t3\tanna:read:a\tb:00:11\nuser\tbert\t9\t\n";
    struct access_list l = parsed(text);
    struct buf again = {0};
    assert_string_equal(l.cluster, "shop");
    assert_int_equal(l.number, 9);
    assert_string_equal(access_list_find(&l, ACCESS_USER, "anna")->data, "anna:read:a\tb:00:11");
    assert_null(access_list_find(&l, ACCESS_USER, "x"));
    assert_int_equal(access_list_format(&l, &again), KV_OK);
    assert_string_equal(again.data, text);
    buf_deinit(&again);
    access_list_deinit(&l);
}

static void malformed_texts_are_refused(void **state)
{
    static const char *const TEXTS[] = {
        "",
        "gureum access list 1\n",
        "gureum access list 2\nshop\t9\n",
        "gureum access list 1\nshop\t0\n",
        "gureum access list 1\nshop\t9223372036854775807\n",
        "gureum access list 1\n12345678901234567890123456789012\t9\n",
        HEAD "user\tanna\t3\tcut",
        HEAD "\n",
        HEAD "user\tanna\t3\n",
        HEAD "user\t\t3\t\n",
        HEAD "user\tanna\t10\t\n",
        HEAD "user\tanna\t03\t\n",
        HEAD "user\tbert\t3\t\nuser\tanna\t3\t\n",
        HEAD "user\tanna\t3\t\nuser\tanna\t4\t\n",
        HEAD "revoked\t0x12\t3\t\n",
        HEAD "through\t" PREFIX "FFFFFFFF\t3\t\n",
        HEAD "through\t12\t3\t\n",
    };
    struct access_list l;
    for (size_t i = 0; i < sizeof TEXTS / sizeof *TEXTS; i++) {
        assert_int_equal(access_list_parse(bytes_str(TEXTS[i]), &l), KV_E_MALFORMED);
        assert_null(l.entries);
    }
    assert_int_equal(access_list_parse(bytes_of(HEAD "\0\n", sizeof HEAD + 1), &l), KV_E_MALFORMED);
    assert_int_equal(access_list_parse(bytes_of(HEAD, ACCESS_LIST_MAX_BYTES + 1), &l), KV_E_TOO_LARGE);
}

static bool note_serial(const char *serial, const char *data, void *seen)
{
    return buf_printf(seen, "%s=%s ", serial + strlen(serial) - 2, data) == KV_OK;
}

static void a_sequence_is_revoked_through_a_number(void **state)
{
    struct access_list l =
        parsed(HEAD "revoked\t0A\t1\ta\nrevoked\t" PREFIX "00000002\t1\tb\n"
                    "through\t" PREFIX "00000003\t2\tc\nthrough\t" PREFIX "00000005\t3\td\n");
    struct buf seen = {0};
    assert_true(access_list_revokes(&l, "0A"));
    assert_true(access_list_revokes(&l, PREFIX "00000001"));
    assert_true(access_list_revokes(&l, PREFIX "00000005"));
    assert_false(access_list_revokes(&l, PREFIX "00000006"));
    assert_false(access_list_revokes(&l, "400000000000000000000000"
                                         "00000001"));
    assert_true(access_list_each_revoked(&l, note_serial, &seen));
    assert_string_equal(seen.data, "0A=a 02=b 01=c 03=c 04=d 05=d ");
    buf_deinit(&seen);
    access_list_deinit(&l);
}

static void a_newer_list_does_not_cover_a_change_that_it_has_missed(void **state)
{
    struct access_list held = parsed("gureum access list 1\nshop\t5\nuser\tanna\t5\t\n");
    struct access_list revives = parsed(HEAD "user\tanna\t3\tanna\n"), omits = parsed(HEAD);
    assert_false(access_list_covers(&revives, &held));
    assert_false(access_list_covers(&omits, &held));
    assert_int_equal(access_list_merge(&revives, &held), KV_OK);
    assert_true(access_list_covers(&revives, &held));
    assert_string_equal(access_list_find(&revives, ACCESS_USER, "anna")->data, "");
    access_list_deinit(&held);
    access_list_deinit(&revives);
    access_list_deinit(&omits);
}

/* ---- Seeds: an authority that is restored at random, and nodes that it reaches at random ---- */

enum { NODES = 4, NAMES = 6, STEPS = 120, SEEDS = 200 };

static void copy(struct access_list *to, const struct access_list *from)
{
    access_list_deinit(to);
    assert_int_equal(access_list_merge(to, from), KV_OK);
}

static void offer(struct access_list *node, const struct access_list *list)
{
    if (list->number > node->number && access_list_covers(list, node))
        copy(node, list);
}

struct world {
    struct access_list authority, backup, nodes[NODES];
    uint64_t clock;
    uint64_t changed[NAMES]; /* The latest change of each user that any node has taken. */
};

static void fetch(struct world *w, uint64_t reached)
{
    for (uint32_t i = 0; i < NODES; i++)
        if (reached >> i & 1)
            assert_int_equal(access_list_merge(&w->authority, &w->nodes[i]), KV_OK);
    w->authority.number = ++w->clock;
}

static void change(struct world *w, struct prng *p)
{
    uint64_t reached = prng_u64(p), user = prng_below(p, NAMES);
    const char name[] = {(char)('a' + user), 0};
    fetch(w, reached);
    assert_int_equal(
        access_list_put(&w->authority, ACCESS_USER, name, w->clock, prng_below(p, 2) ? "line" : ""), KV_OK);
    for (uint32_t i = 0; i < NODES; i++) {
        if (!(reached >> i & 1))
            continue;
        offer(&w->nodes[i], &w->authority);
        assert_int_equal(w->nodes[i].number, w->clock); /* A node that was asked never refuses. */
        w->changed[user] = w->clock;
    }
}

static void run_seed(uint64_t seed)
{
    struct world w = {0};
    struct prng p;
    prng_init(&p, seed);
    for (uint32_t step = 0; step < STEPS; step++) {
        uint64_t what = prng_below(&p, 8), to = prng_below(&p, NODES);
        if (what == 0)
            copy(&w.backup, &w.authority);
        else if (what == 1)
            copy(&w.authority, &w.backup);
        else if (what < 5)
            change(&w, &p);
        else
            offer(&w.nodes[to], &w.nodes[(to + 1 + prng_below(&p, NODES - 1)) % NODES]);
    }
    fetch(&w, UINT64_MAX);
    for (uint32_t user = 0; user < NAMES; user++) {
        const struct access_entry *e =
            access_list_find(&w.authority, ACCESS_USER, (char[]){(char)('a' + user), 0});
        if ((e ? e->number : 0) < w.changed[user])
            fail_msg("seed %llu has lost a change", (unsigned long long)seed);
    }
    for (uint32_t i = 0; i < NODES; i++) {
        assert_true(access_list_covers(&w.authority, &w.nodes[i]));
        access_list_deinit(&w.nodes[i]);
    }
    access_list_deinit(&w.authority);
    access_list_deinit(&w.backup);
}

static void no_change_that_a_node_has_taken_is_lost(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++)
        run_seed(seed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_text_round_trips),
        cmocka_unit_test(malformed_texts_are_refused),
        cmocka_unit_test(a_sequence_is_revoked_through_a_number),
        cmocka_unit_test(a_newer_list_does_not_cover_a_change_that_it_has_missed),
        cmocka_unit_test(no_change_that_a_node_has_taken_is_lost),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
