/* A command or transaction that runs key by key cannot be undone after a refusal. These checks find, before
 * the first write, the refusals that depend only on the arguments. */
#ifndef GATE_REDIS_PRECHECK_H
#define GATE_REDIS_PRECHECK_H

struct command;

/* Checks the keys against the gateway's certificate, and the values and TTLs against their limits. The keys must have been
 * placed in their database. Returns false after an error reply. */
bool precheck_command(struct command *c);

/* The command table refers to these checks of values and TTLs. */
bool precheck_set(struct command *c);
bool precheck_setex(struct command *c);
bool precheck_mset(struct command *c);
bool precheck_expire(struct command *c);

#endif
