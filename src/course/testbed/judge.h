/* The judge plays the clients, and keeps the verdict of a run. It never looks into a message or a disk, so whatever an
 * assignment's rules report through it is wrong in any design. */
#ifndef COURSE_TESTBED_JUDGE_H
#define COURSE_TESTBED_JUDGE_H

#include "course/testbed/testbed.h"

#define JUDGE_CALLS_MAX 2000u

/* An assignment numbers its own violations from FIRST_OWN_VIOLATION. */
enum { NO_VIOLATION, TOO_MANY_MESSAGES, BROKEN_CONTRACT, RAISED, FIRST_OWN_VIOLATION };

enum call_operation { CALL_GET, CALL_PUT };
enum call_state { CALL_PENDING, CALL_SUCCEEDED, CALL_REFUSED };

struct call_request {
    uint64_t id;
    enum call_operation operation;
    uint32_t key;
    uint64_t value;
};

/* A request, and what became of it. */
struct call {
    struct call_request request; /* The result of a get replaces its `value`. */
    enum call_state state;
    uint32_t node, node_starts;
    /* The judge's counter also orders what happens in the same microsecond. */
    uint64_t began, ended;
    uint64_t began_us, ended_us;
};

struct judge {
    uint32_t violation; /* the first one */
    char evidence[4096];
    struct call calls[JUDGE_CALLS_MAX];
    uint32_t call_count, puts;
    uint64_t counter;
};

extern struct judge judge;

/* Forgets the previous run. */
void judge_init(void);

/* Records a violation, unless the run has one already. The evidence consists of whole sentences. */
void judge_fail(uint32_t violation, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* The running host has raised an exception. The run is then shrunk and drawn like any other failing run. */
void judge_raise(const char *traceback);

/* Sends a request. Every put has a value of its own. A host that is down refuses the request. */
const struct call *judge_call(struct host *host, enum call_operation operation, uint32_t key);

/* Looks up an id that the running host has passed to the env_ function `function`. Returns NULL for the id 0, and for an id
 * that no request has, which is a violation. */
struct call *judge_find(const char *function, uint64_t request_id);

/* A condition for testbed_run(). */
bool call_is_answered(const void *call);

/* A short text that can be returned by value. */
struct phrase {
    char text[48];
};

/* For example "put k1=103". */
struct phrase call_describe(const struct call *call);

#endif
