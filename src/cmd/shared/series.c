#include "cmd/shared/series.h"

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

int series_write(const char *node, const struct kv_stat *stat, struct buf *out)
{
    char name[96], help[192];
    (void)snprintf(name, sizeof name, "%s", stat->name);
    double per_second = cut_suffix(name, "_us") ? 1e6 : cut_suffix(name, "_ms") ? 1e3 : 0;
    (void)cut_suffix(name, "_total");
    struct sample s = {.node = node, .value = (double)stat->value / (per_second > 0 ? per_second : 1)};
    (void)snprintf(s.stem, sizeof s.stem, "gureum_node_%s%s", name, per_second > 0 ? "_seconds" : "");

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
