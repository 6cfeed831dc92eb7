/* Serves the files that `make playground` has built, so that the page of a local cluster can link to them. */
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "gate/lab/lab.h"

#define FILE_MAX_BYTES (8u << 20)
#define NAME_LETTERS   "abcdefghijklmnopqrstuvwxyz0123456789_-"

static const struct {
    const char *extension, *type;
} TYPES[] = {
    {".html", "text/html; charset=utf-8"},
    {".css", "text/css; charset=utf-8"},
    {".js", "text/javascript; charset=utf-8"},
    {".txt", "text/plain; charset=utf-8"},
    {".wasm", "application/wasm"},
};

/* Only a plain name with a known extension has a type, so no request can leave the folder. */
static const char *media_type(const char *name)
{
    size_t stem = strspn(name, NAME_LETTERS);
    for (size_t i = 0; stem && i < sizeof TYPES / sizeof TYPES[0]; i++)
        if (strcmp(name + stem, TYPES[i].extension) == 0)
            return TYPES[i].type;
    return NULL;
}

/* The gateway is build/MODE/kvgate, and the folder is build/playground. O_NONBLOCK keeps a FIFO from blocking the loop. */
static int open_file(const struct gate *gate, const char *name)
{
    char program[PATH_MAX], path[PATH_MAX];
    size_t len = sizeof program;
    if (!gate->o->lab || uv_exepath(program, &len) != 0)
        return -1;
    const char *slash = strrchr(program, '/');
    if (!slash || (size_t)snprintf(path, sizeof path, "%.*s/../playground/%s", (int)(slash - program),
                                   program, name) >= sizeof path)
        return -1;
    return open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
}

static bool read_file(const struct gate *gate, const char *name, struct buf *out)
{
    int fd = open_file(gate, name);
    if (fd < 0)
        return false;
    struct stat info;
    bool ok = fstat(fd, &info) == 0 && S_ISREG(info.st_mode) && info.st_size <= FILE_MAX_BYTES &&
              buf_reserve(out, (size_t)info.st_size) == KV_OK &&
              read(fd, out->data, (size_t)info.st_size) == info.st_size;
    if (ok)
        out->len = (size_t)info.st_size;
    (void)close(fd);
    return ok;
}

bool playground_is_built(const struct gate *gate)
{
    int fd = open_file(gate, "kvsim.wasm");
    if (fd >= 0)
        (void)close(fd);
    return fd >= 0;
}

void http_playground(struct http_request *q)
{
    char name[64] = "";
    if (q->rest.len && q->rest.len < sizeof name)
        memcpy(name, q->rest.data, q->rest.len);
    const char *type = strlen(name) == q->rest.len ? media_type(name) : NULL;
    struct buf content = {0};
    /* The playground's navigation reads this list, and the gateway also has the lesson. */
    if (type && strcmp(name, "pages.txt") == 0 && playground_is_built(q->gate))
        http_answer(q, MHD_HTTP_OK, type, bytes_str("lesson playground\n"));
    else if (type && read_file(q->gate, name, &content))
        http_answer(q, MHD_HTTP_OK, type, buf_bytes(&content));
    else
        http_fail(q, KV_E_NOT_FOUND,
                  "there is no such file; the playground needs `make playground` and a gateway with --lab",
                  NULL);
    buf_deinit(&content);
}
