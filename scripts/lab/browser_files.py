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
            for name in ("assignment", "browser", "code_size", "contrast", "grade", "layers", "plot", "portability",
                         "report", "verdict", "wording")),
          *(f"src/course/bridge/python/{name}.py" for name in ("bridge", "bridge_testbed", "bridge_values"))]
COLUMNS = 76  # src/course/editor/page/style.css sizes the font so that a line of this length fits.


def _narrow(source: str) -> str:
    """Refills the prose of docstrings and comments. Code and indented examples must be short enough already."""
    def lift_comment(line: re.Match[str]) -> str:
        indent, code, comment = line.groups()
        above = textwrap.fill(comment, COLUMNS, initial_indent=f"{indent}# ", subsequent_indent=f"{indent}# ")
        return f"{above}\n{indent}{code}" if len(line[0]) > COLUMNS else line[0]

    def refill(block: re.Match[str]) -> str:
        prefix = block[1]

        def fill(paragraph: re.Match[str]) -> str:
            text = " ".join(line.removeprefix(prefix).strip() for line in paragraph[0].split("\n"))
            marker = re.match(r"- |\d\. ", text)
            hanging = prefix + " " * (marker.end() if marker else 0)
            return textwrap.fill(text, COLUMNS, initial_indent=prefix, subsequent_indent=hanging,
                                 break_long_words=False, break_on_hyphens=False)

        return re.sub(rf'(?m)^{prefix}\S.*(\n{prefix}(?!"""|- |\d\. )(  )?\S.*)*', fill, block[0])

    source = re.sub(r'(?ms)^( *)""".*?"""', refill, source)
    source = re.sub(r"(?m)^( *# ).*(\n\1.*)*", refill, source).replace("  # noqa: F401", "")
    return re.sub(r"(?m)^( *)([^#\s].*?)  # (.*)", lift_comment, source)


def _texts(paths: Iterable[Path]) -> dict[str, str]:
    return {path.name: path.read_text(encoding="utf-8") for path in paths}


def _describe(assignment: Assignment) -> dict[str, object]:
    name = assignment.name
    paths = (assignment.file(stem, Language.PYTHON) for stem in ("start", f"{name}_api", f"{name}_glue"))
    files = _texts(filter(Path.exists, paths))
    return {"name": name, "title": assignment.title, "files": files,
            "start": _narrow(files["start.py"]), "interface": _narrow(files[f"{name}_api.py"])}


if __name__ == "__main__":
    course = {"grader": _texts(TOP / path for path in GRADER),
              "assignments": [_describe(each) for each in all_assignments() if Language.PYTHON in each.languages]}
    Path(sys.argv[1]).write_text(json.dumps(course), encoding="utf-8")
