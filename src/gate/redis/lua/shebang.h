/* The optional first line of a script, such as `#!lua flags=no-writes,allow-oom`. */
#ifndef GATE_LUA_SHEBANG_H
#define GATE_LUA_SHEBANG_H

#include "base/bytes.h"

#define SHEBANG_ERROR_BYTES 160u

enum shebang {
    SHEBANG_NONE,
    SHEBANG_WRITES,
    SHEBANG_NO_WRITES,
    SHEBANG_INVALID,
    SHEBANG_TOO_LONG,
};

/* Fills `error` with an error reply's text if the line is invalid or too long. */
enum shebang shebang_parse(struct bytes source, char error[SHEBANG_ERROR_BYTES]);

/* The source without that line. The newline stays, so that line numbers are right. */
struct bytes shebang_skip(struct bytes source);

#endif
