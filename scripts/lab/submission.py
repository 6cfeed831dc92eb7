"""Chooses the file to grade for each assignment among one student's uploads, and notes each choice."""
from __future__ import annotations

import re
from dataclasses import dataclass, field
from typing import Iterator, NamedTuple

from archives import Budget, File, Unreadable, expand, read
from build import SOURCE_BYTES_MAX, without_bom
from download import SOURCE_SUFFIX, Owner, Upload, printable
from export import EXPORTED

NAMES_PER_NOTE = 3
NAME_LENGTH_MAX = 100
COPY_NUMBER = r"(?:-(\d{1,3})| ?\((\d{1,3})\))*"  # Canvas and browsers add these to a repeated name.
INTERFACE = re.compile(rf"\.h$|_api{COPY_NUMBER}\.py$")
REVISION = r"(?:[-_ ]?(?:v?(\d{1,3})|final|fixed|new))??"
SIDE_WORDS = {"old", "backup", "backups", "bak", "orig", "original", "prev", "previous", "draft", "test", "tests"}
DOCUMENT = re.compile(r"(?i)(\.(pdf|docx?|md|txt|html|png|jpe?g|svg)|makefile|readme)$")
DEFINITION = re.compile(rb"(?m)^(?:class (\w+)|(?!static)(?:\w+[ *]+){0,4}(\w+) ?\()")

Starts = dict[str, list[bytes]]  # the starting files of every assignment, in all languages


class Rank(NamedTuple):
    """The earlier fields matter more."""
    has_work: bool
    has_functions: bool  # at least half of them, or any in a file with the assignment's name
    is_main: bool        # The path does not suggest a backup or a test.
    arrival: tuple[int, float]  # of the upload: Canvas's serial number, and the time of its newest file
    has_name: bool
    in_assignments: bool
    nearness: int
    copy_number: int
    modified: float


@dataclass(frozen=True)
class Source:
    assignment: str
    name: str  # for the teacher
    suffix: str
    text: bytes
    late: bool
    is_edited: bool
    rank: Rank


@dataclass
class Submission:
    sources: dict[str, Source] = field(default_factory=dict)  # by assignment
    notes: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)  # the notes that may mean a wrong mark
    skipped: list[str] = field(default_factory=list)   # the files that were not graded, with the reasons

    def note(self, text: str, is_warning: bool) -> None:
        self.notes.append(text)
        if is_warning:
            self.warnings.append(text)

    def skip(self, names: list[str], reason: str, may_be_work: bool) -> None:
        self.skipped.append(f"{listed(names)} ({reason})")
        self.note(f"skipped {self.skipped[-1]}", may_be_work or not self.sources)


def _definitions(text: bytes) -> set[bytes]:
    return {b"".join(groups) for groups in DEFINITION.findall(text)}


def _essence(text: bytes) -> list[bytes]:
    """`start` rewrites a starting file's #include, the web page drops its `noqa`, and editors change line ends."""
    return re.sub(rb"#(include| noqa).*", b"", text).split()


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


def listed(names: list[str], most: int = NAMES_PER_NOTE) -> str:
    more = len(names) - most
    return ", ".join(names[:most]) + (f" and {more} more" if more > 0 else "")


def _words(text: str) -> set[str]:
    return set(re.findall("[a-z]+", text.lower()))


def _is_rival(other: Source, best: Source) -> bool:
    """An earlier upload is simply superseded, unless the later file has another name."""
    is_superseded = other.rank.arrival < best.rank.arrival and best.rank.has_name
    return other.rank.has_work and other.text != best.text and not is_superseded


def drop_stray_assignments(submissions: list[Submission]) -> list[str]:
    """A few students who work ahead must not add an assignment to everyone's total. Returns the dropped names."""
    edited: dict[str, int] = {}
    for submission in submissions:
        for name, source in submission.sources.items():
            edited[name] = edited.get(name, 0) + source.is_edited
    most = max(edited.values(), default=0)
    strays = [name for name, count in edited.items() if count < most and 4 * count <= most + 1]
    for submission in submissions:
        for source in [submission.sources.pop(name) for name in strays if name in submission.sources]:
            reason = f"few students submitted {source.assignment}" if source.is_edited else "it is unedited"
            submission.skip([source.name], reason, source.is_edited)
    return strays


class Chooser:
    def __init__(self, starts: Starts, chosen: list[str]) -> None:
        """`chosen` are the assignments on the command line."""
        self._names, self._chosen = set(starts), set(chosen)
        self._interfaces = [(name, _definitions(text)) for name, texts in starts.items() for text in texts]
        self._untouched = [[], *(_essence(text) for texts in starts.values() for text in texts)]

    def _mentioned(self, name: str) -> set[str]:
        return self._names & _words(name)

    def _source(self, upload: Upload, arrival: tuple[int, float], file: File, budget: Budget) -> Source:
        suffix = SOURCE_SUFFIX.search(file.path[-1])
        if INTERFACE.search(file.path[-1]):
            raise Unreadable("the grader has its own interface")
        if file.problem or not suffix:
            raise Unreadable(file.problem or "not C, Python, zip or tar")
        text = without_bom(read(file, budget, SOURCE_BYTES_MAX + 1))  # The grader rejects a longer file.
        stem, defined = file.path[-1][:suffix.start()].lower(), _definitions(text)
        begun = {name for name, interface in self._interfaces if interface & defined}
        solved = {name for name, interface in self._interfaces if 2 * len(interface & defined) >= len(interface) > 0}
        clues = (solved, self._mentioned(stem), begun, self._chosen,
                 *map(self._mentioned, (upload.place + file.path)[::-1]))
        assignment = next((min(clue) for clue in clues if len(clue) == 1), None)
        if not assignment:
            raise Unreadable("its assignment is unknown")
        named = re.fullmatch(assignment + REVISION + COPY_NUMBER, stem)
        is_edited = _essence(text) not in self._untouched
        rank = Rank(has_work=is_edited and bool(named or begun),
                    has_functions=assignment in (begun if named else solved),
                    is_main=not SIDE_WORDS & _words("/".join(file.path)), arrival=arrival, has_name=bool(named),
                    in_assignments=file.path[-2:-1] == ("assignments",), nearness=-len(file.path),
                    copy_number=max(map(int, named.groups("0"))) if named else 0, modified=file.modified)
        return Source(assignment, _shown(file), f".{suffix[1].lower()}", text, upload.late, is_edited, rank)

    def choose(self, owner: Owner) -> Submission:
        found: dict[str, list[Source]] = {}
        skipped: dict[str, list[str]] = {}  # names by reason
        for upload in owner.uploads:
            budget, arrival = Budget(), (upload.serial, max(file.modified for file in upload.files))
            # The plain files come first, so that an oversized archive beside them cannot use up their budget.
            plain = [file for file in _own_files(upload.files) if not file.is_archive]
            packed = [[file] for file in upload.files if file.is_archive]
            for file in (file for files in (plain, *packed) for file in _own_files(list(expand(files, budget)))):
                try:
                    source = self._source(upload, arrival, file, budget)
                    found.setdefault(source.assignment, []).append(source)
                except Unreadable as error:
                    skipped.setdefault(str(error), []).append(_shown(file))
        submission = Submission()
        for note in dict.fromkeys(owner.notes):
            submission.note(note, is_warning=True)
        unwanted = [source.name for name in list(found) if self._chosen and name not in self._chosen
                    for source in found.pop(name)]
        for assignment, sources in found.items():
            best, *others = sorted(sources, key=lambda source: source.rank, reverse=True)
            submission.sources[assignment] = best
            if others:
                submission.note(f"{assignment}: chose {best.name} over {listed([s.name for s in others])}",
                                any(_is_rival(other, best) for other in others))
            elif not best.rank.has_name:
                submission.note(f"{assignment}: chose {best.name}", not best.rank.has_functions)
            if best.late:
                submission.note(f"{assignment}: late", is_warning=False)
        if unwanted:
            submission.skip(unwanted, "another assignment", may_be_work=False)
        for reason, names in skipped.items():
            submission.skip(names, reason, not all(INTERFACE.search(name) or DOCUMENT.search(name) for name in names))
        return submission
