/* The authority's users file, which the operator may also edit, and copy to gateways. */
#include <errno.h>
#include <stdio.h>

#include "app/file.h"
#include "app/typed.h"
#include "cmd/kvcerts/authority.h"
#include "kv_error.h"
#include "net/tls/user_line.h"

typedef void (*line_fn)(const char *line, const char *user, void *arg);

/* `user` is NULL for a comment or an empty line. An entry that is overlooked would keep an old password valid. */
static void each_line(const char *path, line_fn visit, void *arg)
{
    FILE *file = file_open(path);
    if (!file)
        die("cannot read %s: %s", path, strerror(errno));
    struct typed lines;
    const char *problem = NULL;
    typed_init(&lines, file);
    for (const char *line; !problem && (line = typed_line(&lines));) {
        struct user_line user;
        if (!*line || *line == '#')
            visit(line, NULL, arg);
        else if ((unsigned char)*line > '~')
            problem = "the line begins with an invisible character or a letter outside ASCII; retype it";
        else if (!user_line_parse(line, &user) || strchr(user.who.name, '\t'))
            problem = "this is not the entry of a user; correct or delete the line";
        else
            visit(line, user.who.name, arg);
    }
    if (problem || lines.problem)
        die("%s, line %llu: %s", path, (unsigned long long)lines.number, problem ? problem : lines.problem);
    typed_deinit(&lines);
    (void)fclose(file);
}

/* The first line of a user counts, as for a gateway. */
static void read_line(const char *line, const char *user, void *list)
{
    if (user && !access_list_find(list, ACCESS_USER, user))
        must(access_list_put(list, ACCESS_USER, user, 1, line));
}

bool users_file_read(const char *path, struct access_list *out)
{
    *out = (struct access_list){0};
    if (!exists(path))
        return false;
    each_line(path, read_line, out);
    return true;
}

struct rewrite {
    const struct access_list *wanted;
    struct access_list written;
    struct buf content;
};

static void rewrite_line(const char *line, const char *user, void *arg)
{
    struct rewrite *r = arg;
    const struct access_entry *wanted = user ? access_list_find(r->wanted, ACCESS_USER, user) : NULL;
    if (user && (!wanted || !*wanted->data || access_list_find(&r->written, ACCESS_USER, user)))
        return;
    must(buf_printf(&r->content, "%s\n", wanted ? wanted->data : line));
    read_line(line, user, &r->written);
}

void users_file_write(const char *path, const struct access_list *list)
{
    struct rewrite r = {.wanted = list};
    bool existed = exists(path);
    if (existed)
        each_line(path, rewrite_line, &r);
    for (const struct access_entry *e = NULL; (e = access_list_next(list, ACCESS_USER, e));)
        rewrite_line(e->data, e->name, &r);
    if (existed || r.content.len)
        write_file(path, text_from(&r.content), 0600);
    access_list_deinit(&r.written);
}
