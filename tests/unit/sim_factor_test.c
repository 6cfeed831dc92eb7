/* A change of the replication factor that meets other faults at a chosen moment. */
#include "sim_support.h"

#include "sim/operator.h"
#include "sim/rings.h"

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

/* Other replicas may have to stream from the damaged one before the change can end. */
static void a_damaged_replica_is_repaired_while_the_factor_is_lowered(void **state)
{
    (void)state;
    struct sim *s = cluster(1, 5);
    struct ring_operator *o = operator_create(s);
    struct ring_change change = {.kind = RING_REPLICATION};
    uint32_t at[PREFERENCE_MAX];
    uint64_t token = key_token(bytes_str("key"));
    places(s, "key", at);
    put_ok(s, sim_client(s), at[0], "key", "value", NULL);
    expect(s, replication_set(&change.replication, DATACENTER_DEFAULT, 2) && operator_ask_for(o, &change));
    expect(s, sim_run_until(s, is_pending, NULL, 10 * SECOND_US));
    expect(s, sim_run_until(s, has_streamed, &at[0], 10 * SECOND_US));
    sim_pause(s, at[3]); /* Two nodes that have not finished streaming keep the change in PENDING. */
    sim_pause(s, at[4]);
    sim_tear(s, at[0], (struct token_run){token, token});
    expect(s, sim_unmended(s) == at[0]);
    expect(s, sim_run_until(s, is_repaired, NULL, 15 * SECOND_US) && is_pending(s, NULL));
    operator_destroy(o);
    sim_destroy(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_damaged_replica_is_repaired_while_the_factor_is_lowered),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
