/* What clients are told of their updates. */
#include "server/coord/conditional/contest.h"

#include "server/coord/coord.h"
#include "kv_error.h"

/* Lets the client's error message name the homes that answered, were silent, or cannot be reached. */
static void name_homes(const struct updates *u, const struct contest *c, struct arena *arena,
                       struct msg_response *out)
{
    const struct seats *s = &c->seats;
    struct trace_line *lines = s->asked ? arena_alloc(arena, s->quorum.homes * sizeof *lines) : NULL;
    position_set pending = c->phase > PHASE_PAUSE ? seats_votes(s).pending : 0;
    for (uint32_t p = 0; lines && p < s->quorum.homes; p++) {
        enum trace_kind kind = coord_peer_reachable(u->coord, s->members[p]) ? TRACE_ASK : TRACE_SKIP;
        if (s->yes & position_bit(p))
            kind = TRACE_ANSWER;
        if (kind != TRACE_ASK || (pending & position_bit(p)))
            lines[out->trace_count++] = (struct trace_line){.kind = (uint8_t)kind, .member = s->members[p]};
    }
    out->trace = lines;
}

static uint8_t count_reachable(const struct updates *u, const struct seats *s)
{
    uint8_t count = 0;
    for (uint32_t p = 0; p < s->quorum.homes; p++)
        if ((s->yes & position_bit(p)) || coord_peer_reachable(u->coord, s->members[p]))
            count++;
    return count;
}

/* It is on no list then, and the caller's. */
static struct msg_response *answer(struct updates *u, const struct step *at, struct contest *c,
                                   struct asker *a, int status, struct row owned)
{
    struct message *m = outbox_send(at->out, a->from, MSG_RESPONSE, a->id);
    const struct quorum *q = &c->seats.quorum;
    uint32_t acked = position_count(c->seats.yes & positions_below(q->homes));
    uint8_t verb = a->change.update.what;
    bool busy_write = status == KV_E_BUSY && verb != UPDATE_READ && verb != UPDATE_LOCK;
    if (a->again && (status == KV_E_UNAVAILABLE || status == KV_E_OVERLOADED || busy_write))
        status = KV_E_TIMEOUT; /* this time nothing was done */
    owned.flags &= (uint8_t)~ROW_ROUND_FLAGS;
    m->response = (struct msg_response){
        .status = status,
        .asked = q->homes,
        .acked = (uint8_t)acked,
        .needed = q->needed,
        .reachable = count_reachable(u, &c->seats),
        .proven = status == KV_E_NOT_FOUND,
        .us = (uint32_t)(at->now.mono_us - a->arrived_us),
        .row = owned,
        .changed_nothing = verb == UPDATE_READ || status == KV_E_CONDITION,
    };
    for (uint32_t i = 0; i < q->homes && status == KV_E_OVERLOADED; i++)
        if (c->seats.full & position_bit(i))
            reply_name_full(&at->out->arena, &m->response, c->seats.members[i]);
    if ((status == KV_E_UNAVAILABLE || status == KV_E_TIMEOUT) && acked < q->needed)
        name_homes(u, c, &at->out->arena, &m->response);
    u->counters.ok += status == KV_OK;
    u->counters.unknown += status == KV_E_TIMEOUT;
    u->counters.unavailable += status == KV_E_UNAVAILABLE;
    u->counters.refused += status != KV_OK && status != KV_E_TIMEOUT && status != KV_E_UNAVAILABLE;
    contest_remove(u, c, a);
    return &m->response;
}

void update_refuse(struct updates *u, const struct step *at, struct contest *c, struct asker *a, int status)
{
    answer(u, at, c, a, status, row_absent());
    asker_free(a);
}

void update_turn_away(struct updates *u, const struct step *at, struct contest *c, struct asker *a,
                      int status)
{
    answer(u, at, c, a, status, row_absent())->asked = 0;
    asker_free(a);
}

void update_invite_back(struct updates *u, const struct step *at, struct contest *c, struct asker *a)
{
    answer(u, at, c, a, KV_E_BUSY, row_absent())->lock.state = LOCK_HELD;
    asker_free(a);
}

static void reply_result(struct updates *u, const struct step *at, struct contest *c, struct asker *a,
                         struct stamp stamp)
{
    struct modify *change = &a->change;
    struct row row = modify_answer(change, stamp, c->changes);
    bool omits_value = a->omits_value || (change->update.what == UPDATE_EXPIRE && change->status == KV_OK &&
                                          modify_is_unreadable(change, &row));
    if (omits_value && change->status != KV_E_CONDITION && change->update.what != UPDATE_ABORT) {
        blob_unref(row.payload);
        row.payload = NULL;
    }
    struct msg_response *response = answer(u, at, c, a, change->status, row);
    response->lock = change->reply;
    response->dead_stamp = modify_dead_stamp(change, stamp, c->changes);
    u->counters.puts += change->update.what == UPDATE_PUT && change->status == KV_OK;
    u->counters.locks += change->update.what == UPDATE_LOCK && change->status == KV_OK;
    u->counters.commits += change->update.what == UPDATE_COMMIT && change->status == KV_OK;
    asker_free(a);
}

void update_fail_all(struct updates *u, const struct step *at, struct contest *c, struct list *askers,
                     int status)
{
    while (!list_empty(askers))
        update_refuse(u, at, c, container_of(askers->next, struct asker, link), status);
}

void update_answer_stored_reads(struct updates *u, const struct step *at, struct contest *c,
                                const struct row *decided)
{
    list_each_safe (it, &c->batch) {
        struct asker *a = container_of(it, struct asker, link);
        if (!update_reads_stored(&a->change.update))
            continue;
        answer(u, at, c, a, KV_OK, row_absent())->row = row_ref(decided);
        asker_free(a);
    }
}

void update_answer_batch(struct updates *u, const struct step *at, struct contest *c, struct stamp stamp)
{
    while (!list_empty(&c->batch))
        reply_result(u, at, c, container_of(c->batch.next, struct asker, link), stamp);
    contest_forget_gone(c);
    c->tried_count = c->failures = 0;
    c->open_accepts = 0;
    c->accept = ACCEPT_NONE;
    row_release(&c->result);
    c->result = row_absent();
}

void update_lose_track(struct updates *u, const struct step *at, struct contest *c, struct asker *a)
{
    update_turn_away(u, at, c, a, a->again ? KV_E_TIMEOUT : KV_E_STALE);
}

void update_turn_reads_away(struct updates *u, const struct step *at, struct contest *c, int status)
{
    list_each_safe (it, &c->batch) {
        struct asker *a = container_of(it, struct asker, link);
        if (a->change.update.what != UPDATE_READ || outbox_room(at->out) <= OUT_MAX * 3 / 4)
            continue;
        answer(u, at, c, a, status, row_absent())->asked = 0;
        list_push_back(&c->gone, &a->link);
    }
}

/* Only those that wait have surely done nothing. The others are in the
 * result, which goes on being sent for the rest of the batch, and homes are told of them with it. */
void update_expire(struct updates *u, const struct step *at, struct contest *c)
{
    struct list *const lists[] = {&c->waiting, &c->batch};
    for (int i = 0; i < 2; i++)
        list_each_safe (it, lists[i]) {
            struct asker *a = container_of(it, struct asker, link);
            if (waiter_expire(u, at, c, a) || a->deadline_us > at->now.mono_us)
                continue;
            if (!i || !c->open_accepts) {
                update_refuse(u, at, c, a, KV_E_UNAVAILABLE);
                continue;
            }
            answer(u, at, c, a, KV_E_TIMEOUT, row_absent());
            list_push_back(&c->gone, &a->link);
        }
}
