#include "server/node/paged.h"

#include "model/paged.h"
#include "server/node/internal.h"

bool paged_is_hidden_from(const struct inbound *c)
{
    return c && !c->member && !c->handles_pages;
}

int paged_check_write(const struct inbound *c, struct bytes key, const struct row *row)
{
    bool is_refused = paged_is_hidden_from(c) && (collection_is_page_key(key) || row_is_root(row));
    return is_refused ? KV_E_TOO_LARGE : KV_OK;
}

int paged_check_request(const struct inbound *c, struct msg_request *q)
{
    bool updates = q->op == OP_UPDATE;
    if (q->op == OP_GET || (updates && (q->update.what == UPDATE_READ || update_ends_lock(q->update.what))))
        return KV_OK;
    if (updates && !q->omits_value && paged_is_hidden_from(c))
        q->update.collection_max_bytes = 1;
    return paged_check_write(c, q->key, &q->row);
}

void paged_withhold_root(const struct node *n, uint64_t conn, struct message *answer)
{
    bool direct = answer->type == MSG_READ_REPLY;
    struct row *row = direct ? &answer->read_reply.row : &answer->response.row;
    if ((!direct && answer->type != MSG_RESPONSE) || !row_is_root(row) ||
        !paged_is_hidden_from(conns_find(n, conn)))
        return;
    int32_t *status = direct ? &answer->read_reply.status : &answer->response.status;
    if (*status ==
        KV_E_NOT_FOUND) /* A session needs the version of an expired root, and ignores its value. */
        return;
    *status = KV_E_TOO_LARGE;
    row_release(row);
}
