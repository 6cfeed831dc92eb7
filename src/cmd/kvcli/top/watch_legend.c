/* What the page of `kvcli top` means: shown by its key ?, and by `kvcli help top`. */
#include <string.h>

#include "cmd/kvcli/top/watch.h"

#define TERM_COLUMNS 11u

/* All of it fits a terminal of 80 x 24. Words are ASCII: a byte is a column. */
static const struct {
    const char *term, *text;
} LEGEND[] = {
    {"state",
     "The state that most nodes report: alive; suspect (it misses probes, and may still refute that); "
     "dead; stopped (it shut down cleanly); unknown (no node reports it)."},
    {"seen by",
     "Each column is one node's view: . alive, s suspect, D dead, o stopped, ? no report, - itself."},
    {"ring", "Its membership: normal, joining, leaving, left, removed, excluded (until a change ends), or "
             "evicted (after a long outage)."},
    {"share", "Its part of all replicas, or its progress while it streams data."},
    {"ops/s", "Gets and puts that it coordinates per second; fail/s counts failures."},
    {"hints", "Writes that it keeps for unreachable nodes (hinted handoff)."},
    {"gossip/s", "Bytes of membership traffic per second, in and out."},
    {"rows", "Rows on its disk, tombstones included; ~ marks an estimate."},
    {"timeline", "One column per second, the newest on the right. A line means that the node was alive."},
    {"operations", "Requests in that second, relative to the peak: . none, ? unknown."},
    {"available",
     "The part of those requests that succeeded. ! means that no node answered; such a second counts as "
     "an average second in which every request failed."},
};

/* Bytes of `text` that fit `columns`, broken at a space if there is one. */
static size_t line_length(const char *text, size_t columns)
{
    size_t len = strlen(text);
    if (len <= columns)
        return len;
    for (len = columns; len > 0 && text[len] != ' ';)
        len--;
    return len ? len : columns;
}

static int append_entry(const char *term, const char *text, uint32_t width, struct buf *out)
{
    static const char BLANK[TERM_COLUMNS + 1] = "           ";
    uint32_t room = width > TERM_COLUMNS + 10 ? width - TERM_COLUMNS : 10;
    int rc = buf_append(out, bytes_str(term));
    if (rc == 0)
        rc = buf_append(out, bytes_str(BLANK + strlen(term)));
    while (rc == 0 && *text) {
        size_t len = line_length(text, room);
        rc = buf_append(out, bytes_of(text, len));
        text += len + (text[len] == ' ');
        if (rc == 0)
            rc = buf_append(out, bytes_str("\n"));
        if (rc == 0 && *text)
            rc = buf_append(out, bytes_str(BLANK));
    }
    return rc;
}

int watch_legend(uint32_t width, struct buf *out)
{
    int rc = 0;
    for (size_t i = 0; i < sizeof LEGEND / sizeof *LEGEND && rc == 0; i++)
        rc = append_entry(LEGEND[i].term, LEGEND[i].text, width, out);
    return rc;
}
