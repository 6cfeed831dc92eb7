"""The checks and their verdicts, as read from the records of src/course/harness/runner.c."""
from __future__ import annotations

import enum
import re
from dataclasses import dataclass

OUTPUT_LINES = 12
MESSAGE_LINES = 60
# The name becomes the name of a diagram's file.
CHECK_RECORD = r"(?as)(\d|1[0-4])\t([1-9]\d{0,3})\t([1-9])\t(\d)\t([\w-]{1,100})\t(.*)"

Records = list[tuple[str, str]]


class Stage(enum.IntEnum):
    """The values are those of `enum stage` in src/course/harness/check.h."""
    UNIT = 0
    SCENARIOS = 1
    SEEDS = 2
    BUDGET = 3
    ELECTION = 4
    REPLICATION = 5
    RECOVERY = 6
    MEASUREMENT = 7
    SERVER = 8
    HUB = 9
    RING = 10
    QUORUMS = 11
    HANDOFF = 12
    REPAIR = 13
    CONTRAST = 14


# Each stage of dynamo is the work of one week, and earns its own points whatever happens in the others.
WEEKLY_STAGES = (Stage.SERVER, Stage.HUB, Stage.RING, Stage.QUORUMS, Stage.HANDOFF, Stage.REPAIR)


@dataclass(frozen=True)
class Check:
    index: int
    stage: Stage
    seeds: int
    weight: int
    name: str
    hint: str
    milestone: int = 0  # the handout's milestone that needs this check, or 0


@dataclass(frozen=True)
class Verdict:
    kind: str  # passed, wrong_result, crash, memory_error, undefined_behaviour, or NAME_limit
    message: str
    output: str = ""
    cpu_seconds: float = 0.0
    drawable: bool = False
    hint: str = ""      # from check_hint()
    violated: str = ""  # the safety property, from check_unsafe()
    undrawn: str = ""   # the reason, from check_withdraw_diagram()
    variant: str = ""   # from check_variant()

    @property
    def passed(self) -> bool:
        return self.kind == "passed"

    @property
    def hit_limit(self) -> bool:
        return self.kind.endswith("_limit")


def printable(lines: list[str]) -> str:
    shortened = (line if len(line) <= 400 else f"{line[:400]}... (the line is cut)" for line in lines)
    return "\n".join(re.sub(r"[\x00-\x08\x0b-\x1f\x7f]", "?", line) for line in shortened)


def parse_records(text: str) -> Records:
    return [(keyword, rest) for keyword, _, rest in (record.partition(" ") for record in text.split("\0")[:-1])]


def parse_checks(records: Records) -> list[Check]:
    """Returns no checks if any record is malformed."""
    rows = [row for _, text in records if (row := re.fullmatch(CHECK_RECORD, text))]
    if len(rows) != len(records):
        return []
    return [Check(index, Stage(int(row[1])), int(row[2]), int(row[3]), row[5], row[6], int(row[4]))
            for index, row in enumerate(rows)]


def parse_verdict(records: Records, output: str, cpu_seconds: float, ending: tuple[str, str]) -> Verdict:
    """`ending` is the kind and the message for a run that has ended without recording why."""
    found = dict(records)
    if "passed" in found and "failed" not in found:
        notes = "\n".join(text for keyword, text in records if keyword == "note")
        return Verdict("passed", notes, cpu_seconds=cpu_seconds, variant=found.get("variant", ""))
    if "failed" in found:
        kind, message = "wrong_result", found["failed"]
    else:
        kind, message = next((record for record in records if record[0] in ("crash", "cpu_limit")), ending)
    drawable = found.get("drawable") == "yes" and not kind.endswith("_limit")
    return Verdict(kind, printable((found.get("steps", "") + message).splitlines()[:MESSAGE_LINES]),
                   printable(output.splitlines()[-OUTPUT_LINES:]), cpu_seconds, drawable,
                   found.get("hint", ""), found.get("unsafe", ""),
                   found.get("undrawn", "") if "failed" in found else "", found.get("variant", ""))
