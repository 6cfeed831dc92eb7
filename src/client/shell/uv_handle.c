/* The public calls, and the turn of the loop: see uv_handle.h. */
#include "client/shell/uv_handle.h"
#include "client/paged.h"
#include "client/shell/host_process.h"
#include "client/shell/uv_client_file.h"
#include "kv_gateway.h"
#include "kv_session.h"
#include "kv_update.h"

#include <sched.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/number.h"

#define STOOD_STILL_US    UINT64_C(50000)
#define CROWD             16u   /* requests in flight */
#define DONE_MAX_PER_TURN 1024u /* then other parts of the program have their turn */

/* A thread's own, as the calls are that it is about: there may be no handle, or one in each thread. */
static _Thread_local char reason[320];

const char *kv_reason(void)
{
    return reason;
}

int kv_refuse(int status, const char *why)
{
    (void)snprintf(reason, sizeof reason, "%s", why);
    return status;
}

/* Nodes check the prefix too, but their refusal cannot name it. */
int kv_check_prefix(const struct kv *kv, const char *what, struct bytes prefix)
{
    const struct identity *own = &kv->identity;
    if ((prefix.len && !prefix.data) || bytes_starts_with(prefix, bytes_str(own->prefix)))
        return KV_OK;
    (void)snprintf(reason, sizeof reason,
                   "the certificate of %s permits a %s only of keys that begin with '%.180s'", own->name,
                   what, own->prefix);
    return KV_E_NOT_PERMITTED;
}

size_t kv_value_limit(const struct kv *kv)
{
    return kv ? client_value_limit(kv->core) : 0;
}

void kv_log_line(struct kv *kv, const char *format, ...)
{
    char line[512];
    va_list args;
    if (!kv->log)
        return;
    va_start(args, format);
    (void)log_format(line, sizeof line, format, args);
    va_end(args);
    kv->log(line, kv->log_arg);
}

void kv_effects(struct kv *kv)
{
    struct client_effect e;
    while (client_next_effect(kv->core, &e)) {
        switch (e.type) {
        case CLIENT_DIAL: kv_conn_dial(kv, e.node, &e.addr); break;
        case CLIENT_CLOSE: kv_conn_close(kv, e.node); break;
        case CLIENT_SEND: kv_conn_send(kv, &e); break;
        case CLIENT_LOG: kv_log_line(kv, "%s", e.log); break;
        }
        if (e.type != CLIENT_SEND) /* The core may have seen a later time meanwhile. */
            kv->received_us = kv_now_us();
    }
}

/* ---- a turn of the loop ---- */

static void on_idle(uv_idle_t *idle)
{
    (void)idle; /* that it runs keeps the loop from sleeping */
}

/* Tells the owners of finished requests. Returns whether more wait for the next turn. */
static bool tell(struct kv *kv)
{
    uint64_t end_us = kv_now_us() + KV_TURN_US;
    for (uint32_t told = 0; told < DONE_MAX_PER_TURN; told++) {
        struct client_done *d = client_next_done(kv->core);
        if (!d)
            return false;
        if (client_done_has_root(d)) {
            kv_assemble_result(kv, d);
            continue;
        }
        kv->telling = true;
        client_done_call(d);
        kv->telling = false;
        kv->outstanding--;
        if (d != kv->keep)
            client_done_release(kv->core, d);
        kv->keep = NULL;
        if (kv_now_us() > end_us)
            break;
    }
    return true;
}

static void flush(struct kv *kv)
{
    struct list *link;
    while ((link = list_pop_front(&kv->dirty)))
        kv_conn_flush(kv_conn_of_dirty(link));
}

/* With many requests in flight the answers of one moment come in several small groups. So the loop listens
 * once more, after others have had the processor, before anything is sent: one write to a node instead of
 * several, and a quarter more gets with 50 in flight. */
static bool listen_again(struct kv *kv)
{
    bool crowd = kv->outstanding >= CROWD && !list_empty(&kv->dirty) && !kv->closing;
    kv->listens_again = crowd && !kv->listens_again;
    if (kv->listens_again)
        (void)sched_yield();
    return kv->listens_again;
}

void kv_before_loop_stops(struct kv *kv)
{
    if (kv->closing || kv_inherited(kv))
        return;
    client_settle_now(kv->core, kv_now_us());
    kv_effects(kv);
}

/* libuv updates its time when it stops listening. The loop cannot have listened beyond its timer: if it returns later, the process was
 * paused, and libuv runs the timer before it reads what has arrived meanwhile. */
static void on_check(uv_check_t *check)
{
    struct kv *kv = check->data;
    kv->listened_us = min_u64(uv_now(kv->loop) * 1000, max_u64(kv->timer_us, kv->listened_us));
    if (!uv_loop_alive(kv->loop))
        kv_before_loop_stops(kv);
}

/* A program that does other things between its calls and its loop, or inside another callback, has not given
 * the nodes a chance to be heard. */
static void forgive(struct kv *kv)
{
    uint64_t now = kv_now_us();
    if (now > kv->listened_us + STOOD_STILL_US)
        client_stood_still(kv->core, now, now - kv->listened_us);
    kv->listened_us = now;
}

static void on_timer(uv_timer_t *timer)
{
    struct kv *kv = timer->data;
    if (kv_inherited(kv))
        return;
    forgive(kv);
    kv->timer_us = UINT64_MAX;
    client_tick(kv->core, kv_awake_us(kv));
    kv_effects(kv);
}

/* A timer that is set too early only ticks in vain; most deadlines never come, so it is not moved back for
 * them. */
static void set_timer(struct kv *kv)
{
    uint64_t at = client_deadline_us(kv->core);
    if (at >= kv->timer_us)
        return;
    kv->timer_us = at;
    uint64_t now = kv_now_us();
    uv_update_time(kv->loop);
    uv_timer_start(&kv->timer, on_timer, at > now ? (at - now + 999) / 1000 : 0, 0);
}

static void finish_closing(struct kv *kv);

/* Whether all is over: puts that are answered may still be on their way to a home. */
static bool shut_down(struct kv *kv)
{
    bool over = client_shutdown(kv->core, kv_now_us());
    kv_effects(kv);
    return over;
}

static void on_prepare(uv_prepare_t *prepare)
{
    struct kv *kv = prepare->data;
    if (kv_inherited(kv)) {
        kv_fall_silent(kv);
        return;
    }
    bool more = tell(kv);
    more = kv_tell_events(kv) || more;
    if (!kv->closing)
        forgive(kv);
    bool again = listen_again(kv);
    if (!again)
        flush(kv);
    if (more || again)
        uv_idle_start(&kv->idle, on_idle);
    else
        uv_idle_stop(&kv->idle);
    if (kv->finishing && kv->outstanding == 0)
        kv_close(kv, NULL, NULL);
    if (kv->closing && kv->outstanding == 0 && shut_down(kv)) {
        finish_closing(kv);
        return;
    }
    set_timer(kv);
    if (kv->outstanding == 0 && !client_unsettled(kv->core) && !client_follows(kv->core))
        uv_unref((uv_handle_t *)&kv->prepare);
}

/* libuv runs the prepare handle that was started last before the others. */
void kv_call_back_first(struct kv *kv)
{
    uv_prepare_stop(&kv->prepare);
    uv_prepare_start(&kv->prepare, on_prepare);
}

/* ---- opening and closing ---- */

void kv_free(struct kv *kv)
{
    client_destroy(kv->core);
    kv_session_close(kv->session);
    if (kv->keys)
        kv->streams.tls->keys_free(kv->keys);
    streams_deinit(&kv->streams);
    names_deinit(&kv->names);
    arena_deinit(&kv->arena);
    free(kv->conns);
    free(kv->reach);
    free(kv->received);
    free(kv);
}

/* When nothing of it is known to libuv any more. A handle of kv_connect stays until kv_disconnect: its owner
 * may still submit requests, which fail as closed. */
static void free_when_over(struct kv *kv)
{
    void (*on_closed)(void *) = kv->on_closed;
    void *arg = kv->on_closed_arg;
    if (kv->open_handles > 0 || kv->conn_count > 0)
        return;
    kv->closed = true;
    if (!kv->blocking && !kv->running)
        kv_free(kv);
    if (on_closed)
        on_closed(arg);
}

void kv_conn_freed(struct kv *kv)
{
    kv->conn_count--;
    free_when_over(kv);
}

static void on_handle_closed(uv_handle_t *handle)
{
    struct kv *kv = handle->data;
    kv->open_handles--;
    free_when_over(kv);
}

void kv_end_lookups(struct kv *kv)
{
    kv->names.poll.data = kv;
    kv->open_handles += names_end(&kv->names, on_handle_closed);
}

static void finish_closing(struct kv *kv)
{
    if (uv_is_closing((uv_handle_t *)&kv->prepare))
        return; /* by the parent process, before it forked */
    kv_end_lookups(kv);
    uv_close((uv_handle_t *)&kv->prepare, on_handle_closed);
    uv_close((uv_handle_t *)&kv->idle, on_handle_closed);
    uv_close((uv_handle_t *)&kv->timer, on_handle_closed);
    uv_close((uv_handle_t *)&kv->check, on_handle_closed);
}

/* The first that wants to be told is. */
static void tell_when_closed(struct kv *kv, void (*done)(void *arg), void *arg)
{
    if (kv->on_closed)
        return;
    kv->on_closed = done;
    kv->on_closed_arg = arg;
}

void kv_finish(struct kv *kv, void (*done)(void *arg), void *arg)
{
    if (!kv || kv->closed)
        return;
    tell_when_closed(kv, done, arg);
    kv->finishing = true;
    if (kv->outstanding == 0 || kv_inherited(kv))
        kv_close(kv, NULL, NULL);
}

void kv_close(struct kv *kv, void (*done)(void *arg), void *arg)
{
    if (!kv || kv->closed)
        return;
    tell_when_closed(kv, done, arg);
    if (kv_inherited(kv)) {
        kv_fall_silent(kv);
        kv->closing = true;
        finish_closing(kv);
        return;
    }
    if (kv->closing)
        return;
    kv->closing = true;
    if (kv->close_locks)
        kv->close_locks(kv);
    (void)shut_down(kv);
    uv_ref((uv_handle_t *)&kv->prepare);
    uv_idle_start(&kv->idle, on_idle);
}

static int open_core(const struct kv_options *options, struct client **out)
{
    uint64_t seed;
    if (uv_random(NULL, NULL, &seed, sizeof seed, 0, NULL) != 0)
        return KV_E_IO;
    return client_create(options, seed, out, reason, sizeof reason);
}

int kv_open(struct uv_loop_s *loop, const struct kv_options *options, struct kv **out)
{
    const struct kv_options defaults = {0};
    options = options ? options : &defaults;
    if (!loop || !out)
        return kv_refuse(KV_E_INVALID, "kv_open needs a loop and an output pointer");
    const char *file = options->nodes ? NULL : getenv("KV_CLIENT_FILE");
    if (file && *file)
        return kv_open_client_file
                   ? kv_open_client_file(loop, options, file, out)
                   : kv_refuse(KV_E_INVALID, "$KV_CLIENT_FILE needs TLS; link the program with libkvkeys");
    int rc = KV_E_NO_MEMORY;
    struct kv *kv = calloc(1, sizeof *kv);
    if (!kv)
        return kv_refuse(rc, kv_error_text(rc));
    kv_conns_init(kv);
    kv->received = malloc(KV_RECEIVE_BYTES);
    if (kv->received)
        rc = open_core(options, &kv->core);
    if (rc) {
        free(kv->received);
        free(kv);
        return rc == KV_E_INVALID ? rc : kv_refuse(rc, kv_error_text(rc));
    }
    host_process_survive_sigpipe();
    arena_init(&kv->arena, WIRE_ARENA_MAX_BYTES);
    list_init(&kv->dirty);
    list_init(&kv->assemblies);
    list_init(&kv->locks);
    kv->loop = loop;
    names_init(&kv->names, loop);
    kv->log = options->log;
    kv->log_arg = options->log_arg;
    kv->timer_us = UINT64_MAX;
    kv->listened_us = kv_now_us();
    kv->forks = kv_forks();
    kv->open_handles = 4;
    uv_prepare_init(loop, &kv->prepare);
    uv_idle_init(loop, &kv->idle);
    uv_timer_init(loop, &kv->timer);
    uv_check_init(loop, &kv->check);
    kv->prepare.data = kv->idle.data = kv->timer.data = kv->check.data = kv;
    uv_check_start(&kv->check, on_check);
    uv_unref((uv_handle_t *)&kv->check);
    uv_prepare_start(&kv->prepare, on_prepare);
    uv_unref((uv_handle_t *)&kv->prepare);
    uv_unref((uv_handle_t *)&kv->timer);
    *out = kv;
    return KV_OK;
}

int kv_add_nodes(struct kv *kv, const char *nodes)
{
    if (!kv || !nodes)
        return kv_refuse(KV_E_INVALID, "kv_add_nodes needs a handle and the nodes' addresses");
    if (kv_inherited(kv))
        return kv_refuse_inherited();
    int rc = client_add_nodes(kv->core, kv_now_us(), nodes);
    kv_effects(kv);
    return rc ? kv_refuse(rc, rc == KV_E_INVALID ? "nodes must be a list of HOST:PORT" : kv_error_text(rc))
              : KV_OK;
}

/* ---- requests ---- */

int kv_submit(struct kv *kv, const struct client_order *order)
{
    if (!kv)
        return kv_refuse(KV_E_INVALID, "the handle is NULL");
    if (kv_inherited(kv))
        return kv_refuse_inherited();
    if (order->op == CLIENT_SCAN && kv_check_prefix(kv, "scan", order->key) != KV_OK)
        return KV_E_NOT_PERMITTED;
    struct client_order in_session = *order;
    in_session.session = kv->session;
    in_session.assembles = !order->request || !(order->request->flags & KV_PAGED);
    int rc = client_submit(kv->core, kv_awake_us(kv), &in_session);
    if (rc)
        return kv_refuse(rc, client_refusal(kv->core));
    kv->outstanding++;
    uv_ref((uv_handle_t *)&kv->prepare);
    kv_effects(kv);
    return KV_OK;
}

int kv_get(struct kv *kv, const void *key, size_t key_len, const struct kv_request *request,
           kv_result_fn done, void *arg)
{
    return kv_submit(kv, &(struct client_order){.op = CLIENT_GET,
                                                .key = bytes_of(key, key_len),
                                                .request = request,
                                                .callback.result = done,
                                                .arg = arg});
}

int kv_put(struct kv *kv, const void *key, size_t key_len, const void *value, size_t value_len,
           const struct kv_request *request, kv_result_fn done, void *arg)
{
    return kv_submit(kv, &(struct client_order){.op = CLIENT_PUT,
                                                .key = bytes_of(key, key_len),
                                                .value = bytes_of(value, value_len),
                                                .request = request,
                                                .callback.result = done,
                                                .arg = arg});
}

int kv_del(struct kv *kv, const void *key, size_t key_len, const struct kv_request *request,
           kv_result_fn done, void *arg)
{
    return kv_submit(kv, &(struct client_order){.op = CLIENT_DEL,
                                                .key = bytes_of(key, key_len),
                                                .request = request,
                                                .callback.result = done,
                                                .arg = arg});
}

int kv_update(struct kv *kv, const void *key, size_t key_len, const struct kv_update *update,
              const struct kv_request *request, kv_result_fn done, void *arg)
{
    struct bytes value = update ? bytes_of(update->value, update->value_len) : (struct bytes){NULL, 0};
    return kv_submit(kv, &(struct client_order){.op = CLIENT_UPDATE,
                                                .key = bytes_of(key, key_len),
                                                .value = value,
                                                .update = update,
                                                .request = request,
                                                .callback.result = done,
                                                .arg = arg});
}

int kv_scan(struct kv *kv, const void *prefix, size_t prefix_len, struct kv_cursor after, uint32_t limit,
            const struct kv_request *request, kv_scan_fn done, void *arg)
{
    return kv_submit(kv, &(struct client_order){.op = CLIENT_SCAN,
                                                .key = bytes_of(prefix, prefix_len),
                                                .after = after,
                                                .limit = limit,
                                                .request = request,
                                                .callback.scan = done,
                                                .arg = arg});
}

int kv_status(struct kv *kv, const struct kv_request *request, kv_status_fn done, void *arg)
{
    return kv_submit(kv, &(struct client_order){
                             .op = CLIENT_STATUS, .request = request, .callback.status = done, .arg = arg});
}

int kv_register_gateway(struct kv *kv, struct kv_registration registration, const struct kv_request *request,
                        kv_status_fn done, void *arg)
{
    if (registration.len < GATEWAY_ID_BYTES || registration.len > GATEWAY_REGISTRATION_MAX_BYTES)
        return kv_refuse(KV_E_INVALID, "a gateway's registration must have 20 to 512 bytes");
    return kv_submit(kv, &(struct client_order){.op = CLIENT_STATUS,
                                                .key = bytes_of(registration.data, registration.len),
                                                .request = request,
                                                .callback.status = done,
                                                .arg = arg});
}

int kv_ring(struct kv *kv, const struct kv_request *request, kv_ring_fn done, void *arg)
{
    return kv_submit(
        kv, &(struct client_order){.op = CLIENT_RING, .request = request, .callback.ring = done, .arg = arg});
}

int kv_where(struct kv *kv, const void *key, size_t key_len, const struct kv_request *request,
             kv_where_fn done, void *arg)
{
    return kv_submit(kv, &(struct client_order){.op = CLIENT_WHERE,
                                                .key = bytes_of(key, key_len),
                                                .request = request,
                                                .callback.where = done,
                                                .arg = arg});
}

int kv_stats(struct kv *kv, const struct kv_request *request, kv_stats_fn done, void *arg)
{
    return kv_submit(kv, &(struct client_order){
                             .op = CLIENT_STATS, .request = request, .callback.stats = done, .arg = arg});
}

int kv_activity(struct kv *kv, const struct kv_request *request, kv_activity_fn done, void *arg)
{
    return kv_submit(kv,
                     &(struct client_order){
                         .op = CLIENT_ACTIVITY, .request = request, .callback.activity = done, .arg = arg});
}

int kv_fault(struct kv *kv, const struct kv_fault *fault, const struct kv_request *request, kv_fault_fn done,
             void *arg)
{
    return kv_submit(
        kv, &(struct client_order){
                .op = CLIENT_FAULT, .fault = *fault, .request = request, .callback.fault = done, .arg = arg});
}

int kv_change(struct kv *kv, const struct kv_change *change, const struct kv_request *request,
              kv_change_fn done, void *arg)
{
    return kv_submit(
        kv,
        &(struct client_order){
            .op = CLIENT_CHANGE, .change = change, .request = request, .callback.change = done, .arg = arg});
}

int kv_repair(struct kv *kv, const struct kv_request *request, kv_repair_fn done, void *arg)
{
    return kv_submit(kv, &(struct client_order){
                             .op = CLIENT_REPAIR, .request = request, .callback.repair = done, .arg = arg});
}

uint64_t kv_origin(const struct kv *kv)
{
    return kv ? client_origin(kv->core) : 0;
}

uint32_t kv_pending(const struct kv *kv)
{
    return kv && !kv_inherited(kv) ? kv->outstanding : 0;
}
