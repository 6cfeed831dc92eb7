/* A second solution of the assignment "raft", built unlike the reference: one periodic tick, an outbox, and a disk that is
 * a journal. raft_test.sh chooses its design and its mistake by defining OPTIONS. */
#include <stdlib.h>
#include <string.h>

#include "course/raft/raft.h"

#ifndef OPTIONS
#define OPTIONS .tick_ms = 10, .heartbeat_ms = 50, .least_ms = 150, .most_ms = 300, .batch = 8
#endif

enum feature {
    NO_OP = 1 << 0,
    READ_INDEX = 1 << 1,
    PRE_VOTE = 1 << 2,
    STICKY =
        1
        << 3, /* A node ignores candidates soon after a heartbeat or a start, and a lonely leader steps down. */
    PIPELINE = 1 << 4,
    GROUP_COMMIT = 1 << 5, /* Only a tick syncs, sends and commits. */
    STEP_BACK = 1 << 6,    /* A rejection takes the leader back by only one entry. */
};
enum mistake {
    NONE,
    FORGETS_VOTE,
    SYNCS_LATE,
    READS_LOCALLY,
    TRUSTS_OLD_ACKS,
    READS_EARLY,
    KEEPS_TAIL,
    COMMITS_OLD_TERM
};

static const struct {
    int tick_ms, heartbeat_ms, least_ms, most_ms, batch;
    unsigned features;
    enum mistake mistake;
} options = {OPTIONS};

#define HAS(feature) ((options.features & (feature)) != 0)
#define BATCH_MAX    28
#define LOG_MAX      4096
#define OUTBOX_MAX   256

enum role { FOLLOWER, PRE_CANDIDATE, CANDIDATE, LEADER };
enum kind { ASK_PRE_VOTE, GIVE_PRE_VOTE, ASK_VOTE, GIVE_VOTE, APPEND, ACK };

struct entry {
    int term;
    uint16_t id;
    uint8_t key, operation;
    uint64_t value;
};

/* The index 0 stores only the term and the vote. Any other index also replaces the log from there on. */
struct record {
    int term, vote, index;
    struct entry entry;
};

struct message {
    enum kind kind;
    int to, term, index, log_term, commit, round, count;
    bool ok;
    struct entry entries[BATCH_MAX];
};

struct peer {
    int next, match, round, silent_ms;
    bool voted;
};

struct raft {
    int id, nodes, term, vote, last, commit, elapsed_ms, timeout_ms, leaderless_ms, outgoing;
    enum role role;
    struct peer peers[RAFT_NODES_MAX + 1];
    struct entry log[LOG_MAX], reads[RAFT_REQUESTS_MAX]; /* Read number i waits for round i + 1. */
    int reads_done, round;
    struct message outbox[OUTBOX_MAX];
    uint64_t values[RAFT_KEYS];
};

static void journal(const struct raft *r, int index)
{
    struct record record = {r->term, options.mistake == FORGETS_VOTE ? 0 : r->vote, index, r->log[index]};
    env_disk_write(env_disk_size(), &record, sizeof record);
}

static void store(struct raft *r, int index, struct entry entry)
{
    r->log[index] = entry;
    if (index > r->last || options.mistake != KEEPS_TAIL)
        r->last = index;
    journal(r, index);
}

static struct message *post(struct raft *r, int to, enum kind kind)
{
    r->outgoing -= r->outgoing == OUTBOX_MAX;
    struct message *m = &r->outbox[r->outgoing++];
    memset(m, 0, offsetof(struct message, entries));
    m->kind = kind;
    m->to = to;
    m->term = r->term;
    return m;
}

static void apply(struct raft *r, int index)
{
    while (r->commit < index) {
        const struct entry *e = &r->log[++r->commit];
        if (e->operation == RAFT_PUT)
            r->values[e->key] = e->value;
        env_reply(e->id, r->values[e->key]);
        env_applied((uint64_t)r->commit, e->id);
    }
}

static bool has_quorum(const struct raft *r, int match, int round, int silent_ms)
{
    int count = 0;
    for (int i = 1; i <= r->nodes; i++) {
        const struct peer *p = &r->peers[i];
        count += i == r->id || (p->match >= match && p->round >= round && p->silent_ms <= silent_ms);
    }
    return 2 * count > r->nodes;
}

static void lead(struct raft *r)
{
    for (int index = r->commit + 1; index <= r->last && has_quorum(r, index, 0, INT32_MAX); index++)
        if (r->log[index].term == r->term || options.mistake == COMMITS_OLD_TERM)
            apply(r, index);
    if (r->log[r->commit].term != r->term && options.mistake != READS_EARLY)
        return;
    while (r->reads_done < r->round && has_quorum(r, 0, r->reads_done + 1, INT32_MAX)) {
        const struct entry *get = &r->reads[r->reads_done++];
        env_reply(get->id, r->values[get->key]);
    }
}

static void flush(struct raft *r)
{
    static const char *const names[] = {"pre-vote?", "pre-vote", "vote?", "vote", "append", "ack"};
    if (options.mistake != SYNCS_LATE)
        env_disk_sync();
    for (const struct message *m = r->outbox; m < r->outbox + r->outgoing; m++)
        env_send(m->to, m, offsetof(struct message, entries) + (size_t)m->count * sizeof(struct entry),
                 "%s <t%d> %d", names[m->kind], m->term, m->index);
    r->outgoing = 0;
    if (options.mistake == SYNCS_LATE)
        env_disk_sync();
    if (r->role == LEADER)
        lead(r);
}

static void replicate(struct raft *r, int to)
{
    struct peer *p = &r->peers[to];
    int index = p->next - 1;
    bool streams = HAS(PIPELINE) && p->match;
    do {
        struct message *m = post(r, to, APPEND);
        m->index = index;
        m->log_term = r->log[index].term;
        m->commit = r->commit;
        m->round = r->round;
        while (m->count < options.batch && index < r->last)
            m->entries[m->count++] = r->log[++index];
    } while (streams && index < r->last);
    if (streams)
        p->next = index + 1;
}

static void broadcast(struct raft *r)
{
    r->elapsed_ms = 0;
    for (int i = 1; i <= r->nodes; i++)
        if (i != r->id)
            replicate(r, i);
}

static void become(struct raft *r, enum role role)
{
    r->role = role;
    r->elapsed_ms = 0;
    r->timeout_ms = options.least_ms + (int)env_random((uint64_t)(options.most_ms - options.least_ms));
    r->reads_done = r->round;
    if (role == CANDIDATE) {
        r->term++;
        r->vote = r->id;
        journal(r, 0);
    }
    for (int i = 1; i <= r->nodes && role != FOLLOWER; i++) {
        r->peers[i] = (struct peer){.next = r->last + 1, .voted = i == r->id};
        if (role == LEADER || i == r->id)
            continue;
        struct message *m = post(r, i, role == CANDIDATE ? ASK_VOTE : ASK_PRE_VOTE);
        m->index = r->last;
        m->log_term = r->log[r->last].term;
    }
    if (role == LEADER && HAS(NO_OP))
        store(r, r->last + 1, (struct entry){.term = r->term});
    if (role == LEADER)
        broadcast(r);
}

static void on_ask(struct raft *r, int from, const struct message *m)
{
    struct message *reply = post(r, from, m->kind == ASK_VOTE ? GIVE_VOTE : GIVE_PRE_VOTE);
    int log_term = r->log[r->last].term;
    reply->ok = m->term >= r->term &&
                (m->log_term == log_term ? m->index >= r->last : m->log_term > log_term) &&
                (m->kind == ASK_PRE_VOTE || !r->vote || r->vote == from);
    if (reply->ok)
        reply->term = m->term;
    if (reply->ok && m->kind == ASK_VOTE) {
        r->vote = from;
        journal(r, 0);
        become(r, FOLLOWER);
    }
}

static void on_give(struct raft *r, int from, const struct message *m)
{
    if (!m->ok || m->term != r->term || r->role != (m->kind == GIVE_VOTE ? CANDIDATE : PRE_CANDIDATE))
        return;
    r->peers[from].voted = true;
    int votes = 0;
    for (int i = 1; i <= r->nodes; i++)
        votes += r->peers[i].voted;
    if (2 * votes > r->nodes)
        become(r, r->role == CANDIDATE ? LEADER : CANDIDATE);
}

static void on_append(struct raft *r, int from, const struct message *m)
{
    struct message *reply = post(r, from, ACK);
    if (m->term < r->term)
        return;
    become(r, FOLLOWER);
    r->leaderless_ms = 0;
    reply->round = m->round;
    reply->ok = m->index <= r->last && r->log[m->index].term == m->log_term;
    reply->index = HAS(STEP_BACK) || m->index <= r->last ? m->index - 1 : r->last;
    if (!reply->ok)
        return;
    reply->index = m->index;
    for (const struct entry *e = m->entries; e < m->entries + m->count; e++)
        if (++reply->index > r->last || r->log[reply->index].term != e->term)
            store(r, reply->index, *e);
    apply(r, m->commit < reply->index ? m->commit : reply->index);
}

static void on_ack(struct raft *r, int from, const struct message *m)
{
    struct peer *p = &r->peers[from];
    if (r->role != LEADER || m->term != r->term)
        return;
    p->silent_ms = 0;
    p->round = options.mistake == TRUSTS_OLD_ACKS ? r->round : m->round;
    if (m->ok ? m->index <= p->match : m->index < p->match || m->index + 1 >= p->next)
        return;
    if (m->ok)
        p->match = m->index;
    if (!m->ok || p->next <= m->index)
        p->next = m->index + 1;
    if (!m->ok && HAS(PIPELINE))
        p->match = 0;
    if (p->next <= r->last)
        replicate(r, from);
}

void raft_on_message(struct raft *r, int from, const void *data, size_t size)
{
    (void)size;
    const struct message *m = data;
    bool asks = m->kind == ASK_VOTE || m->kind == ASK_PRE_VOTE;
    if (asks && HAS(STICKY) && (r->role == LEADER || r->leaderless_ms < options.least_ms))
        return;
    if (m->term > r->term && m->kind != ASK_PRE_VOTE) {
        r->term = m->term;
        r->vote = 0;
        r->role = FOLLOWER;
        journal(r, 0);
    }
    if (asks)
        on_ask(r, from, m);
    else if (m->kind == APPEND)
        on_append(r, from, m);
    else if (m->kind == ACK)
        on_ack(r, from, m);
    else
        on_give(r, from, m);
    if (!HAS(GROUP_COMMIT))
        flush(r);
}

void raft_on_timer(struct raft *r, int timer)
{
    env_set_timer(timer, (uint64_t)options.tick_ms);
    r->elapsed_ms += options.tick_ms;
    r->leaderless_ms += options.tick_ms;
    for (int i = 1; i <= r->nodes; i++)
        r->peers[i].silent_ms += options.tick_ms;
    if (r->role != LEADER && r->elapsed_ms >= r->timeout_ms)
        become(r, HAS(PRE_VOTE) ? PRE_CANDIDATE : CANDIDATE);
    else if (r->role == LEADER && HAS(STICKY) && !has_quorum(r, 0, 0, options.least_ms))
        become(r, FOLLOWER);
    else if (r->role == LEADER && r->elapsed_ms >= options.heartbeat_ms)
        broadcast(r);
    flush(r);
}

void raft_on_request(struct raft *r, const struct raft_request *request)
{
    struct entry entry = {r->term, (uint16_t)request->id, (uint8_t)request->key, (uint8_t)request->operation,
                          request->value};
    bool is_get = request->operation == RAFT_GET, is_current = r->log[r->commit].term == r->term;
    if (r->role != LEADER)
        env_refuse(request->id);
    else if (is_get && is_current && options.mistake == READS_LOCALLY)
        env_reply(request->id, r->values[request->key]);
    else if (is_get && HAS(READ_INDEX) && (HAS(NO_OP) || is_current))
        r->reads[r->round++] = entry;
    else
        store(r, r->last + 1, entry);
    if (r->role == LEADER && !HAS(GROUP_COMMIT)) {
        broadcast(r);
        flush(r);
    }
}

struct raft *raft_start(int id, int nodes)
{
    struct raft *r = calloc(1, sizeof *r);
    if (!r)
        abort();
    r->id = id;
    r->nodes = nodes;
    struct record record;
    for (size_t offset = 0; env_disk_read(offset, &record, sizeof record); offset += sizeof record) {
        r->term = record.term;
        r->vote = record.vote;
        if (record.index)
            r->log[r->last = record.index] = record.entry;
    }
    become(r, FOLLOWER);
    env_set_timer(0, (uint64_t)options.tick_ms);
    return r;
}

void raft_free(struct raft *r)
{
    free(r);
}

struct raft_status raft_status(const struct raft *r)
{
    return (struct raft_status){(uint64_t)r->term, r->role == LEADER};
}
