/* The messages between the gateway and a script worker, and the limits that both sides know.
 *
 *     gateway                   worker
 *     RUN or COMPILE    -->
 *                       <--     CALL        for each command that the loan does not cover
 *     REPLY or ABORT    -->
 *                       <--     PAGE        for each page of a lent collection that a command needs
 *     REPLY             -->
 *                       <--     RESULT
 *
 * A worker that cannot stop its script in an orderly way exits instead, and its exit status names the limit. Both sides are the same executable,
 * so the messages use the machine's byte order and have no version. */
#ifndef GATE_LUA_PROTOCOL_H
#define GATE_LUA_PROTOCOL_H

#include "base/buf.h"

#define SCRIPT_CPU_MS 500u /* in the worker, plus the gateway's time for the script's commands */

/* kvgate --script-max limits a message: a script with its arguments, one of its commands, or its result. A script may use this
 * many times as much memory. */
#define SCRIPT_MEMORY_FACTOR 4u

#define SCRIPT_WORDS_MAX  8192u /* of a command; Lua passes no more arguments to a function */
#define SCRIPT_DIGEST_LEN 40u   /* SHA-1 in hexadecimal */

#define WORKER_ARGUMENT "--script-worker" /* The value of --script-max follows. */
#define WORKER_SOCKET   0                 /* the worker's standard input */

enum worker_exit {
    WORKER_EXIT_DONE = 0,
    WORKER_EXIT_BROKEN = 70, /* The worker could not start, or it received a malformed message. */
    WORKER_EXIT_TIME,
    WORKER_EXIT_MEMORY,
    WORKER_EXIT_MESSAGE,
};

enum script_message_type {
    SCRIPT_RUN, /* words: digest, source, keys, arguments. `number` counts the keys. A loan is attached. */
    SCRIPT_COMPILE, /* words: digest, source */
    SCRIPT_CALL,    /* words: a command */
    SCRIPT_PAGE, /* A page's id and its collection's key. The reply is the page, or empty if it is not cached. */
    SCRIPT_REPLY,  /* RESP. `number` is the CPU time that the command took, in microseconds. */
    SCRIPT_ABORT,  /* The gateway refused the command, and the script must not continue. */
    SCRIPT_RESULT, /* RESP. `number` is an enum script_outcome. The changes are attached. */
};

enum script_outcome {
    SCRIPT_RETURNED,
    SCRIPT_RAISED,
    SCRIPT_INVALID,     /* The source does not compile. */
    SCRIPT_STOPPED,     /* The script was aborted, hit a limit or lost its worker. */
    SCRIPT_INTERRUPTED, /* The script has spent its budget of CPU time. */
};

enum script_message_flag {
    SCRIPT_RESP3 = 1,    /* RUN, CALL: the sender wants its answer in RESP3. */
    SCRIPT_RETIRING = 2, /* RESULT: the worker holds too much memory and asks to be replaced. */
};

struct script_header {
    uint32_t len;            /* of the body that follows */
    uint32_t attachment_len; /* of the bytes that follow the body; see loan.h */
    uint32_t number;
    uint32_t cpu_ms;  /* RUN, COMPILE: the budget. RESULT: the time used. */
    uint32_t refusal; /* RESULT: the enum refusal of the reply. */
    uint16_t type, flags;
};

/* Appends a length-prefixed word to a body. */
int script_word_put(struct buf *body, struct bytes word);

/* Takes the next word from a body. Returns false if the body is empty or truncated. */
bool script_word_take(struct bytes *body, struct bytes *word);

/* Returns the number of words in a command, or 0 if the command is malformed. */
uint32_t script_words_split(struct bytes words, struct bytes argv[SCRIPT_WORDS_MAX]);

#endif
