"""A Redis client in a pod. It writes new keys until /records/stop exists, or checks the acknowledged ones.

Usage: writer.py write|check plain|sentinel|cluster HOST

The plain writer outlasts the switch to TLS: after each failure, it changes between TLS and no TLS.
"""
import itertools
import logging
import os
import sys
import time
from typing import Any

import redis


def connect(mode: str, host: str, timeout_s: float, tls: bool = True) -> Any:
    options: dict[str, Any] = {"socket_timeout": timeout_s}
    if tls:
        with open("/login/password") as password:
            options.update(ssl=True, ssl_ca_certs="/login/authority.pem", ssl_check_hostname=True,
                           username="shop", password=password.read())
    if mode == "sentinel":
        return redis.Sentinel([(host, 26379)], sentinel_kwargs=options).master_for("gureum", **options)
    if mode == "cluster":
        return redis.RedisCluster(host, 6380, **options)
    return redis.Redis(host, 6379, **options)


def write(mode: str, host: str) -> None:
    client, tls = None, True
    last_success, longest_pause = time.monotonic(), 0.0
    with open(f"/records/{mode}.acknowledged", "w", buffering=1) as acknowledged, \
            open(f"/records/{mode}.failed", "w", buffering=1) as failed:
        for number in itertools.count():
            if os.path.exists("/records/stop"):
                break
            key = f"shop/{mode}/{number}"
            try:
                client = client or connect(mode, host, timeout_s=1, tls=tls)
                if client.set(key, f"value of {key}"):
                    print(key, file=acknowledged)
                    longest_pause = max(longest_pause, time.monotonic() - last_success)
                    last_success = time.monotonic()
            except Exception as error:  # In Cluster mode, redis-py 4.3 also raises errors that are not its own.
                print(time.strftime("%T"), key, repr(error), file=failed)
                client, tls = None, mode != "plain" or not tls
            time.sleep(0.05)
    with open(f"/records/{mode}.pause", "w") as pause:
        print(f"{longest_pause:.1f}", file=pause)


def check(mode: str, host: str) -> None:
    client = connect(mode, host, timeout_s=20)
    with open(f"/records/{mode}.acknowledged") as acknowledged:
        keys = acknowledged.read().split()
    lost = [key for key in keys if client.get(key) != f"value of {key}".encode()]
    print(f"{len(lost)} of {len(keys)} are lost", *lost[:10])


logging.disable()  # redis-py would print a traceback for every redirection.
{"write": write, "check": check}[sys.argv[1]](sys.argv[2], sys.argv[3])
