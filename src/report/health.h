/* How whole a cluster's data is, in a sentence: how many nodes may still die. */
#ifndef CMD_HEALTH_H
#define CMD_HEALTH_H

#include "model/limits.h"
#include "report/evaluate.h"

/* Appends it to `out`. Whether every key has all its copies; false as well when the node did not say. */
bool health_text(const struct kv_status *s, struct buf *out);

/* Appends a newline and the failures that requests tolerate, since health_text counts only those that the data survives.
 * With several data centres, datacenters_put_lines does that instead. */
void health_requests_line(const struct kv_status *s, struct buf *out);

/* The problems that a member can have, ended by a row whose bit is 0. */
struct health_problem {
    uint32_t bit;           /* Of enum kv_problem. */
    const char *word;       /* The name in JSON. */
    const char *one, *many; /* What follows the name of one member, or of several. */
};
extern const struct health_problem HEALTH_PROBLEMS[];

/* The problems of a member, without those that another problem explains. */
uint32_t health_problems_shown(const struct kv_status *s, uint32_t index);

bool health_warns(const struct kv_status *s); /* Whether the sentence ends with a warning. */

/* Appends the problems that an operator should look into. */
void health_warnings(const struct kv_status *s, struct buf *out);

/* Appends `lead` and the reasons why members do not count as replicas, if there are any. */
void health_causes(const struct kv_status *s, const char *lead, struct buf *out);

/* If the members that are down could have formed a write quorum, appends `lead` and a clause such as "that only n2, n4
 * acknowledged exist only on their disks", and returns true. */
bool health_stranded_writes(const struct kv_status *s, const char *lead, struct buf *out);

/* Appends one line for each problem that some member has. */
void health_problem_lines(const struct kv_status *s, struct buf *out);

#define HEALTH_LABEL_BYTES (NAME_MAX_BYTES + sizeof "data centre ")

/* Writes the name of the member at `index`, or "data centre us" if its whole data centre is unreachable. */
void health_label(const struct kv_status *s, uint32_t index, char out[HEALTH_LABEL_BYTES]);

/* Appends a label to a list that is separated by commas, unless the list has it already. */
void health_list_label(const char *label, struct buf *list);

/* Appends the report that replaces health_text when the members `names` answer although `witness` considers them down. */
void health_partition(struct bytes names, const char *witness, struct buf *out);

#endif
