"""Grades one file: runs the stages in order, and adds up the points. It imports nothing that starts a process."""
from __future__ import annotations

import contextlib
import enum
import hashlib
import math
import re
import tempfile
import unicodedata
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING, Callable, Iterator, Protocol

from assignment import CompileError, LabError, Language
from contrast import Contrast, read_figures
from verdict import WEEKLY_STAGES, Check, Stage, Verdict
from wording import Wording

if TYPE_CHECKING:
    from build import Toolchain

WEIGHTS = {Stage.UNIT: 40, Stage.SCENARIOS: 30, Stage.SEEDS: 20, Stage.BUDGET: 10,
           Stage.ELECTION: 30, Stage.REPLICATION: 40, Stage.RECOVERY: 30,
           Stage.SERVER: 10, Stage.HUB: 10, Stage.RING: 20, Stage.QUORUMS: 20, Stage.HANDOFF: 20, Stage.REPAIR: 20}
PASS_SCORE = 50
UNSAFE_SCORE_MAX = 40  # in percent, of a weekly stage or else of the whole assignment
UNIT_CPU_SECONDS = 2
SIMULATION_CPU_SECONDS = 15
DIAGRAM_CPU_SECONDS = 15
TOTAL_CPU_SECONDS = 40
LIMITS_PER_STAGE = 3  # Each check that exceeds a limit is slow, and more of them would tell the student nothing new.


class Effort(Protocol):
    @property
    def cpu_seconds(self) -> float: ...

    @property
    def exceeded(self) -> object: ...


class Runner(Protocol):
    """runner.py runs the checks as processes, and browser.py runs them as WebAssembly."""

    def checks(self) -> list[Check]: ...

    def run(self, check: Check, seed: int, cpu_seconds: int) -> Verdict: ...

    def draw(self, check: Check, seed: int, cpu_seconds: int) -> tuple[str, Effort]: ...


class Stop(enum.Enum):
    NEVER = enum.auto()
    AT_FAILURE = enum.auto()
    AT_VIOLATION = enum.auto()
    AT_MILESTONE = enum.auto()  # at the first failure that rules out a pass by itself, or that is in a weekly stage

    def applies_to(self, failure: CheckResult) -> bool:
        if self is Stop.AT_MILESTONE:
            return bool(failure.violated or failure.check.milestone or failure.check.stage in WEEKLY_STAGES)
        return self is Stop.AT_FAILURE or (self is Stop.AT_VIOLATION and bool(failure.violated))


@dataclass(frozen=True)
class Options:
    student: str = ""
    secret: str | None = None
    only: str | None = None
    seed: int | None = None
    diagrams: int = 0  # how many failures to draw
    time_factor: int = 1
    one_seed: bool = False
    stop: Stop = Stop.NEVER
    wording: Wording = Wording()
    stages: tuple[int, ...] = ()    # the only stages to run, counted from 1
    due: int | None = None          # No hint speaks of a weekly stage after this one.
    contrast: tuple[str, ...] = ()  # the designs of contrast.py to measure, if the assignment has them


@dataclass
class CheckResult:
    check: Check
    runs: int
    passed: int = 0
    verdict: Verdict | None = None  # of the first violation of safety, or the first failure, or the last run
    seed: int | None = None         # of that verdict
    skipped: str = ""               # why some or all runs were left out
    hint: str = ""                  # for that verdict

    @property
    def violated(self) -> str:
        return self.verdict.violated if self.verdict else ""

    @property
    def status(self) -> str:
        if self.verdict and not self.verdict.passed:
            return "failed"
        return "passed" if self.passed == self.runs else "skipped"


@dataclass
class StageResult:
    stage: Stage
    max_points: float
    checks: list[CheckResult]
    withheld: str = ""  # why the checks that pass earn nothing

    def worth(self, result: CheckResult) -> float:
        return self.max_points * result.check.weight / sum(other.check.weight for other in self.checks)

    def credit(self, result: CheckResult) -> float:
        """Returns the fraction of its worth that the check has earned."""
        return 0 if self.withheld else result.passed / result.runs

    @property
    def is_weekly(self) -> bool:
        return self.stage in WEEKLY_STAGES

    @property
    def violations(self) -> list[CheckResult]:
        return [result for result in self.checks if result.violated]

    @property
    def unsafe_points_max(self) -> float:
        return self.max_points * UNSAFE_SCORE_MAX / 100

    @property
    def points(self) -> float:
        earned = sum(result.check.weight * self.credit(result) for result in self.checks)
        points = self.max_points * earned / sum(result.check.weight for result in self.checks)
        return min(points, self.unsafe_points_max) if self.is_weekly and self.violations else points

    @property
    def has_passed_run(self) -> bool:
        return any(result.passed for result in self.checks)

    @property
    def complete(self) -> bool:
        return all(result.status == "passed" for result in self.checks)


@dataclass
class Grade:
    compile_error: str = ""
    warnings: str = ""
    newer_syntax: str = ""  # the warning of portability.py
    stages: list[StageResult] = field(default_factory=list)
    system_access: list[str] = field(default_factory=list)
    missing: list[str] = field(default_factory=list)  # the functions that the starting file's stubs replace
    diagrams: dict[str, str] = field(default_factory=dict)  # HTML pages, by the name of the check
    why_no_diagram: str = ""
    ticket: str = ""
    variant: str = ""  # what the ticket has chosen, such as "bug report 3"
    cpu_seconds: float = 0.0
    unreached: CheckResult | StageResult | None = None  # the first evidence that a milestone is missing
    contrast: Contrast = field(default_factory=dict)

    @property
    def complete(self) -> bool:
        return not self.compile_error and all(stage.complete for stage in self.stages)

    @property
    def is_weekly(self) -> bool:
        return any(stage.is_weekly for stage in self.stages)

    @property
    def max_points(self) -> float:
        """Returns 100, unless only some stages were chosen."""
        return round(sum(stage.max_points for stage in self.stages), 1)

    @property
    def points(self) -> int:
        """Returns a percentage of `max_points`. Only a file that passes every check gets 100."""
        if self.complete:
            return 100
        return min(99, round(100 * sum(stage.points for stage in self.stages) / (self.max_points or 100)))

    @property
    def score(self) -> int:
        """Half of 99 points is below PASS_SCORE. Unlike a cap, halving still rewards each further milestone."""
        score = self.points // 2 if self.unreached else self.points
        return min(score, UNSAFE_SCORE_MAX) if self.violations and not self.is_weekly else score

    @property
    def mark(self) -> tuple[float, float]:
        """Returns the points and their maximum, on the scale of the whole assignment, which has 100."""
        if self.max_points in (0, 100):
            return self.score, 100
        return round(sum(stage.points for stage in self.stages), 1), self.max_points

    @property
    def violations(self) -> list[CheckResult]:
        return [result for result in self.failures if result.violated]

    @property
    def failures(self) -> list[CheckResult]:
        return [result for stage in self.stages for result in stage.checks if result.status == "failed"]


OnStage = Callable[[Grade, StageResult], None]  # is called as soon as a stage has its result


def ticket(student: str, secret: str | None) -> str:
    """Returns the id that chooses the same bug of hunt without the secret. src/course/hunt/checks.c knows its form."""
    student = unicodedata.normalize("NFC", student)
    if secret is None or not student:
        return student
    student = re.sub(r":[0-9a-f]{6}$", "", student)
    digest = hashlib.sha256(f"{secret}\0ticket\0{student}".encode(errors="surrogateescape")).hexdigest()
    return f"{student}:{digest[:6]}"


def _seeds(check: Check, options: Options) -> list[int]:
    if options.seed is not None:
        return [options.seed]
    numbers = range(1, (1 if options.one_seed else check.seeds) + 1)
    if options.secret is None:
        return list(numbers)
    # Six bytes, because some readers of JSON keep only 53 bits of a number.
    texts = (f"{options.secret}\0{check.name}\0{number}".encode(errors="surrogateescape") for number in numbers)
    return [int.from_bytes(hashlib.sha256(text).digest()[:6], "big") for text in texts]


def _plan(checks: list[Check], options: Options) -> list[StageResult]:
    stages = sorted({check.stage for check in checks if check.stage in WEIGHTS})
    total = sum(WEIGHTS[stage] for stage in stages)
    if max(options.stages, default=0) > len(stages):
        raise LabError(f"there is no stage {max(options.stages)}; choose one from 1 to {len(stages)}")
    stages = [stages[number - 1] for number in options.stages] or stages
    checks = [check for check in checks if check.stage in stages]
    chosen = [check for check in checks if options.only in (None, check.name)]
    if not chosen:
        raise LabError(f"there is no check '{options.only}'; choose one of: {', '.join(c.name for c in checks)}")
    return [StageResult(stage, 100 * WEIGHTS[stage] / total,
                        [CheckResult(check, len(_seeds(check, options))) for check in chosen if check.stage == stage])
            for stage in sorted({check.stage for check in chosen})]


def _drawing_order(failures: list[CheckResult]) -> list[CheckResult]:
    """The stages take turns, and violations of safety come first. Failures that differ only in numbers count once."""
    distinct: dict[str, tuple[int, CheckResult]] = {}
    for result in sorted(failures, key=lambda failure: not failure.violated):
        if result.verdict and result.verdict.drawable:
            turn = sum(other.check.stage == result.check.stage for _, other in distinct.values())
            distinct.setdefault(re.sub(r"\d+", "", result.verdict.message), (turn, result))
    return [result for _, result in sorted(distinct.values(), key=lambda entry: entry[0])]


def _why_nothing_to_draw(failures: list[CheckResult]) -> str:
    if not failures or not (verdict := failures[0].verdict):
        return "no check failed"
    name = failures[0].check.name
    if verdict.kind == "wrong_result":
        return verdict.undrawn or f"the check {name} exchanged no messages"
    return f"the check {name} {'exceeded a limit' if verdict.hit_limit else 'crashed'}"


def _reason_to_withhold(stage: StageResult, first: StageResult) -> str:
    """The rest of Gureum can carry a simulation although the student's functions do next to nothing.

    Only the unit cases show that the progress is the student's. Simulations still run, to find violations of safety.
    """
    passed, needed = sum(result.status == "passed" for result in first.checks), len(first.checks) // 2 + 1
    if first.stage != Stage.UNIT or stage is first or passed >= needed:
        return ""
    return (f"The later stages earn points once {needed} of the {len(first.checks)} unit cases pass. "
            f"Your code passes {passed}.")


def _first_unreached(stages: list[StageResult]) -> CheckResult | StageResult | None:
    """The budget is no milestone, because it runs only for a file that has passed everything else."""
    for stage in stages:
        for result in stage.checks:
            if result.check.milestone and result.status != "passed":
                return result
        if stage.stage != Stage.BUDGET and round(2 * stage.points - stage.max_points, 6) <= 0:
            return stage
    return None


class _Grading:
    def __init__(self, runner: Runner, options: Options, grade: Grade) -> None:
        self._runner, self._options, self._grade = runner, options, grade

    def _seconds_left(self) -> int:
        return math.ceil(TOTAL_CPU_SECONDS * self._options.time_factor - self._grade.cpu_seconds)

    def _reason_to_skip(self, stage: StageResult) -> str:
        earlier = [other for other in self._grade.stages if other.stage < stage.stage]
        if earlier and not earlier[-1].has_passed_run and not stage.is_weekly:
            return "no check of the previous stage passed"
        if stage.stage == Stage.BUDGET and not all(other.complete for other in earlier):
            return "the budget counts only after all other checks have passed"
        if any(self._options.stop.applies_to(failure) for failure in self._grade.failures):
            return "an earlier check failed"
        if sum(1 for result in stage.checks if result.verdict and result.verdict.hit_limit) >= LIMITS_PER_STAGE:
            return f"{LIMITS_PER_STAGE} checks of this stage exceeded a limit"
        if self._seconds_left() <= 0:
            return f"grading has used up its {TOTAL_CPU_SECONDS * self._options.time_factor} s of CPU time"
        return ""

    def _hint(self, check: Check, verdict: Verdict) -> str:
        """A simulation's own hint assumes that the unit cases pass. Otherwise that hint may point the wrong way."""
        if verdict.kind != "wrong_result":
            return ""
        failed_units = [result.check.name for result in self._grade.failures if result.check.stage == Stage.UNIT]
        if not verdict.hint and check.stage != Stage.UNIT and failed_units:
            return f"Make the unit case {failed_units[0]} pass first. This failure may have the same cause."
        hint = verdict.hint or check.hint
        # Later stages change the peers, and can therefore break stage 3, but they leave the server and the hub alone.
        if due := 2 if check.stage in (Stage.SERVER, Stage.HUB) else self._options.due:
            hint = re.sub(rf" From stage [{due + 1}-9],.*", "", hint)
        return self._options.wording.text(hint)

    def run_check(self, stage: StageResult, result: CheckResult) -> None:
        limit = (UNIT_CPU_SECONDS if stage.stage == Stage.UNIT else SIMULATION_CPU_SECONDS) * self._options.time_factor
        for seed in _seeds(result.check, self._options):
            result.skipped = self._reason_to_skip(stage)
            if result.skipped:
                return
            verdict = self._runner.run(result.check, seed, min(limit, max(UNIT_CPU_SECONDS, self._seconds_left())))
            verdict = self._options.wording.verdict(verdict)
            self._grade.cpu_seconds += verdict.cpu_seconds
            self._grade.variant = self._grade.variant or verdict.variant
            result.passed += verdict.passed
            if result.status != "failed" or (verdict.violated and not result.violated):
                result.verdict, result.seed, result.hint = verdict, seed, self._hint(result.check, verdict)
            if verdict.hit_limit:
                return

    def measure(self, check: Check, source: str) -> None:
        verdict = self._runner.run(check, 1, SIMULATION_CPU_SECONDS * self._options.time_factor)
        self._grade.cpu_seconds += verdict.cpu_seconds
        self._grade.contrast[check.name] = read_figures(check.name, verdict, source)

    def draw_failures(self) -> None:
        grade, seconds = self._grade, float(DIAGRAM_CPU_SECONDS * self._options.time_factor)
        reason = _why_nothing_to_draw(grade.failures)
        for result in _drawing_order(grade.failures):
            if len(grade.diagrams) == self._options.diagrams or seconds <= 0:
                break
            assert result.seed is not None
            page, outcome = self._runner.draw(result.check, result.seed, math.ceil(seconds))
            seconds -= outcome.cpu_seconds
            if page:
                grade.diagrams[result.check.name] = self._options.wording.page(page)
            elif outcome.exceeded:
                reason = f"drawing {result.check.name} exceeded a limit; try --time-factor 3"
                break
            else:
                reason = f"{result.check.name} did not fail in the same way when it was repeated"
        grade.why_no_diagram = "" if grade.diagrams else f"There is no diagram: {reason}."


def run_checks(runner: Runner, source: str, options: Options, grade: Grade, on_stage: OnStage) -> None:
    """Fills in the grade. `source` is the text that the runner has loaded, if that is Python."""
    checks = runner.checks()
    grade.stages = _plan(checks, options)
    grading = _Grading(runner, options, grade)
    for stage in grade.stages:
        stage.withheld = _reason_to_withhold(stage, grade.stages[0])
        for result in stage.checks:
            grading.run_check(stage, result)
        on_stage(grade, stage)
    # Some stages or one check are only a part of the assignment, and neither pass nor fail.
    if len(grade.stages) > 1 and not options.stages and not grade.is_weekly:
        grade.unreached = _first_unreached(grade.stages)
    for check in checks:
        if check.stage == Stage.CONTRAST and check.name in options.contrast:
            grading.measure(check, source)
    if options.diagrams:
        grading.draw_failures()


@contextlib.contextmanager
def grading_of(toolchain: Toolchain, source: Path, options: Options,
               on_stage: OnStage = lambda grade, stage: None) -> Iterator[Callable[[Options], Grade]]:
    """Compiles the file once, for the student of `options`. Provides a function that grades it any number of times."""
    student, language = ticket(options.student, options.secret), Language.of(source)
    wording = Wording(toolchain.assignment.name, language)

    def grade_with(chosen: Options) -> Grade:
        grade = Grade(warnings=compiled.warnings, system_access=compiled.system_access, ticket=student,
                      missing=compiled.missing)
        chosen = replace(chosen, wording=wording, time_factor=chosen.time_factor * language.time_factor)
        run_checks(runner, compiled.python_source, chosen, grade, on_stage)
        return grade

    with tempfile.TemporaryDirectory(prefix="gureum-grade-") as name:
        try:
            runner, compiled = toolchain.build_runner(source, Path(name).resolve(), student)
        except CompileError as error:
            rejected = Grade(compile_error=str(error), why_no_diagram="There is no diagram: no check has run.")
            yield lambda chosen: rejected
        else:
            yield grade_with


def grade_file(toolchain: Toolchain, source: Path, options: Options,
               on_stage: OnStage = lambda grade, stage: None) -> Grade:
    with grading_of(toolchain, source, options, on_stage) as grade_with:
        return grade_with(options)
