/* The reference solution of "raft": figure 2 of the paper, with gets that go through the log.
 *
 * The disk holds a `struct ballot`, followed by the log. Each change is synced before any message depends on it. */
#include "course/raft/raft.h"

#include <stdlib.h>
#include <string.h>

#define ELECTION_MS  150
#define HEARTBEAT_MS 50
#define BATCH_MAX    14
#define NOBODY       0

enum timer { ELECTION_TIMER, HEARTBEAT_TIMER };
enum role { FOLLOWER, CANDIDATE, LEADER };
enum kind { REQUEST_VOTE, VOTE, APPEND, APPENDED };

struct ballot {
    int term, voted_for;
};

struct entry {
    int term;
    struct raft_request request;
};

struct message {
    enum kind kind;
    int term;
    /* REQUEST_VOTE: the last entry. APPEND: the entry before `entries`. APPENDED: the entry after which to continue. */
    int index, index_term;
    int commit, count;
    bool success;
    struct entry entries[BATCH_MAX];
};
static_assert(sizeof(struct message) <= RAFT_MESSAGE_BYTES, "a full batch fits into a message");

struct raft {
    int id, nodes;
    enum role role;
    struct ballot ballot;
    struct entry log[RAFT_REQUESTS_MAX + 1]; /* log[0] is a sentinel with term 0. */
    int last, commit;
    unsigned voters; /* one bit for each node */
    int next[RAFT_NODES_MAX + 1], match[RAFT_NODES_MAX + 1];
    uint64_t values[RAFT_KEYS];
};

static int min(int a, int b)
{
    return a < b ? a : b;
}

static bool is_majority(const struct raft *r, int count)
{
    return count > r->nodes / 2;
}

/* ---- The disk */

static size_t offset_of(int index)
{
    return sizeof(struct ballot) + (size_t)(index - 1) * sizeof(struct entry);
}

static void save_ballot(struct raft *r, int term, int voted_for)
{
    r->ballot = (struct ballot){term, voted_for};
    env_disk_write(0, &r->ballot, sizeof r->ballot);
    env_disk_sync();
}

/* Replaces the log from `index` on. */
static void save_entries(struct raft *r, int index, const struct entry *entries, int count)
{
    size_t size = (size_t)count * sizeof *entries;
    memcpy(&r->log[index], entries, size);
    r->last = index + count - 1;
    env_disk_truncate(offset_of(index));
    env_disk_write(offset_of(index), entries, size);
    env_disk_sync();
}

static void load(struct raft *r)
{
    env_disk_read(0, &r->ballot, sizeof r->ballot);
    size_t size = env_disk_read(offset_of(1), &r->log[1], sizeof r->log - sizeof r->log[0]);
    r->last = (int)(size / sizeof(struct entry));
}

/* ---- Messages */

static void transmit(const struct raft *r, int to, struct message *m)
{
    size_t size = offsetof(struct message, entries) + (size_t)m->count * sizeof(struct entry);
    const char *verdict = m->success ? "yes" : "no";
    m->term = r->ballot.term;
    switch (m->kind) {
    case REQUEST_VOTE: env_send(to, m, size, "RequestVote t%d", m->term); break;
    case VOTE: env_send(to, m, size, "vote t%d: %s", m->term, verdict); break;
    case APPEND: env_send(to, m, size, "Append t%d: %d after %d", m->term, m->count, m->index); break;
    case APPENDED: env_send(to, m, size, "appended: %s, %d", verdict, m->index); break;
    }
}

static void reset_election_timer(void)
{
    env_set_timer(ELECTION_TIMER, ELECTION_MS + env_random(ELECTION_MS));
}

/* ---- Replication (section 5.3) */

static void send_entries(const struct raft *r, int to)
{
    int previous = r->next[to] - 1;
    struct message m = {.kind = APPEND, .index = previous, .index_term = r->log[previous].term};
    m.commit = r->commit;
    m.count = min(r->last - previous, BATCH_MAX);
    memcpy(m.entries, &r->log[previous + 1], (size_t)m.count * sizeof(struct entry));
    transmit(r, to, &m);
}

static void send_heartbeats(const struct raft *r)
{
    for (int peer = 1; peer <= r->nodes; peer++)
        if (peer != r->id)
            send_entries(r, peer);
    env_set_timer(HEARTBEAT_TIMER, HEARTBEAT_MS);
}

static void commit_up_to(struct raft *r, int index)
{
    while (r->commit < index) {
        const struct raft_request *request = &r->log[++r->commit].request;
        if (request->operation == RAFT_PUT)
            r->values[request->key] = request->value;
        env_applied((uint64_t)r->commit, request->id);
        env_reply(request->id, r->values[request->key]);
    }
}

/* Entries that match stay, because a late message must not remove what a later one has added. */
static void merge_entries(struct raft *r, const struct message *m)
{
    for (int i = 0, index = m->index + 1; i < m->count; i++, index++) {
        if (index > r->last || r->log[index].term != m->entries[i].term) {
            save_entries(r, index, &m->entries[i], m->count - i);
            return;
        }
    }
}

static void on_append(struct raft *r, int from, const struct message *m)
{
    /* Committed entries are in every leader's log, so a leader never has to go back further. */
    struct message reply = {.kind = APPENDED, .index = r->commit};
    if (m->term == r->ballot.term) {
        r->role = FOLLOWER;
        reset_election_timer();
        reply.success = m->index <= r->last && r->log[m->index].term == m->index_term;
    }
    if (reply.success) {
        reply.index = m->index + m->count;
        merge_entries(r, m);
        commit_up_to(r, min(m->commit, reply.index));
    }
    transmit(r, from, &reply);
}

/* Only an entry of the current term is committed by counting its replicas (section 5.4.2). */
static void advance_commit(struct raft *r)
{
    for (int index = r->last; index > r->commit; index--) {
        int replicas = 1;
        for (int peer = 1; peer <= r->nodes; peer++)
            replicas += r->match[peer] >= index;
        if (is_majority(r, replicas) && r->log[index].term == r->ballot.term)
            commit_up_to(r, index);
    }
}

static void on_appended(struct raft *r, int from, const struct message *m)
{
    if (r->role != LEADER || m->term != r->ballot.term)
        return;
    if (m->success && m->index > r->match[from]) {
        r->match[from] = m->index;
        advance_commit(r);
    }
    int next = min(m->index > r->match[from] ? m->index : r->match[from], r->last) + 1;
    if (next == r->next[from])
        return; /* If a duplicate caused another message, messages would multiply. */
    r->next[from] = next;
    if (next <= r->last)
        send_entries(r, from);
}

/* ---- Election (sections 5.2 and 5.4.1) */

static void campaign(struct raft *r)
{
    save_ballot(r, r->ballot.term + 1, r->id);
    r->role = CANDIDATE;
    r->voters = 1u << r->id;
    struct message m = {.kind = REQUEST_VOTE, .index = r->last, .index_term = r->log[r->last].term};
    for (int peer = 1; peer <= r->nodes; peer++)
        if (peer != r->id)
            transmit(r, peer, &m);
}

static void on_request_vote(struct raft *r, int from, const struct message *m)
{
    int last_term = r->log[r->last].term;
    bool up_to_date = m->index_term > last_term || (m->index_term == last_term && m->index >= r->last);
    bool may_vote = r->ballot.voted_for == NOBODY || r->ballot.voted_for == from;
    struct message reply = {.kind = VOTE, .success = m->term == r->ballot.term && may_vote && up_to_date};
    if (reply.success) {
        save_ballot(r, m->term, from);
        reset_election_timer();
    }
    transmit(r, from, &reply);
}

static void on_vote(struct raft *r, int from, const struct message *m)
{
    if (r->role != CANDIDATE || m->term != r->ballot.term || !m->success)
        return;
    r->voters |= 1u << from;
    if (!is_majority(r, __builtin_popcount(r->voters)))
        return;
    r->role = LEADER;
    for (int peer = 1; peer <= r->nodes; peer++) {
        r->next[peer] = r->last + 1;
        r->match[peer] = 0;
    }
    send_heartbeats(r);
}

/* ---- Events */

struct raft *raft_start(int id, int nodes)
{
    struct raft *r = calloc(1, sizeof *r);
    if (!r)
        abort();
    r->id = id;
    r->nodes = nodes;
    load(r);
    reset_election_timer();
    return r;
}

void raft_free(struct raft *r)
{
    free(r);
}

void raft_on_message(struct raft *r, int from, const void *data, size_t size)
{
    struct message m = {0};
    memcpy(&m, data, size);
    if (m.term > r->ballot.term) {
        save_ballot(r, m.term, NOBODY);
        r->role = FOLLOWER;
    }
    switch (m.kind) {
    case REQUEST_VOTE: on_request_vote(r, from, &m); break;
    case VOTE: on_vote(r, from, &m); break;
    case APPEND: on_append(r, from, &m); break;
    case APPENDED: on_appended(r, from, &m); break;
    }
}

void raft_on_timer(struct raft *r, int timer)
{
    if (timer == ELECTION_TIMER) {
        reset_election_timer();
        if (r->role != LEADER)
            campaign(r);
    } else if (r->role == LEADER) {
        send_heartbeats(r);
    }
}

void raft_on_request(struct raft *r, const struct raft_request *request)
{
    if (r->role != LEADER) {
        env_refuse(request->id);
        return;
    }
    save_entries(r, r->last + 1, &(struct entry){r->ballot.term, *request}, 1);
    /* A follower that is further behind gets the entry after its next reply. */
    for (int peer = 1; peer <= r->nodes; peer++)
        if (peer != r->id && r->next[peer] == r->last)
            send_entries(r, peer);
}

struct raft_status raft_status(const struct raft *r)
{
    return (struct raft_status){.term = (uint64_t)r->ballot.term, .is_leader = r->role == LEADER};
}
