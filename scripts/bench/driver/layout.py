"""Formats the results as the generated blocks of docs/benchmarks.md and README.md."""

import re
from collections.abc import Callable, Iterable
from functools import partial
from statistics import median
from typing import Optional

from healing import NODES, REPLICAS
from pages import ROWS, TABLES, TOPOLOGIES_PICTURE, Place, Row, Table
from report import ratios
from results import Result, Results

Block = Callable[[Results], list[str]]  # Returns paragraphs.
SIZES = {"resident": "Resident memory", "cache": "of which the cache",
         "directory": "Data directory", "tables": "of which the tables"}


def figure(values: list[float], decimals: int, with_range: bool = True) -> str:
    middle, low, high = (f"{value:.{decimals}f}" if round(value, decimals) < 1000 else f"{float(f'{value:.3g}'):,.0f}"
                         for value in (median(values), min(values), max(values)))
    return f"{middle} ({low} to {high})" if with_range and len(values) > 1 else middle


def markdown(head: list[str], lines: Iterable[list[str]], alignment: str = "--:") -> str:
    first, *rest = ("|" + "".join(f" {cell} |" if cell else " |" for cell in line) for line in (head, *lines))
    return "\n".join([first, "|---|" + f"{alignment}|" * (len(head) - 1), *rest])


def largest_factor(one: list[float], another: list[float]) -> float:
    return max((max(ratio, 1 / ratio) for ratio in ratios(one, another)), default=1)


def noise(results: Results) -> Optional[float]:
    """Returns the largest factor between the two turns of a control in any round."""
    controls = [results.rows[row.name] for row in ROWS if row.table == "control" and row.name in results.rows]
    return max((largest_factor(each["ours"], each["theirs"]) for each in controls), default=None)


def verdict(gains: list[float], factor: float) -> str:
    """A store leads if it has won every round, and the median ratio lies beyond the noise."""
    if min(gains) > 1 and median(gains) > factor:
        return "faster"
    return "slower" if max(gains) < 1 and median(gains) < 1 / factor else "not clearly different"


def cells(table: Table, row: Row, result: Result, common_noise: Optional[float]) -> dict[str, str]:
    ours, theirs, peer = result["ours"], result["theirs"], table.theirs or result["peer"]
    line = {table.subject: row.label.format(peer=result["peer"], rate=result["rate"]),
            f"{table.ours}, {table.unit}": figure(ours, table.decimals),
            f"{peer}, {table.unit}": figure(theirs, table.decimals),
            "Median ratio" + (f" ({table.better} is better)" if table.better else ""): figure(ratios(ours, theirs), 2)}
    if table.has_verdict and common_noise:
        factor = max(common_noise, largest_factor(ours, result["again"]))
        if table.part == "locks":
            line["Noise"] = f"{factor:.2f}"
        line["Gureum is"] = verdict(ratios(ours, theirs) if table.better == "higher" else ratios(theirs, ours), factor)
    if table.shows_client:
        line[f"Load generator's share of the CPU time, Gureum / {peer}"] = " / ".join(
            f"{median(side):.0f} %" for side in result["client_cpu_percent"])
    return line


def tables(parts: tuple[str, ...], results: Results) -> list[str]:
    paragraphs = []
    for name, table in TABLES.items():
        lines = [cells(table, row, results.rows[row.name], noise(results)) for row in ROWS
                 if row.table == name and table.part in parts and row.name in results.rows]
        if lines:
            paragraphs.append(markdown(list(lines[0]), (list(line.values()) for line in lines)))
    return paragraphs


def comparisons(results: Results) -> list[str]:
    stamp = ("All measured tables of this page are from {date}, at commit {commit}, with {processors} processors "
             "({model}), {memory_gib} GiB of memory and {records:,} keys. Comparisons have {rounds} rounds of "
             "{seconds:g} s, and healing has {healing_rounds} rounds.").format(date=results.date, **results.stamp)
    if others := sorted(results.versions.values()):
        stamp += f" The other stores are {' and '.join(filter(None, (', '.join(others[:-1]), others[-1])))}."
    factor = noise(results)
    note = [f"Two measurements of the same store differed by a factor of up to {factor:.2f}."] if factor else []
    return [stamp, *note, *tables(("valkey", "kvrocks", "etcd", "healing"), results)]


def size(results: Results) -> list[str]:
    keys = results.stamp["records"]
    lines = [[SIZES[name], figure([total / NODES / 2**20], 0), figure([total / keys / REPLICAS], 0)]
             for name, total in results.size.items()]
    return [markdown([f"{keys:,} keys", "Per node, MiB", "Per replica of a key, bytes"], lines)] if lines else []


def contrast(results: Results) -> list[str]:
    lines = [[cell.replace("|", r"\|") for cell in claim] for claim in results.claims]
    return [f"![answered requests over time, three topologies](images/{TOPOLOGIES_PICTURE})",
            markdown(["", "claim", "ring", "central", "directory", "verdict"], lines, "---")] if lines else []


def headline(results: Results) -> list[str]:
    """The stores with Gureum's guarantees come first. The table always includes Gureum's worst row of each part."""
    lines: dict[str, dict[str, list[float]]] = {}
    for part in ("http", "etcd", "valkey"):
        ratio = {row: median(ratios(results.rows[row.name]["ours"], results.rows[row.name]["theirs"])) for row in ROWS
                 if row.name in results.rows and TABLES[row.table].part == part and TABLES[row.table].has_verdict}
        for row in (row for row in ratio if row.place is Place.README or ratio[row] == min(ratio.values())):
            result = results.rows[row.name]
            lines.setdefault(row.short or row.label, {"Gureum": result["ours"]})[result["peer"]] = result["theirs"]
    stores = list(dict.fromkeys(store for line in lines.values() for store in line))
    table = markdown(["Per second", *stores], ([label, *(figure(line[store], 0, False) if store in line else ""
                                                         for store in stores)] for label, line in lines.items()))
    stamp = "Measured on {date} at commit {commit}, with {processors} processors, without TLS."
    return [table, stamp.format(date=results.date, **results.stamp) +
            " The rows beside etcd are linearizable." * ("etcd" in stores)] if lines else []


PAGE_BLOCKS: dict[str, Block] = {"benchmarks": comparisons, "tls": partial(tables, ("tls",)), "size": size,
                                 "locks": partial(tables, ("locks",)), "http": partial(tables, ("http",)),
                                 "python": partial(tables, ("python",)), "ranges": lambda results: results.ranges,
                                 "contrast": contrast}
README_BLOCKS: dict[str, Block] = {"benchmarks": headline}


def block_pattern(name: str) -> "re.Pattern[str]":
    return re.compile(rf"<!-- {name}: begin[^\n]*-->\n(.*?)<!-- {name}: end -->", re.S)


def replace_blocks(page: str, blocks: dict[str, Block], results: Results) -> str:
    for name, block in blocks.items():
        if found := block_pattern(name).search(page):
            body = "".join(f"\n{paragraph}\n" for paragraph in block(results))
            page = f"{page[:found.start(1)]}{body}\n{page[found.end(1):]}"
    return page
