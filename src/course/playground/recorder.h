/* Runs a script on a simulated cluster, and prints what happens as lines of tab-separated fields.
 * page/recording.js reads them. AT is the time in microseconds.
 *
 *     placement 0  KEY NODE...                  the key's preference list
 *     sent      AT ID FROM TO TYPE ORDINAL data|background TEXT CALL KEY
 *                                               A reply has the CALL of its request, and a KEY that the script lacks.
 *     delivered AT ID
 *     held      AT ID                           by a network partition
 *     lost      AT ID REASON
 *     stored    AT NODE KEY TEXT write|bulk     bulk: by anti-entropy or re-replication
 *     removed   AT NODE KEY REASON
 *     hint      AT NODE KEY FOR_NODE
 *     unhint    AT NODE KEY FOR_NODE            The hint has left the disk.
 *     up, down  AT NODE
 *     view      AT NODE MEMBER STATE            of the failure detector
 *     result    AT ACTION ok|unknown|refused STATUS UNORDERED WRITE...
 *                                               UNORDERED may be empty. A read returned the values of the actions WRITE.
 *     abandoned AT ACTION                       The client has crashed before the result.
 *     undurable AT ACTION DISKS                 an acknowledged write is on fewer than W disks
 *     anomaly   AT ACTION allowed|forbidden ACTION...     the history is not linearizable
 *
 * course/playground/labels.h describes a TEXT.
 *
 * A put stores the number of its action instead of the user's text, which the page substitutes. Thus the checker can
 * distinguish two puts of equal text. */
#ifndef PLAYGROUND_RECORDER_H
#define PLAYGROUND_RECORDER_H

#include <stdio.h>

#include "course/playground/script.h"

void record_script(const struct script *script, FILE *out);

#endif
