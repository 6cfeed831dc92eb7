/* Turns a sketch into a journal of the simulator. Each lane is a client there, because clients can have any name. */
#include "course/harness/sketch.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "course/harness/steps.h"
#include "sim/describe.h"
#include "sim/explain/diagram.h"
#include "sim/explain/trial.h"

#define EVENTS_SHOWN_MAX 300u

static struct {
    struct journal *journal; /* NULL unless this run draws */
    uint64_t events, now_us;
    bool omits_undelivered;
    struct remarks remarks;
    struct buf table; /* HTML, without the closing tag */
} sketch;

void sketch_enable(void)
{
    sketch.journal = trial_share(sizeof *sketch.journal);
    sketch.journal->focus.kind = FOCUS_RING; /* This kind has colours, and gives the lanes no roles. */
    sketch_clear();
}

void sketch_clear(void)
{
    sketch.events = 0;
    sketch.table.len = 0;
    sketch.omits_undelivered = false;
    if (!sketch.journal)
        return;
    sketch.journal->count = 0;
    sketch.journal->axis = AXIS_STEPS;
    for (uint32_t lane = 1; lane <= SKETCH_LANES_MAX; lane++)
        sketch_lane(lane, "n%u", lane);
}

bool sketch_is_empty(void)
{
    return sketch.events == 0;
}

void sketch_lane(uint32_t lane, const char *format, ...)
{
    KV_ASSERT(lane >= 1 && lane <= SKETCH_LANES_MAX);
    if (!sketch.journal)
        return;
    va_list args;
    va_start(args, format);
    vsnprintf(sketch.journal->client_names[lane], sizeof sketch.journal->client_names[lane], format, args);
    va_end(args);
}

void sketch_time(uint64_t now_us)
{
    sketch.now_us = now_us;
    if (sketch.journal)
        sketch.journal->axis = AXIS_TIME;
}

static uint64_t position(void)
{
    return sketch.journal->axis == AXIS_TIME ? sketch.now_us : check_steps_count();
}

static uint32_t party_of(uint32_t lane)
{
    KV_ASSERT(lane <= SKETCH_LANES_MAX);
    return lane == SKETCH_ALL_LANES ? 0 : SIM_PARTY_CLIENT + lane;
}

/* Returns NULL unless this run draws. */
static struct entry *add_event(enum sim_event_type type, uint32_t lane, uint64_t message)
{
    struct journal *journal = sketch.journal;
    sketch.events++;
    if (!journal || check_steps_muted())
        return NULL;
    if (journal->count == JOURNAL_ENTRIES_MAX) {
        memmove(journal->entries, journal_end(journal) - EVENTS_SHOWN_MAX,
                EVENTS_SHOWN_MAX * sizeof(struct entry));
        journal->count = EVENTS_SHOWN_MAX;
    }
    struct entry *e = &journal->entries[journal->count++];
    *e = (struct entry){.type = type, .party = party_of(lane), .at_us = position(), .id = message};
    return e;
}

uint64_t sketch_send(uint32_t from, uint32_t to, uint64_t topic, const char *format, ...)
{
    KV_ASSERT(from != SKETCH_ALL_LANES && to != SKETCH_ALL_LANES);
    uint64_t message = sketch.events + 1;
    struct entry *e = add_event(SIM_MESSAGE_SENT, from, message);
    if (!e)
        return message;
    e->peer = party_of(to);
    e->version = (struct stamp){topic, 0};
    va_list args;
    va_start(args, format);
    vsnprintf(e->text, sizeof e->text, format, args);
    va_end(args);
    return message;
}

void sketch_deliver(uint64_t message)
{
    (void)add_event(SIM_MESSAGE_DELIVERED, SKETCH_ALL_LANES, message);
}

void sketch_drop(uint64_t message, const char *reason)
{
    struct entry *e = add_event(SIM_MESSAGE_DROPPED, SKETCH_ALL_LANES, message);
    if (e)
        snprintf(e->text, sizeof e->text, "%s", reason);
}

void sketch_note(uint32_t lane, enum sketch_note kind, const char *format, ...)
{
    static const enum sim_event_type types[] = {
        [SKETCH_STATE] = SIM_VIEW_CHANGED, [SKETCH_DISK] = SIM_STATE_STORED,
        [SKETCH_FAULT] = SIM_LINK_CHANGED, [SKETCH_HEALED] = SIM_LINK_CHANGED,
        [SKETCH_DOWN] = SIM_NODE_DOWN,     [SKETCH_UP] = SIM_NODE_STARTED};
    struct entry *e = add_event(types[kind], lane, 0);
    if (!e)
        return;
    e->flags = kind == SKETCH_HEALED || kind == SKETCH_UP ? ENTRY_NORMAL : 0;
    va_list args;
    va_start(args, format);
    vsnprintf(e->text, sizeof e->text, format, args);
    va_end(args);
}

void sketch_omit_undelivered(void)
{
    sketch.omits_undelivered = true;
}

static void add_to_table(const char *tags, const char *text)
{
    text_printf(&sketch.table, "%s", tags);
    html_text(text, &sketch.table);
}

void sketch_row(const char *heading, uint32_t lanes, const char *title)
{
    KV_ASSERT(lanes <= SKETCH_LANES_MAX);
    if (!sketch.journal)
        return;
    if (!sketch.table.len) {
        add_to_table("<h2>", heading);
        add_to_table("</h2><table style='border-spacing:18px 2px;text-align:left'><tr><th>", "");
        for (uint32_t lane = 1; lane <= lanes; lane++)
            add_to_table("<th>", sketch.journal->client_names[lane]);
    }
    add_to_table("\n<tr><th>", title);
}

void sketch_cell(const char *text)
{
    if (sketch.journal)
        add_to_table("<td>", text);
}

/* A remark wraps its text, which a label does not. */
static void add_remark(const char *before, const char *text, size_t len)
{
    if (!sketch.journal)
        return;
    struct remark *remark = &sketch.remarks.items[sketch.remarks.count++];
    remark->entry = journal_end(sketch.journal) - 1;
    text_printf(&remark->text, "%s%.*s", before, (int)len, text);
}

void sketch_call(const char *message)
{
    enum { CALLER = 1, STUDENT };
    static const char EXPECTED[] = ": expected", GOT[] = ", got";
    const char *expected = strstr(message, EXPECTED), *got = expected ? strstr(expected, GOT) : NULL;
    if (!got)
        return;
    sketch_lane(CALLER, "the check");
    sketch_lane(STUDENT, "your code");
    SKETCH_MESSAGE(CALLER, STUDENT, 0, "calls");
    add_remark("", message, (size_t)(expected - message));
    SKETCH_MESSAGE(STUDENT, CALLER, 0, "returns");
    expected += strlen(EXPECTED);
    add_remark("Expected:", expected, (size_t)(got - expected));
    got += strlen(GOT);
    add_remark("Your result:", got, strlen(got));
}

void sketch_write(const char *failure, struct buf *out)
{
    struct journal *journal = sketch.journal;
    struct selection selection = {.failure_us = position()};
    uint32_t shown = 0;
    while (shown < journal->count && shown < EVENTS_SHOWN_MAX && selection.arrows < DIAGRAM_SPANS_MAX) {
        struct entry *e = &journal->entries[journal->count - ++shown];
        if (sketch.omits_undelivered && e->type == SIM_MESSAGE_SENT && !journal_arrival(journal, e))
            continue;
        e->flags |= ENTRY_SHOWN;
        selection.arrows += e->type == SIM_MESSAGE_SENT;
    }
    if (sketch.table.len)
        text_printf(out, "%.*s</table>\n", (int)sketch.table.len, (const char *)sketch.table.data);
    text_printf(out,
                "<h2>Sequence diagram</h2><p>Time runs down. A message leaves at its dot and arrives at its "
                "arrowhead; %s.</p>\n",
                sketch.omits_undelivered ? "lost messages are not drawn"
                                         : "a dashed message does not arrive");
    if (shown < sketch.events)
        text_printf(out, "<p>Earlier events that are not shown: %llu.</p>\n",
                    (unsigned long long)(sketch.events - shown));
    diagram_write(journal, &selection, &sketch.remarks, failure, out);
}
