/* Keys on the command line. A key is any bytes; a word cannot hold a NUL, and a line no newline. So what
 * kvcli prints as a key is the key itself where that is one harmless line, else $'...' with the escapes that
 * a shell reads so: $'two\nlines'. Wherever kvcli takes a key it takes that form too. */
#ifndef CMD_KVCLI_KEY_H
#define CMD_KVCLI_KEY_H

#include "base/buf.h"

/* Appends the key as it is printed. `whole`: for a reader that takes any byte but NUL (scan -0), so that only
 * what a word cannot say is written in the other form. */
int key_print(struct bytes key, bool whole, struct buf *out);

/* As key_print, but a negative number stays as it is, because no command takes it for an option. */
int key_print_value(struct bytes value, struct buf *out);

/* Appends the form $'...', whatever the bytes are. */
int key_print_quoted(struct bytes key, struct buf *out);

/* Appends the key that a word means: the word itself, or what is in $'...'. */
int key_parse(const char *word, struct buf *out);

/* As key_parse, for a field of a line that scan --values has printed. */
int key_parse_field(struct bytes field, struct buf *out);

/* Where a $'...' that begins here ends (behind its quote); NULL: it does not. */
const char *key_quoted_end(const char *text);

#endif
