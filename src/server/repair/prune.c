/* The pruning protocol; prune.h describes its steps. */
#include "server/repair/prune.h"

#include "base/assert.h"
#include "base/list.h"
#include "base/map.h"
#include "kv_error.h"
#include "model/causal/causal.h"
#include "model/guarded.h"
#include "model/id.h"
#include "model/key.h"

#include <stdlib.h>

#define CLOCK_MARGIN_MS (2 * CLOCK_DRIFT_MAX_MS)

enum prune_step { STEP_READ, STEP_SEAL, STEP_OTHERS, STEP_COLLECT };

struct job {
    struct list link; /* in `offered` or `waiting`, unless the job is active */
    enum prune_step step;
    uint64_t due_us;     /* the end of the wait, or of the time for answers */
    uint64_t sealed_hlc; /* T */
    uint64_t clock_hlc;  /* every member's clock must be past this when it answers */
    size_t key_len;
    uint8_t key[];
};

/* A job whose messages are out. */
struct slot {
    struct job *job; /* NULL: free */
    uint64_t id;
    uint64_t began_hlc;
    uint64_t latest_clock_hlc;
    struct row row;
    uint32_t missing;
    bool is_missing[MEMBERS_MAX]; /* by position in the ring's list of members */
};

struct prune {
    uint32_t self;
    uint32_t row_age_max_ms;
    const struct ring *ring;
    struct map jobs; /* by token; of two keys with one token, the second has to wait */
    size_t bytes;
    struct list offered, waiting;
    struct slot slots[PRUNE_ACTIVE_MAX];
    uint64_t next_start_us;
    uint64_t serial;
    struct prune_counters counters;
};

static struct bytes key_of(const struct job *j)
{
    return bytes_of(j->key, j->key_len);
}

static struct job *first_of(const struct list *jobs)
{
    return list_empty(jobs) ? NULL : container_of(jobs->next, struct job, link);
}

static void job_free(struct prune *p, struct job *j)
{
    list_remove(&j->link);
    map_remove(&p->jobs, key_token(key_of(j)));
    p->bytes -= sizeof *j + j->key_len;
    free(j);
}

static struct job *slot_release(struct slot *s)
{
    struct job *j = s->job;
    row_release(&s->row);
    s->job = NULL;
    return j;
}

static void abandon(struct prune *p, struct slot *s)
{
    p->counters.abandoned++;
    job_free(p, slot_release(s));
}

static void abandon_all(struct prune *p)
{
    for (uint32_t i = 0; i < PRUNE_ACTIVE_MAX; i++)
        if (p->slots[i].job)
            abandon(p, &p->slots[i]);
    list_splice(&p->offered, &p->waiting);
    list_each_safe (it, &p->offered) {
        p->counters.abandoned++;
        job_free(p, container_of(it, struct job, link));
    }
}

int prune_create(uint32_t self, uint32_t row_age_max_ms, struct prune **out)
{
    struct prune *p = calloc(1, sizeof *p);
    if (!p)
        return KV_E_NO_MEMORY;
    p->self = self;
    p->row_age_max_ms = row_age_max_ms;
    list_init(&p->offered);
    list_init(&p->waiting);
    *out = p;
    return KV_OK;
}

void prune_destroy(struct prune *p)
{
    abandon_all(p);
    map_deinit(&p->jobs);
    free(p);
}

void prune_ring_set(struct prune *p, const struct ring *ring)
{
    abandon_all(p);
    p->ring = ring;
}

void prune_offer(struct prune *p, const struct step *t, struct bytes key)
{
    MUTANT(prune_never_offered, return);
    size_t bytes = sizeof(struct job) + key.len;
    if (!p->ring || p->ring->value.phase != RING_STABLE || p->bytes + bytes > PRUNE_KEYS_MAX_BYTES ||
        map_get(&p->jobs, key_token(key)))
        return;
    struct job *j = calloc(1, bytes);
    if (!j || map_set(&p->jobs, key_token(key), j) != KV_OK) {
        free(j);
        return;
    }
    j->due_us = t->now.mono_us;
    j->key_len = key.len;
    memcpy(j->key, key.data, key.len);
    p->bytes += bytes;
    list_push_back(&p->offered, &j->link);
}

static uint64_t wait_ms(const struct prune *p)
{
    return (uint64_t)p->row_age_max_ms + CLOCK_MARGIN_MS;
}

static bool is_replica(const struct prune *p, const struct job *j, uint32_t member)
{
    return ring_is_home(p->ring, token_partition(key_token(key_of(j)), p->ring->value.partitions), member);
}

/* A member that is out of the ring for good can never bring its rows back. */
static bool takes_part(const struct prune *p, const struct job *j, const struct member *m)
{
    bool replica = is_replica(p, j, m->id);
    MUTANT(prune_skips_fallbacks, if (!replica) return false);
    switch (j->step) {
    case STEP_READ: return m->id == p->self;
    case STEP_SEAL: return !m->dead;
    case STEP_OTHERS: return !m->dead && !replica;
    default: return replica;
    }
}

static void send_row(const struct step *t, const struct slot *s, uint32_t member, struct bytes key)
{
    struct message *m = outbox_send(t->out, to_peer(member), MSG_WRITE, s->id);
    m->write = (struct msg_write){.key = key, .row = row_ref(&s->row), .began_hlc = s->began_hlc};
}

/* Gives the step a new id, and returns a copy of the key for its messages; no data: there is no room for them. */
static struct bytes begin_sending(struct prune *p, const struct step *t, struct slot *s)
{
    s->id = id_make(ID_PRUNE, ++p->serial);
    if (outbox_room(t->out) < p->ring->value.member_count)
        return (struct bytes){0};
    return arena_copy(&t->out->arena, key_of(s->job));
}

static void ask(struct prune *p, const struct step *t, struct slot *s, enum prune_step step)
{
    struct job *j = s->job;
    struct bytes key = begin_sending(p, t, s);
    if (!key.data) {
        abandon(p, s);
        return;
    }
    j->step = step;
    j->due_us = t->now.mono_us + PRUNE_ANSWER_US;
    s->missing = 0;
    for (uint32_t i = 0; i < p->ring->value.member_count; i++) {
        const struct member *m = &p->ring->value.members[i];
        s->is_missing[i] = takes_part(p, j, m);
        if (!s->is_missing[i])
            continue;
        s->missing++;
        bool replica = is_replica(p, j, m->id);
        if (step == STEP_SEAL && replica)
            send_row(t, s, m->id, key);
        else
            outbox_send(t->out, to_peer(m->id), MSG_READ, s->id)->read =
                (struct msg_read){.key = key, .stamp_only = !replica, .plain = true};
    }
}

static void seal(struct prune *p, const struct step *t, struct slot *s)
{
    struct job *j = s->job;
    uint64_t age = hlc_from_ms(wait_ms(p) + CLOCK_MARGIN_MS);
    struct row sealed = row_absent();
    if (!(s->row.flags & ROW_PRUNABLE) || t->said <= age ||
        causal_seal(row_view_of(&s->row), t->said - age, &sealed, &j->sealed_hlc) != KV_OK) {
        job_free(p, slot_release(s)); /* there is nothing to prune yet */
        return;
    }
    row_release(&s->row);
    s->row = sealed;
    j->clock_hlc = hlc_add_ms(j->sealed_hlc, wait_ms(p));
    ask(p, t, s, STEP_SEAL);
}

/* The job waits a little longer than the clocks have to advance, since some of them are behind the latest. */
static void begin_wait(struct prune *p, const struct step *t, struct slot *s)
{
    struct job *j = slot_release(s);
    j->step = STEP_OTHERS;
    j->clock_hlc = hlc_add_ms(s->latest_clock_hlc, wait_ms(p));
    j->due_us = t->now.mono_us + (wait_ms(p) + CLOCK_MARGIN_MS) * 1000;
    list_push_back(&p->waiting, &j->link);
}

/* The acknowledgements are not awaited: anti-entropy reaches a replica that misses the row. */
static void finish(struct prune *p, const struct step *t, struct slot *s)
{
    struct bytes key = begin_sending(p, t, s);
    struct row pruned;
    if (!key.data || causal_prune(row_view_of(&s->row), s->job->sealed_hlc, &pruned) != KV_OK) {
        abandon(p, s);
        return;
    }
    row_release(&s->row);
    s->row = pruned;
    for (uint32_t i = 0; i < p->ring->value.member_count; i++)
        if (is_replica(p, s->job, p->ring->value.members[i].id))
            send_row(t, s, p->ring->value.members[i].id, key);
    p->counters.pruned++;
    job_free(p, slot_release(s));
}

static void step_done(struct prune *p, const struct step *t, struct slot *s)
{
    switch (s->job->step) {
    case STEP_READ: seal(p, t, s); break;
    case STEP_SEAL: begin_wait(p, t, s); break;
    case STEP_OTHERS: ask(p, t, s, STEP_COLLECT); break;
    default: finish(p, t, s); break;
    }
}

static bool take_answer(const struct prune *p, struct slot *s, uint32_t member, const struct message *m)
{
    const struct job *j = s->job;
    bool replica = is_replica(p, j, member);
    if (m->ring_epoch != p->ring->value.epoch || m->hlc <= j->clock_hlc)
        return false;
    s->latest_clock_hlc = hlc_merge(s->latest_clock_hlc, m->hlc);
    if (j->step == STEP_SEAL && replica)
        return m->type == MSG_WRITE_ACK && m->write_ack.status == KV_OK;
    if (m->type != MSG_READ_REPLY || m->read_reply.status != KV_OK)
        return false;
    if (!replica)
        return row_is_absent(&m->read_reply.row);
    struct row row = row_ref(&m->read_reply.row);
    bool taken = row_unguard(&row) == KV_OK &&
                 (j->step != STEP_COLLECT || causal_is_sealed(row_view_of(&row), j->sealed_hlc)) &&
                 row_merge(&s->row, &row, NULL) == KV_OK;
    row_release(&row);
    return taken;
}

void prune_answer(struct prune *p, const struct step *t, uint32_t member, const struct message *m)
{
    struct slot *s = p->slots;
    while (s < p->slots + PRUNE_ACTIVE_MAX && !(s->job && s->id == m->id))
        s++;
    const struct member *sender =
        s < p->slots + PRUNE_ACTIVE_MAX ? ring_value_find(&p->ring->value, member) : NULL;
    if (!sender || !s->is_missing[sender - p->ring->value.members])
        return;
    s->is_missing[sender - p->ring->value.members] = false;
    if (!take_answer(p, s, member, m))
        abandon(p, s);
    else if (--s->missing == 0)
        step_done(p, t, s);
}

/* Jobs that have waited come first, because they free their memory. */
static struct job *next_job(const struct prune *p, uint64_t now_us)
{
    struct job *waited = first_of(&p->waiting), *offered = first_of(&p->offered);
    return !offered || (waited && waited->due_us <= now_us) ? waited : offered;
}

static void start(struct prune *p, const struct step *t, struct slot *s, struct job *j)
{
    list_remove(&j->link);
    s->job = j;
    s->began_hlc = t->hlc;
    s->latest_clock_hlc = 0;
    p->next_start_us = t->now.mono_us + PRUNE_PACE_US;
    ask(p, t, s, j->step);
    if (s->job && s->missing == 0) /* every member is a replica */
        step_done(p, t, s);
}

void prune_tick(struct prune *p, const struct step *t)
{
    for (uint32_t i = 0; i < PRUNE_ACTIVE_MAX; i++) {
        struct slot *s = &p->slots[i];
        if (s->job && s->job->due_us <= t->now.mono_us)
            abandon(p, s);
        struct job *j = next_job(p, t->now.mono_us);
        if (!s->job && j && j->due_us <= t->now.mono_us && p->next_start_us <= t->now.mono_us)
            start(p, t, s, j);
    }
}

uint64_t prune_deadline_us(const struct prune *p)
{
    const struct job *next = next_job(p, 0);
    uint64_t start_us = !next                             ? UINT64_MAX
                        : next->due_us > p->next_start_us ? next->due_us
                                                          : p->next_start_us;
    uint64_t at_us = UINT64_MAX;
    for (uint32_t i = 0; i < PRUNE_ACTIVE_MAX; i++) {
        uint64_t due_us = p->slots[i].job ? p->slots[i].job->due_us : start_us;
        at_us = due_us < at_us ? due_us : at_us;
    }
    return at_us;
}

struct prune_counters prune_counters(const struct prune *p)
{
    struct prune_counters c = p->counters;
    c.in_progress = map_count(&p->jobs);
    return c;
}

void prune_check(const struct prune *p)
{
    size_t jobs = 0;
    list_each (it, &p->offered)
        jobs++;
    list_each (it, &p->waiting)
        jobs++;
    for (uint32_t i = 0; i < PRUNE_ACTIVE_MAX; i++) {
        KV_ASSERT(!p->slots[i].job || p->slots[i].missing > 0);
        jobs += p->slots[i].job != NULL;
    }
    KV_ASSERT(jobs == map_count(&p->jobs) && p->bytes <= PRUNE_KEYS_MAX_BYTES);
}
