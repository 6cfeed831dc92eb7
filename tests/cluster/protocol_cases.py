"""Runs protocol_client.py against a cluster, beside kvcli. Usage: protocol_cases.py TOP CLUSTER_DIR [TLS_DIR]"""
import json
import os
import struct
import subprocess
import sys

import gureum_pb2 as pb
from protocol_client import HEADER, Client, Connection, Failure, watch

TOP, CLUSTER_DIR = sys.argv[1:3]
TLS_DIR = sys.argv[3] if len(sys.argv) > 3 else None
ADDRESSES = [(host, int(port)) for host, port in (a.split(":") for a in os.environ["KV_NODES"].split(","))]
LARGE = b"a value that libkv compresses; " * 100

# The C enum that each enum of gureum.proto mirrors.
C_ENUMS = dict(MessageType="message_type", StatusCode="kv_error", RowKind="row_kind", RowFlag="row_flag", Role="role",
               Topology="topology", Op="op", RequestFlag="request_flag", UpdateCondition="update_condition",
               UpdateAction="update_what", TraceKind="trace_kind", FollowStep="follow_step", MemberState="member_state",
               RingState="ring_state", RingPhase="ring_phase", Problem="problem", ChangeKind="ring_change_kind",
               FaultKind="fault_kind", SupportLevel="support_level", OperationVerb="operation_verb",
               CausalRefusal="causal_refusal", LockIntent="lock_intent", LockState="lock_state",
               PutVerdict="put_verdict")
# proto3 demands a zero in every enum, and C has a mask of all request flags.
ONLY_IN_PROTO = {"ROW_NONE", "ROW_PLAIN", "OP_NONE", "REQ_SLOPPY", "TRACE_NONE", "PROBLEM_NONE", "RING_NO_CHANGE",
                 "PROBLEM_OLD_RELEASE"}
ONLY_IN_C = {"UpdateAction": "case UPDATE_SWEEP:", "LockIntent": "case LOCK_INTENT_BURY:",
             "RequestFlag": "case REQ_FLAGS: case REQ_PATIENT: case REQ_OFFER: case REQ_LOCAL_QUORUM:"}


def equals(text, expected, found):
    print(f"ok - {text}" if expected == found else f"not ok - {text}\n# expected {expected!r}\n# found {found!r}")


def kvcli(*words, value=None):
    return subprocess.run(["kvcli", *words], input=value, stdout=subprocess.PIPE, check=True).stdout


def failure_of(call, *arguments, **options):
    try:
        call(*arguments, **options)
    except Failure as failure:
        return str(failure)


def enums():
    """The compiler reports a wrong number through the assertions, and a missing value through -Wswitch."""
    headers = ("kv_error.h", "model/causal/causal.h", "model/message.h", "server/shell/fault.h")
    lines = [f'#include "{name}"' for name in headers]
    for name, enum in pb.DESCRIPTOR.enum_types_by_name.items():
        values = {v.name.replace("STATUS_", "KV_E_").replace("KV_E_OK", "KV_OK") if name == "StatusCode" else v.name:
                  v.number for v in enum.values if v.name not in ONLY_IN_PROTO}
        lines += [f'_Static_assert({word} == {number}, "{word}");' for word, number in values.items()]
        cases = " ".join(f"case {word}:" for word in values) + ONLY_IN_C.get(name, "")
        lines.append(f"void check_{name}(enum {C_ENUMS[name]} e) {{ switch (e) {{ {cases} break; }} }}")
    compiler = subprocess.run([os.environ.get("CC", "gcc"), "-fsyntax-only", "-Werror=switch", f"-I{TOP}/src",
                               f"-I{TOP}/include", "-xc", "-"], input="\n".join(lines), text=True, capture_output=True)
    equals("the enums of gureum.proto equal those of the source", "", compiler.stderr)


def reads_and_writes(client):
    equals("one address reveals all members", sorted(ADDRESSES), sorted(client.members))
    equals("a missing key is not found", None, client.get(b"p/none"))
    client.put(b"p/one", b"1")
    equals("kvcli reads the client's value", b"1", kvcli("get", "p/one").strip())
    kvcli("put", "p/large", LARGE.decode())
    reply, value = client.request(op=pb.OP_GET, key=b"p/large")
    equals("the client reads a value that kvcli compressed", (pb.ROW_LZ4, LARGE), (reply.row.flags, value))
    client.put(b"p/\0\xff", b"")
    equals("a key is bytes, and an empty value exists", b"", client.get(b"p/\0\xff"))
    client.put(b"p/\0\xff", None)
    equals("a tombstone deletes", None, client.get(b"p/\0\xff"))
    client.put(b"p/ttl", b"x", ttl_ms=1_000_000)
    equals("a TTL is stored", True, 500_000 < json.loads(kvcli("--json", "get", "p/ttl"))["ttl_ms"] <= 1_001_000)
    for value in b"first", b"second":
        client.put(b"p/strict", value, flags=pb.REQ_STRICT)
    equals("a linearizable put and get", b"second", client.get(b"p/strict", pb.REQ_STRICT))
    equals("a listing in pages of one key", [b"p/large", b"p/one", b"p/strict", b"p/ttl"],
           sorted(client.keys(b"p/", limit=1)))


def refusals(client):
    for text, shift_ms, status in ("future", 3_600_000, "STATUS_INVALID"), ("past", -3_600_000, "STATUS_STALE"):
        row = client.new_row(b"")
        row.hlc += shift_ms << 16
        equals(f"a version in the {text} is refused", status,
               failure_of(client.request, op=pb.OP_PUT, key=b"p/one", row=row))
    row = client.new_row(b"\xff" * 20)
    row.flags, row.raw_size = pb.ROW_LZ4, 100
    equals("a value that is marked as compressed, but is no LZ4 block, is refused", "STATUS_INVALID",
           failure_of(client.request, b"\xff" * 20, op=pb.OP_PUT, key=b"p/one", row=row))
    equals("the client refuses a value above the node's limit", "STATUS_TOO_LARGE",
           failure_of(client.put, b"p/one", bytes((8 << 20) + 1)))
    equals("another cluster's name is refused", "STATUS_WRONG_CLUSTER",
           failure_of(Connection, ADDRESSES[0], client.clock, cluster=b"another"))


def conditional_writes(client):
    create = dict(condition=pb.UPDATE_IF_ABSENT, what=pb.UPDATE_SET)
    row = client.update(b"c/lock", b"mine", **create)[0].row
    equals("a key is created only once", "STATUS_CONDITION", failure_of(client.update, b"c/lock", b"yours", **create))
    swap = dict(condition=pb.UPDATE_IF_STAMP, what=pb.UPDATE_SET, hlc=row.hlc, origin=row.origin)
    equals("compare-and-set succeeds once", [None, "STATUS_CONDITION"],
           [failure_of(client.update, b"c/lock", b"next", **swap) for _ in range(2)])
    equals("only an integer can be incremented", "STATUS_INVALID",
           failure_of(client.update, b"c/lock", what=pb.UPDATE_ADD, number=1))
    add = dict(op=pb.OP_UPDATE, key=b"c/once", row=client.new_row(b""), update=pb.Update(what=pb.UPDATE_ADD, number=5))
    first = client.request(**add)[1]
    again = Client(ADDRESSES[1:]).request(flags=pb.REQ_AGAIN, **add)[1]
    equals("an increment that is repeated through another node counts once", [b"5"] * 3,
           [first, again, client.get(b"c/once")])


def mergeable_keys(client):
    add = dict(kind=pb.ROW_COUNTER, verb=pb.OPERATION_ADD, amount=5, row=client.new_row(b""))
    equals("an addition that is repeated to the same node counts once", [5, 5, b"5"],
           [client.operate(b"m/n", **add), client.operate(b"m/n", flags=pb.REQ_AGAIN, **add), client.get(b"m/n")])
    members = b"".join(len(member).to_bytes(4, "big") + member for member in (b"milk", b"eggs"))
    add = dict(kind=pb.ROW_SET, verb=pb.OPERATION_ADD)
    equals("a set gains its members", [2, b"eggs\nmilk"],
           [client.operate(b"m/set", members, **add), client.get(b"m/set")])
    equals("a list that is cut short is refused", "STATUS_INVALID",
           failure_of(client.operate, b"m/set", members[:-1], **add))


def watches(client):
    kvcli("put", "--write-quorum", "3", "w/old", LARGE.decode())
    rows = watch(Connection(ADDRESSES[0], client.clock), b"w/")
    equals("a watch lists the existing rows", {b"w/old": LARGE},
           {key: value for key, _, value in iter(rows.__next__, None)})
    for text, value in ("a put", b"new"), ("a delete", None):
        client.put(b"w/new", value)
        equals(f"a watch reports {text}", True, any(row[::2] == (b"w/new", value) for row in rows))


def lock_both(client, value):
    txn = client.clock.next()
    primary = client.lock(b"t/a", value, txn)
    return primary, client.lock(b"t/b", value, txn, primary=b"t/a", **primary)


def commit_both(client, value):
    """Starts again if a node's sweep aborts the transaction, which can happen on a slow machine."""
    for _ in range(10):
        primary, secondary = lock_both(client, value)
        if failure_of(client.commit, b"t/a", primary, {b"t/b": secondary}) != "STATUS_CONDITION":
            return primary, secondary
    raise Failure("STATUS_CONDITION")


def commit_behind_waiters(client):
    """A node that stopped reading the connection would answer the waiters first, by aborting the transaction."""
    lock = client.lock(b"t/hot", b"1", client.clock.next(), retries=3)
    node = Connection(client.addresses[0], client.clock)

    def update(what, **fields):
        return pb.Request(op=pb.OP_UPDATE, key=b"t/hot", row=client.new_row(b""), update=pb.Update(what=what),
                          timeout_us=20_000_000, **fields)

    for request_id in range(100, 400):
        node.send(pb.MSG_REQUEST, request_id, update(pb.UPDATE_READ))
    reply, _ = node.call(pb.MSG_REQUEST, update(pb.UPDATE_COMMIT, lock=pb.LockRequest(**lock)))
    client.step(b"t/hot", pb.UPDATE_RELEASE, applies=reply.status == pb.STATUS_OK, **lock)
    return reply.status


def transactions(client):
    def both():
        return [client.get(key, pb.REQ_STRICT) for key in (b"t/b", b"t/a")]

    primary, secondary = commit_both(client, b"1")
    client.step(b"t/b", pb.UPDATE_RELEASE, applies=True, **secondary)
    client.step(b"t/a", pb.UPDATE_RELEASE, applies=True, **primary)
    equals("a transaction writes both keys", [b"1", b"1"], both())
    commit_both(client, b"2")
    equals("a strict get finishes a transaction that was abandoned after its commit", [b"2", b"2"], both())
    primary, secondary = lock_both(client, b"3")
    equals("a strict get aborts a transaction that was abandoned before its commit", [b"2", b"2"], both())
    equals("that transaction cannot commit any more", "STATUS_CONDITION",
           failure_of(client.commit, b"t/a", primary, {b"t/b": secondary}))
    equals("a commit is not held up by waiters on its own connection", pb.STATUS_OK, commit_behind_waiters(client))
    equals("a malformed commit record is refused", "STATUS_INVALID",
           failure_of(client.step, b"t/a", pb.UPDATE_COMMIT, b"record", **primary))


def failover(client):
    before = client.update(b"c/count", what=pb.UPDATE_ADD, number=1)[1]
    victim = ADDRESSES.index(client.addresses[0]) + 1
    subprocess.run([f"{TOP}/scripts/cluster.sh", "kill", str(victim), "--dir", CLUSTER_DIR], check=True,
                   stdout=subprocess.DEVNULL)
    client.put(b"p/after", b"the kill")
    equals("the client goes on after its node is killed", [b"1", b"the kill", b"2"],
           [before, client.get(b"p/after"), client.update(b"c/count", what=pb.UPDATE_ADD, number=1)[1]])


def batch_statuses(node, messages):
    """Sends one batch (wire/batch.h) under the first ring, and returns the status of each message."""
    body = b"".join(struct.pack(">HBBQ", 12 + len(rest), kind, 0, i) + rest for i, (kind, rest) in enumerate(messages))
    node.socket.sendall(HEADER.pack(40 + len(body), 1, 38, 0, 0, 0, 1, 0, len(body)) + body)
    statuses = {}
    while len(statuses) < len(messages):
        length, _, kind, *_ = HEADER.unpack(node.read(HEADER.size))
        answers = node.read(length - 40)
        while kind == 38 and answers:
            size, _, _, i, status = struct.unpack_from(">HBBQB", answers)
            statuses[i], answers = pb.StatusCode.Name(-status).removeprefix("STATUS_"), answers[size:]
    return [statuses[i] for i in sorted(statuses)]


def batches(client):
    def write(key, ahead_ms=0):
        row = struct.pack(">BBBIQQQ", pb.ROW_REGISTER, 0, 0, 1, client.clock.next() + (ahead_ms << 16), 7, 0)
        return pb.MSG_WRITE, struct.pack(">H", len(key)) + key + row + b"v"

    node = Connection(ADDRESSES[0], client.clock, TLS_DIR)
    messages = [write(b"app/a"), write(b"other"), write(b"app/b", 3_600_000), (pb.MSG_READ, b"other"),
                (pb.MSG_READ, b"app/1"), write(b"app/c")]
    equals("rights and errors apply to each key of a batch",
           ["OK", "NOT_PERMITTED", "INVALID", "NOT_PERMITTED", "OK", "OK"] * 10, batch_statuses(node, messages * 10))
    equals("only its accepted writes are stored", [b"v", None, b"v"], [client.get(b"app/%c" % c) for c in b"abc"])


def tls(client):
    client.put(b"app/1", b"secret")
    equals("the client writes and reads over TLS", b"secret", client.get(b"app/1"))
    equals("a key outside the certificate's prefix is refused", "STATUS_NOT_PERMITTED",
           failure_of(client.put, b"other", b"x"))
    equals("a counter outside that prefix is refused too", "STATUS_NOT_PERMITTED",
           failure_of(client.operate, b"other", kind=pb.ROW_COUNTER, verb=pb.OPERATION_ADD, amount=1))
    lock = client.lock(b"app/1", b"new", client.clock.next())
    equals("a commit record cannot list a key outside that prefix", "STATUS_NOT_PERMITTED",
           failure_of(client.commit, b"app/1", lock, {b"other": lock}))
    equals("a lock cannot name a primary key outside that prefix", "STATUS_NOT_PERMITTED",
           failure_of(client.lock, b"app/2", b"new", client.clock.next(), primary=b"other", **lock))
    node = Connection(ADDRESSES[0], client.clock, TLS_DIR)
    equals("a plain status request reveals no gateway", [],
           list(node.call(pb.MSG_STATUS_GET, pb.StatusGet())[0].gateways))
    equals("an application cannot register as a gateway", "STATUS_NOT_PERMITTED",
           failure_of(node.call, pb.MSG_STATUS_GET, pb.StatusGet(gateway=bytes(20))))


if TLS_DIR:
    tls(Client(ADDRESSES, TLS_DIR))
    batches(Client(ADDRESSES, TLS_DIR))
else:
    enums()
    shared = Client(ADDRESSES[:1])
    for case in reads_and_writes, refusals, conditional_writes, transactions, mergeable_keys, watches, failover:
        case(shared)
