"""Defines the rows that publish.py measures, and formats their results as the tables of the manual."""

import re
from statistics import median
from typing import NamedTuple, TypedDict

from report import ratios


class Result(TypedDict):
    """The figures of one row, with one entry per round. `run` describes the machine and the settings."""
    run: str
    peer: str
    ours: list[float]
    theirs: list[float]
    failed: int
    client_cpu_percent: list[list[float]]  # Of Gureum's load generator, and of the peer's.


class Row(NamedTuple):
    name: str
    table: str
    label: str
    source: str  # A row of rows.py, or a phase of healing.py.
    field: str = "ops_per_s"
    divisor: int = 1
    headline: bool = False


class Table(NamedTuple):
    subject: str
    unit: str
    decimals: int
    better: str
    ours: str = "Gureum"
    shows_client: bool = False


TABLES = {
    "throughput": Table("Operations", "per second", 0, "higher"),
    "linearizable": Table("Linearizable operations, 50 in flight", "per second", 0, "higher", shows_client=True),
    "txn": Table("Transactions on two keys", "per second", 0, "higher"),
    "latency": Table("Latency at 5,000 puts per second", "ms", 1, "lower"),
    "healing": Table("p99 of Gureum", "ms", 1, "lower", ours="While healing"),
    "memory": Table("Resident memory after the load", "MiB", 0, "lower"),
}
ROWS = [
    Row("libkv-get", "throughput", "C library get, one client with 50 requests in flight",
        "get 50, one handle vs redis", headline=True),
    Row("libkv-put", "throughput", "C library put, one client with 50 requests in flight",
        "put 50, one handle vs redis", headline=True),
    Row("handles-get", "throughput", "C library get, 50 clients", "get 50 handles vs redis", headline=True),
    Row("handles-put", "throughput", "C library put, 50 clients", "put 50 handles vs redis", headline=True),
    Row("gateway-get", "throughput", "kvbench `GET` through the gateway", "get 50 by the gate vs redis"),
    Row("redis-get-pipelined", "throughput", "redis-benchmark `GET`, `-P 16`", "redis-benchmark GET x16",
        headline=True),
    Row("redis-set-pipelined", "throughput", "redis-benchmark `SET`, `-P 16`", "redis-benchmark SET x16"),
    Row("redis-get", "throughput", "redis-benchmark `GET`", "redis-benchmark GET", headline=True),
    Row("redis-set", "throughput", "redis-benchmark `SET`", "redis-benchmark SET", headline=True),
    Row("redis-incr", "throughput", "redis-benchmark `INCR`", "redis-benchmark INCR", headline=True),
    Row("redis-hset", "throughput", "redis-benchmark `HSET`", "redis-benchmark HSET"),
    Row("redis-mget", "throughput", "`MGET` of ten random keys", "redis-benchmark MGET"),
    Row("redis-mset", "throughput", "`MSET` of ten random keys", "redis-benchmark MSET", headline=True),
    Row("large-list", "throughput", "`LRANGE` of 100 elements of a large list", "large list, LRANGE vs redis"),
    Row("large-zset", "throughput", "`ZADD` to a large sorted set", "large sorted set, ZADD vs redis", headline=True),
    Row("queue-jobs", "throughput", "BullMQ jobs, 50 at a time", "BullMQ jobs vs redis", headline=True),
    Row("etcd-put", "linearizable", "put", "strict put 50 vs etcd"),
    Row("etcd-get", "linearizable", "get", "strict get 50 vs etcd"),
    Row("etcd-cas", "linearizable", "get and compare-and-set", "compare-and-set 50 vs etcd"),
    Row("txn-put-1", "txn", "put, 1 in flight", "txn put 1 vs etcd"),
    Row("txn-put-50", "txn", "put, 50 in flight", "txn put 50 vs etcd"),
    Row("txn-put-500", "txn", "put, 500 in flight", "txn put 500 vs etcd"),
    Row("txn-transfer", "txn", "transfer, 50 in flight", "txn transfer 50 vs etcd"),
    Row("txn-hot-put", "txn", "put, 16 in flight, contending for 10 keys", "txn put 16, 10 keys vs etcd"),
    Row("txn-hot-transfer", "txn", "transfer, 16 in flight, contending for 10 keys",
        "txn transfer 16, 10 keys vs etcd"),
    Row("latency-p50", "latency", "p50", "latency, 5000 puts vs redis", field="p50_us", divisor=1000),
    Row("latency-p99", "latency", "p99", "latency, 5000 puts vs redis", field="p99_us", divisor=1000),
    Row("healing-rebuild", "healing", "from a kill until the replicas are rebuilt", "after the kill"),
    Row("healing-return", "healing", "while the node returns", "after the return"),
    Row("memory-node", "memory", "mean of one server", "memory vs redis", field="mean_mib"),
    Row("memory-total", "memory", "sum of five nodes, or of three servers", "memory vs redis", field="total_mib"),
]
BLOCK = re.compile(r"(<!-- benchmarks: begin[^\n]*-->\n).*?(<!-- benchmarks: end -->)", re.S)


def figure(values: list[float], decimals: int, with_range: bool = True) -> str:
    middle, low, high = (f"{value if decimals or value < 1000 else float(f'{value:.3g}'):,.{decimals}f}"
                         for value in (median(values), min(values), max(values)))
    return f"{middle} ({low} to {high})" if with_range and len(values) > 1 else middle


def markdown(table: Table, rows: list[Row], results: dict[str, Result], with_ranges: bool) -> str:
    peer = " or ".join(sorted({results[row.name]["peer"] for row in rows}))
    lines = [f"| {table.subject} | {table.ours}, {table.unit} | {peer}, {table.unit} "
             f"| Ratio ({table.better} is better) |",
             "|---|--:|--:|--:|"]
    if table.shows_client:
        lines = [f"{lines[0]} Load generator's share of the CPU time, Gureum / {peer} |", f"{lines[1]}--:|"]
    for row in rows:
        ours, theirs = results[row.name]["ours"], results[row.name]["theirs"]
        lines.append(f"| {row.label} | {figure(ours, table.decimals, with_ranges)} "
                     f"| {figure(theirs, table.decimals, with_ranges)} | {figure(ratios(ours, theirs), 2)} |")
        if table.shows_client:
            lines[-1] += " /".join(f" {median(side):.0f} %" for side in results[row.name]["client_cpu_percent"]) + " |"
    return "\n".join(lines)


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
    return runs(rows, results) + [markdown(TABLES[name], group, results, True)
                                  for name, group in groups.items() if group]


def headline_table(results: dict[str, Result]) -> list[str]:
    """The table always includes the row in which Gureum does worst."""
    ratio = {row: median(ratios(results[row.name]["ours"], results[row.name]["theirs"]))
             for row in ROWS if row.table == "throughput" and row.name in results}
    rows = [row for row in ratio if row.headline or ratio[row] == min(ratio.values())]
    where = [re.sub(r"(?<=keys\.) .*", "", run) for run in runs(rows, results)]  # The rest concerns other tables too.
    return [markdown(TABLES["throughput"], rows, results, False), *where] if rows else []


def replace_block(page: str, paragraphs: list[str]) -> str:
    body = "".join(f"\n{paragraph}\n" for paragraph in paragraphs)
    return BLOCK.sub(lambda block: f"{block[1]}{body}\n{block[2]}", page)
