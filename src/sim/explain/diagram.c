/* Every entry gets a row of its own, so labels never overlap. A message leaves its sender horizontally, runs down beside
 * the receiver's lane while it is in flight, and turns into that lane when it arrives. */
#include "sim/explain/diagram.h"

#include <stdlib.h>

#include "sim/describe.h"
#include "sim/world/internal.h"

#define LANES_MAX      24u
#define COLOURS        6u /* classes v1 to v6 of the style sheet */
#define GUTTER         92 /* All lengths are in pixels. */
#define LANE_WIDTH_MIN 136
#define LANE_WIDTH_MAX 250
#define PAGE_WIDTH \
    1210 /* Fits a window of 1280 pixels. A window scales a wider diagram down; a phone scrolls. */
#define HEADER_HEIGHT  48
#define CHAR_WIDTH     7
#define ROW_HEIGHT     25
#define ARRIVAL_HEIGHT 14
#define LINE_HEIGHT    17
#define TRACK_WIDTH    7
#define PAUSE_US       UINT64_C(150000) /* A longer time between two rows is pointed out. */

struct lane {
    uint32_t party;
    uint32_t overlap; /* Overlapping operations of one client get the lanes 0, 1 and so on. */
    int x;
    int down_y;      /* since where the node is down; 0: it runs */
    uint32_t tracks; /* the vertical tracks beside the lane that messages occupy */
};

/* A message in flight, or an operation in progress. */
struct span {
    const struct entry *entry; /* NULL: The slot is free. */
    int y;
    uint32_t track;
};

struct placement {
    const struct entry *began;
    uint32_t overlap;
};

struct diagram {
    const struct journal *journal;
    struct lane lanes[LANES_MAX];
    uint32_t lane_count;
    struct placement placements[LANES_MAX];
    uint32_t placement_count;
    struct span spans[DIAGRAM_SPANS_MAX];
    struct stamp coloured[COLOURS];
    int width, y;
    uint64_t row_us;
    struct buf lines, labels; /* Labels are drawn over all lines. */
};

static void html_bytes(const char *text, size_t len, struct buf *out)
{
    for (size_t i = 0; i < len; i++) {
        if (strchr("<>&'", text[i]))
            text_printf(out, "&#%d;", text[i]);
        else
            text_printf(out, "%c", text[i]);
    }
}

void html_text(const char *text, struct buf *out)
{
    html_bytes(text, strlen(text), out);
}

void diagram_party_name(const struct journal *journal, uint32_t party, struct buf *out)
{
    if (party >= SIM_PARTY_CALLER && !journal->client_names[party - SIM_PARTY_CLIENT][0])
        text_printf(out, "client %c", 'a' + (int)((party - SIM_PARTY_CALLER - 1) % 26));
    else if (party == SIM_PARTY_CLIENT)
        text_printf(out, "test client");
    else if (sim_party_is_client(party) && journal->client_names[party - SIM_PARTY_CLIENT][0])
        text_printf(out, "%s", journal->client_names[party - SIM_PARTY_CLIENT]);
    else if (sim_party_is_client(party))
        text_printf(out, "client %u", party - SIM_PARTY_CLIENT);
    else
        text_printf(out, "n%u", party);
}

static uint32_t overlap_of(const struct diagram *d, uint32_t party, uint32_t group)
{
    for (const struct placement *p = d->placements; p < d->placements + d->placement_count; p++)
        if (p->began->party == party && p->began->group == group)
            return p->overlap;
    return 0;
}

/* The lane in which `party` takes part in the operation `group`. */
static struct lane *lane_of(struct diagram *d, uint32_t party, uint32_t group)
{
    uint32_t overlap = overlap_of(d, party, group);
    for (uint32_t i = 0; i < d->lane_count; i++)
        if (d->lanes[i].party == party && d->lanes[i].overlap == overlap)
            return &d->lanes[i];
    return NULL;
}

static void add_lane(struct diagram *d, uint32_t party, uint32_t group)
{
    if (party && d->lane_count < LANES_MAX && !lane_of(d, party, group))
        d->lanes[d->lane_count++] = (struct lane){.party = party, .overlap = overlap_of(d, party, group)};
}

static void place_operation(struct diagram *d, const struct entry *began)
{
    uint32_t busy = 0;
    for (const struct placement *p = d->placements; p < d->placements + d->placement_count; p++) {
        const struct entry *end = journal_find(d->journal, SIM_OPERATION_ENDED, p->began->group);
        if (p->began->party == began->party && (!end || end > began))
            busy |= UINT32_C(1) << p->overlap;
    }
    if (d->placement_count < LANES_MAX)
        d->placements[d->placement_count++] = (struct placement){began, (uint32_t)__builtin_ctz(~busy)};
}

/* Clients come first. */
static int compare_lanes(const void *left, const void *right)
{
    const struct lane *first = left, *second = right;
    uint32_t a = first->party - SIM_PARTY_CLIENT, b = second->party - SIM_PARTY_CLIENT;
    return a == b ? (int)first->overlap - (int)second->overlap : (a > b) - (a < b);
}

static void lay_out_lanes(struct diagram *d)
{
    for (const struct entry *e = d->journal->entries; e < journal_end(d->journal); e++) {
        if (!entry_is_shown(e))
            continue;
        if (e->type == SIM_OPERATION_BEGAN)
            place_operation(d, e);
        add_lane(d, e->party, e->group);
        add_lane(d, e->peer, e->group);
    }
    for (uint32_t node = 1; node <= JOURNAL_NODES_MAX; node++)
        add_lane(d, d->journal->replicas & node_bit(node) ? node : 0, 0);
    qsort(d->lanes, d->lane_count, sizeof *d->lanes, compare_lanes);
    int pitch = (PAGE_WIDTH - GUTTER) / (int)(d->lane_count ? d->lane_count : 1);
    pitch = pitch < LANE_WIDTH_MIN ? LANE_WIDTH_MIN : pitch > LANE_WIDTH_MAX ? LANE_WIDTH_MAX : pitch;
    for (uint32_t i = 0; i < d->lane_count; i++)
        d->lanes[i].x = GUTTER + pitch / 2 + pitch * (int)i;
    d->width = GUTTER + pitch * (int)(d->lane_count < 3 ? 3 : d->lane_count);
}

/* Versions of a row, and Paxos ballots, get colours in order of appearance. 0 is the plain colour. */
static uint32_t colour_of(struct diagram *d, const struct entry *e)
{
    enum focus_kind kind = d->journal->focus.kind;
    if (stamp_is_zero(e->version) || (kind != FOCUS_KEY && kind != FOCUS_RING))
        return 0;
    for (uint32_t i = 0; i < COLOURS; i++) {
        if (stamp_is_zero(d->coloured[i]))
            d->coloured[i] = e->version;
        if (stamp_cmp(d->coloured[i], e->version) == 0)
            return i + 1;
    }
    return 0;
}

static int text_width(const char *text)
{
    int width = 0;
    for (; *text; text++)
        width += (*text & 0xc0) == 0x80 ? 0 : CHAR_WIDTH;
    return width;
}

/* Moves a label so that it stays inside the picture. */
static int fit(const struct diagram *d, int x, int width)
{
    x = x + width > d->width - 8 ? d->width - 8 - width : x;
    return x < GUTTER ? GUTTER : x;
}

static void draw_label(struct diagram *d, int x, int y, const char *class, uint32_t colour, const char *text)
{
    text_printf(&d->labels, "<text x='%d' y='%d' class='%s v%u'>", x, y, class, colour);
    html_text(text, &d->labels);
    text_printf(&d->labels, "</text>\n");
}

static void draw_box(struct diagram *d, int centre, const char *class, uint32_t colour, const char *text)
{
    int width = text_width(text) + 18, x = fit(d, centre - width / 2, width);
    text_printf(&d->labels, "<rect x='%d' y='%d' width='%d' height='19' rx='4' class='%s'/>", x, d->y - 10,
                width, class);
    draw_label(d, x + width / 2, d->y + 4, "boxed", colour, text);
}

static void draw_band(struct diagram *d, const char *class, const char *text)
{
    text_printf(&d->labels, "<rect x='%d' y='%d' width='%d' height='20' class='%s'/>", GUTTER, d->y - 10,
                d->width - GUTTER, class);
    draw_label(d, (GUTTER + d->width) / 2, d->y + 4, "boxed", 0, text);
}

static void begin_row(struct diagram *d, uint64_t at_us, int height)
{
    if (d->y && at_us > d->row_us + PAUSE_US) {
        d->y += ROW_HEIGHT;
        text_printf(&d->lines, "<path d='M0 %dH%d' class='pause'/>", d->y, d->width);
        text_printf(&d->labels, "<text x='%d' y='%d' class='time pause'>+%llu ms</text>", GUTTER - 8,
                    d->y + 4, (unsigned long long)((at_us - d->row_us) / 1000));
    }
    bool is_new = !d->y || at_us != d->row_us;
    d->y += height;
    d->row_us = at_us;
    if (is_new && d->journal->axis == AXIS_STEPS)
        text_printf(&d->labels, "<text x='%d' y='%d' class='time'>%.0llu</text>", GUTTER - 8, d->y + 4,
                    (unsigned long long)at_us);
    else if (is_new)
        text_printf(&d->labels, "<text x='%d' y='%d' class='time'>%.3f</text>", GUTTER - 8, d->y + 4,
                    (double)at_us / 1e3);
}

static struct span *open_span(struct diagram *d, const struct entry *e)
{
    struct span *span = d->spans;
    while (span->entry)
        span++;
    *span = (struct span){.entry = e, .y = d->y};
    return span;
}

static struct span *find_span(struct diagram *d, const struct entry *end)
{
    for (struct span *span = d->spans; span < d->spans + sizeof d->spans / sizeof d->spans[0]; span++) {
        const struct entry *e = span->entry;
        if (e && (end->type == SIM_OPERATION_ENDED ? e->type == SIM_OPERATION_BEGAN && e->group == end->group
                                                   : e->type == SIM_MESSAGE_SENT && e->id == end->id))
            return span;
    }
    return NULL;
}

static int receiver_x(struct diagram *d, const struct entry *sent)
{
    const struct lane *to = lane_of(d, sent->peer, sent->group);
    return to ? to->x : d->width - 4;
}

static void draw_send(struct diagram *d, const struct entry *e, const struct lane *from)
{
    begin_row(d, e->at_us, ROW_HEIGHT + 4);
    struct span *span = open_span(d, e);
    struct lane *to = lane_of(d, e->peer, e->group);
    if (to) {
        span->track = (uint32_t)__builtin_ctz(~to->tracks | UINT32_C(1) << 12);
        to->tracks |= UINT32_C(1) << span->track;
    }
    int width = text_width(e->text);
    bool rightward = receiver_x(d, e) >= from->x;
    int x = fit(d, rightward ? from->x + 10 : from->x - 10 - width, width);
    draw_label(d, rightward ? x : x + width, d->y - 5, rightward ? "label" : "label end", colour_of(d, e),
               e->text);
}

/* Completes a message. `arrival` is NULL if the message is still in flight at the end of the diagram. */
static void draw_flight(struct diagram *d, struct span *span, const struct entry *arrival)
{
    const struct entry *sent = span->entry;
    int from_x = lane_of(d, sent->party, sent->group)->x, to_x = receiver_x(d, sent),
        side = to_x > from_x ? -1 : 1;
    int track_x = to_x + side * (16 + TRACK_WIDTH * (int)span->track);
    uint32_t colour = colour_of(d, sent);
    bool delivered = arrival && arrival->type == SIM_MESSAGE_DELIVERED;
    text_printf(&d->lines, "<g class='message v%u%s'><circle cx='%d' cy='%d' r='2.5'/><path d='M%d %dH%dV%d",
                colour, delivered ? "" : " undelivered", from_x, span->y, from_x, span->y, track_x, d->y);
    if (delivered)
        text_printf(&d->lines, "H%d'/><path class='head' d='M%d %dl%d -4v8z", to_x + side * 6,
                    to_x + side * 2, d->y, side * 9);
    text_printf(&d->lines, "'/></g>\n");
    if (arrival && !delivered) {
        draw_label(d, track_x, d->y + 5, "boxed lost", 0, "\u2715");
        draw_label(d, fit(d, track_x + 10, text_width(arrival->text)), d->y + 4, "label lost", 0,
                   arrival->text);
    }
    if (lane_of(d, sent->peer, sent->group))
        lane_of(d, sent->peer, sent->group)->tracks &= ~(UINT32_C(1) << span->track);
    span->entry = NULL;
}

static void draw_arrival(struct diagram *d, const struct entry *e)
{
    struct span *span = find_span(d, e);
    if (!span)
        return;
    begin_row(d, e->at_us, e->type == SIM_MESSAGE_DROPPED ? ROW_HEIGHT - 5 : ARRIVAL_HEIGHT);
    draw_flight(d, span, e);
}

static void draw_bar(struct diagram *d, struct span *span)
{
    const struct entry *began = span->entry;
    text_printf(&d->lines, "<rect x='%d' y='%d' width='8' height='%d' class='%s'/>",
                lane_of(d, began->party, began->group)->x - 4, span->y, d->y - span->y,
                began->flags & ENTRY_OFFENDS ? "offender" : "operation");
    span->entry = NULL;
}

static void draw_operation(struct diagram *d, const struct entry *e, const struct lane *lane)
{
    begin_row(d, e->at_us, ROW_HEIGHT);
    struct buf text = {0};
    text_printf(&text, "%s", e->text);
    if (e->type == SIM_OPERATION_BEGAN && e->flags & (ENTRY_COLLAPSED | ENTRY_ABRIDGED))
        text_printf(&text, " (%s not shown)", e->flags & ENTRY_COLLAPSED ? "messages" : "retries");
    draw_box(d, lane->x, e->flags & ENTRY_OFFENDS ? "offender" : "operation", 0, (const char *)text.data);
    buf_deinit(&text);
    struct span *span = e->type == SIM_OPERATION_BEGAN ? NULL : find_span(d, e);
    if (span)
        draw_bar(d, span);
    else if (e->type == SIM_OPERATION_BEGAN)
        (void)open_span(d, e);
}

static void draw_downtime(struct diagram *d, struct lane *lane)
{
    if (lane->down_y)
        text_printf(&d->lines, "<rect x='%d' y='%d' width='12' height='%d' class='down'/>", lane->x - 6,
                    lane->down_y, d->y - lane->down_y);
    lane->down_y = 0;
}

static const char *note_class(const struct entry *e)
{
    switch (e->type) {
    case SIM_ROW_READ:
    case SIM_ROW_STORED:
    case SIM_ROW_IGNORED:
    case SIM_ROW_REMOVED:
    case SIM_HINT_STORED:
    case SIM_DISK_SYNCED:
    case SIM_STATE_STORED: return "disk";
    case SIM_VIEW_CHANGED:
    case SIM_RING_ADOPTED: return "view";
    default: return e->flags & ENTRY_NORMAL ? "normal" : "fault";
    }
}

static void draw_note(struct diagram *d, const struct entry *e, struct lane *lane)
{
    begin_row(d, e->at_us, ROW_HEIGHT);
    if (!lane) {
        draw_band(d, note_class(e), e->text);
        return;
    }
    struct buf text = {0}; /* A wide box can cover several lanes, so it names its node. */
    diagram_party_name(d->journal, e->party, &text);
    text_printf(&text, " %s", e->text);
    draw_box(d, lane->x, note_class(e), colour_of(d, e), (const char *)text.data);
    buf_deinit(&text);
    if (e->type == SIM_NODE_STARTED || e->type == SIM_NODE_RESUMED)
        draw_downtime(d, lane);
    else if ((e->type == SIM_NODE_DOWN || e->type == SIM_NODE_PAUSED) && !lane->down_y)
        lane->down_y = d->y;
}

static void draw_entry(struct diagram *d, const struct entry *e)
{
    struct lane *lane = lane_of(d, e->party, e->group);
    if (e->party && !lane)
        return;
    switch (e->type) {
    case SIM_MESSAGE_SENT: draw_send(d, e, lane); break;
    case SIM_MESSAGE_DELIVERED:
    case SIM_MESSAGE_DROPPED: draw_arrival(d, e); break;
    case SIM_OPERATION_BEGAN:
    case SIM_OPERATION_ENDED: draw_operation(d, e, lane); break;
    default: draw_note(d, e, lane); break;
    }
}

/* The length of the first line of `text`, broken at a space. */
static size_t line_length(const char *text, size_t most)
{
    size_t len = strlen(text);
    if (len <= most)
        return len;
    for (len = most; len > 1 && text[len] != ' ';)
        len--;
    return len;
}

static void draw_remark(struct diagram *d, const struct remark *remark, uint32_t number)
{
    const int width = 520;
    const struct lane *lane = lane_of(d, remark->entry->party, remark->entry->group);
    int x = fit(d, lane ? lane->x - 30 : GUTTER, width), top = d->y + 13, lines = 0;
    struct buf body = {0};
    for (const char *text = (const char *)remark->text.data; *text; text += *text == ' ') {
        size_t len = line_length(text, (size_t)(width - 44) / CHAR_WIDTH);
        text_printf(&body, "<text x='%d' y='%d'>", x + 32, top + LINE_HEIGHT * ++lines);
        html_bytes(text, len, &body);
        text_printf(&body, " </text>");
        text += len;
    }
    d->y = top + LINE_HEIGHT * lines + 8;
    text_printf(&d->labels,
                "<g class='remark' id='remark-%u'><rect x='%d' y='%d' width='%d' height='%d' rx='4'/><circle "
                "cx='%d' cy='%d' r='9'/><text x='%d' y='%d' class='number'>%u</text>%s</g>\n",
                number, x, top, width, d->y - top, x + 16, top + 14, x + 16, top + 18, number,
                (const char *)body.data);
    buf_deinit(&body);
}

static void draw_failure(struct diagram *d, uint64_t at_us, const char *text)
{
    begin_row(d, at_us, ROW_HEIGHT);
    draw_band(d, "offender", text);
}

static void draw_rows(struct diagram *d, const struct selection *selection, const struct remarks *remarks,
                      const char *failure)
{
    uint32_t next_remark = 0;
    for (const struct entry *e = d->journal->entries; e < journal_end(d->journal); e++) {
        if (!entry_is_shown(e))
            continue;
        if (failure && e->at_us > selection->failure_us) {
            draw_failure(d, selection->failure_us, failure);
            failure = NULL;
        }
        draw_entry(d, e);
        for (; next_remark < remarks->count && remarks->items[next_remark].entry == e; next_remark++)
            draw_remark(d, &remarks->items[next_remark], next_remark + 1);
    }
    if (failure)
        draw_failure(d, selection->failure_us, failure);
    d->y += ROW_HEIGHT;
    for (struct span *span = d->spans; span < d->spans + sizeof d->spans / sizeof d->spans[0]; span++) {
        if (span->entry && span->entry->type == SIM_MESSAGE_SENT)
            draw_flight(d, span, NULL);
        else if (span->entry)
            draw_bar(d, span);
    }
    for (uint32_t i = 0; i < d->lane_count; i++)
        draw_downtime(d, &d->lanes[i]);
}

static const char *role_of(const struct journal *journal, uint32_t party)
{
    if (journal->focus.kind != FOCUS_KEY || sim_party_is_client(party))
        return journal->focus.kind == FOCUS_MEMBER && party == journal->focus.subject ? "member in question"
                                                                                      : "";
    return journal->replicas & node_bit(party) ? "replica" : "not a replica";
}

static void write_header(const struct diagram *d, struct buf *out)
{
    text_printf(
        out, "<svg class='lanes' width='%d' viewBox='0 0 %d %d'><text x='%d' y='30' class='time'>%s</text>",
        d->width, d->width, HEADER_HEIGHT, GUTTER - 8, d->journal->axis == AXIS_STEPS ? "step" : "time (ms)");
    for (const struct lane *lane = d->lanes; lane < d->lanes + d->lane_count; lane++) {
        const char *role = lane->overlap ? "concurrent operation" : role_of(d->journal, lane->party);
        text_printf(out,
                    "<rect x='%d' y='6' width='132' height='38' rx='5' class='%s'/><text x='%d' y='%d' "
                    "class='boxed name'>",
                    lane->x - 66, sim_party_is_client(lane->party) ? "operation" : "disk", lane->x,
                    role[0] ? 22 : 30);
        diagram_party_name(d->journal, lane->party, out);
        text_printf(out, "</text><text x='%d' y='38' class='boxed role'>%s</text>", lane->x, role);
    }
    text_printf(out, "</svg>\n");
}

void diagram_write(const struct journal *journal, const struct selection *selection,
                   const struct remarks *remarks, const char *failure, struct buf *out)
{
    struct diagram *d = sim_must(calloc(1, sizeof *d));
    d->journal = journal;
    text_printf(&d->lines, "\n");
    lay_out_lanes(d);
    draw_rows(d, selection, remarks, failure);
    write_header(d, out);
    text_printf(out, "<svg width='%d' viewBox='0 0 %d %d' role='img' aria-label='Sequence diagram'>",
                d->width, d->width, d->y);
    for (uint32_t i = 0; i < d->lane_count; i++)
        text_printf(out, "<path d='M%d 0V%d' class='lane'/>", d->lanes[i].x, d->y);
    text_printf(out, "%s%s</svg>\n", (const char *)d->lines.data, (const char *)d->labels.data);
    buf_deinit(&d->lines);
    buf_deinit(&d->labels);
    free(d);
}
