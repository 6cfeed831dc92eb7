/* See backup_txn.h. */
#include "cmd/kvcli/backup/backup_txn.h"

#include <unistd.h>

#include "report/json_causal.h"
#include "app/stop.h"
#include "base/assert.h"
#include "client/lock/spare.h"
#include "model/lock.h"

#define POLL_MS       250u
#define READS_MAX     128u   /* Strict reads in flight. */
#define PATIENCE_MS   40000u /* While no read succeeds. It exceeds the longest grace period of a lock. */
#define ROUNDS_MAX    10000u
#define RETRY_WAIT_US 200000u

void backup_txn_begin(struct backup_txn *t, struct cli *cli, int spool)
{
    KV_ASSERT(PATIENCE_MS * UINT64_C(1000) > lock_grace_us(&(struct lock){.retries = UINT8_MAX}, 0));
    *t = (struct backup_txn){.logs = {.cli = cli, .cut = &t->cut}, .polled_ms = cli_now_ms()};
    cut_init(&t->cut, spool);
    t->consistency = lock_logs_open(&t->logs);
}

void backup_txn_deinit(struct backup_txn *t)
{
    lock_logs_deinit(&t->logs);
    cut_deinit(&t->cut);
}

static void poll_logs(struct backup_txn *t)
{
    if (t->consistency != CONSISTENT)
        return;
    if (!lock_logs_poll(&t->logs))
        t->consistency = INCONSISTENT_LOST_TRACK;
    else if (t->cut.status != KV_OK)
        t->consistency = INCONSISTENT_TOO_BUSY;
    t->polled_ms = cli_now_ms();
}

void backup_txn_follow(struct backup_txn *t)
{
    if (cli_now_ms() - t->polled_ms >= POLL_MS)
        poll_logs(t);
}

/* ---- reading the keys of transactions again ---- */

struct reread {
    struct cut *cut;
    struct cut_key *key;
    bool succeeded;
};

static void on_read(const struct kv_causal_result *read, void *arg)
{
    struct reread *r = arg;
    const struct kv_result *result = &read->result;
    char lock[LEASE_MAX_BYTES];
    struct archive_row row = {.value =
                                  spare_save(bytes_of(result->value, result->value_len), result->stamp, lock),
                              .expires_ms = result->ttl_ms};
    if (kind_is_mergeable(read->kind))
        row =
            (struct archive_row){.value = bytes_of(read->state.data, read->state.len), .kind = ARCHIVE_STATE};
    r->succeeded = result->status == KV_OK || result->status == KV_E_NOT_FOUND;
    cut_note_read(r->cut, r->key, result->status == KV_OK ? &row : NULL);
}

/* A strict read waits for the key's lock, and has an abandoned lock resolved. Returns whether any read succeeded. */
static bool read_batch(struct backup_txn *t)
{
    static const struct kv_causal_op GET = {.action = KV_CAUSAL_GET};
    const struct cli *cli = t->logs.cli;
    struct kv_request request = {
        .flags = KV_STRICT | KV_UNTIL | KV_PAGED, .timeout_ms = cli->timeout_ms, .via = cli->via};
    struct reread reads[READS_MAX], *end = reads;
    bool any = false;
    for (; end < reads + READS_MAX && t->cut.stale; end++) {
        *end = (struct reread){.cut = &t->cut, .key = cut_take_stale(&t->cut)};
        (void)kv_causal(cli->kv, end->key->bytes, end->key->len, &GET, &request, on_read, end);
    }
    kv_wait(cli->kv);
    for (const struct reread *r = reads; r < end; r++) {
        any |= r->succeeded;
        if (!r->succeeded)
            cut_note_locked(&t->cut, bytes_of(r->key->bytes, r->key->len));
    }
    return any;
}

static bool has_work(const struct backup_txn *t)
{
    return t->consistency == CONSISTENT && t->cut.stale && !stop_signal();
}

static void read_stale_keys(struct backup_txn *t)
{
    for (uint64_t progress_ms = cli_now_ms(); has_work(t); backup_txn_follow(t)) {
        if (read_batch(t))
            progress_ms = cli_now_ms();
        else if (cli_now_ms() - progress_ms >= PATIENCE_MS)
            t->consistency = INCONSISTENT_DEGRADED;
        else
            usleep(RETRY_WAIT_US);
    }
}

void backup_txn_resolve(struct backup_txn *t, struct walks *walks)
{
    struct cut_roots roots = {.cut = &t->cut, .walks = walks};
    t->logs.wants_images = true;
    poll_logs(t);
    t->cut.horizon_hlc = t->logs.highest_hlc;
    for (uint32_t round = 0; round < ROUNDS_MAX && has_work(t); round++) {
        read_stale_keys(t);
        poll_logs(t);
        cut_confirm(&t->cut);
        poll_logs(t);
        cut_settle(&t->cut);
        enum consistency walked = t->consistency == CONSISTENT ? cut_roots_assemble(&roots) : CONSISTENT;
        if (walked != CONSISTENT)
            t->consistency = walked;
    }
    cut_roots_deinit(&roots);
    if (t->consistency == CONSISTENT && t->cut.stale)
        t->consistency = INCONSISTENT_TOO_BUSY;
}

/* ---- correcting the parts ---- */

struct correction {
    struct cut *cut; /* It is NULL if the rows stay as they are. */
    int dir;
    struct archive_part swept, *part;
    uint64_t bytes;
};

static int add_final_row(struct correction *c, struct cut_key *key)
{
    struct archive_row row;
    KV_ASSERT(!cut_has_root(key));
    int rc = key->state == CUT_KEY_READ ? cut_row(c->cut, key, &row) : KV_E_NOT_FOUND;
    key->state = CUT_KEY_SAVED;
    if (rc != KV_OK)
        return rc == KV_E_NOT_FOUND ? KV_OK : rc;
    c->bytes += row.key.len + row.value.len;
    return archive_add(c->part, &row);
}

/* Fills c->part with the corrected rows of c->swept. Each key stays in its part, so an interruption loses none. */
static int correct_rows(struct correction *c)
{
    struct archive_row row;
    c->part->number = c->swept.number;
    c->part->from.token = c->swept.from.token;
    c->part->to.token = c->swept.to.token;
    int rc = buf_set(&c->part->from.key, buf_bytes(&c->swept.from.key));
    rc = rc ? rc : buf_set(&c->part->to.key, buf_bytes(&c->swept.to.key));
    while (rc == KV_OK && archive_next(&c->swept, &row)) {
        struct cut_key *key = c->cut ? cut_find(c->cut, row.key) : NULL;
        if (key && key->state != CUT_KEY_SWEPT) {
            c->bytes -= row.key.len + row.value.len;
            rc = add_final_row(c, key);
        } else {
            rc = archive_add(c->part, &row);
        }
    }
    return rc;
}

static int add_new_keys(struct correction *c)
{
    int rc = KV_OK;
    for (struct cut_key *key = c->cut ? c->cut->keys : NULL; key && rc == KV_OK; key = key->next) {
        if (archive_is_full(c->part))
            rc = archive_write(c->dir, c->part);
        rc = rc ? rc : add_final_row(c, key);
    }
    return rc;
}

int backup_txn_finish(struct backup_txn *t, int dir, struct archive_part *next, uint64_t *bytes)
{
    bool corrects = t->consistency == CONSISTENT && t->cut.keys;
    struct correction c = {.cut = corrects ? &t->cut : NULL, .dir = dir, .part = next, .bytes = *bytes};
    uint32_t last = next->number - 1, first = corrects ? 1 : last;
    int rc = KV_OK;
    for (uint32_t number = first; rc == KV_OK && number <= last; number++) {
        rc = archive_read(dir, number, &c.swept);
        if (number == first)
            next->keys = c.swept.keys - c.swept.count;
        rc = rc ? rc : correct_rows(&c);
        if (rc == KV_OK && number < last)
            rc = archive_write(dir, next);
    }
    rc = rc ? rc : add_new_keys(&c);
    archive_part_deinit(&c.swept);
    *bytes = c.bytes;
    next->last = true;
    next->consistency = t->consistency;
    return rc ? rc : archive_write(dir, next);
}
