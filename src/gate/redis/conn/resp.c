#include "gate/redis/conn/resp.h"

#include <stdio.h>
#include <stdlib.h>

#include "gate/word.h"
#include "kv_error.h"

#define WORDS_KEPT 64u /* between commands */

static enum resp_result broken(struct resp *r, const char *why)
{
    snprintf(r->why, sizeof r->why, "%s", why);
    return RESP_BROKEN;
}

/* The line at r->at, without its end; r->at is behind it then. False: there is no end yet. */
static bool take_line(struct resp *r, struct bytes in, struct bytes *line)
{
    const uint8_t *from = in.data + r->at, *end = in.len > r->at ? memchr(from, '\n', in.len - r->at) : NULL;
    if (!end)
        return false;
    *line = bytes_of(from, (size_t)(end - from));
    r->at += line->len + 1;
    if (line->len && from[line->len - 1] == '\r')
        line->len--;
    return true;
}

static bool add_word(struct resp *r, size_t from, size_t len)
{
    if (r->count == r->cap) {
        uint32_t cap = r->cap ? r->cap * 2 : 8;
        struct resp_word *words = realloc(r->words, cap * sizeof *words);
        if (!words)
            return false;
        r->words = words;
        r->cap = cap;
    }
    r->words[r->count++] = (struct resp_word){from, len};
    return true;
}

/* ---- typed lines: words in spaces, and quotes as redis-cli has them ---- */

static int unescape(struct bytes *in, struct buf *out)
{
    static const char LETTERS[] = "nrtba", MEANINGS[] = "\n\r\t\b\a";
    uint8_t c = in->data[1];
    int high = in->len > 3 && c == 'x' ? hex_digit(in->data[2]) : -1,
        low = high >= 0 ? hex_digit(in->data[3]) : -1;
    const char *letter = c ? strchr(LETTERS, c) : NULL;
    size_t used = low >= 0 ? 4 : 2;
    if (low >= 0)
        c = (uint8_t)(high << 4 | low);
    else if (letter)
        c = (uint8_t)MEANINGS[letter - LETTERS];
    *in = bytes_of(in->data + used, in->len - used);
    return buf_append_byte(out, c);
}

/* One quoted word; false: the quote is not closed, or something follows it at once. */
static bool take_quoted(struct bytes *in, struct buf *out)
{
    uint8_t quote = in->data[0];
    *in = bytes_of(in->data + 1, in->len - 1);
    while (in->len && in->data[0] != quote) {
        bool escape = in->data[0] == '\\' && in->len > 1 && (quote == '"' || in->data[1] == '\'');
        if (escape && quote == '"') {
            if (unescape(in, out))
                return false;
            continue;
        }
        size_t used = escape ? 2 : 1;
        if (buf_append_byte(out, in->data[used - 1]))
            return false;
        *in = bytes_of(in->data + used, in->len - used);
    }
    if (in->len == 0)
        return false;
    *in = bytes_of(in->data + 1, in->len - 1);
    return in->len == 0 || word_is_space(in->data[0]);
}

static enum resp_result take_typed(struct resp *r, struct bytes line)
{
    r->typed = true;
    for (;;) {
        while (line.len && word_is_space(line.data[0]))
            line = bytes_of(line.data + 1, line.len - 1);
        if (line.len == 0)
            return RESP_COMMAND;
        size_t from = r->text.len;
        while (line.len && !word_is_space(line.data[0])) {
            if (line.data[0] == '"' || line.data[0] == '\'') {
                if (!take_quoted(&line, &r->text))
                    return broken(r, "unbalanced quotes in request");
            } else if (buf_append_byte(&r->text, line.data[0]) == KV_OK) {
                line = bytes_of(line.data + 1, line.len - 1);
            } else {
                return broken(r, "out of memory");
            }
        }
        if (!add_word(r, from, r->text.len - from))
            return broken(r, "out of memory");
    }
}

/* ---- arrays ---- */

static bool take_length(struct bytes line, int64_t max, int64_t *out)
{
    return word_integer(bytes_of(line.data + 1, line.len - 1), out) && *out <= max;
}

static enum resp_result begin(struct resp *r, struct bytes in)
{
    struct bytes line;
    int64_t words;
    if (!take_line(r, in, &line))
        return in.len > RESP_LINE_MAX_BYTES ? broken(r, "too big inline request") : RESP_MORE;
    if (line.len == 0 || line.data[0] != '*')
        return take_typed(r, line);
    if (!take_length(line, RESP_WORDS_MAX, &words))
        return broken(r, "invalid multibulk length");
    if (r->stranger && words > RESP_STRANGER_WORDS_MAX)
        return broken(r, "unauthenticated multibulk length");
    r->wanted = words > 0 ? (uint32_t)words : 0;
    return r->wanted ? RESP_MORE : RESP_COMMAND;
}

static enum resp_result begin_word(struct resp *r, struct bytes in, size_t limit)
{
    struct bytes line;
    int64_t len;
    size_t from = r->at;
    if (!take_line(r, in, &line))
        return in.len - from > RESP_LINE_MAX_BYTES ? broken(r, "too big bulk count string") : RESP_MORE;
    if (line.len == 0 || line.data[0] != '$') {
        snprintf(r->why, sizeof r->why, "expected '$', got '%c'",
                 line.len && line.data[0] > ' ' && line.data[0] < 127 ? line.data[0] : ' ');
        return RESP_BROKEN;
    }
    if (!take_length(line, RESP_BULK_MAX_BYTES, &len) || len < 0)
        return broken(r, "invalid bulk length");
    if (r->stranger && len > RESP_STRANGER_MAX_BYTES)
        return broken(r, "unauthenticated bulk length");
    r->bulk = (size_t)len + 2;
    r->in_word = true;
    r->dropping |= r->at + r->bulk > limit;
    return RESP_COMMAND;
}

/* What is dropped leaves no trace but the count of words to come. */
static enum resp_result drop_word(struct resp *r, struct bytes in)
{
    size_t there = in.len - r->at, part = there < r->bulk ? there : r->bulk;
    r->at += part;
    r->bulk -= part;
    if (r->bulk)
        return RESP_MORE;
    r->in_word = false;
    r->wanted--;
    return RESP_COMMAND;
}

static enum resp_result keep_word(struct resp *r, struct bytes in)
{
    if (in.len - r->at < r->bulk)
        return RESP_MORE;
    if (!add_word(r, r->at, r->bulk - 2))
        return broken(r, "out of memory");
    r->at += r->bulk;
    r->in_word = false;
    r->wanted--;
    return RESP_COMMAND;
}

static enum resp_result read_words(struct resp *r, struct bytes in, size_t limit)
{
    enum resp_result step = RESP_COMMAND;
    while (step == RESP_COMMAND && r->wanted) {
        if (!r->in_word)
            step = begin_word(r, in, limit);
        else
            step = r->dropping ? drop_word(r, in) : keep_word(r, in);
    }
    if (step == RESP_BROKEN || !r->dropping)
        return step;
    return step == RESP_COMMAND ? RESP_REFUSED : RESP_SKIP;
}

enum resp_result resp_next(struct resp *r, struct bytes in, size_t limit, size_t *used)
{
    enum resp_result result = r->wanted ? RESP_COMMAND : begin(r, in);
    if (r->wanted)
        result = read_words(r, in, limit);
    *used = result == RESP_MORE ? 0 : r->at;
    if (result == RESP_SKIP)
        r->at = 0;
    return result;
}

struct bytes resp_word(const struct resp *r, struct bytes in, uint32_t i)
{
    const struct resp_word *w = &r->words[i];
    return w->len == 0 ? bytes_of("", 0) : bytes_of((r->typed ? r->text.data : in.data) + w->from, w->len);
}

size_t resp_missing(const struct resp *r, size_t have)
{
    return r->in_word && !r->dropping && r->at + r->bulk > have ? r->at + r->bulk - have : 0;
}

void resp_reset(struct resp *r)
{
    if (r->cap > WORDS_KEPT || r->text.cap)
        resp_deinit(r);
    *r = (struct resp){.words = r->words, .cap = r->cap};
}

void resp_deinit(struct resp *r)
{
    free(r->words);
    buf_deinit(&r->text);
    r->words = NULL;
    r->cap = 0;
}
