/* Reads text line by line. A file is in the encoding that its byte-order mark or else the caller names, and otherwise in
 * UTF-8. Lines end in LF, CR LF, or CR alone. */
#ifndef CMD_SHARED_TEXT_H
#define CMD_SHARED_TEXT_H

#include <iconv.h>
#include <stdio.h>

#include "base/buf.h"

#define TEXT_BYTES "none" /* as an encoding: take the bytes as they are */

struct text {
    FILE *file;
    const char *encoding; /* what it is read as; NULL: UTF-8 */
    uint64_t number;      /* of the line read last, from 1 */
    uint64_t bytes;       /* read so far */
    bool windows;         /* is converted, or its first line ends in CR LF */
    bool lacks_newline;   /* The file ends within the line read last. */
    /* Private. */
    iconv_t converter;
    char *chunk; /* of getline */
    size_t cap;
    struct buf decoded; /* the next line begins at `at` */
    size_t at;
    struct buf rest; /* a character that is not whole yet */
    bool ended, lines_by_cr;
};

/* `encoding`: any name that iconv knows, TEXT_BYTES, or NULL for UTF-8. KV_E_INVALID: no such encoding. */
int text_init(struct text *t, FILE *file, const char *encoding);
void text_deinit(struct text *t);

/* The next line, without its end; valid until the next call. 1: there is one, 0: the end, KV_E_IO (errno),
 * KV_E_MALFORMED: from here on it is not in t->encoding, KV_E_NO_MEMORY. Of the file no more is read than
 * this line, as long as nothing must be converted. */
int text_next(struct text *t, struct bytes *line);

/* text_next does not check a file without t->encoding, because a dump holds raw bytes. Other text must pass this check.
 * It rejects NUL bytes too, or else UTF-16 without a byte-order mark would pass for UTF-8. */
bool text_is_utf8(struct bytes text);

/* As text_next with that check, for a file without an --encoding option. An error sets `problem`, at line t->number. */
int text_next_utf8(struct text *t, struct bytes *line, const char **problem);

/* Decodes a text in memory by its byte-order mark. Returns KV_E_TOO_LARGE if more than `convert_max_bytes` need converting,
 * KV_E_MALFORMED, also for a NUL byte, or KV_E_NO_MEMORY. */
int text_to_utf8(struct buf *text, size_t convert_max_bytes);

#endif
