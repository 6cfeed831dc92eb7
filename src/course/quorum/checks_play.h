/* Plays the replicas of one request, and describes and draws each event. */
#ifndef COURSE_QUORUM_CHECKS_PLAY_H
#define COURSE_QUORUM_CHECKS_PLAY_H

#include <inttypes.h>

#include "course/quorum/adapter.h"

#define VERSION         "(%" PRIu64 ", %" PRIu64 ")"
#define VERSION_ARGS(v) (v).timestamp, (v).writer

static const struct version unwritten = {0, 0}, old = {10, 9}, newer = {20, 1}, newest = {20, 2};

struct play {
    enum quorum_operation operation;
    struct quorum_request table;
    struct quorum_step step;                            /* the latest */
    enum quorum_message in_flight[QUORUM_REPLICAS_MAX]; /* the unanswered message of each replica */
    struct version written[QUORUM_REPLICAS_MAX];        /* the version in that message */
    uint64_t arrows[QUORUM_REPLICAS_MAX];               /* that message in the sketch */
};

/* The student's compare_versions() may be wrong. */
bool is_older(struct version a, struct version b);
struct version newest_reply(const struct quorum_request *table);
uint32_t count_replies(const struct quorum_request *table);

/* Takes the student's next step, and classes the failure that may follow. decide() also requires its outcome. */
void call_student(struct play *p);
void expect_outcome(const struct play *p, enum quorum_outcome expected);
void decide(struct play *p, enum quorum_outcome expected);
void expect_in_flight(const struct play *p, uint32_t i, enum quorum_message message);

/* begin_request() also takes the first step, which must ask all replicas. */
struct play prepare_request(enum quorum_operation operation, uint32_t n, uint32_t quorum);
struct play begin_request(enum quorum_operation operation, uint32_t n, uint32_t quorum);

/* These events change the table, and do not call the student's function. */
void deliver_write(struct play *p, uint32_t i);
void deliver_read(struct play *p, uint32_t i, struct version version);
void set_replica_status(struct play *p, uint32_t i, enum replica_status status);

void expect_result(const struct play *p, struct version version);
void expect_repair(const struct play *p, uint32_t i, struct version version);

#endif
