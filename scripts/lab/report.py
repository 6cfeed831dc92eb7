"""A grade as text and as JSON."""
from __future__ import annotations

import textwrap
from pathlib import Path

from grade import PASS_SCORE, UNSAFE_SCORE_MAX, CheckResult, Grade, StageResult
from verdict import Stage

TITLES = {Stage.UNIT: "Unit cases", Stage.SCENARIOS: "Scenarios", Stage.SEEDS: "Random seeds", Stage.BUDGET: "Budget",
          Stage.ELECTION: "Election", Stage.REPLICATION: "Replication", Stage.RECOVERY: "Crash recovery",
          Stage.SERVER: "Stage 1, one server", Stage.HUB: "Stage 2, a hub", Stage.RING: "Stage 3, a ring",
          Stage.QUORUMS: "Stage 4, quorums", Stage.HANDOFF: "Stage 5, hinted handoff",
          Stage.REPAIR: "Stage 6, gossip and anti-entropy"}
MARKS = {"passed": "ok", "failed": "FAIL", "skipped": "skip"}
EXPLAINED_PER_STAGE = 3
COLUMNS = 100
INDENT = " " * 8


def _paragraphs(text: str) -> list[str]:
    return [textwrap.fill(line, COLUMNS, initial_indent=INDENT, subsequent_indent=INDENT, break_on_hyphens=False,
                          break_long_words=False) for line in text.splitlines()]


def _check_lines(result: CheckResult, explain: bool) -> list[str]:
    title = f"  {MARKS[result.status]:<6}{result.check.name}"
    if result.runs > 1:
        title += f": {result.passed} of {result.runs} seeds passed"
    if result.status == "skipped" or not result.verdict:
        return [f"{title} ({result.skipped})"]
    if result.status == "passed":
        return [title, *_paragraphs(result.verdict.message)]
    lines = [title + (f" (seed {result.seed} failed)" if result.runs > 1 or result.seed != 1 else "")]
    if result.violated:
        lines.append(f"{INDENT}Safety is violated: {result.violated}.")
    if explain:
        lines += _paragraphs(result.verdict.message)
        if result.hint:
            lines += _paragraphs(f"Hint: {result.hint}")
        if result.verdict.output:
            lines += [f"{INDENT}The last lines of output:", textwrap.indent(result.verdict.output, f"{INDENT}| ")]
    return lines


def check_text(result: CheckResult) -> str:
    return "\n".join(_check_lines(result, explain=True))


def _why_halved(grade: Grade) -> str:
    if isinstance(grade.unreached, CheckResult):
        check = grade.unreached.check
        return f"Milestone {check.milestone} is not reached, because the check {check.name} has not passed."
    if grade.unreached:
        return f"The stage \"{TITLES[grade.unreached.stage]}\" has not earned more than half of its points."
    return ""


def stage_name(stage: StageResult) -> str:
    """For a weekly stage, such as "stage 4"."""
    return TITLES[stage.stage].partition(",")[0].lower()


def mark_text(grade: Grade) -> str:
    return "{:g} of {:g}".format(*grade.mark)


def is_ahead(grade: Grade, stage: StageResult) -> bool:
    """Whether the student has not got as far as this stage: it passes no check, and an earlier stage is unfinished."""
    return (stage.is_weekly and not stage.has_passed_run
            and any(other.stage < stage.stage and not other.complete for other in grade.stages))


def remarks(grade: Grade) -> list[str]:
    """Returns the paragraphs that concern the whole file."""
    if grade.compile_error:
        return [f"The file is rejected:\n{textwrap.indent(grade.compile_error, '  ')}"]
    paragraphs = [grade.newer_syntax] if grade.newer_syntax else []
    if grade.missing:
        paragraphs.append(f"The file does not define {', '.join(grade.missing)}. "
                          "The stubs of the starting file ran instead.")
    if grade.warnings:
        paragraphs.append(f"Compiler warnings (they cost no points):\n{textwrap.indent(grade.warnings, '  ')}")
    paragraphs += [stage.withheld for stage in grade.stages if stage.withheld and stage.has_passed_run][:1]
    if grade.unreached and grade.points:
        paragraphs.append(f"{_why_halved(grade)}\nUntil every milestone and stage is reached, your {grade.points} "
                          f"points count half. A pass needs {PASS_SCORE}.")
    if grade.is_weekly:
        return paragraphs + [f"The check {stage.violations[0].check.name} found a violation of safety, so "
                             f"{stage_name(stage)} earns at most {stage.unsafe_points_max:g} points."
                             for stage in grade.stages if stage.violations and stage.has_passed_run]
    for first in grade.violations[:1]:
        paragraphs.append(f"The check {first.check.name} found a violation of safety: {first.violated}.\n"
                          f"Unsafe code scores at most {UNSAFE_SCORE_MAX} points, and a pass needs {PASS_SCORE}.")
    return paragraphs


def stage_heading(stage: StageResult) -> str:
    return f"{TITLES[stage.stage]}: {round(stage.points, 1):g} of {round(stage.max_points, 1):g} points"


def stage_text(stage: StageResult, explained_max: int = EXPLAINED_PER_STAGE) -> str:
    title = stage_heading(stage)
    if not any(result.verdict for result in stage.checks):
        return f"{title} (not run: {stage.checks[0].skipped})"
    if stage.withheld and stage.has_passed_run:
        title += " (too few unit cases passed)"
    explained = [result for result in stage.checks if result.status == "failed"][:explained_max]
    explained += stage.violations[:1]
    return "\n".join([title, *(line for result in stage.checks for line in _check_lines(result, result in explained))])


def _check_json(result: CheckResult) -> dict[str, object]:
    fields: dict[str, object] = {"name": result.check.name, "status": result.status, "runs": result.runs,
                                 "passed": result.passed}
    if result.status == "skipped" or not result.verdict:
        return {**fields, "message": result.skipped}
    fields["message"] = result.verdict.message
    if result.status == "failed":
        fields.update(kind=result.verdict.kind, seed=result.seed, hint=result.hint, output=result.verdict.output,
                      unsafe=result.violated or None)
    return fields


def grade_json(grade: Grade, diagram: Path) -> dict[str, object]:
    return {
        "score": grade.score,
        "max_score": 100,
        "compile_error": grade.compile_error or None,
        "warnings": grade.warnings or grade.newer_syntax or None,
        "unsafe": bool(grade.violations),
        "halved": _why_halved(grade) or None,
        "diagram": str(diagram) if grade.diagrams else None,
        "why_no_diagram": grade.why_no_diagram or None,
        "contrast": grade.contrast or None,
        "cpu_seconds": round(grade.cpu_seconds, 1),
        "stages": [{"name": stage.stage.name.lower(), "points": round(stage.points, 1),
                    "max_points": round(stage.max_points, 1), "withheld": stage.withheld or None,
                    "checks": list(map(_check_json, stage.checks))}
                   for stage in grade.stages],
    }
