"""Tests an assignment itself: its reference solution, its starting file, typical mistakes and lazy submissions."""
from __future__ import annotations

import re
import tempfile
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Iterator

from assignment import Assignment, LabError, Language
from build import Toolchain
from grade import Grade, Options, Stop, grade_file
from report import TITLES

MISTAKES_MIN = {Language.C: 5, Language.PYTHON: 3}
LAZY_KINDS = ("constant", "stateless", "silent")
LAZY_SCORE_MAX = 15


@dataclass
class Edit:
    old: list[str] = field(default_factory=list)
    new: list[str] = field(default_factory=list)


@dataclass
class Mistake:
    name: str
    says: str = ""
    unsafe: bool | None = None  # None: the mistake states no class
    also: str = ""
    check: str | None = None    # the only check to run
    edits: list[Edit] = field(default_factory=list)

    def apply(self, solution: str) -> str:
        lines = solution.splitlines()
        for edit in self.edits:
            stripped = [line.strip() for line in lines]
            starts = [i for i in range(len(lines)) if stripped[i:i + len(edit.old)] == edit.old]
            if len(starts) != 1:
                raise LabError(f"mistake {self.name}: '{edit.old[0]}' occurs {len(starts)} times, not once")
            indent = lines[starts[0]].partition(edit.old[0])[0]
            lines[starts[0]:starts[0] + len(edit.old)] = [indent + line.removeprefix(" ") for line in edit.new]
        return "\n".join(lines) + "\n"


def read_mistakes(path: Path) -> list[Mistake]:
    mistakes: list[Mistake] = []
    previous = ""
    for number, line in enumerate(path.read_text(encoding="utf-8").splitlines(), 1):
        if line.startswith("mistake:"):
            mistakes.append(Mistake(line.partition(":")[2].strip()))
        elif mistakes and line.startswith("check:"):
            mistakes[-1].check = line.partition(":")[2].strip()
        elif mistakes and line.startswith("says:"):
            mistakes[-1].says = line.partition(":")[2].strip()
        elif mistakes and line.strip() in ("class: safety", "class: other"):
            mistakes[-1].unsafe = line.strip() == "class: safety"
        elif mistakes and line.startswith("also:"):
            mistakes[-1].also = line.partition(":")[2].strip()
        elif mistakes and line.startswith("-"):
            if not previous.startswith("-"):
                mistakes[-1].edits.append(Edit())
            mistakes[-1].edits[-1].old.append(line[1:].strip())
        elif mistakes and mistakes[-1].edits and line.startswith("+"):
            mistakes[-1].edits[-1].new.append(line[1:])
        elif line.strip() and not line.startswith("#"):
            raise LabError(f"{path}:{number}: expected 'mistake:', 'says:', 'class: safety', 'class: other', "
                           "'also:', 'check:', '-' or '+'")
        previous = line
    return mistakes


def read_lazy(assignment: Assignment) -> dict[str, str]:
    """Returns C files by name. The text before the first line `lazy: NAME` is common to all of them."""
    common, *parts = re.split(r"(?m)^lazy: (\w+)$", (assignment.folder / "lazy.txt").read_text(encoding="utf-8"))
    return {name: common + text for name, text in zip(parts[::2], parts[1::2])}


def lazy_objection(grade: Grade) -> str:
    """A file that is rejected, or that crashes in the first stage, has a low score for the wrong reason."""
    objections = [f"{result.check.name}: {result.verdict.message}" for result in grade.failures
                  if result in grade.stages[0].checks and result.verdict and result.verdict.kind != "wrong_result"]
    objections += [f"{TITLES[stage.stage]}: {stage.points:.1f} of {stage.max_points:.1f} points"
                   for stage in grade.stages if round(3 * stage.points - stage.max_points, 6) > 0]
    if grade.score > LAZY_SCORE_MAX:
        objections.append(f"the score is {grade.score}")
    return grade.compile_error or "\n".join(objections)


def verify_lazy(assignment: Assignment, toolchain: Toolchain, options: Options) -> Iterator[tuple[str, str]]:
    submissions = read_lazy(assignment)
    yield ("there is a lazy submission of each kind",
           "\n".join(f"{kind} is missing" for kind in LAZY_KINDS if kind not in submissions))
    with tempfile.TemporaryDirectory(prefix="gureum-verify-") as work:
        for name, text in submissions.items():
            source = Path(work) / f"{name}.c"
            source.write_text(text, encoding="utf-8")
            grade = grade_file(toolchain, source, options)
            yield (f"the lazy submission {name} scores at most {LAZY_SCORE_MAX}, and a third of any stage "
                   f"(it scores {grade.score})", lazy_objection(grade))


def _first_failure(grade: Grade) -> str:
    for result in grade.failures:
        if result.verdict:
            return f"{result.check.name} (seed {result.seed}): {result.verdict.message} Hint: {result.hint}"
    return grade.compile_error or f"the score is {grade.score}, and no check failed"


def _wrong_class(grade: Grade, unsafe: bool | None) -> str:
    if unsafe is None or unsafe == bool(grade.violations):
        return ""
    found = [f"{result.check.name} reports a violation of {result.violated}" for result in grade.violations]
    return "\n".join(found) or "no check reports a violation of safety"


def _verify_mistake(mistake: Mistake, source: Path, toolchain: Toolchain,
                    options: Options) -> Iterator[tuple[str, str]]:
    # Only a run of all checks shows that none of them reports a violation, and --quick has no time for that.
    thorough = mistake.unsafe or (mistake.unsafe is not None and not options.one_seed)
    options = replace(options, stop=Stop.AT_VIOLATION if thorough else Stop.AT_FAILURE, one_seed=False)
    grade = grade_file(toolchain, source, replace(options, only=mistake.check))
    failure = _first_failure(grade)
    caught = grade.failures and mistake.says and mistake.says in " ".join(failure.split())
    yield f"the mistake {mistake.name} fails with '{mistake.says}'", "" if caught else failure
    if mistake.unsafe is not None:
        yield (f"the mistake {mistake.name} {'violates' if mistake.unsafe else 'does not violate'} safety",
               _wrong_class(grade, mistake.unsafe))
    if mistake.also:
        grade = grade_file(toolchain, source, replace(options, only=mistake.also))
        yield (f"{mistake.also} also finds the mistake {mistake.name}",
               _wrong_class(grade, mistake.unsafe) if grade.failures else _first_failure(grade))


def verify(assignment: Assignment, language: Language, toolchain: Toolchain,
           options: Options) -> Iterator[tuple[str, str]]:
    """Yields each claim about the assignment, and the evidence against the claim or ""."""
    solution = assignment.file("solution", language)
    grade = grade_file(toolchain, solution, options)
    yield (f"the reference solution scores 100 ({grade.cpu_seconds:.1f} s of CPU time)",
           grade.warnings if grade.complete else _first_failure(grade))
    grade = grade_file(toolchain, assignment.file("start", language), options)
    passed = [result.check.name for stage in grade.stages for result in stage.checks if result.passed]
    yield ("the starting file compiles without warnings and scores 0",
           grade.compile_error or grade.warnings or (f"it passes {', '.join(passed)}" if passed else ""))
    yield "the starting file does not violate safety", _wrong_class(grade, unsafe=False)
    yield "the handout exists", "" if assignment.handout.exists() else f"{assignment.handout} is missing"
    if language is Language.C:  # All languages have the same checks.
        yield from verify_lazy(assignment, toolchain, options)
    mistakes = read_mistakes(assignment.folder_of(language) / "mistakes.txt")
    yield (f"there are at least {MISTAKES_MIN[language]} typical mistakes",
           "" if len(mistakes) >= MISTAKES_MIN[language] else f"there are {len(mistakes)}")
    with tempfile.TemporaryDirectory(prefix="gureum-verify-") as work:
        for mistake in mistakes:
            source = Path(work) / f"{assignment.name}{language.value}"
            source.write_text(mistake.apply(solution.read_text(encoding="utf-8")), encoding="utf-8")
            yield from _verify_mistake(mistake, source, toolchain, options)
