#include "cmd/kvcerts/invitation_text.h"

#include <fnmatch.h>

#include "net/tls/user_line.h"

#define BYTE_ORDER_MARK "\xEF\xBB\xBF"
#define PEM_COLUMNS     64

enum section { BEFORE, SETTINGS, USERS, PEM, PEM_BLOCK, AFTER };

struct reader {
    enum section section;
    const char *file;
    uint32_t line_number;
    struct buf content,
        held;             /* `held` is a setting, a user or a PEM block that may go on in the next line. */
    const char *checksum; /* NULL until its comment has begun. */
    const char *problem;
};

static bool matches(const char *line, const char *pattern)
{
    return fnmatch(pattern, line, FNM_EXTMATCH) == 0;
}

static const char *held_text(const struct reader *r)
{
    return r->held.len ? (const char *)r->held.data : "";
}

static void flush(struct reader *r)
{
    if (r->section == USERS && r->held.len)
        r->problem = text("the entry of the gateway user %.*s is incomplete", (int)strcspn(held_text(r), ":"),
                          held_text(r));
    else if (r->section == PEM_BLOCK)
        r->problem = text("%s is incomplete", r->file);
    else if (r->held.len)
        must(buf_printf(&r->content, "%s\n", held_text(r)));
    buf_clear(&r->held);
}

static void refuse_line(struct reader *r)
{
    r->problem = text("line %u is not understood", r->line_number);
}

static void begin_section(struct reader *r, const char *line)
{
    flush(r);
    r->file = text_of(bytes_of(line + 1, strcspn(line + 1, "]")));
    if (!matches(line, "\\[+([a-z.-])\\]") ||
        !words_have(INVITATION_FILES_1 " " INVITATION_FILES_2 " end", r->file))
        refuse_line(r);
    r->section = strcmp(r->file, "end") == 0 ? AFTER : strcmp(r->file, "users") == 0 ? USERS : PEM;
    must(buf_printf(&r->content, "%s\n", line));
}

static void take_setting(struct reader *r, const char *line)
{
    if (matches(line, "@(cluster|name|host|ports|seeds|issued) =?( *)")) {
        flush(r);
        must(buf_printf(&r->held, "%s%s", line, matches(line, "+([a-z]) =") ? " " : ""));
    } else if (matches(held_text(r), "@(host|seeds) *") && !strpbrk(line, " =")) {
        must(buf_printf(&r->held, "%s", line));
    } else {
        refuse_line(r);
    }
}

/* A prefix may have spaces, so a line that goes on keeps those at its end. */
static void take_user(struct reader *r, const char *line, const char *untrimmed)
{
    struct user_line user;
    const char *whole = text("%s%s", held_text(r), line);
    if (!user_line_parse(whole, &user)) {
        must(buf_printf(&r->held, "%s", untrimmed));
        return;
    }
    must(buf_printf(&r->content, "%s\n", whole));
    buf_clear(&r->held);
}

static void take_pem(struct reader *r, const char *line)
{
    if (!matches(line, "-----@(BEGIN|END) +([A-Z0-9 ])-----")) {
        for (const char *c = line; r->section == PEM_BLOCK && *c; c++)
            if (!strchr(" \t", *c))
                must(buf_printf(&r->held, "%c", *c));
        return;
    }
    for (size_t at = 0; at < r->held.len; at += PEM_COLUMNS)
        must(buf_printf(&r->content, "%.*s\n", PEM_COLUMNS, held_text(r) + at));
    buf_clear(&r->held);
    r->section = strstr(line, "BEGIN") ? PEM_BLOCK : PEM;
    must(buf_printf(&r->content, "%s\n", line));
}

static bool is_ascii(const char *line)
{
    while (*line == '\t' || (*line >= ' ' && *line <= '~'))
        line++;
    return !*line;
}

static void take_line(struct reader *r, const char *line, const char *untrimmed)
{
    bool begins_user = r->section == USERS && matches(line, "+([!:]):@(read|write|admin):*");
    bool is_ours =
        r->section == BEFORE ? matches(line, "*([!A-Za-z])format*([!A-Za-z])=*") : r->section != AFTER;
    if (is_ours && r->section != USERS && *line != '#' && !is_ascii(line)) {
        r->problem = text(
            "line %u has a character that is not ASCII, such as a no-break space; send it as an attachment",
            r->line_number);
    } else if (matches(line, "format = +([0-9])")) {
        r->problem = r->section == BEFORE ? NULL : "it contains a second invitation";
        r->section = SETTINGS;
        must(buf_printf(&r->content, "%s\n", line));
    } else if (r->section == BEFORE || r->section == AFTER || !*line) {
        return;
    } else if (r->section == USERS && r->held.len && !begins_user && !matches(line, "\\[+([a-z.-])\\]")) {
        take_user(r, line, untrimmed);
    } else if (*line == '[') {
        begin_section(r, line);
    } else if (matches(line, "# checksum*") || r->checksum) {
        r->checksum = r->checksum ? text("%s%s", r->checksum, line) : words_rest(words_rest(line));
    } else if (*line == '#') {
        return;
    } else if (r->section == SETTINGS) {
        take_setting(r, line);
    } else if (begins_user) {
        flush(r);
        take_user(r, line, untrimmed);
    } else {
        r->section == USERS ? refuse_line(r) : take_pem(r, line);
    }
}

struct invitation_text invitation_unwrap(const char *received)
{
    struct reader r = {0};
    if (bytes_starts_with(bytes_str(received), bytes_str(BYTE_ORDER_MARK)))
        received += strlen(BYTE_ORDER_MARK);
    while (*received && !r.problem) {
        received += strspn(received, " \t>");
        size_t len = strcspn(received, "\r\n"), trimmed = len;
        while (trimmed && strchr(" \t", received[trimmed - 1]))
            trimmed--;
        r.line_number++;
        take_line(&r, text_of(bytes_of(received, trimmed)), text_of(bytes_of(received, len)));
        received += len + strspn(received + len, "\r");
        received += *received == '\n';
    }
    if (!r.problem && r.section != BEFORE && r.section != AFTER)
        r.problem = "its last line [end] is missing";
    buf_deinit(&r.held);
    return (struct invitation_text){text_from(&r.content), r.checksum ? r.checksum : "", r.problem};
}
