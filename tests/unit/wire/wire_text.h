/* What a message says, as text: part of wire_support.c, which includes it once. */
#ifndef TESTS_UNIT_WIRE_TEXT_H
#define TESTS_UNIT_WIRE_TEXT_H

#include <inttypes.h>

#include "base/assert.h"
#include "kv_error.h"
#include "wire/wire.h"

static void say_u64(struct buf *out, const char *name, uint64_t value)
{
    KV_ASSERT(buf_printf(out, "%s=%" PRIu64 " ", name, value) == KV_OK);
}

struct number {
    const char *name; /* NULL: the end */
    uint64_t value;
};

static void say_numbers(struct buf *out, const struct number *n)
{
    for (; n->name; n++)
        say_u64(out, n->name, n->value);
}
#define SAY(out, ...) say_numbers(out, (const struct number[]){__VA_ARGS__, {0}})

static void say_status(struct buf *out, int32_t status)
{
    KV_ASSERT(buf_printf(out, "status=%" PRId32 " ", status) == KV_OK);
}

static void say_text(struct buf *out, const char *name, const char *text)
{
    KV_ASSERT(buf_printf(out, "%s=\"%s\" ", name, text) == KV_OK);
}

static void say_bytes(struct buf *out, const char *name, struct bytes bytes)
{
    KV_ASSERT(buf_printf(out, "%s=%zu:", name, bytes.len) == KV_OK);
    for (size_t i = 0; i < bytes.len; i++) {
        KV_ASSERT(buf_append_byte(out, (uint8_t)"0123456789abcdef"[bytes.data[i] >> 4]) == KV_OK);
        KV_ASSERT(buf_append_byte(out, (uint8_t)"0123456789abcdef"[bytes.data[i] & 15]) == KV_OK);
    }
    KV_ASSERT(buf_append_byte(out, ' ') == KV_OK);
}

static void say_datacenter(struct buf *out, const char *name)
{
    if (name && *name)
        say_text(out, "datacenter", name);
}

static void say_addr(struct buf *out, const struct addr *a)
{
    say_text(out, "host", a->host);
    say_u64(out, "port", a->port);
}

static void say_stamp(struct buf *out, struct stamp s)
{
    SAY(out, {"stamp", s.hlc}, {"origin", s.origin});
}

static void say_row(struct buf *out, const struct row *r)
{
    SAY(out, {"row.kind", r->kind}, {"flags", r->flags}, {"raw_size", r->raw_size});
    say_stamp(out, r->stamp);
    say_u64(out, "expires", r->expires_hlc);
    say_bytes(out, "payload", blob_bytes(r->payload));
}

static void say_cursor(struct buf *out, const struct cursor *c)
{
    say_u64(out, "token", c->token);
    say_bytes(out, "after", c->key);
}

static void say_entries(struct buf *out, const struct scan_entry *entries, uint32_t count)
{
    say_u64(out, "entries", count);
    for (uint32_t i = 0; i < count; i++) {
        say_bytes(out, "\n  key", entries[i].key);
        say_row(out, &entries[i].row);
    }
}

static void say_gossip(struct buf *out, const struct gossip *gossip, uint32_t count)
{
    say_u64(out, "gossip", count);
    for (uint32_t i = 0; i < count; i++) {
        SAY(out, {"\n  member", gossip[i].member}, {"generation", gossip[i].generation},
            {"incarnation", gossip[i].incarnation}, {"state", gossip[i].state}, {"from", gossip[i].from});
        say_addr(out, &gossip[i].addr);
    }
}

static void say_fault(struct buf *out, const struct msg_fault *f)
{
    SAY(out, {"\n  kind", f->kind}, {"from", f->from}, {"to", f->to}, {"percent", f->percent},
        {"amount", f->amount});
}

static void say_connection(struct buf *out, const struct message *m)
{
    switch (m->type) {
    case MSG_HELLO:
        say_u64(out, "role", m->hello.role);
        say_text(out, "cluster", m->hello.cluster);
        say_text(out, "name", m->hello.name);
        say_u64(out, "member_id", m->hello.member_id);
        say_u64(out, "store_id", m->hello.store_id);
        say_u64(out, "generation", m->hello.generation);
        say_addr(out, &m->hello.addr);
        say_u64(out, "sequence", m->hello.sequence);
        say_u64(out, "topology", m->hello.topology);
        say_text(out, "hub", m->hello.hub);
        say_u64(out, "sets_aside", m->hello.sets_aside);
        if (m->hello.release)
            say_u64(out, "release", m->hello.release);
        if (m->hello.settles)
            say_u64(out, "settles", 1);
        if (m->hello.was_refused)
            say_u64(out, "was_refused", 1);
        break;
    case MSG_WELCOME:
        say_text(out, "cluster", m->welcome.cluster);
        say_text(out, "name", m->welcome.name);
        say_u64(out, "member_id", m->welcome.member_id);
        say_u64(out, "store_id", m->welcome.store_id);
        say_u64(out, "generation", m->welcome.generation);
        say_u64(out, "wall_ms", m->welcome.wall_ms);
        if (m->welcome.clock.system_ms || m->welcome.farthest_us) {
            say_u64(out, "system_ms", m->welcome.clock.system_ms);
            say_u64(out, "cluster_ms", m->welcome.clock.cluster_ms);
            say_u64(out, "ahead_ms", m->welcome.clock.ahead_ms);
            say_u64(out, "unconfirmed", m->welcome.clock.unconfirmed);
            say_u64(out, "farthest_us", m->welcome.farthest_us);
        }
        if (m->welcome.release || m->welcome.common_release)
            SAY(out, {"release", m->welcome.release}, {"common_release", m->welcome.common_release});
        if (m->welcome.repeats_welcome)
            say_u64(out, "repeats_welcome", 1);
        if (m->welcome.takes_settled)
            say_u64(out, "takes_settled", 1);
        if (m->welcome.was_refused)
            say_u64(out, "was_refused", 1);
        say_u64(out, "ring_hash", m->welcome.ring_hash);
        say_u64(out, "value_max_bytes", m->welcome.value_max_bytes);
        say_u64(out, "sequence", m->welcome.sequence);
        say_u64(out, "topology", m->welcome.topology);
        say_u64(out, "hub", m->welcome.hub);
        say_u64(out, "keeps", m->welcome.keeps);
        SAY(out, {"problems", m->welcome.condition.problems}, {"missed", m->welcome.condition.missed_writes});
        for (uint32_t i = 0; i < m->welcome.condition.owed_count; i++)
            say_u64(out, "owed", m->welcome.condition.owed[i]);
        say_u64(out, "sets_aside", m->welcome.sets_aside);
        say_text(out, "hub_name", m->welcome.hub_name);
        say_u64(out, "addr", m->welcome.addr != NULL);
        if (m->welcome.addr)
            say_addr(out, m->welcome.addr);
        say_addr(out, &m->welcome.hub_addr);
        break;
    case MSG_REFUSED:
        say_status(out, m->refused.status);
        say_text(out, "text", m->refused.text);
        if (m->refused.knows_datacenters)
            say_u64(out, "knows_datacenters", 1);
        break;
    case MSG_RING: say_bytes(out, "value", blob_bytes(m->ring.value)); break;
    case MSG_FOUND:
        say_text(out, "name", m->found.name);
        say_u64(out, "store_id", m->found.store_id);
        say_u64(out, "initial_hash", m->found.initial_hash);
        say_u64(out, "accepted_hash", m->found.accepted_hash);
        say_text(out, "zone", m->found.zone);
        say_u64(out, "weight", m->found.weight);
        say_u64(out, "wants_reply", m->found.wants_reply);
        say_datacenter(out, m->found.datacenter);
        break;
    default: break;
    }
}

static void say_request(struct buf *out, const struct message *m)
{
    if (m->type == MSG_REQUEST) {
        SAY(out, {"op", m->request.op}, {"flags", m->request.flags}, {"r", m->request.r}, {"w", m->request.w},
            {"timeout_us", m->request.timeout_us});
        say_bytes(out, "key", m->request.key);
        say_row(out, &m->request.row);
        SAY(out, {"condition", m->request.update.condition}, {"what", m->request.update.what},
            {"before", m->request.update.before}, {"of", m->request.update.stamp.hlc},
            {"by", m->request.update.stamp.origin}, {"number", (uint64_t)m->request.update.number},
            {"ttl_ms", m->request.update.ttl_ms},
            {"collection_max_bytes", m->request.update.collection_max_bytes},
            {"fence_hlc", m->request.update.fence_hlc});
        if (m->request.op == OP_CAUSAL)
            SAY(out, {"kind", m->request.operation.kind}, {"verb", m->request.operation.verb},
                {"context_len", m->request.operation.context_len},
                {"amount", (uint64_t)m->request.operation.amount});
        return;
    }
    const struct msg_response *r = &m->response;
    say_status(out, r->status);
    SAY(out, {"asked", r->asked}, {"acked", r->acked}, {"needed", r->needed}, {"hinted", r->hinted},
        {"reachable", r->reachable}, {"proven", r->proven}, {"coordinator", r->coordinator}, {"us", r->us});
    if (r->number || r->refusal)
        SAY(out, {"number", (uint64_t)r->number}, {"refusal", r->refusal});
    if (r->read_home)
        say_u64(out, "read_home", r->read_home);
    say_row(out, &r->row);
    say_u64(out, "trace", r->trace_count);
    for (uint32_t i = 0; i < r->trace_count; i++) {
        SAY(out, {"\n  at_us", r->trace[i].at_us}, {"kind", r->trace[i].kind}, {"member", r->trace[i].member},
            {"other", r->trace[i].other});
        say_status(out, r->trace[i].status);
        say_stamp(out, r->trace[i].stamp);
    }
}

static void say_follow(struct buf *out, const struct message *m)
{
    if (m->type == MSG_FOLLOW) {
        SAY(out, {"step", m->follow.step}, {"follower", m->follow.follower}, {"taken", m->follow.taken},
            {"local_quorum", m->follow.local_quorum});
        say_bytes(out, "prefix", m->follow.prefix);
        say_bytes(out, "partitions", m->follow.partitions);
        say_bytes(out, "lists", m->follow.lists);
        say_cursor(out, &m->follow.after);
        return;
    }
    say_status(out, m->followed.status);
    SAY(out, {"step", m->followed.step}, {"follower", m->followed.follower}, {"told", m->followed.told},
        {"misses", m->followed.misses}, {"done", m->followed.done});
    say_cursor(out, &m->followed.next);
    say_bytes(out, "pack", blob_bytes(m->followed.pack));
}

static void say_range(struct buf *out, const struct key_range *range)
{
    say_bytes(out, "from", range->from);
    say_bytes(out, "to", range->to);
    say_bytes(out, "separator", range->separator);
    SAY(out, {"prefix_len", range->prefix_len}, {"reverse", range->reverse});
}

static void say_scan(struct buf *out, const struct message *m)
{
    switch (m->type) {
    case MSG_SCAN:
        say_cursor(out, &m->scan.after);
        say_bytes(out, "prefix", m->scan.prefix);
        SAY(out, {"limit", m->scan.limit}, {"strict_complete", m->scan.strict_complete},
            {"timeout_us", m->scan.timeout_us}, {"pages", m->scan.pages},
            {"one_partition", m->scan.one_partition}, {"orphans", m->scan.orphans});
        if (m->scan.ordered)
            say_range(out, &m->scan.range);
        if (m->scan.dead_keys)
            say_u64(out, "dead_keys", 1);
        break;
    case MSG_SCAN_PAGE:
        say_status(out, m->scan_page.status);
        SAY(out, {"done", m->scan_page.done}, {"complete", m->scan_page.complete},
            {"least_fence", m->scan_page.least_fence});
        if (m->scan_page.ordered)
            say_u64(out, "ordered", 1);
        say_cursor(out, &m->scan_page.next);
        say_entries(out, m->scan_page.entries, m->scan_page.count);
        break;
    case MSG_RANGE:
        say_cursor(out, &m->range.after);
        say_bytes(out, "prefix", m->range.prefix);
        SAY(out, {"limit", m->range.limit}, {"pages", m->range.pages}, {"until_token", m->range.until_token},
            {"orphans", m->range.orphans});
        if (m->range.ordered)
            say_range(out, &m->range.range);
        if (m->range.live_hlc)
            say_u64(out, "live_hlc", m->range.live_hlc);
        break;
    case MSG_RANGE_PAGE:
        say_status(out, m->range_page.status);
        say_u64(out, "done", m->range_page.done);
        say_u64(out, "behind", m->range_page.behind);
        if (m->range_page.ordered)
            say_u64(out, "ordered", 1);
        say_cursor(out, &m->range_page.next);
        say_entries(out, m->range_page.entries, m->range_page.count);
        break;
    default: break;
    }
}

static void say_members(struct buf *out, const struct msg_status *status)
{
    say_text(out, "cluster", status->cluster);
    say_u64(out, "seen_by", status->seen_by);
    say_text(out, "seen_by_name", status->seen_by_name);
    SAY(out, {"ring_hash", status->ring_hash}, {"ring_epoch", status->ring_epoch}, {"phase", status->phase},
        {"topology", status->topology}, {"hub", status->hub}, {"due", status->copies_due},
        {"made", status->copies_made}, {"ms", status->copies_ms}, {"queue", status->queue_count});
    for (uint32_t i = 0; i < status->queue_count; i++)
        say_text(out, "\n  change", status->queue[i]);
    say_u64(out, "copies", status->copy_count);
    for (uint32_t i = 0; i < status->copy_count; i++)
        say_u64(out, "of", status->copies[i]);
    say_u64(out, "members", status->count);
    for (uint32_t i = 0; i < status->count; i++) {
        const struct status_member *s = &status->members[i];
        say_u64(out, "\n  id", s->id);
        say_text(out, "name", s->name);
        say_text(out, "zone", s->zone);
        say_addr(out, &s->addr);
        SAY(out, {"state", s->state}, {"in_ring", s->in_ring}, {"generation", s->generation},
            {"incarnation", s->incarnation}, {"partitions", s->partitions}, {"rtt_us", s->rtt_us},
            {"weight", s->weight}, {"ring", s->ring}, {"epoch", s->epoch}, {"done", s->partitions_done},
            {"total", s->partitions_total}, {"moved_bytes", s->moved_bytes}, {"aside", s->aside},
            {"problems", s->problems});
        say_datacenter(out, s->datacenter);
    }
    for (uint32_t i = 0; i < status->datacenter_count; i++) {
        const struct status_datacenter *d = &status->datacenters[i];
        say_text(out, "\n  datacenter", d->name);
        SAY(out, {"members", d->members}, {"replicas", d->replicas}, {"target", d->target},
            {"serves_locally", d->serves_locally}, {"retiring", d->retiring});
        if (d->health.complete || d->health.quorum || d->health.dispensable || d->health.lag_ms)
            SAY(out, {"complete", d->health.complete}, {"quorum", d->health.quorum},
                {"dispensable", d->health.dispensable}, {"lag_ms", d->health.lag_ms});
    }
}

static void say_operator(struct buf *out, const struct message *m)
{
    switch (m->type) {
    case MSG_STATUS: say_members(out, &m->status); break;
    case MSG_STATS:
        say_u64(out, "stats", m->stats.count);
        for (uint32_t i = 0; i < m->stats.count; i++) {
            say_text(out, "\n  name", m->stats.stats[i].name);
            say_u64(out, "value", m->stats.stats[i].value);
        }
        break;
    case MSG_FAULT: say_fault(out, &m->fault); break;
    case MSG_FAULT_REPLY:
        say_status(out, m->fault_reply.status);
        say_u64(out, "rules", m->fault_reply.count);
        for (uint32_t i = 0; i < m->fault_reply.count; i++)
            say_fault(out, &m->fault_reply.rules[i]);
        break;
    default: break;
    }
}

static void say_deeds(struct buf *out, const struct deed *deeds, uint32_t count)
{
    say_u64(out, "deeds", count);
    for (uint32_t i = 0; i < count; i++) {
        SAY(out, {"id", deeds[i].id.hlc}, {"of", deeds[i].id.origin}, {"fate", deeds[i].fate},
            {"flags", deeds[i].flags});
        say_status(out, deeds[i].status);
        say_u64(out, "expires", deeds[i].expires_hlc);
        say_bytes(out, "value", bytes_of(deeds[i].value, deeds[i].len));
    }
}

static void say_replica(struct buf *out, const struct message *m)
{
    switch (m->type) {
    case MSG_WRITE:
        say_bytes(out, "key", m->write.key);
        say_row(out, &m->write.row);
        SAY(out, {"began_hlc", m->write.began_hlc}, {"flags", m->write.flags},
            {"hints", m->write.hint_count});
        for (uint32_t i = 0; i < m->write.hint_count; i++)
            say_u64(out, "hint", m->write.hints[i]);
        SAY(out, {"base", m->write.base.hlc}, {"base of", m->write.base.origin},
            {"base put", m->write.base_put});
        say_deeds(out, m->write.deeds, m->write.deed_count);
        break;
    case MSG_SETTLED: say_u64(out, "failed", m->settled.failed); break;
    case MSG_WRITE_ACK:
        say_status(out, m->write_ack.status);
        say_u64(out, "sequence", m->write_ack.sequence);
        break;
    case MSG_READ:
        say_bytes(out, "key", m->read.key);
        SAY(out, {"stamp_only", m->read.stamp_only}, {"promise", m->read.promise.hlc},
            {"promise of", m->read.promise.origin});
        say_deeds(out, m->read.deeds, m->read.deed_count);
        break;
    case MSG_READ_REPLY:
        say_status(out, m->read_reply.status);
        say_row(out, &m->read_reply.row);
        SAY(out, {"promised", m->read_reply.promised}, {"behind", m->read_reply.behind},
            {"full", m->read_reply.full});
        say_deeds(out, m->read_reply.deeds, m->read_reply.deed_count);
        break;
    default: break;
    }
}

static void say_membership(struct buf *out, const struct message *m)
{
    switch (m->type) {
    case MSG_PING:
    case MSG_PING_REQ:
    case MSG_ACK:
    case MSG_NACK:
        SAY(out, {"from", m->probe.from}, {"from_generation", m->probe.from_generation},
            {"from_incarnation", m->probe.from_incarnation}, {"target", m->probe.target},
            {"sequence", m->probe.sequence});
        say_addr(out, &m->probe.target_addr);
        say_gossip(out, m->probe.gossip, m->probe.count);
        break;
    case MSG_SYNC:
    case MSG_SYNC_REPLY:
        SAY(out, {"from", m->sync.from}, {"digest", m->sync.digest});
        say_gossip(out, m->sync.gossip, m->sync.count);
        break;
    case MSG_HEARTBEAT:
    case MSG_HEARTBEAT_ACK:
        SAY(out, {"from", m->heartbeat.from}, {"generation", m->heartbeat.generation},
            {"version", m->heartbeat.version}, {"flags", m->heartbeat.flags});
        break;
    case MSG_LIST_GET:
    case MSG_LIST:
        SAY(out, {"generation", m->list.generation}, {"since", m->list.since}, {"version", m->list.version});
        say_gossip(out, m->list.members, m->list.count);
        break;
    default: break;
    }
}

static void say_ballot(struct buf *out, struct ballot b)
{
    SAY(out, {"round", b.round}, {"by", b.member});
}

static void say_paxos(struct buf *out, const struct message *m)
{
    switch (m->type) {
    case MSG_PREPARE:
    case MSG_PROMISE:
    case MSG_ACCEPT:
    case MSG_ACCEPTED:
    case MSG_PREEMPTED:
        say_u64(out, "epoch", m->paxos.epoch);
        say_ballot(out, m->paxos.ballot);
        say_ballot(out, m->paxos.other);
        say_bytes(out, "value", blob_bytes(m->paxos.value));
        break;
    default: break;
    }
}

static void say_change(struct buf *out, const struct message *m)
{
    const struct ring_change *c = &m->change.change;
    switch (m->type) {
    case MSG_CHANGE:
        SAY(out, {"kind", c->kind}, {"member", c->member}, {"store_id", c->store_id}, {"weight", c->weight});
        say_text(out, "name", c->name);
        say_text(out, "zone", c->zone);
        say_datacenter(out, c->datacenter);
        if (c->dead)
            say_u64(out, "dead", 1);
        if (c->kind == RING_REPLICATION)
            say_text(out, "replication",
                     replication_format(&c->replication, (char[REPLICATION_TEXT_BYTES]){0}));
        else
            say_addr(out, &c->addr);
        SAY(out, {"timeout_us", m->change.timeout_us}, {"plan", m->change.plan});
        break;
    case MSG_CHANGE_REPLY:
        say_status(out, m->change_reply.status);
        say_text(out, "text", m->change_reply.text);
        SAY(out, {"epoch", m->change_reply.epoch}, {"moved", m->change_reply.moved},
            {"least", m->change_reply.least}, {"total", m->change_reply.total},
            {"max_over_mean_milli", m->change_reply.max_over_mean_milli});
        say_addr(out, &m->change_reply.hub_addr);
        break;
    case MSG_PROGRESS:
        SAY(out, {"source_epoch", m->progress.source_epoch}, {"whole", m->progress.whole},
            {"done", m->progress.partitions_done}, {"total", m->progress.partitions_total},
            {"bytes", m->progress.bytes});
        break;
    default: break;
    }
}

static void say_partitions(struct buf *out, const struct message *m)
{
    switch (m->type) {
    case MSG_ROOTS:
        say_u64(out, "takes_over", m->roots.takes_over);
        for (uint32_t i = 0; i < m->roots.count; i++) {
            SAY(out, {"\n  partition", m->roots.roots[i].partition}, {"hash", m->roots.roots[i].hash});
        }
        break;
    case MSG_LEAVES:
        say_status(out, m->leaves.status);
        say_u64(out, "lacks", m->leaves.lacks);
        for (uint32_t i = 0; i < m->leaves.count; i++) {
            const struct partition_leaves *p = &m->leaves.partitions[i];
            SAY(out, {"\n  partition", p->partition}, {"held", p->held}, {"filled", p->filled});
            say_bytes(out, "hashes", p->hashes);
        }
        break;
    case MSG_COMPARE:
        say_cursor(out, &m->compare.after);
        say_cursor(out, &m->compare.upto);
        SAY(out, {"until_hlc", m->compare.until_hlc}, {"fetch", m->compare.fetch},
            {"takes_over", m->compare.takes_over}, {"limit_bytes", m->compare.limit_bytes});
        say_bytes(out, "digests", blob_bytes(m->compare.digests));
        for (uint32_t i = 0; i < m->compare.count; i++) {
            SAY(out, {"\n  partition", m->compare.sets[i].partition}, {"leaves", m->compare.sets[i].leaves});
        }
        break;
    default: break;
    }
}

static void say_entropy(struct buf *out, const struct message *m)
{
    say_partitions(out, m);
    switch (m->type) {
    case MSG_COMPARED:
        say_status(out, m->compared.status);
        say_u64(out, "done", m->compared.done);
        say_cursor(out, &m->compared.next);
        say_u64(out, "began", m->compared.began_hlc);
        say_bytes(out, "wants", m->compared.wants);
        say_bytes(out, "pack", blob_bytes(m->compared.pack));
        for (uint32_t i = 0; i < m->compared.count; i++) {
            say_u64(out, "\n  index", m->compared.conflicts[i].index);
            say_stamp(out, m->compared.conflicts[i].stamp);
        }
        break;
    case MSG_RELAY:
    case MSG_MERGE:
        say_u64(out, "began", m->merge.began_hlc);
        say_bytes(out, "pack", blob_bytes(m->merge.pack));
        break;
    case MSG_RELAYED:
    case MSG_MERGED: say_status(out, m->merged.status); break;
    case MSG_REPAIR_REPLY:
        say_status(out, m->repair_reply.status);
        SAY(out, {"partitions", m->repair_reply.partitions}, {"peers", m->repair_reply.peers});
        break;
    default: break;
    }
}

static void say_purge(struct buf *out, const struct message *m)
{
    switch (m->type) {
    case MSG_PURGE:
        SAY(out, {"step", m->purge.step}, {"partition", m->purge.partition}, {"round", m->purge.round},
            {"after_hlc", m->purge.after_hlc}, {"rows", m->purge.count});
        for (uint32_t i = 0; i < m->purge.count; i++) {
            say_bytes(out, "\n  key", m->purge.rows[i].key);
            say_stamp(out, m->purge.rows[i].stamp);
        }
        break;
    case MSG_PURGE_REPLY:
        say_status(out, m->purge_reply.status);
        say_u64(out, "hlc", m->purge_reply.hlc);
        say_bytes(out, "passed", m->purge_reply.passed);
        break;
    default: break;
    }
}

static void say_access(struct buf *out, const struct msg_access *m)
{
    say_status(out, m->status);
    SAY(out, {"step", m->step}, {"number", m->number}, {"gateway", m->gateway}, {"ticket", m->ticket});
    say_bytes(out, "text", blob_bytes(m->text));
    for (uint32_t i = 0; i < m->holder_count; i++) {
        say_text(out, "\n  holder", m->holders[i].name);
        SAY(out, {"gateway", m->holders[i].gateway}, {"number", m->holders[i].number});
    }
}

static void say_message(struct buf *out, const struct message *m)
{
    say_text(out, "type", message_name(m->type));
    SAY(out, {"id", m->id}, {"cluster", m->cluster}, {"ring_epoch", m->ring_epoch}, {"hlc", m->hlc});
    say_connection(out, m);
    if (m->type == MSG_REQUEST || m->type == MSG_RESPONSE)
        say_request(out, m);
    if (m->type == MSG_FOLLOW || m->type == MSG_FOLLOWED)
        say_follow(out, m);
    if (m->type == MSG_ACCESS || m->type == MSG_ACCESS_REPLY)
        say_access(out, &m->access);
    say_scan(out, m);
    say_operator(out, m);
    say_replica(out, m);
    say_membership(out, m);
    say_paxos(out, m);
    say_change(out, m);
    say_entropy(out, m);
    say_purge(out, m);
}

#endif
