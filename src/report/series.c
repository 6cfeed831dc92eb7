#include "report/series.h"

#include <stdio.h>
#include <string.h>

#include "model/stats.h"

struct definition {
    const char *name;
    enum stat_kind kind;
    const char *help;
};

#define DEFINITION(name, kind, value, help) {#name, STAT_##kind, help},
static const struct definition DEFINITIONS[] = {ALL_STATS(DEFINITION)};

static const struct definition BY_DATACENTER[] = {DATACENTER_STATS(DEFINITION)
                                                      DATACENTER_HEALTH_STATS(DEFINITION)};

#define DATACENTER_PREFIX "datacenter_"

/* NULL: the node is of a later release than this program. */
static const struct definition *definition_of(const char *name)
{
    static const struct definition MISSED = {"entropy_missed_", STAT_GAUGE,
                                             "What the latest kvcli repair skipped: the peer's id, the "
                                             "error, the number of partitions or the first one."};
    for (size_t i = 0; i < sizeof DEFINITIONS / sizeof *DEFINITIONS; i++)
        if (strcmp(DEFINITIONS[i].name, name) == 0)
            return &DEFINITIONS[i];
    return strncmp(name, MISSED.name, strlen(MISSED.name)) == 0 ? &MISSED : NULL;
}

static bool cut_suffix(char *name, const char *suffix)
{
    size_t len = strlen(name), tail = strlen(suffix);
    if (len <= tail || strcmp(name + len - tail, suffix) != 0)
        return false;
    name[len - tail] = 0;
    return true;
}

struct sample {
    char stem[128];
    const char *node;
    double value;
};

static int put(const struct sample *s, const char *suffix, const char *type, const char *help,
               struct buf *out)
{
    return buf_printf(out, "# HELP %s%s %s\n# TYPE %s%s %s\n%s%s{node=\"%s\"} %.17g\n", s->stem, suffix, help,
                      s->stem, suffix, type, s->stem, suffix, s->node, s->value);
}

static struct sample sample_of(const char *node, const char *prefix, const char *statistic, uint64_t value)
{
    char name[96];
    (void)snprintf(name, sizeof name, "%s%s", prefix, statistic);
    double per_second = cut_suffix(name, "_us") ? 1e6 : cut_suffix(name, "_ms") ? 1e3 : 0;
    (void)cut_suffix(name, "_total");
    struct sample s = {.node = node, .value = (double)value / (per_second > 0 ? per_second : 1)};
    (void)snprintf(s.stem, sizeof s.stem, "gureum_node_%s%s", name, per_second > 0 ? "_seconds" : "");
    return s;
}

int series_write(const char *node, const struct kv_stat *stat, struct buf *out)
{
    char help[192];
    struct sample s = sample_of(node, "", stat->name, stat->value);
    const struct definition *d = definition_of(stat->name);
    if (!d)
        return put(&s, "", "untyped", "A statistic that is newer than this gateway.", out);
    bool counter = d->kind == STAT_COUNTER || d->kind == STAT_COUNTER_ONCE_GAUGE;
    int rc = put(&s, counter ? "_total" : "", counter ? "counter" : "gauge", d->help, out);
    if (rc != KV_OK || d->kind == STAT_COUNTER || d->kind == STAT_GAUGE)
        return rc;
    (void)snprintf(help, sizeof help, "Deprecated name of %s%s.", s.stem, counter ? "_total" : "");
    return put(&s, counter ? "" : "_total", "untyped", help, out);
}

/* The length of NAME in a statistic called datacenter_NAME_FIGURE, or 0 if it has another name. */
static size_t datacenter_length(const char *name, const struct definition *figure)
{
    size_t len = strlen(name), head = strlen(DATACENTER_PREFIX), tail = strlen(figure->name) + 1;
    if (len <= head + tail || strncmp(name, DATACENTER_PREFIX, head) != 0 || name[len - tail] != '_' ||
        strcmp(name + len - tail + 1, figure->name) != 0)
        return 0;
    return len - head - tail;
}

static bool is_by_datacenter(const char *name)
{
    for (size_t i = 0; i < sizeof BY_DATACENTER / sizeof *BY_DATACENTER; i++)
        if (datacenter_length(name, &BY_DATACENTER[i]))
            return true;
    return false;
}

/* Prometheus wants all samples of a series together, under one description. */
static int write_labelled(const char *node, const struct definition *figure, const struct kv_stat *stats,
                          size_t count, struct buf *out)
{
    const char *suffix = figure->kind == STAT_COUNTER ? "_total" : "";
    size_t start = out->len;
    int rc = KV_OK;
    for (size_t i = 0; i < count && rc == KV_OK; i++) {
        size_t len = datacenter_length(stats[i].name, figure);
        if (!len)
            continue;
        struct sample s = sample_of(node, DATACENTER_PREFIX, figure->name, stats[i].value);
        if (out->len == start)
            rc = buf_printf(out, "# HELP %s%s %s\n# TYPE %s%s %s\n", s.stem, suffix, figure->help, s.stem,
                            suffix, *suffix ? "counter" : "gauge");
        if (rc == KV_OK)
            rc = buf_printf(out, "%s%s{node=\"%s\",datacenter=\"%.*s\"} %.17g\n", s.stem, suffix, node,
                            (int)len, stats[i].name + strlen(DATACENTER_PREFIX), s.value);
    }
    return rc;
}

int series_write_all(const char *node, const struct kv_stat *stats, size_t count, struct buf *out)
{
    int rc = KV_OK;
    for (size_t i = 0; i < count && rc == KV_OK; i++)
        if (!is_by_datacenter(stats[i].name))
            rc = series_write(node, &stats[i], out);
    for (size_t i = 0; i < sizeof BY_DATACENTER / sizeof *BY_DATACENTER && rc == KV_OK; i++)
        rc = write_labelled(node, &BY_DATACENTER[i], stats, count, out);
    return rc;
}
