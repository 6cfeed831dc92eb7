"""Grades the submissions of a class in parallel, and writes the results."""
from __future__ import annotations

import json
import multiprocessing
import signal
import sys
import time
from dataclasses import dataclass, replace
from pathlib import Path

import gradebook
import similar
from archives import Unreadable, disk_file, list_archive, list_folder
from assignment import Assignment, LabError, Language, all_assignments
from build import Toolchain
from contrast import DESIGNS
from download import Download
from grade import Grade, Options, Stop, grade_file
from gradebook import Grades, Item, assignments_of, columns_of
from report import mark_text
from roster import Roster
from runner import StartError
from sandbox import find_program
from submission import Chooser, Submission, drop_stray_assignments, listed

DIAGRAMS_PER_SUBMISSION = 3
OMITTED_SHOWN = 10


@dataclass(frozen=True)
class Classroom:
    roster: Roster
    submissions: dict[str, Submission]  # by student
    strays: list[str]                   # notes on the files that belong to no student
    dropped: list[str]                  # the assignments that too few students have worked on

    def turnout(self, assignment: str) -> str:
        students = self.roster.students.keys() or self.submissions.keys()
        authors = {student for student, submission in self.submissions.items() if assignment in submission.sources}
        unmatched = len(authors - students)
        return (f"submitted by {len(authors) - unmatched} of {len(students)}"
                + (f", plus {unmatched} not matched to the roster" if unmatched else ""))

    def import_remarks(self, items: list[Item]) -> list[str]:
        columns = columns_of(items, self.roster)
        omitted = {"no file was graded": [s for s in self.roster.students if not self.submissions[s].sources],
                   "no single student matches": [s for s in self.submissions if s not in self.roster.students]}
        partial = [self.roster.label(student) for student in self.roster.students
                   if 0 < len(self.submissions[student].sources) < len(assignments_of(items))]
        gaps = ("repeat the roster's marks, so that export must be current" if self.roster.is_canvas else
                "are empty, and can erase marks unless you grade one assignment at a time")
        if not any(column.points for column in columns.values()):
            return ["the file has no marks, because the possible points cannot be read"]
        return [*(f"{item.name} is the column '{column.heading}', out of {column.points:g}" if column.points else
                  f"{item.name} is omitted, because '{column.maximum}' cannot be read as its possible points"
                  for item, column in columns.items()),
                *(f"omitted, because {reason}: {listed(list(map(self.roster.label, students)), OMITTED_SHOWN)}"
                  for reason, students in omitted.items() if students),
                *([f"cells without a file {gaps}: {listed(partial, OMITTED_SHOWN)}"] if partial else [])]

    def files(self, assignment: str, out: Path) -> dict[str, Path]:
        """Each student's report has a copy of the graded file beside it."""
        return {student: _folder(student, out) / f"{assignment}{source.suffix}"
                for student, submission in self.submissions.items() if (source := submission.sources.get(assignment))}


def _folder(student: str, out: Path) -> Path:
    return out / "reports" / gradebook.folder_name(student)


def read_rosters(paths: list[Path], id_column: str | None, encoding: str | None) -> Roster:
    roster = Roster()
    for path in paths:
        try:
            roster.read(path.read_bytes(), id_column, encoding)
        except LabError as error:
            raise LabError(f"cannot use the roster {path}: {error}") from None
    return roster


def read_class(path: Path, roster: Roster, chosen: list[str], encoding: str | None) -> Classroom:
    starts = {a.name: [a.file("start", language).read_bytes() for language in a.languages] for a in all_assignments()}
    download, chooser, place = Download(roster, list(starts), encoding), Chooser(starts, chosen), (path.resolve().name,)
    try:
        files = list(list_folder(path)) if path.is_dir() else list_archive(disk_file(path, place), download.budget)
    except Unreadable as error:
        raise LabError(f"cannot read {path} as a zip or tar file: {error}") from None
    owners = download.owners(list(download.uploads(files, place)))
    submissions = {student: chooser.choose(owner) for student, owner in owners.items()}
    strays = submissions.pop("", Submission()).notes
    return Classroom(roster, submissions, strays, [] if chosen else drop_stray_assignments(list(submissions.values())))


@dataclass(frozen=True)
class _Job:
    toolchain: Toolchain
    source: Path
    options: Options


def _grade(job: _Job) -> tuple[_Job, Grade]:
    try:
        return job, grade_file(job.toolchain, job.source, job.options)
    except StartError as error:  # The starting file does start, so the fault is the student's.
        return job, Grade(compile_error=str(error))


def _try_starting_file(toolchain: Toolchain, start: Path) -> None:
    """A fault of the machine must stop the grader, instead of giving the whole class 0 points."""
    grade = grade_file(toolchain, start, Options(student="student", stop=Stop.AT_FAILURE))
    if grade.compile_error:
        raise LabError(f"even the starting file {start} is rejected, so nobody was graded:\n{grade.compile_error}")


def grade_class(room: Classroom, toolchains: list[Toolchain], options: Options, processes: int,
                out: Path) -> dict[str, Grades]:
    for toolchain in toolchains:
        assignment = toolchain.assignment
        for language in set(map(Language.of, room.files(assignment.name, out).values())) & set(assignment.languages):
            _try_starting_file(toolchain, assignment.file("start", language))
    due = tuple(name for name, design in DESIGNS.items() if design.stage <= (options.due or design.stage))
    jobs = [_Job(toolchain, source, replace(options, student=student, diagrams=DIAGRAMS_PER_SUBMISSION, contrast=due))
            for toolchain in toolchains for student, source in room.files(toolchain.assignment.name, out).items()]
    for job in jobs:
        job.source.parent.mkdir(parents=True, exist_ok=True)
        job.source.write_bytes(room.submissions[job.options.student].sources[job.toolchain.assignment.name].text)
    students: dict[str, Grades] = {student: {} for student in room.submissions}
    began = time.monotonic()
    # After Ctrl-C, the pool sends SIGTERM to each worker. The inherited handler lets the worker end its check.
    with multiprocessing.get_context("fork").Pool(processes, signal.signal, (signal.SIGINT, signal.SIG_IGN)) as pool:
        for done, (job, grade) in enumerate(pool.imap_unordered(_grade, jobs), 1):
            student, name, notes = job.options.student, job.toolchain.assignment.name, gradebook.notes(grade)
            students[student][name] = grade
            print(f"[{done}/{len(jobs)}, {time.monotonic() - began:.0f} s] {room.roster.label(student)}, {name}: "
                  + (mark_text(grade) if options.stages and grade.stages else str(grade.score))
                  + (f" ({', '.join(notes)})" if notes else ""), file=sys.stderr)
        pool.close()
        pool.join()
    return students


def _write(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(text.encode(errors="replace"))


def write_results(room: Classroom, students: dict[str, Grades], items: list[Item], out: Path) -> None:
    choices = {student: submission.notes for student, submission in room.submissions.items()}
    _write(out / "gradebook.csv", gradebook.gradebook_csv(students, items, room.roster, {**choices, "": room.strays}))
    if room.roster.students:
        _write(out / "import.csv", gradebook.import_csv(students, items, room.roster))
    for student, grades in students.items():
        folder, skipped = _folder(student, out), room.submissions[student].skipped
        _write(folder / "report.html", gradebook.report_html(room.roster.label(student), grades, items, skipped))
        for name in assignments_of(items):
            _write(folder / name / "results.json",
                   json.dumps(gradebook.gradescope_json(grades.get(name), skipped), indent=2))
        for name, grade in grades.items():
            for check, page in grade.diagrams.items():
                _write(folder / name / f"{check}.html", gradebook.inert_page(page))


def write_near_copies(room: Classroom, assignments: list[Assignment], out: Path) -> str:
    """Returns a summary."""
    program, path = find_program(similar.PROGRAM), out / "similar.csv"
    if not program:
        return f"not searched for, because {similar.PROGRAM} is missing; scripts/deps.sh --teaching installs it"
    pairs = [pair for assignment in assignments
             for pair in similar.near_copies(program, assignment, room.files(assignment.name, out))]
    _write(path, gradebook.similar_csv(pairs, room.roster))
    absent = "" if all(a.solution.exists() for a in assignments) else "; this repository has no reference solutions"
    return f"{path} ({len(pairs)} {'pair' if len(pairs) == 1 else 'pairs'}{absent})"
