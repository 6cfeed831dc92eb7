"""Lays out a student's Python file as the program that src/course/bridge/process.c starts."""
from __future__ import annotations

import re
import shlex
import shutil
import sys
from pathlib import Path

from assignment import TOP, Assignment, Language

FOLDER = "student"
EXECUTABLE = Path(sys.executable).resolve()
# A sandbox must also contain an interpreter that is installed outside /usr.
INSTALLATION = [path for path in (EXECUTABLE, Path(sys.base_prefix, "lib"), EXECUTABLE.parents[1] / "lib")
                if path.exists()]


def version_advice(error: str) -> list[str]:
    """Returns lines to add to an error that newer syntax or a newer library can cause while a file is loaded."""
    if not re.search(r"\b(Syntax|Import|ModuleNotFound|Attribute|Type)Error\b", error):
        return []
    return [f"This grader runs Python 3.{sys.version_info.minor}. If the file loads in the browser or on another "
            "machine, it needs a newer Python."]


def stage(assignment: Assignment, text: bytes, shown_name: str, folder: Path) -> Path:
    """Returns the program. The new folder is complete in itself, can be moved, and holds no reference solution."""
    folder.mkdir()
    for module in (*TOP.glob("src/course/bridge/python/*.py"), assignment.file("start", Language.PYTHON),
                   *assignment.folder_of(Language.PYTHON).glob(f"{assignment.name}_*.py")):
        shutil.copyfile(module, folder / module.name)
    (folder / "submission").write_bytes(text)
    # The hash seed fixes the order of a set of strings. -S hides the installed packages, which a teacher may lack.
    script = ('#!/bin/sh\nhere=${0%/*}\n'
              f'exec env -i PYTHONHASHSEED=0 {shlex.quote(str(EXECUTABLE))} -Su -X utf8 "$here/bridge_process.py" '
              f'{assignment.name} "$here/submission" {shlex.quote(shown_name)} "$@" </dev/null\n')
    program = folder / "run"
    program.write_bytes(script.encode(errors="replace"))
    program.chmod(0o755)
    return program
