/* Chooses how a command reaches its keys. */
#ifndef GATE_REDIS_ROUTE_H
#define GATE_REDIS_ROUTE_H

struct command;

enum command_route {
    ROUTE_CELLS,      /* The command is a part of a round already. */
    ROUTE_DIRECT,     /* A plain get or put. */
    ROUTE_AT_NODE,    /* A conditional write, which the key's coordinator applies. */
    ROUTE_TWO_PASSES, /* See FORM_VALIDATED. */
    ROUTE_KEY_BY_KEY,
    ROUTE_ROUND,
    ROUTE_REFUSED, /* The command has been answered. */
};

/* A handler calls this when it has checked its arguments. Returns true if the handler is to do the work now. Otherwise the
 * command has been answered, or a round will call the handler again with cells. */
bool command_route(struct command *c);

/* The same for a handler whose change of one key no node has an operation for, such as GETSET or EXPIRE with a condition. */
bool command_route_to_cell(struct command *c);

/* How the handler then reaches each key: one of the first three routes. */
enum command_route command_route_of_key(const struct command *c);

#endif
