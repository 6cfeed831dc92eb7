/* Divides the process's file descriptors between the store and the connections, so that no number of connections can
 * leave the store unable to open a file. */
#ifndef UV_FILES_H
#define UV_FILES_H

#include <stdint.h>

#define FILES_MIN 128u /* the lowest limit of open files with which a node starts */

struct file_budget {
    uint32_t tables;      /* table files that the store keeps open */
    uint32_t connections; /* all TCP connections: to and from members, from clients, and before HELLO */
    uint32_t clients;     /* the clients' share of `connections` */
};

/* The budget for a limit of at least FILES_MIN. */
struct file_budget files_divide(uint64_t limit);

/* Raises the soft limit of open files to the hard limit, and divides it. KV_E_INVALID: the limit is below FILES_MIN. */
int files_claim(struct file_budget *out, char error[256]);

#endif
