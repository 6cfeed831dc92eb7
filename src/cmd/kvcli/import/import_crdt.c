#include "cmd/kvcli/import/import_crdt.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "kv_gateway.h"
#include "report/json_causal.h"

struct job {
    struct kv *kv;
    struct kv_request request;
    const struct import_key *key;
    kv_result_fn done;
    void *arg;
    size_t name_len;
    uint8_t name[];
};

/* A counter must read back as the same text, so "007" is none. */
static bool parse_counter(struct bytes value, int64_t *out)
{
    char text[24] = "";
    if (value.len >= sizeof text)
        return false;
    (void)bytes_put((uint8_t *)text, value);
    *out = strtoll(text, NULL, 10);
    (void)snprintf(text, sizeof text, "%" PRId64, *out);
    return bytes_eq(value, bytes_str(text)) && *out >= -KV_COUNTER_MAX && *out <= KV_COUNTER_MAX;
}

const char *import_crdt_problem(const struct import_key *key)
{
    int64_t total;
    if (key->kind != COLLECTION_SET && !parse_counter(buf_bytes(&key->value), &total))
        return "a key under --crdt-prefix must be a set, or an integer of up to 53 bits";
    return key->expires_ms ? "a key under --crdt-prefix cannot have a TTL; remove it with PERSIST" : NULL;
}

static void finish(struct job *job, const struct kv_result *result)
{
    job->done(result, job->arg);
    free(job);
}

static void finish_unless_sent(struct job *job, int rc)
{
    if (rc != KV_OK)
        finish(job, &(struct kv_result){.status = rc,
                                        .message = rc == KV_E_NO_MEMORY ? kv_error_text(rc) : kv_reason()});
}

static int submit(struct job *job, struct kv_causal_op op, kv_causal_fn then)
{
    job->request.flags |= KV_PAGED; /* The pages of a collection that is being replaced are of no interest. */
    return kv_causal(job->kv, job->name, job->name_len, &op, &job->request, then, job);
}

/* An addition that is still under way could follow the delete of an immediate retry, so the status invites none. */
static void on_added(const struct kv_causal_result *r, void *arg)
{
    static const struct kv_result UNKNOWN = {
        .status = KV_E_IO, .message = "the write may or may not have been applied; import the key again"};
    finish(arg, r->result.status != KV_OK && r->result.unknown ? &UNKNOWN : &r->result);
}

static int add_value(struct job *job)
{
    struct bytes value = buf_bytes(&job->key->value);
    struct collection set;
    int64_t total;
    if (parse_counter(value, &total))
        return submit(job, (struct kv_causal_op){.action = KV_COUNTER_ADD, .amount = total}, on_added);
    (void)collection_open(value, &set);
    struct kv_bytes *members = calloc(set.left, sizeof *members);
    if (!members)
        return KV_E_NO_MEMORY;
    struct kv_causal_op op = {.action = KV_SET_ADD, .members = members};
    for (struct collection_item item; collection_next(&set, &item);)
        members[op.member_count++] = (struct kv_bytes){item.name.data, item.name.len};
    int rc = submit(job, op, on_added);
    free(members);
    return rc;
}

static void on_cleared(const struct kv_result *r, void *job)
{
    if (r->status == KV_OK || r->status == KV_E_NOT_FOUND)
        finish_unless_sent(job, add_value(job));
    else
        finish(job, r);
}

static void on_mergeable_deleted(const struct kv_causal_result *r, void *job)
{
    on_cleared(&r->result, job);
}

static void on_read(const struct kv_causal_result *r, void *arg)
{
    struct job *job = arg;
    if (r->result.status != KV_OK)
        on_cleared(&r->result, job);
    else if (r->kind == KV_KIND_PLAIN)
        finish_unless_sent(job, kv_del(job->kv, job->name, job->name_len, &job->request, on_cleared, job));
    else
        finish_unless_sent(job, submit(job, (struct kv_causal_op){.action = kind_delete_action(r->kind)},
                                       on_mergeable_deleted));
}

int import_crdt_store(struct kv *kv, struct bytes name, const struct import_key *key,
                      const struct kv_request *request, kv_result_fn done, void *arg)
{
    struct job *job = malloc(sizeof *job + name.len);
    if (!job)
        return KV_E_NO_MEMORY;
    *job = (struct job){
        .kv = kv, .request = *request, .key = key, .done = done, .arg = arg, .name_len = name.len};
    (void)bytes_put(job->name, name);
    /* A sloppy read could miss an earlier import, whose total would then count too. */
    job->request.flags |= KV_STRICT;
    int rc = submit(job, (struct kv_causal_op){.action = KV_CAUSAL_GET}, on_read);
    if (rc != KV_OK)
        free(job);
    return rc;
}
