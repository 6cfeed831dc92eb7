#!/usr/bin/env python3
"""Scripts and transactions see, compare and carry a key's exact expiry time. Prints TAP.

usage: expiry_times.py REDIS_PORT OTHER_REDIS_PORT
"""
import sys

from resp_client import Redis, equals

SPIN = "for _ = 1, 1e6 do end"  # The clock advances meanwhile.
READ = "redis.call('pexpiretime', 'exp')"
client, other = Redis(int(sys.argv[1])), Redis(int(sys.argv[2]))


def script(body, keys="1 exp"):
    return f'EVAL "{SPIN} {body}" {keys}'


def multi(*commands):
    return [client(command) for command in ("MULTI", *commands, "EXEC")][-1]


def prepare(*writes):
    """Returns the expiry time that the writes have stored."""
    client("DEL exp exp2")
    for gateway, command in writes:
        gateway(command)
    return other("PEXPIRETIME exp")


def test_stored_time(origin, *writes):
    for keys in "1 exp", "0":
        equals(f"PEXPIRETIME of {origin} with the keys '{keys}'", prepare(*writes),
               client(script(f"return {READ}", keys)))
    at = prepare(*writes)
    equals("MULTI returns and compares the same time", [at, 0, 0, 1],
           multi(script(""), "PEXPIRETIME exp", f"PEXPIREAT exp {at} LT", f"PEXPIREAT exp {at} GT",
                 f"PEXPIREAT exp {at + 1} GT")[1:])
    for verb in "rename", "copy":
        at = prepare(*writes)
        client(script(f"redis.call('{verb}', 'exp', 'exp2')"))
        equals(f"a {verb} to a computed key keeps it", at, other("PEXPIRETIME exp2"))


def test_new_ttl():
    seen = client(script(f"redis.call('setex', 'exp', 900, 1) local at = {READ} {SPIN} return {{at, {READ}}}"))
    equals("the time that a script sees for its own TTL is stored", [other("PEXPIRETIME exp")] * 2, seen)
    seen = multi("EXPIRE exp 800", script(f"return {READ}"), script(""))[1]
    equals("so is the time of a TTL that its transaction has set", other("PEXPIRETIME exp"), seen)


test_stored_time("a value that is read", (other, "SET exp 1 PXAT 4000000000000"))
test_stored_time("a remembered value", (client, "SET exp 1 NX EX 900"))
test_stored_time("an outdated value", (client, "SET exp 1 NX EX 900"), (other, "EXPIRE exp 800"))
test_stored_time("a hash whose field expires first", (client, "HSET exp f 1"), (client, "EXPIRE exp 900"),
                 (client, "HEXPIRE exp 800 FIELDS 1 f"))
test_new_ttl()
