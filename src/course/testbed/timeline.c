#include "course/testbed/timeline.h"

#include <inttypes.h>
#include <stdio.h>

#include "course/testbed/judge.h"

#define CLIENT_LANE    (TESTBED_NODES_MAX + 1u)
#define NO_MARK        UINT32_MAX
#define ROWS_MAX       110u
#define BATCH_ROWS_MAX 4u
#define STEP_ROWS_MAX  32u
#define STEP_ROWS_MIN  2u
#define SERVING_US     500000u

static struct {
    bool enabled;
    struct buf marks;
    uint32_t count;
    uint32_t event_start; /* the first mark of the event that a node is handling */
} timeline;

static struct mark *mark_at(uint32_t position)
{
    return (struct mark *)(void *)timeline.marks.data + position;
}

struct mark *timeline_marks(uint32_t *count)
{
    *count = timeline.count;
    return mark_at(0);
}

bool timeline_is_recording(void)
{
    return timeline.enabled && !judge.violation;
}

__attribute__((format(printf, 2, 0))) static void add_list(struct mark mark, const char *format, va_list args)
{
    if (!timeline_is_recording())
        return;
    mark.at_us = testbed.sim->now_us;
    vsnprintf(mark.text, sizeof mark.text, format, args);
    KV_ASSERT(buf_append(&timeline.marks, bytes_of(&mark, sizeof mark)) == KV_OK);
    timeline.count++;
}

__attribute__((format(printf, 2, 3))) static void add(struct mark mark, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    add_list(mark, format, args);
    va_end(args);
}

static struct mark note_of(uint32_t node, enum sketch_note kind, enum rank rank)
{
    return (struct mark){.type = MARK_NOTE, .rank = rank, .note = kind, .lane = node};
}

static void promote(uint32_t position, enum rank rank)
{
    if (position != NO_MARK && mark_at(position)->rank < rank)
        mark_at(position)->rank = rank;
}

/* Returns the MARK_SEND of the message that a node is handling, or NO_MARK. */
static uint32_t current_cause(void)
{
    uint32_t start = timeline.event_start;
    return start < timeline.count && mark_at(start)->type == MARK_DELIVERY ? mark_at(start)->cause : NO_MARK;
}

/* ---- Recording */

void timeline_enable(void)
{
    timeline.enabled = true;
}

void timeline_step(const char *text)
{
    add((struct mark){.type = MARK_STEP, .rank = RANK_LANDMARK}, "%s", text);
}

void timeline_landmark(uint32_t node, enum sketch_note kind, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    add_list(note_of(node, kind, RANK_LANDMARK), format, args);
    va_end(args);
}

void timeline_detail(uint32_t node, enum sketch_note kind, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    add_list(note_of(node, kind, RANK_DETAIL), format, args);
    va_end(args);
}

void env_note(const char *format, ...)
{
    const struct host *host = host_calling(__func__);
    if (host->state == HOST_DYING)
        return;
    va_list args;
    va_start(args, format);
    add_list(note_of(host->id, SKETCH_STATE, RANK_DETAIL), format, args);
    va_end(args);
}

void timeline_entry(uint32_t node, uint64_t index, const char *text)
{
    if (!timeline_is_recording())
        return;
    struct mark mark = note_of(node, SKETCH_STATE, RANK_DETAIL);
    mark.index = index;
    mark.cause = current_cause();
    add(mark, "%s", text);
}

void timeline_call(const struct call *call)
{
    if (!timeline_is_recording())
        return;
    bool is_request = call->state == CALL_PENDING;
    struct mark mark = {.type = MARK_CALL,
                        .rank = RANK_DETAIL,
                        .lane = is_request ? CLIENT_LANE : call->node,
                        .peer = is_request ? call->node : CLIENT_LANE,
                        .request_id = call->request.id};
    struct phrase request = call_describe(call);
    if (is_request)
        add(mark, "%s", request.text);
    else if (call->state == CALL_SUCCEEDED && call->request.operation == CALL_GET)
        add(mark, "%s: %" PRIu64, request.text, call->request.value);
    else
        add(mark, "%s: %s", request.text, call->state == CALL_REFUSED ? "refused" : "done");
}

uint32_t timeline_send(uint32_t from, uint32_t to, const char *format, va_list args)
{
    uint32_t position = timeline.count;
    if (timeline_is_recording())
        add_list((struct mark){.type = MARK_SEND, .lane = from, .peer = to}, format, args);
    return position;
}

uint32_t timeline_copy(uint32_t sent)
{
    uint32_t position = timeline.count;
    if (timeline_is_recording())
        add(*mark_at(sent), "delayed %s", mark_at(sent)->text);
    timeline.event_start = timeline.count;
    return position;
}

void timeline_release(uint32_t sent, bool is_landmark)
{
    if (!timeline_is_recording())
        return;
    struct mark held = *mark_at(sent);
    snprintf(mark_at(sent)->text, sizeof held.text, "delayed %.100s", held.text);
    promote(sent, is_landmark ? RANK_LANDMARK : RANK_NOISE);
}

void timeline_deliver(uint32_t sent)
{
    timeline.event_start = timeline.count;
    if (!timeline_is_recording())
        return;
    add((struct mark){.type = MARK_DELIVERY, .cause = sent}, "%s", "");
    /* A node that wrongly accepts a message with an outdated topic may show no effect at once. */
    if (mark_at(sent)->topic < testbed.hosts[mark_at(sent)->peer].topic)
        promote(sent, RANK_DETAIL);
}

void timeline_lose(uint32_t sent, const char *reason)
{
    add((struct mark){.type = MARK_LOSS, .cause = sent}, "%s", reason);
}

/* One message can commit dozens of entries, whose rows would crowd that message out. */
static void abridge_batch(uint32_t start)
{
    uint32_t rows = 0;
    for (struct mark *mark = mark_at(start); mark < mark_at(timeline.count); mark++)
        if (mark->rank == RANK_DETAIL && (mark->index || mark->request_id) && ++rows > BATCH_ROWS_MAX)
            mark->rank = RANK_NOISE;
}

/* Messages are opaque, so a timer that fires soon after an unanswered request is taken for that request's timeout. */
static bool is_serving(uint32_t node)
{
    uint64_t now_us = testbed.sim->now_us;
    for (const struct call *call = judge.calls; call < judge.calls + judge.call_count; call++)
        if (call->node == node && now_us < call->began_us + SERVING_US &&
            (call->state == CALL_PENDING || call->began_us == now_us))
            return true;
    return false;
}

/* A request and its reply are shown together if either of them has had an effect. */
void timeline_end_event(void)
{
    uint32_t start = timeline.event_start, cause = current_cause();
    if (start == timeline.count)
        return;
    timeline.event_start = timeline.count;
    abridge_batch(start);
    bool has_effect = false;
    for (uint32_t i = start; i < timeline.count; i++)
        has_effect = has_effect || mark_at(i)->rank > RANK_NOISE;
    for (struct mark *mark = mark_at(start); mark < mark_at(timeline.count); mark++) {
        if (mark->type != MARK_SEND)
            continue;
        mark->serves_client = cause == NO_MARK ? is_serving(mark->lane) : mark_at(cause)->serves_client;
        mark->topic = testbed.hosts[mark->lane].topic;
        mark->cause = cause != NO_MARK && mark->peer == mark_at(cause)->lane ? cause : NO_MARK;
        if (has_effect && mark->cause != NO_MARK)
            mark->rank = RANK_DETAIL;
    }
    if (!has_effect || cause == NO_MARK)
        return;
    promote(cause, RANK_DETAIL);
    promote(mark_at(cause)->cause, RANK_DETAIL);
}

void timeline_highlight_index(uint64_t index)
{
    for (uint32_t i = 0; i < timeline.count; i++) {
        if (mark_at(i)->index == index) {
            promote(i, RANK_LANDMARK);
            promote(mark_at(i)->cause, RANK_LANDMARK);
        }
    }
}

void timeline_highlight_call(const struct call *call)
{
    for (uint32_t i = 0; i < timeline.count; i++)
        if (mark_at(i)->request_id == call->request.id)
            mark_at(i)->rank = RANK_LANDMARK;
}

/* ---- Drawing */

/* Shows the landmarks, and the last `quota` other events of each step. A message counts where it arrives. Returns the
 * number of rows. */
static uint32_t choose(enum timeline_view view, uint32_t quota)
{
    enum rank lowest = view == VIEW_ALL_MESSAGES ? RANK_NOISE : RANK_DETAIL;
    uint32_t rows = 0, wanted = 0;
    for (uint32_t i = timeline.count; i-- > 0;) {
        struct mark *mark = mark_at(i);
        if (mark->type == MARK_SEND || (mark->type == MARK_LOSS && view != VIEW_REQUESTS))
            continue;
        struct mark *subject =
            mark->type == MARK_DELIVERY || mark->type == MARK_LOSS ? mark_at(mark->cause) : mark;
        mark->shown = subject->rank == RANK_LANDMARK || (subject->rank >= lowest && wanted++ < quota);
        subject->shown = mark->shown;
        rows += mark->shown;
        if (mark->type == MARK_STEP) {
            mark->omitted = wanted > quota ? wanted - quota : 0;
            wanted = 0;
        }
    }
    return rows;
}

static void draw(struct mark *mark)
{
    sketch_time(mark->at_us);
    switch (mark->type) {
    case MARK_STEP:
        if (mark->omitted)
            sketch_note(SKETCH_ALL_LANES, SKETCH_FAULT, "%s (Events omitted: %u.)", mark->text,
                        mark->omitted);
        else
            sketch_note(SKETCH_ALL_LANES, SKETCH_FAULT, "%s", mark->text);
        break;
    case MARK_NOTE: sketch_note(mark->lane, mark->note, "%s", mark->text); break;
    case MARK_CALL: SKETCH_MESSAGE(mark->lane, mark->peer, 0, "%s", mark->text); break;
    case MARK_SEND:
        mark->sketch_id = sketch_send(mark->lane, mark->peer, mark->topic, "%s", mark->text);
        break;
    case MARK_DELIVERY: sketch_deliver(mark_at(mark->cause)->sketch_id); break;
    case MARK_LOSS: sketch_drop(mark_at(mark->cause)->sketch_id, mark->text); break;
    }
}

void timeline_sketch(enum timeline_view view)
{
    for (uint32_t i = 0; i < timeline.count && view == VIEW_REQUESTS; i++)
        if (mark_at(i)->serves_client)
            promote(i, RANK_DETAIL);
    uint32_t quota = STEP_ROWS_MAX;
    while (choose(view, quota) > ROWS_MAX && quota > STEP_ROWS_MIN)
        quota--;
    sketch_lane(CLIENT_LANE, "clients");
    for (uint32_t i = 0; i < timeline.count; i++)
        if (mark_at(i)->shown)
            draw(mark_at(i));
}
