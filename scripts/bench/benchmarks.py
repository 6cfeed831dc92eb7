#!/usr/bin/env -S python3 -B
"""Compares Gureum with Valkey and etcd, and writes the tables of docs/benchmarks.md and README.md.

A full run takes about 20 minutes on two processors, and needs an idle machine. Redis is the peer if valkey-server is
not in PATH. The results of every round are saved. The pages change only if all rows have results and no operation
has failed."""

import argparse
import json
import math
import os
import platform
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import textwrap
import time
from pathlib import Path

from benchmarks_pages import BLOCK, ROWS, Result, Row, all_tables, headline_table, replace_block

TOP = Path(__file__).resolve().parents[2]
ETCD_CLIENT = Path("/usr/share/gocode/src/go.etcd.io/etcd/clientv3")
REDIS = "valkey" if shutil.which("valkey-server") else "redis"
WARM_UP_S = 0.5  # Of the latency rows in bench-peers.sh.
EPILOG = f"""rows:
{textwrap.fill(" ".join(row.name for row in ROWS), 100, initial_indent="  ", subsequent_indent="  ",
               break_on_hyphens=False)}

examples:
  make benchmarks                            measure all rows and write the pages
  make benchmarks ARGS="--only 'txn|hset'"   measure these rows again, and keep the other saved results
  make benchmarks ARGS=--rewrite             write the pages from the saved results"""


def output_of(*command: str | Path) -> str:
    return subprocess.run(command, capture_output=True, text=True).stdout.strip()


def run(*command: object, go_cache: Path | None = None) -> None:
    """Runs a benchmark with its output on stderr. After a signal, the benchmark has time to stop its servers."""
    environment = {"GOCACHE": str(go_cache), **os.environ} if go_cache else None
    with subprocess.Popen([str(word) for word in command], stdout=sys.stderr, env=environment) as child:
        on_interrupt = signal.signal(signal.SIGINT, lambda *_: None)  # The terminal signals the child too.
        on_terminate = signal.signal(signal.SIGTERM, lambda *_: child.terminate())
        status = child.wait()
        signal.signal(signal.SIGINT, on_interrupt)
        signal.signal(signal.SIGTERM, on_terminate)
    if status != 0:
        raise RuntimeError(f"{Path(str(command[0])).name} ended with status {status}")


def find_peers(rows: list[Row]) -> list[str]:
    """Returns the names and versions of the peers that these rows need."""
    needed = []
    if any(row.table not in ("txn", "healing") for row in rows):
        needed.append((REDIS.title(), [f"{REDIS}-server", f"{REDIS}-cli", f"{REDIS}-benchmark"]))
    if any(row.table == "txn" for row in rows):
        needed.append(("etcd", ["etcd", "etcdctl", "go"]))
    missing = [program for _, programs in needed for program in programs if not shutil.which(program)]
    if "etcd" in dict(needed) and not ETCD_CLIENT.is_dir():
        missing.append("golang-etcd-server-dev")
    if missing:
        raise RuntimeError(f"not installed: {', '.join(missing)}; run scripts/deps.sh --peers")
    return [name + " " + re.findall(r"\d+\.\d+\.\d+", output_of(programs[0], "--version"))[0]
            for name, programs in needed]


def describe_run(options: argparse.Namespace, rows: list[Row]) -> str:
    model = re.findall(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text()) or [platform.machine()]
    memory_gib = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
    commit = output_of("git", "-C", TOP, "rev-parse", "--short", "HEAD") if shutil.which("git") else ""
    text = (f"on {time.strftime('%Y-%m-%d', time.gmtime())} at commit {commit or 'unknown'}, with "
            f"{len(os.sched_getaffinity(0))} processors ({model[0]}), {memory_gib:.0f} GiB of memory and "
            f"{options.records:,} keys.")
    if peers := find_peers(rows):
        text += f" The comparison with {' and '.join(peers)} has {options.rounds} rounds of {options.seconds:g} s."
    if any(row.table == "healing" for row in rows):
        text += f" Healing has {options.healing_rounds} rounds."
    return text


def measure_peers(options: argparse.Namespace, rows: list[Row], work: Path, about: str) -> dict[str, Result]:
    saved = work / "rounds"
    run(TOP / "scripts/bench-peers.sh", options.bin, "--dir", work / "stores", "--save", saved,
        "--records", options.records, "--puts", options.records, "--restart", "--settle", min(10, 5 * options.seconds),
        "--rounds", options.rounds, "--seconds", options.seconds,
        "--only", f"^({'|'.join(row.source for row in rows)})$", go_cache=options.results.parent / "go-cache")
    results = {}
    for row in rows:
        if not (saved / row.source).exists():
            continue  # bench-peers.sh has reported why it left the peer out.
        ours, theirs = ([[float(word) for word in line.split()] for line in (saved / name).read_text().splitlines()]
                        for name in (f"ours: {row.source}", row.source))
        results[row.name] = Result(run=about, peer="etcd" if row.table == "txn" else REDIS.title(),
                                   ours=[line[row.column] / row.divisor for line in ours],
                                   theirs=[line[row.column] / row.divisor for line in theirs],
                                   failed=int(sum(line[-1] for line in ours + theirs)))
    return results


def measure_healing(options: argparse.Namespace, rows: list[Row], work: Path, about: str) -> dict[str, Result]:
    rounds = []
    for number in range(1, options.healing_rounds + 1):
        print(f"healing, round {number} of {options.healing_rounds}", file=sys.stderr)
        run(TOP / "scripts/bench/bench-healing.py", options.bin, "--dir", work / "healing", "--data", work / "loaded",
            "--records", options.records, "--puts", options.records, "--seconds", math.ceil(2.5 * options.seconds),
            "--only", "load", "--json", work / "phases.json")
        rounds.append(json.loads((work / "phases.json").read_text()))
    return {row.name: Result(run=about, peer="Without failures",
                             ours=[phases[row.source]["p99_ms"] for phases in rounds],
                             theirs=[phases["quiet"]["p99_ms"] for phases in rounds],
                             failed=sum(phases[name]["failed"] for phases in rounds for name in ("quiet", row.source)))
            for row in rows}


def measure(options: argparse.Namespace, rows: list[Row], results: dict[str, Result]) -> None:
    """Saves after each part, so that a failure of the second part does not discard the first."""
    about = describe_run(options, rows)
    for row in rows:
        results.pop(row.name, None)
    options.results.parent.mkdir(parents=True, exist_ok=True)
    for part, its_rows in ((measure_peers, [row for row in rows if row.table != "healing"]),
                           (measure_healing, [row for row in rows if row.table == "healing"])):
        if its_rows:
            with tempfile.TemporaryDirectory(prefix="benchmarks-", dir=options.results.parent) as work:
                results.update(part(options, its_rows, Path(work), about))
            options.results.write_text(json.dumps(results, indent=1) + "\n")


def check(results: dict[str, Result], partial: bool) -> None:
    failed = [name for name, result in results.items()
              if result["failed"] or min(result["ours"] + result["theirs"]) <= 0]
    missing = [] if partial else [row.name for row in ROWS if row.name not in results]
    for names, problem in ((failed, "failed operations"), (missing, "no results")):
        if names:
            raise RuntimeError(f"some rows have {problem}; measure them with --only '{'|'.join(names)}'")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, epilog=EPILOG,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bin", type=Path, nargs="?", default=TOP / "build/release", metavar="BIN_DIR",
                        help="directory of the programs (default: build/release)")
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--only", metavar="PATTERN", help="measure only the rows that match this regular expression")
    choice.add_argument("--rewrite", action="store_true", help="measure nothing, and use the saved results")
    parser.add_argument("--partial", action="store_true", help="write the pages even if some rows have no results")
    parser.add_argument("--records", type=int, default=1000000, metavar="N",
                        help="number of keys, and of the overwrites before the restart (default: 1000000)")
    parser.add_argument("--seconds", type=float, default=2, metavar="S", help="length of a measurement (default: 2)")
    parser.add_argument("--rounds", type=int, default=5, metavar="N", help="rounds against the peers (default: 5)")
    parser.add_argument("--healing-rounds", type=int, default=5, metavar="N", help="rounds of healing (default: 5)")
    parser.add_argument("--results", type=Path, default=TOP / "build/benchmarks.json", metavar="FILE",
                        help="the saved results; the stores run in the same directory (default: build/benchmarks.json)")
    parser.add_argument("--page", type=Path, default=TOP / "docs/benchmarks.md", metavar="FILE",
                        help="the page for all tables (default: docs/benchmarks.md)")
    parser.add_argument("--readme", type=Path, default=TOP / "README.md", metavar="FILE",
                        help="the page for the headline table (default: README.md)")
    options = parser.parse_args()
    options.bin, options.results = options.bin.resolve(), options.results.resolve()
    try:
        options.rows = [row for row in ROWS if re.search(options.only or "", row.name)]
    except re.error as error:
        parser.error(f"--only '{options.only}' is not a regular expression: {error}")
    if not options.rows:
        parser.error(f"no row matches '{options.only}'; --help lists the rows")
    if min(options.records, options.seconds, options.rounds, options.healing_rounds) <= 0:
        parser.error("--records, --seconds, --rounds and --healing-rounds must be above 0")
    if not options.rewrite and options.seconds <= WARM_UP_S and any(row.table == "latency" for row in options.rows):
        parser.error(f"the latency rows need --seconds above their warm-up of {WARM_UP_S} s")
    if options.rewrite and not options.results.exists():
        parser.error(f"{options.results} does not exist; run without --rewrite first")
    return options


def main() -> None:
    options = parse_options()
    pages = ((options.page, all_tables), (options.readme, headline_table))
    for page, _ in pages:
        if not BLOCK.search(page.read_text()):
            raise RuntimeError(f"{page} lacks the lines <!-- benchmarks: begin --> and <!-- benchmarks: end -->")
    results: dict[str, Result] = {}
    if (options.only or options.rewrite) and options.results.exists():
        try:
            results = json.loads(options.results.read_text())
        except ValueError:
            raise RuntimeError(f"{options.results} is not a file of results that this program has saved") from None
    if not options.rewrite:
        measure(options, options.rows, results)
    check(results, options.partial)
    print(*all_tables(results), sep="\n\n")
    for page, tables in pages:
        page.write_text(replace_block(page.read_text(), tables(results)))
    print(f"Wrote {options.page} and {options.readme} from {options.results}.", file=sys.stderr)


if __name__ == "__main__":
    try:
        main()
    except (OSError, RuntimeError, json.JSONDecodeError) as error:
        sys.exit(f"benchmarks.py: {error}")
    except KeyboardInterrupt:
        sys.exit(130)
