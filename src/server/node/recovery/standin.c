/* While a member is away, each of its partitions has a copy less, and the next failure may take the last. So when
 * it has been away for a while, the fallbacks that take its writes anyway also get the rows that were there
 * before: server/repair/takeover.h brings them, the partitions with the fewest copies first.
 *
 * No node decides this, and the ring does not change: which member stands in for which follows from the preference
 * lists and from the members that are away, so both sides of a cut do it for themselves. A *seat* is a partition that
 * this node stands in for: of a partition with k homes away, the first k fallbacks that are not away have one.
 *
 * With several data centres all this happens within each of them, so an unreachable site causes no copies elsewhere.
 *
 * Copies are dropped by server/repair/drop.h, and only when all homes of their partition can be reached and lack nothing:
 * until then they may be the last. */
#include "base/mutant.h"
#include "model/majority.h"
#include "server/node/internal.h"

#include <stdlib.h>

#define LOOK_US   UINT64_C(1000000)
#define AGAIN_US  UINT64_C(20000000) /* copies are compared again */
#define MAP_BYTES (RING_PARTITIONS_MAX / 8)
#define MAPS      4U

static bool bit(const uint8_t *map, uint32_t i)
{
    return map[i / 8] >> i % 8 & 1;
}

static void bit_set(uint8_t *map, uint32_t i, bool on)
{
    map[i / 8] = (uint8_t)((map[i / 8] & ~(1u << i % 8)) | (unsigned)on << i % 8);
}

int standin_config(struct node *n, uint64_t after_us)
{
    struct standin *s = &n->standin;
    s->after_us = after_us ? after_us : STANDIN_AFTER_US;
    s->look_us = UINT64_MAX;
    s->seats = calloc(MAPS, MAP_BYTES);
    s->whole = s->seats ? s->seats + MAP_BYTES : NULL;
    s->stale = s->seats ? s->whole + MAP_BYTES : NULL;
    s->orphans = s->seats ? s->stale + MAP_BYTES : NULL;
    return s->seats ? KV_OK : KV_E_NO_MEMORY;
}

void standin_deinit(struct node *n)
{
    free(n->standin.seats);
}

/* ---- members */

/* UINT64_MAX: it is there. */
static uint64_t away_from_us(const struct node *n, const struct peer *p)
{
    const struct member *m = p ? ring_value_find(&n->ring->value, p->id) : NULL;
    bool gone =
        m && !ring_value_aside(m) && !p->reachable && p->dead_since_us && n->standin.after_us != UINT64_MAX;
    return gone ? p->dead_since_us + n->standin.after_us : UINT64_MAX;
}

static bool is_away(const struct node *n, uint32_t member)
{
    return member != n->self && away_from_us(n, peers_find(n, member)) <= n->now.mono_us;
}

/* Can be reached, and has all that it should have. */
static bool is_whole(const struct node *n, uint32_t member)
{
    const struct peer *p = peers_find(n, member);
    return member == n->self ? !n->catchup.behind : p && p->reachable && !p->behind;
}

static bool member_is_whole(void *node, uint32_t member)
{
    return is_whole(node, member);
}

static bool has_home_away(void *node, uint32_t partition)
{
    const struct node *n = node;
    uint32_t list[PREFERENCE_MAX];
    ring_preference(n->ring, partition, list);
    for (uint32_t i = 0; i < n->ring->homes; i++) {
        const struct peer *p = peers_find(n, list[i]);
        if (p && !p->reachable && links_is_local(n, p->id))
            return true;
    }
    return false;
}

int standin_create(struct node *n)
{
    drop_spares(n->drop, member_is_whole, n);
    hints_spare(n->hints, has_home_away, n);
    return KV_OK;
}

static uint64_t who_is_away(const struct node *n)
{
    uint64_t hash = 0;
    for (uint32_t i = 0; i < n->peers.count; i++)
        if (is_away(n, n->peers.items[i].id))
            hash = hash64_mix(hash ^ n->peers.items[i].id);
    return hash;
}

/* ---- partitions */

/* The members that stand in for homes that are away, in the order of the list. Returns how many. */
static uint32_t seated(const struct node *n, uint32_t partition, uint32_t out[REPLICAS_MAX])
{
    uint32_t list[PREFERENCE_MAX], vacant[DATACENTERS_MAX] = {0}, count = 0;
    uint32_t listed = ring_preference(n->ring, partition, list);
    const uint16_t *indexes = &n->ring->table[(size_t)partition * n->ring->width];
    for (uint32_t i = 0; i < listed; i++) {
        uint32_t *seats = &vacant[n->ring->value.members[indexes[i]].datacenter];
        if (i < n->ring->homes) {
            *seats += is_away(n, list[i]);
        } else if (*seats && !is_away(n, list[i])) {
            --*seats;
            out[count++] = list[i];
        }
    }
    return count;
}

static bool has_seat(const struct node *n, uint32_t partition, uint32_t *missing)
{
    uint32_t members[REPLICAS_MAX];
    *missing = seated(n, partition, members);
    for (uint32_t i = 0; i < *missing; i++)
        if (members[i] == n->self)
            return true;
    return false;
}

static bool all_homes_away(const struct node *n, uint32_t partition)
{
    uint32_t homes[REPLICAS_MAX], count = ring_homes(n->ring, partition, homes);
    for (uint32_t i = 0; i < count; i++)
        if (!is_away(n, homes[i]))
            return false;
    return true;
}

static bool lacks_only_orphans(const struct standin *s)
{
    return s->whole_count + s->orphan_count == s->count;
}

/* All homes that are there are read, for each may have what the others have missed; where there is none, one of
 * those that stood in for them. Homes in other data centres are read only if this one has none left. */
static struct ring_sources sources(const struct node *n, uint32_t partition)
{
    struct ring_sources from = {0};
    uint32_t list[PREFERENCE_MAX], listed = ring_preference(n->ring, partition, list);
    for (uint32_t i = 0; i < n->ring->homes; i++)
        if (!is_away(n, list[i]) && links_is_local(n, list[i]))
            from.members[from.count++] = list[i];
    for (uint32_t i = 0, local = from.count; !local && i < n->ring->homes; i++)
        if (!is_away(n, list[i]))
            from.members[from.count++] = list[i];
    from.needed = from.count;
    for (uint32_t i = n->ring->homes; i < listed && !from.needed && from.count < REPLICAS_MAX; i++)
        if (list[i] != n->self && !is_away(n, list[i]) && links_is_local(n, list[i]))
            from.members[from.count++] = list[i];
    from.needed = from.needed ? from.needed : from.count > 0;
    return from;
}

/* The partitions with the fewest copies are the most urgent. */
static int take(struct node *n, uint32_t partition, uint32_t missing)
{
    struct standin *s = &n->standin;
    struct takeover t = {.from = sources(n, partition), .urgency = (uint8_t)missing, .filled = true};
    /* Without a source there is nothing to copy, and the copy is not whole: a home that is back changes that. */
    int rc = t.from.count ? takeover_want(n->entropy, n->now, partition, &t) : KV_OK;
    bit_set(s->seats, partition, rc == KV_OK);
    s->count += rc == KV_OK;
    bit_set(s->orphans, partition, rc == KV_OK && all_homes_away(n, partition));
    s->orphan_count += bit(s->orphans, partition);
    return rc;
}

static void leave(struct node *n, uint32_t partition)
{
    struct standin *s = &n->standin;
    takeover_cancel(n->entropy, partition);
    entropy_stands_in(n->entropy, partition, false);
    bit_set(s->seats, partition, false);
    bit_set(s->whole, partition, false);
    bit_set(s->stale, partition, false);
}

/* A write may have been too late for a copy, so the copy is compared again now and then. It stays whole meanwhile. */
static void compare_again(struct node *n)
{
    struct standin *s = &n->standin;
    s->again_us = n->now.mono_us + AGAIN_US;
    if (!standin_refreshed(n))
        return; /* Starting over would keep a long refresh from ever finishing. */
    for (uint32_t p = 0; s->count && lacks_only_orphans(s) && p < n->partitions; p++) {
        struct takeover t = {.from = sources(n, p), .urgency = 1, .filled = true};
        if (bit(s->whole, p) && t.from.count && takeover_want(n->entropy, n->now, p, &t) != KV_OK)
            return;
    }
}

int standin_refresh(struct node *n)
{
    struct standin *s = &n->standin;
    for (uint32_t p = 0; s->whole_count && p < n->partitions; p++) {
        if (!bit(s->whole, p))
            continue;
        struct takeover t = {.from = sources(n, p), .urgency = 1, .filled = true};
        /* Without a living home the only sources are other temporary replicas, which may never become complete. */
        bool has_home = t.from.count && ring_is_home(n->ring, p, t.from.members[0]);
        int rc = has_home ? takeover_want(n->entropy, n->now, p, &t) : KV_OK;
        if (rc != KV_OK)
            return rc;
        bit_set(s->stale, p, has_home);
    }
    return KV_OK;
}

bool standin_refreshed(const struct node *n)
{
    for (uint32_t i = 0; i < (n->partitions + 7) / 8; i++)
        if (n->standin.stale[i])
            return false;
    return true;
}

/* What is whole already goes on getting the partition's writes, and stays so. */
static void seat_all(struct node *n)
{
    struct standin *s = &n->standin;
    memset(s->orphans, 0, MAP_BYTES);
    s->count = s->whole_count = s->orphan_count = 0;
    s->began_us = n->now.mono_us;
    s->again_us = n->now.mono_us + AGAIN_US;
    for (uint32_t p = 0; p < n->partitions; p++) {
        uint32_t missing = 0;
        bool seat = s->away && !ring_is_home(n->ring, p, n->self) && has_seat(n, p, &missing);
        if (seat && bit(s->whole, p)) {
            s->count++;
            s->whole_count++;
        } else if (seat && take(n, p, missing) != KV_OK) {
            s->look_us = n->now.mono_us + META_RETRY_US; /* all over again */
            s->away = 0;
            return;
        } else if (!seat && bit(s->seats, p)) {
            leave(n, p);
        }
    }
    if (s->count > s->whole_count)
        outbox_log(n->out, LOG_INFO, "event=standing_in partitions=%u whole=%u", s->count, s->whole_count);
}

/* ---- what happens */

static void set_timer(struct node *n)
{
    struct standin *s = &n->standin;
    s->look_us = UINT64_MAX;
    for (uint32_t i = 0; i < n->peers.count; i++) {
        const struct peer *p = &n->peers.items[i];
        uint64_t at = away_from_us(n, p);
        if (!p->reachable && !p->dead_since_us)
            at = n->now.mono_us + LOOK_US; /* its connection is lost, and it is not known to be dead */
        if (at > n->now.mono_us && at < s->look_us)
            s->look_us = at;
    }
}

static void look_at_members(struct node *n)
{
    struct standin *s = &n->standin;
    uint64_t before = s->away;
    set_timer(n);
    s->away = who_is_away(n);
    if (s->away == before)
        return;
    seat_all(n);
    audit_schedule(n);
}

void standin_look(struct node *n)
{
    if (n->self && n->ring->value.phase == RING_STABLE)
        (void)drop_ring_set(n->drop, n->now, n->ring);
}

/* While the ring changes, copies move from the homes before to those after; none are made besides. */
int standin_ring_set(struct node *n)
{
    struct standin *s = &n->standin;
    memset(s->seats, 0, MAPS * MAP_BYTES);
    s->count = s->whole_count = s->orphan_count = 0;
    s->away = 0;
    if (n->ring->value.phase != RING_STABLE)
        s->look_us = UINT64_MAX;
    else if (who_is_away(n))
        s->look_us = n->now.mono_us;
    else
        set_timer(n);
    return KV_OK;
}

void standin_peer_set(struct node *n, uint32_t member, bool reachable)
{
    (void)member;
    if (n->ring->value.phase == RING_STABLE && (reachable || n->standin.away))
        n->standin.look_us = n->now.mono_us;
    else if (n->ring->value.phase == RING_STABLE)
        set_timer(n);
    standin_look(n);
}

static void take_in(struct node *n)
{
    struct standin *s = &n->standin;
    uint32_t partition, before = s->whole_count;
    while (takeover_whole(n->entropy, &partition)) {
        s->whole_count += !bit(s->whole, partition);
        s->orphan_count -= bit(s->orphans, partition);
        bit_set(s->orphans, partition, false);
        bit_set(s->whole, partition, true);
        bit_set(s->stale, partition, false);
        entropy_stands_in(n->entropy, partition, true);
    }
    if (s->whole_count > before && s->whole_count == s->count)
        outbox_log(n->out, LOG_INFO, "event=stands_in partitions=%u ms=%llu", s->count,
                   (unsigned long long)(n->now.mono_us - s->began_us) / 1000);
}

void standin_tick(struct node *n)
{
    if (!n->entropy || !n->ring || n->ring->value.phase != RING_STABLE)
        return;
    take_in(n);
    if (n->standin.look_us <= n->now.mono_us)
        look_at_members(n);
    if (n->standin.away && n->standin.again_us <= n->now.mono_us)
        compare_again(n);
}

uint64_t standin_deadline_us(const struct node *n)
{
    const struct standin *s = &n->standin;
    if (!n->entropy || n->stopping)
        return UINT64_MAX;
    return s->away && s->again_us < s->look_us ? s->again_us : s->look_us;
}

/* ---- writes that bypass a temporary replica */

/* Unlike is_away, this holds from the member's death on, because another node may begin to stand in sooner than this one. */
static bool is_dead(const struct node *n, uint32_t member)
{
    return away_from_us(n, peers_find(n, member)) != UINT64_MAX;
}

void standin_note_write(struct node *n, const struct message *m)
{
    MUTANT(stand_in_bypassed, return);
    bool all_present = !n->standin.away && n->standin.look_us == UINT64_MAX;
    if (all_present || (m->from && !is_dead(n, m->from)))
        return;
    uint32_t list[PREFERENCE_MAX], living = 0;
    uint32_t listed = ring_preference(n->ring, ring_partition(n->ring, key_token(m->write.key)), list);
    bool vacant[DATACENTERS_MAX] = {0}, bypasses = false;
    /* A client's local put reaches the other data centres through the relay, which uses their temporary replicas. */
    bool global = m->from || m->write.offer;
    for (uint32_t i = 0; i < n->ring->homes; i++) {
        if (!is_dead(n, list[i]))
            living++;
        else if (global || links_is_local(n, list[i]))
            vacant[ring_datacenter_of(n->ring, list[i])] = true;
    }
    for (uint32_t i = n->ring->homes; i < listed; i++)
        bypasses |= vacant[ring_datacenter_of(n->ring, list[i])] && !is_dead(n, list[i]);
    n->standin.bypassed |= bypasses;
    /* During an audit, health would otherwise assume that a quorum of the counted disks has the write. */
    if (bypasses && living < majority_of(n->ring->homes))
        n->health.lone_write_us = n->now.mono_us;
}

bool standin_take_bypassed(struct node *n)
{
    struct standin *s = &n->standin;
    if (!s->away || !s->bypassed)
        return false;
    s->bypassed = false;
    return true;
}

/* ---- what is told */

static uint64_t done_but_for_orphans(const struct standin *s)
{
    return s->away ? ~s->away : 0;
}

uint64_t standin_done_for(const struct node *n)
{
    const struct standin *s = &n->standin;
    if (s->whole_count == s->count)
        return s->away;
    return lacks_only_orphans(s) ? done_but_for_orphans(s) : 0;
}

bool standin_holds(const struct node *n, uint32_t partition)
{
    return bit(n->standin.whole, partition);
}

/* Whether a member that has a seat for the partition is known to have copied it. */
static bool has_copied(const struct node *n, uint32_t member, uint32_t partition)
{
    const struct peer *p = peers_find(n, member);
    uint64_t done_for = member == n->self ? standin_done_for(n) : p && p->reachable ? p->done_for : 0;
    if (done_for != done_but_for_orphans(&n->standin))
        return done_for == n->standin.away;
    return member == n->self ? standin_holds(n, partition) : !all_homes_away(n, partition);
}

uint32_t standin_copies(const struct node *n, uint32_t partition,
                        bool (*complete)(const void *arg, uint32_t member), const void *arg)
{
    uint32_t list[PREFERENCE_MAX], members[REPLICAS_MAX], copies = 0;
    ring_preference(n->ring, partition, list);
    for (uint32_t i = 0; i < n->ring->homes; i++)
        copies += complete(arg, list[i]);
    /* A sloppy write reaches the temporary replicas through a home. With no home left, a fallback may hold a write that
     * the others lack, so the partition never counts as fully replicated. */
    uint32_t most = copies || n->ring->homes == 1 ? n->ring->homes : n->ring->homes - 1;
    for (uint32_t i = n->standin.away ? seated(n, partition, members) : 0; i-- > 0;)
        copies += has_copied(n, members[i], partition) && complete(arg, members[i]);
    return copies < most ? copies : most;
}
