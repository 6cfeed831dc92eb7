#include "cmd/kvcli/export/command_pipe.h"

#include <inttypes.h>

#include "app/output.h"
#include "app/resp_write.h"
#include "base/assert.h"
#include "cmd/kvcli/kvcli.h"

/* This exceeds the 43 bytes that redis-cli appends to its input, which therefore cannot complete a large command. */
#define HELD_BACK_BYTES 64U

static void check_memory(int status)
{
    if (status != KV_OK)
        cli_exit_without_memory();
}

static void send_front(struct command_pipe *p, size_t bytes)
{
    KV_ASSERT(bytes <= p->unsent.len);
    (void)fwrite(p->unsent.data, 1, bytes, stdout);
    (void)output_flush();
    p->unsent.len -= bytes;
    memmove(p->unsent.data, p->unsent.data + bytes, p->unsent.len);
}

void pipe_open(struct command_pipe *p)
{
    *p = (struct command_pipe){0};
    pipe_select(p, 0);
    send_front(p, 1);
}

void pipe_close(struct command_pipe *p)
{
    KV_ASSERT(p->word_count == 0);
    send_front(p, p->unsent.len);
    buf_deinit(&p->words);
    buf_deinit(&p->unsent);
}

void pipe_word(struct command_pipe *p, struct bytes word)
{
    check_memory(resp_write_string(&p->words, word));
    p->word_count++;
}

void pipe_text(struct command_pipe *p, const char *word)
{
    pipe_word(p, bytes_str(word));
}

void pipe_number(struct command_pipe *p, int64_t number)
{
    char text[24];
    (void)snprintf(text, sizeof text, "%" PRId64, number);
    pipe_text(p, text);
}

void pipe_begin(struct command_pipe *p, const char *name, struct bytes key)
{
    KV_ASSERT(p->word_count == 0);
    pipe_text(p, name);
    pipe_word(p, key);
}

/* A pipe takes up to PIPE_BUF bytes whole or not at all. A longer write can be cut anywhere, so it stays within one command. */
void pipe_end(struct command_pipe *p)
{
    size_t start = p->unsent.len;
    if (p->word_count == 0)
        return;
    check_memory(resp_write_head(&p->unsent, '*', p->word_count));
    check_memory(buf_append(&p->unsent, buf_bytes(&p->words)));
    buf_clear(&p->words);
    p->word_count = 0;
    if (p->unsent.len >= PIPE_BUF)
        send_front(p, start + 1);
    if (p->unsent.len >= PIPE_BUF)
        send_front(p, p->unsent.len - HELD_BACK_BYTES);
}

void pipe_select(struct command_pipe *p, uint32_t database)
{
    pipe_text(p, "SELECT");
    pipe_number(p, database);
    pipe_end(p);
}
