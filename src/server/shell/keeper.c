#include "server/shell/keeper.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "kv_error.h"
#include "net/tls/held_list.h"
#include "net/tls/whole_file.h"
#include "server/shell/mailbox.h"
#include "server/shell/shell.h"

#define LIST_FILE         "ACCESS"
#define GATEWAY_RECENT_US UINT64_C(3000000)
#define NEVER_SETTLED     UINT64_MAX

enum contact_state {
    CONTACT_LOST,
    CONTACT_INCAPABLE, /* The member runs 0.8.0, or is reached without TLS. */
    CONTACT_ASKED,
    CONTACT_ANSWERED,
};

/* The exchange with one member, on the connection that this node has dialled. */
struct contact {
    enum contact_state state;
    uint64_t conn_serial;
    uint64_t number;  /* Of the member's list, when it last said so. */
    uint64_t settled; /* The number of this node's list at the last complete exchange. */
};

struct gateway_report {
    char name[IDENTITY_NAME_MAX + 1];
    uint64_t id, number, seen_us;
};

struct keeper {
    enum { KEEPER_NO_MEMBER, KEEPER_WAITING, KEEPER_SERVING } state;
    uint64_t waiting_since_us;
    bool needs_answer;
    struct held_list held;
    char path[PATH_MAX]; /* Empty: the list is not stored. */
    bool is_unsaved;
    struct map contacts; /* member id -> struct contact */
    struct gateway_report gateways[GATEWAYS_MAX];
    struct mailbox mailbox;
};

/* ---- The file ---- */

/* This blocks the loop for one sync. Lists change rarely, and the sender must not hear of success before the sync. */
static void save(struct shell *s)
{
    struct keeper *k = s->keeper;
    int error = k->path[0] ? whole_file_replace(k->path, blob_bytes(k->held.text), 0600) : 0;
    if (error && !k->is_unsaved)
        shell_log(s, LOG_ERROR,
                  "event=access_list_unsaved text=\"the access list is in force, but %.400s cannot be "
                  "written: %s\"",
                  k->path, strerror(error));
    k->is_unsaved = error != 0;
}

static void load(struct shell *s)
{
    struct keeper *k = s->keeper;
    struct buf content = {0};
    int error = whole_file_read(k->path, ACCESS_LIST_MAX_BYTES, &content);
    struct blob *text = blob_copy(buf_bytes(&content));
    enum list_verdict verdict = held_list_offer(&k->held, s->options.keys, s->options.keeper.cluster, text);
    blob_unref(text);
    buf_deinit(&content);
    if (error == ENOENT || verdict == LIST_TAKEN)
        return;
    k->needs_answer = true;
    shell_log(s, LOG_ERROR,
              "event=access_list_unusable text=\"%.400s%s%s; clients wait until a member has answered\"",
              k->path, error ? ": " : " ", error ? strerror(error) : list_verdict_text(verdict));
}

/* ---- The exchange with the members ---- */

/* A reply carries the id of its question, and so tells which list the question was about, and whether it was an offer. */
static void ask(struct shell *s, struct conn *c, bool offers)
{
    const struct held_list *held = &s->keeper->held;
    struct message m = {
        .type = MSG_ACCESS,
        .id = held->list.number << 1 | offers,
        .cluster = node_cluster_hash(s->node),
        .access = {.step = ACCESS_SYNC, .number = held->list.number, .text = offers ? held->text : NULL}};
    conn_send(c, &m);
}

static void ask_if_unsettled(uint64_t member, void *value, void *arg)
{
    struct shell *s = arg;
    const struct contact *contact = value;
    struct conn *c = tcp_find(s, to_peer((uint32_t)member));
    if (c && c->serial == contact->conn_serial && contact->state >= CONTACT_ASKED &&
        contact->settled != s->keeper->held.list.number)
        ask(s, c, false);
}

static enum list_verdict take(struct shell *s, const struct conn *from, struct blob *text)
{
    struct keeper *k = s->keeper;
    enum list_verdict verdict = held_list_offer(&k->held, s->options.keys, s->options.keeper.cluster, text);
    if (verdict == LIST_TAKEN) {
        save(s);
        shell_log(s, LOG_INFO, "event=access_list number=%" PRIu64 " from=\"%s\"", k->held.list.number,
                  tls_claimed_name(from->stream.tls));
        keys_drop_revoked_peers(s); /* A revoked member must not be offered the list. */
        map_each(&k->contacts, ask_if_unsettled, s);
    } else if (verdict != LIST_NOT_NEWER) {
        char why[160];
        (void)snprintf(why, sizeof why, "the access list %s", list_verdict_text(verdict));
        shell_complain_about(s, from, "access_list_refused", KV_E_INVALID, why);
    }
    return verdict;
}

/* NULL: memory ran out. The member then stays pending, and its next WELCOME is another chance. */
static struct contact *contact_of(struct keeper *k, uint32_t member)
{
    struct contact *contact = map_get(&k->contacts, member);
    if (!contact && (contact = calloc(1, sizeof *contact)) &&
        map_set(&k->contacts, member, contact) != KV_OK) {
        free(contact);
        return NULL;
    }
    return contact;
}

static void welcomed(struct shell *s, struct conn *c, const struct msg_welcome *w)
{
    struct contact *contact = contact_of(s->keeper, c->member);
    if (!contact || contact->conn_serial == c->serial)
        return;
    bool is_capable = c->stream.tls && w->release >= RELEASE(0, 9, 0);
    *contact = (struct contact){.state = is_capable ? CONTACT_ASKED : CONTACT_INCAPABLE,
                                .conn_serial = c->serial,
                                .settled = NEVER_SETTLED};
    s->keeper->needs_answer &= is_capable;
    ask_if_unsettled(c->member, contact, s);
}

static void answered(struct shell *s, struct conn *c, const struct message *m)
{
    struct keeper *k = s->keeper;
    struct contact *contact = map_get(&k->contacts, c->member);
    if (!contact || contact->conn_serial != c->serial || contact->state < CONTACT_ASKED)
        return;
    contact->state = CONTACT_ANSWERED;
    contact->number = m->access.number;
    if (m->access.text)
        (void)take(s, c, m->access.text);
    k->needs_answer &= k->held.list.number == 0 && m->access.number != 0;
    bool was_offer = m->id & 1;
    if (!was_offer && contact->number < k->held.list.number)
        ask(s, c, true);
    else
        contact->settled = m->id >> 1;
}

void keeper_member_lost(struct shell *s, uint32_t member)
{
    /* Before a node is a member, it numbers its seeds by itself. */
    struct contact *contact = s->keeper && node_self(s->node) ? contact_of(s->keeper, member) : NULL;
    if (contact)
        contact->state = CONTACT_LOST;
}

/* ---- Questions ---- */

static void note_gateway(struct keeper *k, const char *name, const struct msg_access *m)
{
    struct gateway_report *place = &k->gateways[0];
    for (struct gateway_report *it = place; it < k->gateways + GATEWAYS_MAX && place->id != m->gateway; it++)
        if (it->id == m->gateway || it->seen_us < place->seen_us)
            place = it;
    *place = (struct gateway_report){.id = m->gateway, .number = m->number, .seen_us = shell_now_us()};
    (void)snprintf(place->name, sizeof place->name, "%s", name);
}

static void answer_sync(struct shell *s, struct conn *c, const struct msg_access *m, struct msg_access *reply)
{
    struct keeper *k = s->keeper;
    struct contact *contact = map_get(&k->contacts, c->member);
    if (contact)
        contact->number = m->number;
    if (m->gateway)
        note_gateway(k, tls_peer(c->stream.tls)->name, m);
    enum list_verdict verdict = m->text ? take(s, c, m->text) : LIST_NOT_NEWER;
    if (verdict != LIST_TAKEN && verdict != LIST_NOT_NEWER)
        reply->status = verdict == LIST_FORKED ? KV_E_CONDITION : KV_E_INVALID;
    if (k->held.list.number > m->number)
        reply->text = blob_ref(k->held.text);
}

static void answer_survey(struct shell *s, struct access_holder *holders, struct msg_access *reply)
{
    const struct keeper *k = s->keeper;
    const struct ring_value *ring = node_ring_value(s->node);
    uint64_t now_us = shell_now_us();
    for (uint32_t i = 0; ring && i < ring->member_count; i++) {
        const struct member *member = &ring->members[i];
        const struct contact *contact = map_get(&k->contacts, member->id);
        uint64_t number = contact ? contact->number : 0;
        if (!ring_value_expelled(member))
            holders[reply->holder_count++] = (struct access_holder){
                .name = member->name,
                .number = member->id == node_self(s->node) ? k->held.list.number : number};
    }
    for (const struct gateway_report *it = k->gateways; it < k->gateways + GATEWAYS_MAX; it++)
        if (it->id && now_us - it->seen_us < GATEWAY_RECENT_US)
            holders[reply->holder_count++] = (struct access_holder){it->name, it->id, it->number};
    reply->holders = holders;
}

/* access.c has checked the certificate's right to this step. */
static void answer(struct shell *s, struct conn *c, const struct message *m)
{
    struct keeper *k = s->keeper;
    struct access_holder holders[MEMBERS_MAX + GATEWAYS_MAX];
    struct message reply = {.type = MSG_ACCESS_REPLY,
                            .id = m->id,
                            .cluster = node_cluster_hash(s->node),
                            .access = {.step = m->access.step}};
    if (!k || !c->stream.tls)
        reply.access.status = KV_E_NOT_PERMITTED;
    else if (m->access.step == ACCESS_SURVEY)
        answer_survey(s, holders, &reply.access);
    else if (m->access.step == ACCESS_SYNC)
        answer_sync(s, c, &m->access, &reply.access);
    else if (m->access.step == ACCESS_FETCH)
        reply.access.text = k->held.list.number != m->access.number ? blob_ref(k->held.text) : NULL;
    else
        mailbox_step(&k->mailbox, shell_now_us(), &m->access, &reply.access);
    reply.access.number = k ? k->held.list.number : 0;
    conn_send(c, &reply);
    message_release(&reply);
}

bool keeper_message(struct shell *s, struct conn *c, const struct message *m)
{
    bool is_dialled = !c->self.conn;
    if (m->type == MSG_ACCESS && c->accepted && !is_dialled) {
        answer(s, c, m);
        return true;
    }
    if (!s->keeper || !is_dialled || m->cluster != node_cluster_hash(s->node))
        return false;
    if (m->type == MSG_WELCOME)
        welcomed(s, c, &m->welcome);
    else if (m->type == MSG_ACCESS_REPLY)
        answered(s, c, m);
    return m->type == MSG_ACCESS_REPLY;
}

/* ---- The wait at the start ---- */

struct tally {
    const struct keeper *keeper;
    uint32_t pending;
};

static void count_member(uint64_t member, void *value, void *arg)
{
    struct tally *tally = arg;
    const struct contact *contact = map_get(&tally->keeper->contacts, member);
    if (!((const struct dialled *)value)->wanted)
        return;
    tally->pending += !contact || contact->state == CONTACT_ASKED;
}

bool keeper_holds_clients(const struct shell *s)
{
    return s->keeper && s->keeper->state != KEEPER_SERVING && node_self(s->node);
}

bool keeper_releases_clients(struct shell *s)
{
    if (!keeper_holds_clients(s))
        return false;
    struct keeper *k = s->keeper;
    struct tally tally = {.keeper = k};
    uint64_t now_us = shell_now_us();
    if (k->state == KEEPER_NO_MEMBER)
        k->waiting_since_us = now_us;
    k->state = KEEPER_WAITING;
    map_each(&s->peers, count_member, &tally);
    bool is_alone = node_ring_value(s->node)->member_count == 1;
    if ((k->needs_answer && !is_alone) || (tally.pending && now_us - k->waiting_since_us < KEEPER_WAIT_US))
        return false;
    k->state = KEEPER_SERVING;
    return true;
}

/* ---- The keeper's life ---- */

int keeper_start(struct shell *s)
{
    const struct keeper_options *o = &s->options.keeper;
    if (!s->options.keys)
        return KV_OK;
    struct keeper *k = s->keeper = calloc(1, sizeof *k);
    if (!k)
        return KV_E_NO_MEMORY;
    k->needs_answer = o->joins;
    if (o->data) {
        (void)snprintf(k->path, sizeof k->path, "%s/" LIST_FILE, o->data);
        load(s);
    }
    return KV_OK;
}

void keeper_tick(struct shell *s)
{
    if (!s->keeper)
        return;
    if (s->keeper->is_unsaved)
        save(s);
    map_each(&s->keeper->contacts, ask_if_unsettled, s);
}

void keeper_credentials_reloaded(struct shell *s)
{
    struct keeper *k = s->keeper;
    if (!held_list_forget_untrusted(&k->held, s->options.keys))
        return;
    k->is_unsaved = false;
    (void)unlink(k->path); /* If the file stays, the next start refuses it. */
    shell_log(s, LOG_WARN,
              "event=access_list_dropped text=\"the CA that signed the access list was removed from "
              "authority.pem\"");
}

void keeper_destroy(struct keeper *k)
{
    if (!k)
        return;
    held_list_deinit(&k->held);
    map_deinit_freeing(&k->contacts);
    mailbox_deinit(&k->mailbox);
    free(k);
}
