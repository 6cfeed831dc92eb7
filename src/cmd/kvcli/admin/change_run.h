/* Requests a ring change and shows its progress. The nodes make the change, so an interrupted command leaves it running.
 * The change is over when the ring's queue no longer holds it. */
#ifndef CMD_KVCLI_CHANGE_RUN_H
#define CMD_KVCLI_CHANGE_RUN_H

#include "cmd/kvcli/kvcli.h"
#include "app/progress.h"

struct change_run {
    /* The command sets these fields. */
    struct cli *cli;
    struct kv *kv;
    char words[288];   /* The change as the user sees it, such as "weight n3 2". */
    const char *entry; /* How its entry in the queue begins; NULL means `words`. */
    const char *unit;  /* What the progress counts; NULL means "partitions". */
    /* Returns whether the cluster is as the change wants it. It may set `detail` and `steps_left`.
     * If it requests a further change, it clears `over`. */
    bool (*judge)(struct change_run *r, const struct kv_status *s);
    /* Prints the outcome once the change is over, and returns the exit status. */
    int (*report)(const struct change_run *r);
    void (*print_plan)(const struct change_run *r, const struct kv_changed *plan); /* NULL: the usual text. */

    int exit;
    uint64_t epoch; /* The ring that has the change in its queue. */
    /* What the last status showed. */
    bool heard;
    bool over;
    bool made;
    uint32_t before; /* Changes that come first. */
    char first[288]; /* The entry at the head of the queue. */
    uint32_t steps_left;
    char detail[128];  /* Printed before the phase. */
    char awaited[128]; /* The members that were down, and not given up, when the change was last seen. */
    uint8_t phase;
    struct progress progress;
    uint64_t moved_bytes;   /* Kept here because the nodes stop reporting it when the change is over. */
    uint64_t earlier_bytes; /* The part of it that earlier entries of the queue have moved. */
    uint64_t heard_us, line_us;
    uint64_t advice_hash, advice_us; /* The latest advice, and when it is to be shown. */
    bool answered;                   /* A node has answered, though perhaps under an older ring. */
    char line[768];                  /* The last line that was shown. */
};

/* Waits for a request whose call has returned `submitted`. Returns whether `exit` is still EXIT_OK. */
bool change_run_await(struct change_run *r, int submitted);

/* The callback for kv_change and kv_datacenter_change; `arg` is the run. */
void change_run_answered(const struct kv_changed *c, void *arg);

/* Waits for that answer, and then for the change unless --plan or --no-wait is given. `submitted` is the result of the
 * call that requested the change. Returns the exit status. */
int change_run_finish(struct change_run *r, int submitted);

#endif
