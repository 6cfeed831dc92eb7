/* The sequence diagram of a check that plays the network itself. The check describes events as they happen. If it then
 * fails, the grader can repeat it to get a page with the last events, drawn by the simulator's renderer. In all other
 * runs, these functions format and store nothing. */
#ifndef COURSE_HARNESS_SKETCH_H
#define COURSE_HARNESS_SKETCH_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"

#define SKETCH_LANES_MAX 16u
#define SKETCH_ALL_LANES 0u

enum sketch_note {
    SKETCH_STATE, /* a decision, or a change of volatile state */
    SKETCH_DISK,
    SKETCH_FAULT,
    SKETCH_HEALED,
    SKETCH_DOWN, /* The lane is grey until SKETCH_UP. */
    SKETCH_UP,
};

/* Forgets all events and lanes. check_steps_clear() does so too. */
void sketch_clear(void);

/* Names a lane from 1 to SKETCH_LANES_MAX, in about 16 characters. A lane without events is not drawn. */
void sketch_lane(uint32_t lane, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Sets the time of the following events. In a sketch without times, an event has the number of the last check_step(). */
void sketch_time(uint64_t now_us);

/* Returns the id of the message, which arrives or is lost at most once: send a duplicate as a message of its own.
 * Messages with the same `topic`, such as a ballot or a term, have the same colour. The topic 0 is black. */
uint64_t sketch_send(uint32_t from, uint32_t to, uint64_t topic, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
void sketch_deliver(uint64_t message);
void sketch_drop(uint64_t message, const char *reason);

/* Leaves out the messages that are still in flight at the end. In a shrunk schedule, those are the irrelevant ones. */
void sketch_omit_undelivered(void);

/* A message that arrives at once. */
#define SKETCH_MESSAGE(...) sketch_deliver(sketch_send(__VA_ARGS__))

/* A box whose text follows the lane's name, as in "n1" "becomes the leader", or a band across SKETCH_ALL_LANES. */
void sketch_note(uint32_t lane, enum sketch_note kind, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* A table above the diagram has a column for each of the first `lanes` lanes. Its first row sets the heading. */
void sketch_row(const char *heading, uint32_t lanes, const char *title);
void sketch_cell(const char *text);

/* ---- For the runner */

void sketch_enable(void);
bool sketch_is_empty(void);

/* Draws a message of the form "CALL: expected X, got Y", and ignores any other message. */
void sketch_call(const char *message);

/* Appends the diagram as HTML. `failure` labels the band at its end. */
void sketch_write(const char *failure, struct buf *out);

#endif
