"""Measures loads in alternating rounds, so that a change in the machine's speed affects all sides alike."""

import time
from collections.abc import Sequence
from typing import NamedTuple, Optional

from cluster import Cluster, Store
from loads import Load
from report import Sample
from settings import Bench
from system import cpu_us, own_cpu_us, progress

IDLE_PROBE_S, IDLE_SHARE = 0.25, 0.15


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


def await_idle(stores: set[Store], limit_s: float) -> None:
    """A store that compacts its files after its own turn would otherwise slow down the next store."""
    pids = {pid for store in stores for pid in store.pids()}
    for _ in range(int(limit_s / IDLE_PROBE_S)):
        before = cpu_us(pids)
        time.sleep(IDLE_PROBE_S)
        if cpu_us(pids) - before < IDLE_SHARE * IDLE_PROBE_S * 1e6:
            return


def alternate(bench: Bench, rows: dict[str, Sequence[Turn]]) -> dict[str, list[list[Sample]]]:
    """Returns the samples of each turn of each row. Every round runs all rows, and another turn of a row goes first."""
    results: dict[str, list[list[Sample]]] = {name: [[] for _ in turns] for name, turns in rows.items()}
    for number in range(bench.rounds):
        progress(f"round {number + 1} of {bench.rounds}")
        for name, turns in rows.items():
            for i in range(number, number + len(turns)):
                if bench.idle_limit_s:
                    await_idle({turn.store for row in rows.values() for turn in row}, bench.idle_limit_s)
                results[name][i % len(turns)].append(measure(bench, turns[i % len(turns)]))
    return results


def alternate_shared(bench: Bench, rows: dict[str, list[Turn]]) -> dict[str, list[list[Sample]]]:
    """Like `alternate`, but rows with a common turn run together and share its samples, so one load has one figure."""
    groups: list[list[Turn]] = []
    for turns in rows.values():
        related = [group for group in groups if any(turn in group for turn in turns)]
        known = [turn for group in related for turn in group]
        groups = [group for group in groups if group not in related] + [known + [t for t in turns if t not in known]]
    measured = alternate(bench, {str(i): group for i, group in enumerate(groups)})
    order = [turn for group in groups for turn in group]
    samples = [side for sides in measured.values() for side in sides]
    return {name: [samples[order.index(turn)] for turn in turns] for name, turns in rows.items()}


def require_success(name: str, samples: list[Sample]) -> None:
    if any(sample["failures"] for sample in samples):
        raise RuntimeError(f"{name}: operations have failed")
