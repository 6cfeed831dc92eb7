"""The operations of the workload in Redis, HTTP and libkv, and what each reply says about an operation.

An operation records its writes and conditions before it sends them, so a broken connection leaves an unknown outcome.
"""
import base64
import http.client
import json
import re
import select
import ssl
import subprocess
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, Optional

import wire
from cluster import Cluster, Failure
from history import ABSENT, KEYS, NEW_TTL, Op, Outcome, Round, now

SILENCE_S = 30
TTL_S = 10**7  # No key expires during a run.
SWAP = """local old = redis.call('MGET', KEYS[1], KEYS[2])
redis.call('MSET', KEYS[1], ARGV[1], KEYS[2], ARGV[1])
return old"""
# These scripts declare no keys. The first does not write the key that it reads, so only validation protects that read.
READ_AND_SWAP = "return {redis.call('GET', ARGV[1]), redis.call('GETSET', ARGV[2], ARGV[3])}"
READ_EACH = "local all = {} for i, key in ipairs(ARGV) do all[i] = redis.call('GET', key) end return all"


@dataclass
class Request:
    """The arguments that were drawn for an operation. `guess` is a recent value of `key`."""
    history: Round
    op: Op
    key: str = KEYS[0]
    other: str = KEYS[1]
    token: str = ""
    guess: str = ABSENT
    followers: list["Request"] = field(default_factory=list)  # The rest of a pipeline.

    def names(self) -> tuple[str, str, list[str]]:
        return self.history.name(self.key), self.history.name(self.other), [self.history.name(key) for key in KEYS]


class Rejected(Exception):
    def __init__(self, message: str, unknown: bool) -> None:
        super().__init__(message)
        self.outcome = Outcome.UNKNOWN if unknown else Outcome.NOT_APPLIED


def attempt(operation: Callable[[Request], Outcome], request: Request) -> None:
    op = request.op
    try:
        op.outcome = operation(request)
    except Rejected as error:
        op.outcome, op.error = error.outcome, str(error)
    finally:
        op.end = now()


def timestamp(stamp: Optional[str]) -> int:
    return int(stamp.strip('"').split("-")[0], 16) if stamp else 0


def take_entry(op: Op, entry: Any) -> None:
    key = entry["key"][-1]
    op.reads[key], op.seen[key] = entry.get("value", ABSENT), timestamp(entry.get("stamp"))


def plan_transaction(r: Request) -> str:
    """Records the conditions and writes of a transaction of HTTP or libkv, and returns the keys to read."""
    if r.op.verb == "txn if":
        r.op.reads, r.op.writes = {r.key: r.guess}, {r.key: r.token, r.other: r.token}
        return ""
    if r.op.verb == "txn write":
        r.op.writes = {r.key: r.token, r.other: r.token}
        return ""
    if r.op.verb == "txn move":
        r.op.writes = {r.key: r.token, r.other: ABSENT}
        return r.key + r.other
    return r.key + r.other if r.op.verb == "txn read two" else KEYS


def take_transaction(op: Op, reply: Any) -> Outcome:
    if reply.get("outcome") == "committed":
        for entry in reply["reads"]:
            take_entry(op, entry)
        op.written = dict(zip(op.writes, map(timestamp, reply["stamps"])))
    elif reply.get("outcome") == "aborted":
        op.writes = {}
        take_entry(op, reply["actual"])
    else:
        raise Rejected(f"{reply['status']}: {reply['message']}", reply.get("outcome") == "unknown")
    return Outcome.ORDERED


class Library:
    """One libkv handle, inside a kvcli that reads its commands from a pipe."""
    VERBS = [("libkv", verb) for verb in ("put", "put", "put", "get", "get", "del", "strict get", "strict get",
                                          "create", "txn if", "txn move", "txn read")]

    def __init__(self, cluster: Cluster, *options: str) -> None:
        self.process = subprocess.Popen([cluster.programs / "kvcli", "--json", *options], env=cluster.environment(),
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL,
                                        text=True, start_new_session=True)

    def close(self) -> None:
        self.process.kill()
        self.process.communicate()

    def call(self, command: str) -> Any:
        assert self.process.stdin and self.process.stdout
        print(command, file=self.process.stdin, flush=True)
        if not select.select([self.process.stdout], [], [], SILENCE_S)[0]:
            raise Failure(f"kvcli did not answer '{command}' within {SILENCE_S} s")
        line = self.process.stdout.readline()
        if not line and self.process.wait() < 0:
            raise Failure(f"kvcli died of signal {-self.process.returncode} during '{command}'")
        if not line:
            raise ConnectionError("kvcli has exited")
        return json.loads(line)

    def transact(self, r: Request) -> Outcome:
        name = r.history.name
        clauses = [f"get {name(key)}" for key in plan_transaction(r)]
        clauses += [f"if {name(k)} " + ("absent" if v == ABSENT else f"= {v}") for k, v in r.op.reads.items()]
        clauses += [f"del {name(k)}" if v == ABSENT else f"put {name(k)} {v}" for k, v in r.op.writes.items()]
        return take_transaction(r.op, self.call("txn " + " ".join(clauses)))

    def single(self, r: Request) -> Outcome:
        op, name = r.op, r.history.name(r.key)
        if "get" not in op.verb:
            op.writes[r.key] = ABSENT if op.verb == "del" else r.token
        if op.verb == "create":
            op.reads[r.key] = ABSENT
        reply = self.call({"put": f"put {name} {r.token}", "create": f"put {name} {r.token} --if-absent",
                           "strict put": f"put {name} {r.token} --strict",
                           "del": f"del {name}", "get": f"get {name}", "strict get": f"get {name} --strict"}[op.verb])
        if reply["status"] == "condition":
            op.reads = {}
            return Outcome.NOT_APPLIED
        if reply["status"] not in ("ok", "not_found"):
            raise Rejected(f"{reply['status']}: {reply['message']}", reply["status"] == "timeout")
        if op.writes:
            op.written[r.key] = timestamp(reply.get("stamp"))
            return Outcome.UNORDERED if reply.get("unordered") else Outcome.ORDERED
        take_entry(op, reply)
        return Outcome.READ if op.verb == "get" else Outcome.ORDERED

    def perform(self, r: Request) -> None:
        attempt(self.transact if r.op.verb.startswith("txn") else self.single, r)


class Gateway:
    """The only client of one gateway.

    Redis replies do not mark unordered writes and fallbacks. The client therefore reads the gateway's counters after
    each command that may be one. It sends one request at a time, so an increase belongs to that command.
    """
    VERBS = [("redis", verb) for verb in ("SET", "SET", "SET", "GET", "GET", "GETSET", "GETDEL", "GETEX", "APPEND",
                                          "MSET", "MGET", "DEL", "MULTI", "WATCH", "EVAL", "EVAL computed", "EVAL_RO",
                                          "pipeline")]
    VERBS += [("http", verb) for verb in ("PUT", "PUT", "GET", "GET", "DELETE", "txn if", "txn move", "txn read")]
    # A transaction that loses a majority after its commit counts as an unordered write, but must stay serializable.
    COUNTED = ("SET", "MULTI", "WATCH", "EVAL", "EVAL computed", "MSET", "MGET", "DEL")

    def __init__(self, cluster: Cluster, node: int) -> None:
        tls = ssl.create_default_context(cafile=cluster.authority())
        password = cluster.password()
        host, redis_port, http_port = cluster.gateway(node)
        self.login = {"Authorization": "Basic " + base64.b64encode(f"admin:{password}".encode()).decode()}
        self.http = http.client.HTTPSConnection(host, http_port, timeout=SILENCE_S, context=tls)
        self.http.connect()
        self.http.auto_open = 0  # A new connection could reach a restarted gateway, whose counters begin at 0.
        self.counted = self.counters()
        self.redis = wire.Redis(redis_port, host)
        self.redis.input.close()
        self.redis.socket = tls.wrap_socket(self.redis.socket, server_hostname=host)
        self.redis.input = self.redis.socket.makefile("rb")
        self.call("AUTH", "admin", password)
        self.call("CLIENT", "SETINFO", "LIB-NAME", "chaos")

    def close(self) -> None:
        self.http.close()
        self.redis.close()

    def fetch(self, method: str, path: str, body: str = "") -> tuple[http.client.HTTPResponse, str]:
        self.http.request(method, path, body.encode() or None, self.login)
        response = self.http.getresponse()
        return response, response.read().decode()

    def counters(self) -> list[int]:
        response, text = self.fetch("GET", "/metrics")
        if response.status != 200:
            raise ConnectionError(f"/metrics has status {response.status}")
        return [sum(map(int, re.findall(rf"\ngureum_gate_{name}_total\S* (\d+)", text)))
                for name in ("unordered_writes", "not_atomic", "shared_transactions")]

    def call(self, *words: object) -> Any:
        self.redis.send(*words)
        return self.read()

    def read(self) -> Any:
        reply = self.redis.read()
        for item in reply if isinstance(reply, list) else [reply]:
            if isinstance(item, wire.Refusal):
                raise Rejected(item, item.startswith(("TIMEOUT", "FAILED", "CLOSING")))
        return reply

    def multi(self, *commands: tuple[str, ...]) -> Any:
        self.call("MULTI")
        for command in commands:
            self.call(*command)
        return self.call("EXEC")

    def command(self, r: Request) -> Outcome:
        op, (name, other, everything) = r.op, r.names()

        def saw(keys: str, *values: Optional[bytes]) -> None:
            op.reads = {key: ABSENT if value is None else value.decode() for key, value in zip(keys, values)}

        both = {r.key: r.token, r.other: r.token}
        writes: dict[str, dict[str, str]] = {
            "GET": {}, "MGET": {}, "GETDEL": {r.key: ABSENT}, "GETEX": {r.key: NEW_TTL}, "MSET": both,
            "DEL": dict.fromkeys(both, ABSENT), "MULTI": both, "EVAL": both, "WATCH": {r.other: r.token},
            "EVAL computed": {r.other: r.token}, "EVAL_RO": {}}
        op.writes = writes.get(op.verb, {r.key: r.token})
        if op.verb in ("SET", "APPEND"):
            self.call(op.verb, name, r.token)
        elif op.verb.startswith("GET"):
            saw(r.key, self.call(op.verb, name, *{"GETSET": [r.token], "GETEX": ["EX", str(TTL_S)]}.get(op.verb, [])))
        elif op.verb == "MSET":
            self.call("MSET", name, r.token, other, r.token)
        elif op.verb == "MGET":
            saw(KEYS, *self.call("MGET", *everything))
        elif op.verb == "DEL":
            if self.call("DEL", name, other) == 0:
                saw(r.key + r.other, None, None)
        elif op.verb == "MULTI":
            saw(r.key, self.multi(("GET", name), ("APPEND", name, r.token), ("SET", other, r.token))[0])
        elif op.verb == "EVAL":
            saw(r.key + r.other, *self.call("EVAL", SWAP, 2, name, other, r.token))
        elif op.verb == "EVAL computed":
            saw(r.key + r.other, *self.call("EVAL", READ_AND_SWAP, 0, name, other, r.token))
        elif op.verb == "EVAL_RO":
            saw(KEYS, *self.call("EVAL_RO", READ_EACH, 0, *everything))
        else:
            self.call("WATCH", name)
            saw(r.key, self.call("GET", name))
            op.start = now()  # The key must still have that value when EXEC takes effect.
            if self.multi(("SET", other, r.token)) is None:
                return Outcome.NOT_APPLIED
        return Outcome.READ if op.verb == "GET" else Outcome.ORDERED

    def transact(self, r: Request) -> Outcome:
        name = r.history.name
        body: dict[str, object] = {"reads": [name(key) for key in plan_transaction(r)]}
        body["conditions"] = [{"key": name(k), "exists": False} if v == ABSENT else {"key": name(k), "value": v}
                              for k, v in r.op.reads.items()]
        body["writes"] = [{"key": name(k), "delete": True} if v == ABSENT else {"key": name(k), "value": v}
                          for k, v in r.op.writes.items()]
        return take_transaction(r.op, json.loads(self.fetch("POST", "/txn", json.dumps(body))[1]))

    def single(self, r: Request) -> Outcome:
        op = r.op
        if op.verb != "GET":
            op.writes[r.key] = r.token if op.verb == "PUT" else ABSENT
        response, body = self.fetch(op.verb, "/kv/" + r.history.name(r.key), r.token if op.verb == "PUT" else "")
        if response.status not in (200, 204, 404):
            raise Rejected(f"{response.status}: {json.loads(body)['message']}", response.status == 504)
        version = timestamp(response.getheader("ETag"))
        if op.writes:
            op.written[r.key] = version
            return Outcome.UNORDERED if response.getheader("Gureum-Unordered") else Outcome.ORDERED
        op.reads[r.key], op.seen[r.key] = body if response.status == 200 else ABSENT, version
        return Outcome.READ

    def counted_command(self, r: Request) -> None:
        op = r.op
        # If the gateway dies before its counters are read, both may have increased.
        unordered = fell_back = True
        try:
            attempt(self.command, r)
            before, self.counted = self.counted, self.counters()
            unordered, fell_back, _ = (new > old for new, old in zip(self.counted, before))
        finally:
            op.key_by_key = fell_back and op.verb == "MGET"  # Writes are always judged as transactions.
            if op.outcome is Outcome.ORDERED and op.key_by_key:
                op.outcome = Outcome.READ
            elif op.outcome is Outcome.ORDERED and unordered and op.verb == "SET":
                op.outcome = Outcome.UNORDERED

    def pipeline(self, first: Request) -> None:
        """Sends three commands that can share a commit. They have one key in common, and each has a key of its own."""
        second, third = first.followers
        (a, common, _), (_, b, _), (_, c, _) = first.names(), second.names(), third.names()
        commands = [("EVAL", SWAP, 2, a, common, first.token),
                    ("MULTI",), ("GETSET", common, second.token), ("GETSET", b, second.token), ("EXEC",),
                    ("EVAL", READ_AND_SWAP, 1, common, common, c, third.token)]

        def take_reply(r: Request) -> Outcome:
            for _ in range(3 if r is second else 0):
                self.redis.read()  # If MULTI or a queued command is refused, so is EXEC.
            r.op.reads = {k: ABSENT if v is None else v.decode() for k, v in zip(r.key + r.other, self.read())}
            return Outcome.ORDERED

        for r in first, second, third:
            r.op.writes = dict.fromkeys(r.other if r is third else r.key + r.other, r.token)
        first.history.ops.extend([second.op, third.op])
        try:
            self.redis.socket.sendall(b"".join(wire.encode(*words) for words in commands))
            for r in first, second, third:
                attempt(take_reply, r)
        except OSError as error:
            for op in first.op, second.op, third.op:
                if op.outcome is Outcome.UNKNOWN and not op.error:
                    op.end, op.error = now(), f"connection lost: {error}"
            raise
        before, self.counted = self.counted, self.counters()
        first.op.shared_commits = self.counted[2] - before[2]

    def perform(self, r: Request) -> None:
        if r.followers:
            self.pipeline(r)
        elif r.op.client.startswith("http"):
            attempt(self.transact if r.op.verb.startswith("txn") else self.single, r)
            self.counted[0] += r.op.outcome is Outcome.UNORDERED
        elif r.op.verb in self.COUNTED:
            self.counted_command(r)
        else:
            attempt(self.command, r)
        if r.op.error and r.op.verb == "WATCH":
            self.call("UNWATCH")
