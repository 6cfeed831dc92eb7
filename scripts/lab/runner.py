"""Starts the runner (src/course/harness/runner.c) for one check, and explains how the check ended."""
from __future__ import annotations

import re
import signal
import tempfile
from pathlib import Path

from assignment import LabError
from limits import FILES_MAX, FOLDER_MB, MEMORY_MB, OUTPUT_MB, Limit, Outcome, Workload
from sandbox import Sandbox, read_untrusted
from verdict import Check, Records, Verdict, parse_checks, parse_records, parse_verdict

# The leak detector needs ptrace(), which containers often forbid. The limit on memory catches the leaks that matter.
ENVIRONMENT = {
    "ASAN_OPTIONS": f"detect_leaks=0:handle_abort=1:quarantine_size_mb=16:malloc_context_size=2:print_legend=0:"
                    f"max_allocation_size_mb={MEMORY_MB}",
    "UBSAN_OPTIONS": "print_stacktrace=0",
}


class StartError(LabError):
    """The runner cannot list its checks. The cause is the machine, or code of the student that runs before main()."""


def _limit_message(limit: Limit, cpu_seconds: int) -> str:
    return {
        Limit.CPU: f"The check was stopped after {cpu_seconds} s of CPU time. Look for an endless loop.",
        Limit.MEMORY: f"The check used more than {MEMORY_MB} MB of memory. Look for a loop that allocates, or a leak.",
        Limit.OUTPUT: f"The check printed more than {OUTPUT_MB} MB. Look for an endless loop, or print less.",
        Limit.FOLDER: f"The check created more than {FILES_MAX} files, or {FOLDER_MB} MB of files. "
                      "No assignment needs files.",
        Limit.BLOCKED: "The check was stopped because it slept or waited. Your functions must return without waiting.",
    }[limit]


class Runner:
    def __init__(self, program: Path, needed: list[Path], source: Path, student: str, sandbox: Sandbox) -> None:
        self._readable = [program, *needed]
        self._program, self._source, self._student, self._sandbox = program, source, student, sandbox

    def _start(self, arguments: list[str], cpu_seconds: int,
               workload: Workload = Workload.CHECK) -> tuple[Outcome, Records, str]:
        """Also returns the records and the diagram. Each run has a new folder, so no run can affect the next."""
        with tempfile.TemporaryDirectory(dir=self._program.parent) as folder:
            result, diagram = Path(folder, "result"), Path(folder, "diagram.html")
            command = [str(self._program), str(result), *arguments]
            if workload is Workload.DRAWING:
                command.append(str(diagram))
            outcome = self._sandbox.run(command, workload, cpu_seconds, readable=self._readable,
                                        writable=Path(folder), variables=ENVIRONMENT)
            return outcome, parse_records(read_untrusted(result)), read_untrusted(diagram)

    def checks(self) -> list[Check]:
        outcome, records, _ = self._start([], 5)
        checks = parse_checks(records)
        if not checks:
            raise StartError(f"the program that runs the checks does not start:\n{outcome.tail[-2000:]}")
        return checks

    def draw(self, check: Check, seed: int, cpu_seconds: int) -> tuple[str, Outcome]:
        """The page is "" if the runner has written none."""
        outcome, _, page = self._start([str(check.index), str(seed), self._student], cpu_seconds, Workload.DRAWING)
        return page, outcome

    def run(self, check: Check, seed: int, cpu_seconds: int) -> Verdict:
        outcome, records, _ = self._start([str(check.index), str(seed), self._student], cpu_seconds)
        if outcome.exceeded:
            kind = Limit.OUTPUT if outcome.exceeded is Limit.FOLDER else outcome.exceeded
            ending = f"{kind.name.lower()}_limit", _limit_message(outcome.exceeded, cpu_seconds)
        else:
            ending = self._explain_crash(outcome)
        own_output = re.split(r"(?m)^(?:={20,}|AddressSanitizer:DEADLYSIGNAL|.*: runtime error: .*)$", outcome.tail)[0]
        return parse_verdict(records, own_output, outcome.cpu_seconds, ending)

    def _explain_crash(self, outcome: Outcome) -> tuple[str, str]:
        report = outcome.tail.replace(f"{self._source.resolve()}:", f"{self._source}:")
        undefined = re.search(r"(?m)^.*: runtime error: .*$", report)
        if undefined:
            return "undefined_behaviour", f"Undefined behaviour at {undefined[0]}"
        summary = re.search(r"SUMMARY: AddressSanitizer: (\S+)", report)
        if summary:
            frame = re.search(rf"#\d+ \S+ in (\S+) ({re.escape(str(self._source))}:\d+)", report)
            place = f" in {frame[1]}() at {frame[2]}" if frame else ""
            if summary[1] == "ABRT":
                return "crash", f"The program aborted{place}, probably because an assertion failed."
            if summary[1] == "SEGV":
                return "crash", f"Segmentation fault{place}. Look for a null or invalid pointer."
            return "memory_error", f"Memory error{place}: {summary[1]}."
        if outcome.status < 0:
            return "crash", f"The program crashed: {signal.strsignal(-outcome.status)}."
        return "crash", f"The program exited with status {outcome.status} before the check had ended."
