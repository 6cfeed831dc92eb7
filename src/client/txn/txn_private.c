/* See txn_private.h. */
#include "client/txn/txn_private.h"

#include "base/assert.h"
#include "base/hash.h"
#include "client/kinds/keyed.h"
#include "collection/pager/page_id.h"

/* While one is locked again, the next transaction can borrow the other. */
#define PER_REPLICA_SET 2U

/* The next LOCK waits for the last lock, and must not find it overdue. */
#define GRACE_DOUBLINGS 3U
static_assert(LOCK_GRACE_US << GRACE_DOUBLINGS >= 2 * PRIVATE_IDLE_US,
              "the grace period covers the idle time and a transaction");

static void forget(struct private_primary *p)
{
    blob_unref(p->key);
    *p = (struct private_primary){0};
}

/* Requests. */

static void fill(struct client *c, uint64_t now_us, struct client_request *r, struct message *question)
{
    struct msg_request *m = &question->request;
    update_fill_round(c, now_us, r, &r->update.change, m);
    m->omits_value = true;
    m->lock = r->update.change.what == UPDATE_LOCK
                  ? (struct lock_request){.txn = r->primary.id, .retries = GRACE_DOUBLINGS, .waits = true}
                  : (struct lock_request){.id = r->primary.id, .applies = r->primary.applies};
}

static void judge(struct client *c, uint64_t now_us, const struct try *t, const struct message *answer)
{
    struct private_primary *p = t->request->done.arg;
    if (!update_take(c, now_us, t, &answer->response))
        return;
    if (p)
        p->lock_id = answer->response.lock.id;
    client_request_finish(c, now_us, t->request, answer->response.status);
}

/* The nodes remove whatever a failed request has left behind. */
static void finish(struct client *c, uint64_t now_us, struct client_request *r)
{
    (void)now_us;
    struct private_primaries *primaries = &c->txns.primaries;
    struct private_primary *p = r->done.arg;
    c->own_count--;
    if (p && r->done.outcome.status == KV_OK) {
        p->state = PRIVATE_READY;
        primaries->due_us = min_u64(primaries->due_us, p->since_us + PRIVATE_IDLE_US);
    } else if (p) {
        forget(p);
        primaries->pause = PRIVATE_PAUSE;
    }
}

/* Sends a LOCK, whose result goes to `locked`, or without `locked` a RELEASE. Returns false if there is no memory, or no slot. */
static bool send(struct client *c, uint64_t now_us, struct blob *key, struct private_request what,
                 struct private_primary *locked)
{
    static const struct request_kind KIND = {
        .question = MSG_REQUEST,
        .answer = MSG_RESPONSE,
        .rules = {.route = ROUTE_PROPOSER, .repeat = REPEAT_DEDUPLICATED, .effect = EFFECT_WRITES},
        .fill = fill,
        .judge = judge,
        .finish = finish,
    };
    struct client_request *r =
        client_request_spawn(c, now_us, &KIND, key, &(struct row){.kind = ROW_REGISTER});
    if (!r)
        return false;
    r->update.change = (struct update){.what = locked ? UPDATE_LOCK : UPDATE_RELEASE};
    r->primary = what;
    r->done.arg = locked;
    c->own_count++;
    client_request_begin(c, now_us, r);
    return true;
}

static void lock(struct client *c, uint64_t now_us, struct private_primary *p)
{
    p->state = PRIVATE_LOCKING;
    p->since_us = now_us;
    if (!send(c, now_us, p->key, (struct private_request){.id = {++c->txns.last_id, c->origin}}, p))
        forget(p);
}

static void release(struct client *c, uint64_t now_us, struct blob *key, struct stamp lock_id, bool applies)
{
    (void)send(c, now_us, key, (struct private_request){.id = lock_id, .applies = applies}, NULL);
}

/* Borrowing. */

static uint64_t replicas_of(const struct ring *ring, struct bytes key)
{
    uint32_t members[REPLICAS_MAX];
    uint64_t digest = hash64_mix(~ring->value.epoch);
    for (uint32_t i = ring_homes(ring, ring_partition(ring, key_token(key)), members); i-- > 0;)
        digest += hash64_mix(members[i]);
    return digest;
}

static bool is_idle(const struct private_primary *p, uint64_t now_us)
{
    return !p->since_us || now_us >= p->since_us + PRIVATE_IDLE_US;
}

/* What the table has for one set of replicas. */
struct stock {
    struct private_primary *ready, *wanted;
    struct private_primary *vacant; /* The entry without a lock that has been unused for the longest time. */
    uint32_t busy;
};

static struct stock stock_of(struct private_primaries *primaries, uint64_t now_us, uint64_t replicas)
{
    struct stock stock = {0};
    for (struct private_primary *p = primaries->all; p < primaries->all + PRIVATE_PRIMARIES_MAX; p++) {
        if (p->state <= PRIVATE_WANTED && (!stock.vacant || p->since_us < stock.vacant->since_us))
            stock.vacant = p;
        if (p->replicas != replicas || is_idle(p, now_us))
            continue;
        stock.ready = p->state == PRIVATE_READY ? p : stock.ready;
        stock.wanted = p->state == PRIVATE_WANTED ? p : stock.wanted;
        stock.busy += p->state == PRIVATE_LOCKING || p->state == PRIVATE_LENT;
    }
    return stock;
}

/* The name begins with a key that the handle writes, so the rights of its certificate cover the name. */
static void create(struct client *c, uint64_t now_us, struct private_primary *p, struct bytes written)
{
    uint8_t room[KV_KEY_MAX_BYTES];
    struct page_id id = page_id_new(written, &(struct page_id){{GUARD_PRIVATE_PRIMARY}},
                                    c->ring_value.partitions, c->origin ^ hash64_mix(c->txns.last_id));
    p->key = blob_copy(page_key_of(written, &id, room));
    if (p->key)
        lock(c, now_us, p);
}

/* Returns whether it has begun to lock a private primary with the replicas of that key. */
static bool note_lack(struct client *c, uint64_t now_us, struct bytes written, uint64_t replicas)
{
    struct private_primaries *primaries = &c->txns.primaries;
    struct stock stock = stock_of(primaries, now_us, replicas);
    struct private_primary *p = stock.wanted ? stock.wanted : stock.vacant;
    if (!p || stock.busy >= PER_REPLICA_SET || written.len > PAGER_KEY_MAX_BYTES)
        return false;
    bool recurs = stock.busy || (stock.wanted && stock.wanted->since_us < now_us);
    bool locks = primaries->is_eager || (recurs && primaries->series >= PRIVATE_SERIES);
    *p = (struct private_primary){.state = PRIVATE_WANTED, .replicas = replicas, .since_us = now_us};
    if (locks)
        create(c, now_us, p, written);
    return locks;
}

struct private_primary *private_borrow(struct client *c, uint64_t now_us, const struct bytes *written,
                                       uint32_t count)
{
    struct private_primaries *primaries = &c->txns.primaries;
    const struct ring *ring = client_ring(c);
    uint64_t replicas[PRIVATE_CANDIDATES_MAX];
    KV_ASSERT(count <= PRIVATE_CANDIDATES_MAX);
    primaries->series =
        now_us < primaries->series_until_us ? min_u32(primaries->series + 1, PRIVATE_SERIES) : 1;
    primaries->series_until_us = now_us + PRIVATE_IDLE_US;
    if (primaries->pause && !primaries->is_eager) {
        primaries->pause--;
        return NULL;
    }
    if (!ring || ring->value.epoch != c->ring_value.epoch || ring->value.phase != RING_STABLE ||
        c->ring_stale)
        return NULL;
    for (uint32_t i = 0; i < count; i++) {
        replicas[i] = replicas_of(ring, written[i]);
        struct private_primary *p = stock_of(primaries, now_us, replicas[i]).ready;
        if (p) {
            p->state = PRIVATE_LENT;
            return p;
        }
    }
    for (uint32_t i = 0; i < count && !note_lack(c, now_us, written[i], replicas[i]); i++)
        continue;
    return NULL;
}

/* The LOCK goes first and waits at the key's proposer, so that it shares the round of the RELEASE. */
void private_return(struct client *c, uint64_t now_us, struct private_primary *p, enum private_ending ending)
{
    KV_ASSERT(p->state == PRIVATE_LENT);
    struct blob *key = blob_ref(p->key);
    struct stamp spent = p->lock_id;
    if (ending == PRIVATE_APPLIED && !c->closed)
        lock(c, now_us, p);
    else
        forget(p);
    if (ending == PRIVATE_APPLIED)
        release(c, now_us, key, spent, true);
    else if (ending == PRIVATE_DISTURBED)
        c->txns.primaries.pause = PRIVATE_PAUSE;
    blob_unref(key);
}

/* Time. */

void private_tick(struct client *c, uint64_t now_us)
{
    struct private_primaries *primaries = &c->txns.primaries;
    if (now_us < primaries->due_us && !c->closed)
        return;
    primaries->due_us = UINT64_MAX;
    for (struct private_primary *p = primaries->all; p < primaries->all + PRIVATE_PRIMARIES_MAX; p++) {
        if (p->state == PRIVATE_READY && (c->closed || is_idle(p, now_us))) {
            release(c, now_us, p->key, p->lock_id, false);
            forget(p);
        } else if (p->state == PRIVATE_READY) {
            primaries->due_us = min_u64(primaries->due_us, p->since_us + PRIVATE_IDLE_US);
        }
    }
}

void private_deinit(struct private_primaries *primaries)
{
    for (struct private_primary *p = primaries->all; p < primaries->all + PRIVATE_PRIMARIES_MAX; p++)
        forget(p);
}
