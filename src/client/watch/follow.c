/* Followers come and go, time passes, and what there is to tell is told: see follow.h. */
#include "client/watch/follow.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "client/paged.h"
#include "client/state.h"
#include "kv_causal.h"
#include "model/paged.h"
#include "model/value.h"

bool client_follows(const struct client *c)
{
    return !list_empty(&c->follow.followers);
}

bool client_lost_hub(const struct client *c)
{
    return c->hub && c->hub->state != NODE_READY;
}

void client_follow_due(struct client *c, uint64_t at_us)
{
    c->follow.due_us = at_us < c->follow.due_us ? at_us : c->follow.due_us;
}

void client_follow_look(struct client *c)
{
    if (!client_follows(c))
        return;
    c->follow.look = true;
    c->follow.due_us = 0;
}

void client_follow_look_at(struct client *c, struct kv_follower *f)
{
    f->look = true;
    c->follow.due_us = 0;
}

uint64_t client_follow_hlc(const struct client *c)
{
    return client_clock_peek(&c->clock, c->follow.now_us);
}

void client_follow_slept(struct client *c)
{
    list_each (it, &c->follow.followers) {
        struct kv_follower *f = container_of(it, struct kv_follower, link);
        f->says = f->says == SAID_READY ? SAID_CUT_OFF : f->says;
        f->unsettled = true;
    }
    client_follow_look(c);
}

/* ---- begin and end ---- */

void client_follow_init(struct client *c)
{
    list_init(&c->follow.followers);
    list_init(&c->follow.orphans);
    c->follow.due_us = UINT64_MAX;
}

int client_follow(struct client *c, uint64_t now_us, const struct client_following *o,
                  struct kv_follower **out)
{
    if (c->closed)
        return KV_E_CLOSED;
    if (o->prefix.len > KEY_MAX_BYTES)
        return KV_E_TOO_LARGE;
    if (!o->told || (o->prefix.len && !o->prefix.data) ||
        (o->flags & ~(uint32_t)(KV_FROM_NOW | KV_ONE_KEY | KV_EVERY_COPY | KV_REPORT_RESET | KV_PAGED)))
        return KV_E_INVALID;
    struct kv_follower *f = calloc(1, sizeof *f);
    if (!f || buf_set(&f->prefix, o->prefix) != KV_OK) {
        free(f);
        return KV_E_NO_MEMORY;
    }
    f->number = ++c->follow.last_follower;
    f->flags = o->flags;
    f->told = o->told;
    f->arg = o->arg;
    f->since_us = now_us;
    f->unsettled = true;
    known_init(&f->known);
    f->known.forgets = o->flags & KV_EVERY_COPY;
    list_init(&f->doubts);
    list_init(&f->asked);
    list_init(&f->suspects);
    list_init(&f->held);
    map_init(&f->doubted);
    list_push_back(&c->follow.followers, &f->link);
    c->follow.now_us = now_us;
    client_follow_look_at(c, f);
    *out = f;
    return KV_OK;
}

static void follower_free(struct client *c, struct kv_follower *f)
{
    list_remove(&f->link);
    client_follow_orphan(c, f);
    for (uint32_t i = 0; i < f->feed_count; i++) {
        if (!f->feeds[i])
            continue;
        buf_deinit(&f->feeds[i]->after);
        buf_deinit(&f->feeds[i]->view.down);
        free(f->feeds[i]->bits);
        free(f->feeds[i]);
    }
    known_deinit(&f->known);
    buf_deinit(&f->prefix);
    free(f->feeds);
    free(f->tellers);
    free(f->listed);
    free(f->rounds);
    free(f);
}

/* Not at once: it may be in a callback, whose event lies in what goes. */
void client_unfollow(struct client *c, struct kv_follower *f)
{
    if (f->ended)
        return;
    f->ended = true;
    client_follow_end(c, f);
    c->follow.due_us = 0;
}

void client_event_release(struct client *c)
{
    if (c->follow.told)
        known_told(&c->follow.teller->known, c->follow.told);
    blob_unref(c->follow.value);
    c->follow.told = NULL;
    c->follow.teller = NULL;
    c->follow.value = NULL;
}

static void free_ended(struct client *c, bool all)
{
    client_event_release(c);
    list_each_safe (it, &c->follow.followers) {
        struct kv_follower *f = container_of(it, struct kv_follower, link);
        if (all || f->ended)
            follower_free(c, f);
    }
}

void client_follow_deinit(struct client *c)
{
    free_ended(c, true);
    client_follow_bury(c);
}

/* ---- time ---- */

static void dial_all(struct client *c)
{
    for (uint32_t i = 0; i < c->node_count; i++) {
        struct client_node *p = c->nodes[i];
        bool wanted = c->ring_value.epoch == 0 || (p->in_ring && !client_node_is_excluded(c, p));
        if (p->state == NODE_IDLE && wanted)
            client_node_want(c, c->follow.now_us, p);
    }
}

bool client_follow_covers(const struct client *c, const struct kv_follower *f, uint32_t partition)
{
    return !(~f->listed[partition] & (LISTED_NOW | TOLD_BY_HOME)) && f->tellers[partition] &&
           !c->nodes[f->tellers[partition] - 1]->misses;
}

/* Whether all there is has been told, as far as anyone knows. */
static bool is_whole(const struct client *c, const struct kv_follower *f)
{
    if (!f->partitions || c->lineage.orphaned || !list_empty(&f->doubts) || !list_empty(&f->suspects) ||
        f->asked_count)
        return false;
    if (f->flags & KV_EVERY_COPY)
        return client_follow_all_tell(c, f);
    for (uint32_t p = f->first; p < f->end; p++)
        if (!client_follow_covers(c, f, p))
            return false;
    return true;
}

/* A busy collection changes again while its pages are read, which must not keep the watch from ever catching up. */
static bool has_backlog(const struct kv_follower *f)
{
    for (const struct list *it = f->known.news.next; it != &f->known.news; it = it->next) {
        const struct known_key *e = container_of(it, struct known_key, link);
        if (!e->assembled || !e->live || !row_paged_bytes(&e->row, e->payload))
            return true;
    }
    return f->pause == PAUSE_FIRST;
}

uint64_t client_follow_lag_ms(const struct client *c, uint64_t now_us, const struct kv_follower *f)
{
    if (f->ended || has_backlog(f) || !is_whole(c, f))
        return KV_LAG_UNKNOWN;
    uint64_t heard_us = now_us;
    for (uint32_t i = 0; i < f->feed_count; i++)
        if (f->feeds[i] && f->feeds[i]->state != FEED_NONE)
            heard_us = min_u64(heard_us, f->feeds[i]->heard_us);
    return (now_us - heard_us) / 1000;
}

static void judge(struct client *c, struct kv_follower *f)
{
    uint64_t now_us = c->follow.now_us;
    if (f->unsettled && is_whole(c, f)) {
        f->since_us = 0;
        f->says = SAID_READY;
    } else if (f->unsettled) {
        f->since_us = f->since_us ? f->since_us : now_us;
    }
    f->unsettled = false;
    if (f->since_us && client_follow_all_full(c, f))
        f->says = SAID_FULL;
    else if (f->since_us && now_us >= f->since_us + FOLLOW_SAY_US)
        f->says = f->says == SAID_FULL ? SAID_FULL : SAID_CUT_OFF;
    else if (f->since_us)
        client_follow_due(c, f->since_us + FOLLOW_SAY_US);
}

/* Whether any follower is to be looked at. */
static bool spread_look(struct client *c)
{
    bool any = false;
    list_each (it, &c->follow.followers) {
        struct kv_follower *f = container_of(it, struct kv_follower, link);
        f->look |= c->follow.look;
        any |= f->look;
    }
    c->follow.look = false;
    return any;
}

void client_follow_tick(struct client *c, uint64_t now_us)
{
    if (c->follow.due_us > now_us)
        return;
    free_ended(c, false);
    bool look = spread_look(c);
    c->follow.now_us = now_us;
    c->follow.due_us = UINT64_MAX;
    if (!client_follows(c) || c->closed)
        return;
    bool located = !c->locality.confined || client_locality_seek(c, now_us);
    if (look)
        dial_all(c);
    const struct ring *ring = client_ring(c);
    if (!ring || !located || c->lineage.orphaned) {
        client_ring_want(c, now_us, NULL);
        client_follow_due(c, now_us + CLIENT_RING_RETRY_US);
    }
    list_each (it, &c->follow.followers) {
        struct kv_follower *f = container_of(it, struct kv_follower, link);
        if (ring && f->look)
            client_follow_assign(c, f, ring);
        f->look = false;
        client_follow_feeds(c, f);
        client_follow_ask(c, f);
        known_tick(&f->known, client_follow_hlc(c));
        client_follow_check_expiry(c, f);
        judge(c, f);
    }
}

/* ---- events ---- */

static int fill_put(struct client *c, const struct known_key *e, struct kv_event *out)
{
    struct row row = e->row;
    out->value = e->payload.len ? (const void *)e->payload.data : "";
    out->value_len = e->payload.len;
    out->key_kind = row.flattened_from ? row.flattened_from : KV_KIND_PLAIN;
    out->ttl_ms = client_ttl_left_ms(c, e->row.expires_hlc, c->follow.now_us);
    if (!(row.flags & ROW_LZ4))
        return KV_OK;
    row.payload = blob_copy(e->payload);
    int rc = row.payload ? value_unpack(&row, VALUE_MAX_CEILING_BYTES, &c->follow.value) : KV_E_NO_MEMORY;
    blob_unref(row.payload);
    out->value = c->follow.value ? (const void *)c->follow.value->data : "";
    out->value_len = blob_bytes(c->follow.value).len;
    return rc;
}

/* Returns false if there is no memory for the value. The key then stays first among the news, and is tried again later. */
static bool fill_key(struct client *c, struct kv_follower *f, struct known_key *e)
{
    struct kv_event *out = &c->follow.event.event;
    bool put = known_is_put(e);
    struct stamp stamp = put ? e->row.stamp : e->stamp;
    *out = (struct kv_event){
        .kind = put          ? KV_EVENT_PUT
                : e->expired ? KV_EVENT_EXPIRED
                             : KV_EVENT_DELETED,
        .key = e->key,
        .key_len = e->key_len,
        .value = "",
        .stamp = {stamp.hlc, stamp.origin},
        .message = "",
        .asked_ms = hlc_to_ms(max_u64(stamp.hlc, f->known.since_hlc)),
    };
    out->status = put ? fill_put(c, e, out) : KV_OK;
    if (out->status == KV_E_NO_MEMORY) {
        client_follow_due(c, c->follow.now_us + FOLLOW_DOUBT_US);
        return false;
    }
    if (out->status != KV_OK) {
        client_log(c, "event=damaged_value follower=%u", f->number);
        out->message = "the value cannot be decompressed";
    }
    c->follow.told = e;
    return true;
}

static const char *no_node(struct client *c)
{
    const char *reason = "";
    for (uint32_t i = 0; i < c->node_count && !*reason; i++)
        reason = c->nodes[i]->reason;
    (void)snprintf(c->follow.message, sizeof c->follow.message, "no node can be reached%s%s",
                   *reason ? ": " : "", reason);
    return c->follow.message;
}

static const char *why(struct client *c, const struct kv_follower *f)
{
    if (client_watch_locality_why(c, c->follow.message, sizeof c->follow.message))
        return c->follow.message;
    if (c->ready_count == 0)
        return no_node(c);
    for (uint32_t i = 0; i < f->feed_count; i++) {
        int refusal = f->feeds[i] ? f->feeds[i]->refusal : KV_OK;
        if (refusal == KV_E_NOT_PERMITTED)
            return "not_permitted: the key prefix in the TLS certificate does not permit this watch";
        if (refusal)
            return "a node has reached its limit of 2,048 watchers; watch through a gateway (kvgate), whose "
                   "clients share watches";
    }
    if (client_lost_hub(c))
        return "the hub is unreachable, and no other node hands out the current ring";
    for (uint32_t i = 0; i < c->node_count; i++)
        if (c->nodes[i]->state == NODE_READY && !c->nodes[i]->follows)
            return "a node does not support watches, because the topology is central";
    if (!list_empty(&f->doubts) || !list_empty(&f->suspects) || f->asked_count)
        return "some keys are missing or outdated on the watched replica, and a quorum has not confirmed "
               "that yet";
    return "some keys are still being listed, or all their replicas are unreachable, partitioned or catching "
           "up";
}

/* Only when nothing else is to be told: what is said then is true of all that was told. */
static bool fill_word(struct client *c, struct kv_follower *f)
{
    if (f->says == f->said || has_backlog(f))
        return false;
    f->said = f->says;
    bool ready = f->said == SAID_READY;
    if (ready)
        f->reset = RESET_NONE;
    c->follow.event.event = (struct kv_event){.kind = ready ? KV_EVENT_READY : KV_EVENT_CUT_OFF,
                                              .key = "",
                                              .value = "",
                                              .message = ready ? "" : why(c, f)};
    return true;
}

/* A program that did not ask for KV_EVENT_RESET may not know that kind, so it receives KV_EVENT_CUT_OFF. */
static bool fill_reset(struct client *c, struct kv_follower *f)
{
    if (f->reset != RESET_DUE)
        return false;
    f->reset = RESET_REPORTED;
    f->said = f->says = SAID_CUT_OFF;
    f->unsettled = true;
    client_follow_due(c, 0);
    c->follow.event.event = (struct kv_event){
        .kind = f->flags & KV_REPORT_RESET ? KV_EVENT_RESET : KV_EVENT_CUT_OFF,
        .key = "",
        .value = "",
        .message =
            "the cluster no longer has versions that this watch reported; keys may return to older versions"};
    return true;
}

const struct client_event *client_next_event(struct client *c)
{
    KV_ASSERT(!c->follow.teller);
    list_each (it, &c->follow.followers) {
        struct kv_follower *f = container_of(it, struct kv_follower, link);
        if (f->ended || f->pause != PAUSE_NONE)
            continue;
        struct known_key *e = known_next(&f->known);
        if (!fill_reset(c, f) && !fill_word(c, f) && !(e && fill_key(c, f, e)))
            continue;
        c->follow.teller = f;
        c->follow.event.told = f->told;
        c->follow.event.arg = f->arg;
        return &c->follow.event;
    }
    return NULL;
}

uint32_t client_event_pause(struct client *c)
{
    struct kv_follower *f = c->follow.teller;
    if (f->flags & KV_PAGED)
        return 0;
    f->pause = c->follow.told->assembled ? PAUSE_AGAIN : PAUSE_FIRST;
    c->follow.told->assembled = true;
    return f->number;
}

static void report_later(struct client *c, struct kv_follower *f, struct bytes key)
{
    struct known_key *e = known_find(&f->known, key);
    if (!e)
        return;
    e->assembled = false;
    if (!e->live || (e->unsent && e != c->follow.told)) /* The key's next event is waiting already. */
        return;
    e->absent = true; /* The same version then counts as a change. */
    f->says = f->said;
    f->doubt_us = c->follow.now_us + FOLLOW_DOUBT_US;
    client_follow_doubt(c, f, key);
    client_follow_due(c, 0);
}

bool client_event_resume(struct client *c, uint64_t now_us, uint32_t watch, const struct kv_event *event)
{
    bool final = event->status == KV_OK || event->status == KV_E_TOO_LARGE || event->status == KV_E_CORRUPT;
    c->follow.now_us = now_us;
    list_each (it, &c->follow.followers) {
        struct kv_follower *f = container_of(it, struct kv_follower, link);
        if (f->number != watch || f->ended || c->closed)
            continue;
        f->pause = PAUSE_NONE;
        if (final || f->known.forgets)
            return true;
        report_later(c, f, bytes_of(event->key, event->key_len));
    }
    return false;
}
