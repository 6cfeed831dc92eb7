/* See update.h; contest_batch.c applies the requests to a row. */
#include "server/coord/conditional/update.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/backoff.h"
#include "base/mutant.h"
#include "server/coord/conditional/contest.h"
#include "server/coord/coord.h"
#include "kv_error.h"
#include "model/id.h"

#define SILENCES_MAX 2u
#define REFUSALS_MAX 4u             /* A replica with a damaged row refuses every prepare. */
#define PAUSE_US     UINT64_C(1000) /* doubled with each round that failed */
#define DENIAL_US    UINT64_C(5000) /* the last homes to refuse a row are waited for: then it is nowhere */
#define PAUSE_MAX    7u
#define LAG_US UINT64_C(20000) /* the last homes to promise are waited for, if a row may be settled by them */

int updates_create(struct coord *coord, uint64_t seed, uint32_t value_max_bytes, struct updates **out)
{
    struct updates *u = calloc(1, sizeof *u);
    if (!u)
        return KV_E_NO_MEMORY;
    u->coord = coord;
    u->contests_max = CONTESTS_MAX;
    u->value_max_bytes = value_max_bytes;
    prng_init(&u->prng, seed);
    u->origin = prng_u64(&u->prng) >> 1 | 1; /* streaks grow upwards */
    heap_init(&u->timers);
    stragglers_init(&u->stragglers);
    resolver_init(&u->resolver);
    *out = u;
    return KV_OK;
}

void updates_destroy(struct updates *u)
{
    for (uint32_t i = 0; u && i < u->slot_count; i++) {
        contest_clear(u->contests[i]);
        buf_deinit(&u->contests[i]->key);
        free(u->contests[i]);
    }
    if (u) {
        heap_deinit(&u->timers);
        streaks_deinit(&u->streaks);
        stragglers_deinit(&u->stragglers);
        resolver_deinit(&u->resolver);
        waiters_deinit(u);
    }
    free(u);
}

static void await_answers(struct updates *u, const struct step *at, struct contest *c)
{
    c->sent_us = at->now.mono_us;
    contest_wake(u, c, c->sent_us + seats_patience_us(u, at, c));
}

/* ---- rounds ---- */

static uint64_t contest_id(const struct contest *c)
{
    return id_make(ID_UPDATE, (uint64_t)c->serial * CONTEST_SLOTS + c->slot);
}

/* An unreachable acceptor is sent nothing, because another node may have taken over its address. */
static struct message *send(const struct updates *u, struct contest *c, const struct step *at, uint32_t seat,
                            enum message_type type, struct bytes *key)
{
    uint32_t member = c->seats.members[seat];
    *key = arena_copy(&at->out->arena, buf_bytes(&c->key));
    if (key->len == c->key.len && coord_peer_reachable(u->coord, member))
        return outbox_send(at->out, to_peer(member), type, contest_id(c));
    c->seats.failed |= position_bit(seat);
    return NULL;
}

/* A replica raises its floors when it adopts a ring. If it does so later than this node, it refuses the ballots of the
 * meantime although there is no rival. */
static bool has_met_rival(const struct updates *u, const struct contest *c)
{
    MUTANT(new_ring_taken_for_rival, return c->phase > PHASE_PAUSE && seats_contested(u, c));
    return c->phase > PHASE_PAUSE && seats_contested(u, c) && c->sent_us >= u->ring_set_us + c->round_trip_us;
}

static void pause(struct updates *u, const struct step *at, struct contest *c)
{
    bool skipped_prepare = c->phase == PHASE_DECIDE && c->accept == ACCEPT_SINGLE;
    uint64_t us = skipped_prepare ? 0 : backoff_delay(PAUSE_US, c->failures, PAUSE_US << PAUSE_MAX);
    if (has_met_rival(u, c)) {
        us += (c->failures ? 4 : 2) *
              c->round_trip_us; /* a rival needs two round trips, and there may be several */
    }
    c->failures++;
    u->counters.again++;
    c->phase = PHASE_PAUSE;
    contest_wake(u, c, at->now.mono_us + us / 2 + prng_below(&u->prng, us + 1));
}

static void prepare(struct updates *u, const struct step *at, struct contest *c)
{
    const struct deed *deeds;
    if (contest_awaits_time(u, at, c))
        return;
    if (!u->ring || !seats_take(u, c)) {
        update_fail_all(u, at, c, &c->waiting, KV_E_UNAVAILABLE);
        if (c->count)
            pause(u, at, c); /* what may have been accepted may yet be seen */
        else
            contest_end(u, c);
        return;
    }
    c->serial++;
    uint32_t deed_count = recall_ask(c, &at->out->arena, &deeds);
    u->last_hlc = hlc_merge(u->last_hlc, at->hlc) + 2; /* An overlaid row is one above the clock. */
    c->ballot = (struct stamp){u->last_hlc, u->origin};
    c->asked_hlc = at->hlc;
    c->phase = PHASE_PREPARE;
    u->counters.rounds++;
    row_release(&c->newest);
    c->newest = row_absent();
    for (uint32_t p = 0; p < c->seats.quorum.homes; p++) {
        struct bytes key;
        struct message *m = send(u, c, at, p, MSG_READ, &key);
        if (m)
            m->read =
                (struct msg_read){.key = key, .promise = c->ballot, .deed_count = deed_count, .deeds = deeds};
        uint32_t twin = c->seats.quorum.twin[p];
        MUTANT(promise_skips_successor, c->seats.yes |= twin ? position_bit(twin) : 0; continue);
        if (twin && (m = send(u, c, at, twin, MSG_READ, &key)))
            m->read = (struct msg_read){.key = key, .stamp_only = true, .plain = true, .promise = c->ballot};
    }
    await_answers(u, at, c);
}

static void write_to(const struct updates *u, struct contest *c, const struct step *at, uint32_t seat,
                     const struct msg_write *w)
{
    struct bytes key;
    struct message *m = send(u, c, at, seat, MSG_WRITE, &key);
    if (!m)
        return;
    m->write = *w;
    m->write.key = key;
    m->write.row = row_ref(&c->result);
}

/* No conditional write is likely to follow such a batch, so a reservation would only slow the key's puts down. */
static bool ends_reservation(const struct contest *c)
{
    uint8_t verb = container_of(c->batch.next, struct asker, link)->change.update.what;
    return c->count == 1 && (verb == UPDATE_PUT || verb == UPDATE_SWEEP);
}

static void decide(struct updates *u, const struct step *at, struct contest *c, enum accept_kind kind)
{
    struct msg_write w = {.began_hlc = c->ballot.hlc, .ends_reservation = kind == ACCEPT_FINAL};
    c->result.stamp = c->ballot;
    if (recall_tell(c, &at->out->arena, &w) != KV_OK) {
        pause(u, at, c);
        return;
    }
    c->result.flags |= ROW_ROUND_FLAGS;
    c->tried[c->tried_count++ % TRIES_MAX] = c->ballot;
    c->open_accepts++;
    c->accept = kind;
    c->phase = PHASE_DECIDE;
    seats_begin(&c->seats);
    for (uint32_t p = 0; p < c->seats.quorum.homes; p++) {
        write_to(u, c, at, p, &w);
        if (c->seats.quorum.twin[p])
            write_to(u, c, at, c->seats.quorum.twin[p], &w);
    }
    await_answers(u, at, c);
}

static bool has_work(const struct contest *c)
{
    return !list_empty(&c->batch) || !waiters_all_blocked(c);
}

static void rest(struct updates *u, const struct step *at, struct contest *c)
{
    if (c->count)
        waiters_park(u, at, c);
    else
        contest_end(u, c);
}

/* A round that writes nothing leaves the promise of `ballot` in force, so the lock's holder still needs only one round. */
static void keep_streak_for_holder(struct updates *u, struct contest *c, struct stamp ballot)
{
    if (row_is_locked(&c->newest))
        streak_keep(&u->streaks, c->token, buf_bytes(&c->key), c->epoch, ballot, &c->newest);
}

/* One round (streak.h). What would change nothing has to ask all the same. */
static bool go_on(struct updates *u, const struct step *at, struct contest *c)
{
    struct stamp last;
    if (!u->is_last || !u->ring || u->ring->value.phase != RING_STABLE)
        return false;
    struct row row =
        streak_take(&u->streaks, c->token, buf_bytes(&c->key), u->ring->value.epoch, at->hlc, &last);
    if (stamp_is_zero(last) || !u->is_last(u->node, c->token, last) || !seats_take(u, c)) {
        row_release(&row);
        return false;
    }
    row_release(&c->newest);
    c->newest = row;
    c->ballot = streak_next(last);
    MUTANT(streak_leaves_gap, c->ballot.hlc = hlc_merge(last.hlc, at->hlc));
    c->sent_us = at->now.mono_us;
    c->asked_hlc = at->hlc;
    c->serial++;
    contest_apply(u, at, c);
    if (!has_work(c)) {
        keep_streak_for_holder(u, c, last);
        rest(u, at, c);
        return true;
    }
    if (!c->writes) {
        MUTANT(streak_answers_alone, update_answer_batch(u, at, c, row_visible_stamp(&c->newest)));
        contest_take_back(c);
        return false;
    }
    u->counters.single++;
    decide(u, at, c, ACCEPT_SINGLE);
    return true;
}

static void start(struct updates *u, const struct step *at, struct contest *c)
{
    if (!go_on(u, at, c))
        prepare(u, at, c);
}

/* The batch has its answers; what came meanwhile is next. */
static void over(struct updates *u, const struct step *at, struct contest *c, struct stamp stamp)
{
    update_answer_batch(u, at, c, stamp);
    c->poll_us = 0;
    if (has_work(c))
        start(u, at, c);
    else
        rest(u, at, c);
}

/* A majority has accepted the ballot, or promised it, and this row is the newest. */
static void succeed(struct updates *u, const struct step *at, struct contest *c, const struct row *row)
{
    struct stamp stamp = row_visible_stamp(row);
    recall_carry_over(c, contest_ballot_of(row));
    stragglers_await(&u->stragglers, u->coord, at, c, contest_id(c), row);
    if (c->accept != ACCEPT_FINAL)
        streak_keep(&u->streaks, c->token, buf_bytes(&c->key), c->epoch, c->ballot, row);
    update_answer_stored_reads(u, at, c, row);
    over(u, at, c, stamp);
}

static void linger(struct updates *u, const struct step *at, struct contest *c)
{
    c->phase = PHASE_LINGER;
    contest_wake(u, c, at->now.mono_us + LAG_US + c->round_trip_us);
}

/* A majority has promised. The replies of the `awaited` acceptors are still worth waiting for. */
static void prepared(struct updates *u, const struct step *at, struct contest *c, position_set awaited)
{
    if (stamp_cmp(c->newest.stamp, c->ballot) >= 0) { /* a put whose clock was ahead */
        /* The next ballot must also exceed the puts that arrive before it does. */
        uint64_t lead_ms = c->failures ? c->round_trip_us / 1000 +
                                             (1u << (c->failures < PAUSE_MAX ? c->failures : PAUSE_MAX))
                                       : 0;
        u->last_hlc = hlc_merge(
            u->last_hlc, hlc_add_ms(c->newest.stamp.hlc, lead_ms < CLOCK_WARN_MS ? lead_ms : CLOCK_WARN_MS));
        pause(u, at, c);
        return;
    }
    enum withdrawal withdrawal = recall_withdrawal(u, at, c);
    if (withdrawal == WITHDRAWAL_PENDING || (awaited && recall_is_open(c))) {
        linger(u, at, c);
        return;
    }
    if (withdrawal == WITHDRAWAL_REFUSED && c->failures < REFUSALS_MAX) {
        pause(u, at, c);
        return;
    }
    contest_renew_batch(u, at, c);
    /* A further reply may bring an undecided row, of which no replica knows whether it contains the recalled request. */
    struct prepared replies = seats_summarize(u, c, recall_has_answered(c) ? 0 : awaited);
    switch (prepared_next_step(&replies)) {
    case NEXT_SKIP:
        keep_streak_for_holder(u, c, c->ballot);
        over(u, at, c, c->newest.stamp);
        break;
    case NEXT_ANSWER: succeed(u, at, c, &c->newest); break;
    case NEXT_LINGER: linger(u, at, c); break;
    case NEXT_REFUSE:
        update_fail_all(u, at, c, &c->batch, c->open_accepts ? KV_E_TIMEOUT : KV_E_OVERLOADED);
        over(u, at, c, c->ballot);
        break;
    case NEXT_ACCEPT:
        if (contest_keep_version(c) != KV_OK)
            pause(u, at, c);
        else
            decide(u, at, c, ends_reservation(c) ? ACCEPT_FINAL : ACCEPT_PREPARED);
        break;
    }
}

/* ---- events ---- */

static struct contest *contest_with_room(struct updates *u, const struct msg_request *q)
{
    uint64_t token = key_token(q->key);
    bool ends_lock = update_ends_lock(q->update.what);
    struct contest *c = contest_find(u, token, q->key);
    if (c)
        return c->count < CONTEST_MAX + (ends_lock ? CONTEST_RESERVE_MAX : 0) ? c : NULL;
    return u->active < u->contests_max || ends_lock ? contest_begin(u, token, q->key) : NULL;
}

static struct asker *asker_create(const struct step *at, struct endpoint from, const struct message *m,
                                  bool again)
{
    const struct msg_request *q = &m->request;
    struct asker *a = malloc(sizeof *a);
    if (!a)
        return NULL;
    *a = (struct asker){
        .from = from,
        .id = m->id,
        .arrived_us = at->now.mono_us,
        .deadline_us = at->now.mono_us + q->timeout_us,
        .weight_bytes = sizeof *a + q->key.len + q->lock.primary.len + blob_bytes(q->row.payload).len,
        .patient = q->flags & REQ_PATIENT,
        .omits_value = q->omits_value,
        .stamp = q->row.stamp,
        .again = again,
        .first_ballot_hlc = again ? 0 : q->row.stamp.hlc,
        .least_hlc = again ? q->row.stamp.hlc + DEED_SLACK_HLC : 0,
    };
    modify_init(&a->change, &q->update, &q->row);
    a->change.wants_state = q->wants_state;
    a->change.strict = q->flags & REQ_STRICT;
    if (modify_set_lock(&a->change, &q->lock) == KV_OK)
        return a;
    asker_free(a);
    return NULL;
}

void updates_request(struct updates *u, const struct step *at, struct endpoint from, const struct message *m)
{
    const struct msg_request *q = &m->request;
    bool lock_verb = update_is_lock_verb(q->update.what);
    bool again = (q->flags & REQ_AGAIN) && (!lock_verb || q->update.what == UPDATE_COMMIT);
    struct asker *a = asker_create(at, from, m, again);
    struct contest *c = a ? contest_with_room(u, q) : NULL;
    if (!c) {
        if (a)
            asker_free(a);
        outbox_send(at->out, from, MSG_RESPONSE, m->id)->response.status = KV_E_OVERLOADED;
        u->counters.refused++;
        return;
    }
    u->last_hlc = hlc_merge(u->last_hlc, again ? a->least_hlc : a->stamp.hlc);
    c->repeats |= again;
    u->bytes += a->weight_bytes;
    waiters_enqueue(c, a);
    c->count++;
    if (c->phase == PHASE_PARKED || !heap_contains(&c->timer)) /* A new contest has no timer yet. */
        start(u, at, c);
}

static struct contest *contest_of(const struct updates *u, uint64_t id)
{
    uint32_t slot = (uint32_t)(id_serial(id) % CONTEST_SLOTS);
    struct contest *c = id_owner(id) == ID_UPDATE && slot < u->slot_count ? u->contests[slot] : NULL;
    return c && c->phase != PHASE_FREE && contest_id(c) == id ? c : NULL;
}

/* Too many have refused. When all have, nothing was accepted anywhere. */
static void lose(struct updates *u, const struct step *at, struct contest *c)
{
    position_set homes = positions_below(c->seats.quorum.homes);
    if (c->phase == PHASE_DECIDE && c->seats.denied == c->seats.asked)
        c->open_accepts--;
    if (c->phase == PHASE_PREPARE || !(seats_votes(&c->seats).pending & homes))
        pause(u, at, c);
    else
        contest_wake(u, c, at->now.mono_us + DENIAL_US);
}

void updates_answer(struct updates *u, const struct step *at, uint32_t member, const struct message *m)
{
    struct contest *c = contest_of(u, m->id);
    bool reading = m->type == MSG_READ_REPLY;
    coord_peer_revive(u->coord, at->now, member);
    stragglers_answer(&u->stragglers, u->coord, at, member, m);
    if (!c || c->phase <= PHASE_PAUSE || reading == (c->phase == PHASE_DECIDE))
        return;
    if (c->phase == PHASE_LINGER && !c->open_accepts)
        contest_take_back(c); /* The batch will be judged again, and only waiting requests hear the reply. */
    if (reading)
        seats_hear_promise(c, member, &m->read_reply);
    else
        seats_hear_ack(c, member, m->write_ack.status);
    struct votes votes = seats_votes(&c->seats);
    enum quorum_result result = quorum_judge(&c->seats.quorum, &votes);
    MUTANT(update_minority, result = votes.yes ? QUORUM_WON : result);
    if (result == QUORUM_WON && reading)
        prepared(u, at, c, votes.pending);
    else if (result == QUORUM_WON)
        succeed(u, at, c, &c->result);
    else if (result == QUORUM_LOST)
        lose(u, at, c);
}

/* This node may be cut off and not know it yet: what surely did nothing is sent to another one. */
static void silence(struct updates *u, const struct step *at, struct contest *c)
{
    bool awaited = seats_awaited(u, at, c), contested = seats_contested(u, c);
    bool has_time = awaited && at->now.mono_us < c->sent_us + seats_round_limit_us(c);
    if (!contested && (has_time || seats_are_transferring(u, at, c))) {
        contest_wake(u, c, at->now.mono_us + LIVENESS_LOOK_US);
        return;
    }
    bool isolated = !awaited && !contested;
    if (isolated)
        seats_note_isolation(u, at);
    if (c->phase == PHASE_PREPARE && (c->failures >= SILENCES_MAX || isolated))
        update_fail_all(u, at, c, &c->waiting, KV_E_UNAVAILABLE);
    /* A coordinator on the majority's side can find out what became of the batch, so the clients should go there. */
    if (c->phase == PHASE_PREPARE && isolated)
        update_fail_all(u, at, c, &c->batch, c->open_accepts ? KV_E_TIMEOUT : KV_E_UNAVAILABLE);
    if (c->count)
        pause(u, at, c);
    else
        contest_end(u, c);
}

void updates_tick(struct updates *u, const struct step *at)
{
    stragglers_tick(&u->stragglers, u->coord, at);
    resolver_tick(u, at);
    while (heap_deadline(&u->timers) <= at->now.mono_us && outbox_room(at->out) > OUT_MAX / 2) {
        struct contest *c = container_of(heap_first(&u->timers), struct contest, timer);
        update_expire(u, at, c);
        if (c->count == 0)
            contest_end(u, c);
        else if (c->phase == PHASE_PARKED && at->now.mono_us < c->poll_us)
            waiters_park(u, at, c);
        else if (c->phase <= PHASE_PAUSE)
            prepare(u, at, c);
        else if (c->phase == PHASE_LINGER)
            prepared(u, at, c, 0);
        else
            silence(u, at, c);
    }
}

static bool is_first_home(const struct updates *u, const struct ring *ring, const struct contest *c)
{
    uint32_t homes[REPLICAS_MAX];
    return ring_homes(ring, ring_partition(ring, c->token), homes) && homes[0] == u->self;
}

/* New requests go to the new first replica, whose rounds could starve the requests that wait here. A write that may
 * have been applied stays, because a refusal would tell its client that it was not. A read can always leave. */
static void redirect_waiters(struct updates *u, const struct step *at, struct contest *c)
{
    list_each_safe (it, &c->waiting) {
        struct asker *a = container_of(it, struct asker, link);
        if ((!a->again || a->change.update.what == UPDATE_READ) && outbox_room(at->out) > OUT_MAX * 3 / 4)
            update_turn_away(u, at, c, a, KV_E_WRONG_RING);
    }
    update_turn_reads_away(u, at, c, KV_E_WRONG_RING);
}

void updates_ring_set(struct updates *u, const struct step *at, const struct ring *ring)
{
    const struct ring *old = u->ring;
    u->ring = ring;
    for (uint32_t i = 0; i < u->slot_count; i++) {
        struct contest *c = u->contests[i];
        if (c->phase > PHASE_PAUSE)
            pause(u, at, c);
        if (c->phase != PHASE_FREE && is_first_home(u, old, c) && !is_first_home(u, ring, c))
            redirect_waiters(u, at, c);
    }
    u->ring_set_us = at->now.mono_us;
}

void updates_self(struct updates *u, uint32_t member)
{
    u->self = member;
}

void updates_last(struct updates *u, bool (*is_last)(void *node, uint64_t token, struct stamp row),
                  void *node)
{
    u->is_last = is_last;
    u->node = node;
}

uint64_t updates_deadline_us(const struct updates *u)
{
    uint64_t rounds_us = heap_deadline(&u->timers), stragglers_us = stragglers_deadline_us(&u->stragglers);
    uint64_t due_us = rounds_us < stragglers_us ? rounds_us : stragglers_us;
    return due_us < u->resolver.due_us ? due_us : u->resolver.due_us;
}

uint64_t updates_bytes_in_flight(const struct updates *u)
{
    return u->bytes;
}

uint32_t updates_active(const struct updates *u)
{
    return u->active + u->stragglers.count + u->resolver.count;
}

struct update_counters updates_counters(const struct updates *u)
{
    return u->counters;
}

void updates_check(const struct updates *u)
{
    uint32_t active = 0;
    for (uint32_t i = 0; i < u->slot_count; i++) {
        const struct contest *c = u->contests[i];
        uint32_t count = 0;
        list_each (it, &c->waiting)
            count++;
        list_each (it, &c->batch)
            count++;
        KV_ASSERT(count == c->count && (c->phase != PHASE_FREE) == heap_contains(&c->timer));
        KV_ASSERT(c->phase != PHASE_FREE || (count == 0 && !c->newest.payload && !c->result.payload));
        active += c->phase != PHASE_FREE;
    }
    KV_ASSERT(active == u->active && (active || u->bytes == 0));
    KV_ASSERT(active || map_count(&u->waiting_by_conn) == 0);
}
