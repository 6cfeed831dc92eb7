#include "app/text.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "kv_error.h"

#define NO_CONVERTER ((iconv_t)-1)

static const uint8_t UTF8_MARK[] = {0xef, 0xbb, 0xbf};

int text_init(struct text *t, FILE *file, const char *encoding)
{
    *t = (struct text){.file = file, .encoding = encoding, .converter = NO_CONVERTER};
    if (!encoding || strcmp(encoding, TEXT_BYTES) == 0)
        return KV_OK;
    t->converter = iconv_open("UTF-8", encoding);
    t->split = true;
    return t->converter == NO_CONVERTER ? KV_E_INVALID : KV_OK;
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

int text_rewind(struct text *t)
{
    FILE *file = t->file;
    const char *encoding = t->encoding;
    if (fseek(file, 0, SEEK_SET) != 0)
        return KV_E_IO;
    text_deinit(t);
    return text_init(t, file, encoding);
}

/* What its first bytes say; the NULs of ASCII in wider characters say it too. NULL: nothing. */
static const char *marked_encoding(const uint8_t *c, size_t len)
{
    if (len < 2)
        return NULL;
    bool four = len >= 4;
    if (c[0] == 0xff && c[1] == 0xfe)
        return four && !c[2] && !c[3] ? "UTF-32LE" : "UTF-16LE";
    if (c[0] == 0xfe && c[1] == 0xff)
        return "UTF-16BE";
    if (!four)
        return NULL;
    if (!c[0] && !c[1])
        return (c[2] == 0xfe && c[3] == 0xff) || (!c[2] && c[3]) ? "UTF-32BE" : NULL;
    if (c[0] && !c[1] && !c[3])
        return c[2] ? "UTF-16LE" : "UTF-32LE";
    return !c[0] && c[1] && !c[2] && c[3] ? "UTF-16BE" : NULL;
}

/* How many characters are an LF, of so many bytes each, with that one at `at` and NULs beside it. */
static size_t wide_ends(struct bytes s, size_t width, size_t at)
{
    size_t n = 0;
    for (size_t i = 0; i + width <= s.len; i += width) {
        size_t nuls = 0;
        for (size_t k = 0; k < width; k++)
            nuls += k != at && !s.data[i + k];
        n += s.data[i + at] == '\n' && nuls == width - 1;
    }
    return n;
}

/* What the line ends at the beginning of a file say, where it can be looked at without reading on: its first
 * line may be empty, or begin with characters that have no NULs. */
static const char *encoding_of_ends(const struct text *t, size_t chunk)
{
    static const struct {
        const char *name;
        size_t width, at;
    } WIDE[] = {{"UTF-32LE", 4, 0}, {"UTF-32BE", 4, 3}, {"UTF-16LE", 2, 0}, {"UTF-16BE", 2, 1}};
    uint8_t sample[4096];
    off_t at = ftello(t->file);
    ssize_t len = at < 0 ? -1 : pread(fileno(t->file), sample, sizeof sample, at - (off_t)chunk);
    size_t ends = 0;
    for (ssize_t i = 0; i < len; i++)
        ends += sample[i] == '\n';
    for (size_t i = 0; i < sizeof WIDE / sizeof *WIDE && ends > 0; i++)
        if (2 * wide_ends(bytes_of(sample, (size_t)len), WIDE[i].width, WIDE[i].at) > ends)
            return WIDE[i].name;
    return NULL;
}

/* Converts what it is given and what was left over; a character that is not whole waits. */
static int convert(struct text *t, struct bytes more)
{
    int rc = buf_append(&t->rest, more);
    char *in = (char *)t->rest.data;
    size_t left = t->rest.len;
    while (rc == KV_OK && left > 0) {
        rc = buf_reserve(&t->decoded, left + 16);
        if (rc != KV_OK)
            return rc;
        char *out = (char *)t->decoded.data + t->decoded.len;
        size_t room = t->decoded.cap - t->decoded.len;
        size_t done = iconv(t->converter, &in, &left, &out, &room);
        t->decoded.len = t->decoded.cap - room;
        if (done == (size_t)-1 && errno == EINVAL)
            break;
        t->broken = done == (size_t)-1 && errno != E2BIG;
        if (t->broken) /* the lines in front of it are whole */
            break;
    }
    if (left > 0)
        memmove(t->rest.data, in, left);
    t->rest.len = left;
    return rc;
}

/* The first bytes of the file decide how the others are read. */
static int begin(struct text *t, struct bytes *chunk)
{
    t->begun = true;
    const char *found = t->encoding ? NULL : marked_encoding(chunk->data, chunk->len);
    if (!found && !t->encoding)
        found = encoding_of_ends(t, chunk->len);
    if (found) {
        t->encoding = found;
        t->converter = iconv_open("UTF-8", found);
        t->split = true;
        if (t->converter == NO_CONVERTER)
            return KV_E_MALFORMED;
    } else if (t->converter == NO_CONVERTER && t->ended && memchr(chunk->data, '\r', chunk->len)) {
        t->split = true; /* not one LF in the whole file */
    }
    return KV_OK;
}

/* Up to the next LF byte, which in UTF-16 may be half a character. 1, 0 or an error. */
static int read_chunk(struct text *t, struct bytes *chunk)
{
    ssize_t n = getline(&t->chunk, &t->cap, t->file);
    if (n < 0) {
        t->ended = true;
        return ferror(t->file) ? KV_E_IO : 0;
    }
    t->bytes += (uint64_t)n;
    t->ended = t->chunk[n - 1] != '\n';
    *chunk = bytes_of(t->chunk, (size_t)n);
    return 1;
}

/* The line at t->at, where it is whole. CR ends lines only in a file that has no LF. */
static bool take_decoded(struct text *t, struct bytes *line)
{
    size_t left = t->decoded.len - t->at;
    const uint8_t *from = t->decoded.data + t->at;
    const uint8_t *end = left ? memchr(from, t->lines_by_cr ? '\r' : '\n', left) : NULL;
    if (!end && t->ended && left && t->number == 0 && memchr(from, '\r', left)) {
        t->lines_by_cr = true;
        end = memchr(from, '\r', left);
    }
    if (!end && (!t->ended || left == 0))
        return false;
    size_t n = end ? (size_t)(end - from) : left;
    *line = bytes_of(from, n);
    t->at += n + (end ? 1 : 0);
    return true;
}

static int next_decoded(struct text *t, struct bytes *line)
{
    struct bytes chunk;
    while (!take_decoded(t, line)) {
        if (t->broken || t->ended)
            return t->broken || t->rest.len ? KV_E_MALFORMED : 0;
        if (t->at > 0) { /* its lines are done with */
            memmove(t->decoded.data, t->decoded.data + t->at, t->decoded.len - t->at);
            t->decoded.len -= t->at;
            t->at = 0;
        }
        int rc = read_chunk(t, &chunk);
        rc = rc == 1 ? convert(t, chunk) : rc;
        if (rc != KV_OK)
            return rc;
    }
    return 1;
}

static int next_line(struct text *t, struct bytes *line)
{
    if (t->begun)
        return t->split ? next_decoded(t, line) : read_chunk(t, line);
    int rc = read_chunk(t, line);
    if (rc == 1)
        rc = begin(t, line) == KV_OK ? 1 : KV_E_MALFORMED;
    if (rc != 1 || !t->split)
        return rc;
    rc = t->converter == NO_CONVERTER ? buf_append(&t->decoded, *line) : convert(t, *line);
    return rc == KV_OK ? next_decoded(t, line) : rc;
}

int text_next(struct text *t, struct bytes *line)
{
    int rc = next_line(t, line);
    if (rc != 1)
        return rc;
    t->number++;
    t->lacks_newline = !t->split && line->len > 0 && line->data[line->len - 1] != '\n';
    if (line->len > 0 && line->data[line->len - 1] == '\n')
        line->len--;
    bool cr = line->len > 0 && line->data[line->len - 1] == '\r';
    line->len -= cr;
    if (t->number > 1)
        return 1;
    t->windows = cr || t->converter != NO_CONVERTER;
    if (bytes_starts_with(*line, bytes_of(UTF8_MARK, sizeof UTF8_MARK))) {
        *line = bytes_of(line->data + sizeof UTF8_MARK, line->len - sizeof UTF8_MARK);
        t->windows = true;
    }
    return 1;
}

static int convert_whole(struct buf *text, const char *encoding)
{
    struct text t;
    int rc = text_init(&t, NULL, encoding) == KV_OK ? convert(&t, buf_bytes(text)) : KV_E_MALFORMED;
    if (rc == KV_OK)
        rc = t.rest.len > 0 ? KV_E_MALFORMED : buf_set(text, buf_bytes(&t.decoded));
    text_deinit(&t);
    return rc;
}

int text_to_utf8(struct buf *text, size_t convert_max_bytes)
{
    const char *encoding = marked_encoding(text->data, text->len);
    if (encoding && text->len > convert_max_bytes)
        return KV_E_TOO_LARGE;
    int rc = encoding ? convert_whole(text, encoding) : KV_OK;
    if (rc == KV_OK && bytes_starts_with(buf_bytes(text), bytes_of(UTF8_MARK, sizeof UTF8_MARK))) {
        text->len -= sizeof UTF8_MARK;
        memmove(text->data, text->data + sizeof UTF8_MARK, text->len);
    }
    return rc;
}
