"""Compiles a student's file, and links it into the simulator or into the real programs."""
from __future__ import annotations

import codecs
import fcntl
import os
import shlex
import subprocess
import sys
from pathlib import Path

from assignment import TOP, Assignment, LabError
from limits import run_limited

COMPILE_CPU_SECONDS = 20
DIAGNOSTIC_LINES = 40


class CompileError(Exception):
    """The student's file does not compile or link. The argument is the text to show."""


def _run_tool(command: list[str]) -> subprocess.CompletedProcess[str]:
    # A make that started the grader must not pass its MODE or its job server on to the grader's make.
    environment = {name: value for name, value in os.environ.items() if name not in ("MAKEFLAGS", "MAKELEVEL")}
    return subprocess.run(command, cwd=TOP, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, errors="replace", check=False)


def _tool_output(command: list[str], advice: str = "") -> str:
    try:
        done = _run_tool(command)
    except FileNotFoundError:
        raise LabError(f"{command[0]} is not installed; run scripts/deps.sh") from None
    if done.returncode != 0:
        raise LabError("\n".join([f"{command[0]} failed{advice}:", *done.stdout.splitlines()[-DIAGNOSTIC_LINES:]]))
    return done.stdout


def _defined_symbols(objects: list[str]) -> set[str]:
    listing = _tool_output(["nm", "--extern-only", "--defined-only", *objects])
    return {words[2] for words in map(str.split, listing.splitlines()) if len(words) == 3}


def _shorten(diagnostics: str) -> str:
    return "\n".join(line[:300] for line in diagnostics.splitlines()[:DIAGNOSTIC_LINES])


class Toolchain:
    """The prebuilt parts of one assignment, for one of the targets of course.mk."""

    def __init__(self, assignment: Assignment, build_dir: str, target: str) -> None:
        self._assignment = assignment
        mode = assignment.mode if target == "course-runner" else "release"
        (TOP / build_dir).mkdir(parents=True, exist_ok=True)
        if not (TOP / build_dir / mode / "libsim.a").exists():
            print("Building Gureum first; this takes a minute or two, once.", file=sys.stderr)
        with (TOP / build_dir / "course.lock").open("w") as lock:  # A teacher may run many graders at once.
            fcntl.flock(lock, fcntl.LOCK_EX)
            output = _tool_output(["make", "-f", "scripts/lab/course.mk", f"-j{os.cpu_count() or 1}", f"MODE={mode}",
                                   f"BUILD={build_dir}", f"ASSIGNMENT={assignment.name}", target],
                                  " (if a package is missing, run scripts/deps.sh)")
        lines = (shlex.split(line) for line in output.splitlines() if line.startswith("course "))
        self.settings = {words[1]: words[2:] for words in lines}
        self._interface = _defined_symbols(self.settings["start"])
        self._wraps = sorted(f"-Wl,--wrap={symbol.removeprefix('__wrap_')}"
                             for symbol in _defined_symbols(self.settings["objects"]) if symbol.startswith("__wrap_"))

    def compile(self, source: Path, result: Path) -> str:
        """Returns the compiler's warnings."""
        with source.open("rb") as file:
            if file.read(2) in (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE):
                raise CompileError(f"{source} is encoded in UTF-16. Save the file as UTF-8.")
        # The original header comes first, so that its include guard disables the student's copy, which may be edited.
        command = [*self.settings["compile"], "-include", str(self._assignment.header), "-c", "-o", str(result),
                   "-x", "c", str(source.resolve())]
        outcome = run_limited(command, result.with_suffix(".log"), COMPILE_CPU_SECONDS, dict(os.environ),
                              has_children=True, limit_address_space=True)
        diagnostics = _shorten(outcome.head.replace(f"{source.resolve()}:", f"{source}:"))
        if outcome.status != 0:
            raise CompileError(diagnostics or "The compiler exceeded its limits of time or memory.")
        missing = self._interface - _defined_symbols([str(result)])
        if missing:
            raise CompileError(f"{source} does not define {', '.join(sorted(missing))}. Every function of "
                               f"{self._assignment.header.name} must be present, and must not be static.")
        # The student's helper functions must not replace functions of Gureum that happen to have the same names.
        _tool_output(["objcopy", *(f"--keep-global-symbol={symbol}" for symbol in self._interface), str(result)])
        return diagnostics

    def link(self, objects: list[str], result: Path) -> None:
        done = _run_tool([*self.settings["link"], "-o", str(result), *objects, *self.settings["objects"], *self._wraps,
                          *self.settings["libraries"]])
        if done.returncode != 0:
            raise CompileError(_shorten(done.stdout))
