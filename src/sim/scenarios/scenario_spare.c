/* A command on many keys meets a lock under the key "k" (client/lock/spare.h). */
#include "client/lock/spare.h"
#include "sim/scenarios/scenario_table.h"
#include "sim/scenarios/writer.h"

struct stage {
    struct run *run;
    struct writer holder, bulk;
    struct spare spare;
    uint32_t at[PREFERENCE_MAX];
};

static void begin_stage(struct stage *s, struct run *r)
{
    *s = (struct stage){.run = r, .holder.kv = sim_kv_create(sim_of(r)), .bulk.kv = sim_kv_create(sim_of(r))};
    places_of(r, "k", s->at);
    writer_connect(r, &s->holder, s->at[0]);
    writer_connect(r, &s->bulk, s->at[1]);
}

static void end_stage(struct stage *s)
{
    sim_kv_destroy(s->holder.kv);
    sim_kv_destroy(s->bulk.kv);
    expect_put(s->run, "k", "last", true); /* The final checks know only the values of puts. */
}

/* With KV_IF_STAMP, the write succeeds only if nobody else has written since the holder's previous write. */
static bool write_lock(struct stage *s, enum kv_condition condition, struct lease lock)
{
    char text[LEASE_MAX_BYTES];
    struct kv_update set = {.condition = condition, .stamp = s->holder.version};
    writer_submit(&s->holder, s->at[0], 0,
                  (struct client_order){.op = CLIENT_UPDATE,
                                        .key = bytes_str("k"),
                                        .value = bytes_of(text, lease_format(&lock, text)),
                                        .update = &set});
    return writer_await(s->run, &s->holder) == KV_OK;
}

static void on_answer(const struct kv_result *result, void *stage)
{
    struct stage *s = stage;
    spare_answered(&s->spare, sim_kv_time_ms(s->bulk.kv), result);
    writer_on_result(result, &s->bulk);
}

static void take_step(struct stage *s)
{
    const struct spare *job = &s->spare;
    struct client_order order = {.op = CLIENT_GET,
                                 .key = job->order.key,
                                 .request = &job->request,
                                 .callback.result = on_answer,
                                 .arg = s};
    if (job->step == SPARE_UPDATE) {
        order.op = CLIENT_UPDATE;
        order.update = &job->update;
        order.value = bytes_of(job->update.value, job->update.value_len);
    }
    s->bulk.busy = true;
    KV_ASSERT(sim_kv_submit(s->bulk.kv, &order) == KV_OK);
    (void)writer_await(s->run, &s->bulk);
}

/* The command reads the key, and pauses before its write. */
static void begin_command(struct stage *s, enum spare_intent intent, struct bytes value)
{
    spare_init(&s->spare, &(struct spare_order){intent, bytes_str("k"), value, {.timeout_ms = PATIENT_MS}});
    take_step(s);
}

static enum spare_step end_command(struct stage *s)
{
    while (!s->bulk.busy && (s->spare.step == SPARE_READ || s->spare.step == SPARE_UPDATE))
        take_step(s);
    return s->spare.step;
}

static void lock_taken_during_flush(struct run *r)
{
    static const enum spare_intent INTENTS[] = {SPARE_DELETE, SPARE_REPLACE, SPARE_REPLACE_LATER};
    const struct lease free = {.token = 1}, held = {.held = true, .token = 2, .lease_ms = 1000};
    struct stage s;
    begin_stage(&s, r);
    for (size_t i = 0; i < sizeof INTENTS / sizeof *INTENTS; i++) {
        expect(r, write_lock(&s, KV_ALWAYS, free), "the lock is released");
        begin_command(&s, INTENTS[i], bytes_str("other"));
        expect(r, write_lock(&s, KV_IF_STAMP, held), "the lock is taken after the command has read it");
        expect(r, end_command(&s) == SPARE_SPARED, "the command spares the new holder");
        rest(r, 5000);
        begin_command(&s, INTENTS[i], bytes_str("other"));
        expect(r, end_command(&s) == SPARE_SPARED, "a held lock is spared although its version is old");
        expect(r, write_lock(&s, KV_IF_STAMP, free), "the holder still has its version");
    }
    begin_command(&s, SPARE_DELETE, bytes_str(""));
    expect(r, end_command(&s) == SPARE_DONE, "the free lock is deleted");
    begin_command(&s, SPARE_DELETE, bytes_str(""));
    expect(r, write_lock(&s, KV_IF_ABSENT, held), "the lock is created after a second command has missed it");
    expect(r, end_command(&s) == SPARE_SPARED, "the second command spares the new holder");
    end_stage(&s);
}
SCENARIO(lock_taken_during_flush, 5, "a lock is taken between a bulk command's read and its write");

static void on_restored(const struct kv_result *result, void *stage)
{
    struct stage *s = stage;
    struct lease lock;
    expect(s->run,
           lease_parse(bytes_of(result->value, result->value_len), &lock) && !lock.held && lock.lease_ms == 0,
           "the restored lock is free, because its time has passed since the backup");
    writer_on_result(result, &s->bulk);
}

static void lock_returns_from_backup(struct run *r)
{
    const struct lease held = {.held = true, .token = 5, .lease_ms = 3000};
    char text[LEASE_MAX_BYTES], room[LEASE_MAX_BYTES];
    struct stage s;
    begin_stage(&s, r);
    expect(r, write_lock(&s, KV_ALWAYS, held), "the lock is taken");
    struct bytes saved = spare_save(bytes_of(text, lease_format(&held, text)), s.holder.version, room);
    expect(r, write_lock(&s, KV_IF_STAMP, (struct lease){.token = 6}), "a later holder releases the lock");
    begin_command(&s, SPARE_REPLACE, saved);
    expect(r, end_command(&s) == SPARE_SPARED, "a restore does not lower the token");
    expect(r, writer_update(r, &s.holder, s.at[0], (struct kv_update){.what = KV_REMOVE}) == KV_OK,
           "the key is lost");
    rest(r, 5000);
    begin_command(&s, SPARE_CREATE, saved);
    expect(r, end_command(&s) == SPARE_DONE, "a restore creates the lock again");
    struct client_order get = {
        .op = CLIENT_GET, .key = bytes_str("k"), .callback.result = on_restored, .arg = &s};
    s.bulk.busy = true;
    KV_ASSERT(sim_kv_submit(s.bulk.kv, &get) == KV_OK);
    expect(r, writer_await(r, &s.bulk) == KV_OK, "the restored lock is read");
    end_stage(&s);
}
SCENARIO(lock_returns_from_backup, 5, "a lock is restored over a later token, and after its hold has ended");
