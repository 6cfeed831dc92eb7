#!/usr/bin/env python3
"""Slow commands on keys that another gateway keeps writing. Prints TAP.

usage: slow_commands.py fill|race GATE_PORT OTHER_GATE_PORT

The race needs a delay between the nodes, which makes scans and the many pages of a collection slow on any machine.
"""
import sys
import threading

from atomic import Client
from resp_client import equals, soon

MEMBERS = 9000
SLOW_INCREMENT = """local old = redis.call('GET', KEYS[1])
for i = 1, 80 do redis.call('KEYS', 'none:' .. i .. '*') end
return redis.call('SET', KEYS[1], old + 1000000)"""


class Rival(threading.Thread):
    """Repeats a command, whose words may depend on the number of the repetition."""

    def __init__(self, port, words):
        super().__init__(daemon=True)
        self.client, self.words, self.replies, self.ended = Client(port), words, [], threading.Event()

    def run(self):
        while not self.ended.is_set():
            self.replies += self.client.all(self.words(len(self.replies)))

    def __enter__(self):
        self.start()
        assert soon(lambda: self.replies)
        return self

    def __exit__(self, *error):
        self.ended.set()
        self.join()
        equals("the other gateway's writes succeed too", [], [r for r in self.replies if not isinstance(r, int)])


def fill(gate, _):
    pairs = [part for i in range(MEMBERS) for part in (i, f"{i:05}".ljust(1000))]
    equals("the sorted set is filled", [MEMBERS], gate.all(["ZADD", "z", *pairs]))


def race(gate, other_port):
    with Rival(other_port, lambda _: ["INCR", "n"]) as rival:
        equals("a slow script succeeds on a hot key", "OK", gate.eval(SLOW_INCREMENT, ["n"]))
    equals("each increment counts once", str(1000000 + len(rival.replies)), gate("GET n"))

    with Rival(other_port, lambda i: ["ZADD", "z", MEMBERS, f"added:{i}"]) as rival:
        equals("a slow store succeeds while its source is written", MEMBERS,
               gate(f"ZRANGESTORE copy z 0 {MEMBERS - 1}"))
        equals("so does a slow trim", MEMBERS, gate(f"ZREMRANGEBYSCORE z -inf ({MEMBERS}"))
    equals("no addition is lost", [MEMBERS, len(rival.replies)], [gate("ZCARD copy"), gate("ZCARD z")])


if __name__ == "__main__":
    {"fill": fill, "race": race}[sys.argv[1]](Client(int(sys.argv[2])), int(sys.argv[3]))
