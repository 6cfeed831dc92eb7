/* What a node tells its peers while its store repairs a damaged table. */
#include "unit/server/node/node_support.h"

static uint32_t damage_after(struct bench *b, enum tables_state state)
{
    step(b, &(struct event){.type = EV_TICK, .table_repair.state = state});
    return health_condition(b->node).problems & (PROBLEM_DAMAGED | PROBLEM_DAMAGE_NEEDS_SPACE);
}

static void a_node_is_damaged_from_the_first_failed_read(void **state)
{
    static struct bench b;
    bench_member(&b, 3);
    assert_int_equal(damage_after(&b, TABLES_NEED_SPACE), PROBLEM_DAMAGED | PROBLEM_DAMAGE_NEEDS_SPACE);
    assert_int_equal(damage_after(&b, TABLES_BEING_COPIED), PROBLEM_DAMAGED);
    assert_int_equal(damage_after(&b, TABLES_SOUND), 0);
    bench_destroy(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_node_is_damaged_from_the_first_failed_read)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
