"""One measurement of the suite `python`. It prints the number of operations and their rate.

Usage: python-load.py gureum|redis PORT get|put|incr|get_many VALUE_BYTES threads|tasks CLIENTS SECONDS
"""

import asyncio
import importlib
import itertools
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

KEYS = 100
LIBRARY, PORT, OPERATION, SIZE, FORM, CLIENTS, SECONDS = sys.argv[1:]
VALUE = b"x" * int(SIZE)
NAMES = [f"{LIBRARY}/{SIZE}/{number}" for number in range(KEYS)]


def connect() -> Any:
    """A gateway's Redis port and its HTTP port have the same quorums."""
    if LIBRARY == "gureum":
        return importlib.import_module("gureum" if FORM == "threads" else "gureum.aio").connect(f"127.0.0.1:{PORT}")
    redis = importlib.import_module("redis" if FORM == "threads" else "redis.asyncio")
    return redis.Redis(host="127.0.0.1", port=int(PORT))


def operations(db: Any) -> dict[str, Callable[[str], Any]]:
    put, get_many = (db.put, db.get_many) if LIBRARY == "gureum" else (db.set, db.mget)
    return {"get": db.get, "put": lambda name: put(name, VALUE), "get_many": lambda _: get_many(NAMES),
            "incr": lambda _: db.incr(f"{LIBRARY}/number")}


def names_until(end: float, client: int) -> Iterator[str]:
    names = itertools.islice(itertools.cycle(NAMES), client * KEYS // int(CLIENTS), None)
    return itertools.takewhile(lambda _: time.monotonic() < end, names)


def checked(result: Any) -> int:
    last = result[-1] if isinstance(result, list) else result
    if OPERATION.startswith("get") and getattr(last, "value", last) != VALUE:
        sys.exit("a read has returned a wrong value")
    return 1


def with_threads() -> tuple[int, float]:
    def client(number: int) -> int:
        return sum(checked(call(name)) for name in names_until(began + float(SECONDS), number))
    calls = operations(connect())
    for name in NAMES:
        calls["put"](name)
    call, began = calls[OPERATION], time.monotonic()
    with ThreadPoolExecutor(int(CLIENTS)) as pool:
        return sum(pool.map(client, range(int(CLIENTS)))), began


async def with_tasks() -> tuple[int, float]:
    async def client(number: int) -> int:
        return sum([checked(await call(name)) for name in names_until(began + float(SECONDS), number)])
    calls = operations(await connect())
    for name in NAMES:
        await calls["put"](name)
    call, began = calls[OPERATION], time.monotonic()
    return sum(await asyncio.gather(*map(client, range(int(CLIENTS))))), began


count, start = with_threads() if FORM == "threads" else asyncio.run(with_tasks())
print(count, count / (time.monotonic() - start))
