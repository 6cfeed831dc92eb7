/* One step of the exchange in model/access/exchange.h. Every step is idempotent. */
#include "client/state.h"

static int init(struct client *c, struct client_request *r, const struct client_order *o)
{
    (void)c;
    r->access = *o->access;
    blob_ref(r->access.text);
    return KV_OK;
}

static void release(struct client_request *r)
{
    blob_unref(r->access.text);
}

/* A node closes the connection after a message of an unknown type. */
static int objection(const struct client *c, struct client_request *r, const struct client_node *p)
{
    (void)c;
    r->unsupported = "the node runs Gureum 0.8.0, which keeps no access list";
    return p->release < RELEASE(0, 9, 0) ? KV_E_UNSUPPORTED : KV_OK;
}

static void fill(struct client *c, uint64_t now_us, struct client_request *r, struct message *m)
{
    (void)c, (void)now_us;
    m->access = r->access;
    blob_ref(m->access.text);
}

static void judge(struct client *c, uint64_t now_us, const struct try *t, const struct message *m)
{
    struct client_request *r = t->request;
    const struct msg_access *reply = &m->access;
    struct access_holder *holders = client_array(r, reply->holder_count, sizeof *holders);
    for (uint32_t i = 0; holders && i < reply->holder_count; i++) {
        holders[i] = reply->holders[i];
        holders[i].name = client_or_empty(client_keep(r, holders[i].name));
    }
    blob_unref(r->access.text);
    r->access.text = blob_ref(reply->text);
    if (holders) {
        r->done.access = (struct access_answer){.node = client_node_name(t->node), .reply = *reply};
        r->done.access.reply.holders = holders;
    }
    client_answer_taken(c, now_us, t, holders ? KV_OK : KV_E_NO_MEMORY);
}

static void finish(struct client *c, uint64_t now_us, struct client_request *r)
{
    (void)c, (void)now_us;
    r->done.access.node = client_or_empty(r->done.access.node);
}

const struct request_kind ACCESS_EXCHANGE_REQUEST = {.question = MSG_ACCESS,
                                                     .answer = MSG_ACCESS_REPLY,
                                                     .init = init,
                                                     .release = release,
                                                     .objection = objection,
                                                     .fill = fill,
                                                     .judge = judge,
                                                     .finish = finish};
