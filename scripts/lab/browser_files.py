"""Writes course.json for the assignments' web page: the list of assignments, and the Python files that the page needs.

The files are listed by name, so that no solution can reach the page by accident. src/course/editor/editor.mk runs this.
"""
from __future__ import annotations

import json
import re
import sys
import textwrap
from pathlib import Path
from typing import Iterable

from assignment import TOP, Assignment, Language, all_assignments

GRADER = [*(f"scripts/lab/{name}.py"
            for name in ("assignment", "browser", "contrast", "grade", "layers", "plot", "portability", "report",
                         "verdict", "wording")),
          *(f"src/course/bridge/python/{name}.py" for name in ("bridge", "bridge_testbed", "bridge_values"))]
EDITOR_COLUMNS, PANEL_COLUMNS = 86, 68  # on a screen that is 1366 pixels wide


def _narrow(source: str, columns: int) -> str:
    """Refills the prose of docstrings and comments, and leaves code and indented examples as they are."""
    def refill(block: re.Match[str]) -> str:
        prefix = block[1]

        def fill(paragraph: re.Match[str]) -> str:
            text = " ".join(line.removeprefix(prefix).strip() for line in paragraph[0].split("\n"))
            hanging = prefix + "  " if text.startswith("- ") else prefix
            return textwrap.fill(text, columns, initial_indent=prefix, subsequent_indent=hanging,
                                 break_long_words=False, break_on_hyphens=False)

        return re.sub(rf'(?m)^{prefix}\S.*(\n{prefix}(?!"""|- |\d\. )(  )?\S.*)*', fill, block[0])

    source = re.sub(r'(?ms)^( *)""".*?"""', refill, source)
    return re.sub(r"(?m)^( *# ).*(\n\1.*)*", refill, source).replace("  # noqa: F401", "")


def _texts(paths: Iterable[Path]) -> dict[str, str]:
    return {path.name: path.read_text(encoding="utf-8") for path in paths}


def _describe(assignment: Assignment) -> dict[str, object]:
    name = assignment.name
    paths = (assignment.file(stem, Language.PYTHON) for stem in ("start", f"{name}_api", f"{name}_glue"))
    files = _texts(filter(Path.exists, paths))
    return {"name": name, "title": assignment.title, "files": files, "has_c": Language.C in assignment.languages,
            "start": _narrow(files["start.py"], EDITOR_COLUMNS),
            "panels": {"start": _narrow(files["start.py"], PANEL_COLUMNS),
                       "interface": _narrow(files[f"{name}_api.py"], PANEL_COLUMNS)}}


if __name__ == "__main__":
    course = {"grader": _texts(TOP / path for path in GRADER),
              "assignments": [_describe(each) for each in all_assignments() if Language.PYTHON in each.languages]}
    Path(sys.argv[1]).write_text(json.dumps(course), encoding="utf-8")
