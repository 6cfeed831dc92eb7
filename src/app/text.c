#include "app/text.h"

#include <errno.h>
#include <stdlib.h>

#include "app/utf8.h"
#include "kv_error.h"

#define NO_CONVERTER ((iconv_t) - 1)

static int open_converter(struct text *t, const char *encoding)
{
    t->encoding = encoding;
    if (!encoding || strcmp(encoding, TEXT_BYTES) == 0)
        return KV_OK;
    t->converter = iconv_open("UTF-8", encoding);
    return t->converter == NO_CONVERTER ? KV_E_INVALID : KV_OK;
}

int text_init(struct text *t, FILE *file, const char *encoding)
{
    *t = (struct text){.file = file, .converter = NO_CONVERTER};
    return open_converter(t, encoding);
}

static void close_converter(struct text *t)
{
    if (t->converter && t->converter != NO_CONVERTER) /* NULL: text_init has not run. */
        iconv_close(t->converter);
    t->converter = NO_CONVERTER;
}

void text_deinit(struct text *t)
{
    close_converter(t);
    free(t->chunk);
    buf_deinit(&t->decoded);
    buf_deinit(&t->rest);
}

/* Drops a byte-order mark from the start of a file, and lets the mark choose the encoding. */
static int take_mark(struct text *t, struct bytes *start)
{
    static const struct {
        const char *mark, *encoding;
        size_t len;
    } MARKS[] = {{"\xef\xbb\xbf", NULL, 3},
                 {"\xff\xfe\0\0", "UTF-32LE", 4},
                 {"\0\0\xfe\xff", "UTF-32BE", 4},
                 {"\xff\xfe", "UTF-16LE", 2},
                 {"\xfe\xff", "UTF-16BE", 2}};
    bool raw = t->encoding && t->converter == NO_CONVERTER;
    for (size_t i = 0; i < (raw ? 1 : sizeof MARKS / sizeof *MARKS); i++) {
        if (!bytes_starts_with(*start, bytes_of(MARKS[i].mark, MARKS[i].len)))
            continue;
        *start = bytes_of(start->data + MARKS[i].len, start->len - MARKS[i].len);
        close_converter(t);
        return open_converter(t, raw ? TEXT_BYTES : MARKS[i].encoding) == KV_OK ? KV_OK : KV_E_MALFORMED;
    }
    return KV_OK;
}

/* Converts what it is given and what was left over; a character that is not whole waits. */
static int convert(struct text *t, struct bytes more)
{
    if (t->converter == NO_CONVERTER)
        return buf_append(&t->decoded, more);
    int rc = buf_append(&t->rest, more), error = E2BIG;
    char *in = t->rest.len ? (char *)t->rest.data : NULL; /* At the end, NULL flushes the converter. */
    size_t left = t->rest.len;
    while (rc == KV_OK && error == E2BIG && (rc = buf_reserve(&t->decoded, left + 16)) == KV_OK) {
        char *out = (char *)t->decoded.data + t->decoded.len;
        size_t room = t->decoded.cap - t->decoded.len;
        error = iconv(t->converter, &in, &left, &out, &room) == (size_t)-1 ? errno : 0;
        t->decoded.len = t->decoded.cap - room;
    }
    t->ended |= error == EILSEQ;
    if (left > 0)
        memmove(t->rest.data, in, left);
    t->rest.len = left;
    return rc;
}

/* Decodes the file up to the next LF byte, which in UTF-16 may be half a character. */
static int read_chunk(struct text *t)
{
    if (t->at > 0) {
        memmove(t->decoded.data, t->decoded.data + t->at, t->decoded.len - t->at);
        t->decoded.len -= t->at;
        t->at = 0;
    }
    ssize_t n = getline(&t->chunk, &t->cap, t->file);
    t->ended = n < 0;
    if (t->ended && !feof(t->file))
        return KV_E_IO;
    struct bytes chunk = bytes_of(t->chunk, t->ended ? 0 : (size_t)n);
    int rc = t->bytes == 0 ? take_mark(t, &chunk) : KV_OK;
    t->bytes += t->ended ? 0 : (uint64_t)n;
    return rc ? rc : convert(t, chunk);
}

/* The line at t->at, where it is whole. CR ends lines only in a file that has no LF. */
static bool take_line(struct text *t, struct bytes *line)
{
    size_t left = t->decoded.len - t->at;
    if (left == 0)
        return false;
    const uint8_t *from = t->decoded.data + t->at;
    t->lines_by_cr |= t->ended && t->number == 0 && !memchr(from, '\n', left);
    const uint8_t *end = memchr(from, t->lines_by_cr ? '\r' : '\n', left);
    if (!end && (!t->ended || t->rest.len > 0))
        return false;
    *line = bytes_of(from, end ? (size_t)(end - from) : left);
    t->at += line->len + (end ? 1 : 0);
    t->lacks_newline = !end;
    return true;
}

int text_next(struct text *t, struct bytes *line)
{
    while (!take_line(t, line)) {
        if (t->ended)
            return t->rest.len > 0 ? KV_E_MALFORMED : 0;
        int rc = read_chunk(t);
        if (rc != KV_OK)
            return rc;
    }
    bool cr = line->len > 0 && line->data[line->len - 1] == '\r';
    line->len -= cr;
    t->windows |= ++t->number == 1 && (cr || t->converter != NO_CONVERTER);
    return 1;
}

bool text_is_utf8(struct bytes text)
{
    return text.len == 0 || (!memchr(text.data, 0, text.len) && utf8_ok(text));
}

int text_next_utf8(struct text *t, struct bytes *line, const char **problem)
{
    int rc = text_next(t, line);
    if (rc == 1 && !text_is_utf8(*line))
        rc = KV_E_MALFORMED;
    else if (rc < 0)
        t->number++;
    if (rc < 0)
        *problem = rc == KV_E_IO          ? strerror(errno)
                   : rc == KV_E_MALFORMED ? "the text is not UTF-8, or has a NUL byte; save the file as UTF-8"
                                          : kv_error_text(rc);
    return rc;
}

int text_to_utf8(struct buf *text, size_t convert_max_bytes)
{
    struct text t = {.converter = NO_CONVERTER};
    struct bytes body = buf_bytes(text);
    int rc = take_mark(&t, &body);
    if (rc == KV_OK && body.len < text->len) {
        rc = t.encoding && text->len > convert_max_bytes ? KV_E_TOO_LARGE : convert(&t, body);
        if (rc == KV_OK)
            rc = t.rest.len > 0 ? KV_E_MALFORMED : buf_set(text, buf_bytes(&t.decoded));
    }
    text_deinit(&t);
    return rc == KV_OK && text->len > 0 && memchr(text->data, 0, text->len) ? KV_E_MALFORMED : rc;
}
