#include "gate/users.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>

#include "base/hash.h"
#include "base/map.h"
#include "app/file.h"
#include "app/typed.h"
#include "kv_error.h"

struct table {
    struct user *all;
    uint32_t count;
    struct map by_name; /* the hash of a name -> its entry in `all` */
};

struct users {
    char path[4096];
    struct stat file;     /* when it was read */
    struct table of_file; /* Its `by_name` is unused. */
    const struct access_list *list;
    struct table table;          /* The users in force. */
    int64_t next_end_s;          /* When the first of them expires. */
    enum users_file_state state; /* The outcome of the last reload. */
};

/* ---- the file ---- */

static bool append(struct table *t, const struct user *user)
{
    struct user *more = realloc(t->all, (t->count + 1) * sizeof *more);
    t->all = more ? more : t->all;
    if (more)
        t->all[t->count++] = *user;
    return more != NULL;
}

static bool take_line(const char *line, struct user *out)
{
    struct user_line parsed;
    if (!user_line_parse(line, &parsed))
        return false;
    *out = (struct user){.who = parsed.who, .credential = hash64(bytes_str(line)) | 1};
    memcpy(out->salt, parsed.salt, sizeof out->salt);
    memcpy(out->hash, parsed.hash, sizeof out->hash);
    return true;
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
        struct user user;
        valid = take_line(line, &user) && append(t, &user);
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

static bool append_listed(struct users *u, const struct access_entry *e, struct table *t)
{
    struct user user;
    const struct access_entry *paired = access_list_find(u->list, ACCESS_PAIRED, e->name);
    int64_t end_s = paired && *paired->data ? strtoll(paired->data, NULL, 10) : INT64_MAX;
    if (end_s <= time(NULL) || !take_line(e->data, &user))
        return true;
    u->next_end_s = end_s < u->next_end_s ? end_s : u->next_end_s;
    return append(t, &user);
}

/* A failure leaves no user in force, because the previous table may have one that was removed. */
static int compose(struct users *u)
{
    struct table t = {0};
    bool ok = true;
    u->next_end_s = INT64_MAX;
    for (const struct access_entry *e = NULL;
         ok && u->list && (e = access_list_next(u->list, ACCESS_USER, e));)
        ok = append_listed(u, e, &t);
    for (uint32_t i = 0; ok && i < u->of_file.count; i++)
        if (!u->list || !access_list_find(u->list, ACCESS_USER, u->of_file.all[i].who.name))
            ok = append(&t, &u->of_file.all[i]);
    ok = ok && index_entries(u, &t) == KV_OK;
    table_deinit(&u->table);
    if (!ok)
        table_deinit(&t);
    u->table = ok ? t : (struct table){0};
    return ok ? KV_OK : KV_E_NO_MEMORY;
}

int users_use_list(struct users *u, const struct access_list *list)
{
    u->list = list;
    return compose(u);
}

bool users_expire(struct users *u)
{
    if (time(NULL) < u->next_end_s)
        return false;
    (void)compose(u);
    return true;
}

bool users_are_none(const struct users *u)
{
    return u->table.count == 0;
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
    if (bad_line) {
        (void)snprintf(error, USERS_ERROR_MAX, "%.200s, line %u: %s", u->path, bad_line, problem);
        table_deinit(&t);
        return KV_E_INVALID;
    }
    table_deinit(&u->of_file);
    u->of_file = t;
    if (compose(u) != KV_OK) {
        (void)snprintf(error, USERS_ERROR_MAX, "out of memory");
        return KV_E_NO_MEMORY;
    }
    describe_repeats(u, error);
    u->state = *error ? USERS_FILE_REPEATED : USERS_FILE_OK;
    return KV_OK;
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
        users_free(u);
    return rc;
}

void users_free(struct users *u)
{
    if (!u)
        return;
    table_deinit(&u->of_file);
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

int users_print_line(const char *name, const char *role, const char *prefix)
{
    char password[USERS_LINE_MAX];
    struct buf line = {0};
    bool ok =
        user_line_read_password(password) && user_line_make(name, role, prefix, password, &line) == KV_OK;
    if (ok)
        puts((const char *)line.data);
    else
        fprintf(stderr, "kvgate: expected a password as one line on standard input\n");
    buf_deinit(&line);
    return ok ? 0 : 2;
}
