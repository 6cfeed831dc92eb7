#!/usr/bin/env -S python3 -B
"""Records the simulated throughput that the first web page shows in its step "Growth". This takes a few minutes."""

import argparse
import json
import math
import subprocess
import sys
from pathlib import Path

MODULE = Path(__file__).resolve().parents[2] / "src/gate/lab/page/growth.js"
HEAD = ("// Requests per second by cluster size. scripts/manual/growth.py writes this file from `kvsim growth`.\n"
        "export const GROWTH = ")
NODES = [5, 10, 20, 50, 100]
TOPOLOGIES = {"centre": "central", "ring": "ring"}
SECONDS = {"central": "1", "ring": "0.2"}  # As in `cluster.sh contrast`. A hub's long queue needs the longer run.
CHECKED_SIZES = 1
TOLERANCE = 0.1


def simulate(programs: Path, topology: str, sizes: list[int]) -> list[int]:
    command = [str(programs / "kvsim"), "growth", "--topology", topology, "--nodes", ",".join(map(str, sizes)),
               "--seconds", SECONDS[topology], "--quiet-seconds", "6", "--json"]
    return [round(json.loads(line)["ops_per_s"]) for line in subprocess.check_output(command).splitlines()]


def check(programs: Path) -> None:
    recorded = json.loads(MODULE.read_text(encoding="utf-8").removeprefix(HEAD).removesuffix(";\n"))
    for name, topology in TOPOLOGIES.items():
        for nodes, old, new in zip(NODES, recorded[name], simulate(programs, topology, NODES[:CHECKED_SIZES])):
            if not math.isclose(old, new, rel_tol=TOLERANCE):
                sys.exit(f"{topology} with {nodes} nodes reaches {new} requests per second, but the page shows {old}; "
                         f"run scripts/manual/growth.py {programs}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, epilog="example: scripts/manual/growth.py build/release")
    parser.add_argument("programs", type=Path, metavar="DIR", help="the directory that contains kvsim")
    parser.add_argument("--check", action="store_true",
                        help="write nothing, and fail if the figures of the smallest clusters are outdated")
    options = parser.parse_args()
    if options.check:
        check(options.programs)
        return
    figures = {name: simulate(options.programs, topology, NODES) for name, topology in TOPOLOGIES.items()}
    MODULE.write_text(f"{HEAD}{json.dumps({'nodes': NODES, **figures})};\n", encoding="utf-8")


if __name__ == "__main__":
    try:
        main()
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"growth.py: {error}")
