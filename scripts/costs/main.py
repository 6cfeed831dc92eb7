#!/usr/bin/env -S python3 -B
"""Prints what each kind of operation costs, and compares that with the tables in the manual.

The exit status is 1 if a count has risen, or if the instructions have risen by more than 5 %. Instructions are
compared only if the programs come from the compiler that the manual names."""

import argparse
import platform
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

import callgrind
import servers
from table import Table

EXAMPLES = """examples:
  make costs
  make costs ARGS=--record
  scripts/costs/main.py ../previous/build/release --only commands --profiles /var/tmp/previous"""
PAGE = Path(__file__).resolve().parents[2] / "docs/benchmarks.md"
COMPILER = re.compile(r"(?<=are those of )\w+ \d+ on \w+")
ROUNDS = 6


def measure_operations(programs: Path, directory: Path, profiled: bool = True) -> Table:
    profile = directory / "costs"
    command = callgrind.command(profile, "--zero-before=measured_operations", "--dump-after=measured_operations")
    command += callgrind.ignoring("observe_view", "node_deadline_us")  # The simulator calls these after every event.
    output = subprocess.check_output([*(command if profiled else []), str(programs / "tests/sim/costs")], text=True)
    table = Table("Operation", ["Messages", "Round trips", "Synced writes", "Instructions"], {})
    for number, line in enumerate(output.splitlines(), 1):
        name, operations, *counts = line.split("\t")
        instructions = sum(callgrind.instructions(Path(f"{profile}.{number}")).values()) if profiled else 0
        table.rows[name] = [*map(float, counts), instructions / int(operations)]
    return table


def measure_commands(programs: Path, directory: Path) -> Table:
    return Table("Command", ["Instructions in the gateway", "Instructions in a replica"],
                 servers.measure(programs, directory, ROUNDS))


PARTS: dict[str, Callable[[Path, Path], Table]] = {"operations": measure_operations, "commands": measure_commands}


def compiler_of(program: Path) -> str:
    content = program.read_bytes()
    found = re.search(rb"(clang) version (\d+)", content) or re.search(rb"(GCC): \([^)]*\) (\d+)", content)
    name = b" ".join(found.groups()).decode().lower() if found else "unknown 0"
    return f"{name} on {platform.machine()}"


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, epilog=EXAMPLES,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=Path, metavar="BIN", help="the directory of a release build")
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--only", choices=PARTS, help="measure only libkv's operations or only Redis commands")
    choice.add_argument("--quick", action="store_true", help="check libkv's operations, except their instructions")
    choice.add_argument("--record", action="store_true", help="write the results into the page")
    parser.add_argument("--page", type=Path, default=PAGE, help="the recorded tables (default: docs/benchmarks.md)")
    parser.add_argument("--profiles", type=Path, metavar="DIR", help="copy the profiles there, for callgrind_annotate")
    return parser.parse_args()


def main() -> int:
    options = parse_options()
    page = options.page.read_text()
    if options.quick:
        return report(list(measure_operations(options.programs, Path(), profiled=False).regressions(page, False)))
    if not shutil.which("valgrind"):
        raise RuntimeError("valgrind is not installed; run scripts/deps.sh --costs")
    compiler = compiler_of(options.programs / "kvd")
    tables = []
    with tempfile.TemporaryDirectory() as directory:
        for part in [options.only] if options.only else PARTS:
            print(f"Counting the {part} ...", file=sys.stderr)
            tables.append(PARTS[part](options.programs.resolve(), Path(directory)))
            print(tables[-1].markdown(), flush=True)
        if options.profiles:
            shutil.copytree(directory, options.profiles, ignore=shutil.ignore_patterns("data", "vgdb*"),
                            dirs_exist_ok=True)
    if options.record:
        for table in tables:
            page = page.replace(table.text_in(page), table.markdown())
        options.page.write_text(COMPILER.sub(compiler, page))
        return 0
    same_compiler = COMPILER.findall(page) == [compiler]
    if not same_compiler:
        print(f"The instructions are not compared, because they were not recorded with {compiler}.")
    return report([line for table in tables for line in table.regressions(page, same_compiler)])


def report(regressions: list[str]) -> int:
    verdict = "If that is intended, run: make costs ARGS=--record" if regressions else "No cost has risen."
    print(*regressions, verdict, sep="\n")
    return 1 if regressions else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (OSError, RuntimeError, subprocess.SubprocessError) as error:
        print(f"costs: {error}", file=sys.stderr)
        sys.exit(2)
    except KeyboardInterrupt:
        sys.exit(130)
