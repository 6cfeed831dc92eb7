/* What the fake nodes of client_support.c answer; included there. */
#ifndef TESTS_UNIT_CLIENT_NODES_H
#define TESTS_UNIT_CLIENT_NODES_H

static struct row *find_row(struct world *w, struct bytes key, bool make)
{
    for (uint32_t i = 0; i < w->rows; i++)
        if (bytes_eq(w->keys[i], key))
            return &w->row[i];
    if (!make)
        return NULL;
    assert_true(w->rows < KEYS_MAX);
    uint8_t *copy = malloc(key.len);
    memcpy(copy, key.data, key.len);
    w->keys[w->rows] = bytes_of(copy, key.len);
    w->row[w->rows] = row_absent();
    return &w->row[w->rows++];
}

const struct row *world_row(const struct world *w, const char *key)
{
    return find_row((struct world *)w, bytes_str(key), false);
}

static uint64_t wall_ms(const struct world *w, const struct fake_node *n)
{
    return (uint64_t)((int64_t)(FAKE_WALL_MS + w->now_us / 1000) + n->skew_ms);
}

static struct message *answer(struct world *w, uint32_t node, enum message_type type, uint64_t id)
{
    struct fake_node *n = &w->nodes[node];
    n->free_us = (n->free_us > w->now_us ? n->free_us : w->now_us) + n->service_us;
    uint64_t delay_us = n->delay_us + n->free_us - w->now_us;
    struct message *m = &new_event(w, TO_CLIENT, node, LINK_US + w->distance_us + delay_us)->message;
    m->type = type;
    m->id = id;
    m->cluster = hash64(bytes_str(n->cluster));
    m->ring_epoch = n->no_ring ? 0 : w->ring.epoch - n->overtaken;
    m->hlc = w->headers_show_time ? hlc_read(n->hlc, wall_ms(w, n)) : n->hlc;
    return m;
}

static void put_row(struct world *w, struct bytes key, const struct row *new)
{
    struct row *row = find_row(w, key, true);
    if (!row_wins(new, row))
        return;
    row_release(row);
    *row = row_ref(new);
}

static void note(struct world *w, struct seen seen)
{
    seen.at_us = w->now_us;
    if (w->seen_count < SEEN_MAX)
        w->seen[w->seen_count++] = seen;
}

/* WRITE and READ, as a home of the key. */
static void answer_rows(struct world *w, uint32_t node, const struct message *m)
{
    struct fake_node *n = &w->nodes[node];
    bool write = m->type == MSG_WRITE;
    const struct row *row = write ? &m->write.row : find_row(w, m->read.key, false);
    assert_true(w->takes_rows && m->ring_epoch > 0);
    uint8_t flags = write ? m->write.flags : m->read.local_quorum ? REQ_LOCAL_QUORUM : 0;
    note(w, (struct seen){.id = m->id,
                          .type = m->type,
                          .node = node,
                          .flags = flags,
                          .stamp = write ? row->stamp : (struct stamp){0}});
    if (write && n->say_row == KV_OK)
        put_row(w, m->write.key, row);
    if (n->say_row == ANSWER_NOTHING)
        return;
    struct message *a = answer(w, node, write ? MSG_WRITE_ACK : MSG_READ_REPLY, m->id);
    int status = m->ring_epoch == w->ring.epoch ? n->say_row : KV_E_WRONG_RING;
    if (write) {
        a->write_ack.status = status;
        a->write_ack.verdict = n->verdict;
        return;
    }
    a->read_reply.status = status;
    if (status != KV_OK || !row || n->forgetful)
        return;
    a->read_reply.row = m->read.stamp_only ? *row : row_ref(row);
    if (m->read.stamp_only)
        a->read_reply.row.payload = NULL;
}

/* As a node that is not the hub does. */
static bool sends_to_the_hub(struct world *w, uint32_t node, const struct message *q)
{
    if (!w->hub || node == w->hub)
        return false;
    if (q->type == MSG_RING_GET || q->type == MSG_STATUS_GET)
        answer(w, node, MSG_REFUSED, q->id)->refused =
            (struct msg_refused){.status = KV_E_NOT_COORDINATOR, .text = "somebody else"};
    else if (q->type == MSG_REQUEST && (w->topology == TOPOLOGY_CENTRAL || q->ring_epoch == 0))
        answer(w, node, MSG_RESPONSE, q->id)->response.status = KV_E_NOT_COORDINATOR;
    else
        return false;
    return true;
}

/* As a coordinator names the nodes that count for a request that failed. */
static void name_nodes(const char *states, struct msg_response *r)
{
    static struct trace_line lines[NODES_MAX];
    for (r->trace_count = 0; states && states[r->trace_count]; r->trace_count++) {
        char state = states[r->trace_count];
        lines[r->trace_count] = (struct trace_line){.kind = state == '+'   ? TRACE_ANSWER
                                                            : state == '.' ? TRACE_ASK
                                                                           : TRACE_SKIP,
                                                    .member = r->trace_count + 1u};
    }
    r->trace = lines;
}

static void answer_from_script(struct world *w, const struct row *stored, struct msg_response *r)
{
    *r = *w->script;
    if (r->status == KV_OK) {
        r->row = row_ref(stored);
        r->row.stamp = w->script->row.stamp;
        r->row.flattened_from = w->script->row.flattened_from;
    }
    if (w->script_count > 1) {
        w->script++;
        w->script_count--;
    }
}

static void answer_request(struct world *w, uint32_t node, const struct message *question)
{
    struct fake_node *n = &w->nodes[node];
    const struct msg_request *q = &question->request;
    n->requests++;
    if (n->lacks) {
        answer(w, node, MSG_REFUSED, question->id)->refused =
            (struct msg_refused){.status = KV_E_UNSUPPORTED, .text = n->lacks};
        return;
    }
    int say = n->in_minority && q->op == OP_UPDATE ? KV_E_UNAVAILABLE : n->say;
    if (say && n->say_times && --n->say_times == 0)
        n->say = 0;
    bool applied = q->op == OP_PUT && (say == 0 || n->say_applied);
    if (applied)
        put_row(w, q->key, &q->row);
    note(w, (struct seen){.id = question->id,
                          .type = MSG_REQUEST,
                          .node = node,
                          .op = q->op,
                          .flags = q->flags,
                          .r = q->r,
                          .w = q->w,
                          .timeout_us = q->timeout_us,
                          .stamp = q->row.stamp,
                          .applied = applied});
    if (say == ANSWER_NOTHING)
        return;
    struct msg_response *r = &answer(w, node, MSG_RESPONSE, question->id)->response;
    r->coordinator = node;
    r->needed = 2;
    r->us = 50;
    if (say) {
        r->status = say;
        r->asked = n->say_asked;
        r->acked = n->say_acked;
        r->reachable = n->say_reachable;
        name_nodes(n->say_nodes, r);
        return;
    }
    r->asked = 3;
    r->acked = 2;
    r->minority = n->in_minority;
    r->verdict = q->op == OP_PUT ? n->verdict : 0;
    if (q->op == OP_STAMP && (q->flags & REQ_OFFER) && n->ring_changes)
        r->verdict = PUT_UNKNOWN;
    const struct row *row = find_row(w, q->key, false);
    bool dead = !row || row_is_dead(row, hlc_from_ms(wall_ms(w, n)));
    if (q->op == OP_GET && w->script) {
        answer_from_script(w, row, r);
    } else if (q->op == OP_GET && dead) {
        r->status = KV_E_NOT_FOUND;
        r->proven = 1;
    } else if (q->op == OP_GET || (q->op == OP_UPDATE && row)) {
        r->row = row_ref(row);
    } else if (q->op == OP_STAMP && row) {
        r->row.stamp = row->stamp;
    }
    if (q->flags & REQ_EXPLAIN) {
        static const struct trace_line lines[] = {{.at_us = 5, .kind = TRACE_ASK, .member = 2},
                                                  {.at_us = 30, .kind = TRACE_ANSWER, .member = 2},
                                                  {.at_us = 31, .kind = TRACE_HINT, .member = 4, .other = 3}};
        r->trace_count = 3;
        r->trace = lines;
    }
}

static void answer_status(struct world *w, uint32_t node, const struct message *q)
{
    const struct fake_node *n = &w->nodes[node];
    static struct status_member members[2] = {
        {.id = 1, .name = "n1", .zone = "", .addr = {"127.0.0.1", 7601}, .in_ring = 1, .partitions = 30},
        {.id = 2,
         .name = "n2",
         .zone = "z",
         .addr = {"127.0.0.1", 7602},
         .state = MEMBER_DEAD,
         .ring = RING_STATE_REMOVED,
         .partitions = 10,
         .partitions_done = 3,
         .partitions_total = 7}};
    static const char *const queue[] = {"remove n2", "leave n1"};
    struct message *m = answer(w, node, MSG_STATUS, q->id);
    m->status = (struct msg_status){.cluster = n->cluster,
                                    .seen_by = node,
                                    .seen_by_name = name_of(node),
                                    .ring_epoch = FAKE_EPOCH,
                                    .phase = RING_PENDING,
                                    .queue_count = 2,
                                    .queue = queue,
                                    .count = 2,
                                    .members = members};
}

static void answer_change(struct world *w, uint32_t node, const struct message *q)
{
    struct fake_node *n = &w->nodes[node];
    n->change = q->change;
    if (n->say == ANSWER_NOTHING)
        return;
    struct message *m = answer(w, node, MSG_CHANGE_REPLY, q->id);
    m->change_reply = (struct msg_change_reply){.status = n->say,
                                                .text = n->say ? "no, not so" : "queued",
                                                .epoch = FAKE_EPOCH + 1,
                                                .moved = 30,
                                                .least = 28,
                                                .total = 768,
                                                .max_over_mean_milli = 1040};
}

static void answer_other(struct world *w, uint32_t node, const struct message *q)
{
    struct fake_node *n = &w->nodes[node];
    struct message *m;
    n->others += q->type != MSG_HELLO && q->id != CLIENT_PING_ID && q->id != CLIENT_TIME_ID;
    switch (q->type) {
    case MSG_HELLO:
        n->hellos++;
        m = answer(w, node, MSG_WELCOME, q->id);
        m->welcome = (struct msg_welcome){.cluster = n->cluster,
                                          .name = name_of(node),
                                          .member_id = node,
                                          .store_id = n->store_id,
                                          .wall_ms = wall_ms(w, n),
                                          .clock.unconfirmed = n->unconfirmed,
                                          .value_max_bytes = n->value_max_bytes,
                                          .takes_rows = w->takes_rows,
                                          .release = n->release,
                                          .fencing = n->fencing,
                                          .process = n->process,
                                          .topology = (uint8_t)w->topology,
                                          .hub = w->hub,
                                          .hub_name = w->hub ? name_of(w->hub) : "",
                                          .hub_addr = w->hub ? w->ring.members[w->hub - 1].addr
                                                             : (struct addr){.port = 0}};
        if (n->joins)
            m->welcome.member_id = m->welcome.hub = 0;
        if (n->answers_as) {
            m->welcome.member_id = n->answers_as;
            m->welcome.name = name_of(n->answers_as);
        }
        break;
    case MSG_RING_GET:
        answer(w, node, MSG_RING, q->id)->ring.value = n->no_ring ? NULL : blob_ref(w->ring_blob);
        break;
    case MSG_SCAN: {
        static const struct scan_entry entries[] = {
            {{(const uint8_t *)"a\0b", 3}, {.raw_size = 5, .stamp = {77, 1}, .kind = ROW_REGISTER}}};
        m = answer(w, node, MSG_SCAN_PAGE, q->id);
        m->scan_page = (struct msg_scan_page){.status = n->say,
                                              .done = 1,
                                              .complete = 1,
                                              .next = {9, bytes_str("a")},
                                              .count = 1,
                                              .entries = entries};
        break;
    }
    case MSG_STATUS_GET: answer_status(w, node, q); break;
    case MSG_STATS_GET: {
        static const struct stat_value stats[] = {{"rows", 12}, {"ops_get_ok", 3}};
        m = answer(w, node, MSG_STATS, q->id);
        m->stats = (struct msg_stats){.count = 2, .stats = stats};
        break;
    }
    case MSG_FAULT: {
        static struct msg_fault rules[1];
        rules[0] = q->fault;
        m = answer(w, node, MSG_FAULT_REPLY, q->id);
        m->fault_reply = (struct msg_fault_reply){.status = n->say, .count = 1, .rules = rules};
        break;
    }
    case MSG_REPAIR:
        m = answer(w, node, MSG_REPAIR_REPLY, q->id);
        m->repair_reply = (struct msg_repair_reply){.status = n->say, .partitions = 60, .peers = 4};
        break;
    case MSG_SETTLED:
        w->settled += !q->settled.failed;
        w->settle_failures += q->settled.failed;
        break;
    case MSG_CHANGE: answer_change(w, node, q); break;
    default: fail_msg("a node was sent %s", message_name(q->type));
    }
}

static void node_message(struct world *w, struct fake_event *e)
{
    struct fake_node *n = &w->nodes[e->node];
    if (e->message.hlc > n->hlc)
        n->hlc = e->message.hlc;
    if (sends_to_the_hub(w, e->node, &e->message))
        return;
    if (e->message.type == MSG_REQUEST)
        answer_request(w, e->node, &e->message);
    else if (e->message.type == MSG_WRITE || e->message.type == MSG_READ)
        answer_rows(w, e->node, &e->message);
    else
        answer_other(w, e->node, &e->message);
}

#endif
