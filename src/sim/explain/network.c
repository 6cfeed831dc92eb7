/* The state of the simulated network in words. */
#include "sim/explain/journal.h"
#include "sim/describe.h"
#include "sim/world/internal.h"

#define LINKS_SHOWN 4u

enum trouble { CUT, CLOGGED, SLOW, LOSSY, DUPLICATING, REORDERING, TROUBLES };

static void describe_place(uint32_t place, struct buf *out)
{
    if (place)
        text_printf(out, "n%u", place);
    else
        text_printf(out, "clients");
}

void describe_nodes(uint32_t nodes, struct buf *out)
{
    for (uint32_t place = 0; nodes; place++) {
        if (!(nodes & node_bit(place)))
            continue;
        nodes &= ~node_bit(place);
        describe_place(place, out);
        text_printf(out, "%s", !nodes ? "" : nodes & (nodes - 1) ? ", " : " and ");
    }
}

/* Spare nodes that were never started are left out. */
static bool exists(const struct sim *s, uint32_t place)
{
    return place == 0 || (place <= JOURNAL_NODES_MAX && s->processes[place].serial);
}

static bool has_trouble(const struct sim_link *link, enum trouble trouble)
{
    switch (trouble) {
    case CUT: return link->cut;
    case CLOGGED: return link->clogged;
    case SLOW: return link->delay_max_us > 1000 || link->tail_percent;
    case LOSSY: return link->loss_percent;
    case DUPLICATING: return link->duplicate_percent;
    default: return link->reorder_percent;
    }
}

/* True if the cut links separate exactly two sides. */
static bool describe_partition(struct sim *s, struct buf *out)
{
    uint32_t all = 0, far = 0;
    for (uint32_t place = 0; place <= s->config.nodes; place++) {
        all |= exists(s, place) ? node_bit(place) : 0;
        far |= exists(s, place) && net_is_cut(s, 0, place) ? node_bit(place) : 0;
    }
    for (uint32_t from = 0; from <= s->config.nodes; from++)
        for (uint32_t to = 0; to <= s->config.nodes; to++)
            if (exists(s, from) && exists(s, to) &&
                net_is_cut(s, from, to) != (!(far & node_bit(from)) != !(far & node_bit(to))))
                return false;
    if (!far)
        return false;
    text_printf(out, "network partition: ");
    describe_nodes(all & ~far, out);
    text_printf(out, " | ");
    describe_nodes(far, out);
    return true;
}

static void describe_links(struct sim *s, enum trouble trouble, size_t start, struct buf *out)
{
    static const char *const names[TROUBLES] = {"broken links", "TCP stalls",     "slow links",
                                                "UDP loss",     "UDP duplicates", "UDP reordering"};
    uint32_t count = 0;
    for (uint32_t from = 0; from <= s->config.nodes; from++) {
        for (uint32_t to = 0; to <= s->config.nodes; to++) {
            if (from == to || !exists(s, from) || !exists(s, to) ||
                !has_trouble(sim_link(s, from, to), trouble))
                continue;
            bool both = has_trouble(sim_link(s, to, from), trouble);
            if ((both && from > to) || ++count > LINKS_SHOWN)
                continue;
            if (count == 1)
                text_printf(out, "%s%s: ", out->len > start ? "; " : "", names[trouble]);
            else
                text_printf(out, ", ");
            describe_place(from, out);
            text_printf(out, "%s", both ? "\u2194" : "\u2192");
            describe_place(to, out);
        }
    }
    if (count > LINKS_SHOWN)
        text_printf(out, " and %u more links", count - LINKS_SHOWN);
}

bool describe_network(struct sim *s, struct buf *out)
{
    size_t start = out->len;
    for (enum trouble trouble = describe_partition(s, out) ? CLOGGED : CUT; trouble < TROUBLES; trouble++)
        describe_links(s, trouble, start, out);
    if (out->len > start)
        return true;
    text_printf(out, "all links work again");
    return false;
}
