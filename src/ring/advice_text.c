/* See advice_text.h. */
#include "ring/advice_text.h"

#include <string.h>

#define NAMED_MAX 8U

struct names {
    uint32_t count;
    const char *list[MEMBERS_MAX];
    const char *replaced; /* A name that a member shares with its unfinished replacement, or NULL. */
};

static void find_names(const struct ring_value *v, const struct ring_advice *advice, struct names *out)
{
    for (uint32_t i = 0; i < advice->count; i++) {
        const struct member *m = &v->members[advice->members[i]];
        uint32_t at = 0;
        while (at < out->count && strcmp(out->list[at], m->name) != 0)
            at++;
        if (at == out->count)
            out->list[out->count++] = m->name;
        for (const struct member *older = v->members; older < m; older++)
            if (strcmp(older->name, m->name) == 0)
                out->replaced = m->name;
    }
}

static void put_names(const struct names *names, uint32_t most, const char *between, struct buf *out)
{
    for (uint32_t i = 0; i < names->count && i < most; i++)
        (void)buf_printf(out, "%s%s", i ? between : "", names->list[i]);
    if (names->count > most)
        (void)buf_printf(out, " and %u more", names->count - most);
}

void ring_advice_write(const struct ring_value *v, const struct ring_advice *advice, const char *unfinished,
                       struct buf *out)
{
    struct names names = {0};
    find_names(v, advice, &names);
    if (unfinished)
        (void)buf_printf(out, "'%s' is unfinished, and members are down. ", unfinished);
    (void)buf_printf(out, "Start ");
    put_names(&names, NAMED_MAX, ", ", out);
    (void)buf_printf(out, "%s, or repair the network. ",
                     advice->from_snapshots ? " with --from-snapshots LABEL" : "");
    if (names.replaced && v->phase == RING_PENDING && !v->switched)
        (void)buf_printf(out,
                         "%s can start with either its original data directory or that of its replacement. ",
                         names.replaced);
    (void)buf_printf(out, "If %s %s lost for good, ", names.count == 1 ? names.list[0] : "these members",
                     names.count == 1 ? "is" : "are");
    if (advice->command == ADVISE_REMOVE) {
        (void)buf_printf(out, ADVICE_RUN "node remove ");
        put_names(&names, RING_QUEUE_MAX, " ", out);
    } else if (advice->command == ADVISE_RETIRE) {
        (void)buf_printf(out, ADVICE_RUN "datacenter retire %s --dead",
                         ring_value_datacenter_name(v, advice->datacenter));
    } else {
        (void)buf_printf(out, ADVICE_RUN "recover --plan");
    }
}

void ring_advice_write_blank_hub(const char *address, struct buf *out)
{
    (void)buf_printf(
        out, "The hub has no data. If its disk is lost for good, " ADVICE_RUN "--nodes %s recover --plan",
        address);
}

uint32_t ring_advice_encode(enum ring_advice_command command)
{
    return (uint32_t)command + 1;
}

enum ring_advice_command ring_advice_decode(uint32_t code)
{
    return code > 0 && code <= ring_advice_encode(ADVISE_RECOVER) ? (enum ring_advice_command)(code - 1)
                                                                  : ADVISE_NOTHING;
}

bool ring_advice_has_operand(const char *text, const char *name)
{
    enum { WORDS_BEFORE_OPERANDS = 4 }; /* As in "run: kvcli node remove". */
    const char *word = strstr(text, ADVICE_RUN);
    for (uint32_t i = 0; word && *word; i++) {
        size_t len = strcspn(word, " ");
        if (i >= WORDS_BEFORE_OPERANDS && bytes_eq(bytes_of(word, len), bytes_str(name)))
            return true;
        word += len + strspn(word + len, " ");
    }
    return false;
}
