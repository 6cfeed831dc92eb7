#!/usr/bin/env python3
"""Scripts that use keys which they do not declare, through two gateways of one cluster. Prints TAP.

usage: computed_keys.py GATE_PORT OTHER_GATE_PORT ROUNDS

lua_commands.txt compares the replies with those of Redis. This test covers concurrency, scans and the limits.
"""
import sys

from atomic import Client, together, word
from resp_client import equals, soon

FILL = "for i = 1, ARGV[2] do redis.call('INCR', ARGV[1] .. i) end return 1"
LONG = "n" * 4000  # The commit record has room for 101 such names.
ADD_JOB = """local id = redis.call('INCR', ARGV[1] .. 'id')
redis.call('INCR', ARGV[1] .. id)
return id"""
# Each script writes only its own key, so only the validation of the other key keeps both from entering.
ENTER = "if redis.call('EXISTS', ARGV[1]) == 1 then return 0 end return redis.call('INCR', KEYS[1])"
SCAN_ALL = """local cursor, found = '0', {}
repeat
    local page = redis.call('SCAN', cursor, 'COUNT', 3, unpack(ARGV))
    cursor = page[1]
    for _, key in ipairs(page[2]) do found[#found + 1] = key end
until cursor == '0'
return found"""


def limits(client):
    equals("a script may discover 150 keys one by one", [1, "1"],
           [client.eval(FILL, [], "many", 150), client("GET many150")])
    equals("a write beyond the limit is refused, and declared keys count", ["UNSUPPORTED"] * 2 + [0],
           [word(client.eval(FILL, [], LONG, 102)),
            word(client.multi(("INCR", LONG), ("EVAL", FILL, 0, LONG, 101))), client("EXISTS", LONG, LONG + "1")])
    equals("an error undoes the writes of computed keys", ["ERR", "1"],
           [word(client.eval("redis.call('INCR', 'many1') error('stop')", [])), client("GET many1")])
    equals("a MULTI of scripts without declared keys is atomic", ["UNSUPPORTED", "1"],
           [word(client.multi(("EVAL", FILL, 0, "many", 1), ("EVAL", "os.time()", 0))), client("GET many1")])
    key = client.eval("local key = 'random' .. math.random() redis.call('SET', key, 1) return key", [])
    equals("a key may differ from run to run", ["1", 0], [client("GET", key), client.eval(
        "return redis.call('EXISTS', math.random(), math.random())", [])])


def shared_limit(port):
    replies, _ = together([lambda i=i: Client(port).eval(FILL, ["shared"], f"{i}{LONG}", 60) for i in range(3)])
    equals("scripts that wait for the same key each have the whole limit", [1] * 3, replies)


def scans(client):
    client.all("SELECT 5", ("EVAL", FILL, 0, "s", 9), "SADD set a", "SET other 1")
    change = "redis.call('DEL', 's1') redis.call('SET', 's2', 2) redis.call('SADD', 'second', 1) "
    expected = [f"s{i}" for i in range(2, 10)] + ["second", "set"]
    for name, script, arguments, keys in [("KEYS", "return redis.call('KEYS', 's*')", [], expected),
                                          ("SCAN", SCAN_ALL, ["MATCH", "s*"], expected),
                                          ("SCAN with TYPE", SCAN_ALL, ["TYPE", "set"], expected[-2:])]:
        client.all("SET s1 1", "DEL second")
        equals(f"{name} sees the script's own changes", keys, sorted(client.eval(change + script, [], *arguments)))
    client("SELECT 0")


def jobs(ports, rounds, prefix, declared):
    def add(port):
        client = Client(port)
        return [client.eval(ADD_JOB, declared, prefix) for _ in range(rounds)]

    added, _ = together([lambda port=port: add(port) for port in ports * 10])
    ids = range(1, len(added) * rounds + 1)
    equals(f"each job gets its own key from a hot counter that is {prefix[:-1]}", (set(), {"1"}),
           ({number for some in added for number in some} ^ set(ids),
            set(Client(ports[0]).all(*(("GET", f"{prefix}{number}") for number in ids)))))


def hot_counter(ports):
    slow = "redis.call('GET', 'hot:id') for _ = 1, 1000000 do end " + ADD_JOB
    client = Client(ports[0])
    (number,), counted = together([lambda: client.eval(slow, [], "hot:")],
                                  [lambda rival=Client(ports[1]): rival("INCR hot:id") for _ in range(3)])
    equals("faster writers cannot starve a script whose keys change with each attempt", ["1", str(len(counted) + 1)],
           client.all(("GET", f"hot:{number}"), "GET hot:id"))


def write_skew(ports, rounds):
    left, right = map(Client, ports)
    entered = {sum(together([lambda i=i: left.eval(ENTER, [f"left{i}"], f"right{i}"),
                             lambda i=i: right.eval(ENTER, [f"right{i}"], f"left{i}")])[0]) for i in range(2 * rounds)}
    equals("a computed key that is only read is validated", {1}, entered)


def tracking(port, other):
    client = Client(port)
    client.all("HELLO 3", "CLIENT TRACKING ON")

    def invalidated():
        client.eval("return redis.call('GET', 'cached')", [])
        other("INCR cached")
        return any("cached" in keys for _, keys in client.pushes)

    equals("a computed key is tracked for client-side caching", True, soon(invalidated))


def main():
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    *ports, rounds = map(int, sys.argv[1:])
    limits(Client(ports[0]))
    shared_limit(ports[0])
    scans(Client(ports[0]))
    jobs(ports, rounds // 2, "declared:", ["declared:id"])
    jobs(ports, rounds // 2, "computed:", [])
    hot_counter(ports)
    write_skew(ports, rounds)
    tracking(ports[0], Client(ports[1]))


if __name__ == "__main__":
    main()
