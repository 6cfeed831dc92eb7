"""Measures loads in alternating rounds, so that a change in the machine's speed affects all sides alike."""

from collections.abc import Sequence
from typing import NamedTuple, Optional

from cluster import Cluster, Store
from loads import Load
from report import Sample
from settings import Bench
from system import cpu_us, own_cpu_us, progress


class Turn(NamedTuple):
    store: Store
    load: Load
    counter: Optional[tuple[str, str]] = None  # A field of the sample, and the nodes' counters that it divides by ops.


def measure(bench: Bench, turn: Turn) -> Sample:
    store, load, counter = turn

    def count() -> int:
        return store.counter(counter[1]) if counter and isinstance(store, Cluster) else 0

    load.prepare(bench, store)
    counted, server_us, client_us = count(), cpu_us(store.pids(load.gateway)), own_cpu_us()
    sample = load.run(bench, store)
    ops = sample.pop("ops") or 1
    client = sample.setdefault("client_cpu_us_per_op", (own_cpu_us() - client_us) / ops)
    server = sample["server_cpu_us_per_op"] = (cpu_us(store.pids(load.gateway)) - server_us) / ops
    sample["client_cpu_percent"] = 100 * client / (client + server)
    if counter:
        sample[counter[0]] = (count() - counted) / ops
    return {"ops_per_s": sample["ops_per_s"], **sample}


def alternate(bench: Bench, rows: dict[str, Sequence[Turn]]) -> dict[str, list[list[Sample]]]:
    """Returns the samples of each turn of each row. Every round runs all rows, and another turn of a row goes first."""
    results: dict[str, list[list[Sample]]] = {name: [[] for _ in turns] for name, turns in rows.items()}
    for number in range(bench.rounds):
        progress(f"round {number + 1} of {bench.rounds}")
        for name, turns in rows.items():
            for i in range(number, number + len(turns)):
                results[name][i % len(turns)].append(measure(bench, turns[i % len(turns)]))
    return results


def require_success(name: str, samples: list[Sample]) -> None:
    if any(sample["failures"] for sample in samples):
        raise RuntimeError(f"{name}: operations have failed")
