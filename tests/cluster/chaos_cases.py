"""Histories that the checker of scripts/chaos.sh must reject, and their legal neighbours. Prints TAP.

usage: chaos_cases.py CHECKER
"""
import contextlib
import io
import itertools
import random
import signal
import sys
import tempfile
from pathlib import Path
from unittest import mock

import faults
import main
import report
from history import ABSENT, NEW_TTL, Event, Op, Outcome, Round, check
from holders import GRANT_S, KILLED, LOST, Blow, Contender, Holders
from interfaces import Gateway, Rejected, Request

ORDERED, READ, _, UNORDERED, UNKNOWN, NOT_APPLIED = Outcome


def equals(text, expected, found):
    print(f"ok - {text}" if expected == found else f"not ok - {text}\n# expected {expected}, found {found}")


def values(text):
    """'a1.2 b-' means that a is '1.2.' and that b is absent. 'a~' is a change of the TTL."""
    return {word[0]: {"-": ABSENT, "~": NEW_TTL}.get(word[1:], word[1:] + ".") for word in text.split()}


def write(text, outcome=ORDERED, saw="", takes=0.5, **fields):
    return Op("test", "op", 0, takes, outcome, values(saw), values(text), **fields)


def read(text, outcome=ORDERED, **fields):
    return write("", outcome, text, **fields)


def case(text, rule, *ops, down=(), fault=(0, 100), audit=False, **fields):
    """One operation begins in each second. Both keys have the replicas 1, 2 and 3."""
    for second, op in enumerate(ops, 1):
        op.start, op.end = second, second + op.end
    fields.setdefault("replicas", dict.fromkeys("ab", {1, 2, 3}))
    history = Round(1, 0, list(ops), [Event("", "", *fault, frozenset(down))], **fields)
    history.audit = ops[-1] if audit else None
    found = history.violation = check(history, sys.argv[1])
    equals(f"{'rejects' if rule else 'accepts'} {text}", rule, found and found.rule)
    return history


def stale():
    return write("a1"), write("a2"), read("a1", READ)


lost = case("a lost write", "serial", write("a1"), write("a2"), read("a1"))
equals("and reports the loss in one line", True, "an acknowledged write is lost" in report.evidence(lost))
case("either order of concurrent writes", None, write("a1", takes=2), write("a2"), read("a1"))
case("a key that vanishes", "serial", write("a1"), read("a-"))
case("a deleted key that returns", "serial", write("a1"), write("a-"), read("a1"))
case("a put that a new TTL undoes", "serial", write("a1"), write("a~", saw="a1", takes=1.7), write("a2"), read("a1"))
case("a lost update", "serial", write("a1"), write("a2", saw="a1", takes=2), write("a3", saw="a1"))
case("write skew", "serial", write("a1", saw="b-", takes=2), write("b2", saw="a-"))
case("a value from the future", "isolated", read("a1", READ), write("a1"))
case("the value of another key", "isolated", write("a1"), read("b1"))
case("an append that is applied twice", "serial", write("a1"), write("a2"), read("a1.2.2"))
case("a refused write that is visible", "isolated", write("a1", NOT_APPLIED), read("a1", READ), down=(1, 2))


def torn():
    return write("a1 b1"), write("a2 b2", takes=5), read("b2", READ), read("a1", READ)


case("gets that see a transaction, and then the state before it", "atomic", *torn())
case("such gets without a majority", None, *torn(), down=(1, 2))
case("gets that see a transaction late", None, write("a1 b1"), write("a2 b2", takes=5),
     read("a1", READ), read("b2", READ))


def unanswered(outcome):
    """A transaction whose condition names the value of another transaction that has aborted."""
    return Op("test", "txn if", 0, 0.5, outcome, values("a9"), values("a2"), error="no reply")


case("a wrong guess in an unanswered condition", None, write("a1"), unanswered(UNKNOWN), read("a1"))
case("a wrong guess in a refused condition", None, write("a1"), unanswered(NOT_APPLIED), read("a1"))
case("a write that ignores a wrong guess", "serial", write("a1"), unanswered(UNKNOWN), read("a2"))

case("a stale plain read with one replica down", "fresh", *stale(), down=(1, 4, 5))
case("a stale plain read without a majority", None, *stale(), down=(1, 2))
case("a stale plain read after the fault", "fresh", *stale(), down=(1, 2), fault=(0, 2.9))
case("a stale plain read in a ring change", "fresh", *stale(), down=(1,), replicas={})
case("a stale strict read without a majority", "serial", write("a1"), write("a2"), read("a1"), down=(1, 2))

for outcome in (UNORDERED, UNKNOWN):
    case(f"a write that applies late: {outcome.value}", None,
         write("a1", outcome), write("a2"), read("a1"), down=(1, 2))
    case(f"a write that applies twice: {outcome.value}", "serial",
         write("a1", outcome), read("a1"), write("a2"), read("a1"))
    case(f"a delete that applies twice: {outcome.value}", "serial",
         write("a-", outcome), write("a1"), read("a-"), write("a2"), read("a-"))
case("an unordered write that beats a later timestamp", "merged",
     write("a1", UNORDERED), write("a2", written={"a": 9}), read("a1", seen={"a": 5}))
case("the loss of the unordered write with the latest timestamp", "kept",
     write("a1"), write("a2", UNORDERED, written={"a": 9}), read("a1", seen={"a": 5}), audit=True)

case("half a transaction", "serial", write("a1 b1", takes=2), read("a1 b-"))
case("half a transaction with an unknown outcome", "serial", write("a1 b1", UNKNOWN), read("a1 b-"))
case("half of a counted fallback in progress", None, write("a1 b1", takes=2, key_by_key=True), read("a1 b-"))
case("a fallback that loses a key", "serial", write("a1 b1", key_by_key=True), read("a1 b-"))

case("an unordered write with a majority and no rival", "marked", write("a1"), write("a2", UNORDERED), down=(1,))
case("an unordered write in a race while a replica fails", None,
     write("a1", takes=2), write("a2", UNORDERED), down=(1,))
case("an unordered write in a race while no node fails", "marked", write("a1", takes=2), write("a2", UNORDERED))
case("a fallback with a majority", "marked", write("a1 b1", key_by_key=True), down=(1,))

CALM = {"fault": (50, 60)}
case("an unordered write without a fault", "served", write("a1", UNORDERED), overloaded=True, **CALM)
case("a fallback without a fault", "served", write("a1 b1", key_by_key=True), **CALM)
case("a timeout without a fault", "served", write("a1", UNKNOWN, takes=2, error="timeout"), **CALM)
case("a timeout under overload", None, write("a1", UNKNOWN, takes=2, error="timeout"), overloaded=True, **CALM)

for overloaded, rule, expected in ((True, None, "1 of 1 rounds. Operations excused: 1."), (False, "served", "never")):
    slow = case(f"a slow unordered write, overloaded={overloaded}", rule,
                write("a1", UNORDERED, takes=2), overloaded=overloaded, **CALM)
    equals(f"the summary of overload has '{expected}'", True, expected in report.suspensions([slow]))


def evidence(text, *ops):
    """Exactly `ops` must be singled out among legal operations on the same keys."""
    history = case(text, "serial", write("a90 b90"), write("a-"), read("a- b90"), write("a- b-"), *ops,
                   write("c91"), write("a92 b92"), read("a92 b92"))
    equals("and marks its evidence", [">" + op.line() for op in ops],
           [line for line in report.history_file(history).splitlines() if line.startswith(">")])
    lines = report.evidence(history).splitlines()
    equals("in a few short lines", True, len(lines) < 12 and max(map(len, lines)) <= 120)


evidence("a put that a later read misses",
         write("a1"), write("a2", saw="a1", takes=1.2), write("a3"), write("a-", saw="a2"))
evidence("readers that disagree on the order",
         write("a1 b1"), write("a2", takes=4), write("b3", takes=3), read("a2 b1", takes=2), read("a1 b3"))
evidence("a key that vanishes after earlier deletes", write("a1"), read("a-"))
evidence("a value that returns", write("a1", UNKNOWN, error="timeout " * 30), read("a1"), write("a2"), read("a1"))


class ScriptedGateway(Gateway):
    def __init__(self, reply, counters):
        self.counted, self.reply, self.counters = [0, 0, 0], reply, lambda: [*counters, 0]

    def call(self, *words):
        if isinstance(self.reply, Exception):
            raise self.reply
        return self.reply


for verb, reply, counters, expected in [
        ("SET", b"OK", [0, 0], (ORDERED, False)), ("SET", b"OK", [1, 0], (UNORDERED, False)),
        ("MSET", b"OK", [0, 0], (ORDERED, False)), ("MSET", b"OK", [0, 1], (ORDERED, False)),
        ("MSET", b"OK", [1, 0], (ORDERED, False)), ("DEL", 1, [1, 1], (ORDERED, False)),
        ("MGET", [None] * 4, [0, 0], (ORDERED, False)), ("MGET", [None] * 4, [0, 1], (READ, True)),
        ("DEL", Rejected("UNAVAILABLE", False), [0, 0], (NOT_APPLIED, False)),
        ("DEL", Rejected("UNAVAILABLE", False), [0, 1], (NOT_APPLIED, False))]:
    op = Op("redis 1", verb, 0)
    ScriptedGateway(reply, counters).perform(Request(Round(1), op))
    equals(f"{verb} with the counters {counters} is recorded as: {expected[0].value}",
           expected, (op.outcome, op.key_by_key))

drawn = itertools.islice(faults.deck(faults.FAULTS, [], random.Random(1)), 1, len(faults.FAULTS) + 1)
equals("every fault occurs before any is repeated", set(faults.FAULTS), set(drawn))


def holder(token, first, last, *blows, status=0):
    return Contender(0, 0, token, first, last, [Blow(*blow) for blow in blows], status)


def lock_case(text, rule, *contenders, healed=None):
    """The TTL is 2 s."""
    for number, contender in enumerate(contenders):
        contender.number = number
    holders = Holders(list(contenders))
    found = holders.check() or (healed and holders.check_grant(healed))
    equals(f"{'rejects' if rule else 'accepts'} {text}", rule, found and found.rule)
    return holders


lock_case("holders in turn", None, holder(5, 1, 2), holder(9, 2.001, 3), holder(None, 0, 0, status=None))
lock_case("a token that falls", "fenced", holder(9, 1, 2), holder(5, 3, 4))
lock_case("a token that repeats", "fenced", holder(5, 1, 2), holder(5, 3, 4))
lock_case("a token of 2^53", "fenced", holder(2**53, 1, 2))
lock_case("a token of 0", "fenced", holder(0, 1, 2))
both = lock_case("two holders at once", "exclusive", holder(5, 1, 3), holder(9, 2.999, 4))
equals("and reports them in one round only", None, both.check())
lock_case("a command that outlives its killed kvcli", "exclusive",
          holder(5, 1, 5, ("kill", 2, 2), status=KILLED), holder(9, 4, 6))
lock_case("a command that outlives its stopped kvcli", "exclusive", holder(5, 1, 5, ("stop", 2, 5)), holder(9, 4, 6))
slept = lock_case("an overlap after a pause beyond the lease", None,
                  holder(5, 1, 5.1, ("pause", 2, 5), status=LOST), holder(8, 4, 4.5), holder(9, 4.6, 6))
equals("and counts it", True, "3 grants, 1 losses, 1 overlaps, of which 1 followed" in slept.summary())
lock_case("a late start after such a pause", None, holder(5, 5, 5.1, ("pause", 2, 5)), holder(9, 4, 4.5))
lock_case("an overlap after a short pause", "exclusive", holder(5, 1, 5, ("pause", 3.5, 4.5)), holder(9, 4, 6))
lock_case("an overlap before the pause", "exclusive", holder(5, 1, 5.1, ("pause", 2, 5)), holder(9, 1.5, 6))
lock_case("a command that runs on after the pause", "exclusive", holder(5, 1, 8, ("pause", 2, 5)), holder(9, 4, 6))
lock_case("an overlap in which only the successor was paused", "exclusive",
          holder(5, 1, 3), holder(9, 2, 6, ("pause", 2.5, 5.5)))
lock_case("an overlap that a paused holder hides", "exclusive",
          holder(5, 1, 4.2), holder(7, 5, 5.1, ("pause", 2, 5)), holder(9, 4, 4.5))
lock_case("a kvcli that crashes", "operable", holder(5, 1, 2, status=-signal.SIGSEGV))
lock_case("a kvcli that is killed by a stranger", "operable", holder(5, 1, 2, status=KILLED))
lock_case("a grant after the recovery", None, holder(5, 1, 2), holder(9, 11, 12), healed=10)
lock_case("a lock that stays blocked", "granted", holder(5, 1, 12), holder(None, 0, 0, status=None), healed=10)
lock_case("a grant that comes too late", "granted", holder(5, 11 + GRANT_S, 12 + GRANT_S), healed=10)


def run_without_nodes(only, judge=lambda *_: None):
    """Runs main() with a mock cluster, and a clock on which every round exceeds --minutes."""
    with tempfile.TemporaryDirectory() as out, contextlib.redirect_stdout(io.StringIO()) as printed:
        options = mock.Mock(out=Path(out), seed=7, minutes=0.1, only=only, pages=False)
        cluster = mock.MagicMock(members=[1, 2, 3, 4, 5], directory=Path(out, "cluster"))
        with mock.patch("time.sleep"), mock.patch("os.write"), mock.patch.multiple(
                main, parse=lambda: options, Cluster=lambda *_: cluster, Workload=mock.MagicMock(), check=judge,
                now=itertools.count(0, 10).__next__):
            status = main.main()
        cluster.end.assert_called_once_with("down")
        return status, printed.getvalue()


for only, expected in ((["partition"], "Faults: 1 of 14 kinds ran (partition). --only excludes 13."),
                       (["kill", "pause"], "A longer run adds: "), (["nothing"], "Faults: 0 of 14")):
    equals(f"the shortest run of {only} reports '{expected}'", True, expected in run_without_nodes(only)[1])


def impatient_check(*_):
    signal.raise_signal(signal.SIGINT)
    return slow.violation


status, printed = run_without_nodes([], impatient_check)
equals("repeated Ctrl-C during a check does not hide its violation", (1, True), (status, "then interrupted" in printed))
