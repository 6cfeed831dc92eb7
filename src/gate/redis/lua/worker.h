/* A script worker: the process that the gateway starts from its own executable to run Lua scripts. */
#ifndef GATE_LUA_WORKER_H
#define GATE_LUA_WORKER_H

/* Whether this command line is the one with which the gateway starts a worker. */
bool script_worker_requested(int argc, char **argv);

/* Serves the gateway until the gateway closes the socket. */
[[noreturn]] void script_worker_main(char **argv);

#endif
