/* The engine's C interface reports errors as texts only; what kind they are is in their beginning, and for a
 * full disk in the system's own words inside.
 *
 * An error of permissions, file descriptors or memory is never treated as damage. */
#include "server/storage/engine/engine.h"

#include <errno.h>
#include <stdio.h>

/* File descriptors belong to the process, so the count does too. */
static atomic_uint_least64_t descriptor_failures;
static _Thread_local char last_error[STORE_ERROR_MAX];

uint64_t store_descriptor_failures(void)
{
    return descriptor_failures;
}

const char *store_last_error(void)
{
    return last_error;
}

static bool begins(const char *text, const char *with)
{
    return strncmp(text, with, strlen(with)) == 0;
}

/* "IO error: No space left on device: ..." has a class of its own in the engine; an exceeded quota is any
 * other i/o error to it, so there only errno's sentence tells. */
static bool is_full(const char *text)
{
    return begins(text, "IO error: No space left") || strstr(text, ": No space left on device") ||
           strstr(text, ": Disk quota exceeded") || begins(text, "Space limit reached");
}

/* EMFILE, or ENFILE ("... in system"). */
static bool lacks_descriptors(const char *text)
{
    return strstr(text, ": Too many open files");
}

static bool lacks_permission(const char *text)
{
    return strstr(text, ": Permission denied") || strstr(text, ": Operation not permitted") ||
           strstr(text, ": Read-only file system");
}

bool engine_error_is_external(const char *text)
{
    return is_full(text) || lacks_descriptors(text) || lacks_permission(text) ||
           strstr(text, ": Cannot allocate memory");
}

bool engine_error_is_damage(const char *text)
{
    return !engine_error_is_external(text) &&
           (begins(text, "Corruption") || strstr(text, ": Input/output error") ||
            strstr(text, ": No such file or directory"));
}

/* RocksDB also looks for a missing table under the extension of its earlier releases. */
bool engine_error_names_table(const char *text)
{
    return strstr(text, ".sst") || strstr(text, ".ldb");
}

/* An error in a table's footer may name no file. An I/O error without a table's name is one of the log. */
bool engine_error_may_concern_table(const char *text)
{
    return engine_error_is_damage(text) && (engine_error_names_table(text) || begins(text, "Corruption"));
}

/* A lack of file descriptors passes as a lack of space does, so the store refuses writes and recovers in the same way. */
static int classify(const char *text)
{
    if (begins(text, "Result incomplete"))
        return KV_E_AGAIN; /* not in the cache, and the reader would not wait for the disk */
    snprintf(last_error, sizeof last_error, "%s", text);
    if (lacks_descriptors(text))
        descriptor_failures++;
    if (is_full(text) || lacks_descriptors(text))
        return KV_E_FULL;
    return begins(text, "Corruption") && !engine_error_is_external(text) ? KV_E_CORRUPT : KV_E_IO;
}

int engine_status(char *error)
{
    if (!error)
        return KV_OK;
    int status = classify(error);
    rocksdb_free(error);
    return status;
}

/* The lock of another process, or of another open store in this one. */
static bool is_locked(const char *text)
{
    return begins(text, "IO error: While lock file:") ||
           begins(text, "IO error: lock hold by current process");
}

/* At open a file that is not there is damage too: something that the store's own lists name has gone. */
static int classify_open(const char *text)
{
    if (lacks_permission(text))
        return KV_E_NOT_PERMITTED;
    if (engine_error_is_external(text))
        return classify(text);
    if (is_locked(text))
        return KV_E_BUSY;
    if (begins(text, "IO error: No such file"))
        return KV_E_CORRUPT;
    if (begins(text, "Invalid argument") || begins(text, "Not implemented"))
        return KV_E_VERSION;
    return classify(text);
}

static int errno_status(int error_number)
{
    switch (error_number) {
    case EMFILE:
    case ENFILE: descriptor_failures++; return KV_E_FULL;
    case ENOSPC:
    case EDQUOT: return KV_E_FULL;
    case EACCES:
    case EPERM:
    case EROFS: return KV_E_NOT_PERMITTED;
    case ENOENT:
    case ENOTDIR:
    case ENAMETOOLONG:
    case ELOOP: return KV_E_INVALID;
    case ENOMEM: return KV_E_NO_MEMORY;
    default: return KV_E_IO;
    }
}

int errno_refusal(char error[STORE_ERROR_MAX], const char *what, const char *path, int error_number)
{
    snprintf(error, STORE_ERROR_MAX, "%s %s: %s", what, path, strerror(error_number));
    snprintf(last_error, sizeof last_error, "%s", error);
    return errno_status(error_number);
}

int damage_refusal(char error[STORE_ERROR_MAX], const char *dir, const char *detail)
{
    snprintf(
        error, STORE_ERROR_MAX,
        "the store in %s is damaged and may have lost acknowledged writes; put back any file that was "
        "moved, or move the directory away and start the node with --join --replace, or restore a backup "
        "into a new cluster if no other replica is left (%s)",
        dir, detail);
    /* RocksDB reports a missing table under the extension of its earlier releases. */
    for (char *at = error; (at = strstr(at, ".ldb: ")) != NULL;)
        memcpy(at, ".sst", strlen(".sst"));
    return KV_E_CORRUPT;
}

int engine_open_status(const char *dir, char *error, char sentence[STORE_ERROR_MAX])
{
    if (!error)
        return KV_OK;
    int status = classify_open(error);
    char engine[ENGINE_NAME_MAX];
    dir_engine(dir, engine);
    if (status == KV_E_CORRUPT) {
        status = format_is_newer(engine) ? format_refuse(dir, engine, error, sentence)
                                         : damage_refusal(sentence, dir, error);
        rocksdb_free(error);
        return status;
    }
    const char *format = "cannot open the store in %s: %s";
    switch (status) {
    case KV_E_BUSY: format = "the store in %s is in use by another process (%s)"; break;
    case KV_E_FULL:
        format =
            lacks_descriptors(error)
                ? "no file descriptor is free to open the store in %s; raise the limit of open files (%s)"
                : "no space left on the disk to open the store in %s; free some space (%s)";
        break;
    case KV_E_VERSION:
        format = "the store in %s was written by another version of Gureum or RocksDB (%s)";
        break;
    default: break;
    }
    /* NOLINTNEXTLINE(clang-diagnostic-format-nonliteral): one of the literals above */
    snprintf(sentence, STORE_ERROR_MAX, format, dir, error);
    rocksdb_free(error);
    return status;
}
