#include "gate/redis/lua/worker.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/uio.h>
#include <unistd.h>

#include "gate/redis/lua/executor.h"
#include "gate/redis/lua/interpreter.h"
#include "gate/redis/lua/watchdog.h"
#include "kv.h"

#define BUFFER_BYTES (64u << 10) /* A buffer that has grown beyond this size is freed after the script. */

static struct interpreter interpreter;
static struct executor *executor;
static struct buf input, result;

[[noreturn]] static void exit_out_of_memory(void)
{
    _exit(WORKER_EXIT_MEMORY);
}

static void interrupt_script(void)
{
    interpreter_interrupt(&interpreter);
}

/* `body` ends with the attachment, if the header announces one. */
static void send_message(struct script_header header, struct bytes body)
{
    if (body.len - header.attachment_len > interpreter.host.message_bytes)
        _exit(WORKER_EXIT_MESSAGE);
    header.len = (uint32_t)body.len - header.attachment_len;
    struct iovec parts[] = {{&header, sizeof header}, {(void *)body.data, body.len}};
    while (parts[0].iov_len || parts[1].iov_len) {
        ssize_t written = writev(WORKER_SOCKET, parts, 2);
        if (written < 0 && errno != EINTR)
            _exit(WORKER_EXIT_DONE);
        for (size_t i = 0, left = written > 0 ? (size_t)written : 0; i < 2; i++) {
            size_t used = left < parts[i].iov_len ? left : parts[i].iov_len;
            parts[i] = (struct iovec){(char *)parts[i].iov_base + used, parts[i].iov_len - used};
            left -= used;
        }
    }
}

static void read_at_least(size_t len)
{
    if (input.len < len &&
        buf_reserve(&input, (len > BUFFER_BYTES ? len : BUFFER_BYTES) - input.len) != KV_OK)
        exit_out_of_memory();
    while (input.len < len) {
        ssize_t got = read(WORKER_SOCKET, input.data + input.len, input.cap - input.len);
        if (got == 0 || (got < 0 && errno != EINTR))
            _exit(WORKER_EXIT_DONE);
        input.len += got > 0 ? (size_t)got : 0;
    }
}

/* The body is valid until the next message. The two sides take turns, so a read never returns parts of two messages. */
static struct bytes receive_message(struct script_header *header)
{
    buf_clear(&input);
    read_at_least(sizeof *header);
    memcpy(header, input.data, sizeof *header);
    read_at_least(sizeof *header + header->len + header->attachment_len);
    return bytes_of(input.data + sizeof *header, header->len);
}

static struct bytes call_gateway(const struct script_host *host, struct bytes words)
{
    struct script_header header = {.type = SCRIPT_CALL, .flags = host->resp3 ? SCRIPT_RESP3 : 0};
    send_message(header, words);
    struct bytes reply = receive_message(&header);
    watchdog_charge(header.number);
    return header.type == SCRIPT_REPLY ? reply : (struct bytes){0};
}

/* A command that needs more runs in the gateway, which applies --read-max. This is below the lowest value of that option. */
#define BORROWED_MAX_BYTES (32U << 20)

static size_t borrowed_bytes; /* By the current command. */

/* After one miss, the script starts again in the gateway, so further pages are of no use. */
static struct bytes borrow_page(struct page_source *source, struct bytes key, const struct page_id *id,
                                enum page_need need, struct arena *arena)
{
    uint8_t request[PAGE_ID_BYTES + KV_KEY_MAX_BYTES];
    struct script_header header = {.type = SCRIPT_PAGE};
    (void)need;
    if (source->status != KV_OK || key.len > KV_KEY_MAX_BYTES)
        return (struct bytes){0};
    (void)bytes_put(bytes_put(request, bytes_of(id, PAGE_ID_BYTES)), key);
    send_message(header, bytes_of(request, PAGE_ID_BYTES + key.len));
    struct bytes page = receive_message(&header);
    borrowed_bytes += page.len;
    return borrowed_bytes > BORROWED_MAX_BYTES ? (struct bytes){0} : arena_copy(arena, page);
}

static void exempt_value(void)
{
    watchdog_exempt(input.cap + executor_bytes(executor));
}

static struct bytes call_command(struct script_host *host, struct bytes words)
{
    struct bytes reply;
    if (words.len > host->message_bytes)
        _exit(WORKER_EXIT_MESSAGE);
    watchdog_exempt(SIZE_MAX); /* Commands have memory limits of their own. */
    borrowed_bytes = 0;
    enum executor_verdict verdict = executor_call(executor, words, host->resp3, &reply, &host->error);
    exempt_value();
    if (verdict == EXECUTOR_FOREIGN)
        return call_gateway(host, words);
    return verdict == EXECUTOR_REPLIED ? reply : (struct bytes){0};
}

static void shrink(struct buf *buffer)
{
    if (buffer->cap > 2 * BUFFER_BYTES)
        buf_deinit(buffer);
    buf_clear(buffer);
}

static void serve_one_script(void)
{
    struct script_header header;
    struct bytes digest;
    struct invocation script = {.words = receive_message(&header)};
    struct reply reply = {.to = &result, .resp3 = header.flags & SCRIPT_RESP3};
    script.key_count = header.number;
    script.compile_only = header.type == SCRIPT_COMPILE;
    if (!script_word_take(&script.words, &digest) || !script_digest_parse(digest, &script.digest) ||
        !script_word_take(&script.words, &script.source))
        _exit(WORKER_EXIT_BROKEN);
    if (!script.compile_only &&
        !executor_begin(executor, bytes_of(input.data + sizeof header + header.len, header.attachment_len)))
        exit_out_of_memory();
    exempt_value();
    watchdog_arm(header.cpu_ms);
    enum script_outcome outcome = interpreter_run(&interpreter, &script, &reply);
    header = (struct script_header){.type = SCRIPT_RESULT, .number = outcome, .cpu_ms = watchdog_disarm()};
    header.refusal = reply.refusal;
    size_t reply_len = result.len;
    if (reply.failed ||
        (outcome == SCRIPT_RETURNED && !script.compile_only && !executor_put_changes(executor, &result)))
        exit_out_of_memory();
    header.attachment_len = (uint32_t)(result.len - reply_len);
    executor_end(executor);
    shrink(&input);
    shrink(&interpreter.host.words);
    header.flags = watchdog_is_bloated() ? SCRIPT_RETIRING : 0;
    send_message(header, buf_bytes(&result));
    shrink(&result);
}

/* When memory runs out, the kernel should kill a worker, which fails one script, rather than the larger gateway. */
static void volunteer_for_oom_killer(void)
{
    int fd = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);
    if (fd < 0)
        return;
    (void)!write(fd, "1000", 4);
    (void)close(fd);
}

static void prepare_process(void)
{
    /* A terminal and systemd signal all of the gateway's processes, but a stopping gateway still finishes its scripts. */
    static const int IGNORED[] = {SIGINT, SIGTERM, SIGHUP, SIGPIPE};
    for (size_t i = 0; i < sizeof IGNORED / sizeof *IGNORED; i++)
        (void)signal(IGNORED[i], SIG_IGN);
    /* A script can overflow the C stack in Lua's pattern matcher. That needs neither a report nor a core dump. */
    (void)signal(SIGSEGV, SIG_DFL);
    (void)setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    (void)prctl(PR_SET_NAME, "kvgate-lua");
    volunteer_for_oom_killer();
    closefrom(STDERR_FILENO + 1);
}

bool script_worker_requested(int argc, char **argv)
{
    return argc == 3 && strcmp(argv[1], WORKER_ARGUMENT) == 0;
}

void script_worker_main(char **argv)
{
    size_t message_bytes = strtoul(argv[2], NULL, 10) << 20;
    prepare_process();
    static struct page_source lender = {.find = borrow_page};
    executor = executor_new(&lender);
    if (!executor || !interpreter_init(&interpreter, message_bytes, call_command, exit_out_of_memory) ||
        !watchdog_start(SCRIPT_MEMORY_FACTOR * message_bytes, interrupt_script))
        _exit(WORKER_EXIT_BROKEN);
    for (;;)
        serve_one_script();
}
