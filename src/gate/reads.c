#include "gate/reads.h"

#include <stdlib.h>

#include "base/hash.h"
#include "base/prefetch.h"
#include "gate/gate.h"
#include "kv_gateway.h"

#define LARGE_MIN_BYTES 16384u
#define QUEUED_MAX_MS   30000u /* Bounds the wait when every read ahead in the queue times out. */
#define WINDOW_FIRST    8u
#define WINDOW_MIN      2u
#define WINDOW_IDLE_MS  10000u /* A window that has not been full for this long starts over. */

#define CALLER_STATE_BYTES 512u /* About the size of a Redis command. */

enum size_class { SIZE_UNKNOWN, SIZE_SMALL, SIZE_LARGE };
enum read_call { CALL_GET, CALL_CAUSAL, CALL_UPDATE };

struct read {
    struct gate *gate;
    kv_result_fn done;
    kv_causal_fn state_done; /* With CALL_CAUSAL, it replaces `done`, and `action` applies. */
    enum kv_causal_action action;
    enum read_call call;
    void *arg;
    size_t *largest;
    uint64_t hash;
    enum size_class size_class;
    size_t expected_bytes;       /* 0 unless the class is SIZE_LARGE. */
    struct read_queue followers; /* Reads of the same key, which wait until this one has found the size. */
    bool has_followed;           /* A read waits for another only once, in case that one has timed out. */
    struct read *next;
    struct kv_request request;
    struct kv_session *session;
    uint64_t queued_ms;
    size_t key_len;
    uint8_t key[];
};

/* ---- sizes ---- */

/* Returns 0 if the size is unknown. An empty or absent value counts as one byte. */
static size_t size_of(const struct reads *reads, uint64_t hash)
{
    size_t slot = hash % READS_SIZE_SLOTS;
    return reads->sizes[slot].tag == hash >> 32 ? reads->sizes[slot].bytes : 0;
}

/* A small value does not displace another key's large one, which is the more useful to know. */
static void note(struct reads *reads, uint64_t hash, size_t bytes)
{
    size_t slot = hash % READS_SIZE_SLOTS;
    if (bytes < LARGE_MIN_BYTES && reads->sizes[slot].bytes >= LARGE_MIN_BYTES &&
        reads->sizes[slot].tag != hash >> 32)
        return;
    reads->sizes[slot].tag = (uint32_t)(hash >> 32);
    reads->sizes[slot].bytes = bytes ? (uint32_t)bytes : 1;
}

void reads_note_size(struct gate *g, struct bytes key, size_t bytes)
{
    if (bytes <= KV_VALUE_MAX_BYTES)
        note(&g->reads, hash64(key), bytes);
}

size_t reads_expected_size(const struct gate *g, struct bytes key)
{
    size_t bytes = size_of(&g->reads, hash64(key));
    return bytes < LARGE_MIN_BYTES ? 0 : bytes;
}

/* A KV_READ counts as small, so that it starts at once. */
static void classify(struct read *r)
{
    size_t bytes = r->call == CALL_UPDATE ? 1 : size_of(&r->gate->reads, r->hash);
    r->size_class = bytes >= LARGE_MIN_BYTES ? SIZE_LARGE : bytes ? SIZE_SMALL : SIZE_UNKNOWN;
    r->expected_bytes = r->size_class == SIZE_LARGE ? bytes : 0;
}

/* ---- queues ---- */

static void push(struct read_queue *q, struct read *r)
{
    r->next = NULL;
    *(q->first ? &q->last->next : &q->first) = r;
    q->last = r;
}

static struct read *pop(struct read_queue *q)
{
    struct read *r = q->first;
    q->first = r->next;
    return r;
}

static struct read **probe_slot(const struct read *r)
{
    return &r->gate->reads.probes[r->hash % READS_PROBE_SLOTS];
}

/* Returns the followers of the read that is finding out this key's size, or NULL if there is none to wait for. */
static struct read_queue *followers_to_join(const struct read *r)
{
    struct read *probe = *probe_slot(r);
    return r->size_class == SIZE_UNKNOWN && !r->has_followed && probe && probe->hash == r->hash
               ? &probe->followers
               : NULL;
}

/* Returns the queue that a new read must join, or NULL if the read may start. */
static struct read_queue *queue_for(const struct read *r)
{
    struct gate *g = r->gate;
    struct reads *reads = &g->reads;
    enum size_class size_class = r->size_class;
    if (followers_to_join(r))
        return followers_to_join(r);
    if (size_class == SIZE_LARGE)
        return reads->large.first || reads->in_flight_bytes >= READS_LARGE_BYTES ? &reads->large : NULL;
    if (size_class == SIZE_SMALL)
        return NULL;
    if (!reads->window || uv_now(g->loop) - reads->window_full_ms > WINDOW_IDLE_MS) {
        reads->window = WINDOW_FIRST;
        reads->window_full_ms = uv_now(g->loop);
    }
    return reads->unknown.first || reads->unknown_in_flight >= reads->window ? &reads->unknown : NULL;
}

static void adapt_window(struct gate *g, size_t value_bytes)
{
    struct reads *reads = &g->reads;
    size_t fit = value_bytes < LARGE_MIN_BYTES ? KV_REQUESTS_MAX : READS_LARGE_BYTES / value_bytes;
    if (reads->unknown.first || reads->unknown_in_flight > reads->window / 2)
        reads->window_full_ms = uv_now(g->loop);
    reads->window += reads->unknown.first != NULL;
    if (reads->window > fit)
        reads->window = fit > WINDOW_MIN ? (uint32_t)fit : WINDOW_MIN;
}

/* ---- requests ---- */

static void raise_to(size_t *largest, size_t bytes)
{
    if (largest && *largest < bytes)
        *largest = bytes;
}

static void on_result(const struct kv_result *result, void *arg);
static void on_state(const struct kv_causal_result *state, void *arg);

static int call_libkv(struct read *r)
{
    static const struct kv_update READ = {.what = KV_READ};
    struct kv *kv = r->gate->kv;
    if (r->call == CALL_GET)
        return kv_get(kv, r->key, r->key_len, &r->request, on_result, r);
    if (r->call == CALL_UPDATE)
        return kv_update(kv, r->key, r->key_len, &READ, &r->request, on_result, r);
    return kv_causal(kv, r->key, r->key_len, &(struct kv_causal_op){.action = r->action}, &r->request,
                     on_state, r);
}

static int submit(struct read *r)
{
    int rc = call_libkv(r);
    if (rc == KV_OK) {
        r->gate->reads.in_flight_bytes += r->expected_bytes;
        r->gate->reads.unknown_in_flight += r->size_class == SIZE_UNKNOWN;
        if (r->size_class == SIZE_UNKNOWN && !*probe_slot(r))
            *probe_slot(r) = r;
    }
    return rc;
}

void gate_use_session(struct gate *g, struct kv_session *session)
{
    g->reads.session = session;
    kv_use_session(g->kv, session);
}

static void submit_queued(struct read *r)
{
    gate_use_session(r->gate, r->session);
    bool late = uv_now(r->gate->loop) - r->queued_ms > QUEUED_MAX_MS;
    int rc = late ? KV_E_OVERLOADED : submit(r);
    gate_use_session(r->gate, NULL);
    if (rc == KV_OK)
        return;
    const struct kv_result failure = {
        .status = rc, .message = late ? "too many reads are waiting; retry later" : kv_reason()};
    if (r->call == CALL_CAUSAL)
        r->state_done(&(struct kv_causal_result){.result = failure, .context = ""}, r->arg);
    else
        r->done(&failure, r->arg);
    free(r);
}

/* A key's size may have become known while its read was waiting. */
static void drain(struct reads *reads)
{
    while (reads->unknown.first && reads->unknown_in_flight < reads->window) {
        struct read *r = pop(&reads->unknown);
        classify(r);
        if (r->size_class == SIZE_LARGE)
            push(&reads->large, r);
        else if (followers_to_join(r))
            push(followers_to_join(r), r);
        else
            submit_queued(r);
    }
    while (reads->large.first && reads->in_flight_bytes < READS_LARGE_BYTES)
        submit_queued(pop(&reads->large));
}

/* The second attempt is not dropped, so a read cannot starve. */
static void queue_again(struct read *r, size_t bytes)
{
    r->request.flags &= ~(uint32_t)KV_DROPPABLE;
    r->size_class = SIZE_LARGE;
    r->expected_bytes = bytes;
    r->queued_ms = uv_now(r->gate->loop);
    push(&r->gate->reads.large, r);
}

static void deliver(struct read *r, const struct kv_result *result, const struct kv_causal_result *state)
{
    if (state)
        r->state_done(state, r->arg);
    else
        r->done(result, r->arg);
    free(r);
}

/* `state` is NULL for a plain read. */
static void complete(struct read *r, const struct kv_result *result, const struct kv_causal_result *state,
                     size_t bytes)
{
    struct reads *reads = &r->gate->reads;
    bool dropped = result->status == KV_E_TOO_LARGE && result->value_len == sizeof(uint32_t);
    if (dropped)
        bytes = *(const uint32_t *)result->value;
    prefetch(r->arg, CALLER_STATE_BYTES);
    reads->in_flight_bytes -= r->expected_bytes;
    if (r->size_class == SIZE_UNKNOWN) {
        adapt_window(r->gate, bytes);
        reads->unknown_in_flight--;
    }
    if (result->status == KV_OK || result->status == KV_E_NOT_FOUND || dropped)
        note(reads, r->hash, bytes);
    if (*probe_slot(r) == r)
        *probe_slot(r) = NULL;
    while (r->followers.first) {
        struct read *follower = pop(&r->followers);
        follower->has_followed = true;
        push(&reads->unknown, follower);
    }
    raise_to(r->largest, bytes);
    if (dropped)
        queue_again(r, bytes);
    else
        deliver(r, result, state);
    drain(reads);
}

static void on_result(const struct kv_result *result, void *arg)
{
    complete(arg, result, NULL, result->value_len);
}

static void on_state(const struct kv_causal_result *state, void *arg)
{
    complete(arg, &state->result, state, state->state.len ? state->state.len : state->result.value_len);
}

static int begin(struct read first, struct bytes key, const struct kv_request *request)
{
    struct read *r = malloc(sizeof *r + key.len);
    if (!r)
        return KV_E_NO_MEMORY;
    *r = first;
    if (request)
        r->request = *request;
    r->request.flags |= KV_DROPPABLE;
    r->session = r->gate->reads.session;
    r->hash = hash64(key);
    r->key_len = key.len;
    bytes_put(r->key, key);
    classify(r);
    raise_to(r->largest, r->expected_bytes);
    struct read_queue *queue = key.len <= KV_KEY_MAX_BYTES ? queue_for(r) : NULL;
    if (queue) {
        r->queued_ms = uv_now(r->gate->loop);
        push(queue, r);
        return KV_OK;
    }
    int rc = submit(r);
    if (rc != KV_OK)
        free(r);
    return rc;
}

int gate_get(struct gate *g, struct bytes key, const struct kv_request *request, size_t *largest,
             kv_result_fn done, void *arg)
{
    return begin((struct read){.gate = g, .done = done, .arg = arg, .largest = largest}, key, request);
}

int gate_get_state(struct gate *g, struct bytes key, enum kv_causal_action action,
                   const struct kv_request *request, size_t *largest, kv_causal_fn done, void *arg)
{
    return begin((struct read){.gate = g,
                               .call = CALL_CAUSAL,
                               .state_done = done,
                               .action = action,
                               .arg = arg,
                               .largest = largest},
                 key, request);
}

int gate_update(struct gate *g, struct bytes key, const struct kv_update *u, const struct kv_request *request,
                kv_result_fn done, void *arg)
{
    if (u->what != KV_READ || u->condition != KV_ALWAYS || u->before)
        return kv_update(g->kv, key.data, key.len, u, request, done, arg);
    return begin((struct read){.gate = g, .call = CALL_UPDATE, .done = done, .arg = arg}, key, request);
}
