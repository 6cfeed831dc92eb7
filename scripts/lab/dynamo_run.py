"""`lab.sh run dynamo`, which hands over to the program in src/course/dynamo/runtime/."""
from __future__ import annotations

import argparse
import os
import shlex
import sys
from typing import NoReturn

from assignment import TOP, LabError, find_assignment

EXAMPLES = """examples:
  scripts/lab.sh run quorum               start five nodes of Gureum that contain your code
  scripts/lab.sh run dynamo               start your server, your hub and your peers
  scripts/lab.sh run dynamo put apples 3
  scripts/lab.sh run dynamo kill 1
  scripts/lab.sh run dynamo get apples
  scripts/lab.sh run dynamo help          list all commands of dynamo, and their options"""


def add_dynamo_arguments(run: argparse.ArgumentParser) -> None:
    run.add_argument("--design", help="only for dynamo: server, hub or peers (default: the last of these that runs)")
    run.add_argument("--via", metavar="I", help="only for dynamo: the peer that takes a put or get")
    # PARSER takes the rest of the line, with the runtime's own options, from the first word that is no option.
    run.add_argument("words", metavar="COMMAND", nargs=argparse.PARSER, default=[],
                     help="only for dynamo: up (default), put, get, kill, start, status, logs, down and more"
                     ).required = False
    run.epilog, run.formatter_class = EXAMPLES, argparse.RawDescriptionHelpFormatter


def hand_over_dynamo(args: argparse.Namespace, command: str) -> None:
    """Returns only if the assignment is another one."""
    if args.name == "dynamo":
        _execute(args, command)
    if args.words or args.design or args.via:
        raise LabError(f"only dynamo takes a command, --design or --via; scripts/cluster.sh controls the nodes of "
                       f"{args.name}")


def _execute(args: argparse.Namespace, command: str) -> NoReturn:
    if args.language:
        find_assignment(args.name).require(args.language)
    given = {"file": args.file, "dir": args.dir, "base-port": args.base_port, "design": args.design, "via": args.via}
    options = [f"--{name}={value}" for name, value in given.items() if value is not None]
    settings = {"DYNAMO_COMMAND": shlex.join([command, "run", "dynamo"]), "DYNAMO_FILE": "assignments/dynamo.py"}
    program = TOP / "src" / "course" / "dynamo" / "runtime" / "main.py"
    os.execve(sys.executable, [sys.executable, "-B", str(program), *options, *(args.words or ["up"])],
              {**os.environ, **settings})
