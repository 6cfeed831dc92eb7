/* See uv_spare.h. */
#include "client/shell/uv_spare.h"

#include <stdlib.h>

#include "client/shell/uv_handle.h"

struct job {
    struct kv *kv;
    spare_fn done;
    void *arg;
    struct spare spare;
};

static void on_answer(const struct kv_result *r, void *arg);

static int submit(struct job *j)
{
    const struct spare *s = &j->spare;
    struct bytes key = s->order.key;
    return s->step == SPARE_READ ? kv_get(j->kv, key.data, key.len, &s->request, on_answer, j)
                                 : kv_update(j->kv, key.data, key.len, &s->update, &s->request, on_answer, j);
}

static struct kv_result result_of(int status, const char *message)
{
    return (struct kv_result){.status = status, .message = message, .value = "", .coordinator = ""};
}

static void finish(struct job *j, enum spare_step outcome, struct kv_result result)
{
    j->done(&(struct spare_result){outcome, j->spare.order.key, j->spare.why, result}, j->arg);
    free(j);
}

static void on_answer(const struct kv_result *r, void *arg)
{
    struct job *j = arg;
    spare_answered(&j->spare, kv_time_ms(j->kv), r);
    enum spare_step step = j->spare.step;
    if (step == SPARE_READ || step == SPARE_UPDATE) {
        int rc = submit(j);
        if (rc != KV_OK)
            finish(j, SPARE_FAILED, result_of(rc, kv_reason()));
    } else if (step == SPARE_DONE) {
        finish(j, step, result_of(KV_OK, "ok"));
    } else if (step == SPARE_FAILED &&
               (r->status == KV_OK || r->status == KV_E_NOT_FOUND || r->status == KV_E_CONDITION)) {
        finish(j, step,
               result_of(KV_E_BUSY, "could not find out whether the key is a lock in use; try again"));
    } else {
        finish(j, step, *r);
    }
}

int uv_spare(struct kv *kv, const struct spare_order *order, spare_fn done, void *arg)
{
    struct job *j = malloc(sizeof *j);
    if (!j)
        return kv_refuse(KV_E_NO_MEMORY, kv_error_text(KV_E_NO_MEMORY));
    j->kv = kv;
    j->done = done;
    j->arg = arg;
    spare_init(&j->spare, order);
    int rc = submit(j);
    if (rc != KV_OK)
        free(j);
    return rc;
}
