/* kvdns: answers DNS questions out of zones that the cluster keeps. All of them are in memory, so that no question waits
 * for a node; what changes anywhere is told by libkv. Any number of these servers run side by side. */
#ifndef CMD_KVDNS_H
#define CMD_KVDNS_H

#include <uv.h>

#include "base/log.h"
#include "dns/server/access.h"
#include "dns/server/metrics.h"
#include "dns/zone/answer.h"
#include "dns/zone/guard.h"
#include "dns/zone/journal.h"
#include "kv.h"

#define DNS_LISTEN_MAX    16u
#define DNS_SECONDARY_MAX 16u

struct dns_options {
    const char *nodes, *cluster;
    const char *lab_reach;              /* a file; NULL: none */
    const char *listen[DNS_LISTEN_MAX]; /* [HOST:]PORT */
    uint32_t listen_count;
    struct sockaddr_storage secondaries[DNS_SECONDARY_MAX];
    struct notify_key {
        uint8_t name[DNS_NAME_MAX];
        size_t name_len; /* 0: NOTIFY is not signed. */
    } notify_keys[DNS_SECONDARY_MAX];
    uint32_t secondary_count;
    const char *update_keys, *update_policy; /* files, or NULL */
    const char *metrics;                     /* [HOST:]PORT, or NULL */
    bool secure; /* the cluster asks for keys: being on this machine proves nothing */
    uint32_t connections_max;
    uint16_t udp_max_bytes;
    uint32_t rate; /* answers a second to a network of clients without cookies */
    enum log_level log_level;
};

struct server {
    uv_loop_t *loop;
    const struct dns_options *o;
    struct log log;
    struct kv *kv;
    struct dns_zones zones;
    struct dns_journal journal;
    struct dns_guard guard;
    struct dns_access *access;
    struct dns_metrics *metrics;
    struct source *source;
    struct notify *notify;
    struct probes *probes;
    struct map update_queues; /* by hash64 of the zone's name */
    bool stopping;
    size_t tcp_bytes; /* of answers that wait to be written */
};

/* Parses, checks, and leaves with exit status 2 and a sentence when something is wrong. */
void dns_options_parse(int argc, char **argv, struct dns_options *out, struct dns_access *access);

uint64_t server_now_ms(void); /* since 1970 */

/* Who somebody is, to the guard. */
void server_date(struct server *s); /* what the guard knows of the time is now */
struct dns_client server_client(const struct sockaddr *from, bool tcp);

/* ---- udp.c ---- */
struct udp;
int udp_open(struct server *s, const struct sockaddr *at, struct udp **out); /* 0, or libuv's error */
void udp_close(struct udp *u);

/* ---- tcp.c ---- */
struct tcp;
int tcp_open(struct server *s, const struct sockaddr *at, struct tcp **out);
void tcp_close(struct tcp *t);

/* ---- update.c ---- */
typedef void (*answer_fn)(struct bytes answer, void *arg);

/* Changes a zone as `in` says, which was read into `q` and whose signature was checked. `done` is called once, maybe at
 * once; nothing in `answer`: no memory. */
void update_begin(struct server *s, const struct sockaddr *from, struct bytes in,
                  const struct dns_question *q, const struct tsig *tsig, answer_fn done, void *arg);

/* ---- notify.c: secondaries are told that a zone has changed (RFC 1996) ---- */
int notify_open(struct server *s, struct notify **out);
void notify_close(struct notify *n);
void notify_changed(struct notify *n, const struct dns_zone *zone);

/* ---- probe.c: addresses that are told only while they answer ---- */
struct probes;
int probes_open(struct server *s, struct probes **out);
void probes_close(struct probes *all); /* when the loop is done */

/* ---- lab.c: a network that is cut ---- */
struct lab;
int lab_open(struct server *s, struct lab **out); /* with the handle of libkv */
void lab_close(struct lab *lab);                  /* when the loop is done */

/* ---- source.c: the zones, as the cluster has them ---- */
struct source;
int source_open(struct server *s, struct source **out);
void source_apply(struct server *s,
                  struct bytes part);     /* that was stored from here, before the cluster tells */
void source_close(struct source *source); /* when the loop is done */

#endif
