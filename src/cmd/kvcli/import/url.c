#include "cmd/kvcli/import/url.h"

#include <ctype.h>
#include <stdlib.h>

#define DEFAULT_PORT 6379

static const struct scheme {
    const char *prefix;
    bool tls;
} SCHEMES[] = {{"redis://", false}, {"rediss://", true}, {"valkey://", false}, {"valkeys://", true}};

static const struct scheme *scheme_of(const char *text)
{
    for (size_t i = 0; i < sizeof SCHEMES / sizeof *SCHEMES; i++)
        if (strncmp(text, SCHEMES[i].prefix, strlen(SCHEMES[i].prefix)) == 0)
            return &SCHEMES[i];
    return NULL;
}

bool is_redis_url(const char *text)
{
    return scheme_of(text) != NULL;
}

bool may_hold_redis_password(const char *line)
{
    while (*line && !is_redis_url(line))
        line++;
    return strchr(line, '@') != NULL;
}

/* Ends `text` at the first `separator`, and returns what follows it, or NULL. */
static char *split(char *text, char separator)
{
    char *at = strchr(text, separator);
    if (at)
        *at++ = '\0';
    return at;
}

static bool decode_percents(char *text)
{
    char *to = text;
    for (const char *from = text; *from; from++, to++) {
        *to = *from;
        if (*from != '%')
            continue;
        if (!isxdigit((unsigned char)from[1]) || !isxdigit((unsigned char)from[2]))
            return false;
        *to = (char)strtol((char[]){from[1], from[2], '\0'}, NULL, 16);
        if (!*to)
            return false;
        from += 2;
    }
    *to = '\0';
    return true;
}

/* Returns -1 unless the text is a number up to `max`. */
static long parse_number(const char *text, long max)
{
    char *end;
    long number = strtol(text, &end, 10);
    return isdigit((unsigned char)*text) && !*end && number <= max ? number : -1;
}

/* As in redis-cli, a single word before the @ is the password. If the password is already known, that word is the user. */
static const char *parse_login(char *text, struct redis_url *out)
{
    char *password = split(text, ':');
    if (!decode_percents(text) || (password && !decode_percents(password)))
        return "the user or the password has an invalid % escape; write a percent sign as %25";
    bool names_user = password || out->password;
    out->user = names_user && *text ? text : NULL;
    password = names_user ? password : text;
    if (password && *password)
        out->password = password;
    return NULL;
}

static const char *parse_address(char *text, struct redis_url *out)
{
    bool bracketed = *text == '[';
    char *rest = bracketed ? split(text, ']') : text;
    if (!rest || (bracketed && *rest && *rest != ':'))
        return "an IPv6 address must be written as [ADDRESS]:PORT";
    const char *port_text = split(rest, ':');
    long port = port_text ? parse_number(port_text, UINT16_MAX) : DEFAULT_PORT;
    out->host = text + bracketed;
    out->port = (uint16_t)port;
    if (!*out->host)
        return "the URL has no host; is a shell variable unset?";
    return port > 0 ? NULL : "the port must be a number from 1 to 65535";
}

static const char *parse_query(char *text, struct redis_url *out)
{
    for (char *next; text; text = next) {
        next = split(text, '&');
        char *value = split(text, '=');
        const char **file = strcmp(text, "cacert") == 0 ? &out->files.authority
                            : strcmp(text, "cert") == 0 ? &out->files.certificate
                            : strcmp(text, "key") == 0  ? &out->files.private_key
                                                        : NULL;
        if (!out->tls || !file || !value || !*value || !decode_percents(value))
            return "the only parameters are cacert=FILE, cert=FILE and key=FILE, and they need rediss:// or "
                   "valkeys://";
        *file = value;
    }
    return NULL;
}

/* The login ends at the last @, so that a password with an unescaped @, / or ? is not taken for a host and printed. */
const char *redis_url_parse(char *text, const char *default_password, struct redis_url *out)
{
    const struct scheme *scheme = scheme_of(text);
    if (!scheme)
        return "the URL must begin with redis://, rediss://, valkey:// or valkeys://; to import a file, use "
               "kvcli load";
    *out = (struct redis_url){.tls = scheme->tls, .database = URL_ALL_DATABASES};
    out->password = default_password && *default_password ? default_password : NULL;
    char *login = strchr(text, '/') + 2, *at = strrchr(login, '@'), *address = at ? at + 1 : login;
    if (at)
        *at = '\0';
    char *query = split(address, '?');
    const char *database = split(address, '/');
    if (database && *database && (out->database = (int32_t)parse_number(database, INT32_MAX)) < 0)
        return "the database, after the last /, must be a number";
    const char *problem = at ? parse_login(login, out) : NULL;
    problem = problem ? problem : parse_address(address, out);
    return problem ? problem : parse_query(query, out);
}
