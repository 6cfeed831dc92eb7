#include "gate/peers/view.h"

#define INTERVAL_MIN_MS        400u
#define INTERVAL_PER_MEMBER_MS 40u
#define MISSED_HEARTBEATS      5u
#define STEP_MAX_MS            (2u * VIEW_TICK_MS)
#define STALL_MS               1000u
#define EPOCH_FIRST            3u
#define NO_SLOT                PEERS_MAX

static bool has_bit(const uint64_t *bits, uint32_t slot)
{
    return bits[slot / 64] >> (slot % 64) & 1;
}

static void put_bit(uint64_t *bits, uint32_t slot, bool value)
{
    bits[slot / 64] = (bits[slot / 64] & ~(UINT64_C(1) << (slot % 64))) | (uint64_t)value << (slot % 64);
}

static uint32_t slot_of(const struct view *v, uint64_t instance)
{
    for (uint32_t slot = 0; instance && slot < v->slot_count; slot++)
        if (v->members[slot].instance == instance)
            return slot;
    return NO_SLOT;
}

/* ---- Members and time ---- */

void peer_view_init(struct view *v, uint64_t now_ms, uint64_t instance, uint64_t started_ms)
{
    memset(v, 0, sizeof *v);
    v->slot_count = v->member_count = 1;
    v->last_ms = now_ms;
    v->members[VIEW_SELF] = (struct view_member){.instance = instance,
                                                 .started_ms = started_ms,
                                                 .substitute = true,
                                                 .history = VIEW_SEEN,
                                                 .health = HEALTH_DOUBTFUL,
                                                 .claim = {.master = instance}};
}

uint32_t view_add(struct view *v, uint64_t instance, uint64_t started_ms, bool substitute)
{
    uint32_t slot = 1;
    while (slot < PEERS_MAX && v->members[slot].instance)
        slot++;
    if (slot == PEERS_MAX)
        return VIEW_SELF;
    v->members[slot] = (struct view_member){
        .instance = instance, .started_ms = started_ms, .substitute = substitute, .state = PEER_UNREACHABLE};
    if (slot >= v->slot_count)
        v->slot_count = slot + 1;
    v->member_count++;
    v->news |= VIEW_CHANGED;
    return slot;
}

void view_remove(struct view *v, uint32_t slot)
{
    v->members[slot] = (struct view_member){.state = PEER_UNREACHABLE};
    v->member_count--;
    for (uint32_t i = 0; i < v->slot_count; i++)
        put_bit(v->members[i].hears, slot, false);
    v->news |= VIEW_CHANGED;
}

uint32_t view_interval_ms(const struct view *v)
{
    uint32_t ms = v->member_count * INTERVAL_PER_MEMBER_MS;
    return ms > INTERVAL_MIN_MS ? ms : INTERVAL_MIN_MS;
}

uint32_t view_timeout_ms(const struct view *v)
{
    return MISSED_HEARTBEATS * view_interval_ms(v);
}

bool view_hears(const struct view *v, uint32_t slot)
{
    return slot == VIEW_SELF || v->clock_ms < v->members[slot].heard_until_ms;
}

bool view_vouches(const struct view *v, uint32_t witness, uint32_t slot)
{
    return v->members[witness].substitute && view_hears(v, witness) &&
           has_bit(v->members[witness].hears, slot);
}

/* Time in which this gateway did not run is no evidence against the others. After a stall they have probably closed their
 * links, so they get a full timeout in which to come back. */
void view_advance(struct view *v, uint64_t now_ms)
{
    uint64_t step_ms = now_ms - v->last_ms;
    v->last_ms = now_ms;
    if (step_ms >= STALL_MS) {
        v->recovering_until_ms = v->clock_ms + view_timeout_ms(v);
        for (uint32_t slot = 1; slot < v->slot_count; slot++)
            if (view_hears(v, slot))
                v->members[slot].heard_until_ms = v->recovering_until_ms;
    }
    v->clock_ms += step_ms < STEP_MAX_MS ? step_ms : STEP_MAX_MS;
}

/* ---- Events ---- */

void view_set_health(struct view *v, enum health health)
{
    struct view_member *self = &v->members[VIEW_SELF];
    if (self->health == health || self->health == HEALTH_DRAINING)
        return;
    self->health = health;
    self->health_since_ms = v->clock_ms;
    v->news |= VIEW_URGENT;
}

void view_traffic_received(struct view *v, uint32_t slot)
{
    if (view_hears(v, slot))
        v->members[slot].heard_until_ms = v->clock_ms + view_timeout_ms(v);
}

void view_heartbeat_received(struct view *v, uint32_t slot, const struct heartbeat *h)
{
    struct view_member *m = &v->members[slot];
    m->heard_until_ms = v->clock_ms + view_timeout_ms(v);
    m->distrust_until_ms = 0;
    m->history = VIEW_SEEN;
    if (m->health != h->health)
        m->health_since_ms = v->clock_ms;
    m->health = h->health;
    m->claim = h->claim;
    memset(m->hears, 0, sizeof m->hears);
    for (uint32_t i = 0; i < h->heard_count; i++) {
        uint32_t other = slot_of(v, h->heard[i]);
        if (other != NO_SLOT)
            put_bit(m->hears, other, true);
    }
}

void view_link_broke(struct view *v, uint32_t slot)
{
    struct view_member *m = &v->members[slot];
    uint64_t until_ms = v->clock_ms + VIEW_GRACE_MS;
    if (until_ms < v->recovering_until_ms)
        until_ms = v->recovering_until_ms;
    if (m->heard_until_ms > until_ms)
        m->heard_until_ms = until_ms;
}

/* A refusal outweighs the reports of others only directly after a link broke. If they go on hearing the member, the refusals
 * come from a firewall. */
void view_refused(struct view *v, uint32_t slot)
{
    struct view_member *m = &v->members[slot];
    if (view_hears(v, slot))
        m->distrust_until_ms = v->clock_ms + UINT64_C(2) * view_timeout_ms(v);
    m->heard_until_ms = 0;
    m->history = VIEW_ENDED;
}

/* ---- The failure detector ---- */

static enum peer_state state_of(enum health health)
{
    if (health == HEALTH_DRAINING)
        return PEER_DRAINING;
    return health == HEALTH_ISOLATED ? PEER_ISOLATED : PEER_LIVE;
}

/* The gateways notice the end of an outage of all nodes one after another, and the first must not take everyone's clients. */
static bool has_steady_substitute(const struct view *v)
{
    for (uint32_t slot = 0; slot < v->slot_count; slot++) {
        const struct view_member *m = &v->members[slot];
        if (m->substitute && view_hears(v, slot) && m->health == HEALTH_SERVING &&
            v->clock_ms - m->health_since_ms >= VIEW_RECOVERY_MS)
            return true;
    }
    return false;
}

static void update_states(struct view *v)
{
    bool steady = has_steady_substitute(v);
    uint64_t reported[PEERS_MAX / 64] = {0}, *own = v->members[VIEW_SELF].hears;
    for (uint32_t slot = 1; slot < v->slot_count; slot++)
        if (v->members[slot].substitute && view_hears(v, slot))
            for (size_t word = 0; word < PEERS_MAX / 64; word++)
                reported[word] |= v->members[slot].hears[word];
    for (uint32_t slot = 0; slot < v->slot_count; slot++) {
        struct view_member *m = &v->members[slot];
        enum peer_state state = PEER_UNREACHABLE;
        if (view_hears(v, slot))
            state = state_of(m->health);
        else if (m->substitute && has_bit(reported, slot) && v->clock_ms >= m->distrust_until_ms)
            state = PEER_LIVE;
        bool demoted = state == PEER_ISOLATED && (m->demoted || steady);
        if (state != m->state || demoted != m->demoted)
            v->news |= VIEW_CHANGED;
        m->state = state;
        m->demoted = demoted;
        if (state != PEER_UNREACHABLE)
            m->history = VIEW_SEEN;
        bool vouches =
            slot != VIEW_SELF && m->substitute && state <= PEER_ISOLATED && !demoted && view_hears(v, slot);
        if (vouches != has_bit(own, slot))
            v->news |= VIEW_URGENT;
        put_bit(own, slot, vouches);
    }
}

bool view_is_stranded(const struct view *v)
{
    uint32_t heard = 1, lost = 0;
    for (uint32_t slot = 1; slot < v->slot_count; slot++) {
        const struct view_member *m = &v->members[slot];
        if (m->substitute && m->state == PEER_LIVE)
            return false;
        heard += m->substitute && m->state != PEER_UNREACHABLE;
        lost += m->substitute && m->state == PEER_UNREACHABLE && m->history == VIEW_SEEN;
    }
    return lost >= heard && !v->has_a_quorum && v->members[VIEW_SELF].state == PEER_ISOLATED;
}

/* ---- The master ---- */

/* In a network partition, the members of the other side time out one after another. Those that have not timed out yet are
 * overdue, and must count neither as good candidates nor towards a majority. */
static bool is_punctual(const struct view *v, uint32_t slot)
{
    return slot == VIEW_SELF || v->members[slot].heard_until_ms > v->clock_ms + view_timeout_ms(v) / 2;
}

/* Lower is better. A member that cannot be the master at all has the rank HEALTH_DRAINING. */
static enum health rank_of(const struct view *v, uint32_t slot)
{
    const struct view_member *m = &v->members[slot];
    if (!m->substitute || m->state == PEER_UNREACHABLE)
        return HEALTH_DRAINING;
    if (!view_hears(v, slot) || (m->health == HEALTH_SERVING && !is_punctual(v, slot)))
        return HEALTH_DOUBTFUL;
    return m->health;
}

static bool is_older(const struct view *v, uint32_t a, uint32_t b)
{
    const struct view_member *x = &v->members[a], *y = &v->members[b];
    return x->started_ms != y->started_ms ? x->started_ms < y->started_ms : x->instance < y->instance;
}

static uint32_t best_candidate(const struct view *v)
{
    uint32_t best = VIEW_SELF;
    for (uint32_t slot = 1; slot < v->slot_count; slot++) {
        enum health rank = rank_of(v, slot), best_rank = rank_of(v, best);
        if (rank < best_rank || (rank == best_rank && rank != HEALTH_DRAINING && is_older(v, slot, best)))
            best = slot;
    }
    return best;
}

/* An isolated master is replaced only by a gateway that reaches the cluster, so an outage of all nodes changes nothing. */
static bool is_usable(const struct view *v, uint32_t slot, uint32_t best)
{
    if (slot == NO_SLOT)
        return false;
    enum health rank = rank_of(v, slot);
    if (rank == HEALTH_ISOLATED)
        return !v->members[slot].demoted || rank_of(v, best) != HEALTH_SERVING;
    return rank < HEALTH_ISOLATED;
}

static bool is_in_minority(const struct view *v)
{
    uint32_t known = 0, present = 0;
    for (uint32_t slot = 0; slot < v->slot_count; slot++) {
        const struct view_member *m = &v->members[slot];
        if (m->substitute && m->history == VIEW_SEEN) {
            known++;
            present += is_punctual(v, slot);
        }
    }
    return 2 * present < known;
}

/* A minority takes the even epoch just below the old claim. When the partition heals, its claim therefore loses, whether or
 * not the other side has had to replace the master. */
static uint64_t next_epoch(const struct view *v, uint64_t epoch)
{
    return is_in_minority(v) ? epoch & ~UINT64_C(1) : (epoch | 1) + 2;
}

static bool has_follower(const struct view *v)
{
    for (uint32_t slot = 1; slot < v->slot_count; slot++)
        if (view_hears(v, slot) && v->members[slot].claim.master == v->members[VIEW_SELF].instance)
            return true;
    return false;
}

static void update_master(struct view *v)
{
    struct claim *own = &v->members[VIEW_SELF].claim, before = *own;
    uint32_t best = best_candidate(v), master = slot_of(v, own->master);
    uint64_t epoch = own->epoch;
    bool usable = is_usable(v, master, best);
    for (uint32_t slot = 1; slot < v->slot_count; slot++) {
        const struct view_member *m = &v->members[slot];
        if (!m->substitute || !view_hears(v, slot) || m->claim.epoch < epoch)
            continue;
        uint32_t claimed = slot_of(v, m->claim.master);
        if (is_usable(v, claimed, best) &&
            (m->claim.epoch > epoch || (usable && is_older(v, claimed, master)))) {
            master = claimed;
            epoch = m->claim.epoch;
            usable = true;
        }
    }
    if (!usable && master != best) {
        master = best;
        epoch = next_epoch(v, epoch);
    }
    /* Every gateway starts with a claim of epoch 0. Leaving that epoch protects the master from a newcomer whose clock is
     * behind. */
    if (epoch == 0 && master == VIEW_SELF && v->clock_ms >= VIEW_SETTLE_MS && has_follower(v))
        epoch = EPOCH_FIRST;
    v->master = master;
    *own = (struct claim){.epoch = epoch, .master = v->members[master].instance};
    if (own->master != before.master || own->epoch != before.epoch)
        v->news |= VIEW_CHANGED | VIEW_URGENT;
}

uint32_t view_update(struct view *v)
{
    update_states(v);
    update_master(v);
    uint32_t news = v->news;
    v->news = 0;
    return news;
}

void view_make_heartbeat(const struct view *v, struct heartbeat *out)
{
    const struct view_member *self = &v->members[VIEW_SELF];
    out->health = self->health;
    out->claim = self->claim;
    out->heard_count = 0;
    for (uint32_t slot = 1; slot < v->slot_count; slot++)
        if (has_bit(self->hears, slot))
            out->heard[out->heard_count++] = v->members[slot].instance;
}
