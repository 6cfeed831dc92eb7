#!/usr/bin/env python3
"""Fails if a call cycle of the node, its acceptor, libkv or the gateway exceeds scripts/check/call-cycles.txt.

A cycle is a set of objects in which each one reaches all the others through the symbols that it uses, so a reader
cannot study one of them alone. The script also fails if an object calls into one of the gateway's fronts from outside.
Run this script at the top of the source tree, or through `make cycles`.
"""
import argparse
import subprocess
import sys
from pathlib import Path

PARTS = {
    "the node": "src/server/node",
    "the acceptor": "src/server/acceptor",
    "libkv": "src/client",
    "the gateway": "src/gate",
}
# A folder, and the only other folders of its part that may use its symbols. The includes do not prove this, because any
# header may declare a function that another folder defines.
CALLERS = {
    "src/gate/redis/": (),
    "src/gate/http/": (),
    "src/gate/lab/": (),
    "src/gate/httpd/": ("src/gate/http/", "src/gate/lab/"),
}
RECORD = Path("scripts/check/call-cycles.txt")
HEADER = "# The call cycles, one per paragraph. `make cycles` checks them, and `make cycles ARGS=--record` writes them."

# For each source file, the other files of its part that it uses, and one of the symbols through which it does.
Graph = dict[str, dict[str, str]]


def read_graph(objects: Path, folder: str) -> Graph:
    sources = {str(objects / path.with_suffix(".o")): str(path) for path in sorted(Path(folder).rglob("*.c"))}
    if not sources:
        sys.exit(f"check-cycles.py: there are no sources in {folder}; run the script at the top of the source tree")
    result = subprocess.run(["nm", "-A", "--extern-only", "--format=posix", *sources], capture_output=True, text=True)
    if result.returncode != 0:
        sys.exit(f"{result.stderr}check-cycles.py: cannot read the objects of {folder}; build them with make cycles")
    definitions, uses = {}, []
    for line in result.stdout.splitlines():
        path, _, rest = line.rpartition(": ")
        symbol, kind = rest.split()[:2]
        if kind == "U":
            uses.append((sources[path], symbol))
        else:
            definitions[symbol] = sources[path]
    graph: Graph = {source: {} for source in sources.values()}
    for source, symbol in uses:
        if symbol in definitions:
            graph[source].setdefault(definitions[symbol], symbol)
    return graph


def cycles_of(graph: Graph) -> list[set[str]]:
    reach = {source: set(used) for source, used in graph.items()}
    for middle in graph:
        for reached in reach.values():
            if middle in reached:
                reached |= reach[middle]
    cycles = {frozenset(other for other in reach[source] if source in reach[other]) for source in graph}
    return sorted((set(cycle) for cycle in cycles if cycle), key=min)


def report_growth(part: str, graph: Graph, cycle: set[str], recorded: set[str]) -> None:
    print(f"A call cycle of {part} has grown from {len(recorded)} to {len(cycle)} objects. These have joined it:")
    for source in sorted(cycle - recorded):
        uses = [f"{other} ({graph[source][other]})" for other in sorted(cycle) if other in graph[source]]
        users = [f"{other} ({graph[other][source]})" for other in sorted(cycle) if source in graph[other]]
        print(f"  {source}\n    uses {', '.join(uses)}\n    is used by {', '.join(users)}")


def forbidden_calls(graph: Graph) -> list[str]:
    return [f"{source} may not use {symbol}, which {target} defines; see docs/internals/gateway.md, Layout."
            for source, used in graph.items() for target, symbol in used.items() for folder, callers in CALLERS.items()
            if target.startswith(folder) and not source.startswith((folder, *callers))]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--record", action="store_true", help=f"write the present cycles to {RECORD}")
    parser.add_argument("objects", type=Path, help="the directory of the objects, such as build/release/obj")
    options = parser.parse_args()
    graphs = {part: read_graph(options.objects, folder) for part, folder in PARTS.items()}
    cycles = [(part, cycle) for part, graph in graphs.items() for cycle in cycles_of(graph)]
    if options.record:
        paragraphs = ["\n".join([f"# {part}", *sorted(cycle)]) for part, cycle in cycles]
        RECORD.write_text("\n\n".join([HEADER, *paragraphs]) + "\n")
    paragraphs = RECORD.read_text().split("\n\n")
    records = [{line for line in text.splitlines() if line.startswith("src/")} for text in paragraphs]

    grown = False
    for part, cycle in cycles:
        # Only the size counts, so that a file may be renamed.
        recorded = max(records, key=lambda record: len(record & cycle))
        if not recorded & cycle:
            recorded = set()
        if len(cycle) > len(recorded):
            report_growth(part, graphs[part], cycle, recorded)
            grown = True
        else:
            note = "; it has shrunk, so run make cycles ARGS=--record" if len(cycle) < len(recorded) else ""
            print(f"{part}: a cycle of {len(cycle)} of {len(graphs[part])} objects{note}")
    if grown:
        print("Remove the calls in one direction, for example by returning a result instead of calling back.\n"
              "If the cycle must grow, run make cycles ARGS=--record, and give the reason in the commit.")
    forbidden = [call for graph in graphs.values() for call in forbidden_calls(graph)]
    for call in forbidden:
        print(call)
    return int(grown or bool(forbidden))


if __name__ == "__main__":
    sys.exit(main())
