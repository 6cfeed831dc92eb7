"""The results of a class as CSV, HTML and Gradescope's JSON. Whatever a student has written stays text in each."""
from __future__ import annotations

import csv
import hashlib
import html
import io
import itertools
import re
import shlex
from dataclasses import dataclass
from typing import Iterable, Sequence

from contrast import contrast_svg
from grade import WEIGHTS, Grade
from report import TITLES, check_text, is_ahead, remarks, stage_heading, stage_name, stage_text
from roster import Column, Roster, Student
from similar import NearCopy
from verdict import WEEKLY_STAGES

FOLDER_BYTES_MAX = 200
PAGE_START = ("<!DOCTYPE html>\n<meta charset='utf-8'>\n"
              "<meta http-equiv='Content-Security-Policy' content=\"default-src 'none'; style-src 'unsafe-inline'\">\n")
STYLE = ("body { font: 16px/1.5 system-ui, sans-serif; max-width: 58rem; margin: 2rem auto; padding: 0 1rem } "
         "pre { font-size: 14px; white-space: pre-wrap; overflow-wrap: anywhere; background: #f4f4f4; padding: 1rem } "
         "svg { max-width: 44rem } th, td { padding: 0 2rem 0 0; text-align: left }")

Grades = dict[str, Grade]  # One student's grades by assignment. A missing file has no entry.


@dataclass(frozen=True)
class Item:
    """What has a column in the gradebook: an assignment, or one of its weekly stages."""
    assignment: str
    weight: float
    stage: int = 0  # counted from 1

    @staticmethod
    def of_stage(assignment: str, stage: int) -> Item:
        return Item(assignment, WEIGHTS[WEEKLY_STAGES[stage - 1]], stage)

    @property
    def name(self) -> str:
        return f"{self.assignment} stage {self.stage}" if self.stage else self.assignment

    @property
    def max_points(self) -> float:
        return self.weight if self.stage else 100

    def points(self, grades: Grades) -> float:
        if not (grade := grades.get(self.assignment)):
            return 0
        if not self.stage:
            return grade.score
        return _number(sum(stage.points for stage in grade.stages if stage.stage == WEEKLY_STAGES[self.stage - 1]))


def assignments_of(items: list[Item]) -> list[str]:
    return list(dict.fromkeys(item.assignment for item in items))


def columns_of(items: list[Item], roster: Roster) -> dict[Item, Column]:
    columns = roster.columns({item.name: item.max_points for item in items})
    return {item: columns[item.name] for item in items}


def _number(points: float) -> float:
    """A whole number is written without a fraction."""
    rounded = round(points, 1)
    return int(rounded) if rounded == int(rounded) else rounded


def _text_cell(text: str) -> str:
    """A spreadsheet would evaluate =1+1, drop the zeros of 007, and read MARCH1 as a date, even in quotes."""
    converted = r"(?i)true|false|(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*[-/ .]?\d{1,4}"
    survives = (text[:1].isalpha() and not re.fullmatch(converted, text)) or re.fullmatch(r"[1-9][0-9]{0,10}", text)
    return text if survives or not text else f"'{text}"


def _csv(rows: Iterable[Sequence[object]]) -> str:
    text = io.StringIO()
    csv.writer(text, quoting=csv.QUOTE_NONNUMERIC).writerows(rows)
    return "\ufeff" + text.getvalue()  # Without the byte order mark, Excel does not read the file as UTF-8.


def _plain_csv(rows: Iterable[Sequence[object]]) -> str:
    """A program reads this form, so only a formula gets an apostrophe."""
    text = io.StringIO()
    csv.writer(text).writerows([re.sub(r"^(?!-[\d.,]+$)(?=[-=+@])", "'", str(cell)) for cell in row] for row in rows)
    return text.getvalue()


def folder_name(student: str) -> str:
    """An id comes from a roster or from an archive, so it can be any text."""
    name = re.sub(r"^\.|[/\0]", "_", student).encode()[:FOLDER_BYTES_MAX].decode(errors="ignore")
    return name if name == student else f"{name}-{hashlib.sha256(student.encode()).hexdigest()[:8]}"


def total(grades: Grades, items: list[Item]) -> float:
    weighted = sum(item.weight * 100 * item.points(grades) / item.max_points for item in items)
    return round(weighted / sum(item.weight for item in items), 1)


def notes(grade: Grade | None) -> list[str]:
    """Returns the reasons for a teacher to look at a submission."""
    if not grade:
        return ["missing"]
    if grade.compile_error:
        return ["rejected"]
    begun = [stage for stage in grade.stages if not is_ahead(grade, stage)]
    failures = [result.verdict for stage in begun for result in stage.checks if result.verdict]
    kinds = {verdict.kind for verdict in failures} - {"passed", "wrong_result"}
    unsafe = [f"{stage_name(stage)} " if stage.is_weekly else "" for stage in begun if stage.violations]
    return [*(f"{subject}violates safety" for subject in dict.fromkeys(unsafe)),
            *sorted(kind.replace("_", " ") for kind in kinds),
            *(f"lacks {function}()" for function in grade.missing),
            *(f"calls {function}()" for function in grade.system_access),
            *([f"ticket {grade.ticket} chose {grade.variant}"] if grade.variant and not grade.complete else [])]


def gradebook_csv(students: dict[str, Grades], items: list[Item], roster: Roster, choices: dict[str, list[str]]) -> str:
    """`choices` has the notes on each student's uploads, and under "" those on the files of no student."""
    rows: list[list[object]] = [["student", *(item.name for item in items), "total", "notes"]]
    for student, grades in students.items():
        noted = (f"{name}: {', '.join(found)}" for name in assignments_of(items) if (found := notes(grades.get(name))))
        rows.append([_text_cell(student), *(item.points(grades) for item in items), total(grades, items),
                     "; ".join([*noted, *choices[student]])])
    if choices.get(""):
        rows.append(["", *("" for _ in items), "", "; ".join(choices[""])])
    if roster.students:
        for row, name in zip(rows, ["name", *map(roster.name_of, students), ""]):
            row.insert(1, _text_cell(name))
    return _csv(rows)


def _mark(student: Student, column: Column, item: Item, grades: Grades) -> str:
    """Canvas would post an empty cell over an existing mark, so an ungraded or excused cell repeats the export."""
    old = student.marks.get(column.heading, "")
    if item.assignment not in grades or old.upper() == "EX":
        return old
    return f"{round(item.points(grades) * column.points / item.max_points, 2):g}"


def changed_marks(students: dict[str, Grades], items: list[Item], roster: Roster) -> dict[str, list[str]]:
    """Describes the existing marks that an import would change, by the heading of their column."""
    changes: dict[str, list[str]] = {}
    for item, column in columns_of(items, roster).items():
        for student in roster.students.values():
            old, new = student.marks.get(column.heading), _mark(student, column, item, students[student.id])
            if column.points and old and new not in (old, re.sub(r"[.,]0*$|(?<=[.,]\d)0$", "", old).replace(",", ".")):
                changes.setdefault(column.heading, []).append(f"{roster.label(student.id)}: {old} to {new}")
    return changes


def import_csv(students: dict[str, Grades], items: list[Item], roster: Roster) -> str:
    """A platform needs its ids unchanged, and takes every other column for an assignment.

    Students without a file are left out, so that the import of a late submission changes no other student's marks.
    """
    columns = {item: column for item, column in columns_of(items, roster).items() if column.points}
    rows: list[list[object]] = [[*roster.headings, *(column.heading for column in columns.values())]]
    if roster.is_canvas:
        rows.append(["Points Possible", *("" for _ in roster.headings[1:]),
                     *(f"{column.points:g}" for column in columns.values())])
    rows += [[*student.identity, *(_mark(student, column, item, grades) for item, column in columns.items())]
             for student in roster.students.values()
             if (grades := students[student.id]).keys() & assignments_of(list(columns))]
    return _plain_csv(rows)


def tickets_csv(roster: Roster, tickets: list[str]) -> str:
    rows = ((student.id, student.name, ticket) for student, ticket in zip(roster.students.values(), tickets))
    return _plain_csv([["student", "name", "ticket"], *rows])


def similar_csv(pairs: list[NearCopy], roster: Roster) -> str:
    rows: list[list[object]] = [["assignment", "student", "resembles", "percent", "student name", "resembles name"]]
    rows += [[pair.assignment, _text_cell(pair.student), _text_cell(pair.other or "the reference solution"),
              pair.percent, *(_text_cell(roster.name_of(student)) for student in (pair.student, pair.other or ""))]
             for pair in pairs]
    return _csv(row if roster.students else row[:-2] for row in rows)


def inert_page(page: str) -> str:
    """A diagram comes from a process that contains the student's code, so it must run no script and load nothing."""
    return PAGE_START + re.sub(r"(?i)^<!doctype html>", "", page)


def _remarks(grade: Grade) -> list[str]:
    if not grade.variant:
        return remarks(grade)
    return [f"Your ticket is {grade.ticket}, which chooses {grade.variant}.\n"
            f"To repeat a run, add --student={shlex.quote(grade.ticket)} to the command.", *remarks(grade)]


def _why_missing(skipped: list[str]) -> str:
    if not skipped:
        return "No file was submitted."
    return f"No C or Python file was found for this assignment. The grader skipped {'; '.join(skipped)}."


def _section(name: str, grades: Grades, items: list[Item], skipped: list[str]) -> str:
    own = [item for item in items if item.assignment == name]
    points, max_points = sum(item.points(grades) for item in own), sum(item.max_points for item in own)
    heading = f"<h2 id='{name}'>{name}: {round(points, 1):g} of {max_points:g}</h2>"
    if not (grade := grades.get(name)):
        return f"{heading}\n<p>{html.escape(_why_missing(skipped))}</p>"
    stages = (stage_heading(stage) if is_ahead(grade, stage) else stage_text(stage, len(stage.checks))
              for stage in grade.stages)
    text = "\n\n".join([*_remarks(grade), *stages])
    links = [f"<a href='{name}/{check}.html'>{check}</a>" for check in grade.diagrams]  # See CHECK_RECORD.
    diagrams = f"Diagrams of failed runs: {', '.join(links)}" if links else html.escape(grade.why_no_diagram)
    picture = contrast_svg(grade.contrast) if grade.contrast else ""
    return f"{heading}\n{picture}<p>{diagrams}</p>\n<pre>{html.escape(text)}</pre>"


def report_html(student: str, grades: Grades, items: list[Item], skipped: list[str]) -> str:
    title = html.escape(f"Report for {student}")
    rows = (f"<tr><td><a href='#{item.assignment}'>{item.name}</a><td>{item.points(grades)} of {item.max_points:g}"
            f"<td>{item.weight:g}" for item in items)
    return "\n".join([
        f"{PAGE_START}<meta name='viewport' content='width=device-width'>\n<title>{title}</title>",
        f"<style>{STYLE}</style>\n<h1>{title}</h1>\n<table>\n<tr><th>Assignment<th>Score<th>Weight", *rows,
        f"<tr><th>Weighted mean<th>{total(grades, items):g} %<td>\n</table>",
        "<p>To repeat a failed run, use <code>scripts/lab.sh grade NAME --only CHECK --seed SEED</code>.</p>",
        *(_section(name, grades, items, skipped) for name in assignments_of(items)), ""])


def _rounded_shares(shares: list[float]) -> list[float]:
    """Rounds to hundredths in a way that keeps the sum."""
    sums = [round(100 * subtotal) for subtotal in itertools.accumulate(shares, initial=0.0)]
    return [(after - before) / 100 for before, after in zip(sums, sums[1:])]


def gradescope_json(grade: Grade | None, skipped: list[str]) -> dict[str, object]:
    """Gradescope prefers the overall score to the sum of the tests, so the halving and the cap apply."""
    if not grade:
        return {"score": 0, "output": _why_missing(skipped), "output_format": "text", "tests": []}
    results = [(stage, result) for stage in grade.stages for result in stage.checks]
    shares = _rounded_shares([stage.worth(result) for stage, result in results])
    tests = [{"name": f"{TITLES[result.check.stage]}: {result.check.name}",
              "score": round(share * stage.credit(result), 2), "max_score": share, "output": check_text(result)}
             for (stage, result), share in zip(results, shares)]
    return {"score": grade.mark[0], "output": "\n\n".join(_remarks(grade)), "output_format": "text",
            "test_output_format": "text", "tests": tests}
