/* Reports the start of a server to systemd (Type=notify), with datagrams to the socket that $NOTIFY_SOCKET names. Without
 * that variable, the functions do nothing.
 *
 * A server is ready when its store is open and its ports listen. Readiness never depends on another machine, because the
 * machines of a cluster boot in any order. */
#ifndef APP_READINESS_H
#define APP_READINESS_H

/* Call this once, at the beginning of main(). A thread then extends systemd's timeout until readiness_report(): opening,
 * repairing or migrating a store can take any time, and a restart would only begin that work again. */
void readiness_begin(void);

void readiness_report(void);

#endif
