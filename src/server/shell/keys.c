/* The node's keys while it runs: new ones on SIGHUP, and a word every day before they end. */
#include <time.h>

#include "kv_error.h"
#include "server/shell/shell.h"

#define SAY_EVERY_US (UINT64_C(86400) * 1000000)

void keys_drop_revoked_peers(struct shell *s)
{
    tcp_close_revoked(s);
    sealers_forget_revoked(&s->seals, s->options.keys);
}

static uint32_t certificate_problem(const struct tls_keys *keys, int64_t now_s)
{
    char text[TLS_ERROR_MAX];
    if (!keys || !tls_keys_end_soon(keys, now_s, text))
        return 0;
    return tls_keys_end_s(keys) > now_s ? PROBLEM_CERTIFICATE_EXPIRING : PROBLEM_CERTIFICATE_EXPIRED;
}

static void report_certificate(struct shell *s)
{
    struct event e = {.type = EV_CERTIFICATE,
                      .certificate = certificate_problem(s->options.keys, time(NULL))};
    if (e.certificate == s->certificate)
        return;
    s->certificate = e.certificate;
    s->keys_said_us = 0;
    shell_step(s, &e);
}

void keys_look(struct shell *s, uint64_t now_us)
{
    char text[TLS_ERROR_MAX];
    if (s->options.keys && tls_revocations_poll(s->options.keys, &s->options.log))
        keys_drop_revoked_peers(s);
    report_certificate(s);
    if (!s->options.keys || (s->keys_said_us && now_us - s->keys_said_us < SAY_EVERY_US))
        return;
    s->keys_said_us = now_us;
    if (tls_keys_end_soon(s->options.keys, time(NULL), text))
        shell_log(s, LOG_WARN, "event=keys_end text=\"%s\"", text);
}

static void on_new_keys(uv_signal_t *signal, int number)
{
    struct shell *s = container_of(signal, struct shell, sighup);
    char error[TLS_ERROR_MAX];
    (void)number;
    if (!s->options.keys)
        shell_log(s, LOG_INFO,
                  "event=hangup text=\"SIGHUP ignored: there are no TLS certificates to reload\"");
    else if (tls_keys_reload(s->options.keys, error) == KV_OK)
        shell_log(s, LOG_INFO, "event=keys_read text=\"%s\"", tls_keys_news(tls_keys_dir(s->options.keys)));
    else
        shell_log(s, LOG_ERROR, "event=keys_kept text=\"the previous certificates stay in use: %s\"", error);
    if (s->options.keys) {
        (void)tls_revocations_reload(s->options.keys, &s->options.log);
        keeper_credentials_reloaded(s);
        keys_drop_revoked_peers(s);
    }
    s->keys_said_us = 0;
}

void keys_watch(struct shell *s)
{
    if (s->options.keys)
        tls_revocations_report(s->options.keys, &s->options.log);
    uv_signal_init(s->loop, &s->sighup);
    uv_signal_start(&s->sighup, on_new_keys, SIGHUP);
}
