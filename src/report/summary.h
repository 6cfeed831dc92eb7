/* The short form of a health report, which `cluster.sh status` and the web page show: is the data safe, which requests work,
 * and what is the next step. It rests on the same evaluation as report/health.h, and promises no more. All functions are pure. */
#ifndef REPORT_SUMMARY_H
#define REPORT_SUMMARY_H

#include <jansson.h>

#include "base/buf.h"
#include "kv.h"

#define SUMMARY_LINE_BYTES 1024U

enum summary_topic {
    SUMMARY_DATA,
    SUMMARY_REQUESTS,
    SUMMARY_WARNING,
    SUMMARY_FAULT, /* Injected faults, other than cut links. */
    SUMMARY_LINKS, /* Links that injected faults cut. */
    SUMMARY_NEXT,
    SUMMARY_TOPICS
};

extern const char *const SUMMARY_LABELS[SUMMARY_TOPICS];

struct summary {
    char lines[SUMMARY_TOPICS][SUMMARY_LINE_BYTES]; /* An empty line is not shown. */
    bool has_status; /* If no node reports a status, kvcli cannot give orders either. */
};

/* The fault rules of all nodes. The zero value has none. */
struct injected {
    uint32_t kinds; /* A bit for each enum kv_fault_kind. */
    bool cuts_links;
};

void injected_add(struct injected *all, const struct kv_fault *rule);

void summary_init(struct summary *summary, const struct kv_status *s);

/* The summary of a centralised cluster whose hub does not answer. `is_alone` means that only the hub takes requests. */
void summary_init_without_hub(struct summary *summary, const char *hub, bool is_alone);

/* Corrects the summary if the members `names` answer although `witness` considers them down. */
void summary_add_partition(struct summary *summary, struct bytes names, const char *witness);

void summary_add_faults(struct summary *summary, struct injected faults);

/* Returns an array of lines such as "data: safe; ...". */
json_t *summary_json(const struct summary *summary);

#endif
