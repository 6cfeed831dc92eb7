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

/* Requests. Each keeps its id in `change.stamp`: that of the lock for a RELEASE, and that of its own transaction for a LOCK. */

static void fill(struct client *c, uint64_t now_us, struct client_request *r, struct message *question)
{
    const struct update *change = &r->update.change;
    struct msg_request *m = &question->request;
    update_fill_round(c, now_us, r, &(struct update){.what = change->what}, m);
    m->omits_value = true;
    m->lock = change->what == UPDATE_LOCK
                  ? (struct lock_request){.txn = change->stamp, .retries = GRACE_DOUBLINGS, .waits = true}
                  : (struct lock_request){.id = change->stamp, .applies = change->before};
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

/* `locked` receives the result of a LOCK. Returns false if there is no memory, or no slot. */
static bool send(struct client *c, uint64_t now_us, struct blob *key, struct update change,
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
    r->update.change = change;
    r->done.arg = locked;
    c->own_count++;
    client_request_begin(c, now_us, r);
    return true;
}

static void lock(struct client *c, uint64_t now_us, struct private_primary *p)
{
    p->state = PRIVATE_LOCKING;
    p->since_us = now_us;
    if (!send(c, now_us, p->key,
              (struct update){.what = UPDATE_LOCK, .stamp = {++c->txns.last_id, c->origin}}, p))
        forget(p);
}

static void release(struct client *c, uint64_t now_us, struct blob *key, struct stamp lock_id, bool applies)
{
    (void)send(c, now_us, key, (struct update){.what = UPDATE_RELEASE, .stamp = lock_id, .before = applies},
               NULL);
}

/* Borrowing. */

static bool have_same_replicas(const struct ring *ring, uint32_t partition, uint32_t other)
{
    uint32_t ours[REPLICAS_MAX], theirs[REPLICAS_MAX], shared = 0;
    uint32_t count = ring_homes(ring, partition, ours);
    if (ring_homes(ring, other, theirs) != count)
        return false;
    for (uint32_t i = 0; i < count; i++)
        for (uint32_t k = 0; k < count; k++)
            shared += ours[i] == theirs[k];
    return shared == count;
}

/* The name begins with a key that the handle writes, so the rights of its certificate cover the name. */
static void create(struct client *c, uint64_t now_us, struct private_primary *p, struct bytes first_key)
{
    uint8_t room[KV_KEY_MAX_BYTES];
    uint32_t partitions = c->ring_value.partitions;
    struct page_id id = page_id_new(first_key, &(struct page_id){{GUARD_PRIVATE_PRIMARY}}, partitions,
                                    c->origin ^ hash64_mix(c->txns.last_id));
    p->partition = token_partition(key_token(first_key), partitions);
    p->key = blob_copy(page_key_of(first_key, &id, room));
    if (p->key)
        lock(c, now_us, p);
}

static bool is_idle(const struct private_primary *p, uint64_t now_us)
{
    return !p->since_us || now_us >= p->since_us + PRIVATE_IDLE_US;
}

struct private_primary *private_borrow(struct client *c, uint64_t now_us, struct bytes first_key)
{
    struct private_primaries *primaries = &c->txns.primaries;
    const struct ring *ring = client_ring(c);
    if (primaries->pause && !primaries->is_eager) {
        primaries->pause--;
        return NULL;
    }
    if (!ring || ring->value.epoch != c->ring_value.epoch || ring->value.phase != RING_STABLE ||
        c->ring_stale || first_key.len > PAGER_KEY_MAX_BYTES)
        return NULL;
    uint32_t partition = ring_partition(ring, key_token(first_key)), taken = 0;
    struct private_primary *wanted = NULL, *oldest = NULL;
    for (struct private_primary *p = primaries->all; p < primaries->all + PRIVATE_PRIMARIES_MAX; p++) {
        if (p->state <= PRIVATE_WANTED && (!oldest || p->since_us < oldest->since_us))
            oldest = p;
        if (p->state == PRIVATE_FREE || is_idle(p, now_us) ||
            !have_same_replicas(ring, partition, p->partition))
            continue;
        if (p->state == PRIVATE_READY) {
            p->state = PRIVATE_LENT;
            return p;
        }
        taken += p->state != PRIVATE_WANTED;
        wanted = p->state == PRIVATE_WANTED ? p : wanted;
    }
    if (taken >= PER_REPLICA_SET || !(wanted || oldest))
        return NULL;
    if (!wanted) {
        wanted = oldest;
        *wanted = (struct private_primary){.state = PRIVATE_WANTED, .partition = partition};
    }
    wanted->since_us = now_us;
    if (++wanted->demand >= PRIVATE_DEMAND || taken || primaries->is_eager)
        create(c, now_us, wanted, first_key);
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

void private_wake(struct private_primaries *primaries)
{
    for (struct private_primary *p = primaries->all; p < primaries->all + PRIVATE_PRIMARIES_MAX; p++)
        p->since_us = 0;
}

void private_deinit(struct private_primaries *primaries)
{
    for (struct private_primary *p = primaries->all; p < primaries->all + PRIVATE_PRIMARIES_MAX; p++)
        forget(p);
}
