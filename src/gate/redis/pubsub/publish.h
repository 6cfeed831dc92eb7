/* PUBLISH and SPUBLISH. A message that is published in a transaction or a script is held back until the writes have been
 * acknowledged, and it is dropped if they fail or the attempt is repeated. */
#ifndef GATE_PUBSUB_PUBLISH_H
#define GATE_PUBSUB_PUBLISH_H

#include "base/buf.h"
#include "gate/redis/conn/task.h"

struct command;
struct step_state;

/* The messages of a transaction whose commands go through the connection's queue one by one (MULTI_RELEASE). */
struct held_messages {
    struct buf messages;
    struct charge charge;
    bool write_failed;
};

/* Checks the channel, the size, the user's rights and the room for the message, so that MULTI can refuse the command when it is
 * queued. Returns false after an answer. */
bool publish_allowed(struct command *c);

void run_publish(struct command *c);

/* Publishes the messages of a step that has succeeded. The connections of its commands must still exist. */
void publish_committed(const struct step_state *step);

/* Call it for each command of a released transaction when its reply is sent. */
void publish_member_ended(const struct command *c);

void held_messages_clear(struct held_messages *held);

#endif
