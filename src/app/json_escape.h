/* Escapes the content of a JSON string. It neither allocates memory nor validates UTF-8. */
#ifndef APP_JSON_ESCAPE_H
#define APP_JSON_ESCAPE_H

#include <stdio.h>

#include "base/bytes.h"

#define JSON_ESCAPE_MAX_BYTES 6u /* The longest output for one byte. */

/* JSON allows several spellings, and each released output keeps its own. */
enum json_escapes {
    JSON_ESCAPES_BASIC, /* A quote or backslash gets a backslash, and a control character becomes a number. */
    JSON_ESCAPES_SHORT, /* As Jansson does, it also uses \n and the like, and upper-case digits. */
    JSON_ESCAPES_ASCII, /* Bytes above 0x7e become numbers too. */
    JSON_ESCAPES_NUMERIC, /* Quotes and backslashes become numbers too. */
};

/* Returns the length of the output, which is not terminated. */
size_t json_escape(enum json_escapes style, struct bytes text, char *out);
void json_escape_print(enum json_escapes style, const char *text, FILE *out);

#endif
