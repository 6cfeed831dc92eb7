/* follow: prints a line for each change, or with --exec runs a command, until a signal arrives or the output is closed. */
#include <poll.h>
#include <unistd.h>

#include "cmd/kvcli/data/follow_check.h"
#include "cmd/kvcli/data/follow_exec.h"
#include "cmd/kvcli/data/follow_listing.h"
#include "cmd/kvcli/data/follow_verifier.h"
#include "cmd/kvcli/key.h"
#include "cmd/kvcli/kvcli.h"
#include "app/keys.h"
#include "app/output.h"
#include "app/stop.h"
#include "kv_follow.h"
#include "kv_keys.h"

#define LOOK_MS 500u /* whether there is a reader: a pipe says it only when something is written */
#define EXEC_MS 50u  /* With --exec: how often the listing is examined. */

struct following {
    struct cli *cli;
    struct kv *kv;
    struct kv_follower *follower;
    struct listing listing;
    struct checker checker;
    struct verifier verifier;
    struct exec exec;
    int status;
    struct stop stop;
    uv_timer_t look;
    struct buf text;
    bool over, cut_off;
};

static void end(struct following *f)
{
    if (f->over)
        return;
    f->over = true;
    stop_unwatch(&f->stop);
    uv_close((uv_handle_t *)&f->look, NULL);
    exec_close(&f->exec);
    kv_close(f->kv, NULL, NULL);
}

static void fail(struct following *f, int status)
{
    f->status = status;
    end(f);
}

static void on_stop(int times, void *arg)
{
    (void)times;
    end(arg);
}

/* Revocation and expiry are permanent, so the watch can go on only if the directory holds a new certificate by now. */
static bool is_rejected(struct following *f)
{
    return kv_certificate_rejected(f->kv) &&
           (kv_use_keys(f->kv, keys_dir()) != KV_OK || kv_certificate_rejected(f->kv));
}

static void on_look(uv_timer_t *timer)
{
    struct pollfd out = {.fd = STDOUT_FILENO};
    if (is_rejected(timer->data))
        fail(timer->data, KV_E_NOT_PERMITTED);
    else if (poll(&out, 1, 0) == 1 && (out.revents & (POLLERR | POLLHUP)))
        end(timer->data);
}

static void run_command(struct following *f)
{
    const struct verifier *v = &f->verifier;
    int rc = listing_render(&f->listing, f->cli->json, &f->text);
    if (rc != KV_OK) {
        fail(f, rc);
        return;
    }
    if (!exec_wants(&f->exec, buf_bytes(&f->text), v->status))
        return;
    if (v->status != KV_OK && f->exec.input_status == KV_OK)
        (void)fprintf(stderr, "kvcli: warning: the command's input may hold part of a transaction: %s\n",
                      v->why);
    else if (v->status == KV_OK && f->exec.input_status != KV_OK)
        (void)fputs("kvcli: the command's input is consistent again\n", stderr);
    exec_start(&f->exec, buf_bytes(&f->text), v->status);
}

static void on_exec_time(uv_timer_t *timer);

/* The watch equals the result only until the next change, so the comparison does not wait for the timer. */
static void on_listed(const struct kv_listing *result, void *arg)
{
    struct following *f = arg;
    if (f->over)
        return;
    verifier_listed(&f->verifier, result, uv_now(f->exec.loop));
    uv_timer_start(&f->look, on_exec_time, 0, EXEC_MS);
}

static void list_consistently(struct following *f)
{
    const struct kv_request request = {.timeout_ms = verifier_timeout_ms(&f->listing)};
    int rc = kv_list_consistent(f->kv, f->cli->key.data, f->cli->key.len, KV_LISTING_WATCHER, &request,
                                on_listed, f);
    if (rc != KV_OK)
        on_listed(&(struct kv_listing){.status = rc, .message = kv_reason()}, f);
}

/* The first run waits for KV_EVENT_READY too: the lag is unknown until the initial listing is complete. */
static void on_exec_time(uv_timer_t *timer)
{
    struct following *f = timer->data;
    if (is_rejected(f)) {
        fail(f, KV_E_NOT_PERMITTED);
        return;
    }
    uint64_t lag_ms = kv_follow_lag_ms(f->kv, f->follower);
    if (lag_ms == KV_LAG_UNKNOWN)
        return;
    listing_confirm(&f->listing, uv_now(timer->loop), lag_ms);
    checker_run(&f->checker);
    if (!exec_is_due(&f->exec))
        return;
    enum verifier_action action = verifier_step(&f->verifier, &f->listing, uv_now(timer->loop));
    if (action == VERIFIER_LIST)
        list_consistently(f);
    else if (action == VERIFIER_RUN || (action == VERIFIER_UNCHANGED && f->exec.state == EXEC_OWED))
        run_command(f);
}

static void print_line(struct following *f, const struct kv_event *e)
{
    buf_clear(&f->text);
    if (key_print(bytes_of(e->key, e->key_len), false, &f->text) == KV_OK)
        printf("%s %.*s\n", event_word(e->kind), (int)f->text.len, (const char *)f->text.data);
}

/* Whether all has been told is no change: a script's loop over the lines need not know about it. */
static void say_state(struct following *f, const struct kv_event *e)
{
    if (e->kind == KV_EVENT_CUT_OFF)
        fprintf(stderr, "kvcli: warning: the watch may be out of date: %s\n", e->message);
    else if (f->cut_off)
        fputs("kvcli: the watch is up to date again\n", stderr);
    f->cut_off = e->kind == KV_EVENT_CUT_OFF;
}

static void on_event(const struct kv_event *e, void *arg)
{
    struct following *f = arg;
    if (f->cli->json)
        json_print(json_event(e));
    else if (e->kind == KV_EVENT_READY || e->kind == KV_EVENT_CUT_OFF)
        say_state(f, e);
    else
        print_line(f, e);
    if (!output_flush())
        end(f);
}

static void on_exec_event(const struct kv_event *e, void *arg)
{
    struct following *f = arg;
    if (e->kind == KV_EVENT_READY || e->kind == KV_EVENT_CUT_OFF)
        say_state(f, e);
    else if (listing_apply(&f->listing, e, uv_now(f->exec.loop)) != KV_OK)
        fail(f, KV_E_NO_MEMORY);
}

static int run(struct following *f, uv_loop_t *loop)
{
    struct kv_options options = cli_options(f->cli);
    bool runs = f->cli->given & OPT_EXEC;
    if (keys_open(loop, &options, &f->kv) != KV_OK)
        return cli_usage_nodes(f->cli);
    f->checker = (struct checker){.loop = loop, .kv = f->kv, .listing = &f->listing};
    uint32_t flags = f->cli->given & OPT_FROM_NOW ? KV_FROM_NOW : 0;
    int rc = kv_follow(f->kv, f->cli->key.data, f->cli->key.len, flags, runs ? on_exec_event : on_event, f,
                       &f->follower);
    char why[320];
    (void)snprintf(why, sizeof why, "%s", rc == KV_OK ? "" : kv_reason());
    if (rc == KV_OK && stop_watch(&f->stop, loop, on_stop, f) != 0)
        rc = KV_E_NO_MEMORY;
    if (rc == KV_OK) {
        uv_timer_init(loop, &f->look);
        f->look.data = f;
        uint64_t every_ms = runs ? EXEC_MS : LOOK_MS;
        uv_timer_start(&f->look, runs ? on_exec_time : on_look, every_ms, every_ms);
    } else {
        kv_close(f->kv, NULL, NULL);
    }
    uv_run(loop, UV_RUN_DEFAULT);
    if (f->status == KV_E_NOT_PERMITTED)
        return cli_fail_status(f->cli, f->status,
                               "the TLS certificate is revoked or has expired; install a new certificate");
    rc = rc == KV_OK ? f->status : rc;
    return rc == KV_OK ? EXIT_OK : cli_fail_status(f->cli, rc, *why ? why : kv_error_text(rc));
}

int cmd_follow(struct cli *cli)
{
    struct following f = {.cli = cli};
    uv_loop_t loop;
    if (cli_prefix(cli) != KV_OK)
        return cli_usage(cli, "invalid prefix '%s': check its $'...' escapes", cli->argv[1]);
    if (cli->given & OPT_EXEC && cli->given & OPT_FROM_NOW)
        return cli_usage(cli, "--exec always passes the complete listing; leave out --from-now");
    if (cli->given & OPT_INTERVAL && !(cli->given & OPT_EXEC))
        return cli_usage(cli, "--interval applies only to --exec");
    f.exec = (struct exec){.loop = &loop,
                           .command = cli->exec,
                           .interval_ms = cli->given & OPT_INTERVAL ? cli->interval_ms : EXEC_INTERVAL_MS};
    listing_init(&f.listing);
    if (uv_loop_init(&loop) != 0)
        return cli_fail_status(cli, KV_E_NO_MEMORY, kv_error_text(KV_E_NO_MEMORY));
    stop_hold();
    int status = run(&f, &loop);
    uv_loop_close(&loop);
    buf_deinit(&f.text);
    verifier_deinit(&f.verifier);
    listing_deinit(&f.listing);
    if (cli->interactive)
        stop_forget();
    else
        cli_end_stopped();
    return status;
}
