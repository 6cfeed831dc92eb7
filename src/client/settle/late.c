/* Homes that have not acknowledged a put when W of them have, and the program has its answer. They are waited
 * for. If one refuses, is lost or says nothing for LATE_US, the put is made once more through a node, which
 * hands the row over or keeps a hint for that home. */
#include <stdlib.h>

#include "base/mutant.h"
#include "client/kinds/keyed.h"

#define LATE_US UINT64_C(300000) /* as a coordinator waits for a home before it keeps a hint */

static struct late_put *take(struct client *c)
{
    struct list *link = list_pop_front(&c->late_spare);
    if (!link)
        return calloc(1, sizeof(struct late_put));
    c->late_spare_count--;
    return container_of(link, struct late_put, link);
}

static void destroy(struct late_put *late)
{
    blob_unref(late->key);
    row_release(&late->row);
    free(late);
}

void client_late_destroy(struct list *head)
{
    struct list *link;
    while ((link = list_pop_front(head)))
        destroy(container_of(link, struct late_put, link));
}

/* All homes have it, or a node sees to it. */
static void end(struct client *c, struct late_put *late)
{
    list_remove(&late->link);
    client_slot_free(c, late->slot);
    c->late_count--;
    if (c->late_spare_count == CLIENT_SPARE_MAX) {
        destroy(late);
        return;
    }
    blob_unref(late->key);
    row_release(&late->row);
    late->key = NULL;
    list_push_front(&c->late_spare, &late->link);
    c->late_spare_count++;
}

/* A node sees to it with the next tick. */
static void miss(struct client *c, struct late_put *late)
{
    late->missed = true;
    late->due_us = 0;
    list_remove(&late->link);
    list_push_front(&c->late, &late->link);
}

bool client_late_begin(struct client *c, uint64_t now_us, struct client_request *r)
{
    const struct asked_homes *asked = &r->coordination.asked;
    bool missed = (r->coordination.acked | asked->waiting) != positions_below(asked->count);
    if (!asked->waiting && !missed)
        return true;
    struct late_put *late = take(c);
    if (!late)
        return false;
    *late = (struct late_put){
        .slot = r->slot,
        .key = blob_ref(r->key),
        .row = row_ref(&r->row),
        .asked = *asked,
        .local = client_wants_local_quorum(r),
        .due_us = now_us + LATE_US,
    };
    list_push_back(&c->late, &late->link);
    c->late_count++;
    c->slots[r->slot].request = NULL;
    c->slots[r->slot].late = late;
    if (missed)
        miss(c, late);
    return true;
}

void client_late_answer(struct client *c, struct late_put *late, int status)
{
    if (status != KV_OK)
        miss(c, late);
    else if (!late->asked.waiting && !late->missed)
        end(c, late);
}

uint64_t client_late_deadline_us(const struct client *c)
{
    return list_empty(&c->late) ? UINT64_MAX : container_of(c->late.next, struct late_put, link)->due_us;
}

static void fill(struct client *c, uint64_t now_us, struct client_request *r, struct message *m)
{
    (void)c;
    keyed_fill(now_us, r, OP_PUT, &m->request);
}

static void judge(struct client *c, uint64_t now_us, const struct try *t, const struct message *m)
{
    if (keyed_is_answer(c, now_us, t, &m->response, false))
        client_request_finish(c, now_us, t->request, m->response.status);
}

static void finish(struct client *c, uint64_t now_us, struct client_request *r)
{
    c->own_count--;
    if (r->done.outcome.status != KV_OK)
        client_settle_fail(c, now_us);
}

/* Returns false if there is no memory, or no slot. */
static bool deliver_again(struct client *c, uint64_t now_us, const struct late_put *late)
{
    static const struct request_kind REDELIVERY = {
        .question = MSG_REQUEST,
        .answer = MSG_RESPONSE,
        .rules = {.route = ROUTE_FIRST_REPLICA, .repeat = REPEAT_FREELY, .effect = EFFECT_REWRITES},
        .objection = keyed_objection,
        .fill = fill,
        .judge = judge,
        .finish = finish,
    };
    struct client_request *r = client_request_spawn(c, now_us, &REDELIVERY, late->key, &late->row);
    if (!r)
        return false;
    r->first_sent_us = late->asked.sent_us;
    r->flags = late->local ? (uint32_t)KV_LOCAL_QUORUM : 0;
    r->w = 1; /* the coordinator brings it to all homes, whatever it answers */
    r->fate = FATE_UNKNOWN;
    c->own_count++;
    client_request_begin(c, now_us, r);
    return true;
}

/* A home that answers others is slow, and will come to this one. */
static void due(struct client *c, uint64_t now_us, struct late_put *late)
{
    bool missed = late->missed || client_homes_silent(c, now_us, &late->asked, now_us - LATE_US);
    MUTANT(late_home_forgotten, end(c, late); return);
    if (missed && deliver_again(c, now_us, late)) {
        end(c, late);
        return;
    }
    late->missed = missed;
    late->due_us = now_us + LATE_US;
    list_remove(&late->link);
    list_push_back(&c->late, &late->link);
}

void client_late_tick(struct client *c, uint64_t now_us)
{
    while (client_late_deadline_us(c) <= now_us)
        due(c, now_us, container_of(c->late.next, struct late_put, link));
}

void client_late_stood_still(struct client *c, uint64_t for_us)
{
    list_each (it, &c->late)
        container_of(it, struct late_put, link)->due_us += for_us;
}
