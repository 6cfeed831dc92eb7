/* AUTH, and what each user may do. Errors begin as Redis's do. */
#include <string.h>

#include "gate/redis/glob.h"
#include "gate/redis/redis.h"
#include "gate/word.h"

struct login {
    void (*then)(struct command *c);
};

static void on_checked(const struct identity *who, const char *why, void *arg)
{
    struct command *c = arg;
    const struct login *l = c->state;
    if (!who) {
        command_error(c, "WRONGPASS %s", why);
        return;
    }
    c->conn->who = *who;
    l->then(c);
}

void command_login(struct command *c, struct bytes name, struct bytes password,
                   void (*then)(struct command *c))
{
    char address[64] = "?";
    struct sockaddr_storage peer;
    int len = sizeof peer;
    struct login *l = command_state(c, sizeof *l);
    if (!l)
        return;
    l->then = then;
    if (uv_tcp_getpeername(&c->conn->stream.tcp, (struct sockaddr *)&peer, &len) == 0)
        (void)uv_ip_name((struct sockaddr *)&peer, address, sizeof address);
    if (c->gate->users)
        users_check(c->gate->users, c->gate->loop, address, name, password, on_checked, c);
    else if (!c->gate->keys && bytes_eq(name, bytes_str("default")))
        then(c); /* as in Redis: its own user needs no password there */
    else
        command_error(c, "WRONGPASS invalid username-password pair or user is disabled.");
}

void run_auth(struct command *c)
{
    if (c->argc > 3)
        command_syntax(c);
    else if (c->argc == 2 && !gate_asks_who(c->gate))
        command_error(
            c, "ERR AUTH <password> called without any password configured for the default user. Are you "
               "sure your configuration is correct?");
    else
        command_login(c, c->argc == 3 ? c->argv[1] : bytes_str("default"), c->argv[c->argc - 1], command_ok);
}

/* A command on all keys is for those who may see all, or asks for some of theirs. */
static bool stays_inside(const struct command *c, const struct identity *who)
{
    struct bytes pattern = {NULL, 0};
    if (c->info->run == run_keys)
        pattern = c->argv[1];
    for (uint32_t i = 2; c->info->run == run_scan && i + 1 < c->argc; i += 2)
        if (word_is(c->argv[i], "match"))
            pattern = c->argv[i + 1];
    return database_is_inside(c->database, bytes_of(pattern.data, glob_prefix(pattern)),
                              bytes_str(who->prefix));
}

bool command_may_count(const struct command *c)
{
    const struct identity *who = &c->conn->who;
    return !gate_asks_who(c->gate) || (who->role != IDENTITY_NONE && !who->prefix[0]);
}

static bool may_use_keys(const struct command *c, const struct identity *who, bool writes)
{
    const struct command_info *info = c->info;
    uint32_t end = command_key_end(c);
    for (uint32_t i = (uint32_t)info->first; i < end; i += (uint32_t)info->step)
        if (!identity_may(who, writes, c->argv[i]))
            return false;
    if (word_is(bytes_str(info->name), "flushall"))
        return command_may_count(c);
    return info->first || info->access != ACCESS_ALL || info->run == run_wait || stays_inside(c, who);
}

bool command_allowed(struct command *c)
{
    const struct identity *who = &c->conn->who;
    bool writes = strstr(c->info->flags, "write") != NULL;
    if (!gate_asks_who(c->gate) || c->info->run == run_auth || c->info->run == run_hello ||
        c->info->run == run_quit || c->info->run == run_reset)
        return true;
    if (who->role == IDENTITY_NONE)
        command_error(c, "NOAUTH Authentication required.");
    else if (writes && who->role < IDENTITY_WRITER)
        command_error(c, "NOPERM this user has no permissions to run the '%s' command", c->info->name);
    else if (!may_use_keys(c, who, writes))
        command_error(c, "NOPERM this user has no permissions to access one of the keys used as arguments");
    else
        return true;
    return false;
}
