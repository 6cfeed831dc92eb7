/* Adds the nodes' logs to the diagram of a failing run. */
#include <inttypes.h>
#include <stdio.h>

#include "course/raft/judge.h"
#include "course/testbed/assignment.h"
#include "course/testbed/timeline.h"

#define LOG_ROWS_MAX 12u
#define LOG_PREFIX   "log" /* of a note in which the student's code describes its log */

static bool describes_log(const struct mark *mark)
{
    return mark->type == MARK_NOTE && strncmp(mark->text, LOG_PREFIX, strlen(LOG_PREFIX)) == 0;
}

/* Each step shows the log with which it leaves each node. */
static void highlight_logs(struct mark *marks, uint32_t count)
{
    uint32_t seen = 0;
    for (uint32_t i = count; i-- > 0;) {
        struct mark *mark = &marks[i];
        if (mark->type == MARK_STEP)
            seen = 0;
        if (describes_log(mark)) {
            mark->rank = seen & NODE(mark->lane) ? RANK_NOISE : RANK_LANDMARK;
            seen |= NODE(mark->lane);
        }
    }
}

/* An entry's text is "applies INDEX: REQUEST". The index 0 stands for the nodes' own descriptions.
 * A row without contents is left out. */
static void tabulate_index(const struct mark *marks, uint32_t count, uint64_t index)
{
    const struct mark *last[RAFT_NODES_MAX + 1] = {0}, *any = NULL;
    for (uint32_t i = 0; i < count; i++)
        if (index ? marks[i].index == index : describes_log(&marks[i]))
            any = last[marks[i].lane] = &marks[i];
    if (!any)
        return;
    char title[32] = "last note";
    if (index)
        snprintf(title, sizeof title, "index %" PRIu64, index);
    sketch_row("The nodes' logs, as far as they were applied", testbed.nodes, title);
    for (uint32_t id = 1; id <= testbed.nodes; id++)
        sketch_cell(!last[id] ? "" : index ? strchr(last[id]->text, ':') + 2 : last[id]->text);
}

/* The table surrounds the entry that was applied last, which is where two logs conflict if any do. */
static void tabulate_logs(const struct mark *marks, uint32_t count)
{
    uint64_t centre = 0;
    for (uint32_t i = 0; i < count; i++)
        centre = marks[i].index ? marks[i].index : centre;
    uint64_t first = centre > LOG_ROWS_MAX / 2 ? centre - LOG_ROWS_MAX / 2 : 1;
    for (uint64_t index = first; index < first + LOG_ROWS_MAX; index++)
        tabulate_index(marks, count, index);
    tabulate_index(marks, count, 0);
}

void rules_draw(void)
{
    uint32_t count;
    struct mark *marks = timeline_marks(&count);
    highlight_logs(marks, count);
    tabulate_logs(marks, count);
    timeline_sketch(rules_explain().property ? VIEW_EFFECTS : VIEW_ALL_MESSAGES);
}
