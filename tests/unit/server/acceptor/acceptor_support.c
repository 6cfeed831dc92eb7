#include "unit/server/acceptor/acceptor_support.h"

static void boot(struct rig *r)
{
    struct acceptor_disk disk = {.promises = buf_bytes(&r->disk[RECORD_PROMISES]),
                                 .floors = buf_bytes(&r->disk[RECORD_FLOORS]),
                                 .generation = r->config.generation++,
                                 .epoch = r->ring ? r->ring->value.epoch : 0};
    assert_int_equal(acceptor_create(&r->config, &disk, &r->a), KV_OK);
    acceptor_start(r->a, &r->at);
}

static void begin(struct rig *r, uint32_t table_max)
{
    *r = (struct rig){.config = {.partitions = RINGS_PARTITIONS,
                                 .row_age_max_ms = RIG_AGE_MS,
                                 .table_max = table_max,
                                 .promises = {"promises", RECORD_PROMISES},
                                 .floors = {"floors", RECORD_FLOORS}},
                      .at = {.now_us = 1000000, .hlc = START_HLC, .lost = &r->lost, .out = &r->out}};
    assert_int_equal(outbox_init(&r->out), KV_OK);
    r->at.hlc_floor = hlc_add_ms(r->at.hlc, 1000);
    boot(r);
}

void rig_start(struct rig *r, uint32_t table_max)
{
    begin(r, table_max);
    rig_adopt(r, &(struct ring_spec){.epoch = 1, .replicas = 3, .phase = RING_STABLE, .after = ids_to(3)});
}

void rig_start_outside(struct rig *r)
{
    begin(r, 0);
}

void rig_destroy(struct rig *r)
{
    acceptor_check(r->a);
    outbox_deinit(&r->out);
    acceptor_destroy(r->a);
    ring_destroy(r->ring);
    for (int i = 0; i < RECORDS; i++)
        buf_deinit(&r->disk[i]);
}

void rig_adopt(struct rig *r, const struct ring_spec *spec)
{
    ring_destroy(r->ring);
    r->at.ring = r->ring = rings_make(spec);
    acceptor_ring_set(r->a, &r->at, 1);
    rig_sync(r, KV_OK);
}

void rig_pass(struct rig *r, uint64_t us)
{
    r->at.now_us += us;
    r->at.hlc = hlc_add_ms(r->at.hlc, us / 1000);
    r->at.hlc_floor = hlc_add_ms(r->at.hlc, 1000);
    acceptor_tick(r->a, &r->at);
}

uint32_t rig_sync(struct rig *r, int status)
{
    uint32_t count = r->out.count;
    for (const struct effect *e = r->out.effects; e < r->out.effects + count; e++) {
        assert_int_equal(e->type, EF_STORE_META);
        if (status == KV_OK)
            assert_int_equal(buf_set(&r->disk[e->op], e->meta.value), KV_OK);
        acceptor_record_written(r->a, &r->at, e->op, status);
    }
    outbox_reset(&r->out);
    acceptor_check(r->a);
    return count;
}

void rig_crash(struct rig *r)
{
    outbox_reset(&r->out);
    acceptor_destroy(r->a);
    r->at.hlc = r->at.hlc_floor;
    r->at.hlc_floor = hlc_add_ms(r->at.hlc, 1000);
    boot(r);
    acceptor_ring_set(r->a, &r->at, 1);
    rig_sync(r, KV_OK);
}

int rig_prepare(struct rig *r, struct bytes key, uint64_t hlc)
{
    struct msg_read prepare = {.key = key, .promise = BALLOT(hlc)};
    int rc = acceptor_prepare(r->a, &r->at, &prepare);
    rig_sync(r, KV_OK);
    return rc == ACCEPTOR_WAITS ? acceptor_prepare(r->a, &r->at, &prepare) : rc;
}

static struct acceptor_write store(struct rig *r, const struct msg_write *w)
{
    struct acceptor_write write = acceptor_write_begins(r->a, &r->at, key_token(w->key), w, false);
    rig_sync(r, KV_OK);
    acceptor_write_ended(r->a, &r->at, &write, KV_OK, false);
    return write;
}

int rig_write(struct rig *r, struct bytes key, struct row row, uint8_t flags)
{
    struct msg_write w = {.key = key, .row = row, .flags = flags};
    int rc = acceptor_admit(r->a, &r->at, &w);
    rig_sync(r, KV_OK);
    if (rc == ACCEPTOR_WAITS)
        rc = acceptor_admit(r->a, &r->at, &w);
    if (rc == KV_OK)
        store(r, &w);
    row_release(&row);
    return rc;
}

int rig_accept(struct rig *r, struct bytes key, uint64_t hlc)
{
    return rig_write(r, key, round_row(hlc), 0);
}

enum put_verdict rig_offer(struct rig *r, uint64_t hlc, struct row stored)
{
    struct msg_write w = {.key = KEY, .row = visible_row("v", hlc), .offer = true};
    assert_int_equal(acceptor_admit(r->a, &r->at, &w), KV_OK);
    struct acceptor_write offer = store(r, &w);
    acceptor_offer_read(r->a, &r->at, &offer, &stored);
    row_release(&w.row);
    row_release(&stored);
    return acceptor_verdict(r->a, &r->at, &offer);
}

bool rig_vouches(struct rig *r, struct bytes key, struct row stored)
{
    bool vouches = acceptor_vouch(r->a, &r->at, key_token(key), &stored, r->at.now_us);
    row_release(&stored);
    return vouches;
}

uint8_t rig_withdraw(struct rig *r, uint64_t hlc)
{
    struct deed put = {.id = BALLOT(hlc), .flags = DEED_PUT};
    acceptor_withdraw(r->a, &r->at, TOKEN, &put);
    return put.flags & (DEED_UNREAD | DEED_RESIZED);
}
