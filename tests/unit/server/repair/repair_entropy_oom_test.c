/* Anti-entropy and taking over without memory: from the n-th allocation on none succeeds for a while, for every n.
 * Nothing breaks or leaks, and with memory back all homes become equal, and a new home whole. */
#include "unit/oom.h"
#include "unit/server/repair/takeover_lab.h"

static int left; /* allocations that a node may still make; INT_MAX: all it wants */
static int refused;

static void starve(bool before)
{
    if (before) {
        oom_after(left);
        return;
    }
    left = oom_left;
    refused += oom_end();
}

static struct lab *damaged_lab(void)
{
    struct lab *lab = lab_create(3, 3, 4, 21);
    for (uint32_t i = 0; i < 40; i++) {
        uint64_t version = prng_below(&lab->prng, 3);
        lab_put(lab, i, version, 50 + version * 100, 1 + (uint32_t)prng_below(&lab->prng, 7));
    }
    lab->around = starve;
    return lab;
}

static void homes_become_equal(void **state)
{
    int runs = 0;
    for (bool enough = false; !enough; runs++) {
        struct lab *lab = damaged_lab();
        lab_connect(lab);
        left = runs;
        refused = 0;
        lab_run(lab, 2 * ENTROPY_RETURN_US);
        enough = refused == 0;
        left = INT_MAX;
        lab_run(lab, ENTROPY_ROUND_US + ENTROPY_ROUND_US / 4);
        assert_int_equal(lab_differing(lab), 0);
        assert_int_equal(lab_counters(lab).malformed, 0);
        lab_destroy(lab);
    }
    assert_in_range(runs, 50, 2000);
}

enum { LEAF_ROWS = COMPARE_DIGESTS_MAX / (TREE_LEAVES / 2) + 1 };

/* The lab's stores are sorted arrays, which fill much faster leaf by leaf than in random order. */
static void choose_keys(uint32_t keys[TREE_LEAVES][LEAF_ROWS])
{
    uint32_t counts[TREE_LEAVES] = {0};
    for (uint32_t i = 0, chosen = 0; chosen < TREE_LEAVES * LEAF_ROWS; i++) {
        char key[LAB_KEY_MAX];
        uint32_t leaf = token_leaf(key_token(lab_key(i, key)), 1);
        if (counts[leaf] < LEAF_ROWS) {
            keys[leaf][counts[leaf]++] = i;
            chosen++;
        }
    }
}

/* The replicas differ in every second leaf, and those leaves hold more rows than one comparison can list.
 * Each leaf fits into one page, so the read cursor first needs memory when the second range begins. */
static struct lab *lab_with_two_ranges(uint32_t keys[TREE_LEAVES][LEAF_ROWS])
{
    struct lab *lab = lab_create(2, 2, 1, 21);
    for (uint32_t leaf = 0; leaf < TREE_LEAVES; leaf += 2) {
        for (uint32_t i = 0; i < LEAF_ROWS; i++)
            lab_put(lab, keys[leaf][i], 0, 1, 3);
        lab_put(lab, keys[leaf][0], 1, 1, 1);
    }
    lab->around = starve;
    return lab;
}

static void a_session_waits_for_memory_between_ranges(void **state)
{
    uint32_t keys[TREE_LEAVES][LEAF_ROWS];
    choose_keys(keys);
    int runs = 0;
    do {
        struct lab *lab = lab_with_two_ranges(keys);
        lab_connect(lab);
        left = runs++;
        refused = 0;
        lab_run(lab, 2 * ENTROPY_RETURN_US);
        left = INT_MAX;
        if (refused)
            lab_run(lab, ENTROPY_ROUND_US + ENTROPY_ROUND_US / 4);
        assert_int_equal(lab_differing(lab), 0);
        lab_destroy(lab);
    } while (refused);
    assert_in_range(runs, 10, 200);
}

static void a_new_home_becomes_whole(void **state)
{
    int runs = 0;
    for (bool enough = false; !enough; runs++) {
        struct lab *lab = lab_joining(4, 40, 50, 21);
        lab->around = starve;
        lab_connect(lab);
        filled = runs % 2;
        uint32_t total = want_all(lab);
        left = runs / 2;
        refused = 0;
        lab_run(lab, SECOND / 10);
        enough = refused == 0;
        left = INT_MAX;
        lab_run(lab, 60 * SECOND);
        assert_int_equal(take_whole(lab), total);
        lab_destroy(lab);
    }
    assert_in_range(runs, 20, 2000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(homes_become_equal),
        cmocka_unit_test(a_session_waits_for_memory_between_ranges),
        cmocka_unit_test(a_new_home_becomes_whole),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
