/* Anti-entropy between three replicas in "eu" and two in "us". */
#include "unit/server/repair/entropy_lab.h"
#include "unit/sites.h"

#define ROWS      600u
#define MINUTE_US UINT64_C(60000000)

static uint32_t crossed;

static void count_crossings(struct lab *lab, uint32_t from, uint32_t to, struct message *m)
{
    struct blob *pack = m->type == MSG_MERGE      ? m->merge.pack
                        : m->type == MSG_COMPARED ? m->compared.pack
                                                  : NULL;
    struct bytes rest = blob_bytes(pack);
    for (struct packed_row row; (from <= 3) != (to <= 3) && rest.len; crossed++)
        assert_int_equal(pack_take(&rest, &row), KV_OK);
}

/* Each row is on some of the replicas of one data centre, as after an outage of the link. */
static struct lab *diverged(uint64_t seed)
{
    struct lab *lab = lab_create(5, 3, 64, seed);
    struct ring *single = lab->ring;
    lab->ring = sites_ring((struct sites){.epoch = 2, .eu = 3, .us = 2, .factors = "eu=3,us=2"});
    lab->meddle = count_crossings;
    for (uint32_t id = 1; id <= 5; id++)
        assert_int_equal(entropy_ring_set(lab->nodes[id], lab->now, lab->ring), KV_OK);
    ring_destroy(single);
    for (uint32_t i = 0; i < ROWS; i++) {
        static const uint32_t holders[] = {0x0e, 0x30, 0x06, 0x0c, 0x08, 0x20}; /* A bit for each member. */
        char text[LAB_KEY_MAX];
        struct row row = lab_row(lab, 1, 100);
        for (uint32_t id = 1; id <= 5; id++)
            if (holders[i % 6] & id_bit(id))
                lab_merge_row(lab, &lab->stores[id], lab_key(i, text), &row);
        row_release(&row);
    }
    crossed = 0;
    return lab;
}

static void a_row_crosses_the_link_about_once(void **state)
{
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct lab *lab = diverged(seed);
        lab_connect(lab);
        lab_run(lab, MINUTE_US);
        assert_int_equal(lab_differing(lab), 0);
        assert_in_range(crossed, ROWS, ROWS + ROWS / 10);
        for (uint32_t id = 1; id <= 5; id++)
            assert_false(entropy_spreading(lab->nodes[id]));
        lab_destroy(lab);
    }
}

static void the_next_replica_takes_over_from_a_delegate_that_is_down(void **state)
{
    struct lab *lab = diverged(1);
    lab_connect(lab);
    lab_reach(lab, 1, false);
    lab_run(lab, MINUTE_US);
    for (uint32_t id = 2; id <= 5; id++)
        assert_int_equal(lab->stores[id].count, ROWS);
    lab_destroy(lab);
}

static void comparisons_across_the_link_wait_for_the_relay(void **state)
{
    struct lab *lab = diverged(1);
    for (uint32_t id = 1; id <= 5; id++)
        entropy_defer_remote(lab->nodes[id], true);
    lab_connect(lab);
    lab_run(lab, MINUTE_US);
    assert_true(crossed == 0 && lab->stores[1].count == 4 * ROWS / 6);
    for (uint32_t id = 1; id <= 5; id++)
        entropy_defer_remote(lab->nodes[id], false);
    lab_run(lab, MINUTE_US);
    assert_int_equal(lab_differing(lab), 0);
    lab_destroy(lab);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_row_crosses_the_link_about_once),
        cmocka_unit_test(the_next_replica_takes_over_from_a_delegate_that_is_down),
        cmocka_unit_test(comparisons_across_the_link_wait_for_the_relay),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
