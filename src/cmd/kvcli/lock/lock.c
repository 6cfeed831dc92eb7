/* lock: runs a command while libkv holds a lock. This file connects the lock's events with the supervisor. The command starts only
 * after the grant, and the lock is released only after the command's whole process group has ended. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "app/keys.h"
#include "cmd/kvcli/kvcli.h"
#include "cmd/kvcli/lock/program.h"
#include "cmd/kvcli/lock/supervisor.h"
#include "kv_lock.h"

struct locking {
    const struct cli *cli;
    struct kv *kv;
    struct kv_lock *lock; /* NULL after its last event. */
    struct supervisor supervisor;
    bool said_holder, said_delay;
    /* The lock's last event. */
    enum kv_lock_event_kind kind;
    int status;
    char message[512];
};

/* Cron mails whatever a job prints, so a busy lock is reported only to somebody who watches. */
static bool is_watched(const struct cli *cli)
{
    return cli->verbose || isatty(STDERR_FILENO);
}

static void say_waiting(struct locking *l, const struct kv_lock_event *e)
{
    bool busy = e->status == KV_E_BUSY, limited = l->cli->given & OPT_WAIT;
    bool *said = busy ? &l->said_holder : &l->said_delay;
    /* An endless wait for a cluster that does not answer needs an explanation in any log. */
    if (*said || (limited && l->cli->wait_ms == 0) || (!is_watched(l->cli) && (busy || limited)))
        return;
    *said = true;
    fprintf(stderr, "kvcli: waiting for %s: %s\n", l->cli->argv[1], e->message);
}

static void close_all(struct locking *l)
{
    supervisor_close(&l->supervisor);
    kv_close(l->kv, NULL, NULL);
}

static void on_finished(void *arg)
{
    struct locking *l = arg;
    if (l->lock)
        kv_unlock(l->lock);
    else
        close_all(l);
}

static void note_end(struct locking *l, enum kv_lock_event_kind kind, int status, const char *message)
{
    l->lock = NULL;
    l->kind = kind;
    l->status = status;
    (void)snprintf(l->message, sizeof l->message, "%s", message);
    if (l->supervisor.state == SUPERVISOR_FINISHED)
        close_all(l);
    else
        supervisor_end(&l->supervisor);
}

static void on_lock(struct kv_lock *lock, const struct kv_lock_event *e, void *arg)
{
    struct locking *l = arg;
    if (e->kind == KV_LOCK_WAITING) {
        say_waiting(l, e);
    } else if (e->kind == KV_LOCK_ACQUIRED || e->kind == KV_LOCK_RENEWED) {
        if (e->kind == KV_LOCK_ACQUIRED && l->cli->verbose)
            fprintf(stderr, "kvcli: acquired %s with token %" PRIu64 "\n", l->cli->argv[1], e->token);
        uint64_t now_ms = group_now_ms(); /* A pause between the two readings must shorten the lease. */
        supervisor_allow(&l->supervisor, now_ms + kv_lock_left_ms(lock), e->token);
    } else {
        note_end(l, e->kind, e->status, e->message);
    }
}

static int report_lost(const struct locking *l, const char *why)
{
    const struct supervisor *s = &l->supervisor;
    fprintf(stderr, "kvcli: lost the lock %s: %s; the command %s\n", l->cli->argv[1], why,
            !s->started                ? "was not started"
            : s->cause == CAUSE_EXITED ? "had finished, but may have overlapped with another holder"
                                       : "was ended");
    return EXIT_LOCK_LOST;
}

/* The release that follows the missed deadline fails for the same reason as the renewals did. */
static int report_unrenewed(const struct locking *l)
{
    char why[sizeof l->message + 64] = "the lease was not renewed in time";
    if (l->kind == KV_LOCK_RELEASED && l->status != KV_OK)
        (void)snprintf(why + strlen(why), sizeof why - strlen(why), ": %s", l->message);
    return report_lost(l, l->kind == KV_LOCK_LOST && l->status == KV_E_TIMEOUT ? l->message : why);
}

static int report_failed(const struct locking *l)
{
    if (l->status != KV_E_BUSY)
        return cli_fail_status(l->cli, l->status, l->message);
    if (l->cli->json || is_watched(l->cli))
        (void)cli_fail_status(l->cli, l->status, l->message);
    return EXIT_LOCK_BUSY;
}

static int report(const struct locking *l)
{
    const struct supervisor *s = &l->supervisor;
    bool broken = l->kind == KV_LOCK_LOST && l->status == KV_E_CONDITION;
    switch (s->cause) {
    case CAUSE_ORDERED: return l->kind == KV_LOCK_FAILED ? report_failed(l) : report_lost(l, l->message);
    case CAUSE_DEADLINE: return report_unrenewed(l);
    case CAUSE_HELPER_DIED: return report_lost(l, "a helper process of kvcli was killed");
    case CAUSE_NO_TERMINAL:
        fputs("kvcli: the command was ended, because it needs the terminal and its shell is gone\n", stderr);
        break;
    default:
        if (broken && s->started)
            return report_lost(l, l->message);
    }
    if (s->started && l->status != KV_OK)
        fprintf(stderr, "kvcli: warning: %s may stay locked until its lease ends: %s\n", l->cli->argv[1],
                l->message);
    return supervisor_exit_status(s);
}

/* Returns EXIT_OK once the lock has had its last event. */
static int run(struct locking *l, uv_loop_t *loop, const struct kv_lock_options *options)
{
    struct kv_options nodes = cli_options(l->cli);
    if (keys_open(loop, &nodes, &l->kv) != KV_OK)
        return cli_usage_nodes(l->cli);
    int error = supervisor_open(&l->supervisor, loop, on_finished, l);
    if (error == 0) {
        int rc = kv_lock(l->kv, l->cli->key.data, l->cli->key.len, options, on_lock, l, &l->lock);
        if (rc != KV_OK)
            note_end(l, KV_LOCK_FAILED, rc, kv_reason());
        else
            (void)kv_lock_expire(l->lock,
                                 l->cli->expires_s * UINT64_C(1000)); /* check_line has checked it. */
    } else {
        kv_close(l->kv, NULL, NULL);
    }
    uv_run(loop, UV_RUN_DEFAULT);
    return error == 0 ? EXIT_OK : cli_fail_status(l->cli, KV_E_NO_MEMORY, uv_strerror(error));
}

static int check_line(struct cli *cli)
{
    int exit = EXIT_OK;
    if (cli->interactive)
        return cli_usage(cli, "lock does not work at the prompt; run it from a shell");
    /* Otherwise an unset variable would make the command the name, and kvcli would take the command's options. */
    if (cli->argc < 3 || cli->words_after_dashes != cli->argc - 2)
        return cli_usage(cli, "lock needs one NAME, then --, then the command");
    if (!*cli->argv[1])
        return cli_usage(cli, "the name of the lock is empty; is a shell variable unset?");
    if (cli->argv[1][0] == '-')
        return cli_usage(cli, "unrecognized option '%s'; the name of a lock does not begin with -",
                         cli->argv[1]);
    if (cli->ttl_ms > KV_LOCK_TIME_MAX_MS || cli->expires_s > KV_LOCK_TIME_MAX_MS / 1000)
        return cli_usage(cli, "the %s of a lock is at most %" PRIu64 " seconds",
                         cli->ttl_ms > KV_LOCK_TIME_MAX_MS ? "--ttl" : "--expires",
                         KV_LOCK_TIME_MAX_MS / 1000);
    if (!cli_key(cli, cli->argv[1], &exit))
        return exit;
    int error = program_check(cli->argv[2], getenv("PATH"));
    return error ? program_refuse(cli->argv[2], error) : EXIT_OK;
}

int cmd_lock(struct cli *cli)
{
    struct locking l = {.cli = cli};
    struct kv_lock_options options = {.ttl_ms = cli->ttl_ms ? cli->ttl_ms : KV_LOCK_TTL_DEFAULT_MS,
                                      .wait_ms = cli->given & OPT_WAIT && cli->wait_ms == 0 ? KV_LOCK_NO_WAIT
                                                                                            : cli->wait_ms,
                                      .hold_ms = cli->hold_ms};
    uv_loop_t loop;
    int exit = check_line(cli);
    if (exit != EXIT_OK)
        return exit;
    int error = supervisor_init(&l.supervisor, cli->argv + 2, options.ttl_ms) ? -uv_loop_init(&loop) : errno;
    if (error == 0) {
        exit = run(&l, &loop, &options);
        uv_loop_close(&loop);
    } else {
        fprintf(stderr, "kvcli: cannot prepare the command's processes: %s\n", strerror(error));
        exit = EXIT_REFUSED;
    }
    supervisor_deinit(&l.supervisor);
    return exit == EXIT_OK ? report(&l) : exit;
}
