#!/usr/bin/env -S python3 -B
"""Writes the manual's lists of options, Redis commands and metrics from the programs themselves.

A page marks each list with the comments <!-- generated: NAME --> and <!-- end -->. Text outside the marks stays.
The commands' differences from Redis come from redis-differences.txt, beside this program."""

import argparse
import difflib
import json
import os
import re
import socket
import subprocess
import sys
import textwrap
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, BinaryIO

EXAMPLES = """examples:
  make manual
  scripts/manual/generate.py build/release --check"""
TOP = Path(__file__).resolve().parents[2]
PAGES = ("options.md", "commands.md", "metrics.md")
DIFFERENCES = Path(__file__).resolve().with_name("redis-differences.txt")
MARKED = re.compile(r"(<!-- generated: (.+?) -->\n).*?(<!-- end -->)", re.DOTALL)
STATISTIC = re.compile(r'X\((\w+), (COUNTER|GAUGE)\w*,[^"]*("(?:[^"\\]|\\.)*")\)')
OPTION = re.compile(r"(?m)^( +(?:-\w, )?--\S+)(\s+).*\n(?: {20}.*\n)*")  # One option, with its description.
OPTION_NAMES = re.compile(r"(?m)^ +\[--.*\n")  # In kvcli's overview, below each command.
DEPRECATED_SUFFIX = "_support"  # Nodes still report these constants, but the manual omits them.
START_S = 60
# The help would otherwise follow the user's language and layout, and the servers the user's cluster.
ENVIRONMENT = {"PATH": os.environ.get("PATH", ""), "LC_ALL": "C.UTF-8"}


def table(heading: list[str], rows: Iterable[Iterable[str]]) -> str:
    lines = [" | ".join(cell.replace("|", "\\|") for cell in row) for row in [heading, *rows]]
    return f"| {lines[0]} |\n|{'---|' * len(heading)}\n" + "".join(f"| {line} |\n" for line in lines[1:])


def help_text(*command: str | Path) -> str:
    return f"```text\n{subprocess.check_output(command, env=ENVIRONMENT, text=True)}```\n"


def without_repeats(text: str, command: str, described: dict[str, str]) -> str:
    """Replaces a long description that an earlier command has too by that command's name, which `described` records."""
    def shorten(option: re.Match[str]) -> str:
        first = described.setdefault(option[0], command)
        is_kept = first == command or option[0].count("\n") == 1
        return option[0] if is_kept else f"{option[1]}{option[2]}See {first}.\n"

    return OPTION.sub(shorten, text)


def kvcli_commands(kvcli: Path) -> str:
    overview = subprocess.check_output([kvcli, "help"], env=ENVIRONMENT, text=True)
    names = re.findall(r"(?m)^[a-z]+", overview)
    described: dict[str, str] = {}
    sections = {name: without_repeats(help_text(kvcli, "help", name), name, described) for name in names}
    return "\n".join(f"### kvcli {name}\n\n{text}" for name, text in sections.items())


def free_ports(count: int) -> list[int]:
    sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    ports = [held.getsockname()[1] for held in sockets]
    for held in sockets:
        held.close()
    return ports


@contextmanager
def server(*command: str | Path) -> Iterator[None]:
    """Runs a gateway or DNS server whose only node refuses connections. It needs no cluster to describe itself."""
    with socket.socket() as node:
        node.bind(("127.0.0.1", 0))
        nodes = f"--nodes=127.0.0.1:{node.getsockname()[1]}"
        with subprocess.Popen([*command, nodes, "--log=error"], env=ENVIRONMENT) as process:
            try:
                yield
            finally:
                process.kill()


@contextmanager
def reply_to(port: int, request: str) -> Iterator[BinaryIO]:
    deadline = time.monotonic() + START_S
    while True:
        try:
            connection = socket.create_connection(("127.0.0.1", port), START_S)
            break
        except ConnectionRefusedError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.05)
    with connection, connection.makefile("rb") as reply:
        connection.sendall(request.encode())
        yield reply


def read_resp(reply: BinaryIO) -> Any:
    line = reply.readline().decode().rstrip()
    if line.startswith("*"):
        return [read_resp(reply) for _ in range(int(line[1:]))]
    if line.startswith("$"):
        return reply.read(int(line[1:]) + 2)[:-2].decode()
    raise RuntimeError(f"the gateway's reply to COMMAND DOCS has the unexpected line {line!r}")


def redis_differences() -> dict[str, list[str]]:
    text = re.sub(r"(?m)^#.*\n", "", DIFFERENCES.read_text(encoding="utf-8"))
    differences: dict[str, list[str]] = {}
    for entry in text.strip().split("\n\n"):
        names, *lines = entry.splitlines()
        for name in names.split():
            differences.setdefault(name, []).extend(lines)
    return differences


def command_group(title: str, differences: dict[str, str]) -> str:
    """Lists all commands of the group. Those with the same difference share a row."""
    names: dict[str, list[str]] = {}
    for name, difference in differences.items():
        names.setdefault(difference, []).append(f"`{name}`")
    same = names.pop("", [])
    parts = [f"## {title}\n"]
    if same:
        parts.append(textwrap.fill(f"As in Redis: {', '.join(same)}.", 120) + "\n")
    if rows := [[", ".join(row), text] for text, row in names.items()]:
        parts.append(table(["Commands", "Difference from Redis"], rows))
    return "\n".join(parts)


def redis_commands(port: int) -> str:
    with reply_to(port, "COMMAND DOCS\r\n") as reply:
        docs = read_resp(reply)
    differences = redis_differences()
    groups: dict[str, dict[str, str]] = {}
    for name, pairs in zip(docs[::2], docs[1::2]):
        fields = dict(zip(pairs[::2], pairs[1::2]))
        groups.setdefault(fields["group"], {})[name.upper()] = " ".join(differences.pop(name.upper(), []))
    if differences:
        raise RuntimeError(f"{DIFFERENCES.name} names {next(iter(differences))}, which is no command of the gateway")
    return "\n".join(command_group(title, commands) for title, commands in sorted(groups.items()))


def tables_by_type(rows: Iterable[tuple[str, str, str]]) -> str:
    """Each row has a metric's name, its type and its meaning."""
    types: dict[str, list[list[str]]] = {}
    for name, kind, meaning in rows:
        types.setdefault(kind.capitalize(), []).append([f"`{name}`", meaning])
    return "\n".join(table([kind, "Meaning"], metrics) for kind, metrics in sorted(types.items()))


def series(port: int) -> str:
    with reply_to(port, "GET /metrics HTTP/1.0\r\nHost: localhost\r\n\r\n") as reply:
        found = re.findall(r"(?m)^# HELP (\w+) (.*)\n# TYPE \1 (\w+)", reply.read().decode())
    if not found:
        raise RuntimeError(f"port {port} exports no metrics")
    return tables_by_type((name, kind, meaning) for name, meaning, kind in found)


def statistics() -> dict[str, str]:
    """No single node reports all statistics, because some need a hub, TLS or several data centres."""
    header = (TOP / "src/model/stats.h").read_text().replace("\\\n", "")
    groups = {name: STATISTIC.findall(body) for name, body in re.findall(r"(?m)^#define (\w+)\(X\)(.*)", header)}
    return {group: tables_by_type((name, kind, json.loads(meaning)) for name, kind, meaning in rows
                                  if not name.endswith(DEPRECATED_SUFFIX))
            for group, rows in groups.items() if rows}


def collect_lists(programs: Path) -> dict[str, str]:
    described: dict[str, str] = {}
    lists = {name: without_repeats(help_text(programs / name, "--help"), name, described)
             for name in ("kvd", "kvgate", "kvdns", "kvcerts", "kvcli")}
    lists["kvcli"] = OPTION_NAMES.sub("", lists["kvcli"])
    lists["kvcli commands"] = kvcli_commands(programs / "kvcli")
    redis, http, dns, metrics = free_ports(4)
    with server(programs / "kvgate", f"--redis={redis}", f"--http={http}"):
        lists["Redis commands"] = redis_commands(redis)
        lists["gateway series"] = series(http)
    with server(programs / "kvdns", f"--listen={dns}", f"--metrics={metrics}"):
        lists["DNS series"] = series(metrics)
    return lists | statistics()


def fill(page: str, lists: dict[str, str]) -> str:
    """Removes the lists that the page uses from `lists`."""
    def replace(mark: re.Match[str]) -> str:
        if mark[2] not in lists:
            raise RuntimeError(f"a page marks the list '{mark[2]}', which is unknown or used twice")
        return f"{mark[1]}\n{lists.pop(mark[2])}\n{mark[3]}"

    return MARKED.sub(replace, page)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, epilog=EXAMPLES,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=Path, metavar="BIN", help="the directory of the built programs")
    parser.add_argument("--check", action="store_true", help="write nothing, and exit with 1 if a page is outdated")
    parser.add_argument("--pages", type=Path, default=TOP / "docs/reference", metavar="DIR",
                        help="the directory of the pages (default: docs/reference)")
    options = parser.parse_args()
    lists = collect_lists(options.programs.resolve())
    old = {path: path.read_text(encoding="utf-8") for path in (options.pages / name for name in PAGES)}
    new = {path: fill(text, lists) for path, text in old.items()}
    if lists:
        raise RuntimeError(f"no page has the mark <!-- generated: {next(iter(lists))} -->; add a section for that list")
    outdated = [path for path in old if old[path] != new[path]]
    for path in outdated:
        if options.check:
            print(*difflib.unified_diff(old[path].splitlines(), new[path].splitlines(), n=0, lineterm=""), sep="\n")
            print(f"{path} is outdated; run make manual")
        else:
            path.write_text(new[path], encoding="utf-8")
            print(f"wrote {path}")
    return int(options.check and bool(outdated))


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (OSError, RuntimeError, subprocess.CalledProcessError) as error:
        print(f"generate.py: {error}", file=sys.stderr)
        sys.exit(2)
