/* The record of a failing run, from which its diagram is chosen. Even a shrunk run has thousands of heartbeats, and the
 * messages are opaque. The diagram therefore shows the messages that had a visible effect, and the replies to them. If
 * those are still too many, each step of the script keeps only its last events. */
#ifndef COURSE_TESTBED_TIMELINE_H
#define COURSE_TESTBED_TIMELINE_H

#include <stdarg.h>

#include "course/harness/sketch.h"

struct call;

enum mark_type { MARK_STEP, MARK_NOTE, MARK_CALL, MARK_SEND, MARK_DELIVERY, MARK_LOSS };
enum rank { RANK_NOISE, RANK_DETAIL, RANK_LANDMARK };

struct mark {
    enum mark_type type;
    enum rank rank; /* A message has its rank in the MARK_SEND. */
    enum sketch_note note;
    uint32_t lane, peer;
    uint32_t cause;   /* the position of the MARK_SEND that this mark delivers, replies to or results from */
    uint32_t omitted; /* MARK_STEP: the number of its events that found no room */
    uint64_t at_us, topic, index, request_id, sketch_id;
    bool serves_client; /* MARK_SEND: a chain of messages leads from a client's request to this one. */
    bool shown;
    char text[128];
};

/* Until this call, the other functions record nothing. */
void timeline_enable(void);
bool timeline_is_recording(void);

void timeline_step(const char *text);

/* A landmark is always drawn, and a detail only if there is room. */
void timeline_landmark(uint32_t node, enum sketch_note kind, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void timeline_detail(uint32_t node, enum sketch_note kind, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* A detail about the log entry `index`. The diagram shows only the first entries of a batch. */
void timeline_entry(uint32_t node, uint64_t index, const char *text);

/* Records the request of a pending call, or else its answer. */
void timeline_call(const struct call *call);

/* Returns the argument for timeline_deliver(). What happens from there to timeline_end_event() is the message's effect. */
uint32_t timeline_send(uint32_t from, uint32_t to, const char *format, va_list args)
    __attribute__((format(printf, 3, 0)));
uint32_t timeline_copy(uint32_t sent);
void timeline_deliver(uint32_t sent);
void timeline_end_event(void);
void timeline_lose(uint32_t sent, const char *reason);

/* Labels a held message as delayed. Such a message can do harm that shows only much later, so the first and the last one
 * of each link are landmarks. */
void timeline_release(uint32_t sent, bool is_landmark);

/* These two turn the evidence of a violation into landmarks. */
void timeline_highlight_index(uint64_t index);
void timeline_highlight_call(const struct call *call);

/* An assignment can read the record for a table, and change ranks before it draws. */
struct mark *timeline_marks(uint32_t *count);

enum timeline_view {
    VIEW_EFFECTS,
    VIEW_REQUESTS,     /* also all messages that serve a client's request, even the lost ones */
    VIEW_ALL_MESSAGES, /* Where progress is missing, the messages without an effect are the interesting ones. */
};
void timeline_sketch(enum timeline_view view);

#endif
