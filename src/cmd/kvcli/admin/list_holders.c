#include "cmd/kvcli/admin/list_holders.h"

#include "base/number.h"
#include "client/shell/uv_access.h"

/* Gateways ask the nodes in turn, so one node's record of them is too old to judge by. */
static void on_survey(const struct access_answer *answer, void *arg)
{
    struct buf *names = arg;
    const struct msg_access *reply = &answer->reply;
    uint64_t newest = 0;
    if (answer->status != KV_OK)
        return;
    for (uint32_t i = 0; i < reply->holder_count; i++)
        newest = max_u64(newest, reply->holders[i].number);
    for (uint32_t i = 0; i < reply->holder_count; i++)
        if (!reply->holders[i].gateway && reply->holders[i].number < newest)
            (void)buf_printf(names, "%s%s", names->len ? " " : "", reply->holders[i].name);
}

void list_holders_lacking(struct kv *kv, const char *witness, uint32_t timeout_ms, struct buf *names)
{
    struct kv_request request = {.timeout_ms = timeout_ms, .via = witness};
    if (kv_access(kv, &(struct msg_access){.step = ACCESS_SURVEY}, &request, on_survey, names) == KV_OK)
        kv_wait(kv);
}
