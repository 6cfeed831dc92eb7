#include "gate/users.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>

#include "base/hash.h"
#include "base/map.h"
#include "app/file.h"
#include "app/typed.h"
#include "gate/word.h"
#include "kv_error.h"

struct table {
    struct user *all;
    uint32_t count;
    struct map by_name; /* the hash of a name -> its entry in `all` */
};

struct users {
    char path[4096];
    struct stat file; /* when it was read */
    struct table table;
    enum users_file_state state; /* The outcome of the last reload. */
};

/* ---- the file ---- */

static bool take_hex(struct bytes text, uint8_t *out, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        int high = text.len == 2 * size ? hex_digit(text.data[2 * i]) : -1,
            low = high >= 0 ? hex_digit(text.data[2 * i + 1]) : -1;
        if (low < 0)
            return false;
        out[i] = (uint8_t)(high << 4 | low);
    }
    return true;
}

/* A prefix may have colons; what stands behind it has none. */
static bool take_line(char *line, struct user *out)
{
    char uri[USERS_LINE_MAX + 32], *role = strchr(line, ':'), *hash = strrchr(line, ':'), *salt;
    *out = (struct user){.credential = hash64(bytes_str(line)) | 1};
    if (!role || hash == role)
        return false;
    *role++ = *hash++ = 0;
    salt = strrchr(role, ':');
    if (!salt)
        return false;
    *salt++ = 0;
    (void)snprintf(uri, sizeof uri, "gureum:client:%s", role);
    return identity_parse(bytes_str(line), bytes_str(uri), &out->who) == KV_OK &&
           take_hex(bytes_str(salt), out->salt, sizeof out->salt) &&
           take_hex(bytes_str(hash), out->hash, sizeof out->hash);
}

static void table_deinit(struct table *t)
{
    map_deinit(&t->by_name);
    free(t->all);
}

/* Returns 0, or the number of the first line that cannot be used, and its problem. */
static uint32_t read_entries(FILE *f, struct table *t, const char **problem)
{
    struct typed text;
    bool valid = true;
    typed_init(&text, f);
    for (char *line; valid && (line = typed_entry(&text));) {
        struct user *more = realloc(t->all, (t->count + 1) * sizeof *more);
        t->all = more ? more : t->all;
        valid = more && strlen(line) < USERS_LINE_MAX && take_line(line, &t->all[t->count++]);
    }
    uint32_t bad_line = valid && !text.problem ? 0 : (uint32_t)text.number;
    *problem = text.problem ? text.problem : "invalid entry; create entries with 'gureum certs user'";
    typed_deinit(&text);
    return bad_line;
}

/* The first entry of a name counts. An unchanged entry keeps its verified password. */
static int index_entries(const struct users *u, struct table *t)
{
    int rc = KV_OK;
    for (uint32_t i = t->count; i-- > 0 && rc == KV_OK;) {
        struct bytes name = bytes_str(t->all[i].who.name);
        const struct user *old = users_find(u, name);
        if (old && old->credential == t->all[i].credential)
            t->all[i] = *old;
        rc = map_set(&t->by_name, hash64(name), &t->all[i]);
    }
    return rc;
}

static void describe_repeats(const struct users *u, char warning[USERS_ERROR_MAX])
{
    warning[0] = 0;
    for (uint32_t i = 0; i < u->table.count && !warning[0]; i++) {
        const struct user *entry = &u->table.all[i];
        if (!users_still_valid(u, entry->who.name, entry->credential))
            (void)snprintf(warning, USERS_ERROR_MAX,
                           "user %s has several lines, and only the first counts; a user has one role, "
                           "prefix and password, so keep one line, or run 'gureum certs user %s'",
                           entry->who.name, entry->who.name);
    }
}

int users_reload(struct users *u, char error[USERS_ERROR_MAX])
{
    struct table t = {0};
    u->state = USERS_FILE_UNREADABLE;
    FILE *f = stat(u->path, &u->file) == 0 ? file_open(u->path) : NULL;
    if (!f) {
        (void)snprintf(error, USERS_ERROR_MAX, "%.250s cannot be read", u->path);
        return KV_E_IO;
    }
    const char *problem;
    uint32_t bad_line = read_entries(f, &t, &problem);
    (void)fclose(f);
    int rc = bad_line ? KV_E_INVALID : index_entries(u, &t);
    if (rc == KV_OK) {
        table_deinit(&u->table);
        u->table = t;
        describe_repeats(u, error);
        u->state = *error ? USERS_FILE_REPEATED : USERS_FILE_OK;
        return KV_OK;
    }
    if (bad_line)
        (void)snprintf(error, USERS_ERROR_MAX, "%.200s, line %u: %s", u->path, bad_line, problem);
    else
        (void)snprintf(error, USERS_ERROR_MAX, "out of memory");
    table_deinit(&t);
    return rc;
}

int users_load(const char *path, struct users **out, char error[USERS_ERROR_MAX])
{
    struct users *u = calloc(1, sizeof *u);
    if (!u)
        return KV_E_NO_MEMORY;
    (void)snprintf(u->path, sizeof u->path, "%s", path);
    int rc = users_reload(u, error);
    if (rc == KV_OK)
        *out = u;
    else
        free(u);
    return rc;
}

void users_free(struct users *u)
{
    if (u)
        table_deinit(&u->table);
    free(u);
}

bool users_file_changed(const struct users *u)
{
    struct stat now;
    if (stat(u->path, &now) != 0)
        return false;
    /* cp and scp empty a file before they fill it. Reading it at that moment would disconnect every user. */
    if (now.st_size == 0 && now.st_ino == u->file.st_ino && labs(time(NULL) - now.st_ctime) <= 1)
        return false;
    return now.st_ino != u->file.st_ino || now.st_size != u->file.st_size ||
           now.st_ctim.tv_sec != u->file.st_ctim.tv_sec || now.st_ctim.tv_nsec != u->file.st_ctim.tv_nsec;
}

/* A missing file causes no reload. */
enum users_file_state users_file_state(const struct users *u)
{
    struct stat now;
    return stat(u->path, &now) == 0 ? u->state : USERS_FILE_UNREADABLE;
}

struct user *users_find(const struct users *u, struct bytes name)
{
    struct user *user = map_get(&u->table.by_name, hash64(name));
    return user && bytes_eq(name, bytes_str(user->who.name)) ? user : NULL;
}

bool users_still_valid(const struct users *u, const char *name, uint64_t credential)
{
    const struct user *user = users_find(u, bytes_str(name));
    return user && user->credential == credential;
}

/* ---- a new one ---- */

static void print_hex(const uint8_t *data, size_t len)
{
    for (size_t i = 0; i < len; i++)
        printf("%02x", data[i]);
}

int users_print_line(const char *name, const char *role, const char *prefix)
{
    char password[USERS_LINE_MAX];
    uint8_t salt[PASSWORD_SALT_BYTES], hash[PASSWORD_HASH_BYTES];
    bool whole = fgets(password, sizeof password, stdin) && (strchr(password, '\n') || feof(stdin));
    password[whole ? strcspn(password, "\r\n") : 0] = 0;
    if (!password[0] || password_make(bytes_str(password), salt, hash) != KV_OK) {
        fprintf(stderr, "kvgate: expected a password as one line on standard input\n");
        return 2;
    }
    printf("%s:%s:%s:", name, role, prefix);
    print_hex(salt, sizeof salt);
    putchar(':');
    print_hex(hash, sizeof hash);
    putchar('\n');
    return 0;
}
