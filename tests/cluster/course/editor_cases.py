"""usage: editor_cases.py BUILD FOLDER ASSIGNMENT

Writes FOLDER/ASSIGNMENT.json: the Python reference and its mistakes, each with its grade from the native grader."""
import json
import os
import sys
from pathlib import Path

from assignment import Language, find_assignment
from build import Toolchain
from grade import Options, grade_file
from report import grade_json
from variants import read_mistakes

build, folder, name = sys.argv[1:]
assignment = find_assignment(name)
toolchain = Toolchain(assignment, build, "course-runner")
solution = assignment.file("solution", Language.PYTHON)
sources = {"reference": solution.read_text()}
mistakes = read_mistakes(solution.with_name("mistakes.txt"))
for mistake in mistakes[::max(1, len(mistakes) // 4)]:  # The browser needs a minute for a long assignment.
    sources[mistake.name] = mistake.apply(sources["reference"])

os.chdir(folder)  # Messages then name the file as the page does.
file, cases = Path(f"{name}.py"), []
for title, source in sources.items():
    file.write_text(source)
    cases.append({"title": title, "source": source, **grade_json(grade_file(toolchain, file, Options()), Path())})
    file.with_suffix(".json").write_text(json.dumps(cases))
