#include "app/progress_line.h"

#include <stdio.h>
#include <time.h>

#include "app/human.h"

#define DRAW_US 100000u
#define WIDTH   30
#define WHOLE   1000000u /* parts are counted in millionths */

static uint64_t now_us(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

void cli_progress_draw(struct cli_progress *p, double part, uint64_t done, const char *what)
{
    uint64_t now = now_us();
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

void cli_progress_clear(struct cli_progress *p)
{
    if (p->shown && p->drawn_us)
        fputs("\r\033[K", stderr);
}
