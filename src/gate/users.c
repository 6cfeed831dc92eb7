#include "gate/users.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "cmd/shared/file.h"
#include "gate/word.h"
#include "kv_error.h"
#include "tls/password.h"

#define KNOWN_MAX   256u
#define KNOWN_MS    600000u
#define STRANGERS   256u
#define WAIT_MAX_MS 32000u
#define FROM_MAX    128u

struct user {
    struct identity who;
    uint8_t salt[PASSWORD_SALT_BYTES], hash[PASSWORD_HASH_BYTES];
};

/* A password that was right, by a hash that only this process can make. */
struct known {
    uint8_t tag[PASSWORD_HASH_BYTES];
    uint64_t until_ms;
    struct identity who;
};

/* Wrong passwords of one user from one address. */
struct stranger {
    char from[FROM_MAX];
    uint64_t until_ms;
    uint32_t wait_ms;
};

struct users {
    char path[4096];
    struct stat file; /* when it was read */
    struct user *all;
    uint32_t count;
    struct known known[KNOWN_MAX];
    struct stranger strangers[STRANGERS];
    uint32_t next_known, next_stranger;
    uint32_t version; /* of the file: what an older one allowed is not remembered */
};

/* ---- the file ---- */

static bool take_hex(struct bytes text, uint8_t *out, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        int high = text.len == 2 * size ? word_hex(text.data[2 * i]) : -1,
            low = high >= 0 ? word_hex(text.data[2 * i + 1]) : -1;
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

int users_reload(struct users *u, char error[320])
{
    char line[USERS_LINE_MAX];
    struct user *all = NULL;
    uint32_t count = 0, number = 0;
    FILE *f = stat(u->path, &u->file) == 0 ? file_open(u->path) : NULL;
    if (!f) {
        (void)snprintf(error, 320, "%.250s cannot be read", u->path);
        return KV_E_IO;
    }
    while (fgets(line, sizeof line, f)) {
        number++;
        line[strcspn(line, "\r\n")] = 0;
        if (!line[0] || line[0] == '#')
            continue;
        struct user *more = realloc(all, (count + 1) * sizeof *all);
        if (!more || !take_line(line, &more[count])) {
            free(more ? more : all);
            fclose(f);
            (void)snprintf(error, 320,
                           "%.250s, line %u: invalid entry; create entries with 'gureum certs user'", u->path,
                           number);
            return KV_E_INVALID;
        }
        all = more;
        count++;
    }
    fclose(f);
    free(u->all);
    u->all = all;
    u->count = count;
    u->version++;
    memset(u->known, 0, sizeof u->known);
    return KV_OK;
}

int users_load(const char *path, struct users **out, char error[320])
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
        free(u->all);
    free(u);
}

/* ---- checking ---- */

struct check {
    uv_work_t work;
    struct users *users;
    struct user user;
    char from[FROM_MAX];
    struct buf password;
    uint8_t tag[PASSWORD_HASH_BYTES];
    uint32_t version;
    bool there, right;
    users_fn done;
    void *arg;
};

static struct stranger *stranger_of(struct users *u, const char *from)
{
    for (uint32_t i = 0; i < STRANGERS; i++)
        if (strcmp(u->strangers[i].from, from) == 0)
            return &u->strangers[i];
    return NULL;
}

static void note_wrong(struct users *u, const char *from, uint64_t now_ms)
{
    struct stranger *s = stranger_of(u, from);
    if (!s) {
        s = &u->strangers[u->next_stranger++ % STRANGERS];
        *s = (struct stranger){.wait_ms = 125};
        (void)snprintf(s->from, sizeof s->from, "%s", from);
    }
    s->wait_ms = s->wait_ms * 2 < WAIT_MAX_MS ? s->wait_ms * 2 : WAIT_MAX_MS;
    s->until_ms = now_ms + s->wait_ms;
}

/* One that is not there takes as long. */
static void work(uv_work_t *request)
{
    struct check *c = request->data;
    c->right = password_is(buf_bytes(&c->password), c->user.salt, c->user.hash) && c->there;
}

static void after(uv_work_t *request, int status)
{
    struct check *c = request->data;
    uint64_t now = uv_now(request->loop);
    (void)status;
    if (c->right) {
        struct stranger *s = stranger_of(c->users, c->from);
        struct known *k = &c->users->known[c->users->next_known++ % KNOWN_MAX];
        *k = (struct known){.until_ms = now + KNOWN_MS, .who = c->user.who};
        memcpy(k->tag, c->tag, sizeof k->tag);
        if (c->version != c->users->version)
            k->until_ms = 0;
        if (s)
            s->from[0] = 0;
        c->done(&c->user.who, "", c->arg);
    } else {
        note_wrong(c->users, c->from, now);
        c->done(NULL, "invalid username-password pair", c->arg);
    }
    password_forget(c->password.data, c->password.cap);
    buf_deinit(&c->password);
    free(c);
}

static const struct identity *remembered(struct users *u, const uint8_t tag[PASSWORD_HASH_BYTES],
                                         uint64_t now_ms)
{
    for (uint32_t i = 0; i < KNOWN_MAX; i++)
        if (u->known[i].until_ms > now_ms && password_same(u->known[i].tag, tag))
            return &u->known[i].who;
    return NULL;
}

/* A new user need not wait for a signal. */
static void look_again(struct users *u)
{
    struct stat now;
    char error[320];
    if (stat(u->path, &now) == 0 &&
        (now.st_ino != u->file.st_ino || now.st_size != u->file.st_size ||
         now.st_mtim.tv_sec != u->file.st_mtim.tv_sec || now.st_mtim.tv_nsec != u->file.st_mtim.tv_nsec))
        (void)users_reload(u, error);
}

void users_check(struct users *u, uv_loop_t *loop, const char *address, struct bytes name,
                 struct bytes password, users_fn done, void *arg)
{
    uint64_t now = uv_now(loop);
    char from[FROM_MAX];
    (void)snprintf(from, sizeof from, "%s %.*s", address, (int)(name.len < FROM_MAX ? name.len : FROM_MAX),
                   name.data ? (const char *)name.data : "");
    struct stranger *s = stranger_of(u, from);
    struct check *c = calloc(1, sizeof *c);
    uint8_t tag[PASSWORD_HASH_BYTES];
    look_again(u);
    password_tag(name, password, tag);
    const struct identity *who = remembered(u, tag, now);
    if (who || !c || (s && s->until_ms > now) || buf_set(&c->password, password) != KV_OK) {
        free(c);
        done(who, who ? "" : "a recent login of this user from this address failed; retry later", arg);
        return;
    }
    *c = (struct check){.users = u, .version = u->version, .password = c->password, .done = done, .arg = arg};
    memcpy(c->from, from, sizeof from);
    memcpy(c->tag, tag, sizeof tag);
    for (uint32_t i = 0; i < u->count && !c->there; i++) {
        c->there = bytes_eq(bytes_str(u->all[i].who.name), name);
        if (c->there)
            c->user = u->all[i];
    }
    c->work.data = c;
    if (uv_queue_work(loop, &c->work, work, after) != 0)
        after(&c->work, UV_ENOMEM);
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
