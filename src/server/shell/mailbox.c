#include "server/shell/mailbox.h"

#include "base/hash.h"
#include "kv_error.h"

#define FREE_TICKET 0u

static void clear(struct mailbox_slot *slot)
{
    blob_unref(slot->request);
    blob_unref(slot->grant);
    *slot = (struct mailbox_slot){0};
}

static struct mailbox_slot *find(struct mailbox *box, uint64_t ticket)
{
    for (uint32_t i = 0; i < MAILBOX_SLOTS; i++)
        if (box->slots[i].ticket == ticket)
            return &box->slots[i];
    return NULL;
}

static int post(struct mailbox *box, uint64_t now_us, struct blob *request, struct msg_access *reply)
{
    uint64_t ticket = hash64(blob_bytes(request)) | 1;
    struct mailbox_slot *slot = find(box, ticket);
    if (!slot && (slot = find(box, FREE_TICKET)))
        *slot = (struct mailbox_slot){.request = blob_ref(request), .ticket = ticket};
    if (!slot)
        return KV_E_OVERLOADED;
    slot->asked_us = now_us;
    if (slot->state == MAIL_NOTICED)
        slot->state = MAIL_REPEATED;
    reply->text = blob_ref(slot->grant);
    if (slot->grant)
        clear(slot);
    return KV_OK;
}

static int collect(struct mailbox *box, struct msg_access *reply)
{
    for (struct mailbox_slot *slot = box->slots; slot < box->slots + MAILBOX_SLOTS; slot++) {
        if (slot->request && slot->state == MAIL_POSTED)
            slot->state = MAIL_NOTICED;
        if (slot->state != MAIL_REPEATED || slot->grant)
            continue;
        reply->text = blob_ref(slot->request);
        reply->ticket = slot->ticket;
        return KV_OK;
    }
    return KV_E_NOT_FOUND;
}

static int grant(struct mailbox *box, const struct msg_access *m)
{
    struct mailbox_slot *slot = m->ticket != FREE_TICKET ? find(box, m->ticket) : NULL;
    if (slot && !slot->grant)
        slot->grant = blob_ref(m->text);
    return slot ? KV_OK : KV_E_NOT_FOUND;
}

void mailbox_step(struct mailbox *box, uint64_t now_us, const struct msg_access *m, struct msg_access *reply)
{
    for (uint32_t i = 0; i < MAILBOX_SLOTS; i++)
        if (now_us - box->slots[i].asked_us > MAILBOX_KEEP_US)
            clear(&box->slots[i]);
    if (m->step == ACCESS_COLLECT)
        reply->status = collect(box, reply);
    else if (!m->text || m->text->len > ENROLMENT_MAX_BYTES)
        reply->status = KV_E_INVALID;
    else
        reply->status = m->step == ACCESS_REQUEST ? post(box, now_us, m->text, reply) : grant(box, m);
}

void mailbox_deinit(struct mailbox *box)
{
    for (uint32_t i = 0; i < MAILBOX_SLOTS; i++)
        clear(&box->slots[i]);
}
