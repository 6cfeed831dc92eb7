"""Plain gets that run while all replicas of a key are down, or while a transaction releases its locks."""
import itertools
import random
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from http.client import HTTPException
from typing import Optional

from cluster import Cluster
from history import QUIET_KEYS, Op, Round, Violation, now
from interfaces import Gateway, Library, Rejected, Request

STATIC_KEYS = 500  # They are written once, and every ring change and backup must preserve them.
SAMPLE = 60  # Three of five nodes hold all replicas of every tenth key.
SAMPLE_S = 5.0
TRANSACTIONS = 100
GETS_MAX = 1000
ERRORS = (OSError, HTTPException, Rejected)


def find_absent_key(cluster: Cluster, node: int, draw: random.Random) -> Optional[Violation]:
    """Reads static keys through each interface. A read may fail, but it must not report its key absent."""
    keys, deadline = [f"static/{n}" for n in draw.sample(range(STATIC_KEYS), SAMPLE)], now() + SAMPLE_S
    with suppress(*ERRORS), closing(Gateway(cluster, node)) as gateway, closing(Library(cluster)) as library:
        reads: dict[str, Callable[[str], bool]] = {
            "GET": lambda key: gateway.call("GET", key) is None,
            "EXISTS": lambda key: not gateway.call("EXISTS", key),
            "HTTP": lambda key: gateway.fetch("GET", f"/kv/{key}")[0].status == 404,
            "kvcli": lambda key: bool(library.call(f"get {key}")["status"] == "not_found")}
        for key, (verb, is_absent) in itertools.product(keys, reads.items()):
            with suppress(Rejected):
                if now() < deadline and is_absent(key):
                    return Violation("present", f"{verb} reported the stored key {key} absent", now())
    return None


def race_transactions(cluster: Cluster, history: Round) -> None:
    """One client writes both quiet keys again and again, while another gets them in turn."""
    def perform(client: Library, name: str, verb: str, keys: str, token: str = "") -> None:
        op = Op(name, verb, now())
        history.ops.append(op)
        client.perform(Request(history, op, keys[0], keys[1], token))

    def write(client: Library) -> None:
        for number in range(TRANSACTIONS):
            if now() < deadline:
                perform(client, "libkv txn", "txn write", QUIET_KEYS, f"t{number}.")

    if history.replicas:
        for key, place in zip(QUIET_KEYS, cluster.ask([f"where {history.name(key)}" for key in QUIET_KEYS])):
            history.replicas[key] = {int(name[1:]) for name in place["homes"]}
    deadline = now() + SAMPLE_S
    with closing(Library(cluster)) as writer, closing(Library(cluster)) as reader, ThreadPoolExecutor(1) as pool:
        writing = pool.submit(write, writer)
        for keys in itertools.islice(itertools.cycle([QUIET_KEYS, QUIET_KEYS[::-1]]), GETS_MAX):
            if not writing.done():
                perform(reader, "libkv get", "get", keys)
        writing.result()
