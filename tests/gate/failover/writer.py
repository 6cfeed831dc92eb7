#!/usr/bin/env python3
"""Writes through redis-py until it is killed. writers.sh describes the arguments and the output."""
import logging
import sys
import time

import redis
from redis.cluster import ClusterNode


def connect_sentinel(gateways):
    sentinel = redis.Sentinel(gateways, sentinel_kwargs={"socket_timeout": 0.5, "retry": None})
    store = sentinel.master_for("gureum", socket_timeout=1)
    return store


def connect_cluster(gateways):
    store = redis.RedisCluster(startup_nodes=[ClusterNode(*gateway) for gateway in gateways], socket_timeout=1)
    return store


def main():
    logging.disable()  # redis-py 4 logs a traceback for every redirect.
    mode, name, *ports = sys.argv[1:]
    connect = connect_sentinel if mode == "sentinel" else connect_cluster
    gateways = [("127.0.0.1", int(port)) for port in ports]
    store, step = None, 1
    while True:
        try:
            store = store or connect(gateways)
            store.set(f"{name}:{step}", step)
            count = store.incr(f"{name}:count")
            print("ok", time.time_ns() // 1000000, step, count, flush=True)
            step += 1
        except (redis.RedisError, redis.exceptions.RedisClusterException) as error:
            print("error", time.time_ns() // 1000000, repr(error), flush=True)
            if mode == "cluster" and redis.VERSION < (4, 4):  # These versions can fail to reload the slot map.
                store = None
        time.sleep(0.02)


if __name__ == "__main__":
    main()
