#include "dns/server/metrics.h"

#include <microhttpd.h>
#include <stdlib.h>

#include "dns/server/source.h"
#include "app/address.h"
#include "kv_error.h"

#define SCRAPERS_MAX 16U
#define IDLE_S       10U
#define RESULTS      (DNS_BADVERS + 1)

/* Clients choose the query type, so only these types get a series each. The last entry stands for all other types. */
static const struct {
    uint16_t number;
    const char *label;
} TYPES[] = {{DNS_A, "A"},   {DNS_AAAA, "AAAA"}, {DNS_SRV, "SRV"}, {65, "HTTPS"},        {DNS_TXT, "TXT"},
             {DNS_MX, "MX"}, {DNS_NS, "NS"},     {DNS_SOA, "SOA"}, {DNS_CNAME, "CNAME"}, {DNS_PTR, "PTR"},
             {257, "CAA"},   {64, "SVCB"},       {DNS_ANY, "ANY"}, {0, "other"}};

#define TYPE_COUNT (sizeof TYPES / sizeof *TYPES)

struct dns_metrics {
    struct server *server;
    uint64_t queries[TYPE_COUNT][RESULTS], updates[RESULTS], full_transfers[RESULTS],
        incremental_transfers[RESULTS];
    uint64_t rate_limited;
    struct MHD_Daemon *daemon; /* NULL without --metrics */
    uv_poll_t poll;
    uv_timer_t timer;
};

const char *metrics_rcode_name(unsigned rcode)
{
    static const char *const NAMES[] = {"NOERROR",  "FORMERR", "SERVFAIL", "NXDOMAIN", "NOTIMP", "REFUSED",
                                        "YXDOMAIN", "YXRRSET", "NXRRSET",  "NOTAUTH",  "NOTZONE"};
    return rcode < sizeof NAMES / sizeof *NAMES ? NAMES[rcode] : rcode == DNS_BADVERS ? "BADVERS" : "other";
}

void metrics_count(struct dns_metrics *metrics, const struct dns_question *q, const uint8_t *response)
{
    /* The header holds only the low four bits of an extended result. */
    unsigned result = q->rcode < DNS_BADVERS    ? response[3] & 0xfU
                      : q->rcode == DNS_BADVERS ? DNS_BADVERS
                                                : 0xfU;
    size_t type = 0;
    if (q->opcode == DNS_OP_UPDATE) {
        metrics->updates[result]++;
    } else if (q->type == DNS_AXFR) {
        metrics->full_transfers[result]++;
    } else if (q->type == DNS_IXFR) {
        metrics->incremental_transfers[result]++;
    } else {
        while (type + 1 < TYPE_COUNT && TYPES[type].number != q->type)
            type++;
        metrics->queries[type][result]++;
    }
}

void metrics_count_rate_limited(struct dns_metrics *metrics)
{
    metrics->rate_limited++;
}

/* ---- the text format ---- */

struct page {
    struct buf text;
    int status; /* the first failure */
};

static void keep(struct page *page, int rc)
{
    page->status = page->status ? page->status : rc;
}

static void write_heading(struct page *page, const char *name, const char *type, const char *help)
{
    keep(page, buf_printf(&page->text, "# HELP gureum_dns_%s %s\n# TYPE gureum_dns_%s %s\n", name, help, name,
                          type));
}

static void write_single(struct page *page, const char *name, const char *type, const char *help,
                         uint64_t value)
{
    write_heading(page, name, type, help);
    keep(page, buf_printf(&page->text, "gureum_dns_%s %llu\n", name, (unsigned long long)value));
}

/* The results that alerts use are present from the start, because rate() misses the first increase of a new series. */
static void write_results(struct page *page, const char *name, const char *type,
                          const uint64_t counts[RESULTS])
{
    for (unsigned result = 0; result < RESULTS; result++) {
        if (counts[result] == 0 && result != DNS_NOERROR && result != DNS_SERVFAIL && result != DNS_REFUSED)
            continue;
        keep(page, buf_printf(&page->text, "gureum_dns_%s{", name));
        if (type)
            keep(page, buf_printf(&page->text, "type=\"%s\",", type));
        keep(page, buf_printf(&page->text, "result=\"%s\"} %llu\n", metrics_rcode_name(result),
                              (unsigned long long)counts[result]));
    }
}

static void write_serial(uint64_t key, void *value, void *arg)
{
    const struct dns_zone *zone = value;
    struct page *page = arg;
    char name[DNS_NAME_TEXT_MAX];
    (void)key;
    if (!dns_zone_soa(zone))
        return;
    dns_name_print(dns_node_name(zone->apex), name);
    keep(page, buf_printf(&page->text, "gureum_dns_zone_serial{zone=\""));
    for (const char *c = name; *c; c++)
        keep(page, buf_printf(&page->text, "%s%c", *c == '"' || *c == '\\' ? "\\" : "", *c));
    keep(page, buf_printf(&page->text, "\"} %u\n", dns_zone_serial(zone)));
}

static void write_page(const struct dns_metrics *m, struct page *page)
{
    struct dns_zones *zones = &m->server->zones;
    write_heading(page, "queries_total", "counter", "Queries answered, by type and result.");
    for (size_t type = 0; type < TYPE_COUNT; type++)
        write_results(page, "queries_total", TYPES[type].label, m->queries[type]);
    write_single(page, "rate_limited_total", "counter", "UDP queries dropped or truncated by the rate limit.",
                 m->rate_limited);
    write_heading(page, "updates_total", "counter", "Dynamic updates, by result.");
    write_results(page, "updates_total", NULL, m->updates);
    write_heading(page, "transfers_total", "counter", "Zone transfer requests, by type and result.");
    write_results(page, "transfers_total", "AXFR", m->full_transfers);
    write_results(page, "transfers_total", "IXFR", m->incremental_transfers);
    write_single(page, "loaded", "gauge", "1 once the server has read all zones.", zones->complete);
    write_single(page, "data_age_seconds", "gauge", "Time since the zones were last known to be current.",
                 source_age_ms(m->server) / 1000);
    write_heading(page, "zone_serial", "gauge", "The serial of each zone.");
    map_each(&zones->by_name, write_serial, page);
}

/* ---- HTTP ---- */

static enum MHD_Result respond(struct MHD_Connection *connection, unsigned status, const char *text)
{
    char *copy = strdup(text);
    struct MHD_Response *response =
        copy ? MHD_create_response_from_buffer(strlen(copy), copy, MHD_RESPMEM_MUST_COPY) : NULL;
    free(copy);
    if (!response)
        return MHD_NO;
    (void)MHD_add_response_header(response, MHD_HTTP_HEADER_CONTENT_TYPE,
                                  "text/plain; version=0.0.4; charset=utf-8");
    enum MHD_Result result = MHD_queue_response(connection, status, response);
    MHD_destroy_response(response);
    return result;
}

static enum MHD_Result on_request(void *arg, struct MHD_Connection *connection, const char *path,
                                  const char *method, const char *version, const char *body,
                                  size_t *body_size, void **state)
{
    (void)version, (void)body, (void)state;
    *body_size = 0;
    if (strcmp(path, "/metrics") != 0 || (strcmp(method, "GET") != 0 && strcmp(method, "HEAD") != 0))
        return respond(connection, MHD_HTTP_NOT_FOUND, "This port serves only GET /metrics.\n");
    struct page page = {0};
    write_page(arg, &page);
    enum MHD_Result result = page.status == KV_OK
                                 ? respond(connection, MHD_HTTP_OK, (const char *)page.text.data)
                                 : respond(connection, MHD_HTTP_SERVICE_UNAVAILABLE, "out of memory\n");
    buf_deinit(&page.text);
    return result;
}

static void on_timer(uv_timer_t *timer)
{
    struct dns_metrics *metrics = timer->data;
    MHD_UNSIGNED_LONG_LONG ms;
    (void)MHD_run(metrics->daemon);
    if (MHD_get_timeout(metrics->daemon, &ms) == MHD_YES)
        (void)uv_timer_start(timer, on_timer, ms ? ms : 1,
                             0); /* libuv would repeat a timer of 0 without polling */
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
    (void)status, (void)events;
    on_timer(&((struct dns_metrics *)poll->data)->timer);
}

int metrics_open(struct server *s, struct dns_metrics **out)
{
    struct sockaddr_storage at;
    struct dns_metrics *metrics = *out = calloc(1, sizeof *metrics);
    if (!metrics)
        return KV_E_NO_MEMORY;
    metrics->server = s;
    if (!s->o->metrics)
        return KV_OK;
    (void)address_parse(s->o->metrics, &at); /* the options were checked */
    int listener = address_listen(&at);
    if (listener >= 0)
        metrics->daemon = MHD_start_daemon(
            MHD_USE_EPOLL, 0, NULL, NULL, on_request, metrics, MHD_OPTION_LISTEN_SOCKET, listener,
            MHD_OPTION_CONNECTION_LIMIT, SCRAPERS_MAX, MHD_OPTION_CONNECTION_TIMEOUT, IDLE_S, MHD_OPTION_END);
    if (!metrics->daemon) {
        log_line(&s->log, LOG_ERROR, "event=start_failed reason=\"cannot listen on %s (--metrics): %s\"",
                 s->o->metrics,
                 listener < 0 ? strerror(-listener) : "libmicrohttpd could not start the HTTP server");
        return KV_E_IO;
    }
    metrics->poll.data = metrics->timer.data = metrics;
    (void)uv_timer_init(s->loop, &metrics->timer);
    int fd = MHD_get_daemon_info(metrics->daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd;
    return uv_poll_init(s->loop, &metrics->poll, fd) ||
                   uv_poll_start(&metrics->poll, UV_READABLE, on_readable)
               ? KV_E_IO
               : KV_OK;
}

void metrics_close(struct dns_metrics *metrics)
{
    if (metrics->daemon)
        MHD_stop_daemon(metrics->daemon);
    free(metrics);
}
