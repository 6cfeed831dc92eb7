/* A client that has no memory for a good answer reports its own lack, and blames no node. */
#include "unit/client/client_support.h"
#include "unit/oom.h"

static struct world w;

/* Delivers the answer to the only pending request while every allocation fails. */
static void answer_without_memory(struct message m)
{
    struct client *c = w.client;
    uint32_t slot = 0;
    while (!c->slots[slot].request)
        slot++;
    const struct try *t = c->slots[slot].request->tries;
    assert_int_equal(t->state, TRY_SENT);
    m.id = client_id(c, t->request, t->number);
    m.cluster = c->cluster_hash;
    m.ring_epoch = FAKE_EPOCH;
    oom_after(0);
    client_message(c, w.now_us, t->node->slot, &m);
    assert_true(oom_end() > 0);
    world_run(&w, 10 * SECOND);
    assert_null(strstr(w.log, "damaged_value"));
}

/* `update` is NULL for a get. The answer has a compressed value. */
static struct outcome ask_without_memory(const struct kv_update *update)
{
    struct outcome o = {0};
    const struct client_order order = {.op = update ? CLIENT_UPDATE : CLIENT_GET,
                                       .key = bytes_str("key"),
                                       .update = update,
                                       .callback.result = on_outcome,
                                       .arg = &o};
    assert_int_equal(world_order(&w, &order), KV_OK);
    answer_without_memory((struct message){
        .type = MSG_RESPONSE, .response = {.asked = 3, .acked = 2, .row = *world_row(&w, "key")}});
    return o;
}

static void a_read_fails_for_lack_of_memory(void **state)
{
    (void)state;
    assert_int_equal(ask_without_memory(NULL).status, KV_E_NO_MEMORY);
    assert_int_equal(ask_without_memory(&(struct kv_update){.what = KV_READ}).status, KV_E_NO_MEMORY);
}

static void a_write_asks_for_its_answer_again(void **state)
{
    (void)state;
    struct outcome o = ask_without_memory(&(struct kv_update){.what = KV_REMOVE, .before = true});
    assert_int_equal(o.status, KV_OK);
    assert_true(w.seen[w.seen_count - 1].flags & REQ_AGAIN);
}

static void note_status(const struct kv_stats *stats, void *status)
{
    *(int *)status = stats->status;
}

static void a_report_fails_for_lack_of_memory(void **state)
{
    (void)state;
    static struct stat_value stats[10000];
    int status = KV_OK;
    const struct client_order order = {.op = CLIENT_STATS, .callback.stats = note_status, .arg = &status};
    assert_int_equal(world_order(&w, &order), KV_OK);
    answer_without_memory((struct message){.type = MSG_STATS, .stats = {.count = 10000, .stats = stats}});
    assert_int_equal(status, KV_E_NO_MEMORY);
}

static int begin(void **state)
{
    (void)state;
    static const uint8_t zeros[4096];
    const struct client_order put = {
        .op = CLIENT_PUT, .key = bytes_str("key"), .value = bytes_of(zeros, sizeof zeros)};
    world_init(&w, 3, 0, NULL);
    world_warm_all(&w);
    assert_int_equal(world_order(&w, &put), KV_OK);
    world_drain(&w);
    return 0;
}

static int end(void **state)
{
    (void)state;
    world_deinit(&w);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_read_fails_for_lack_of_memory, begin, end),
        cmocka_unit_test_setup_teardown(a_write_asks_for_its_answer_again, begin, end),
        cmocka_unit_test_setup_teardown(a_report_fails_for_lack_of_memory, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
