/* See change_run.h. */
#include "cmd/kvcli/admin/change_run.h"

#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "base/hash.h"
#include "client/shell/uv_handle.h"
#include "cmd/kvcli/suggest.h"
#include "app/human.h"
#include "report/health.h"

#define LOOK_MS     300u               /* between looks at a change that is made */
#define PATIENCE_MS 1000u              /* for one look */
#define LINE_US     UINT64_C(5000000)  /* a plain line this often, and whenever the phase changes */
#define ADVICE_US   UINT64_C(3000000)  /* New members count as down until they have been heard. */
#define NOBODY_US   UINT64_C(30000000) /* no node has answered for so long: gives up */

/* ---- how far it is ---- */

/* Whether the queue's entry is this change: it begins with the same words. */
static bool is_entry(const struct change_run *r, const char *entry)
{
    const char *words = r->entry ? r->entry : r->words;
    size_t len = strlen(words);
    return strncmp(entry, words, len) == 0 && (entry[len] == 0 || entry[len] == ' ');
}

/* The nodes give advice whenever a member is down, but it matters here only if it gives members up. */
static void show_advice(struct change_run *r, const struct kv_status *s)
{
    uint64_t hash = hash64(bytes_str(s->advice));
    if (hash != r->advice_hash)
        r->advice_us = kv_now_us() + ADVICE_US;
    r->advice_hash = hash;
    if (r->over || ring_advice_decode(s->advice_code) == ADVISE_NOTHING || kv_now_us() < r->advice_us)
        return;
    r->advice_us = UINT64_MAX;
    suggest_print(r->cli, isatty(STDERR_FILENO) ? "\r\033[Kkvcli: note: " : "kvcli: note: ", s->advice);
}

static void find_awaited(struct change_run *r, const struct kv_status *s)
{
    struct buf names = {0};
    for (uint32_t i = 0; i < s->count; i++)
        if (health_is_down(&s->members[i]) && s->members[i].ring != KV_RING_REMOVED)
            health_list_label(s->members[i].name, &names);
    (void)snprintf(r->awaited, sizeof r->awaited, "%s", names.len ? (const char *)names.data : "");
    buf_deinit(&names);
}

static void on_look(const struct kv_status *s, void *arg)
{
    struct change_run *r = arg;
    uint64_t done = 0, total = 0, bytes = 0;
    r->answered = s->status == KV_OK;
    r->heard = r->answered && s->epoch >= r->epoch; /* else: a node that does not know of it yet */
    if (!r->heard)
        return;
    r->heard_us = kv_now_us();
    r->phase = s->phase;
    for (r->before = 0; r->before < s->queue_count; r->before++)
        if (is_entry(r, s->queue[r->before]))
            break;
    r->over = r->before == s->queue_count;
    if (!r->over)
        find_awaited(r, s);
    if (s->queue_count && strcmp(r->first, s->queue[0]) != 0)
        r->earlier_bytes = r->moved_bytes;
    (void)snprintf(r->first, sizeof r->first, "%s", s->queue_count ? s->queue[0] : "");
    r->made = r->judge(r, s) && r->over;
    show_advice(r, s);
    for (uint32_t i = 0; r->before == 0 && i < s->count; i++) {
        done += s->members[i].partitions_done;
        total += s->members[i].partitions_total;
        bytes += s->members[i].moved_bytes;
    }
    progress_look(&r->progress, r->heard_us, done, total, bytes);
    bytes += r->earlier_bytes;
    r->moved_bytes = bytes > r->moved_bytes ? bytes : r->moved_bytes;
}

/* ---- what is shown of it ---- */

static void describe(const struct change_run *r, char *out, size_t size)
{
    char percent[HUMAN_MAX], bytes[HUMAN_MAX], left[HUMAN_MAX], pace[2 * HUMAN_MAX] = "";
    const struct progress *p = &r->progress;
    if (!r->heard) {
        (void)snprintf(out, size, "%s: %s", r->words, r->answered ? "queued" : "no node answers");
    } else if (r->before > 0) {
        (void)snprintf(out, size, "%s: %swaits for %u other %s (%s%s)", r->words, r->detail, r->before,
                       human_word(r->before, "change", "changes"), r->before > 1 ? "first: " : "", r->first);
    } else if (p->total == 0) {
        (void)snprintf(out, size, "%s: %s%s", r->words, r->detail,
                       r->phase == KV_STABLE ? "queued" : phase_word(r->phase));
    } else {
        if (progress_left_s(p) > 0)
            (void)snprintf(pace, sizeof pace, ", %s/s, %s left", human_bytes(p->bytes_per_s, bytes),
                           human_seconds(progress_left_s(p), left));
        (void)snprintf(out, size, "%s: %s%s, %" PRIu64 " of %" PRIu64 " %s (%s), %s%s", r->words, r->detail,
                       phase_word(r->phase), p->done, p->total, r->unit ? r->unit : "partitions",
                       human_percent(p->done, p->total, percent), human_bytes((double)p->bytes, bytes), pace);
    }
    size_t used = strlen(out);
    if (r->heard && progress_stalls(p) && r->awaited[0])
        (void)snprintf(out + used, size - used, ", waiting with %s down", r->awaited);
    else if (r->heard && progress_stalls(p) && r->before == 0)
        (void)snprintf(out + used, size - used, ", no recent progress; see 'kvcli health'");
}

static void show_json(const struct change_run *r)
{
    const struct progress *p = &r->progress;
    json_t *o = json_pack("{s:s, s:s, s:s, s:i, s:I, s:I, s:I, s:f}", "status", "under_way", "change",
                          r->words, "phase", phase_word(r->phase), "before", (int)r->before,
                          "partitions_done", (json_int_t)p->done, "partitions_total", (json_int_t)p->total,
                          "moved_bytes", (json_int_t)p->bytes, "bytes_per_s", p->bytes_per_s);
    if (progress_left_s(p) >= 0)
        json_object_set_new(o, "seconds_left", json_real(progress_left_s(p)));
    if (r->steps_left)
        json_object_set_new(o, "steps_left", json_integer(r->steps_left));
    if (progress_stalls(p))
        json_object_set_new(o, "stalled", json_true());
    json_print(o);
    fflush(stdout);
}

/* On a terminal one line that is rewritten; else a line now and then. */
static void show(struct change_run *r)
{
    char line[sizeof r->line];
    bool terminal = isatty(STDERR_FILENO) && !r->cli->json;
    describe(r, line, sizeof line);
    const char *figures = strstr(line, ", ");
    size_t head = figures ? (size_t)(figures - line) : strlen(line); /* up to the phase */
    bool news = strncmp(line, r->line, head) != 0 || r->line[head] != line[head];
    if (terminal) {
        fprintf(stderr, "\r%s\033[K", line);
    } else if (news || kv_now_us() - r->line_us >= LINE_US) {
        r->line_us = kv_now_us();
        if (r->cli->json)
            show_json(r);
        else
            fprintf(stderr, "%s\n", line);
    }
    memcpy(r->line, line, sizeof line);
}

static void show_end(const struct change_run *r)
{
    if (isatty(STDERR_FILENO) && !r->cli->json)
        fputs("\r\033[K", stderr);
}

/* ---- following it ---- */

static volatile sig_atomic_t interrupted;

static void on_interrupt(int signum)
{
    (void)signum;
    interrupted = 1;
}

static int say_interrupted(const struct change_run *r)
{
    fprintf(stderr, "kvcli: %s continues in the cluster; 'kvcli status' and 'kvcli top' show its progress\n",
            r->words);
    if (!r->cli->interactive) {
        signal(SIGINT, SIG_DFL);
        raise(SIGINT);
    }
    return EXIT_TIMEOUT;
}

static void look(struct change_run *r)
{
    struct kv_request request = {.timeout_ms = PATIENCE_MS, .via = r->cli->via};
    r->heard = false;
    if (kv_status(r->kv, &request, on_look, r) == KV_OK)
        kv_wait(r->kv);
}

static int follow(struct change_run *r)
{
    const struct timespec pause = {0, LOOK_MS * 1000000L};
    struct sigaction action = {.sa_handler = on_interrupt}, before;
    interrupted = 0;
    r->heard_us = kv_now_us();
    sigaction(SIGINT, &action, &before); /* no SA_RESTART: it ends the pause */
    while (!interrupted && !r->over && kv_now_us() - r->heard_us < NOBODY_US) {
        look(r);
        if (r->over || r->exit != EXIT_OK)
            break;
        show(r);
        if (!interrupted)
            nanosleep(&pause, NULL);
    }
    sigaction(SIGINT, &before, NULL);
    show_end(r);
    if (r->exit != EXIT_OK)
        return r->exit;
    if (r->over)
        return r->report(r);
    if (interrupted)
        return say_interrupted(r);
    return cli_fail_status(
        r->cli, KV_E_TIMEOUT,
        r->answered ? "the node that answers has not heard of the change for 30 s; see 'kvcli health'"
                    : "no node answers any more; the change continues when the nodes are back");
}

/* ---- asking for it ---- */

static void print_plan(const struct change_run *r, const struct kv_changed *c)
{
    if (r->cli->json)
        json_print(json_pack("{s:s, s:s, s:b, s:I, s:i, s:i, s:i, s:f}", "status", "ok", "change", r->words,
                             "plan", 1, "epoch", (json_int_t)c->epoch, "moved", (int)c->moved, "least",
                             (int)c->least, "total", (int)c->total, "max_over_mean", c->max_over_mean));
    else
        printf("%s would move %u of %u replicas of partitions (least possible: %u);\n"
               "the busiest member would have %.2f of the mean. Nothing was changed.\n",
               r->words, c->moved, c->total, c->least, c->max_over_mean);
}

void change_run_answered(const struct kv_changed *c, void *arg)
{
    struct change_run *r = arg;
    r->epoch = c->epoch;
    if (c->status != KV_OK)
        r->exit = cli_fail_status(r->cli, c->status, c->message);
    else if (r->cli->given & OPT_PLAN)
        (r->print_plan ? r->print_plan : print_plan)(r, c);
    else if ((r->cli->given & OPT_NO_WAIT) && r->cli->json)
        json_print(json_pack("{s:s, s:s, s:I}", "status", "queued", "change", r->words, "epoch",
                             (json_int_t)c->epoch));
    else if (r->cli->given & OPT_NO_WAIT)
        printf("%s: queued in epoch %" PRIu64 "; 'kvcli top' shows its progress\n", r->words, c->epoch);
}

bool change_run_await(struct change_run *r, int submitted)
{
    if (submitted != KV_OK)
        r->exit = cli_fail_status(r->cli, submitted, kv_reason());
    kv_wait(r->kv);
    return r->exit == EXIT_OK;
}

int change_run_finish(struct change_run *r, int submitted)
{
    if (!change_run_await(r, submitted) || (r->cli->given & (OPT_PLAN | OPT_NO_WAIT)))
        return r->exit;
    return follow(r);
}
