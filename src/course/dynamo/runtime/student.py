"""Loads the student's file, and explains its failures."""
from __future__ import annotations

import __future__
import linecache
import sys
import traceback
from types import ModuleType
from typing import Any

from bridge_values import RuleError
from designs import Design


def create(source: str, filename: str, design: Design, env: object, node: int, members: list[int]) -> Any:
    # A traceback must quote the code that runs, although the student may have edited the file since.
    linecache.cache[filename] = (len(source), None, [f"{line}\n" for line in source.split("\n")], filename)
    module = sys.modules["student"] = ModuleType("student")  # dataclasses look a class up through its module.
    # The grader also defers annotations, whatever the version of Python.
    exec(compile(source, filename, "exec", __future__.annotations.compiler_flag, dont_inherit=True), vars(module))
    if design is Design.PEERS:
        return module.Peer(env, node, members)
    return module.Hub(env, members[1:]) if design is Design.HUB and node == 1 else module.Server(env)


def explain(error: BaseException, frames: traceback.StackSummary, filename: str) -> str:
    """Returns a traceback without the runtime's frames, unless no frame is the student's."""
    shown = [frame for frame in frames if frame.filename == filename] or list(frames)
    cause = [str(error)] if isinstance(error, RuleError) else traceback.format_exception_only(type(error), error)
    return "".join(["Traceback (most recent call last):\n", *traceback.format_list(shown), *cause]).rstrip()
