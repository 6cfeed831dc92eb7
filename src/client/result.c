/* The parts of a result that the kinds share: the story for KV_EXPLAIN, and copies in the request's arena. Everything that a
 * result points to is in that arena, or is valid as long as the handle. */
#include "client/state.h"

const char *client_keep(struct client_request *r, const char *s)
{
    return client_or_empty((const char *)arena_copy(&r->arena, bytes_of(s, strlen(s) + 1)).data);
}

void *client_array(struct client_request *r, size_t count, size_t size)
{
    return arena_alloc(&r->arena, (count ? count : 1) * size);
}

struct bytes client_done_key(const struct client_done *d)
{
    return blob_bytes(container_of(d, struct client_request, done)->key);
}

uint32_t client_done_timeout_ms(const struct client_done *d)
{
    return (uint32_t)(container_of(d, struct client_request, done)->timeout_us / 1000);
}

uint64_t client_ttl_left_ms(const struct client *c, uint64_t expires_hlc, uint64_t now_us)
{
    uint64_t now = client_clock_peek(&c->clock, now_us);
    if (expires_hlc == 0)
        return 0;
    return expires_hlc > now ? hlc_to_ms(expires_hlc - now + hlc_from_ms(1) - 1) : 1;
}

/* ---- the story ---- */

static struct kv_trace *add_trace(struct client_request *r)
{
    if (!r->trace || r->trace_count == CLIENT_TRACE_MAX)
        return NULL;
    struct kv_trace *line = &r->trace[r->trace_count++];
    *line = (struct kv_trace){.node = "", .other = "", .version_round = client_round_prepares(r)};
    return line;
}

void client_trace(struct client_request *r, uint64_t now_us, enum kv_trace_kind kind,
                  const struct client_node *p, int status)
{
    struct kv_trace *line = add_trace(r);
    if (!line)
        return;
    line->at_us = (uint32_t)(now_us - r->began_us);
    line->kind = (uint8_t)kind;
    line->client = 1;
    line->status = status;
    line->node = client_node_name(p);
}

/* `stamp`: of the row that it has. */
void client_trace_answer(struct client_request *r, uint64_t now_us, const struct client_node *p, int status,
                         struct stamp stamp)
{
    uint32_t before = r->trace_count;
    client_trace(r, now_us, KV_TRACE_ANSWER, p, status);
    if (r->trace_count > before)
        r->trace[before].stamp = client_public_stamp(stamp);
}

/* The coordinator's lines count from when the request reached it; they are shown from when it was sent. */
void client_trace_coordinator(struct client *c, const struct try *t, const struct msg_response *m)
{
    struct client_request *r = t->request;
    for (uint32_t i = 0; i < m->trace_count; i++) {
        const struct trace_line *from = &m->trace[i];
        struct kv_trace *line = add_trace(r);
        if (!line)
            return;
        line->at_us = (uint32_t)(t->sent_us - r->began_us) + from->at_us;
        line->kind = from->kind == TRACE_APPLY ? KV_TRACE_APPLY : from->kind;
        line->status = from->status;
        line->node = client_member_name(c, from->member, &r->arena);
        line->other = client_member_name(c, from->other, &r->arena);
        line->stamp = client_public_stamp(from->stamp);
    }
}

/* In order of time; lines of one moment keep their order. */
void client_trace_sort(struct client_request *r)
{
    for (uint32_t i = 1; i < r->trace_count; i++) {
        struct kv_trace line = r->trace[i];
        uint32_t k = i;
        for (; k > 0 && r->trace[k - 1].at_us > line.at_us; k--)
            r->trace[k] = r->trace[k - 1];
        r->trace[k] = line;
    }
}
