#include "app/progress_line.h"

#include <stdio.h>
#include <uv.h>

#include "app/human.h"

#define DRAW_US  100000u
#define STALL_US 500000u
#define WIDTH    30
#define WHOLE    1000000u /* parts are counted in millionths */

void cli_progress_draw(struct cli_progress *p, double part, uint64_t done, const char *what)
{
    uint64_t now = uv_hrtime() / 1000;
    if (!p->shown || now - p->drawn_us < DRAW_US)
        return;
    p->drawn_us = now;
    progress_look(&p->pace, now, (uint64_t)(part * WHOLE), WHOLE, done);
    char left[HUMAN_MAX], rate[HUMAN_MAX];
    double seconds = progress_left_s(&p->pace);
    int full = (int)(part * WIDTH);
    fprintf(stderr, "\r[%.*s%.*s] %3.0f %%  %llu %s, %s/s", full, "##############################",
            WIDTH - full, "..............................", part * 100, (unsigned long long)done, what,
            human_count(p->pace.bytes_per_s, rate));
    if (seconds >= 0)
        fprintf(stderr, ", %s left", human_seconds(seconds, left));
    fputs("\033[K", stderr);
}

void cli_progress_count(struct cli_progress *p, uint64_t done, const char *what)
{
    uint64_t now = uv_hrtime() / 1000;
    if (!p->shown || now - p->drawn_us < STALL_US || now - p->counted_us < DRAW_US)
        return;
    p->counted_us = now;
    fprintf(stderr, "\r%llu %s\033[K", (unsigned long long)done, what);
}

void cli_progress_clear(struct cli_progress *p)
{
    if (p->shown && (p->drawn_us || p->counted_us))
        fputs("\r\033[K", stderr);
}
