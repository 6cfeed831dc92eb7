/* See writer.h. */
#include "sim/scenarios/writer.h"

#include <stdio.h>
#include <string.h>

void writer_on_result(const struct kv_result *result, void *writer)
{
    struct writer *w = writer;
    *w = (struct writer){
        .kv = w->kv, .unordered = result->unordered, .status = result->status, .version = result->stamp};
    if (result->value_len && result->value_len < sizeof w->value)
        memcpy(w->value, result->value, result->value_len);
}

int writer_await(struct run *r, struct writer *w)
{
    return sim_run_until(sim_of(r), sim_is_false, &w->busy, TIMEOUT_MAX_US) ? w->status : KV_E_TIMEOUT;
}

void writer_submit(struct writer *w, uint32_t node, uint32_t flags, struct client_order order)
{
    char via[NAME_MAX_BYTES];
    (void)snprintf(via, sizeof via, "n%u", node);
    order.request = &(struct kv_request){.via = via, .flags = flags, .timeout_ms = PATIENT_MS};
    order.callback.result = writer_on_result;
    order.arg = w;
    w->busy = true;
    KV_ASSERT(sim_kv_submit(w->kv, &order) == KV_OK);
}

void writer_begin_put(struct writer *w, uint32_t node, const char *key, const char *value)
{
    writer_submit(w, node, 0,
                  (struct client_order){.op = CLIENT_PUT, .key = bytes_str(key), .value = bytes_str(value)});
}

static void on_txn(const struct kv_txn_result *result, void *writer)
{
    writer_on_result(&(struct kv_result){.status = result->status}, writer);
}

void writer_begin_txn(struct writer *w, const struct kv_txn *txn, const struct kv_request *request)
{
    struct client_order order = {
        .op = CLIENT_TXN, .txn = txn, .request = request, .callback.txn = on_txn, .arg = w};
    w->busy = true;
    KV_ASSERT(sim_kv_submit(w->kv, &order) == KV_OK);
}

void writer_connect(struct run *r, struct writer *w, uint32_t node)
{
    rest(r, 1000);
    writer_begin_put(w, node, "other", "0");
    (void)writer_await(r, w);
}

int writer_update(struct run *r, struct writer *w, uint32_t node, struct kv_update change)
{
    writer_submit(w, node, 0,
                  (struct client_order){.op = CLIENT_UPDATE, .key = bytes_str("k"), .update = &change});
    return writer_await(r, w);
}

bool is_read_as(struct run *r, uint32_t node, uint32_t flags, const char *key, const char *value)
{
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    writer_submit(&w, node, flags, (struct client_order){.op = CLIENT_GET, .key = bytes_str(key)});
    int status = writer_await(r, &w);
    sim_kv_destroy(w.kv);
    return status == KV_OK && strcmp(w.value, value) == 0;
}
