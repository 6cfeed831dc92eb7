#include "report/json.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "app/utf8.h"
#include "base/base64.h"
#include "base/question_time.h"
#include "report/datacenters.h"
#include "report/health.h"
#include "report/health_datacenters.h"
#include "report/json_causal.h"
#include "report/json_text.h"
#include "report/words.h"

static bool memory_lost;
static void (*on_memory_lost)(void);

static void lose_memory(void)
{
    memory_lost = true;
    if (on_memory_lost)
        on_memory_lost();
}

static void *allocate(size_t bytes)
{
    void *memory = malloc(bytes);
    if (!memory)
        lose_memory();
    return memory;
}

void json_watch_memory(void (*handler)(void))
{
    on_memory_lost = handler;
    json_set_alloc_funcs(allocate, free);
}

bool json_lost_memory(void)
{
    bool lost = memory_lost;
    memory_lost = false;
    return lost;
}

/* Frees `text`. `status` is the outcome of writing it. */
static json_t *parse_text(struct buf *text, int status)
{
    json_t *parsed =
        status ? NULL
               : json_loadb((const char *)text->data, text->len, JSON_ALLOW_NUL | JSON_DECODE_ANY, NULL);
    buf_deinit(text);
    if (!parsed)
        lose_memory();
    return parsed;
}

json_t *json_bytes(const void *data, size_t len)
{
    struct buf text = {0};
    json_t *string = json_stringn(len ? data : "", len);
    if (string)
        return string;
    int rc = base64_append(BASE64_STANDARD, bytes_of(data, len), &text);
    string = rc ? NULL : json_pack("{s:s%}", "base64", (const char *)text.data, text.len);
    buf_deinit(&text);
    if (!string)
        lose_memory();
    return string;
}

json_t *json_first_bytes(const void *data, size_t len, size_t max)
{
    if (len <= max)
        return json_bytes(data, len);
    const uint8_t *bytes = data;
    size_t whole = 0, next;
    while ((next = utf8_next(bytes_of(bytes + whole, len - whole))) && whole + next <= max)
        whole += next;
    return json_bytes(data, next ? whole : max);
}

int json_base64(const char *text, struct buf *out)
{
    int rc = text ? base64_take(&text, out) : KV_E_MALFORMED;
    return rc == KV_OK && *text && *text != '=' ? KV_E_MALFORMED : rc;
}

int json_append_bytes(const json_t *from, struct buf *out)
{
    if (json_is_string(from))
        return buf_append(out, bytes_of(json_string_value(from), json_string_length(from)));
    return json_base64(json_string_value(json_object_get(from, "base64")), out);
}

json_t *json_value(struct bytes value, uint64_t now_ms)
{
    struct json_text writer;
    struct buf text = {0};
    if (collection_kind_of(value) == COLLECTION_NONE)
        return json_bytes(value.data, value.len);
    int rc = json_text_begin(&writer, value, now_ms, &text);
    while (rc == KV_OK && writer.state != JSON_TEXT_DONE)
        rc = json_text_continue(&writer, &text);
    return parse_text(&text, rc);
}

void json_print(json_t *object)
{
    char *text = json_dumps(object, JSON_COMPACT | JSON_ENCODE_ANY);
    if (text)
        puts(text);
    free(text);
    json_decref(object);
}

const char *stamp_text(struct kv_stamp s, char out[40])
{
    snprintf(out, 40, "%016llx-%016llx", (unsigned long long)s.hlc, (unsigned long long)s.origin);
    return out;
}

bool stamp_parse(const char *text, struct kv_stamp *out)
{
    unsigned long long hlc, origin;
    int end = 0;
    if (sscanf(text, "%16llx-%16llx%n", &hlc, &origin, &end) != 2 || text[end] || strlen(text) != 33)
        return false;
    *out = (struct kv_stamp){hlc, origin};
    return true;
}

json_t *json_result(struct bytes key, const struct kv_result *r, bool with_value, uint64_t now_ms)
{
    char stamp[40];
    json_t *o =
        json_pack("{s:s, s:o}", "status", kv_error_word(r->status), "key", json_bytes(key.data, key.len));
    if (with_value)
        json_object_set_new(
            o, "value",
            json_value(bytes_of(r->value, r->value_len), question_time_ms(r->asked_mark, now_ms)));
    json_object_set_new(o, "coordinator", json_string(r->coordinator));
    json_object_set_new(o, "asked", json_integer(r->asked));
    json_object_set_new(o, "acked", json_integer(r->acked));
    json_object_set_new(o, "needed", json_integer(r->needed));
    json_object_set_new(o, "hinted", json_integer(r->hinted));
    if (r->status == KV_E_NOT_FOUND)
        json_object_set_new(o, "proven", json_boolean(r->proven));
    if (r->unordered)
        json_object_set_new(o, "unordered", json_true());
    if (r->stamp.hlc)
        json_object_set_new(o, "stamp", json_string(stamp_text(r->stamp, stamp)));
    if (r->ttl_ms)
        json_object_set_new(o, "ttl_ms", json_integer((json_int_t)r->ttl_ms));
    json_object_set_new(o, "us", json_integer(r->us));
    return o;
}

/* ---- the cluster ---- */

static json_t *member_json(const struct kv_member *m, const char *datacenter, bool with_state)
{
    char id[24];
    snprintf(id, sizeof id, "%u", m->id);
    json_t *o =
        json_pack("{s:s, s:s, s:s, s:s}", "name", m->name, "id", id, "addr", m->address, "zone", m->zone);
    if (with_state)
        json_object_set_new(o, "state", json_string(state_word(m->state)));
    json_object_set_new(o, "ring", json_string(ring_word(m)));
    json_object_set_new(o, "partitions", json_integer(m->partitions));
    json_object_set_new(o, "share", json_real(m->share));
    json_object_set_new(o, "weight", json_integer(m->weight));
    if (m->partitions_total)
        json_object_update_new(o, json_pack("{s:i, s:i, s:I}", "partitions_done", (int)m->partitions_done,
                                            "partitions_total", (int)m->partitions_total, "moved_bytes",
                                            (json_int_t)m->moved_bytes));
    json_object_set_new(o, "datacenter", json_string(datacenter));
    if (ring_excludes(m))
        json_object_set_new(o, "excluded", json_true());
    return o;
}

static json_t *names_json(const char *const *names, uint32_t count)
{
    json_t *list = json_array();
    for (uint32_t i = 0; i < count; i++)
        json_array_append_new(list, json_string(names[i]));
    return list;
}

static json_t *hash_json(uint64_t hash)
{
    char text[24];
    snprintf(text, sizeof text, "%016" PRIx64, hash);
    return json_string(text);
}

static json_t *moves_json(const struct kv_where *w)
{
    json_t *list = json_array();
    for (uint32_t i = 0; i < w->move_count; i++)
        json_array_append_new(list, json_pack("{s:s, s:s}", "from", w->moves[i].from, "to", w->moves[i].to));
    return list;
}

static json_t *problems_json(const struct kv_status *s)
{
    json_t *list = json_array();
    for (uint32_t i = 0; i < s->count; i++)
        for (const struct health_problem *p = HEALTH_PROBLEMS; p->bit; p++)
            if (health_problems_shown(s, i) & p->bit)
                json_array_append_new(
                    list, json_pack("{s:s, s:s}", "node", s->members[i].name, "problem", p->word));
    return list;
}

json_t *json_health(const struct kv_status *s)
{
    struct buf text = {0};
    json_t *copies = json_array();
    bool whole = health_text(s, &text);
    for (uint32_t i = 0; i < s->copy_count; i++)
        json_array_append_new(copies, json_integer(s->copies[i]));
    json_t *o = json_pack("{s:b, s:i, s:s%, s:o, s:o, s:o, s:o}", "whole", whole, "may_die",
                          (int)health_evaluate(s).margin, "text", text.data, text.len, "copies", copies,
                          "behind", names_json(s->behind, s->behind_count), "older", json_array(), "problems",
                          problems_json(s));
    datacenters_add_json(s, o);
    buf_deinit(&text);
    return o;
}

json_t *json_status(const struct kv_status *s)
{
    json_t *list = json_array();
    for (uint32_t i = 0; i < s->count; i++)
        json_array_append_new(list,
                              member_json(&s->members[i], datacenter_of_member(s->datacenters, i), true));
    return json_pack("{s:s, s:s, s:s, s:s, s:o, s:o, s:I, s:s, s:o, s:o, s:o}", "cluster", s->cluster,
                     "seen_by", s->seen_by, "topology", s->topology, "hub", s->hub, "ring_hash",
                     hash_json(s->ring_hash), "members", list, "epoch", (json_int_t)s->epoch, "phase",
                     phase_word(s->phase), "queue", names_json(s->queue, s->queue_count), "health",
                     json_health(s), "datacenters", datacenters_json(s->datacenters));
}

json_t *json_ring(const struct kv_ring *r)
{
    json_t *list = json_array();
    for (uint32_t i = 0; i < r->count; i++)
        json_array_append_new(list,
                              member_json(&r->members[i], datacenter_of_member(r->datacenters, i), false));
    return json_pack("{s:o, s:I, s:i, s:i, s:f, s:o, s:o}", "ring_hash", hash_json(r->ring_hash), "epoch",
                     (json_int_t)r->epoch, "partitions", (int)r->partitions, "replicas", (int)r->replicas,
                     "max_over_mean", r->max_over_mean, "members", list, "datacenters",
                     datacenters_json(r->datacenters));
}

json_t *json_where(struct bytes key, const struct kv_where *w)
{
    json_t *sites = json_object();
    for (uint32_t i = 0; i < w->home_count + w->fallback_count; i++)
        json_object_set_new(sites, i < w->home_count ? w->homes[i] : w->fallbacks[i - w->home_count],
                            json_string(datacenter_of_member(w->datacenters, i)));
    return json_pack("{s:o, s:o, s:i, s:o, s:o, s:o, s:o}", "key", json_bytes(key.data, key.len), "token",
                     hash_json(w->token), "partition", (int)w->partition, "homes",
                     names_json(w->homes, w->home_count), "fallbacks",
                     names_json(w->fallbacks, w->fallback_count), "moving", moves_json(w), "datacenter_of",
                     sites);
}

json_t *json_stats(const struct kv_stats *s)
{
    json_t *o = json_pack("{s:s}", "node", s->node);
    for (uint32_t i = 0; i < s->count; i++)
        json_object_set_new(o, s->stats[i].name, json_integer((json_int_t)s->stats[i].value));
    return o;
}

json_t *json_entry(const struct kv_scan_entry *e)
{
    char stamp[40];
    json_t *o = json_pack("{s:o, s:I, s:s}", "key", json_bytes(e->key, e->key_len), "size",
                          (json_int_t)e->value_len, "stamp", stamp_text(e->stamp, stamp));
    if (e->ttl_ms)
        json_object_set_new(o, "ttl_ms", json_integer((json_int_t)e->ttl_ms));
    return o;
}

json_t *json_event(const struct kv_event *e)
{
    char stamp[40];
    json_t *o = json_pack("{s:s}", "event", event_word(e->kind));
    if (e->kind == KV_EVENT_CUT_OFF)
        json_object_set_new(o, "message", json_string(e->message));
    if (!e->key_len)
        return o;
    json_object_set_new(o, "key", json_bytes(e->key, e->key_len));
    if (kind_is_mergeable(e->key_kind))
        json_object_set_new(o, "type", json_string(kind_word(e->key_kind)));
    if (e->status != KV_OK)
        json_object_set_new(o, "status", json_string(kv_error_word(e->status)));
    else if (e->kind == KV_EVENT_PUT)
        json_object_set_new(o, "value", json_value(bytes_of(e->value, e->value_len), e->asked_ms));
    json_object_set_new(o, "stamp", json_string(stamp_text(e->stamp, stamp)));
    if (e->ttl_ms)
        json_object_set_new(o, "ttl_ms", json_integer((json_int_t)e->ttl_ms));
    return o;
}
