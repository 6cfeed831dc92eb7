#include "net/tls/settings.h"

#define SPACES          " \t\r"
#define BYTE_ORDER_MARK "\xEF\xBB\xBF"

struct bytes settings_find(const char *text, const char *name)
{
    if (bytes_starts_with(bytes_str(text), bytes_str(BYTE_ORDER_MARK)))
        text += strlen(BYTE_ORDER_MARK);
    for (const char *line = text; *line; line += strcspn(line, "\n"), line += *line == '\n') {
        if (strncmp(line, name, strlen(name)) != 0)
            continue;
        const char *value = line + strlen(name);
        value += strspn(value, SPACES);
        if (*value++ != '=')
            continue;
        value += strspn(value, SPACES);
        size_t len = strcspn(value, "\n");
        while (len && strchr(SPACES, value[len - 1]))
            len--;
        return bytes_of(value, len);
    }
    return bytes_str("");
}
