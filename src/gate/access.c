#include "gate/access.h"

#include <signal.h>

#include "app/keys.h"
#include "gate/gate.h"
#include "kv_keys.h"

#define POLL_MS 1000u
#define DAY_MS  86400000u

static void log_failed_reload(struct gate *g, const char *error)
{
    log_line(&g->log, LOG_ERROR,
             "event=keys_kept text=\"reload failed, so the previous credentials stay in use: %s\"", error);
}

static void log_users_warning(struct gate *g, const char *warning)
{
    if (*warning)
        log_line(&g->log, LOG_WARN, "event=user_repeated file=\"%s\" text=\"%s\"", g->o->users, warning);
}

static bool reload_users(struct gate *g)
{
    char error[USERS_ERROR_MAX];
    if (users_reload(g->users, error) != KV_OK) {
        log_failed_reload(g, error);
        return false;
    }
    log_line(&g->log, LOG_INFO, "event=users_read file=\"%s\"", g->o->users);
    log_users_warning(g, error);
    logins_forget_failures(g->access.logins);
    g->hooks->close_invalid_sessions(g);
    return true;
}

/* With $KV_TLS_DIR instead of --tls-dir, only the connections to the nodes have certificates. */
static bool reload_certificates(struct gate *g)
{
    char error[TLS_ERROR_MAX];
    const char *why = NULL;
    if (g->keys)
        why = tls_keys_reload(g->keys, error) == KV_OK ? g->hooks->reload_certificate(g) : error;
    if (!why && g->kv && kv_use_keys(g->kv, keys_dir()) != KV_OK)
        why = kv_reason();
    if (why)
        log_failed_reload(g, why);
    return !why;
}

static void log_expiry(struct gate *g)
{
    char text[TLS_ERROR_MAX];
    g->access.expiry_logged_ms = uv_now(g->loop);
    if (g->keys && tls_keys_end_soon(g->keys, (int64_t)(gate_wall_ms() / 1000), text))
        log_line(&g->log, LOG_WARN, "event=keys_end text=\"%s\"", text);
}

/* Each file is read even if another is damaged: a broken certificate must not keep a removed user logged in. */
static void on_hangup(uv_signal_t *signal, int number)
{
    struct gate *g = signal->data;
    (void)number;
    if (!keys_dir() && !g->users) {
        log_line(&g->log, LOG_INFO, "event=sighup text=\"there are no certificates or users to reload\"");
        return;
    }
    bool ok = !keys_dir() || reload_certificates(g);
    if (g->keys) {
        (void)tls_revocations_reload(g->keys, &g->log);
        list_poll_credentials_reloaded(g);
        g->hooks->close_invalid_sessions(g);
    }
    if (g->users)
        ok &= reload_users(g);
    if (ok)
        log_line(&g->log, LOG_INFO, "event=keys_read text=\"%s\"",
                 tls_keys_news(keys_dir() ? keys_dir() : g->o->users));
    log_expiry(g);
}

static void on_poll(uv_timer_t *timer)
{
    struct gate *g = timer->data;
    audit_flush(&g->access.audit);
    if (g->users && users_file_changed(g->users))
        (void)reload_users(g);
    if (g->users && users_expire(g->users))
        g->hooks->close_invalid_sessions(g);
    if (g->keys && tls_revocations_poll(g->keys, &g->log))
        g->hooks->close_invalid_sessions(g);
    if (kv_certificate_rejected(g->kv))
        g->hooks->end_subscriptions(g);
    if (uv_now(g->loop) - g->access.expiry_logged_ms >= DAY_MS)
        log_expiry(g);
}

void access_login(struct gate *g, const char *host, struct bytes name, struct bytes password, login_fn done,
                  void *arg)
{
    if (users_file_changed(g->users)) /* a new user or password works without delay */
        (void)reload_users(g);
    if (g->access.poll.state == LIST_POLL_UNHEARD && users_are_none(g->users))
        done(&(struct login_result){.name = name,
                                    .why = "this gateway has reached no node yet, and so knows no user",
                                    .is_unavailable = true},
             arg);
    else
        logins_check(g->access.logins, host, name, password, done, arg);
}

int access_start(struct gate *g)
{
    struct gate_access *a = &g->access;
    char error[TLS_ERROR_MAX] = "out of memory";
    a->audit.log = &g->log;
    a->expiry_logged_ms = uv_now(g->loop); /* libkv logs the first warning */
    int rc = g->o->keys ? tls_keys_load(g->o->keys, &g->keys, error) : KV_OK;
    if (rc == KV_OK && g->o->users)
        rc = users_load(g->o->users, &g->users, error);
    if (rc == KV_OK && g->users && !(a->logins = logins_create(g->loop, g->users))) {
        (void)snprintf(error, sizeof error, "out of memory");
        rc = KV_E_NO_MEMORY;
    }
    if (rc != KV_OK) {
        log_line(&g->log, LOG_ERROR, "event=start_failed reason=\"%s\"", error);
        return rc;
    }
    if (g->users)
        log_users_warning(g, error);
    if (g->keys) {
        keys_set(g->o->keys);
        tls_revocations_report(g->keys, &g->log);
    }
    uv_signal_init(g->loop, &a->hangup);
    uv_timer_init(g->loop, &a->timer);
    a->hangup.data = a->timer.data = g;
    uv_signal_start(&a->hangup, on_hangup, SIGHUP);
    uv_timer_start(&a->timer, on_poll, POLL_MS, POLL_MS);
    uv_unref((uv_handle_t *)&a->hangup);
    uv_unref((uv_handle_t *)&a->timer);
    return KV_OK;
}

void access_destroy(struct gate *g)
{
    audit_flush(&g->access.audit);
    logins_destroy(g->access.logins);
    users_free(g->users);
    held_list_deinit(&g->access.poll.held);
    tls_keys_free(g->keys);
}
