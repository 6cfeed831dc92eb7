/* What libkv needs from the process that has linked it. The program's child processes inherit neither change. */
#ifndef CLIENT_HOST_PROCESS_H
#define CLIENT_HOST_PROCESS_H

/* Occupies each of the descriptors 0, 1 and 2 that is closed. Call this before anything that opens a lasting descriptor.
 * A socket with such a number would receive the program's output, and libuv aborts when it closes an event loop with one.
 * Reading or writing a placeholder fails with EBADF, as before, and exec closes it. */
void host_process_reserve_stdio(void);

/* Keeps SIGPIPE from ending the program, because libuv writes to sockets without MSG_NOSIGNAL. A program that handles or
 * ignores the signal keeps its choice. */
void host_process_survive_sigpipe(void);

#endif
