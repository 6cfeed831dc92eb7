#!/usr/bin/env python3
"""Helps to test backups of paged collections. The key `step` counts transactions, and determines a hash and a list.

usage: paged_backup.py fill COUNT WIDTH     prints the state of step 0 for kvcli load
       paged_backup.py write COUNT WIDTH PORT   runs transactions, and prints a line for each
       paged_backup.py verify COUNT WIDTH   checks the output of `kvcli --json scan --values`, and prints its step
"""
import base64
import itertools
import json
import os
import struct
import sys

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../../scripts/bench/careless"))
from wire import Redis  # noqa: E402

if len(sys.argv) < 4:
    sys.exit(__doc__)
COUNT, WIDTH = map(int, sys.argv[2:4])
FIELDS_PER_STEP = 4


def text(number):
    return str(number).zfill(WIDTH)


def changes(step):
    return {"%07d" % ((step * FIELDS_PER_STEP + i) * 7919 % COUNT): text(step) for i in range(FIELDS_PER_STEP)}


def state(step):
    fields = dict.fromkeys(("%07d" % i for i in range(COUNT)), text(0))
    for earlier in range(1, step + 1):
        fields.update(changes(earlier))
    return {"step": str(step), "hash": fields, "list": [text(step + i) for i in range(COUNT)]}


def fill():
    first = state(0)
    print(json.dumps({"key": "step", "value": "0"}))
    for key, words in ("hash", itertools.chain(*first["hash"].items())), ("list", first["list"]):
        items = b"".join(bytes([len(word)]) + word.encode() for word in words)
        value = b"\0gureum" + key[0].encode() + struct.pack(">II", COUNT, len(items)) + items
        print(json.dumps({"key": key, "value": {"base64": base64.b64encode(value).decode()}, "paged": True}))


def write(port):
    conn = Redis(int(port))
    for step in itertools.count(1):
        conn.require([("MULTI",), ("HSET", "hash", *itertools.chain(*changes(step).items())), ("LPOP", "list"),
                      ("RPUSH", "list", text(step + COUNT - 1)), ("INCR", "step"), ("EXEC",)])
        print(step, flush=True)


def verify():
    found = {line["key"]: line["value"] for line in map(json.loads, sys.stdin)}
    wrong = [key for key, value in state(int(found["step"])).items() if found.get(key) != value]
    print(f"not as at step {found['step']}: {wrong}" if wrong else found["step"])


{"fill": fill, "write": write, "verify": verify}[sys.argv[1]](*sys.argv[4:])
