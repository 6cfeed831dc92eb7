/* The ring's way from one epoch to the next (docs/internals/cluster.md): headers and PROGRESS tell
 * which epoch each member has adopted and whether it holds what it gains; ring/ says which step that allows;
 * ring_paxos/ decides it; all members adopt it.
 *
 * Any node may take the next step. Mostly just one does: each waits LEAD_US for every living member of a
 * lower id. This only saves messages: no change depends on a particular node, least of all on the one that
 * was asked for it. */
#include "server/node/internal.h"
#include "ring/voters.h"

#define LOOK_US         UINT64_C(100000) /* while something is to be done */
#define BLOCKED_LOOK_US UINT64_C(1000000)
#define LEAD_US         UINT64_C(300000)
/* A removal whose member is alive in this node's view is not dropped sooner: the node that accepted it saw
 * the member dead, and the news may not have arrived here yet. */
#define DROP_US     UINT64_C(10000000)
#define ORPHAN_US   UINT64_C(1000000) /* an accepted value that is not decided is proposed by others then */
#define PROGRESS_US UINT64_C(500000)

/* ---- what is known of the members */

/* Under which source_epoch this node has done what the change asks of it: taken over what it gains; and, if
 * it leaves, handed over what it keeps for others, which is on no other disk maybe. 0: not yet. */
static uint64_t whole(const struct node *n)
{
    bool keeps = adopt_leaving(n) && (n->replica.hinting || hints_waiting(n->hints, 0));
    bool drains = adopt_leaving(n) && n->ring->value.phase == RING_SWITCH && n->actors.pending;
    return keeps || drains || waiting_for_call(n) ? 0 : n->gains.whole;
}

static struct ring_word word_of(const struct node *n, uint32_t member)
{
    if (member == n->self)
        return (struct ring_word){
            .member = member, .epoch = adopt_epoch(n), .whole_epoch = whole(n), .alive = true};
    struct ring_word w = {.member = member, .alive = membership_alive(n, member)};
    const struct peer *p = peers_find(n, member);
    if (!p) { /* it is given up: once back it answers under no older ring than it says */
        w.epoch = stores_epoch(n, ring_value_find(&n->ring->value, member)->store_id);
        return w;
    }
    w.epoch = p->epoch;
    w.whole_epoch = p->progress.whole ? p->progress.source_epoch : 0;
    if (w.alive || !p->dead_since_us)
        return w;
    /* A minority's proposal would be decided when the network partition ends, so its view of the others must not count. */
    w.dead_us = n->now.mono_us -
                (p->dead_since_us > n->change.minority_us ? p->dead_since_us : n->change.minority_us);
    w.overdue_ms = aside_unhindered(n, member) ? aside_overdue_ms(n, p) : 0;
    return w;
}

/* How many that live and vote come before this node. */
static uint32_t rank(const struct node *n)
{
    const struct ring_value *v = &n->ring->value;
    uint32_t before = 0;
    for (uint32_t i = 0; i < v->member_count && v->members[i].id < n->self; i++)
        before += ring_value_votes(v, &v->members[i]) && membership_alive(n, v->members[i].id);
    return before;
}

static bool is_seen(const struct member *m, const void *node)
{
    const struct node *n = node;
    return m->id == n->self || membership_alive(n, m->id);
}

static bool sees_most_voters(const struct node *n)
{
    return ring_voters_suffice(ring_count_voters(&n->ring->value, is_seen, n));
}

static bool votes(const struct node *n)
{
    const struct member *m = n->self ? ring_value_find(&n->ring->value, n->self) : NULL;
    return m && ring_value_votes(&n->ring->value, m);
}

/* ---- proposing */

int change_propose(struct node *n, struct ring_value *next, const char *what)
{
    struct buf encoded = {0};
    addresses_renew(n, next);
    int rc = ring_value_encode(next, &encoded);
    struct blob *value = rc == KV_OK ? blob_copy(buf_bytes(&encoded)) : NULL;
    buf_deinit(&encoded);
    if (!value)
        return KV_E_NO_MEMORY;
    rc = paxos_propose(n->paxos, n->now, value, n->out);
    blob_unref(value);
    outbox_log(n->out, rc == KV_OK ? LOG_INFO : LOG_WARN,
               "event=ring_proposed epoch=%llu what=\"%s\" status=%s", (unsigned long long)next->epoch, what,
               kv_error_word(rc));
    return rc;
}

static uint32_t count_removals(const struct ring_value *v)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < v->queue_count; i++)
        count += v->queue[i].kind == RING_REMOVE;
    return count;
}

/* Memory for the words, in the arena; NULL: none now. */
static struct ring_word *list_words(struct node *n)
{
    const struct ring_value *v = &n->ring->value;
    struct ring_word *words = arena_alloc(&n->out->arena, v->member_count * sizeof *words);
    for (uint32_t i = 0; words && i < v->member_count; i++)
        words[i] = word_of(n, v->members[i].id);
    return words;
}

/* A leaving member exits when the change finishes, and no other node can repeat the mergeable writes that it is applying.
 * It takes no new ones during SWITCH, and reports itself as whole when it has answered the rest. */
static bool awaits_drain(const struct node *n, const struct ring_word *words)
{
    const struct ring_value *v = &n->ring->value;
    if (n->change.step != RING_FINISH || n->now.mono_us >= n->change.step_us + STOP_GRACE_US)
        return false;
    for (uint32_t i = 0; i < v->member_count; i++) {
        const struct member *m = &v->members[i];
        bool leaves = ring_value_leaving(m) && !m->dead && words[i].alive;
        const struct peer *p = peers_find(n, m->id);
        /* Another message of the new epoch may precede the report that replaces the one from before the switch. */
        if (leaves && ((p && p->progress_epoch < v->epoch) || words[i].whole_epoch != v->source_epoch))
            return true;
    }
    return false;
}

static void log_undo(struct node *n, const struct ring_word *words)
{
    const struct ring_value *v = &n->ring->value;
    const char *down = "";
    for (uint32_t i = 0; i < v->member_count; i++)
        if (!words[i].alive && !v->members[i].dead && !ring_value_aside(&v->members[i]))
            down = arena_printf(&n->out->arena, "%s%s%s", down, *down ? "," : "", v->members[i].name);
    outbox_log(n->out, LOG_WARN, "event=change_undone change=\"%s\" down=%s text=\"%s\"",
               ask_text(n, &v->queue[0]), *down ? down : "-",
               ring_change_undo_reason(n->ring, words, v->member_count));
}

/* The step that is next, once this node's time for it has come. */
static void propose_step(struct node *n)
{
    struct change *c = &n->change;
    if (n->ring->value.phase != RING_STABLE && !sees_most_voters(n))
        c->minority_us = n->now.mono_us;
    struct ring_word *words = list_words(n);
    struct ring_value next;
    enum ring_step step = RING_WAIT;
    if (!words || ring_change_next(n->ring, words, n->ring->value.member_count, &step, &next) != KV_OK)
        return;
    if (step != c->step) {
        c->step = step;
        c->step_us = n->now.mono_us + rank(n) * LEAD_US + prng_below(&n->prng, LEAD_US / 3);
        if (step == RING_DROP && count_removals(&next) < count_removals(&n->ring->value))
            c->step_us += DROP_US;
    }
    if (step == RING_WAIT)
        return;
    if (c->step_us <= n->now.mono_us && !awaits_drain(n, words)) {
        if (step == RING_BACK || (step == RING_UNDO && !n->ring->value.undo))
            log_undo(n, words);
        (void)change_propose(n, &next, ring_step_name(step)); /* what fails is tried again */
    }
    ring_value_deinit(&next);
}

/* A proposer that died may have had its value chosen, or nearly: an acceptor of it brings it to an end. */
static void propose_orphan(struct node *n)
{
    struct blob *value = paxos_accepted(n->paxos);
    struct change *c = &n->change;
    if (!value) {
        c->orphan_us = 0;
        return;
    }
    if (!c->orphan_us)
        c->orphan_us = n->now.mono_us + ORPHAN_US + rank(n) * LEAD_US + prng_below(&n->prng, LEAD_US);
    if (c->orphan_us <= n->now.mono_us)
        (void)paxos_propose(n->paxos, n->now, value, n->out);
}

/* ---- decided */

static void tell_decided(struct node *n, struct blob *value)
{
    for (uint32_t i = 0; i < n->peers.count && outbox_room(n->out) > OUT_MAX / 4; i++)
        if (n->peers.items[i].up)
            outbox_send(n->out, to_peer(n->peers.items[i].id), MSG_RING, 0)->ring.value = blob_ref(value);
}

static void take_decided(struct node *n)
{
    struct blob *value = paxos_decided(n->paxos);
    if (!value)
        return;
    if (n->change.announced != adopt_epoch(n) + 1) {
        n->change.announced = adopt_epoch(n) + 1;
        outbox_log(n->out, LOG_INFO, "event=ring_decided epoch=%llu",
                   (unsigned long long)n->change.announced);
        tell_decided(n, value);
    }
    adopt_begin(n, blob_bytes(value)); /* again and again, in case there was no memory */
}

/* ---- the look */

static bool restless(const struct node *n)
{
    const struct ring_value *v = &n->ring->value;
    return v->phase != RING_STABLE || v->queue_count || aside_here(n) || n->asks.count ||
           paxos_accepted(n->paxos) || paxos_decided(n->paxos);
}

/* Each look at a change that cannot begin computes a placement. */
static bool is_blocked(const struct node *n)
{
    const struct ring_value *v = &n->ring->value;
    return v->phase == RING_STABLE && v->queue_count && n->change.step == RING_WAIT && !n->asks.count &&
           !paxos_accepted(n->paxos);
}

static void say_progress(struct node *n)
{
    struct change *c = &n->change;
    struct msg_progress now = change_own_progress(n);
    bool news = now.source_epoch != c->said.source_epoch || now.whole != c->said.whole ||
                c->said_epoch != adopt_epoch(n);
    bool listens = n->ring->value.phase != RING_STABLE || aside_here(n);
    if (!news && (!listens || n->now.mono_us < c->progress_us))
        return;
    c->said = now;
    c->said_epoch = adopt_epoch(n);
    c->progress_us = n->now.mono_us + PROGRESS_US;
    for (uint32_t i = 0; i < n->peers.count && outbox_room(n->out) > OUT_MAX / 4; i++)
        if (n->peers.items[i].up)
            outbox_send(n->out, to_peer(n->peers.items[i].id), MSG_PROGRESS, id_make(ID_CHANGE, 0))
                ->progress = now;
}

void change_look(struct node *n)
{
    if (!n->self || n->exited)
        return;
    say_progress(n);
    take_decided(n);
    ask_look(n);
    if (votes(n) && !n->stopping && !paxos_proposing(n->paxos) && !paxos_decided(n->paxos) &&
        !ask_propose(n) && snapshot_allows_steps(n)) {
        propose_step(n);
        if (!paxos_proposing(n->paxos))
            propose_orphan(n);
    }
    n->change.due_us =
        restless(n) ? n->now.mono_us + (is_blocked(n) ? BLOCKED_LOOK_US : LOOK_US) : UINT64_MAX;
}

/* ---- events */

void change_question(struct node *n, struct endpoint from, const struct message *m)
{
    if (n->paxos && m->paxos.epoch > adopt_epoch(n)) {
        paxos_message(n->paxos, n->now, from, m, n->out);
        if (n->change.due_us == UINT64_MAX)
            n->change.due_us = n->now.mono_us + LOOK_US; /* it may become an orphan */
    } else if (n->ring && (from.conn || from.peer != n->self)) {
        adopt_send(n, from, 0); /* that is decided: by its ring */
    }
}

void change_answer(struct node *n, const struct message *m)
{
    if (!n->paxos)
        return;
    paxos_message(n->paxos, n->now, to_peer(m->from), m, n->out);
    if (paxos_decided(n->paxos))
        change_look(n);
}

void change_progress(struct node *n, const struct message *m)
{
    struct peer *p = peers_find(n, m->from);
    if (!p || m->progress.source_epoch < p->progress.source_epoch)
        return;
    p->progress = m->progress;
    p->progress_epoch = m->ring_epoch;
    if (n->ring && n->ring->value.phase != RING_STABLE)
        change_look(n);
}

void change_ring_changed(struct node *n)
{
    n->change.step = RING_WAIT;
    n->change.orphan_us = 0;
    n->asks.proposed = false;
    change_look(n);
}

struct msg_progress change_own_progress(const struct node *n)
{
    if (aside_here(n))
        return (struct msg_progress){.source_epoch = adopt_epoch(n), .whole = aside_given(n)};
    struct msg_progress p = gains_progress(n);
    p.whole = p.source_epoch && whole(n) == p.source_epoch;
    return p;
}

void change_tick(struct node *n)
{
    if (change_deadline_us(n) <= n->now.mono_us)
        change_look(n);
}

uint64_t change_deadline_us(const struct node *n)
{
    uint64_t asked_us = ask_deadline_us(n);
    return asked_us < n->change.due_us ? asked_us : n->change.due_us;
}
