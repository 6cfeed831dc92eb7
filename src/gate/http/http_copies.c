/* /copies/KEY: where a key lives, and what each of its homes and fallbacks has of it. */
#include <stdlib.h>

#include "report/json_causal.h"
#include "gate/http/http.h"
#include "kv_gateway.h"
#include "model/collection/collection.h"

#define PATIENCE_MS 500u

struct copies {
    struct http_request *q;
    json_t *place; /* as /where has it */
    json_t *nodes;
    uint32_t outstanding;
};

struct question {
    struct copies *copies;
    json_t *node; /* in copies->nodes */
};

static void end(struct copies *c)
{
    if (c->outstanding)
        return;
    json_object_set_new(c->place, "copies", c->nodes);
    http_answer_json(c->q, MHD_HTTP_OK, c->place);
    free(c);
}

static void on_copy(const struct kv_causal_result *read, void *arg)
{
    const struct kv_result *r = &read->result;
    struct question *question = arg;
    struct copies *c = question->copies;
    char stamp[40];
    json_object_set_new(question->node, "status", json_string(kv_error_word(r->status)));
    if (r->stamp.hlc)
        json_object_set_new(question->node, "stamp", json_string(stamp_text(r->stamp, stamp)));
    if (r->status == KV_OK)
        json_object_set_new(question->node, "value", json_first_bytes(r->value, r->value_len, 200));
    enum collection_kind collection = collection_kind_of(bytes_of(r->value, r->value_len));
    if (!kind_is_mergeable(read->kind) && collection != COLLECTION_NONE)
        json_object_set_new(question->node, "collection", json_string(collection_name(collection)));
    json_add_versions(question->node, read);
    free(question);
    c->outstanding--;
    end(c);
}

static void ask(struct copies *c, const char *name, bool home)
{
    struct kv_request request = {
        .flags = (uint32_t)KV_LOCAL | KV_PAGED, .via = name, .timeout_ms = PATIENCE_MS};
    struct bytes key = buf_bytes(&c->q->rest);
    json_t *node = json_pack("{s:s, s:b, s:s}", "node", name, "home", home, "status", "unavailable");
    struct question *question = calloc(1, sizeof *question);
    json_array_append_new(c->nodes, node);
    if (!question)
        return;
    *question = (struct question){c, node};
    if (kv_causal(c->q->gate->kv, key.data, key.len, &(struct kv_causal_op){.action = KV_CAUSAL_GET},
                  &request, on_copy, question) == KV_OK)
        c->outstanding++;
    else
        free(question);
}

static void on_where(const struct kv_where *w, void *arg)
{
    struct http_request *q = arg;
    struct copies *c = w->status == KV_OK ? calloc(1, sizeof *c) : NULL;
    if (!c) {
        http_fail(q, w->status ? w->status : KV_E_NO_MEMORY, w->message, NULL);
        return;
    }
    *c = (struct copies){.q = q, .place = json_where(buf_bytes(&q->rest), w), .nodes = json_array()};
    for (uint32_t i = 0; i < w->home_count; i++)
        ask(c, w->homes[i], true);
    for (uint32_t i = 0; i < w->fallback_count; i++)
        ask(c, w->fallbacks[i], false);
    end(c);
}

void http_copies(struct http_request *q)
{
    http_sent(q, kv_where(q->gate->kv, q->rest.data, q->rest.len, NULL, on_where, q));
}
