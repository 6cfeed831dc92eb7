#include "gate/redis/lua/shebang.h"

#include <stdio.h>

#include "gate/word.h"

#define LINE_MAX_BYTES 4096u /* The gateway parses the line on its event loop. */
#define QUOTED_MAX     64u

struct bytes shebang_skip(struct bytes source)
{
    const uint8_t *end =
        bytes_starts_with(source, bytes_str("#!")) ? memchr(source.data, '\n', source.len) : NULL;
    return end ? bytes_of(end, source.len - (size_t)(end - source.data)) : source;
}

static bool is_comma(uint8_t c)
{
    return c == ',';
}

/* Takes the text before the next separator, and drops the separator. */
static struct bytes take_token(struct bytes *text, bool (*is_separator)(uint8_t))
{
    struct bytes token = bytes_of(text->data, 0);
    while (token.len < text->len && !is_separator(text->data[token.len]))
        token.len++;
    size_t used = token.len + (token.len < text->len);
    *text = bytes_of(text->data + used, text->len - used);
    return token;
}

static enum shebang invalid(char error[SHEBANG_ERROR_BYTES], const char *text, struct bytes token)
{
    (void)snprintf(error, SHEBANG_ERROR_BYTES, "%s%.*s", text,
                   (int)(token.len < QUOTED_MAX ? token.len : QUOTED_MAX), (const char *)token.data);
    return SHEBANG_INVALID;
}

/* These flags concern Redis's replicas, eviction and cluster mode, so they have no effect here. */
static bool is_ignored(struct bytes flag)
{
    static const char *const FLAGS[] = {"allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"};
    for (size_t i = 0; i < sizeof FLAGS / sizeof *FLAGS; i++)
        if (bytes_eq(flag, bytes_str(FLAGS[i])))
            return true;
    return false;
}

enum shebang shebang_parse(struct bytes source, char error[SHEBANG_ERROR_BYTES])
{
    const struct bytes prefix = bytes_str("flags=");
    enum shebang result = SHEBANG_WRITES;
    if (!bytes_starts_with(source, bytes_str("#!")))
        return SHEBANG_NONE;
    struct bytes line = bytes_of(source.data, source.len - shebang_skip(source).len);
    if (line.len == 0)
        return invalid(error, "ERR Invalid script shebang", line);
    if (line.len > LINE_MAX_BYTES) {
        (void)invalid(error, "a script's shebang line is limited to 4096 bytes: ", line);
        return SHEBANG_TOO_LONG;
    }
    struct bytes engine = take_token(&line, word_is_space);
    if (!bytes_eq(engine, bytes_str("#!lua")))
        return invalid(error, "ERR Unexpected engine in script shebang: ", engine);
    while (line.len) {
        struct bytes option = take_token(&line, word_is_space);
        if (option.len == 0)
            continue;
        if (!bytes_starts_with(option, prefix))
            return invalid(error, "ERR Unknown lua shebang option: ", option);
        for (struct bytes flags = bytes_of(option.data + prefix.len, option.len - prefix.len); flags.len;) {
            struct bytes flag = take_token(&flags, is_comma);
            if (bytes_eq(flag, bytes_str("no-writes")))
                result = SHEBANG_NO_WRITES;
            else if (!is_ignored(flag))
                return invalid(error, "ERR Unexpected flag in script shebang: ", flag);
        }
    }
    return result;
}
