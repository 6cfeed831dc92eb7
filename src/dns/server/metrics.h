/* Counts the server's responses, and serves the counters to Prometheus (--metrics). */
#ifndef CMD_KVDNS_METRICS_H
#define CMD_KVDNS_METRICS_H

#include "dns/zone/message.h"

struct server;
struct dns_metrics;

/* Logs the cause if the listener cannot be opened. */
int metrics_open(struct server *s, struct dns_metrics **out);
void metrics_close(struct dns_metrics *metrics); /* after the loop has ended */

/* `response` is the header of the response to `q`, or of the first message of a transfer. */
void metrics_count(struct dns_metrics *metrics, const struct dns_question *q, const uint8_t *response);
void metrics_count_rate_limited(struct dns_metrics *metrics);

const char *metrics_rcode_name(unsigned rcode);

#endif
