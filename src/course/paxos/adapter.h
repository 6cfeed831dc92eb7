/* The adapter replaces all of src/server/ring_paxos/. It does the I/O, and leaves every decision to the student's functions.
 *
 *     adapter.c            the instance, the table of values, and dispatch
 *     adapter_acceptor.c   persists the student's acceptor, and sends its replies
 *     adapter_proposer.c   sends and repeats the requests of the student's proposer */
#ifndef COURSE_PAXOS_ADAPTER_H
#define COURSE_PAXOS_ADAPTER_H

#include "base/prng.h"
#include "course/paxos/rules.h"
#include "server/ring_paxos/paxos.h"

#define REQUEST_QUEUE_MAX 16u
#define ROUND_MAX         (UINT64_MAX >> 8)

struct acceptor_request {
    enum message_type type; /* MSG_PREPARE or MSG_ACCEPT */
    struct endpoint from;
    uint64_t id;
    struct paxos_ballot ballot;
    paxos_value value;
};

enum acceptor_disk { DISK_IDLE, DISK_WRITING, DISK_WRITING_OLD_INSTANCE };

struct acceptor_shell {
    struct paxos_acceptor durable;
    enum acceptor_disk disk;
    uint64_t write_serial;
    struct paxos_acceptor
        writing; /* DISK_WRITING: the state after queue[0], and the reply that waits for it */
    struct paxos_reply reply;
    struct acceptor_request queue[REQUEST_QUEUE_MAX];
    uint32_t queued;
};

enum proposer_stage { SHELL_IDLE, SHELL_PAUSED, SHELL_PREPARING, SHELL_ACCEPTING, SHELL_DECIDED };

struct proposer_shell {
    struct paxos_proposer student;
    enum proposer_stage stage;
    struct paxos_ballot ballot;
    paxos_value own_value, value;
    bool own_value_sent;
    bool replied[PAXOS_ACCEPTORS_MAX];
    uint64_t due_us;
    uint32_t attempts, repeats;
};

struct paxos {
    uint32_t self;
    const char *meta;
    struct prng prng;
    uint64_t epoch;
    uint32_t partitions;
    uint32_t voters[PAXOS_ACCEPTORS_MAX];
    uint32_t voter_count;
    struct blob **values; /* The handle of values[i] is i + 1. */
    uint32_t value_count;
    struct acceptor_shell acceptor;
    struct proposer_shell proposer;
    struct paxos_counters counters;
};

static inline struct paxos_ballot ballot_for_student(struct ballot b)
{
    return (struct paxos_ballot){b.round, b.member};
}

static inline struct ballot ballot_from_student(struct paxos_ballot b)
{
    return (struct ballot){b.round, b.node};
}

/* Returns voter_count if the member is no acceptor. */
uint32_t adapter_voter_index(const struct paxos *p, uint32_t member);

/* Equal bytes get equal handles. Returns PAXOS_NO_VALUE for an empty value, and when memory runs out. */
paxos_value adapter_handle(struct paxos *p, struct bytes value);

/* Returns NULL for PAXOS_NO_VALUE. A handle that the student's code made up is a student_error(). */
struct blob *adapter_value(const struct paxos *p, paxos_value handle);

void adapter_acceptor_request(struct paxos *p, const struct acceptor_request *request, struct outbox *out);
void adapter_proposer_reply(struct paxos *p, struct now now, const struct message *m, paxos_value value,
                            struct outbox *out);
void adapter_proposer_start(struct paxos *p, struct now now, paxos_value value, struct outbox *out);

#endif
