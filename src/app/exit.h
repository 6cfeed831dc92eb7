/* Exit statuses of kvcli and kvbench: the contract with scripts. */
#ifndef CMD_SHARED_EXIT_H
#define CMD_SHARED_EXIT_H

enum exit_status {
    EXIT_OK = 0,
    EXIT_NOT_FOUND = 1,
    EXIT_USAGE = 2,
    EXIT_UNAVAILABLE = 3, /* and nothing was tried */
    EXIT_TIMEOUT = 4,     /* and the outcome is unknown */
    EXIT_CONDITION = 5,   /* it does not hold, and nothing was changed */
    EXIT_REFUSED = 6,
    EXIT_NO_NODE = 7,
    /* Only `kvcli lock` uses these, which lie beside the statuses of timeout, xargs and the shell. */
    EXIT_LOCK_BUSY = 121,
    EXIT_LOCK_LOST = 122,
    EXIT_COMMAND_NOT_EXECUTABLE = 126,
    EXIT_COMMAND_NOT_FOUND = 127,
};

#endif
