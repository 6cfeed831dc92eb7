/* The replies of a pipelined transaction leave together, as they do in Redis. If a connection breaks between QUEUED and the reply
 * of EXEC, ioredis aborts the transaction instead of sending it again.
 *
 * The replies from MULTI on therefore collect in the connection's `withheld` buffer. The gateway does not look ahead for EXEC.
 * Queuing a command never waits for the nodes, so without EXEC the connection runs out of work, which releases the replies.
 * They do not count as unread output, so no command waits for them. Earlier replies and pushes are not delayed. */
#ifndef GATE_REDIS_WITHHELD_H
#define GATE_REDIS_WITHHELD_H

struct command;
struct redis_conn;

/* Call these only while replies are withheld: the first when a command's reply has joined them, and the second before a write. */
void withheld_after_reply(const struct command *c);
void withheld_before_write(struct redis_conn *conn);

#endif
