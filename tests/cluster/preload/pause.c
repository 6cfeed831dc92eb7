/* Stalls a TLS client just before it first sends the text $PAUSE_BEFORE. The client then creates the file $PAUSE_FILE, and goes on
 * when that file has been removed. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <dlfcn.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define POLL_US 10000

int SSL_write(void *ssl, const void *data, int len);

int SSL_write(void *ssl, const void *data, int len)
{
    static bool has_paused;
    const char *text = getenv("PAUSE_BEFORE"), *path = getenv("PAUSE_FILE");
    if (text && path && !has_paused && memmem(data, (size_t)len, text, strlen(text))) {
        has_paused = true;
        close(open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
        while (access(path, F_OK) == 0)
            usleep(POLL_US);
    }
    int (*next)(void *, const void *, int);
    *(void **)&next = dlsym(RTLD_NEXT, "SSL_write");
    return next(ssl, data, len);
}
