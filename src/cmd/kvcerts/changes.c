/* user, revoke, crl and sync: the commands that change who has access. */
#include <ctype.h>
#include <signal.h>
#include <stdio.h>
#include <termios.h>
#include <time.h>
#include <unistd.h>

#include "cmd/kvcerts/cluster.h"
#include "cmd/kvcerts/register.h"
#include "net/tls/user_line.h"

#define USER_LETTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._@-"

/* Saves the change before it announces it. */
static int finish(struct cluster *c, struct authority *a, const char *announcement)
{
    authority_save(a);
    fputs(announcement, stdout);
    int status = cluster_commit(c, a);
    cluster_close(c);
    authority_close(a);
    return status;
}

/* ---- user ---- */

static struct termios terminal;

static void restore_terminal(int signal_number)
{
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &terminal);
    (void)signal(SIGINT, SIG_DFL);
    if (signal_number)
        (void)raise(signal_number);
}

static const char *ask_for_user_line(const struct options *o)
{
    char password[USERS_LINE_MAX];
    struct buf line = {0};
    bool is_typed = tcgetattr(STDIN_FILENO, &terminal) == 0;
    if (is_typed) {
        struct termios silent = terminal;
        silent.c_lflag = (silent.c_lflag & ~(tcflag_t)ECHO) | ECHONL;
        (void)signal(SIGINT, restore_terminal);
        (void)tcsetattr(STDIN_FILENO, TCSANOW, &silent);
        fprintf(stderr, "Password for %s: ", o->words[0]);
    }
    bool has_password = user_line_read_password(password);
    if (is_typed)
        restore_terminal(0);
    if (!has_password)
        wrong("expected a password as one line on standard input");
    must(user_line_make(o->words[0], o->role, o->prefix, password, &line));
    return text_from(&line);
}

static const char *users_place(const struct authority *a)
{
    return authority_is_connected(a) ? "" : text("%s: ", authority_path(a, "users"));
}

static const char *remove_user(struct authority *a, const char *name)
{
    bool is_paired = *authority_get(a, ACCESS_PAIRED, name);
    if (!*authority_get(a, ACCESS_USER, name))
        die("there is no user '%s' in %s", name, authority_path(a, "users"));
    if (is_paired)
        (void)register_revoke_name(a, name);
    authority_set(a, ACCESS_USER, name, "");
    return text("%suser %s is removed%s\n", users_place(a), name,
                is_paired ? ", and its client file is revoked" : "");
}

static const char *set_user(struct authority *a, const char *name, const char *line)
{
    const struct options *o = a->o;
    if (*authority_get(a, ACCESS_PAIRED, name))
        die("%s has a client file, whose certificate would keep its rights; revoke it first, or choose "
            "another name",
            name);
    authority_require_room(a);
    authority_set(a, ACCESS_USER, name, line);
    return text("%suser %s has the role %s%s%s\n", users_place(a), name, o->role,
                *o->prefix ? " for keys that begin with " : "", o->prefix);
}

int cmd_user(const struct options *o)
{
    struct authority a;
    const char *name = o->words[0];
    if (!*name || strlen(name) > IDENTITY_NAME_MAX || name[strspn(name, USER_LETTERS)])
        wrong("invalid name '%s': use 1 to 63 letters, digits, '.', '_', '@' or '-'", name);
    if (o->remove && (*o->role || *o->prefix))
        wrong("expected: user NAME --remove");
    if (o->remove && !exists(text("%s/users", o->dir)) && !exists(text("%s/authority.list", o->dir)))
        die("there is no users file in %s", o->dir);
    if (!o->remove)
        check_role(o);
    const char *line = o->remove ? NULL : ask_for_user_line(o); /* The prompt must not hold the lock. */
    authority_open(&a, o, NEED_USERS);
    struct cluster *c = cluster_begin(&a, FOR_ACCESS);
    return finish(c, &a, line ? set_user(&a, name, line) : remove_user(&a, name));
}

/* ---- revoke ---- */

static const char *revoke_serial(struct authority *a, const char *typed)
{
    typed += strspn(typed, "0");
    char *serial = text("%s%s", !*typed ? "00" : strlen(typed) % 2 ? "0" : "", typed);
    for (char *digit = serial; *digit; digit++)
        *digit = (char)toupper((unsigned char)*digit);
    if (!*authority_get(a, ACCESS_ISSUED, serial))
        warn("%s has no record of serial %s; compare it with: openssl x509 -noout -serial -in cert.pem",
             a->o->dir, serial);
    register_revoke_serial(a, serial);
    return text("revoked the certificate with serial %s\n", serial);
}

static const char *revoke_machine(struct authority *a, const char *name)
{
    register_revoke_machine(a, name);
    return text("revoked the certificates of %s, and the client file of its operator\n", name);
}

static const char *revoke_client(struct authority *a, const char *name)
{
    const char *said = "";
    if (*authority_get(a, ACCESS_PAIRED, name)) {
        (void)register_revoke_name(a, name);
        return text("revoked the client file of %s: its certificate and its password\n", name);
    }
    if (!register_count_valid(a, name))
        return text("%s was revoked already\n", name);
    for (const char *serials = register_revoke_name(a, name); *serials; serials = words_rest(serials))
        said = text("%srevoked the certificate with serial %s\n", said, words_first(serials));
    if (*authority_get(a, ACCESS_USER, name))
        warn("the user %s still has a password; remove it with: %s user %s --remove", name, me(), name);
    return said;
}

static const char *withdraw_invitation(struct authority *a, const char *name, const char *machine)
{
    if (!register_count_valid(a, name))
        die("%s has no unused invitation%s", machine,
            *authority_get(a, ACCESS_MACHINE, machine)
                ? text(". If the wrong person has used it, cut the machine off with: gureum revoke %s",
                       machine)
                : "");
    (void)register_revoke_name(a, name);
    return text("withdrew the invitation of %s\n", machine);
}

static const char *revoke_name(struct authority *a, const struct cluster *c, const char *name)
{
    bool is_known =
        register_count_valid(a, name) || (register_count(a, name) && !*authority_get(a, ACCESS_USER, name));
    bool has_machines = access_list_next(&a->list, ACCESS_MACHINE, NULL);
    const char *suffix = strrchr(name, '.');
    if (suffix && strcmp(suffix, INVITATION_SUFFIX) == 0 && !*authority_get(a, ACCESS_USER, name))
        return withdraw_invitation(a, name, text_of(bytes_of(name, (size_t)(suffix - name))));
    if (*authority_get(a, ACCESS_MACHINE, name) || (has_machines && *cluster_host_of(c, name)))
        return revoke_machine(a, name);
    if (is_known)
        return revoke_client(a, name);
    if (*authority_get(a, ACCESS_USER, name))
        return remove_user(a, name);
    if (has_machines && a->o->force && name_ok(name))
        return revoke_machine(a, name);
    die("the CA in %s has no record of a certificate for '%s', so nothing was revoked; see: %s list%s%s",
        a->o->dir, name, me(),
        *authority_get(a, ACCESS_REBUILT, ACCESS_REBUILT_NAME)
            ? "\nIf it was issued after the backup from which the cluster was rebuilt, the cluster refuses "
              "it already."
            : "",
        has_machines
            ? "\nIf that is a machine, and the authority is a backup from before its invitation, add --force."
            : "");
}

/* Revokes the old machines, and whatever was issued after the backup of the authority. */
static const char *revoke_for_rebuild(struct authority *a)
{
    const char *names = "", *said = "";
    for (const struct access_entry *e = NULL; (e = access_list_next(&a->list, ACCESS_MACHINE, e));)
        names = *e->data ? words_add(names, e->name) : names;
    for (; *names; names = words_rest(names))
        said = text("%s%s", said, revoke_machine(a, words_first(names)));
    authority_set(a, ACCESS_REBUILT, ACCESS_REBUILT_NAME,
                  text("%lld", (long long)time(NULL) - CA_BACKDATE_S));
    return text(
        "%sthe cluster will refuse every certificate that was issued after the backup of the authority\n",
        said);
}

static const char *advice_to_copy(const struct authority *a)
{
    return authority_is_connected(a)
               ? ""
               : text("copy %s to every node, gateway and client\n", authority_path(a, "crl.pem"));
}

int cmd_revoke(const struct options *o)
{
    struct authority a;
    if ((o->word_count > 0) + (o->serial != NULL) + o->rebuild != 1 || *o->role || *o->prefix)
        wrong("expected: revoke NAME..., or revoke --serial HEX");
    authority_open(&a, o, NEED_CA);
    struct cluster *c = cluster_begin(&a, FOR_ACCESS);
    const char *said = o->serial ? revoke_serial(&a, o->serial) : o->rebuild ? revoke_for_rebuild(&a) : "";
    for (int i = 0; i < o->word_count; i++)
        said = text("%s%s", said, revoke_name(&a, c, o->words[i]));
    return finish(c, &a, text("%s%s", said, advice_to_copy(&a)));
}

/* ---- crl and sync ---- */

int cmd_crl(const struct options *o)
{
    struct authority a;
    authority_open(&a, o, NEED_CA);
    struct cluster *c = cluster_begin(&a, FOR_RECORD);
    authority_write_crl(&a);
    return finish(c, &a,
                  authority_is_connected(&a) ? text("wrote %s\n", authority_path(&a, "crl.pem"))
                                             : advice_to_copy(&a));
}

int cmd_sync(const struct options *o)
{
    struct authority a;
    authority_open(&a, o, NEED_CA);
    if (!authority_is_connected(&a))
        wrong("%s is not connected to a cluster; give the address of a member with --nodes HOST:PORT",
              o->dir);
    return finish(cluster_begin(&a, FOR_ACCESS), &a, "");
}
