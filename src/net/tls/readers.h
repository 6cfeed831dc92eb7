/* Who can read a file: its mode alone does not say. systemd hands keys to a service in files of mode 0440 whose access list
 * names the service's user; Kubernetes gives them to a group that only the pod is in. */
#ifndef TLS_READERS_H
#define TLS_READERS_H

#include <stddef.h>

/* 0: only root, the file's owner and this process's user. 1: others can, and `who` names them. -1: errno says why
 * that cannot be told. */
int readers_others(const char *path, char *who, size_t size);

#endif
