/* Text files as editors save them, line by line in UTF-8: with a byte-order mark or none, in UTF-16 or
 * UTF-32, or in any encoding that is named; ended by LF, CR LF, or CR alone. */
#ifndef CMD_SHARED_TEXT_H
#define CMD_SHARED_TEXT_H

#include <iconv.h>
#include <stdio.h>

#include "base/buf.h"

#define TEXT_BYTES "none" /* as an encoding: take the bytes as they are */

struct text {
    FILE *file;
    const char *encoding; /* what it is read as; NULL: UTF-8, or not known yet */
    uint64_t number;      /* of the line read last, from 1 */
    uint64_t bytes;       /* read so far */
    bool windows;         /* begins with a byte-order mark, or its first line ends in CR LF */
    bool lacks_newline;   /* The file ends within the line read last. Converted text is not checked. */
    /* Private. */
    iconv_t converter;
    char *chunk; /* of getline */
    size_t cap;
    struct buf decoded; /* what is converted or split at CR; the next line begins at `at` */
    size_t at;
    struct buf rest; /* a character that is not whole yet */
    bool begun, ended, split, lines_by_cr, broken;
};

/* `encoding`: any name that iconv knows, TEXT_BYTES, or NULL: found out. KV_E_INVALID: no such encoding. */
int text_init(struct text *t, FILE *file, const char *encoding);
void text_deinit(struct text *t);

/* From the beginning again. KV_E_IO: this file cannot. */
int text_rewind(struct text *t);

/* The next line, without its end; valid until the next call. 1: there is one, 0: the end, KV_E_IO (errno),
 * KV_E_MALFORMED: from here on it is not in t->encoding, KV_E_NO_MEMORY. Of the file no more is read than
 * this line, as long as nothing must be converted. */
int text_next(struct text *t, struct bytes *line);

/* The same for a text in memory: converts UTF-16 and UTF-32 to UTF-8, and removes a byte-order mark. Line ends stay as they
 * are. Returns KV_E_TOO_LARGE if more than `convert_max_bytes` need converting, KV_E_MALFORMED or KV_E_NO_MEMORY. */
int text_to_utf8(struct buf *text, size_t convert_max_bytes);

#endif
