"""The suite for listings in byte order and consistent listings, and for what they cost the writers."""

import json
import os
import shlex
import tempfile
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from pathlib import Path

from cluster import Cluster, Store, gureum
from layout import block_pattern, figure, markdown, replace_blocks
from loads import Etcd, Kvbench, Load, fill, parse_kvbench
from peers import Peers, missing, version
from report import Sample, column, ratios
from results import Results, current_machine
from rounds import Turn, alternate, await_idle, require_success
from settings import Bench, UsageError
from storage import INDEX_READY, NewKeys
from system import background, progress, run, wait_for

NODES = 3
PAGE_ENTRIES = 20
LISTED_KEYS, RENEWED_KEYS = 10000, 5000
LEAST_BEYOND_CACHE = 150000  # Fewer keys would fit even in the smallest cache, so long keys are added to them.
ETCD_OPTIONS = "--unsafe-no-fsync --max-txn-ops 2000"
ORDER_NONE, ORDER_BUILDING, ORDER_READY = 0, 1, 2  # Values of the metric key_order_state.
PATIENCE_S, IDLE_LIMIT_S = 120, 15
DEFAULTS = dict(few_records=1000, clients=10, rate=1000, sync="none", alone=False)
Side = tuple[Store, int]  # A store, and the number of keys in the prefix that is listed.


class Listing(Load):
    """A workload of `kvbench range` or etcd-ranges.go. Both programs fail if a listing is wrong."""
    gateway = False

    def __init__(self, workload: str, records: int, once: bool = False) -> None:
        self.workload, self.records, self.once = workload, records, once

    def run(self, bench: Bench, store: Store) -> Sample:
        bench = bench.but(records=self.records, key_prefix=f"{self.records}/")
        if not isinstance(store, Cluster):
            return Etcd(1, 1, f"range-{self.workload}").run(bench.but(seconds=0) if self.once else bench, store)
        return Kvbench(f"range --workload {self.workload} --timeout 60000" + " --ops 1" * self.once).run(bench, store)


def loaded(bench: Bench, store: Store, records: int) -> Side:
    began = time.monotonic()
    Listing("fill", records, once=True).run(bench, store)
    progress(f"{store.dir.name if isinstance(store, Cluster) else 'etcd'}: "
             f"loaded {records} keys in {time.monotonic() - began:.1f} s")
    return store, records


def three_nodes(bench: Bench, stack: ExitStack, name: str, kvd_args: str = "") -> Cluster:
    return stack.enter_context(gureum(bench, f"--nodes {NODES}", name, kvd_args))


def etcd_sides(bench: Bench, stack: ExitStack, beside: Cluster, *sizes: int) -> dict[int, Side]:
    if bench.alone:
        return {}
    work = stack.enter_context(tempfile.TemporaryDirectory(dir=bench.work))
    store = Peers(bench.but(work=Path(work)), beside.base, stack).etcd(ETCD_OPTIONS)
    return {records: loaded(bench, store, records) for records in dict.fromkeys(sizes)}


def wait_for_index(cluster: Cluster) -> None:
    wait_for("the index, which a node builds only if its keys exceed --memory",
             lambda: cluster.counter("index_state") == INDEX_READY * len(cluster.nodes()), PATIENCE_S, 0.5)


def order_states(cluster: Cluster) -> set[int]:
    return {cluster.counter("key_order_state", node) for node in cluster.nodes()}


def wait_for_order(cluster: Cluster) -> None:
    wait_for("the nodes to sort their keys", lambda: ORDER_BUILDING not in order_states(cluster), PATIENCE_S, 0.5)


def order_size(cluster: Cluster) -> str:
    is_ready = order_states(cluster) == {ORDER_READY}
    return figure([cluster.counter("key_order_bytes") / NODES / 2**20], 1) if is_ready else "none; uses the index"


def require_cache(cluster: Cluster, holds_all: bool) -> None:
    for node in cluster.nodes():
        percent, index = cluster.counter("memory_rows_whole", node), cluster.counter("index_state", node)
        if (percent == 100, index) != (holds_all, 0 if holds_all else INDEX_READY):
            raise RuntimeError(f"the keys should {'fit in' if holds_all else 'exceed'} the cache, but a node has "
                               f"memory_rows_whole {percent} and index_state {index}")


def time_listings(bench: Bench, workloads: dict[str, str], sides: Sequence[Side]) -> dict[str, list[list[float]]]:
    """Returns the median milliseconds of each round, for each workload and side."""
    await_idle({store for store, _ in sides}, IDLE_LIMIT_S)
    results = alternate(bench, {label: [Turn(store, Listing(workload, records)) for store, records in sides]
                                for label, workload in workloads.items()})
    return {label: [[us / 1000 for us in column(side, "p50_us")] for side in row] for label, row in results.items()}


def pages(bench: Bench, stack: ExitStack) -> list[str]:
    few, many = bench.few_records, bench.records
    small, cached = three_nodes(bench, stack, "few"), three_nodes(bench, stack, "cached")
    beyond = three_nodes(bench, stack, "beyond", f"--memory {bench.memory}")
    ours = {f"{few:,} keys": loaded(bench, small, few), f"{many:,} in the cache": loaded(bench, cached, many),
            f"{many:,} beyond a cache of {bench.memory} MiB": loaded(bench, beyond, many)}
    if many < LEAST_BEYOND_CACHE:
        beyond.kvcli("--timeout", 20000, "load", "-", stdin="".join(f"long/{i:01000}\t1\n" for i in range(10000)))
    wait_for_index(beyond)
    first = []
    for cluster, records in ((small, few), (cached, many), (beyond, many)):
        await_idle({small, cached, beyond}, IDLE_LIMIT_S)
        first.append([Listing("page", records, once=True).run(bench, cluster)["p50_us"] / 1000])
        wait_for_order(cluster)
    sides = ours | {f"etcd, {size:,} keys": side for size, side in etcd_sides(bench, stack, small, few, many).items()}
    short = time_listings(bench, {"page of 20 keys": "page", "page of 20 keys, reversed": "reverse",
                                  "level of 20 entries": "level"}, list(sides.values()))
    whole = time_listings(bench.but(rounds=1), {"all keys, in pages of 1,000": "all"}, list(sides.values()))
    require_cache(cached, holds_all=True)
    require_cache(beyond, holds_all=False)
    times = [[label, *(figure(side, 2) for side in row)] for label, row in (short | whole).items()]
    blank = [""] * (len(sides) - len(ours))
    times += [["the first range request", *(figure(side, 2) for side in first), *blank],
              ["memory for a node's sorted keys, MiB", *map(order_size, (small, cached, beyond)), *blank]]
    return [markdown(["Median time, ms", *sides], times)]


def puts(bench: Bench, stack: ExitStack) -> list[str]:
    never, asked, indexed, baseline = "Never asked for a range", "Asked", "`--index on`, never asked", "Older build"
    builds = {never: bench, asked: bench, indexed: bench}
    if bench.baseline:
        builds[baseline] = bench.but(bin=bench.baseline)
    stores = {name: stack.enter_context(gureum(build, "--nodes 1 --replicas 1", f"puts-{number}",
                                               "--index on" * (name == indexed)))
              for number, (name, build) in enumerate(builds.items())}
    for store in stores.values():
        fill(bench.but(needs_all_keys=True), store)
    wait_for_index(stores[indexed])
    for workload in ("fill", "page"):
        Listing(workload, PAGE_ENTRIES + 1, once=True).run(bench, stores[asked])
    wait_for_order(stores[asked])
    await_idle(set(stores.values()), IDLE_LIMIT_S)
    options = "--workload put --clients 1 --pipeline 800 --timeout 20000"
    loads = {"overwrites": Kvbench(options), "new keys": NewKeys(options)}
    results = alternate(bench.but(seconds=3 * bench.seconds, idle_limit_s=2),
                        {name: [Turn(store, load) for store in stores.values()] for name, load in loads.items()})
    if (order_states(stores[never]), order_states(stores[asked])) != ({ORDER_NONE}, {ORDER_READY}):
        raise RuntimeError("only the node that was asked for a range should keep its keys sorted; see key_order_state")
    lines = []
    for name, sides in results.items():
        require_success(name, sum(sides, []))
        rates = {build: column(side, "ops_per_s") for build, side in zip(builds, sides)}
        lines.append([f"{name}, per second", *(figure(side, 0) for side in rates.values())])
        lines += [[f"{name}, ratio to {label}", *(figure(ratios(side, rates[build]), 2) if other != build else ""
                                                  for other, side in rates.items())]
                  for build, label in ((never, "the first column"), (baseline, "the older build")) if build in rates]
        lines.append([f"{name}, µs of the node's CPU time",
                      *(figure(column(side, "server_cpu_us_per_op"), 1) for side in sides)])
    return [markdown([f"Puts to one node with {bench.records:,} keys", *builds], lines)]


class Renewals(Load):
    """Renews random keys at a fixed rate, while another key of their prefix may get a new value every second."""
    gateway = False

    def __init__(self, watchers: int, changes: bool) -> None:
        self.watchers, self.changes = watchers, changes

    def run(self, bench: Bench, store: Store) -> Sample:
        assert isinstance(store, Cluster)
        runs = bench.work / "watchers/runs"  # A line for each run of a watcher's command.
        runs.parent.mkdir(exist_ok=True)
        runs.write_text("")
        command = f'cat >/dev/null; echo "[$KV_CONSISTENT]" >>{shlex.quote(str(runs))}'
        with ExitStack() as stack:
            def start(name: str, *words: object) -> None:
                process = stack.enter_context(background(runs.parent / name, *words, env={**os.environ, **store.env}))
                stack.callback(require_running, name, process.poll)

            def require_running(name: str, poll: Callable[[], object]) -> None:
                if poll() is not None:
                    raise RuntimeError(f"the {name} has exited: {(runs.parent / name).read_text()[-2000:]}")

            for number in range(self.watchers):
                start(f"watcher {number}", store.bin / "kvcli", "follow", "leases/", "--exec", command)
            wait_for("the watchers' first runs", lambda: len(runs.read_text().split()) >= self.watchers, PATIENCE_S)
            await_idle({store}, 2)
            runs.write_text("")
            if self.changes:
                start("writer", *Kvbench("--workload put --clients 1 --rate 1").command(
                    bench.but(records=1, key_prefix="leases/setting", seconds=0), store))
            output = run(*Kvbench(f"--workload renew --clients 1 --pipeline 1000 --rate {bench.rate} --timeout 20000 "
                                  f"--warm-up {bench.seconds / 10}").command(bench, store), env=store.env)
        flags = runs.read_text().split()
        return {**parse_kvbench(output), "max_us": json.loads(output)["update"]["max_us"],
                "runs": len(flags), "consistent": flags.count("[1]")}


def renewals(bench: Bench, stack: ExitStack) -> list[str]:
    bench = bench.but(records=min(bench.records, RENEWED_KEYS), key_prefix="leases/", seconds=8 * bench.seconds)
    cluster = three_nodes(bench, stack, "renewals")
    fill(bench.but(needs_all_keys=True), cluster, "--workload renew")
    loads = [Renewals(0, True), Renewals(bench.clients, False), Renewals(bench.clients, True)]
    sides = alternate(bench, {"": [Turn(cluster, load) for load in loads]})[""]
    require_success("renewals", [sample for side in sides for sample in side])
    lines = [[label, *(figure([us / 1000 for us in column(side, field)], 2) for side in sides)]
             for label, field in (("p50", "p50_us"), ("p99", "p99_us"), ("longest", "max_us"))]
    runs, consistent_runs = (int(sum(column(sides[-1], field))) for field in ("runs", "consistent"))
    return [markdown([f"{bench.rate:,} renewals per second, of {bench.records:,} keys, ms", "Without watchers",
                      f"With {bench.clients} watchers", "The same, and a new value every second"], lines),
            f"The watchers' commands ran {runs} times, and got a consistent listing {consistent_runs} times."]


def consistent(bench: Bench, stack: ExitStack) -> list[str]:
    records, cluster = min(bench.records, LISTED_KEYS), three_nodes(bench, stack, "consistent")
    sides = [loaded(bench, cluster, records), *etcd_sides(bench, stack, cluster, records).values()]
    times = time_listings(bench, {"": "consistent"}, sides)[""]
    head = ["Consistent listing", "Gureum, ms", "etcd, ms", "Median ratio (lower is better)"]
    line = [f"{records:,} keys with their values", *(figure(side, 1) for side in times),
            *(figure(ratios(times[0], side), 2) for side in times[1:])]
    return [markdown(head[:len(line)], [line])]


PARTS = {"pages": pages, "puts": puts, "renewals": renewals, "consistent": consistent}
PUBLISHED = ("pages", "puts", "consistent")


def measure_ranges(bench: Bench) -> list[str]:
    """Returns the paragraphs of the manual's block."""
    if min(bench.records, bench.few_records) <= PAGE_ENTRIES:
        raise UsageError(f"--records and --few-records must exceed the {PAGE_ENTRIES} keys of a page")
    if not bench.alone and (bench.selects("pages") or bench.selects("consistent")):
        if problem := missing("etcd"):
            raise RuntimeError(f"{problem}, or measure only Gureum with --alone")
        Peers(bench, 0, ExitStack()).build_etcd_load()
    paragraphs = []
    for name in filter(bench.selects, PARTS):
        began = time.monotonic()
        with ExitStack() as stack:
            tables = PARTS[name](bench, stack)
        progress(f"{name} took {time.monotonic() - began:.0f} s")
        bench.report.text("\n\n".join(tables) + "\n")
        paragraphs += tables if name in PUBLISHED else []
    return paragraphs


def ranges(bench: Bench) -> None:
    """Measures listings in byte order and consistent listings beside etcd, and what they cost puts and renewals.

    docs/benchmarks.md describes the method, and --page replaces the tables of its section. The page omits the
    renewals, which count from their scheduled start, beside watchers that run `kvcli follow --exec`. A turn of
    listings lasts --seconds, a turn of puts three times as long, and a turn of renewals eight times. --clients is
    the number of watchers, --memory applies to the nodes whose keys exceed their cache, and --baseline to the puts.
    At most 5,000 keys are renewed, and 10,000 listed consistently."""
    if bench.page and bench.only:
        raise UsageError("--page replaces the tables of all parts, so it cannot be combined with --only")
    if bench.page and not block_pattern("ranges").search(bench.page.read_text()):
        raise RuntimeError(f"{bench.page} lacks the lines <!-- ranges: begin --> and <!-- ranges: end -->")
    paragraphs = measure_ranges(bench)
    if bench.page:
        stamp = ("These figures are from `scripts/bench.sh ranges` at commit {commit}, with {rounds} rounds on "
                 "{processors} processors ({model})").format(rounds=bench.rounds, **current_machine())
        paragraphs.insert(0, stamp + ("." if bench.alone else f", beside {version('etcd')}."))
        bench.page.write_text(replace_blocks(bench.page.read_text(), {"ranges": lambda _: paragraphs}, Results()))
        progress(f"Wrote {bench.page}.")
