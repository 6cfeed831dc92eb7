"""Tests an assignment itself: its reference solution, its starting file, and incomplete, faulty and lazy files."""
from __future__ import annotations

import contextlib
import re
import tempfile
from dataclasses import replace
from pathlib import Path
from typing import Iterator

from assignment import Assignment, Language
from build import Toolchain
from grade import PASS_SCORE, Grade, Options, Stop, grade_file, grading_of
from report import TITLES
from variants import Mistake, read_mistakes, without_each_function
from verdict import Check

MISTAKES_MIN = {Language.C: 5, Language.PYTHON: 3}
LAZY_KINDS = ("constant", "stateless", "silent")
LAZY_POINTS_MAX = 15

Claims = Iterator[tuple[str, str]]  # each claim, and the evidence against the claim or ""


def read_lazy(path: Path) -> dict[str, str]:
    """Returns source files by name. The text before the first line `lazy: NAME` is common to all of them."""
    common, *parts = re.split(r"(?m)^lazy: (\w+)$", path.read_text(encoding="utf-8"))
    return {name: common + text for name, text in zip(parts[::2], parts[1::2])}


def lazy_objection(grade: Grade) -> str:
    """A file that is rejected, or that crashes in the first stage, has a low score for the wrong reason."""
    objections = [f"{result.check.name}: {result.verdict.message}" for result in grade.failures
                  if result in grade.stages[0].checks and result.verdict and result.verdict.kind != "wrong_result"]
    objections += [f"{TITLES[stage.stage]}: {stage.points:.1f} of {stage.max_points:.1f} points"
                   for stage in grade.stages if round(3 * stage.points - stage.max_points, 6) > 0]
    if grade.points > LAZY_POINTS_MAX:
        objections.append(f"it earns {grade.points} points")
    return grade.compile_error or "\n".join(objections)


def incomplete_objection(grade: Grade) -> str:
    """A rejected file would prove nothing about the checks. Finished weekly stages may suffice to pass."""
    is_enough = grade.complete if grade.is_weekly else grade.score >= PASS_SCORE
    failed = ", ".join(result.check.name for result in grade.failures) or "no check"
    return grade.compile_error or (f"it scores {grade.score}, and fails {failed}" if is_enough else "")


def unproven_hints(checks: list[Check], mistakes: list[Mistake], first_failures: set[str]) -> list[str]:
    """Returns the checks that have a hint, but no mistake that shows that they notice what the hint describes."""
    proven = first_failures.union(*(mistake.also + mistake.fails for mistake in mistakes))
    return [check.name for check in checks if check.hint and check.name not in proven]


def unguarded_rules(handout: str, mistakes: list[Mistake]) -> list[str]:
    """Compares the mistakes' quotations with the rules, which are the handout's list items and bold phrases."""
    text = re.sub(r"\n  ", " ", handout[handout.index("## The rules"):handout.index("## Reading")])
    rules = [" ".join(rule.split()) for rule in re.findall(r"(?m)^- .*|\*\*[^*]+\*\*", text)]
    plain = " ".join(text.replace("*", "").split())
    return [*(f"no mistake breaks: {rule}" for rule in rules
              if not any(mistake.rule and mistake.rule in rule.replace("*", "") for mistake in mistakes)),
            *(f"{mistake.name} lacks a check, or a quotation from the handout" for mistake in mistakes
              if not (mistake.check and mistake.rule and mistake.rule in plain))]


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


def _why_not_found(grade: Grade) -> str:
    """After a crash or at a limit, the student sees no hint."""
    verdicts = [result.verdict for result in grade.failures if result.verdict]
    return "" if verdicts and verdicts[0].kind == "wrong_result" else _first_failure(grade)


class _Verifier:
    def __init__(self, assignment: Assignment, language: Language, toolchain: Toolchain, options: Options) -> None:
        self._assignment, self._language, self._toolchain, self._options = assignment, language, toolchain, options
        self._solution = assignment.file("solution", language).read_text(encoding="utf-8")
        self._quick = options.one_seed
        self.first_failures: set[str] = set()  # the checks whose message or hint has described a mistake

    @contextlib.contextmanager
    def _file(self, text: str) -> Iterator[Path]:
        with tempfile.TemporaryDirectory(prefix="gureum-verify-") as work:
            source = Path(work) / f"{self._assignment.name}{self._language.value}"
            source.write_text(text, encoding="utf-8")
            yield source

    def lazy_submissions(self) -> Claims:
        submissions = read_lazy(self._assignment.folder_of(self._language) / "lazy.txt")
        yield ("there is a lazy submission of each kind",
               "\n".join(f"{kind} is missing" for kind in LAZY_KINDS if kind not in submissions))
        for name, text in submissions.items():
            with self._file(text) as source:
                grade = grade_file(self._toolchain, source, self._options)
            yield (f"the lazy submission {name} earns at most {LAZY_POINTS_MAX} points, and a third of any stage "
                   f"(it earns {grade.points})", lazy_objection(grade))

    def missing_functions(self, show_scores: bool) -> Claims:
        """A score needs all checks, whereas the first missing milestone already proves the claim."""
        start = self._assignment.file("start", self._language).read_text(encoding="utf-8")
        variants = without_each_function(self._solution, start, self._language)
        yield "the solution completes functions of the starting file", "" if variants else "none was recognised"
        options = replace(self._options, stop=Stop.NEVER if show_scores else Stop.AT_MILESTONE)
        for name, text in variants.items():
            with self._file(text) as source:
                grade = grade_file(self._toolchain, source, options)
            score = f" (it scores {grade.score})" if show_scores else ""
            verb = "loses points" if grade.is_weekly else "does not pass"
            yield f"the solution without {name}() {verb}{score}", incomplete_objection(grade)

    def mistake(self, mistake: Mistake) -> Claims:
        subject = f"the mistake {mistake.name}"
        # Only a run of all checks shows that none of them reports a violation, and --quick has no time for that.
        thorough = mistake.kind in ("safety", "unfinished") or (mistake.kind and not self._quick)
        options = replace(self._options, stop=Stop.AT_VIOLATION if thorough else Stop.AT_FAILURE, one_seed=False)
        if mistake.student:
            options = replace(options, student=mistake.student, secret=None)  # A secret would replace the ticket.
        with self._file(mistake.apply(self._solution)) as source, \
                grading_of(self._toolchain, source, options) as grade_with:
            grade = grade_with(replace(options, only=mistake.check))
            failure = _first_failure(grade)
            caught = grade.failures and mistake.says and mistake.says in " ".join(failure.split())
            yield f"{subject} fails with '{mistake.says}'", "" if caught else failure
            if caught:
                self.first_failures.add(grade.failures[0].check.name)
            if mistake.kind:
                yield (f"{subject} {'violates' if mistake.unsafe else 'does not violate'} safety",
                       _wrong_class(grade, mistake.unsafe))
            if mistake.kind == "unfinished":
                yield f"{subject} does not pass (it scores {grade.score})", incomplete_objection(grade)
            for name in mistake.also:
                grade = grade_with(replace(options, only=name))
                yield f"{name} also finds {subject}", _why_not_found(grade) or _wrong_class(grade, mistake.unsafe)
            for name in mistake.fails:
                grade = grade_with(replace(options, only=name, stop=Stop.AT_FAILURE))
                yield f"{name} fails {subject}", _why_not_found(grade)


def verify(assignment: Assignment, language: Language, toolchain: Toolchain, options: Options) -> Claims:
    """Yields each claim about the assignment, and the evidence against the claim or ""."""
    reference = grade_file(toolchain, assignment.file("solution", language), options)
    yield (f"the reference solution scores 100 ({reference.cpu_seconds:.1f} s of CPU time)",
           reference.warnings if reference.complete else _first_failure(reference))
    grade = grade_file(toolchain, assignment.file("start", language), options)
    passed = [result.check.name for stage in grade.stages for result in stage.checks if result.passed]
    yield ("the starting file compiles without warnings and scores 0",
           grade.compile_error or grade.warnings or (f"it passes {', '.join(passed)}" if passed else ""))
    yield "the starting file does not violate safety", _wrong_class(grade, unsafe=False)
    yield "the handout exists", "" if assignment.handout.exists() else f"{assignment.handout} is missing"
    verifier = _Verifier(assignment, language, toolchain, options)
    tests_checks = language is assignment.languages[0]  # All languages have the same checks.
    if tests_checks:
        yield from verifier.lazy_submissions()
    if tests_checks or not options.one_seed:
        yield from verifier.missing_functions(show_scores=tests_checks and not options.one_seed)
    mistakes = read_mistakes(assignment.folder_of(language) / "mistakes.txt")
    yield (f"there are at least {MISTAKES_MIN[language]} typical mistakes",
           "" if len(mistakes) >= MISTAKES_MIN[language] else f"there are {len(mistakes)}")
    if assignment.is_weekly:
        yield ("a check and a mistake guard each rule of the handout",
               "\n".join(unguarded_rules(assignment.handout.read_text(encoding="utf-8"), mistakes)))
    for mistake in mistakes:
        yield from verifier.mistake(mistake)
    if tests_checks:
        checks = [result.check for stage in reference.stages for result in stage.checks]
        yield ("each check with a hint fails a mistake", "\n".join(
            f"no mistake names {name}" for name in unproven_hints(checks, mistakes, verifier.first_failures)))
