/* The Prometheus metrics that exist only with a Redis listener. */
#include "gate/peers/peers.h"
#include "gate/redis/pubsub/pubsub.h"
#include "gate/redis/redis.h"

static int write_pager(struct pager_stats s, struct buf *out)
{
    const struct metrics_series series[] = {
        {"page_cache_bytes", "gauge", "Bytes of cached pages of large collections.", s.cache_bytes},
        {"pages_read_total", "counter", "Pages fetched from the nodes.", s.pages_read},
        {"pages_written_total", "counter", "Pages stored.", s.pages_written},
        {"pages_deleted_total", "counter", "Pages deleted as garbage.", s.pages_deleted},
        {"pages_lost_total", "counter", "Operations that have met a lost page.", s.pages_lost},
        {"page_restarts_total", "counter", "Operations that started again because a page had been replaced.",
         s.restarts},
        {"page_scan_age_seconds", "gauge",
         "Time since the gateways last completed their scan for unused pages.", s.scan_age_ms / 1000},
    };
    return metrics_write_series(series, sizeof series / sizeof *series, out);
}

int redis_write_metrics(const struct redis *r, struct buf *out)
{
    int rc = write_pager(pager_stats(r->paging.pager), out);
    rc = rc ? rc : atomicity_write_metrics(&r->fallbacks, out);
    rc = rc ? rc : errors_write_metrics(&r->errors, out);
    rc = rc ? rc : peers_write_metrics(r->gate->peers, out);
    return rc ? rc : pubsub_write_metrics(r, out);
}
