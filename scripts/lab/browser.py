"""The grader inside Pyodide. src/course/editor/page/worker.js calls it, and provides the Host."""
from __future__ import annotations

import contextlib
import io
import json
import signal
import sys
import traceback
from dataclasses import dataclass
from pathlib import Path
from types import FrameType
from typing import Any, Iterator, NoReturn, Protocol

from assignment import Language
from bridge import ENDLESS, Session, failure
from contrast import DESIGNS, contrast_svg, contrast_text
from grade import Grade, Options, run_checks
from plot import MeasurementError, availability_svg, availability_text, read_availability
from portability import newer_syntax
from report import TITLES, grade_json, mark_text, remarks
from verdict import Check, Records, Stage, Verdict, parse_checks, parse_records, parse_verdict, printable
from wording import Wording

# A page can measure only wall time, and Python is slower here, so the limits are wider than on the command line.
TIME_FACTOR = 5 * Language.PYTHON.time_factor
PICTURE_SECONDS = 300
OUTPUT_LINES = 200
OUTPUT_CHARACTERS = 1 << 16


class Host(Protocol):
    def run(self, arguments: str, seconds: int) -> Any:
        """Runs the runner. The result has the attributes of runProgram() in process.js, and `seconds`."""

    def post(self, message: str) -> None:
        """Sends a JSON object to the page."""


class _Interrupted(BaseException):
    """Leaves an endless loop. It is no Exception, so that the student's handlers let it pass."""


class _Output(io.StringIO):
    """Keeps only the end of what is printed."""

    def write(self, text: str) -> int:
        if self.tell() > 2 * OUTPUT_CHARACTERS:
            tail = self.getvalue()[-OUTPUT_CHARACTERS:]
            self.truncate(self.seek(0))
            super().write(tail)
        return super().write(text)


@dataclass(frozen=True)
class _Effort:
    cpu_seconds: float
    exceeded: bool


class Grader:
    """Serves one assignment. The page's commands are describe(), grade(), diagram() and plot()."""

    def __init__(self, assignment: str, host: Host) -> None:
        self._assignment, self._host = assignment, host
        self._wording = Wording(assignment, Language.PYTHON)
        self._session: Session | None = None
        self._source = self._endless = self._output = ""
        self._all = parse_checks(parse_records(host.run("", PICTURE_SECONDS).result))
        self._grade = Grade()
        self._printed: dict[tuple[str, int | None], str] = {}  # by check and seed
        signal.signal(signal.SIGINT, self._interrupt)

    # The bridge, which the host calls during Host.run()

    def forget_session(self) -> None:
        self._session, self._endless = None, ""

    def exchange(self, request: str) -> str:
        self._session = self._session or self._load()
        reply = self._session.handle(request)
        return failure(ENDLESS, self._endless) if self._endless else reply

    def _load(self) -> Session:
        return Session(self._assignment, self._source, f"{self._assignment}.py")

    def _interrupt(self, number: int, frame: FrameType | None) -> NoReturn:
        place = self._session.locate(traceback.walk_stack(frame)) if self._session else ""
        self._endless = self._endless or f"One call did not return, and was stopped. Look for an endless loop.{place}"
        raise _Interrupted

    # The Runner of grade.py

    @contextlib.contextmanager
    def _new_run(self) -> Iterator[None]:
        self.forget_session()
        with contextlib.redirect_stdout(_Output()) as output, contextlib.redirect_stderr(output):
            yield
        self._output = printable(output.getvalue().splitlines()[-OUTPUT_LINES:])

    def _start(self, arguments: str, seconds: int) -> tuple[Any, Records]:
        with self._new_run():
            outcome = self._host.run(arguments, seconds)
        return outcome, parse_records(outcome.result)

    def _verdict(self, check: Check, seed: int, seconds: int) -> Verdict:
        outcome, records = self._start(f"{check.index} {seed} student", seconds)
        if outcome.seconds > seconds:
            ending = "cpu_limit", f"The check was stopped after {seconds} s. Look for work that grows without end."
        else:
            ending = "crash", f"The simulator stopped before the check had ended.\n{outcome.log}"
        return parse_verdict(records, self._output, outcome.seconds, ending)

    def checks(self) -> list[Check]:
        return self._all

    def run(self, check: Check, seed: int, cpu_seconds: int) -> Verdict:
        self._post_grade(running=check.name)
        verdict = self._verdict(check, seed, cpu_seconds)
        self._printed[check.name, seed] = self._output
        return verdict

    def draw(self, check: Check, seed: int, cpu_seconds: int) -> tuple[str, _Effort]:
        outcome, _ = self._start(f"{check.index} {seed} student diagram", cpu_seconds)
        return outcome.diagram, _Effort(outcome.seconds, outcome.seconds > cpu_seconds)

    # The page's commands

    def _post(self, kind: str, **fields: object) -> None:
        self._host.post(json.dumps({"kind": kind, **fields}))

    def _post_grade(self, running: str = "") -> None:
        results = [result for stage in self._grade.stages for result in stage.checks]
        self._post("grade", **grade_json(self._grade, Path()), running=running, remarks=remarks(self._grade),
                   mark=mark_text(self._grade),
                   drawable=[result.check.name for result in results if result.verdict and result.verdict.drawable],
                   printed={result.check.name: self._printed.get((result.check.name, result.seed))
                            for result in results})

    def describe(self) -> None:
        stages = sorted({check.stage for check in self._all})
        self._post("parts", titles={stage.name.lower(): TITLES[stage] for stage in stages if stage in TITLES},
                   has_plot=Stage.MEASUREMENT in stages)

    def _open(self, source: str) -> Grade:
        """Returns a grade without checks, which may reject the source."""
        self._source = source
        for suffix in ("api", "glue"):  # An earlier version of the student's file may have changed these modules.
            sys.modules.pop(f"{self._assignment}_{suffix}", None)
        with self._new_run():
            session = self._load()
        if self._endless:
            return Grade(compile_error="Loading the file did not end. Look for an endless loop outside your functions.")
        return Grade(compile_error=printable(session.error.splitlines()), missing=sorted(session.missing))

    def grade(self, source: str, part: str, only: str) -> None:
        """`part` names a stage, and `only` names a check. Both are "" for the whole assignment."""
        self._grade, self._printed = self._open(source), {}
        graded = sorted({check.stage for check in self._all} & TITLES.keys())
        stages = tuple(number for number, stage in enumerate(graded, 1) if stage.name.lower() == part)
        if not self._grade.compile_error:
            self._grade.newer_syntax = newer_syntax(source, f"{self._assignment}.py")
            options = Options(only=only or None, time_factor=TIME_FACTOR, wording=self._wording, stages=stages,
                              contrast=() if only else tuple(DESIGNS))
            run_checks(self, source, options, self._grade, lambda grade, stage: None)
        self._post_grade()
        if contrast := self._grade.contrast:
            self._post("contrast", page=contrast_svg(contrast), caption=contrast_text(contrast))

    def diagram(self, source: str, name: str, seed: int) -> None:
        self._open(source)
        page, effort = self.draw(next(check for check in self._all if check.name == name), seed, PICTURE_SECONDS)
        if page:
            self._post("picture", page=self._wording.page(page))
        else:
            reason = "took too long" if effort.exceeded else "did not fail in the same way"
            self._post("problem", text=f"There is no diagram, because the repetition of {name} {reason}.")

    def plot(self, source: str) -> None:
        self._open(source)
        check = next(check for check in self._all if check.stage == Stage.MEASUREMENT)
        try:
            data = read_availability(self._wording.verdict(self._verdict(check, 1, PICTURE_SECONDS)))
        except MeasurementError as error:
            self._post("problem", text=f"There is no plot, because your code failed:\n{error}")
        else:
            self._post("picture", page=availability_svg(data), caption=availability_text(data))
