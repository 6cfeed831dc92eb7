#include "dns/zone/rdata_regexp.h"

#include <ctype.h>

#define REPEAT_MAX 255u /* RE_DUP_MAX of POSIX */

struct cursor {
    const uint8_t *at, *end;
};

/* Returns 0 past the end. An expression with a NUL byte is rejected before any cursor is made. */
static uint8_t peek(const struct cursor *c, size_t ahead)
{
    return (size_t)(c->end - c->at) > ahead ? c->at[ahead] : 0;
}

static bool accept(struct cursor *c, uint8_t expected)
{
    bool found = peek(c, 0) == expected;
    c->at += found;
    return found;
}

static unsigned take_count(struct cursor *c)
{
    unsigned count = 0;
    while (isdigit(peek(c, 0)) && count <= REPEAT_MAX)
        count = count * 10 + (unsigned)(*c->at++ - '0');
    return count;
}

/* The rest of {N}, {N,} or {N,M}. */
static bool take_bound(struct cursor *c)
{
    unsigned least = take_count(c), most = least;
    if (accept(c, ',') && isdigit(peek(c, 0)))
        most = take_count(c);
    return accept(c, '}') && least <= most && most <= REPEAT_MAX;
}

static bool take_class(struct cursor *c)
{
    static const char *const CLASSES[] = {"[:alnum:]", "[:alpha:]", "[:blank:]", "[:cntrl:]",
                                          "[:digit:]", "[:graph:]", "[:lower:]", "[:print:]",
                                          "[:punct:]", "[:space:]", "[:upper:]", "[:xdigit:]"};
    for (size_t i = 0; i < sizeof CLASSES / sizeof *CLASSES; i++)
        if (bytes_starts_with(bytes_of(c->at, (size_t)(c->end - c->at)), bytes_str(CLASSES[i]))) {
            c->at += strlen(CLASSES[i]);
            return true;
        }
    return false;
}

static bool at_range_dash(const struct cursor *c)
{
    return peek(c, 0) == '-' && peek(c, 1) && peek(c, 1) != ']';
}

/* One member of a bracket expression: a class, [.c.], [=c=], a character or a range. */
static bool take_member(struct cursor *c)
{
    uint8_t first = peek(c, 0), second = peek(c, 1);
    if (first == '[' && second == ':')
        return take_class(c) && !at_range_dash(c);
    if (first == '[' && (second == '.' || second == '=')) {
        c->at += 2;
        if (peek(c, 1) != second || peek(c, 2) != ']')
            return false;
        c->at += 3;
        return !at_range_dash(c);
    }
    if (first == 0)
        return false;
    c->at++;
    if (!at_range_dash(c))
        return true;
    uint8_t last = peek(c, 1);
    c->at += 2;
    /* A range that ends in '[' is read differently by different servers. */
    return first <= last && last != '[' && peek(c, 0) != '-';
}

static bool take_bracket(struct cursor *c)
{
    (void)accept(c, '^');
    do {
        if (!take_member(c))
            return false;
    } while (!accept(c, ']'));
    return true;
}

/* The previous element of a pattern decides what may follow it. */
enum element { GROUP_START, ALTERNATION, ATOM, UNREPEATABLE, INVALID };

struct pattern {
    struct cursor cursor;
    unsigned groups, open_groups;
};

static enum element take_element(struct pattern *p, enum element previous)
{
    struct cursor *c = &p->cursor;
    uint8_t first = *c->at++;
    switch (first) {
    case '(':
        p->groups++;
        p->open_groups++;
        return GROUP_START;
    case ')':
        if (p->open_groups == 0)
            return ATOM;
        p->open_groups--;
        return previous == ALTERNATION ? INVALID : ATOM;
    case '|': return previous == GROUP_START || previous == ALTERNATION ? INVALID : ALTERNATION;
    case '^':
    case '$': return UNREPEATABLE;
    case '*':
    case '+':
    case '?': return previous == ATOM ? UNREPEATABLE : INVALID;
    case '{':
        if (!isdigit(peek(c, 0)))
            return ATOM;
        return previous == ATOM && take_bound(c) ? UNREPEATABLE : INVALID;
    case '[': return take_bracket(c) ? ATOM : INVALID;
    case '\\':
        if (c->at == c->end)
            return INVALID;
        first = *c->at++;
        return isdigit(first) && (unsigned)(first - '0') > p->groups ? INVALID : ATOM;
    default: return ATOM;
    }
}

static bool take_pattern(struct pattern *p)
{
    enum element last = GROUP_START;
    while (p->cursor.at < p->cursor.end && last != INVALID)
        last = take_element(p, last);
    return (last == ATOM || last == UNREPEATABLE) && p->open_groups == 0;
}

static bool is_replacement(struct cursor c, unsigned groups)
{
    while (c.at < c.end) {
        bool escaped = accept(&c, '\\');
        uint8_t next = *c.at++;
        if (escaped && isdigit(next) && (next == '0' || (unsigned)(next - '0') > groups))
            return false;
    }
    return true;
}

/* Takes the text up to the next unescaped delimiter, and the delimiter. */
static bool take_part(struct cursor *c, uint8_t delimiter, struct cursor *part)
{
    part->at = c->at;
    while (peek(c, 0) && peek(c, 0) != delimiter)
        c->at += peek(c, 0) == '\\' && peek(c, 1) ? 2 : 1;
    part->end = c->at;
    return accept(c, delimiter);
}

bool dns_regexp_valid(struct bytes expression)
{
    if (expression.len == 0 || memchr(expression.data, 0, expression.len))
        return false;
    uint8_t delimiter = expression.data[0];
    struct cursor c = {expression.data + 1, expression.data + expression.len}, replacement;
    struct pattern pattern = {0};
    if (isdigit(delimiter) || delimiter == '\\' || delimiter == 'i' ||
        !take_part(&c, delimiter, &pattern.cursor) || !take_part(&c, delimiter, &replacement))
        return false;
    while (peek(&c, 0) == 'i')
        c.at++;
    return c.at == c.end && take_pattern(&pattern) && is_replacement(replacement, pattern.groups);
}
