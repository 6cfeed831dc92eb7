#!/usr/bin/env python3
"""Redis transactions and scripts of the largest size, through two gateways of one cluster. Prints TAP.

usage: large_transactions.py GATE_PORT OTHER_GATE_PORT
"""
import sys

from atomic import Client, together, word
from computed_keys import FILL
from resp_client import equals

COUNT = "local n = 0 for _, key in ipairs(KEYS) do n = n + redis.call('EXISTS', key) end "
KEYS = [f"key:{i}" for i in range(1, 10001)]


def largest(port):
    client, bystander = Client(port), Client(port)
    reply = client.multi(*(("INCR", key) for key in KEYS[:5002]))
    equals("write 5,001 discards the transaction", ["UNSUPPORTED", True], [word(reply), "(command 5001;" in reply])
    (reply,), beside = together(
        [lambda: client.all(("WATCH", *KEYS), "MULTI", *(("INCR", key) for key in KEYS[:5000]), "EXEC")[-1]],
        [lambda: bystander.multi("INCR left", "INCR right")])
    equals("a transaction watches 10,000 keys and writes 5,000", [1] * 5000, reply)
    equals("other transactions succeed beside it", [], [reply for reply in beside if isinstance(reply, str)])
    equals("a script reads 10,000 keys, and no more", [5000, "UNSUPPORTED"],
           [client.eval(COUNT + "return n", KEYS), word(client.eval("redis.call('GET', 'further')", KEYS))])
    equals("a script changes 2,000 computed keys", [1, ["2", "2", "1"]],
           [client.eval(FILL, [], "key:", 2000), client("MGET key:1 key:2000 key:2001")])
    equals("a transaction has 1,000 scripts", [3] * 1000,
           client.multi(*(("EVAL", "return redis.call('INCR', KEYS[1])", 1, key) for key in KEYS[:1000])))


def contention(ports):
    client = Client(ports[0])
    replies, counted = together(
        [lambda: [client.eval(COUNT + "redis.call('INCR', KEYS[1]) return n > 0", ["hot", *KEYS[:300]]),
                  client.eval(COUNT + "return redis.call('INCR', KEYS[1])", ["cold", "hot", *KEYS[:300]]),
                  client.eval("redis.call('INCR', KEYS[1]) " + FILL, ["hot"], "key:", 300)]],
        [lambda rival=Client(ports[1]): rival("INCR hot")])
    equals("large scripts that write or read a hot key commit, and lose no increment",
           [[[1, 1, 1]], str(len(counted) + 2)], [replies, client("GET hot")])
    replies, _ = together(
        [lambda: [client.eval(COUNT + "redis.call('GET', KEYS[2]) redis.call('INCR', KEYS[1]) return 1",
                              ["hot", "warm", *KEYS[:200]]) for _ in range(3)]],
        [lambda key=key, rival=Client(ports[1]): rival("INCR", key) for key in ("hot", "warm")])
    equals("so do those that write one hot key and read another", [[1, 1, 1]], replies)


def main():
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    ports = [int(port) for port in sys.argv[1:]]
    largest(ports[0])
    contention(ports)


if __name__ == "__main__":
    main()
