#include "gate/redis/glob.h"

static bool is_special(uint8_t c)
{
    return c == '*' || c == '?' || c == '[' || c == '\\';
}

size_t glob_prefix(struct bytes pattern)
{
    size_t i = 0;
    while (i < pattern.len && !is_special(pattern.data[i]))
        i++;
    return i;
}

/* Whether `c` is in the set that begins behind '['; *end is behind its ']'. One that is not closed reaches to
 * the end of the pattern, as Redis has it. */
static bool in_set(struct bytes p, size_t i, uint8_t c, size_t *end)
{
    bool not = i < p.len && p.data[i] == '^', found = false;
    for (i += not ; i < p.len && p.data[i] != ']'; i++) {
        uint8_t low = p.data[i], high;
        if (low == '\\' && i + 1 < p.len)
            low = p.data[++i];
        high = low;
        if (i + 2 < p.len && p.data[i + 1] == '-') {
            high = p.data[i + 2];
            i += 2;
        }
        found |= (c >= low && c <= high) || (c >= high && c <= low);
    }
    *end = i < p.len ? i + 1 : i;
    return found != not ;
}

/* Whether the pattern's piece at `i` takes byte `c`; *end is behind the piece. */
static bool takes(struct bytes p, size_t i, uint8_t c, size_t *end)
{
    *end = i + 1;
    if (p.data[i] == '?')
        return true;
    if (p.data[i] == '[')
        return in_set(p, i + 1, c, end);
    if (p.data[i] == '\\' && i + 1 < p.len)
        *end = ++i + 1;
    return p.data[i] == c;
}

/* Only the last star is ever tried again, so the time is at most the product of both lengths. */
bool glob_matches(struct bytes p, struct bytes text)
{
    size_t i = 0, at = 0, star = SIZE_MAX, star_at = 0, end;
    while (at < text.len) {
        if (i < p.len && p.data[i] == '*') {
            star = i++;
            star_at = at;
        } else if (i < p.len && takes(p, i, text.data[at], &end)) {
            i = end;
            at++;
        } else if (star != SIZE_MAX) {
            i = star + 1;
            at = ++star_at;
        } else {
            return false;
        }
    }
    while (i < p.len && p.data[i] == '*')
        i++;
    return i == p.len;
}
