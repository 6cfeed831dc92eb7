/* A change of the replication factor that meets other faults at a chosen moment. */
#include "unit/sim/sim_support.h"

#include "sim/world/operator.h"
#include "sim/world/rings.h"

static bool is_pending(struct sim *s, void *arg)
{
    (void)arg;
    return sim_ring(s)->value.phase == RING_PENDING;
}

static bool has_streamed(struct sim *s, void *node)
{
    return sim_node(s, *(const uint32_t *)node)->gains.whole != 0;
}

static bool is_repaired(struct sim *s, void *arg)
{
    (void)arg;
    return sim_unmended(s) == 0;
}

static struct ring_operator *begin_lowering(struct sim *s)
{
    struct ring_operator *o = operator_create(s);
    struct ring_change change = {.kind = RING_REPLICATION};
    expect(s, replication_set(&change.replication, DATACENTER_DEFAULT, 2) && operator_ask_for(o, &change));
    expect(s, sim_run_until(s, is_pending, NULL, 10 * SECOND_US));
    return o;
}

/* Other replicas may have to stream from the damaged one before the change can end. */
static void a_damaged_replica_is_repaired_while_the_factor_is_lowered(void **state)
{
    (void)state;
    struct sim *s = cluster(1, 5);
    uint32_t at[PREFERENCE_MAX];
    uint64_t token = key_token(bytes_str("key"));
    places(s, "key", at);
    put_ok(s, sim_client(s), at[0], "key", "value", NULL);
    struct ring_operator *o = begin_lowering(s);
    expect(s, sim_run_until(s, has_streamed, &at[0], 10 * SECOND_US));
    sim_pause(s, at[3]); /* Two nodes that have not finished streaming keep the change in PENDING. */
    sim_pause(s, at[4]);
    sim_tear(s, at[0], (struct token_run){token, token});
    expect(s, sim_unmended(s) == at[0]);
    expect(s, sim_run_until(s, is_repaired, NULL, 15 * SECOND_US) && is_pending(s, NULL));
    operator_destroy(o);
    sim_destroy(s);
}

static bool is_stable(struct sim *s, void *arg)
{
    (void)arg;
    return sim_ring(s)->value.phase == RING_STABLE;
}

static void two_damaged_replicas_do_not_wait_for_each_other(void **state)
{
    (void)state;
    struct sim *s = cluster(1, 3);
    struct ring_operator *o = begin_lowering(s);
    sim_kill(s, 3);
    sim_tear(s, 1, (struct token_run){0, UINT64_MAX});
    sim_tear(s, 2, (struct token_run){0, UINT64_MAX});
    expect(s, operator_ask(o, RING_REMOVE, 3, 0));
    expect(s, sim_run_until(s, is_stable, NULL, 120 * SECOND_US) && sim_ring(s)->homes == 2);
    operator_destroy(o);
    sim_destroy(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_damaged_replica_is_repaired_while_the_factor_is_lowered),
        cmocka_unit_test(two_damaged_replicas_do_not_wait_for_each_other),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
