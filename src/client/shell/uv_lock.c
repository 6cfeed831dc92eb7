/* Drives the contenders of kv_lock.h (client/lock/contender.h) with a handle's requests, its watches, and one timer for each lock. */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "client/lock/contender.h"
#include "client/shell/uv_handle.h"

#define WAKE_MAX_MS \
    200U /* libuv's timers stop while the machine sleeps, but a holder must learn soon that its lease has ended. */

struct kv_lock {
    struct list link; /* In `kv->locks`, until the final event. */
    struct contender core;
    struct kv *kv;
    struct kv_follower *watch;
    uv_timer_t timer;
    uint32_t forks; /* A child process calls nothing back, and may have freed the handle. */
    uint32_t users; /* The timer, and the requests in flight. */
    kv_lock_fn told;
    void *arg;
    size_t name_len;
    char name[]; /* It has room for the suffix of a queue's key. */
};

static uint64_t boot_us(void)
{
    struct timespec t = {0};
    (void)clock_gettime(CLOCK_BOOTTIME, &t);
    return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

/* A pause between the two readings makes a version look younger, which is the safe side. */
static struct contender_time time_of(const struct kv_lock *lock)
{
    uint64_t cluster_ms = kv_time_ms(lock->kv);
    return (struct contender_time){boot_us(), cluster_ms};
}

static void unref(struct kv_lock *lock)
{
    if (--lock->users == 0)
        free(lock);
}

static void on_closed(uv_handle_t *timer)
{
    struct kv_lock *lock = timer->data;
    if (lock->forks == kv_forks()) /* The handle must not close while a lock's timer is in the loop. */
        lock->kv->outstanding--;
    unref(lock);
}

static void end(struct kv_lock *lock)
{
    list_remove(&lock->link);
    uv_close((uv_handle_t *)&lock->timer, on_closed);
}

static void run(struct kv_lock *lock);

static void on_answer(const struct kv_result *result, void *arg)
{
    struct kv_lock *lock = arg;
    const struct kv *kv = lock->kv;
    struct kv_result answer = *result;
    /* A contender would wait for ever for nodes that never accept its certificate again. */
    if (answer.status == KV_E_NO_NODE && kv->keys && kv->streams.tls->keys_rejected(kv->keys))
        answer.status = KV_E_NOT_PERMITTED;
    contender_answered(&lock->core, time_of(lock), &answer);
    run(lock);
    unref(lock);
}

static void on_queue_answer(const struct kv_result *result, void *arg)
{
    struct kv_lock *lock = arg;
    queue_answered(&lock->core.queue, result);
    run(lock);
    unref(lock);
}

static void on_event(const struct kv_event *event, void *arg)
{
    struct kv_lock *lock = arg;
    contender_observed(&lock->core, time_of(lock), event);
    run(lock);
}

static void on_timer(uv_timer_t *timer)
{
    struct kv_lock *lock = timer->data;
    if (kv_inherited(lock->kv))
        return;
    lock->kv->telling = true;
    run(lock);
    lock->kv->telling = false;
}

/* Returns the length of the key that `name` then holds. */
static size_t append_suffix(struct kv_lock *lock, const char *suffix)
{
    memcpy(lock->name + lock->name_len, suffix, strlen(suffix));
    return lock->name_len + strlen(suffix);
}

/* A lock's requests are linearizable, so they need no session, even if the program has chosen one for its own. */
static void perform(struct kv_lock *lock, enum contender_action action)
{
    struct kv *kv = lock->kv;
    struct contender *c = &lock->core;
    struct kv_session *session = kv->session;
    kv->session = NULL;
    if (action == CONTENDER_WATCH) {
        lock->watch = NULL;
        (void)kv_follow(kv, lock->name, append_suffix(lock, c->watch.suffix), KV_ONE_KEY, on_event, lock,
                        &lock->watch);
    } else if (action == CONTENDER_UNWATCH) {
        kv_unfollow(kv, kv->closing ? NULL : lock->watch);
    } else {
        int rc = action == CONTENDER_SEND
                     ? kv_update(kv, lock->name, lock->name_len, &c->update, NULL, on_answer, lock)
                     : kv_update(kv, lock->name, append_suffix(lock, c->queue.suffix), &c->queue.update, NULL,
                                 on_queue_answer, lock);
        struct kv_result refusal = {.status = rc, .message = kv_reason()};
        if (rc == KV_OK)
            lock->users++;
        else if (action == CONTENDER_SEND)
            contender_answered(c, time_of(lock), &refusal);
        else
            queue_answered(&c->queue, &refusal);
    }
    kv->session = session;
}

static void run(struct kv_lock *lock)
{
    while (list_linked(&lock->link)) {
        if (lock->kv->closing)
            contender_close(&lock->core);
        struct contender_time now = time_of(lock);
        enum contender_action action = contender_next(&lock->core, now);
        if (action == CONTENDER_SLEEP) {
            uint64_t ms = (lock->core.wake_us - now.us) / 1000 + 1;
            uv_update_time(lock->kv->loop);
            uv_timer_start(&lock->timer, on_timer,
                           lock->core.state == CONTENDER_HOLDING && ms > WAKE_MAX_MS ? WAKE_MAX_MS : ms, 0);
            return;
        }
        if (action != CONTENDER_TELL) {
            perform(lock, action);
            continue;
        }
        if (lock->core.event.kind >= KV_LOCK_RELEASED)
            end(lock);
        lock->told(lock, &lock->core.event, lock->arg);
    }
}

/* The handle is closing, or was inherited. */
static void close_locks(struct kv *kv)
{
    list_each_safe (it, &kv->locks) {
        struct kv_lock *lock = container_of(it, struct kv_lock, link);
        if (!kv_inherited(kv)) {
            uv_timer_start(&lock->timer, on_timer, 0, 0);
            continue;
        }
        /* The lock is the parent's, and its requests will never be answered here. */
        lock->users = 1;
        end(lock);
    }
}

int kv_lock(struct kv *kv, const void *name, size_t name_len, const struct kv_lock_options *options,
            kv_lock_fn told, void *arg, struct kv_lock **out)
{
    struct kv_lock_options o = options ? *options : (struct kv_lock_options){0};
    char host[UV_MAXHOSTNAMESIZE] = "", holder[KV_LOCK_HOLDER_MAX_BYTES];
    size_t host_len = sizeof host;
    uint64_t id;
    if (!kv || !told || !name || name_len == 0)
        return kv_refuse(KV_E_INVALID, "a lock needs a handle, a callback and a name of at least one byte");
    if (name_len > KV_KEY_MAX_BYTES)
        return kv_refuse(KV_E_TOO_LARGE, "the name of a lock is a key, and has at most 4096 bytes");
    if (kv_inherited(kv))
        return kv_refuse_inherited();
    if (kv->closing)
        return kv_refuse(KV_E_CLOSED, "the handle is closed");
    (void)uv_os_gethostname(host, &host_len);
    (void)snprintf(holder, sizeof holder, "%.128s pid %ld", host, (long)uv_os_getpid());
    o.holder = o.holder ? o.holder : holder;
    if (contender_check_options(&o))
        return kv_refuse(KV_E_INVALID, contender_check_options(&o));
    struct kv_lock *lock = uv_random(NULL, NULL, &id, sizeof id, 0, NULL) == 0
                               ? malloc(sizeof *lock + name_len + QUEUE_SUFFIX_BYTES)
                               : NULL;
    if (!lock)
        return kv_refuse(KV_E_NO_MEMORY, kv_error_text(KV_E_NO_MEMORY));
    *lock = (struct kv_lock){.kv = kv,
                             .timer.data = lock,
                             .forks = kv->forks,
                             .users = 1,
                             .told = told,
                             .arg = arg,
                             .name_len = name_len};
    memcpy(lock->name, name, name_len);
    contender_init(&lock->core, boot_us(), &o, id);
    list_push_back(&kv->locks, &lock->link);
    kv->close_locks = close_locks;
    kv->outstanding++;
    uv_ref((uv_handle_t *)&kv->prepare);
    uv_timer_init(kv->loop, &lock->timer);
    uv_timer_start(&lock->timer, on_timer, 0, 0);
    if (out)
        *out = lock;
    return KV_OK;
}

int kv_lock_expire(struct kv_lock *lock, uint64_t after_ms)
{
    if (!lock || (after_ms && after_ms < KV_LOCK_TTL_MIN_MS) || after_ms > KV_LOCK_TIME_MAX_MS)
        return kv_refuse(KV_E_INVALID, "a released lock expires after one second to 366 days");
    lock->core.expire_ms = after_ms;
    return KV_OK;
}

void kv_unlock(struct kv_lock *lock)
{
    if (!lock || !list_linked(&lock->link) || kv_inherited(lock->kv))
        return;
    contender_release(&lock->core, boot_us());
    uv_timer_start(&lock->timer, on_timer, 0, 0);
}

uint64_t kv_lock_left_ms(const struct kv_lock *lock)
{
    return lock ? contender_left_ms(&lock->core, boot_us()) : 0;
}
