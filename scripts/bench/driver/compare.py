"""The suites that compare Gureum with another store, or with another build."""

import time
from contextlib import ExitStack
from statistics import median

import rows
from cluster import gureum
from healing import healing
from loads import Jobs, RedisBenchmark
from peers import Peers, call, missing, version
from report import Sample, column
from rounds import Turn, alternate, alternate_shared
from settings import Bench
from stores import Gateway, Stores, load_keys, padded
from system import progress


def peer_of(bench: Bench, name: str) -> str:
    return "baseline" if bench.baseline else rows.ALL[name].peer if name in rows.ALL else "redis"


def obstacle(bench: Bench, name: str) -> str:
    """Returns why the row cannot run on this machine, or an empty string."""
    of_peer = "" if bench.baseline else missing(peer_of(bench, name))
    return of_peer or (rows.ALL[name].ours.missing(bench) if name in rows.ALL else "")


def measure_half_load(bench: Bench, stores: Stores, full_load: list[list[Sample]]) -> list[list[Sample]]:
    rate = max(1, round(min(median(column(side, "ops_per_s")) for side in full_load) / 2))
    turns = [Turn(store, rows.paced("put", rate)) for store in (stores.ours, stores.redis)]
    return [[{**sample, "rate": rate} for sample in side] for side in alternate(bench, {"": turns})[""]]


def measure_rows(bench: Bench, names: list[str]) -> dict[str, list[list[Sample]]]:
    """Returns Gureum's samples and the other store's for each row."""
    bench = padded(bench, bench.records)
    wanted = [rows.FULL_LOAD if name == rows.HALF_LOAD else name for name in names]
    chosen = {name: row for name, row in rows.ALL.items() if name in wanted}
    with ExitStack() as stack:
        stores = Stores(bench, [row.ours for row in chosen.values()], stack)
        turns = {name: [Turn(stores[row.store], row.ours),
                        Turn(stores[peer_of(bench, name)], row.ours if bench.baseline else row.theirs or row.ours)]
                 for name, row in chosen.items()}
        if bench.restart:
            time.sleep(bench.settle)
        results = alternate_shared(bench, turns)
        if rows.HALF_LOAD in names:
            results[rows.HALF_LOAD] = measure_half_load(bench, stores, results[rows.FULL_LOAD])
        if rows.MEMORY in names:
            results[rows.MEMORY] = [[stores.memory[stores[name]]] for name in ("ours", peer_of(bench, rows.MEMORY))]
    return results


def peers(bench: Bench) -> None:
    """Compares five nodes with Redis, Redis Cluster and etcd, or in every row with --baseline.

    Rows whose store is not installed are skipped. Valkey replaces Redis if valkey-server is in PATH.

      redis        a primary and two replicas with appendfsync always. WAIT 1 follows each write, or each pipeline in
                   the row "batch". redis-benchmark, the large collections and BullMQ send no WAIT
      cluster      three primaries and three replicas. A get reads the primary, which is comparable to R=1
      etcd         three members. Like Gureum, they acknowledge a put when it is on two disks
      one handle   one client of libkv with many requests in flight; "50 handles" models 50 programs
      by the gate  the same program and connections as for Redis, through one gateway
      follow, told watchers. An operation is a notification, which is timed from the acknowledgement of its put
      txn          writes two keys. A transfer reads them first, and starts again after a conflict
      healing      Gureum alone, as in the suite of that name"""
    names = []
    for name in filter(bench.selects, [*rows.HEALING, *rows.PEERS, rows.MEMORY]):
        if name in rows.HEALING:
            divisor, value_size, rate = rows.HEALING[name]
            bench.report.text(name)
            healing(bench.but(records=max(1, bench.records // divisor), value_size=value_size, rate=rate, puts=0,
                              seconds=2 * bench.seconds, only=""))
        elif problem := obstacle(bench, name):
            progress(f"skipping '{name}': {problem}")
        else:
            names.append(name)
    if names:
        for name, sides in measure_rows(bench, names).items():
            bench.report.comparison(name, *sides)
        others = bench.baseline or " and ".join(sorted(set(map(version, {peer_of(bench, name) for name in names}))))
        bench.report.text(f"compared with {others}")


def ordering(bench: Bench) -> None:
    """Compares the writes of two builds, and counts their Paxos rounds.

    Both clusters are loaded, get --puts overwrites (default: as many as keys), and restart. Each row has 50 clients.
    The row hot sets one key through five gateways, and mset and mget name ten random keys."""
    bench = padded(bench, bench.records).but(puts=bench.puts or bench.records)
    loads = {name: load for name, load in rows.ORDERING.items() if bench.selects(name)}
    with gureum(bench) as ours, gureum(bench.but(bin=bench.baseline), name="baseline") as theirs:
        for cluster in (ours, theirs):
            load_keys(bench, cluster, loads.values())
            cluster.restart()
            rows.PUT.run(bench, cluster)  # The first writes after a restart are not typical.
        # All rounds of a row run together, because a put is slower for a few seconds after a transaction on its key.
        for name, load in loads.items():
            turns = [Turn(side, load, ("paxos_rounds_per_op", "update_(?:single_)?rounds")) for side in (ours, theirs)]
            bench.report.comparison(name, *alternate(bench, {name: turns})[name])


def queues(bench: Bench) -> None:
    """Compares the job queues Bull, BullMQ and Bee-Queue on Gureum with Redis, or with --baseline."""
    loads = {f"{library}, {n} at a time": Jobs(library, n, bench.jobs if n > 1 else max(1, bench.jobs // 10))
             for library in bench.queues for n in map(int, bench.at_a_time)}
    if problem := max(load.missing(bench) for load in loads.values()):
        raise RuntimeError(problem)
    with gureum(bench) as ours, ExitStack() as stack:
        theirs = (stack.enter_context(gureum(bench.but(bin=bench.baseline), name="baseline")) if bench.baseline
                  else Peers(bench, ours.base, stack).redis())
        results = alternate(bench, {name: (Turn(ours, load), Turn(theirs, load)) for name, load in loads.items()})
    for name, sides in results.items():
        bench.report.comparison(name, *sides)


def scripts(bench: Bench) -> None:
    """Compares a Lua rate limiter on two gateways of one node. Here --baseline names a kvgate executable."""
    with gureum(bench, "--nodes 1") as cluster, ExitStack() as stack:
        gateways = []
        for port, program in enumerate((bench.bin / "kvgate", bench.baseline), cluster.base + 351):
            gateways.append(Gateway(bench, cluster, port, stack, program))
            digest = call(port, "SCRIPT", "LOAD", rows.LIMITER + " return {n, redis.call('PTTL', KEYS[1])}").decode()
        for clients, keys in ((1, 1), (50, 1), (50, 10000)):
            name = f"clients {clients}, keys {keys}"
            turns = [Turn(side, RedisBenchmark(f"-c {clients} EVALSHA {digest} 1 {i}:__rand_int__", 1, bench.scripts))
                     for i, side in enumerate(gateways)]
            bench.report.comparison(name, *alternate(bench.but(records=keys), {name: turns})[name])
