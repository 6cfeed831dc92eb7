"""Searches all that a Python student can be shown for the names of C, and prints TAP.

The texts of the checks are the string literals of their sources, so the search also covers hints that no test provokes.
"""
import functools
import importlib
import re
import sys

from assignment import TOP, Language, all_assignments
from wording import PYTHON_NAMES, Wording

COURSE = TOP / "src/course"
C_WORDS = (r"\b(?:structs?|enum|NULL|qsort|printf|malloc|unsigned|pointers?|arrays?|header|u?int\d+_t|size_t|env_)\b"
           r"|In C,|\w+\.[ch]\b|\w+\[\]|\bout\[|\{(?:[\da-z_%]+, |0\})|\b(?:got|expected|[Rr]eturns?) (?:true|false)\b")
# The bridge rules these faults out, or reports them in its own words.
ONLY_C_CAUSES = ("raft_start() returned NULL", "raft_start() returned the same pointer", "sibling_count is")
C_TOKEN = r'''(?s)/\*.*?\*/|#include[^\n]*|static_assert.*?;|'(?:\\.|[^'])'|((?:"(?:\\.|[^"\\])*"\s*)+)'''


def report(claim, faults):
    print(f"{'not ' if faults else ''}ok - {claim}", *(f"#   {fault}" for fault in faults), sep="\n")


def literals(paths):
    for path in paths:
        for adjacent in filter(None, re.findall(C_TOKEN, path.read_text())):
            yield "".join(re.findall(r'"((?:\\.|[^"\\])*)"', adjacent))


def resolves(name, modules):
    """Whether a name such as Outcome.WAIT or env.send exists in one of the modules."""
    path = re.sub(r"^env\b", "Env", name).split(".")
    return any(functools.reduce(lambda owner, part: getattr(owner, part, None), path, module) is not None
               for module in modules)


def load(assignment):
    sys.modules.pop("start", None)
    sys.path.insert(0, str(assignment.folder_of(Language.PYTHON)))
    return [importlib.import_module(name) for name in ("start", f"{assignment.name}_api")]


def examine(assignment):
    name, wording, modules = assignment.name, Wording(assignment.name, Language.PYTHON), load(assignment)
    on_testbed = "testbed = yes" in (assignment.folder / "assignment.ini").read_text()
    header_path = assignment.header if assignment.header.exists() else COURSE / "testbed/env.h"
    header = re.sub(C_TOKEN, "", header_path.read_text())
    python = "".join(assignment.file(stem, Language.PYTHON).read_text() for stem in ("start", f"{name}_api"))
    only_c = set(re.findall(r"\w+", header)) - set(re.findall(r"\w+", python))

    def c_names(text):
        """An ordinary word, such as "from", counts as a name only between backticks."""
        words = re.findall(r"\w+_\w+|(?<=`)\w+(?=`)", text)
        return [*re.findall(C_WORDS, text), *(word for word in words if word in only_c)]

    # The editor removes these list items (src/course/editor/page/manual.js).
    handout = re.sub(r"(?m)^- In C, .*(\n  .*)*", "", assignment.handout.read_text())
    report(f"{name}: the handout has no name of C", c_names(re.sub(r"\]\(.*?\)", "]", handout)))

    sources = [path for folder in (name, "harness", "bridge", *["testbed"] * on_testbed)
               for path in sorted((COURSE / folder).glob("*.[ch]")) if path.stem not in ("start", "solution")]
    texts = [wording.text(text) for text in literals(sources) if not text.startswith(ONLY_C_CAUSES)]
    report(f"{name}: nor has any hint or message", [f"{c_names(text)}: {text}" for text in texts if c_names(text)])

    # Messages also take the names of functions from __func__. Python has no counterpart of raft_free().
    functions = set(re.findall(r"(?m)^\w.*?(\w+)\(", header)) & only_c - {"raft_free"}
    functions -= set() if assignment.header.exists() else {"env_refuse"}
    wanted = [*map(wording.text, functions), *(new for new in PYTHON_NAMES.get(name, {}).values() if "." in new)]
    report(f"{name}: Python has every translated name", [new for new in wanted if not resolves(new, modules)])


for each in all_assignments():
    if Language.PYTHON in each.languages:
        examine(each)
