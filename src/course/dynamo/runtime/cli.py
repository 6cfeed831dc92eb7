"""The commands that the student types. They are spelled as in scripts/cluster.sh."""
from __future__ import annotations

import argparse
import contextlib
import io
import os
import shlex
import subprocess
import sys
import textwrap
import time
from pathlib import Path
from typing import Any

import client
from cluster import JOIN_S
from designs import Design, written_designs
from directory import Directory, Source
from errors import Failure, UsageError
from parsing import names, parse_node
from program import LOOPBACK

DEFAULT_DIR = ".cluster-dynamo"
DEFAULT_FILE = os.environ.get("DYNAMO_FILE", "dynamo.py")  # scripts/lab.sh sets this variable and DYNAMO_COMMAND.
LOG_LINES = 50
# For each command: its arguments, their least and greatest number, its own options, and its help.
COMMANDS: dict[str, tuple[str, int, int, list[str], str]] = {
    "up": ("[FILE]", 0, 1, ["file", "base_port"], "start each design that is written, or restart after an edit"),
    "put": ("KEY VALUE", 2, 2, ["design", "via"], "store a number under a key of letters and digits"),
    "get": ("KEY", 1, 1, ["design", "via"], "print a key's value"),
    "status": ("", 0, 0, ["design"], "show each node's state, its suspects, and its exception"),
    "logs": ("I", 1, 1, ["design"], "follow the log of node I; into a pipe, print all of it and end"),
    "kill": ("I...", 1, 99, ["design"], "crash nodes; they lose all that they have not synced"),
    "start": ("I...", 1, 99, ["design"], "restart nodes"),
    "pause": ("I...", 1, 99, ["design"], "freeze nodes; they keep their memory, and lose their messages"),
    "resume": ("I...", 1, 99, ["design"], "unfreeze nodes"),
    "partition": ("1,2/3,4,5", 1, 1, ["design"], "partition the network; unlisted nodes form one more group"),
    "heal": ("", 0, 0, ["design"], "end the network partition"),
    "add": ("", 0, 0, ["design", "no_wait"], f"add a peer, and give it {JOIN_S} s to receive its keys"),
    "down": ("", 0, 0, [], "stop all nodes, and keep their data"),
    "clean": ("", 0, 0, [], "stop all nodes, and delete their data"),
}
EXAMPLES = (f"up {DEFAULT_FILE}", "put apples 3", "kill 1", "get apples --via 4", "kill 1 --design hub", "clean")


def _join(words: list[str]) -> str:
    return subprocess.list2cmdline(words) if os.name == "nt" else shlex.join(words)


def _program() -> str:
    return os.environ.get("DYNAMO_COMMAND") or _join([Path(sys.executable).stem, sys.argv[0]])


def _line(args: argparse.Namespace, *words: str) -> str:
    return f"{_program()} {_join([*words, *([] if args.dir == DEFAULT_DIR else ['--dir', args.dir])])}"


def _port(text: str) -> int:
    if text != "auto" and not (text.isdecimal() and 1024 <= int(text) <= 65100):
        raise argparse.ArgumentTypeError(f"'{text}' is neither a port from 1024 to 65100 nor auto")
    return 0 if text == "auto" else int(text)


def _nonempty(text: str) -> str:
    if not text:
        raise argparse.ArgumentTypeError("the value is empty")
    return text


def _parse() -> argparse.Namespace:
    commands = "\n".join(f"  {f'{name} {shape}':<21}{text}" for name, (shape, *_, text) in COMMANDS.items())
    examples = "\n".join(f"  {_program()} {example}" for example in EXAMPLES)
    parser = argparse.ArgumentParser(
        prog=_program(), usage="%(prog)s COMMAND [OPTIONS]", formatter_class=argparse.RawDescriptionHelpFormatter,
        description=f"Runs your file of the assignment dynamo as real processes.\n\ncommands:\n{commands}",
        epilog=f"Name a node by its number (2) or its name (n2).\n\nexamples:\n{examples}\n\n"
               "Exit status: 0 success, 1 failure, 2 usage error.")
    parser.add_argument("words", nargs="*", help=argparse.SUPPRESS)
    parser.add_argument("--design", choices=[design.value for design in Design],
                        help="the cluster that the command is for (default: peers, or else hub, or else server)")
    parser.add_argument("--via", metavar="I", type=_nonempty,
                        help="put and get: the peer that takes the request (default: the first that runs)")
    parser.add_argument("--no-wait", action="store_true", default=None, help="add: return at once")
    parser.add_argument("--file", type=_nonempty, help="up: the same as FILE")
    parser.add_argument("--base-port", metavar="P|auto", type=_port,
                        help="up: serve the page on port P, and give the nodes ports up to P + 41 (default: auto)")
    parser.add_argument("--dir", type=_nonempty, default=DEFAULT_DIR,
                        help=f"the directory for the disks and logs (default: {DEFAULT_DIR})")
    args = parser.parse_intermixed_args()
    if not args.words or args.words == ["help"]:
        parser.print_help()
        parser.exit(0 if args.words else 2)
    args.command, *args.words = args.words
    if args.command not in COMMANDS:
        parser.error(f"there is no command '{args.command}'; choose one of: {', '.join(COMMANDS)}")
    shape, least, most, options, _ = COMMANDS[args.command]
    if not least <= len(args.words) <= most:
        parser.error(f"{args.command} takes {f'the arguments {shape}' if shape else 'no arguments'}")
    for option in ("design", "via", "no_wait", "file", "base_port"):
        if getattr(args, option) is not None and option not in options:
            parser.error(f"--{option.replace('_', '-')} does not apply to {args.command}")
    return args


def _crashes(clusters: dict[str, Any]) -> str:
    """Nodes with the same traceback share a paragraph."""
    crashed: dict[tuple[str, str], list[int]] = {}
    for design, cluster in clusters.items():
        for node in cluster["nodes"]:
            if node["error"]:
                crashed.setdefault((design, node["error"]), []).append(node["id"])
    return "".join(f"\n{names(nodes)} of the {design} crashed:\n{textwrap.indent(error, '  ')}\n"
                   for (design, error), nodes in crashed.items())


def _check(answer: dict[str, Any], advice: str = "") -> None:
    if answer["status"] == UsageError.status:
        raise UsageError(answer["message"])
    if answer["status"]:
        raise Failure(f"{answer['message']}\n{_crashes(answer['clusters'])}{advice}".rstrip())


def _send(args: argparse.Namespace, directory: Directory) -> Any:
    answer = client.send(directory, args.command, args.words, args.design or "", args.via or "")
    _check(answer)
    return answer


def _page(directory: Directory) -> str:
    address = directory.address()
    return f"http://{LOOPBACK}:{address.port}/" if address else ""


def _read_source(args: argparse.Namespace) -> Source:
    if args.words and args.file:
        raise UsageError("name the file only once")
    name = args.file or (args.words or [DEFAULT_FILE])[0]
    if not Path(name).is_file():
        raise UsageError(f"there is no file {name}; name your file, as in: {_line(args, 'up', 'FILE')}")
    return Source(name, Path(name).read_text(encoding="utf-8-sig", errors="replace"))


def _up(args: argparse.Namespace, directory: Directory) -> None:
    source = _read_source(args)
    designs = written_designs(source.text, source.name)
    directory.save_source(source)
    kept = (f"\nThe nodes have kept their disks. If you have changed the format of the disk, first run: "
            f"{_line(args, 'clean')}\n") if directory.has_data() else ""
    address = directory.address()
    if address and args.base_port and args.base_port != address.port:
        _stop(directory)
    try:
        answer = client.send(directory, "up")
    except client.NotRunning:
        client.start_supervisor(directory, args.base_port or 0)
        answer = client.send(directory, "up")
    _check(answer, f"{kept}\nCorrect {source.name} and repeat this command, or stop all nodes: {_line(args, 'down')}")
    print(f"These designs of {source.name} are running. After an edit, repeat this command.")
    for design in Design:
        count = len(answer["clusters"][design.value]["nodes"]) if design in designs else 0
        print(f"  {design.value:<8}" + (names(list(range(1, count + 1))) if count else
                                        f"not started, because {design.class_name}.on_request() is empty or missing"))
    others = "; --design chooses another design" if designs[1:] else ""
    print(f"{kept}\nThese commands are for the {designs[-1].value}{others}.")
    for words in (["put", "apples", "3"], ["kill", "1"], ["get", "apples"], ["start", "1"], ["logs", "1"], ["help"]):
        print(f"  {_line(args, *words)}")
    print(f"\nStop all nodes: {_line(args, 'down')}\nIn a browser: {_page(directory)}")


def _status(args: argparse.Namespace, directory: Directory) -> None:
    answer = _send(args, directory)
    clusters = {design: answer["clusters"][design] for design in answer["result"]}
    print("DESIGN  NODE  STATE     PID      PORT   SUSPECTS")
    for design, cluster in clusters.items():
        for node, suspects in zip(cluster["nodes"], answer["result"][design]):
            print(f"{design:<8}n{node['id']:<5}{node['state']:<10}{node.get('pid', '-'):<9}{node.get('port', '-'):<7}"
                  f"{suspects or '-'}")
    for design, cluster in clusters.items():
        if cluster["cut"]:
            print(f"\nThe network of the {design} is partitioned: {cluster['cut']}")
    print(f"{_crashes(clusters)}\nIn a browser: {_page(directory)}")


def _logs(args: argparse.Namespace, directory: Directory) -> None:
    source = directory.source()
    design = Design(args.design) if args.design else written_designs(source.text, source.name)[-1]
    if not directory.nodes(design):
        raise UsageError(f"the design '{design.value}' has never run, and has no logs")
    path = directory.node_folder(design, parse_node(args.words[0], directory.nodes(design)[-1])) / "log"
    lines = path.read_bytes().splitlines(keepends=True)
    position, follows = sum(map(len, lines)), sys.stdout.isatty()
    print(b"".join(lines[-LOG_LINES:] if follows else lines).decode(errors="replace"), end="", flush=True)
    while follows:
        time.sleep(0.2)
        with path.open("rb") as file:  # On Windows, a file that stayed open would make `clean` fail.
            file.seek(position if position <= path.stat().st_size else 0)
            print(file.read().decode(errors="replace"), end="", flush=True)
            position = file.tell()


def _stop(directory: Directory) -> None:
    with contextlib.suppress(client.NotRunning):
        _check(client.send(directory, "down"))
    directory.forget_address()


def _down(args: argparse.Namespace, directory: Directory) -> None:
    _stop(directory)
    print(f"all nodes are stopped; their data is kept in {args.dir}")


def _clean(args: argparse.Namespace, directory: Directory) -> None:
    _stop(directory)
    directory.delete()
    print("deleted")


def _forward(args: argparse.Namespace, directory: Directory) -> None:
    answer = _send(args, directory)
    print(answer["result"], flush=True)
    if _crashes(answer["clusters"]):
        print(f"warning: your code has crashed a node; see: {_line(args, 'status')}", file=sys.stderr)


def _add(args: argparse.Namespace, directory: Directory) -> None:
    print(_send(args, directory)["result"], flush=True)
    if not args.no_wait:
        print(f"waiting for the {JOIN_S} s in which your code moves the keys", flush=True)
        time.sleep(JOIN_S)
        if crashes := _crashes({"peers": client.send(directory, "status")["clusters"]["peers"]}):
            raise Failure(f"the join has failed\n{crashes.rstrip()}")


def main() -> int:
    if isinstance(sys.stdout, io.TextIOWrapper):  # A log may quote letters that the terminal lacks.
        sys.stdout.reconfigure(errors="backslashreplace")
    args = _parse()
    actions = {"up": _up, "status": _status, "logs": _logs, "down": _down, "clean": _clean, "add": _add}
    try:
        directory = Directory(args.dir)
        if args.command != "up":
            directory.require()
        actions.get(args.command, _forward)(args, directory)
        sys.stdout.flush()
        return 0
    except KeyboardInterrupt:
        return 130
    except BrokenPipeError:
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return 141
    except (Failure, OSError) as error:
        advice = f"; start it with: {_line(args, 'up')}" if isinstance(error, client.NotRunning) else ""
        print(f"{args.command}: {error}{advice}", file=sys.stderr)
        return error.status if isinstance(error, Failure) else 1
