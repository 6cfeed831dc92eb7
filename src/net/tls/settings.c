#include "net/tls/settings.h"

#define SPACES " \t\r"

struct bytes settings_find(const char *text, const char *name)
{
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
