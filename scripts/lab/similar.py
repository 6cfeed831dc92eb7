"""Finds near copies with sim_c, which compares tokens and so ignores names, comments and layout."""
from __future__ import annotations

import contextlib
import io
import itertools
import re
import subprocess
import tempfile
import tokenize
from dataclasses import dataclass
from pathlib import Path

from assignment import Assignment, LabError, Language
from build import SOURCE_BYTES_MAX

PROGRAM = "sim_c"
NEAR_COPY_PERCENT = 80
UNTOUCHED_PERCENT = 70  # A file with so much of the starting file has too little work of its own to compare.
# sim_c tells only the keywords of C apart, so each keyword of Python becomes some token of C.
C_TOKENS = {"def": "void", "class": "struct", "elif": "else if", "and": "&&", "or": "||", "not": "!", "in": "case",
            "is": "==", "None": "default", "True": "signed", "False": "unsigned", "lambda": "auto", "import": "extern",
            "try": "do", "except": "switch", "raise": "goto", "del": "volatile", "//": "/", "//=": "/="}
C_LAYOUT = {tokenize.NEWLINE: ";\n", tokenize.INDENT: "{", tokenize.DEDENT: "}"}


@dataclass(frozen=True)
class NearCopy:
    assignment: str
    student: str
    other: str | None  # None is the reference solution.
    percent: int


def python_as_c(text: str) -> str:
    """Drops comments and strings, including docstrings. The result ends at a token that is not Python."""
    words = [";\n"]
    with contextlib.suppress(tokenize.TokenError, SyntaxError):
        for token in tokenize.generate_tokens(io.StringIO(text).readline):
            if token.type in (tokenize.NAME, tokenize.NUMBER, tokenize.OP):
                words.append(C_TOKENS.get(token.string, token.string))
            elif token.type in C_LAYOUT and not (token.type == tokenize.NEWLINE and words[-1] in C_LAYOUT.values()):
                words.append(C_LAYOUT[token.type])
    return " ".join(words)


def _shares(program: str, files: list[Path]) -> dict[tuple[int, int], int]:
    """Maps (i, j) to the percentage of files[i] that also occurs in files[j]."""
    with tempfile.TemporaryDirectory(prefix="gureum-similar-") as work:
        names = [str(number) for number in range(len(files))]  # A student's name could confuse the output.
        for name, path in zip(names, files):
            with path.open(encoding="ascii", errors="ignore") as file:
                text = file.read(SOURCE_BYTES_MAX) + "\n"
            Path(work, name).write_text(python_as_c(text) if path.suffix == ".py" else text, encoding="ascii")
        done = subprocess.run([program, "-p", "-e", "-s", "-a", "-T", "-t1", *names], cwd=work, capture_output=True,
                              text=True, errors="replace", check=False)
    if done.returncode != 0:
        raise LabError(f"{PROGRAM} failed: {done.stderr.strip()}")
    return {(int(i), int(j)): int(percent)
            for i, percent, j in re.findall(r"(?m)^(\d+) consists for (\d+) % of (\d+) material", done.stdout)}


def _pairs(program: str, assignment: Assignment, submissions: dict[str, Path], language: Language) -> list[NearCopy]:
    students = [student for student, path in submissions.items() if Language.of(path) is language]
    solution, start = assignment.file("solution", language), assignment.file("start", language)
    if not students:
        return []
    files = [*(submissions[student] for student in students), *([solution] if solution.exists() else [])]
    shares = _shares(program, [*files, start])
    given = [shares.get((i, len(files)), 0) for i in range(len(files))]

    def copied(i: int, j: int) -> int:
        """Discounts the starting file, which all students share."""
        return 100 * (shares.get((i, j), 0) - given[i]) // (100 - given[i])

    # The higher of the two directions counts, so that padding does not hide a copy.
    return [NearCopy(assignment.name, students[i], students[j] if j < len(students) else None,
                     max(copied(i, j), copied(j, i)))
            for i, j in itertools.combinations(range(len(files)), 2) if max(given[i], given[j]) < UNTOUCHED_PERCENT]


def near_copies(program: str, assignment: Assignment, submissions: dict[str, Path]) -> list[NearCopy]:
    """Compares the files of each language among themselves."""
    pairs = (pair for language in assignment.languages for pair in _pairs(program, assignment, submissions, language))
    return sorted((pair for pair in pairs if pair.percent >= NEAR_COPY_PERCENT), key=lambda pair: -pair.percent)
