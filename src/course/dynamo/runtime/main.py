"""Runs a student's file of the assignment "dynamo" as real processes. This program has three roles:

    cli.py         a command that the student types
    supervisor.py  one background process, which starts the nodes, carries out the commands and serves the page
    node.py        one node; the nodes exchange their messages directly, and not through the supervisor

pack.py puts these files into a zip archive with the layout of the repository, so the same paths work in both.
"""
from __future__ import annotations

import importlib
import sys

from program import ROLES, SOURCES


def main() -> None:
    sys.path += [str(SOURCES / "course" / folder / "python") for folder in ("bridge", "dynamo")]
    role = ROLES.get(sys.argv[1] if sys.argv[1:] else "", "cli")
    sys.exit(importlib.import_module(role).main())


if __name__ == "__main__":
    main()
