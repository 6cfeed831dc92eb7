#!/usr/bin/env python3
"""Uses redis-py's cluster client for more than single keys: it routes by COMMAND and combines the gateways' replies.

usage: cluster_client.py CLUSTER_PORT
"""
import sys

import redis

from resp_client import equals

store = redis.RedisCluster("127.0.0.1", int(sys.argv[1]), decode_responses=True)
everywhere = {"target_nodes": store.PRIMARIES}
keys = sorted(f"item{i}" for i in range(100))

store.flushall()
pipeline = store.pipeline()
for key in keys:
    pipeline.set(key, key)
equals("redis-py: a pipeline over all gateways", [True] * len(keys), pipeline.execute())
equals("redis-py: MGET by slot", keys, store.mget_nonatomic(keys))
equals("redis-py: SCAN returns each key once", keys, sorted(store.scan_iter()))
equals("redis-py: DBSIZE adds up", len(keys), store.dbsize(**everywhere))

store.zadd("{scores}:a", {"ann": 1})
store.zadd("{scores}:b", {"bob": 2})
equals("redis-py: a command with a count of keys", ["ann", "bob"], store.zunion(["{scores}:a", "{scores}:b"]))

digest = store.script_load("return redis.call('strlen', KEYS[1])")
equals("redis-py: a loaded script runs for every key", list(map(len, keys)),
       [store.evalsha(digest, 1, key) for key in keys])

store.flushdb()
equals("redis-py: FLUSHDB deletes everything", 0, store.dbsize(**everywhere))
