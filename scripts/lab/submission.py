"""Chooses the file to grade for each assignment among one student's uploads, and notes each choice."""
from __future__ import annotations

import re
from dataclasses import dataclass, field
from typing import Iterator, NamedTuple

from archives import Budget, File, Unreadable, expand, read
from build import SOURCE_BYTES_MAX
from download import SOURCE_SUFFIX, Owner, Upload, printable
from export import EXPORTED

NAMES_PER_NOTE = 3
NAME_LENGTH_MAX = 100
COPY_NUMBER = r"(?:-(\d{1,3})| ?\((\d{1,3})\))*"  # Canvas and browsers add these to a repeated name.
INTERFACE = re.compile(rf"\.h$|_api{COPY_NUMBER}\.py$")
DEFINITION = re.compile(rb"(?m)^(?:class (\w+)|(?!static)(?:\w+[ *]+){0,4}(\w+) ?\()")

Starts = dict[str, list[bytes]]  # the starting files of every assignment, in all languages


class Rank(NamedTuple):
    """The earlier fields matter more."""
    has_work: bool
    has_functions: bool
    has_name: bool
    serial: int
    in_assignments: bool
    copy_number: int
    modified: float
    nearness: int


@dataclass(frozen=True)
class Source:
    assignment: str
    name: str  # for the teacher
    suffix: str
    text: bytes
    late: bool
    rank: Rank


@dataclass
class Submission:
    sources: dict[str, Source] = field(default_factory=dict)  # by assignment
    notes: list[str] = field(default_factory=list)


def _definitions(text: bytes) -> set[bytes]:
    return {b"".join(groups) for groups in DEFINITION.findall(text)}


def _essence(text: bytes) -> list[bytes]:
    """`start` rewrites a starting file's #include, the web page drops its `noqa`, and editors change line ends."""
    return re.sub(rb"#(include| noqa).*|^\xef\xbb\xbf", b"", text).split()


def _own_files(files: list[File]) -> Iterator[File]:
    """A copy of the course's repository has Gureum's own ring.c and paxos.c, which are not the student's work."""
    roots = {file.path[:-2] for file in files if file.path[-2:] == ("scripts", "lab.sh")}
    for file in files:
        inner = next((file.path[i:] for i in range(len(file.path)) if file.path[:i] in roots), None)
        if not inner or (inner[0] not in (*EXPORTED, "build", "tests") and not INTERFACE.search(inner[-1])
                         and (file.problem or SOURCE_SUFFIX.search(inner[-1]))):
            yield file


def _shown(file: File) -> str:
    return printable("/".join(file.path)[-NAME_LENGTH_MAX:]) or "the upload"


def _listed(names: list[str]) -> str:
    more = len(names) - NAMES_PER_NOTE
    return ", ".join(names[:NAMES_PER_NOTE]) + (f" and {more} more" if more > 0 else "")


class Chooser:
    def __init__(self, starts: Starts, chosen: list[str]) -> None:
        """`chosen` are the assignments on the command line."""
        self._names, self._chosen = set(starts), set(chosen)
        self._interfaces = [(name, _definitions(text)) for name, texts in starts.items() for text in texts]
        self._untouched = [[], *(_essence(text) for texts in starts.values() for text in texts)]

    def _mentioned(self, name: str) -> set[str]:
        return self._names.intersection(re.findall("[a-z]+", name.lower()))

    def _source(self, upload: Upload, file: File, budget: Budget) -> Source:
        suffix = SOURCE_SUFFIX.search(file.path[-1])
        if INTERFACE.search(file.path[-1]):
            raise Unreadable("the grader has its own interface")
        if file.problem or not suffix:
            raise Unreadable(file.problem or "not C, Python, zip or tar")
        text = read(file, budget, SOURCE_BYTES_MAX + 1)  # The grader rejects a longer file, and explains why.
        stem, defined = file.path[-1][:suffix.start()].lower(), _definitions(text)
        solved = {name for name, interface in self._interfaces if interface and interface <= defined}
        clues = (solved, self._mentioned(stem), self._chosen, *map(self._mentioned, (upload.place + file.path)[::-1]))
        assignment = next((min(clue) for clue in clues if len(clue) == 1), None)
        if not assignment:
            raise Unreadable("its assignment is unknown")
        named = re.fullmatch(assignment + COPY_NUMBER, stem)
        rank = Rank(_essence(text) not in self._untouched and bool(named or solved), assignment in solved, bool(named),
                    upload.serial, file.path[-2:-1] == ("assignments",), int(named[1] or named[2] or 0) if named else 0,
                    file.modified, -len(file.path))
        return Source(assignment, _shown(file), f".{suffix[1].lower()}", text, upload.late, rank)

    def choose(self, owner: Owner) -> Submission:
        found: dict[str, list[Source]] = {}
        skipped: dict[str, list[str]] = {}  # names by reason
        for upload in owner.uploads:
            budget = Budget()
            # The plain files come first, so that an oversized archive beside them cannot use up their budget.
            plain = [file for file in _own_files(upload.files) if not file.is_archive]
            packed = [[file] for file in upload.files if file.is_archive]
            for file in (file for files in (plain, *packed) for file in _own_files(list(expand(files, budget)))):
                try:
                    source = self._source(upload, file, budget)
                    found.setdefault(source.assignment, []).append(source)
                except Unreadable as error:
                    skipped.setdefault(str(error), []).append(_shown(file))
        submission = Submission(notes=list(dict.fromkeys(owner.notes)))
        for assignment, sources in found.items():
            if self._chosen and assignment not in self._chosen:
                skipped.setdefault("another assignment", []).extend(source.name for source in sources)
                continue
            best, *others = sorted(sources, key=lambda source: source.rank, reverse=True)
            submission.sources[assignment] = best
            if others:
                submission.notes.append(f"{assignment}: chose {best.name} over {_listed([s.name for s in others])}")
            elif not best.rank.has_name:
                submission.notes.append(f"{assignment}: chose {best.name}")
            if best.late:
                submission.notes.append(f"{assignment}: late")
        submission.notes += [f"skipped {_listed(names)} ({reason})" for reason, names in skipped.items()]
        return submission
