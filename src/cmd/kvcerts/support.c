/* Messages, strings and files for the commands of kvcerts. */
#include <arpa/inet.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/arena.h"
#include "cmd/kvcerts/kvcerts.h"
#include "kv_error.h"
#include "model/addr.h"
#include "net/ca/ca.h"
#include "net/tls/whole_file.h"

#define FILE_MAX_BYTES (64u << 20)
#define HOST_LETTERS   "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-."

const char *me(void)
{
    const char *name = getenv("KEYS_NAME");
    return name && *name ? name : program_invocation_short_name;
}

static void report(const char *lead, const char *format, va_list args)
{
    const char *caller = getenv("KEYS_CALLER"); /* The user has typed another command of `gureum`. */
    (void)fflush(stdout);
    fprintf(stderr, "%s: %s", caller ? caller : me(), lead);
    vfprintf(stderr, format, args);
    fputc('\n', stderr);
}

#define REPORT(lead, format)        \
    do {                            \
        va_list args;               \
        va_start(args, format);     \
        report(lead, format, args); \
        va_end(args);               \
    } while (0)

void die(const char *format, ...)
{
    REPORT("", format);
    exit(1);
}

void wrong(const char *format, ...)
{
    REPORT("", format);
    fprintf(stderr, "Try: %s --help\n", me());
    exit(2);
}

void warn(const char *format, ...)
{
    REPORT("warning: ", format);
}

void must(int rc)
{
    if (rc != KV_OK)
        die("%s", kv_error_text(rc));
}

/* ---- Strings ---- */

char *text_of(struct bytes bytes)
{
    static struct arena strings = {.limit_bytes = SIZE_MAX / 2};
    char *copy = arena_alloc(&strings, bytes.len + 1);
    if (!copy)
        die("out of memory");
    *bytes_put((uint8_t *)copy, bytes) = 0;
    return copy;
}

char *text(const char *format, ...)
{
    char *made;
    va_list args;
    va_start(args, format);
    int len = vasprintf(&made, format, args);
    va_end(args);
    if (len < 0)
        die("out of memory");
    char *kept = text_of(bytes_of(made, (size_t)len));
    free(made);
    return kept;
}

char *text_from(struct buf *b)
{
    char *kept = text_of(buf_bytes(b));
    buf_deinit(b);
    return kept;
}

const char *date_text(const char *format, int64_t time_s)
{
    char date[64];
    struct tm parts;
    time_t when = (time_t)time_s;
    return text_of(bytes_of(date, strftime(date, sizeof date, format, gmtime_r(&when, &parts))));
}

bool words_have(const char *words, const char *word)
{
    return strstr(text(" %s ", words), text(" %s ", word)) != NULL;
}

const char *words_add(const char *words, const char *word)
{
    return !*word || words_have(words, word) ? words : text("%s%s%s", words, *words ? " " : "", word);
}

const char *words_first(const char *words)
{
    return text_of(bytes_of(words, strcspn(words, " ")));
}

const char *words_rest(const char *words)
{
    words += strcspn(words, " ");
    return words + (*words == ' ');
}

/* ---- Files ---- */

bool exists(const char *path)
{
    if (access(path, F_OK) == 0)
        return true;
    if (errno == EACCES)
        die("cannot read %s: %s; run the command with sudo", path, strerror(errno));
    return false;
}

char *read_file_if_any(const char *path)
{
    return exists(path) ? read_file(path) : NULL;
}

char *read_file(const char *path)
{
    struct buf content = {0};
    int error = whole_file_read(path, FILE_MAX_BYTES, &content);
    char *kept = text_from(&content);
    if (error)
        die("cannot read %s: %s", path, strerror(error));
    return kept;
}

void write_file(const char *path, const char *content, mode_t mode)
{
    struct buf old = {0};
    bool is_same =
        whole_file_read(path, FILE_MAX_BYTES, &old) == 0 && bytes_eq(buf_bytes(&old), bytes_str(content));
    buf_deinit(&old);
    int error = is_same ? 0 : whole_file_replace(path, bytes_str(content), mode);
    if (error)
        die("cannot write %s: %s", path, strerror(error));
}

void make_directory(const char *path)
{
    for (const char *end = path; *end;) {
        end = strchrnul(end + 1, '/');
        const char *parent = text_of(bytes_of(path, (size_t)(end - path)));
        if (mkdir(parent, 0700) != 0 && errno != EEXIST)
            die("cannot create the directory %s: %s", parent, strerror(errno));
    }
}

/* ---- Arguments ---- */

void check_certificate_name(const char *name)
{
    size_t stem = strlen(name) - strlen(strrchr(name, '.') ? strrchr(name, '.') : "");
    if (!name_ok(name) || strcmp(name, ".") == 0 || strcmp(name, "..") == 0)
        wrong("invalid name '%s': use 1 to 31 letters, digits, '.', '_' or '-'", name);
    if (bytes_starts_with(bytes_str(name), bytes_str("authority")))
        wrong("invalid name '%s': names that begin with 'authority' are reserved", name);
    if (strcmp(name, "crl.pem") == 0)
        wrong("invalid name '%s': it is reserved for the revocation list", name);
    if (strcmp(name + stem, ".invite") == 0)
        wrong("invalid name '%s': names that end with '.invite' are reserved", name);
}

void check_role(const struct options *o)
{
    if (!words_have("read write admin", o->role) || strchr(o->role, ' '))
        wrong("--role '%s': expected read, write or admin", o->role);
    if (strpbrk(o->prefix, "\r\n"))
        wrong("--prefix must not contain line breaks");
    if (strlen(o->prefix) > IDENTITY_PREFIX_MAX)
        wrong("--prefix must be at most %u bytes long", IDENTITY_PREFIX_MAX);
}

static bool is_host(const char *host)
{
    struct in6_addr address;
    if (inet_pton(AF_INET, host, &address) == 1 || inet_pton(AF_INET6, host, &address) == 1)
        return true;
    const char *name = strncmp(host, "*.", 2) == 0 ? host + 2 : host;
    return strlen(host) <= HOST_MAX_BYTES && !name[strspn(name, HOST_LETTERS)] &&
           name[strspn(name, "0123456789.")] && !strstr(text(".%s.", name), "..");
}

const char *check_hosts(char *const *hosts, int count)
{
    const char *list = "";
    for (int i = 0; i < count; i++) {
        if (!is_host(hosts[i]))
            wrong("'%s' is not a host name or an IP address (do not include a port)", hosts[i]);
        list = words_add(list, hosts[i]);
    }
    if (strlen(list) >= CA_HOSTS_BYTES)
        wrong("the host names must have fewer than %u bytes together", CA_HOSTS_BYTES);
    return list;
}
