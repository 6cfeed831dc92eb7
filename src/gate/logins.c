#include "gate/logins.h"

#include <stdlib.h>

#include "base/backoff.h"
#include "base/hash.h"
#include "base/list.h"

#define FAILURES_MAX   256u
#define TRUSTED_MAX    4096u
#define WAIT_FIRST_MS  250u
#define WAIT_MAX_MS    32000u
#define REPEAT_KEPT_MS 60000u

static const char WRONG[] = "invalid username-password pair";
static const char THROTTLED[] = "a recent login of this user from this address failed; retry later";

/* A source is a user name together with the host that claims it. */
struct failure {
    uint64_t source;
    uint64_t at_ms, until_ms;
    uint32_t wait_ms;
    uint8_t tag[PASSWORD_HASH_BYTES]; /* of the last wrong password */
};

struct failures {
    struct failure all[FAILURES_MAX];
    uint32_t next;
};

struct check {
    struct list link;
    uint64_t host, source;
    uint8_t tag[PASSWORD_HASH_BYTES];
    login_fn done;
    void *arg;
    size_t name_len, password_len;
    uint8_t name[IDENTITY_NAME_MAX + 1];
    uint8_t password[];
};

struct worker {
    uv_work_t work;
    struct logins *logins;
    enum { WORKER_IDLE, WORKER_VERIFYING, WORKER_DECOY } state;
    struct check *check; /* while verifying */
    struct user user;    /* a copy, because the file may be reloaded meanwhile */
    bool right;
    struct list unknown; /* checks of unknown names, which fail when this hash is done */
};

struct logins {
    uv_loop_t *loop;
    struct users *users;
    uint64_t seed;
    struct list queued, unknown; /* checks of existing users, and of other names */
    struct worker workers[LOGINS_WORKERS];
    /* Unknown names have their own table, so that they cannot push out the failures of real users. */
    struct failures of_users, of_unknown;
    uint64_t trusted[TRUSTED_MAX]; /* sources that have logged in, each mixed with its user's credential */
};

static struct bytes name_of(const struct check *c)
{
    return bytes_of(c->name, c->name_len);
}

static void finish(struct check *c, const struct user *user, const char *why)
{
    list_remove(&c->link);
    password_forget(c->password, c->password_len);
    c->done(&(struct login_result){.user = user, .name = name_of(c), .why = why}, c->arg);
    free(c);
}

/* ---- what earlier checks have shown ---- */

static struct failure *failure_of(struct failures *table, uint64_t source)
{
    for (uint32_t i = 0; i < FAILURES_MAX; i++)
        if (table->all[i].source == source)
            return &table->all[i];
    return NULL;
}

/* A client that repeats an outdated password is not guessing, so it does not lock out its host's other clients. */
static void fail(struct logins *l, struct failures *table, struct check *c)
{
    struct failure *f = failure_of(table, c->source);
    if (!f) {
        f = &table->all[table->next++ % FAILURES_MAX];
        *f = (struct failure){.source = c->source, .wait_ms = WAIT_FIRST_MS};
    }
    f->at_ms = uv_now(l->loop);
    if (!password_same(f->tag, c->tag)) {
        memcpy(f->tag, c->tag, sizeof f->tag);
        f->until_ms = f->at_ms + f->wait_ms;
        f->wait_ms = backoff_next(WAIT_FIRST_MS, f->wait_ms, WAIT_MAX_MS);
    }
    finish(c, NULL, WRONG);
}

static void succeed(struct logins *l, const struct user *user, struct check *c)
{
    l->trusted[c->source % TRUSTED_MAX] = c->source ^ user->credential;
    finish(c, user, "");
}

static bool is_verified(const struct user *user, const struct check *c)
{
    return user && user->verified && password_same(user->tag, c->tag);
}

static bool has_pending_check(const struct logins *l, uint64_t source)
{
    for (uint32_t i = 0; i < LOGINS_WORKERS; i++)
        if (l->workers[i].check && l->workers[i].check->source == source)
            return true;
    list_each (it, &l->queued)
        if (container_of(it, struct check, link)->source == source)
            return true;
    return false;
}

/* Finishes a check that needs no scrypt. Comparing with a verified password is fast, so a source must not get that
 * comparison for one guess after another: it gets it only if it has logged in before, or has no guess outstanding. */
static bool finish_without_hash(struct logins *l, struct check *c, bool arriving)
{
    const struct user *user = users_find(l->users, name_of(c));
    const struct failure *f = failure_of(user ? &l->of_users : &l->of_unknown, c->source);
    uint64_t now_ms = uv_now(l->loop);
    bool throttled = f && f->until_ms > now_ms;
    if (is_verified(user, c) && (l->trusted[c->source % TRUSTED_MAX] == (c->source ^ user->credential) ||
                                 (arriving && !throttled && !has_pending_check(l, c->source))))
        succeed(l, user, c);
    else if (f && now_ms - f->at_ms < REPEAT_KEPT_MS && password_same(f->tag, c->tag))
        finish(c, NULL, WRONG);
    else if (throttled)
        finish(c, NULL, THROTTLED);
    else
        return false;
    return true;
}

/* ---- workers ---- */

static void dispatch(struct logins *l);

static void hash_password(uv_work_t *work)
{
    struct worker *w = work->data;
    struct bytes password =
        w->check ? bytes_of(w->check->password, w->check->password_len) : bytes_str("decoy");
    w->right = password_is(password, w->user.salt, w->user.hash);
}

static void conclude(struct logins *l, const struct worker *w, struct check *c)
{
    struct user *user = users_find(l->users, name_of(c));
    if (!user || user->credential != w->user.credential) {
        list_push_front(user ? &l->queued : &l->unknown, &c->link); /* the entry changed during the hash */
    } else if (w->right) {
        struct failure *f = failure_of(&l->of_users, c->source);
        if (f)
            f->wait_ms = WAIT_FIRST_MS;
        user->verified = true;
        memcpy(user->tag, c->tag, sizeof user->tag);
        succeed(l, user, c);
    } else {
        fail(l, &l->of_users, c);
    }
}

/* The result of a hash decides all queued checks of the same source that have the same password or must now wait. */
static void review_queue(struct logins *l, uint64_t source)
{
    struct list same;
    list_init(&same);
    list_each_safe (it, &l->queued) {
        if (container_of(it, struct check, link)->source == source) {
            list_remove(it);
            list_push_back(&same, it);
        }
    }
    list_each_safe (it, &same) {
        list_remove(it);
        if (!finish_without_hash(l, container_of(it, struct check, link), false))
            list_push_back(&l->queued, it);
    }
}

/* The oldest check of a host that occupies no worker. */
static struct check *next_check(const struct logins *l)
{
    list_each (it, &l->queued) {
        struct check *c = container_of(it, struct check, link);
        bool busy = false;
        for (uint32_t i = 0; i < LOGINS_WORKERS; i++)
            busy |= l->workers[i].check && l->workers[i].check->host == c->host;
        if (!busy)
            return c;
    }
    return NULL;
}

/* After a restart, many hosts arrive with the same password. One hash is enough for all of them. */
static void admit_verified(struct logins *l)
{
    for (struct check *c; (c = next_check(l)) != NULL;) {
        const struct user *user = users_find(l->users, name_of(c));
        if (!is_verified(user, c))
            return;
        succeed(l, user, c);
    }
}

static void on_hashed(uv_work_t *work, int status)
{
    struct worker *w = work->data;
    struct logins *l = w->logins;
    struct check *c = w->check;
    (void)status;
    w->check = NULL;
    if (c) {
        uint64_t source = c->source;
        conclude(l, w, c);
        review_queue(l, source);
    }
    list_each_safe (it, &w->unknown) {
        list_remove(it);
        c = container_of(it, struct check, link);
        if (users_find(l->users, name_of(c)))
            list_push_back(&l->queued, it); /* the user was added meanwhile */
        else if (!finish_without_hash(l, c, false))
            fail(l, &l->of_unknown, c);
    }
    admit_verified(l);
    w->state = WORKER_IDLE;
    dispatch(l);
}

static bool all_idle(const struct logins *l)
{
    for (uint32_t i = 0; i < LOGINS_WORKERS; i++)
        if (l->workers[i].state != WORKER_IDLE)
            return false;
    return true;
}

/* An unknown name must take about as long as a wrong password, or the delay would reveal which users exist. All such
 * checks share one hash, so that a flood of invented names costs real users nothing. */
static void dispatch(struct logins *l)
{
    for (struct worker *w = l->workers; w < l->workers + LOGINS_WORKERS; w++) {
        if (w->state != WORKER_IDLE)
            continue;
        struct check *c = next_check(l);
        if (!c && (list_empty(&l->unknown) || !all_idle(l)))
            return;
        const struct user *user = c ? users_find(l->users, name_of(c)) : NULL;
        if (c)
            list_remove(&c->link);
        w->state = c ? WORKER_VERIFYING : WORKER_DECOY;
        w->check = c;
        w->user = user ? *user : (struct user){0};
        list_splice(&w->unknown, &l->unknown);
        (void)uv_queue_work(l->loop, &w->work, hash_password, on_hashed); /* fails only without a function */
    }
}

void logins_check(struct logins *l, const char *host, struct bytes name, struct bytes password, login_fn done,
                  void *arg)
{
    /* The users file cannot hold a longer name, and `gureum certs user` accepts no longer password. */
    name.len = name.len <= IDENTITY_NAME_MAX ? name.len : IDENTITY_NAME_MAX + 1;
    struct check *c = password.len < USERS_LINE_MAX ? malloc(sizeof *c + password.len) : NULL;
    if (!c) {
        done(&(struct login_result){.name = name,
                                    .why = password.len < USERS_LINE_MAX ? "out of memory" : WRONG},
             arg);
        return;
    }
    *c = (struct check){.host = hash64_seeded(bytes_str(host), l->seed),
                        .done = done,
                        .arg = arg,
                        .name_len = name.len,
                        .password_len = password.len};
    c->source = hash64_seeded(name, c->host);
    if (name.len)
        memcpy(c->name, name.data, name.len);
    if (password.len)
        memcpy(c->password, password.data, password.len);
    password_tag(name, password, c->tag);
    if (finish_without_hash(l, c, true))
        return;
    list_push_back(users_find(l->users, name) ? &l->queued : &l->unknown, &c->link);
    dispatch(l);
}

struct logins *logins_create(uv_loop_t *loop, struct users *users)
{
    struct logins *l = calloc(1, sizeof *l);
    if (!l)
        return NULL;
    l->loop = loop;
    l->users = users;
    (void)uv_random(NULL, NULL, &l->seed, sizeof l->seed, 0, NULL);
    list_init(&l->queued);
    list_init(&l->unknown);
    for (struct worker *w = l->workers; w < l->workers + LOGINS_WORKERS; w++) {
        w->logins = l;
        w->work.data = w;
        list_init(&w->unknown);
    }
    return l;
}

void logins_forget_failures(struct logins *l)
{
    l->of_users = l->of_unknown = (struct failures){0};
}

void logins_destroy(struct logins *l)
{
    free(l);
}
