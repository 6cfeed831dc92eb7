/* The acceptor's life, and what a prepare or a write does to its tables. See acceptor.h. */
#include <stdlib.h>

#include "server/acceptor/internal.h"

int acceptor_create(const struct acceptor_config *config, const struct acceptor_disk *disk,
                    struct acceptor **out)
{
    struct acceptor *a = calloc(1, sizeof *a);
    if (!a)
        return KV_E_NO_MEMORY;
    a->config = *config;
    a->deeds.limit = limit_of(a, DEEDS_KEPT);
    list_init(&a->reservations.by_age);
    list_init(&a->deeds.by_age);
    list_init(&a->deeds.empty);
    list_init(&a->deeds.forks_by_use);
    list_init(&a->rejections.open.by_age);
    list_init(&a->rejections.settled.by_age);
    list_init(&a->promises.bare_by_age);
    list_init(&a->held.messages);
    a->tenures.of = calloc(config->partitions, sizeof *a->tenures.of);
    a->floors.hlc = calloc(config->partitions, sizeof *a->floors.hlc);
    int rc = a->tenures.of && a->floors.hlc ? promises_restore(&a->promises, disk->promises) : KV_E_NO_MEMORY;
    if (rc == KV_OK && disk->epoch)
        rc = floors_restore(a, disk);
    if (rc == KV_OK)
        *out = a;
    else
        acceptor_destroy(a);
    return rc;
}

void acceptor_destroy(struct acceptor *a)
{
    if (!a)
        return;
    held_deinit(&a->held);
    recent_deinit(&a->verdicts.in_order);
    recent_deinit(&a->verdicts.read);
    promises_deinit(&a->promises);
    map_deinit_freeing(&a->rejections.by_token);
    free(a->floors.hlc);
    deeds_deinit(&a->deeds);
    map_deinit_freeing(&a->reservations.by_token);
    free(a->tenures.of);
    free(a);
}

/* A replica that has ever given a promise may have lost reservations. */
void acceptor_start(struct acceptor *a, const struct acceptor_step *at)
{
    MUTANT(restart_unreserved, return);
    if (!stamp_is_zero(a->promises.before))
        reservations_cover_all(&a->reservations, at->now_us);
}

void acceptor_ring_set(struct acceptor *a, const struct acceptor_step *at, uint32_t self)
{
    KV_ASSERT(at->ring->value.partitions == a->config.partitions);
    tenures_ring_set(&a->tenures, at, self);
    floors_ring_set(a, at);
}

void acceptor_record_written(struct acceptor *a, const struct acceptor_step *at, uint64_t op, int status)
{
    if (op == a->config.promises.op)
        promises_noted(&a->promises, status);
    else
        floors_written(&a->floors, at->now_us, status);
}

struct acceptor_status acceptor_status(const struct acceptor *a)
{
    return (struct acceptor_status){.highest_hlc = max_u64(a->promises.highest_hlc, a->floors.highest_hlc),
                                    .floors_refused = a->floors.retry_us != 0,
                                    .held = a->held.count,
                                    .held_bytes = a->held.bytes,
                                    .rewrites = a->rewrites.asked};
}

void acceptor_check(const struct acceptor *a)
{
    const struct rejections *all = &a->rejections;
    KV_ASSERT(all->open.count + all->settled.count == map_count(&all->by_token));
    KV_ASSERT(all->open.count <= REJECTIONS_MAX && all->settled.count <= REJECTIONS_MAX);
}

int acceptor_prepare(struct acceptor *a, const struct acceptor_step *at, const struct msg_read *prepare)
{
    uint64_t token = key_token(prepare->key);
    /* No round counts a replica that has lost the key, and its promise would hold back the row that repairs it. */
    if (gaps_has(at->lost, token))
        return KV_E_CORRUPT;
    /* The reservation comes first, because a stream of puts would keep the promise waiting. */
    reservation_begin(&a->reservations, at->now_us, token, prepare->promise);
    return held_prepare_waits(a, at, prepare) ? ACCEPTOR_WAITS : promise_give(a, at, token, prepare->promise);
}

int acceptor_admit(struct acceptor *a, const struct acceptor_step *at, const struct msg_write *w)
{
    if (promise_admit(a, at, w))
        return KV_OK;
    if (promise_holds_up(a, at, w))
        return ACCEPTOR_WAITS;
    acceptor_overhear(a, w);
    return KV_E_AGAIN;
}

void acceptor_overhear(struct acceptor *a, const struct msg_write *w)
{
    deeds_note(&a->deeds, key_token(w->key), w);
}

struct acceptor_write acceptor_write_begins(struct acceptor *a, const struct acceptor_step *at,
                                            uint64_t token, const struct msg_write *w, bool is_locked)
{
    struct stamp position = row_position(row_view_of(&w->row));
    struct admission admission = {0};
    deeds_note(&a->deeds, token, w);
    if (!(w->row.flags & ROW_UPDATED) || w->flags)
        admission = verdicts_arrive(a, at, token, row_view_of(&w->row), is_locked);
    else if (w->ends_reservation)
        reservation_end(&a->reservations, at->now_us, token, position);
    else
        reservation_begin(&a->reservations, at->now_us, token, position);
    bool delays_prepares = !admission.yields && a->promises.table;
    if (delays_prepares)
        promise_writing(a, token, &w->row);
    return (struct acceptor_write){.token = token,
                                   .began_us = at->now_us,
                                   .claim.position = position,
                                   .is_read_repair = w->flags & WRITE_BACK,
                                   .delays_prepares = delays_prepares,
                                   .is_rejected = admission.rejected};
}

void acceptor_write_ended(struct acceptor *a, const struct acceptor_step *at,
                          const struct acceptor_write *write, int status, bool is_unsure)
{
    if (write->delays_prepares)
        promise_written(a, write->token, write->claim.position, status);
    if (status == KV_OK)
        rejection_settle(a, at, write->token, write->claim.position);
    else if (write->is_rejected && !is_unsure)
        rejection_revoke(a, at, write);
}

void acceptor_pack_row(struct acceptor *a, const struct acceptor_step *at, uint64_t token,
                       struct row_view row, bool delays_prepares)
{
    /* A prepare that does not wait for the row may overlook it. */
    if (!verdicts_arrive(a, at, token, row, false).rejected && !delays_prepares)
        rejection_add(a, at, token, row_position(row));
}
