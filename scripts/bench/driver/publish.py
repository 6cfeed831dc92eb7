"""The suite of `make benchmarks`, which measures the rows of pages.py and writes the manual's tables."""

import json
import math
import os
import platform
import re
import time
from pathlib import Path

from compare import measure_rows, obstacle, peer_of
from healing import heal_under_load, plot_phases, summary
from pages import BLOCK, ROWS, USUAL_ROWS, Result, Row, all_tables, headline_table, replace_block
from peers import title, version
from report import column
from rows import WARM_UP_S
from settings import Bench, UsageError
from system import commit, progress

HEALING_RATE = 2000


def describe_run(bench: Bench, compared: list[Row], healed: list[Row]) -> str:
    model = re.findall(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text()) or [platform.machine()]
    memory_gib = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
    text = (f"on {time.strftime('%Y-%m-%d', time.gmtime())} at commit {commit()}, with {len(os.sched_getaffinity(0))} "
            f"processors ({model[0]}), {memory_gib:.0f} GiB of memory and {bench.records:,} keys.")
    if peers := sorted({version(peer_of(bench, row.source)) for row in compared}):
        names = " and ".join(filter(None, (", ".join(peers[:-1]), peers[-1])))
        text += f" The comparison with {names} has {bench.rounds} rounds of {bench.seconds:g} s."
    return text + (f" Healing has {bench.healing_rounds} rounds." if healed else "")


def measure_peers(bench: Bench, rows: list[Row], about: str) -> dict[str, Result]:
    samples = measure_rows(bench.but(restart=True, settle=min(10, 5 * bench.seconds), idle_limit_s=bench.seconds),
                           [row.source for row in rows])
    results = {}
    for row in rows:
        sides = samples[row.source]
        ours, theirs = ([sample.get(row.field, 0) / row.divisor for sample in side] for side in sides)
        results[row.name] = Result(run=about, peer=title(peer_of(bench, row.source)), ours=ours, theirs=theirs,
                                   failed=int(sum(column(sides[0] + sides[1], "failures"))),
                                   rate=int(sides[0][0].get("rate", 0)),
                                   client_cpu_percent=[column(side, "client_cpu_percent") for side in sides])
    return results


def measure_healing(bench: Bench, rows: list[Row], about: str) -> dict[str, Result]:
    rounds = []
    for number in range(bench.healing_rounds):
        progress(f"healing, round {number + 1} of {bench.healing_rounds}")
        phases, _ = heal_under_load(bench.but(seconds=math.ceil(bench.seconds), rate=HEALING_RATE))
        rounds.append({name: summary(samples) for name, samples in phases.items()})
    if bench.plot:
        bench.plot.write_text(plot_phases(phases))
    return {row.name: Result(run=about, peer="Without failures", client_cpu_percent=[], rate=HEALING_RATE,
                             ours=[each[row.source]["p99_ms"] for each in rounds],
                             theirs=[each["quiet"]["p99_ms"] for each in rounds],
                             failed=int(sum(each[name]["failed"] for each in rounds for name in ("quiet", row.source))))
            for row in rows}


def measure(bench: Bench, results: dict[str, Result]) -> None:
    """Saves after each part, so that a failure of the second part does not discard the first."""
    chosen = [row for row in ROWS if bench.selects(row.name)] if bench.only else USUAL_ROWS
    compared = [row for row in chosen if row.table != "healing"]
    healed = [row for row in chosen if row.table == "healing"]
    if bench.seconds <= WARM_UP_S and any(row.table == "latency" for row in compared):
        raise UsageError(f"the latency rows need --seconds above their warm-up of {WARM_UP_S} s")
    if problems := {obstacle(bench, row.source) for row in compared} - {""}:
        raise RuntimeError("\n".join(sorted(problems)))
    about = describe_run(bench, compared, healed)
    for row in compared + healed:
        results.pop(row.name, None)
    bench.results.parent.mkdir(parents=True, exist_ok=True)
    for part, rows in ((measure_peers, compared), (measure_healing, healed)):
        if rows:
            results.update(part(bench.but(puts=bench.records, needs_all_keys=True), rows, about))
            bench.results.write_text(json.dumps(results, indent=1) + "\n")


def check(results: dict[str, Result], partial: bool) -> None:
    failed = [name for name, result in results.items()
              if result["failed"] or min(result["ours"] + result["theirs"]) <= 0]
    missing = [] if partial else [row.name for row in USUAL_ROWS if row.name not in results]
    for names, problem in ((failed, "failed operations"), (missing, "no results")):
        if names:
            raise RuntimeError(f"some rows have {problem}; measure them with --only '{'|'.join(names)}'")


def publish(bench: Bench) -> None:
    """Compares Gureum with Valkey, Kvrocks and etcd, and writes the tables of docs/benchmarks.md and README.md.

    A full run needs an idle machine. The results of every round are saved, and --only keeps those of the other rows.
    Some of the rows below are measured only if --only selects them.
    The pages change only if all rows have results and no operation has failed."""
    if bench.rewrite and bench.only:
        raise UsageError("--rewrite cannot be combined with --only")
    if bench.rewrite and not bench.results.exists():
        raise UsageError(f"{bench.results} does not exist; run without --rewrite first")
    pages = ((bench.page, all_tables), (bench.readme, headline_table))
    for page, _ in pages:
        if not BLOCK.search(page.read_text()):
            raise RuntimeError(f"{page} lacks the lines <!-- benchmarks: begin --> and <!-- benchmarks: end -->")
    results: dict[str, Result] = {}
    if (bench.only or bench.rewrite) and bench.results.exists():
        try:
            results = json.loads(bench.results.read_text())
        except ValueError:
            raise RuntimeError(f"{bench.results} is not a file of results that this program has saved") from None
    if not bench.rewrite:
        measure(bench, results)
    check(results, bench.partial)
    print(*all_tables(results), sep="\n\n")
    for page, tables in pages:
        page.write_text(replace_block(page.read_text(), tables(results)))
    progress(f"Wrote {bench.page} and {bench.readme} from {bench.results}.")
