/* kvcli top: what its files share.
 *
 *     watch.c              the command: a loop, a second's tick, keys and signals; asks the nodes
 *     report/watch.c   the view: what the nodes said, rates, the timeline (pure)
 *     watch_draw.c         the view as lines of text (pure)
 *     watch_legend.c       what its columns and signs mean (pure)
 *     screen.c             the terminal
 *
 * A round a second: every member is asked how it sees the others and what its counters are. */
#ifndef CMD_KVCLI_WATCH_H
#define CMD_KVCLI_WATCH_H

#include "base/buf.h"
#include "report/watch.h"

struct watch_page {
    uint32_t width, height; /* height 0: as many lines as it takes */
    uint32_t first;         /* node row to begin with, when not all fit */
    bool color;
    bool utf8;
    const char *clock; /* the time of day */
    bool live;         /* keys are listened to */
    bool legend;       /* it is shown in place of the cluster */
};

/* The page as lines, each ended by \n, none wider than page->width. KV_E_NO_MEMORY leaves it short. */
int watch_draw(const struct watch_view *v, const struct watch_page *page, struct buf *out);

/* What the page's signs and columns mean, in lines no wider than `width`. */
int watch_legend(uint32_t width, struct buf *out);

#endif
