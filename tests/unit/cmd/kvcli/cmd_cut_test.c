/* The cut of a backup, against a model of transfers whose steps interleave at random with those of the backup. Records arrive
 * late and repeatedly, images get lost, pages are collected, and a transaction may abort although a replica has logged its commit record. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/collection_magic.h"
#include "base/prng.h"
#include "cmd/kvcli/backup/cut.h"
#include "kv_error.h"

enum { ACCOUNTS = 24, CLIENTS = 5, NODES = 3, SEEDS = 1000 };
enum step { LOCK_PRIMARY, LOCK_SECONDARY, COMMIT, RELEASE_SECONDARY, RELEASE_PRIMARY, STEPS };

/* An account whose balance is 0 does not exist. The balances add up to 0, modulo 2^64. */
struct account {
    uint8_t name;
    uint64_t balance, swept;
    struct stamp lock;
};

struct transfer {
    enum step step;
    struct account *from, *to;
    uint64_t amount;
    struct stamp
        private_lock; /* Every other client has locked a private primary after its previous transfer. */
};

struct model {
    struct prng prng;
    struct account accounts[ACCOUNTS];
    struct transfer transfers[CLIENTS];
    uint64_t hlc;
    bool logs_images;
    struct buf logs[NODES], before_backup;
    struct cut cut;
};

static struct bytes key_of(const struct account *a)
{
    return bytes_of(&a->name, 1);
}

static void log_row(struct model *m, const struct account *a, struct lock lock)
{
    struct wrapped row = {.lock = lock};
    if (a->balance) {
        row.visible = (struct row){.kind = ROW_REGISTER, .raw_size = sizeof a->balance, .stamp = {1, 1}};
        row.visible_payload = bytes_of(&a->balance, sizeof a->balance);
    }
    for (uint64_t copies = 1 + prng_below(&m->prng, 2); copies > 0; copies--)
        assert_int_equal(lock_record_append(&m->logs[prng_below(&m->prng, NODES)], key_of(a), &row), KV_OK);
}

static bool try_lock(struct model *m, struct account *a)
{
    if (!stamp_is_zero(a->lock))
        return false;
    a->lock.hlc = ++m->hlc;
    if (m->logs_images && prng_below(&m->prng, 50))
        log_row(m, a, (struct lock){.id = a->lock, .state = LOCK_HELD});
    return true;
}

static void commit(struct model *m, struct transfer *t)
{
    struct buf record = {0};
    assert_int_equal(lock_secondary_append(&record, (struct lock_secondary){key_of(t->to), t->to->lock}),
                     KV_OK);
    if (stamp_is_zero(t->private_lock)) {
        log_row(
            m, t->from,
            (struct lock){.id = t->from->lock, .state = LOCK_COMMITTED, .secondaries = buf_bytes(&record)});
    } else {
        char name[1 + PAGE_SUFFIX_BYTES] = "k" PAGE_MARKER "p";
        name[0] = (char)(t - m->transfers);
        assert_int_equal(
            lock_secondary_append(&record, (struct lock_secondary){key_of(t->from), t->from->lock}), KV_OK);
        struct wrapped row = {
            .lock = {.id = t->private_lock, .state = LOCK_COMMITTED, .secondaries = buf_bytes(&record)}};
        assert_int_equal(
            lock_record_append(&m->logs[prng_below(&m->prng, NODES)], bytes_of(name, sizeof name), &row),
            KV_OK);
    }
    buf_deinit(&record);
    uint64_t amounts[] = {0, t->from->balance, prng_u64(&m->prng), prng_u64(&m->prng)};
    t->amount = amounts[prng_below(&m->prng, 4)];
}

static void release(struct account *a, uint64_t change)
{
    a->balance += change;
    a->lock.hlc = 0;
}

static void step(struct model *m, struct transfer *t)
{
    if (t->step == LOCK_PRIMARY) {
        uint64_t from = prng_below(&m->prng, ACCOUNTS - 1);
        t->from = &m->accounts[from];
        t->to = t->from + 1 + prng_below(&m->prng, ACCOUNTS - 1 - from);
    }
    if (t->step <= LOCK_SECONDARY && !try_lock(m, t->step == LOCK_PRIMARY ? t->from : t->to))
        return;
    if (t->step == COMMIT)
        commit(m, t);
    else if (t->step == RELEASE_SECONDARY)
        release(t->to, t->amount);
    else if (t->step == RELEASE_PRIMARY)
        release(t->from, -t->amount);
    if (t->step == RELEASE_PRIMARY && (t - m->transfers) % 2 == 0)
        t->private_lock.hlc = ++m->hlc;
    t->step = (t->step + 1) % STEPS;
}

/* The last client is much slower than the others. */
static void pass_time(struct model *m, uint64_t most_steps)
{
    for (uint64_t steps = prng_below(&m->prng, most_steps); steps > 0; steps--)
        step(m, &m->transfers[prng_below(&m->prng, prng_below(&m->prng, 8) ? CLIENTS - 1 : CLIENTS)]);
}

static void deliver(struct model *m, struct buf *log)
{
    struct lock_record record;
    for (struct bytes rest = buf_bytes(log); rest.len;) {
        assert_int_equal(lock_record_take(&rest, &record), KV_OK);
        cut_note_record(&m->cut, &record);
    }
    buf_deinit(log);
}

static void poll_logs(struct model *m)
{
    for (int i = 0; i < NODES; i++) {
        deliver(m, &m->logs[i]);
        pass_time(m, 60);
    }
    if (prng_below(&m->prng, 8) == 0)
        deliver(m, &m->before_backup);
}

static void sweep(struct model *m)
{
    m->logs_images = true;
    pass_time(m, 200);
    m->logs_images = false;
    m->before_backup = m->logs[0];
    m->logs[0] = (struct buf){0};
    for (int i = 1; i < NODES; i++)
        buf_clear(&m->logs[i]);
    for (struct account *a = m->accounts; a < m->accounts + ACCOUNTS; a++) {
        a->swept = a->balance;
        if (!stamp_is_zero(a->lock))
            cut_note_locked(&m->cut, key_of(a));
        pass_time(m, 3);
    }
}

static void resolve(struct model *m)
{
    uint64_t horizon = m->hlc;
    m->logs_images = true;
    poll_logs(m);
    m->cut.horizon_hlc = horizon;
    while (m->cut.stale) {
        for (struct cut_key *key; (key = cut_take_stale(&m->cut)) != NULL; pass_time(m, 4)) {
            assert_int_equal(key->len, 1); /* A read of a private primary would only wait. */
            const struct account *a = &m->accounts[key->bytes[0]];
            while (!stamp_is_zero(a->lock))
                pass_time(m, 2);
            struct archive_row row = {.value = bytes_of(&a->balance, sizeof a->balance)};
            cut_note_read(&m->cut, key, a->balance ? &row : NULL);
        }
        poll_logs(m);
        cut_confirm(&m->cut);
        poll_logs(m);
        cut_settle(&m->cut);
        for (struct cut_key *key = m->cut.keys; key; key = key->next)
            if (key->state == CUT_KEY_READ && prng_below(&m->prng, 100) == 0)
                cut_note_collected(&m->cut, key);
    }
}

static uint64_t saved_balance(struct model *m, const struct account *a)
{
    const struct cut_key *key = cut_find(&m->cut, key_of(a));
    struct archive_row row;
    uint64_t balance = 0;
    if (!key || key->state == CUT_KEY_SWEPT)
        return a->swept;
    if (cut_row(&m->cut, key, &row) == KV_OK)
        memcpy(&balance, row.value.data, sizeof balance);
    return balance;
}

static void test_total_is_kept(void **state)
{
    FILE *spool = tmpfile();
    uint32_t torn_sweeps = 0;
    assert_non_null(spool);
    for (uint32_t seed = 1; seed <= SEEDS; seed++) {
        struct model m = {0};
        uint64_t swept = 0, saved = 0;
        prng_init(&m.prng, seed);
        cut_init(&m.cut, fileno(spool));
        for (int i = 0; i < ACCOUNTS; i++)
            m.accounts[i].name = (uint8_t)i;
        sweep(&m);
        resolve(&m);
        for (int i = 0; i < ACCOUNTS; i++) {
            swept += m.accounts[i].swept;
            saved += saved_balance(&m, &m.accounts[i]);
        }
        torn_sweeps += swept != 0;
        if (saved != 0 || m.cut.status != KV_OK)
            fail_msg("seed %u: the backup has a wrong total, or the status %d", seed, m.cut.status);
        for (int i = 0; i < NODES; i++)
            buf_deinit(&m.logs[i]);
        buf_deinit(&m.before_backup);
        cut_deinit(&m.cut);
    }
    assert_true(torn_sweeps > SEEDS / 4);
    fclose(spool);
}

static void test_roots_are_replaced_and_tickets_omitted(void **state)
{
    static const char ROOT[] = COLLECTION_MAGIC "\xec", TICKET[1 + PAGE_SUFFIX_BYTES] = "k" PAGE_MARKER;
    FILE *spool = tmpfile();
    struct cut cut;
    struct archive_row row = {.value = bytes_of(ROOT, sizeof ROOT), .expires_ms = 7};
    cut_init(&cut, fileno(spool));
    cut_note_locked(&cut, bytes_str("k"));
    struct cut_key *key = cut_take_stale(&cut);
    cut_note_read(&cut, key, &row);
    assert_true(cut_has_root(key));
    cut_note_assembled(&cut, key, bytes_str("items"));
    assert_false(cut_has_root(key));
    assert_int_equal(cut_row(&cut, key, &row), KV_OK);
    assert_true(bytes_eq(row.value, bytes_str("items")) && row.expires_ms == 7 && row.kind == ARCHIVE_PAGED);

    cut_note_locked(&cut, bytes_of(TICKET, sizeof TICKET));
    key = cut_take_stale(&cut);
    cut_note_read(&cut, key, &(struct archive_row){0});
    assert_int_equal(cut_row(&cut, key, &row), KV_E_NOT_FOUND);
    cut_deinit(&cut);
    fclose(spool);
}

static void test_partial_and_unknown_records(void **state)
{
    struct buf log = {0};
    struct lock_record record;
    assert_int_equal(lock_record_append(&log, bytes_str("key"), &(struct wrapped){.lock.id = {1, 1}}), KV_OK);
    for (size_t len = 0; len < log.len; len++)
        assert_int_equal(lock_record_take(&(struct bytes){log.data, len}, &record), KV_E_AGAIN);
    log.data[4] = 9;
    assert_int_equal(lock_record_take(&(struct bytes){log.data, log.len}, &record), KV_E_MALFORMED);
    buf_deinit(&log);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_total_is_kept),
                                       cmocka_unit_test(test_roots_are_replaced_and_tickets_omitted),
                                       cmocka_unit_test(test_partial_and_unknown_records)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
