"""Defines the rows that publish.py measures, and formats their results as the tables of the manual."""

import re
from enum import Enum, auto
from statistics import median
from typing import NamedTuple, Optional, TypedDict

from report import ratios
from rows import FULL_LOAD, HALF_LOAD


class Result(TypedDict):
    """The figures of one row, with one entry per round. `run` describes the machine and the settings."""
    run: str
    peer: str
    ours: list[float]
    theirs: list[float]
    failed: int
    client_cpu_percent: list[list[float]]  # Of Gureum's load generator, and of the peer's.
    rate: int  # The operations per second of a paced row.


class Place(Enum):
    README = auto()
    PAGE = auto()
    ON_REQUEST = auto()  # Only --only selects such a row.


class Row(NamedTuple):
    name: str
    table: str
    label: str
    source: str  # A row of rows.py, or a phase of healing.py.
    field: str = "ops_per_s"
    divisor: int = 1
    place: Place = Place.PAGE


class Table(NamedTuple):
    subject: str
    unit: str
    decimals: int
    better: str
    ours: str = "Gureum"
    theirs: str = ""  # By default, the name of the peer.
    shows_client: bool = False


TABLES = {
    "control": Table("Control: a store against itself", "per second", 0, "", ours="One turn", theirs="Another turn"),
    "throughput": Table("Operations", "per second", 0, "higher"),
    "cpu": Table("CPU time of all servers", "ms", 2, "lower"),
    "kvrocks": Table("One server with a cache of 16 MiB", "per second", 0, "higher"),
    "linearizable": Table("Linearizable operations, 50 in flight", "per second", 0, "higher", shows_client=True),
    "txn": Table("Transactions on two keys", "per second", 0, "higher"),
    "latency": Table("Latency at half of the slower store's throughput", "ms", 1, "lower"),
    "healing": Table("p99 of Gureum", "ms", 1, "lower", ours="While healing"),
    "memory": Table("Resident memory after the load", "MiB", 0, "lower"),
}
ROWS = [
    Row("control-get", "control", "`GET` on {peer}", "control GET"),
    Row("control-set", "control", "`SET` on Gureum", "control SET"),
    Row("gateway-get", "throughput", "`GET`", "get 50 by the gate vs redis", place=Place.README),
    Row("redis-get-pipelined", "throughput", "`GET` in pipelines of 16", "redis-benchmark GET x16"),
    Row("redis-set", "throughput", "`SET`", "redis-benchmark SET", place=Place.README),
    Row("redis-incr", "throughput", "`INCR`", "redis-benchmark INCR"),
    Row("redis-mget", "throughput", "`MGET` of ten keys", "redis-benchmark MGET"),
    Row("redis-mset", "throughput", "atomic `MSET` of ten keys", "redis-benchmark MSET"),
    Row("redis-mset-off", "throughput", "`MSET` of ten keys with `--atomicity off`", "MSET key by key"),
    Row("queue-jobs", "throughput", "BullMQ jobs, 50 at a time", "BullMQ jobs vs redis"),
    Row("libkv-get", "throughput", "C library get, 50 in flight, beside 50 connections without pipelines",
        "get 50, one handle vs redis"),
    Row("libkv-put", "throughput", "C library put, 50 in flight, beside 50 connections with `WAIT 1`",
        "put 50, one handle vs redis"),
    Row("handles-put", "throughput", "C library put, 50 clients, beside 50 connections with `WAIT 1`", FULL_LOAD),
    Row("queue-cpu", "cpu", "one BullMQ job, beside a single {peer}", "BullMQ jobs vs one redis",
        field="server_cpu_us_per_op", divisor=1000),
    Row("kvrocks-get", "kvrocks", "`GET`", "GET vs kvrocks"),
    Row("kvrocks-set", "kvrocks", "`SET`", "SET vs kvrocks"),
    Row("etcd-put", "linearizable", "put", "strict put 50 vs etcd"),
    Row("etcd-get", "linearizable", "get", "strict get 50 vs etcd"),
    Row("txn-put-50", "txn", "put, 50 in flight", "txn put 50 vs etcd"),
    Row("txn-hot-put", "txn", "put, 16 in flight, contending for 10 keys", "txn put 16, 10 keys vs etcd"),
    Row("latency-p50", "latency", "p50 at {rate:,} puts per second", HALF_LOAD, field="p50_us", divisor=1000),
    Row("latency-p99", "latency", "p99 at that rate", HALF_LOAD, field="p99_us", divisor=1000),
    Row("healing-rebuild", "healing", "from a kill until the replicas are rebuilt", "after the kill"),
    Row("healing-return", "healing", "while the node returns", "after the return"),
    Row("memory-total", "memory", "sum of five nodes, or of three servers", "memory vs redis", field="total_mib"),
] + [row._replace(place=Place.ON_REQUEST) for row in (
    Row("handles-get", "throughput", "C library get, 50 clients", "get 50 handles vs redis"),
    Row("redis-get", "throughput", "`GET` from redis-benchmark", "redis-benchmark GET"),
    Row("redis-set-pipelined", "throughput", "`SET` in pipelines of 16", "redis-benchmark SET x16"),
    Row("redis-hset", "throughput", "`HSET`", "redis-benchmark HSET"),
    Row("large-list", "throughput", "`LRANGE` of 100 elements of a large list", "large list, LRANGE vs redis"),
    Row("large-zset", "throughput", "`ZADD` to a large sorted set", "large sorted set, ZADD vs redis"),
    Row("etcd-cas", "linearizable", "get and compare-and-set", "compare-and-set 50 vs etcd"),
    Row("txn-put-1", "txn", "put, 1 in flight", "txn put 1 vs etcd"),
    Row("txn-put-500", "txn", "put, 500 in flight", "txn put 500 vs etcd"),
    Row("txn-transfer", "txn", "transfer, 50 in flight", "txn transfer 50 vs etcd"),
    Row("txn-hot-transfer", "txn", "transfer, 16 in flight, contending for 10 keys",
        "txn transfer 16, 10 keys vs etcd"),
    Row("memory-node", "memory", "mean of one server", "memory vs redis", field="mean_mib"),
)]
USUAL_ROWS = [row for row in ROWS if row.place is not Place.ON_REQUEST]
BLOCK = re.compile(r"(<!-- benchmarks: begin[^\n]*-->\n).*?(<!-- benchmarks: end -->)", re.S)


def figure(values: list[float], decimals: int, with_range: bool = True) -> str:
    middle, low, high = (f"{value if decimals or value < 1000 else float(f'{value:.3g}'):,.{decimals}f}"
                         for value in (median(values), min(values), max(values)))
    return f"{middle} ({low} to {high})" if with_range and len(values) > 1 else middle


def noise(results: dict[str, Result]) -> Optional[float]:
    """Returns the largest factor between the two turns of a control in any round."""
    controls = [results[row.name] for row in ROWS if row.table == "control" and row.name in results]
    return max((max(r, 1 / r) for each in controls for r in ratios(each["ours"], each["theirs"])), default=None)


def verdict(values: list[float], factor: float) -> str:
    """A store leads if it has won every round, and the median ratio lies beyond the noise."""
    if min(values) > 1 and median(values) > factor:
        return "faster"
    return "slower" if max(values) < 1 and median(values) < 1 / factor else "within the noise"


def cells(table: Table, row: Row, result: Result, factor: Optional[float], in_full: bool) -> list[str]:
    ours, theirs = result["ours"], result["theirs"]
    line = [row.label.format(peer=result["peer"], rate=result.get("rate", 0)), figure(ours, table.decimals, in_full),
            figure(theirs, table.decimals, in_full), figure(ratios(ours, theirs), 2)]
    if factor:
        line.append(verdict(ratios(ours, theirs), factor))
    if table.shows_client:
        line.append(" / ".join(f"{median(side):.0f} %" for side in result["client_cpu_percent"]))
    return line


def markdown(table: Table, rows: list[Row], results: dict[str, Result], in_full: bool) -> str:
    peer = table.theirs or " or ".join(sorted({results[row.name]["peer"] for row in rows}))
    factor = noise(results) if in_full and table.better == "higher" else None  # The controls measure only throughput.
    head = [table.subject, f"{table.ours}, {table.unit}", f"{peer}, {table.unit}",
            "Median ratio" + (f" ({table.better} is better)" if table.better else "")]
    if factor:
        head.append("Gureum is")
    if table.shows_client:
        head.append(f"Load generator's share of the CPU time, Gureum / {peer}")
    first, *rest = (f"| {' | '.join(line)} |"
                    for line in (head, *(cells(table, row, results[row.name], factor, in_full) for row in rows)))
    return "\n".join([first, "|---|" + "--:|" * (len(head) - 1), *rest])


def noise_note(results: dict[str, Result]) -> list[str]:
    factor = noise(results)
    return [f"Two measurements of the same store differed by a factor of up to {factor:.2f}."] if factor else []


def runs(rows: list[Row], results: dict[str, Result]) -> list[str]:
    """Describes the run that measured most rows, and names the rows that come from any other run."""
    names: dict[str, list[str]] = {}
    for row in rows:
        names.setdefault(results[row.name]["run"], []).append(f"`{row.name}`")
    ordered = sorted(names, key=lambda run: -len(names[run]))
    return [f"Measured {run}" if run == ordered[0] else f"Measured separately ({', '.join(names[run])}) {run}"
            for run in ordered]


def all_tables(results: dict[str, Result]) -> list[str]:
    rows = [row for row in ROWS if row.name in results]
    groups = {name: [row for row in rows if row.table == name] for name in TABLES}
    tables = [markdown(TABLES[name], group, results, True) for name, group in groups.items() if group]
    return runs(rows, results) + noise_note(results) + tables


def headline_table(results: dict[str, Result]) -> list[str]:
    """The table always includes the row in which Gureum does worst."""
    ratio = {row: median(ratios(results[row.name]["ours"], results[row.name]["theirs"]))
             for row in ROWS if row.table == "throughput" and row.name in results}
    rows = [row for row in ratio if row.place is Place.README or ratio[row] == min(ratio.values())]
    where = [re.sub(r"(?<=keys\.) .*", "", run) for run in runs(rows, results)]  # The rest concerns other tables too.
    return [markdown(TABLES["throughput"], rows, results, False), " ".join(where + noise_note(results))] if rows else []


def replace_block(page: str, paragraphs: list[str]) -> str:
    body = "".join(f"\n{paragraph}\n" for paragraph in paragraphs)
    return BLOCK.sub(lambda block: f"{block[1]}{body}\n{block[2]}", page)
