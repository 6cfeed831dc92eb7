"""Divides a learning platform's download into uploads, and finds the student of each upload."""
from __future__ import annotations

import contextlib
import enum
import os
import re
import unicodedata
from collections import defaultdict
from dataclasses import dataclass, field, replace
from typing import Iterator

from archives import ARCHIVE_SUFFIX, DEPTH_MAX, Budget, File, Unreadable, list_archive
from roster import Roster

SOURCE_SUFFIX = re.compile(r"(?i)\.(c|py)(\.txt)?$")
CANVAS = re.compile(r"(?s)(?P<name>[^ .]*?)(?P<late>_LATE|_late)?_(?P<number>\d+)_"
                    r"(?:(?P<serial>\d{1,20})_|(?=(?:text|link)\.html$))(?P<file>.+)")
MOODLE = re.compile(r"(?s)(?P<name>.+?)_(?P<number>\d+)_assignsubmission_[a-z]+_?(?P<file>.*)")
UNDECODED = re.compile("[\udc80-\udcff]")  # See archives.py.
DOWNLOAD = re.compile(r"(?i)(?:(?P<slug>.+)-|.+[ _])?submissions(?: ?\(\d+\))?")


class Platform(enum.Enum):
    CANVAS = enum.auto()
    MOODLE = enum.auto()
    FOLDERS = enum.auto()  # A folder, an archive or a source file has the student's name, as in GitHub Classroom.
    NONE = enum.auto()     # The file belongs to a student only if the roster says so.


@dataclass(frozen=True)
class Upload:
    platform: Platform
    name: str
    files: list[File]
    place: tuple[str, ...]  # the folder or archive that contains the upload
    number: str = ""        # the platform's number for the student
    serial: int = 0         # Canvas numbers the files in the order of their arrival.
    late: bool = False
    note: str = ""

    @property
    def account(self) -> str:
        return self.number or self.name


@dataclass
class Owner:
    uploads: list[Upload] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)


def printable(text: str) -> str:
    return "".join("?" if unicodedata.category(letter) in ("Cc", "Cs") else letter for letter in text)


def _stem(name: str) -> str:
    return SOURCE_SUFFIX.sub("", ARCHIVE_SUFFIX.sub("", name))


def _below(files: list[File]) -> list[File]:
    return [replace(file, path=file.path[1:]) for file in files if len(file.path) > 1]


def _entries(files: list[File]) -> dict[str, list[File]]:
    entries = defaultdict(list)
    for file in files:
        entries[file.path[0]].append(file)
    return dict(sorted(entries.items()))


def _without_slug(name: str, folder: str) -> str:
    """GitHub Classroom clones into SLUG-submissions/SLUG-LOGIN."""
    download = DOWNLOAD.fullmatch(_stem(folder))
    return name.removeprefix(f"{download['slug']}-") or name if download and download["slug"] else name


class Download:
    def __init__(self, roster: Roster, assignments: list[str], encoding: str | None = None) -> None:
        self._roster, self._assignments = roster, assignments
        self._encoding = encoding
        self.budget = Budget(megabytes=1024, files=1_000_000)

    def _platform_upload(self, entry: str, files: list[File], place: tuple[str, ...]) -> Upload | None:
        inner = _below(files)
        if match := MOODLE.fullmatch(entry):
            files = inner or [replace(file, path=(match["file"],)) for file in files]
            return Upload(Platform.MOODLE, match["name"], files, place, match["number"])
        if not inner and (match := CANVAS.fullmatch(entry)) and match["name"].lower() not in self._assignments:
            return Upload(Platform.CANVAS, match["name"], [replace(file, path=(match["file"],)) for file in files],
                          place, match["number"], int(match["serial"] or 0), bool(match["late"]))
        return None

    def _holds_students(self, name: str, files: list[File], is_wrapper: bool) -> bool:
        entries = _entries(files)
        if DOWNLOAD.fullmatch(name):
            return True
        if 2 * sum(bool(self._platform_upload(*entry, ())) for entry in entries.items()) > len(entries):
            return True
        listed = {student for entry in entries for student in self._roster.with_id(_stem(entry))}
        if len(listed) > max(1, len(entries) // 2):
            return True
        has_work = any(_stem(entry).lower() in self._assignments for entry in filter(SOURCE_SUFFIX.search, entries))
        has_work = has_work or "assignments" in entries
        return (is_wrapper or name.lower() in self._assignments) and not has_work  # A student may be called Hunt.

    def _inner_download(self, entry: str, files: list[File], is_wrapper: bool) -> list[File]:
        """Returns the files of a folder or an archive that is itself a download, such as that of one assignment."""
        inner, budget = _below(files), replace(self.budget)
        if not inner and files[0].is_archive:
            with contextlib.suppress(Unreadable):  # The problem is noted when the archive is read as an upload.
                inner = list_archive(files[0], budget)
        if not self._holds_students(_stem(entry), inner, is_wrapper):
            return []
        self.budget = budget
        return inner

    def uploads(self, files: list[File], place: tuple[str, ...]) -> Iterator[Upload]:
        entries = _entries(files)
        is_wrapper = len(entries) == 1 and bool(ARCHIVE_SUFFIX.search(place[-1]))
        for entry, own in entries.items():
            # The names inside a known student's folder must not make its files count for another student.
            name = _without_slug(entry if len(own[0].path) > 1 else _stem(entry), place[-1])
            may_nest = len(place) <= DEPTH_MAX and not self._roster.with_id(name)
            if upload := self._platform_upload(entry, own, place):
                yield upload
            elif may_nest and (inner := self._inner_download(entry, own, is_wrapper)):
                yield from self.uploads(inner, (*place, entry))
            elif inner := _below(own):
                yield Upload(Platform.FOLDERS, name, inner, place)
            elif _stem(entry) != entry:
                yield Upload(Platform.FOLDERS, name, own, place)
            else:
                yield Upload(Platform.NONE, os.path.splitext(entry)[0], own, place)

    def _decoded(self, name: str) -> str:
        """Bytes that cannot be decoded appear as escapes, so that two such names stay distinct."""
        if UNDECODED.search(name):
            name = name.encode(errors="surrogateescape").decode(self._encoding or "utf-8", "backslashreplace")
        return printable(unicodedata.normalize("NFC", name))

    def _ids_in(self, text: str) -> dict[str, set[str]]:
        """Maps the ids in a file's name to their students. A short number, as in raft-2.py, counts a copy."""
        words = {word for pattern in (r"[A-Za-z0-9]+", r"[0-9]+") for word in re.findall(pattern, text)}
        return {word: found for word in words.difference(self._assignments)
                if not re.fullmatch(r"\d\d?", word) and (found := self._roster.with_id(word))}

    def _with_name_and_id(self, text: str) -> set[str]:
        """Both must be the same student's, as in NAME_1002_raft.py."""
        text = "".join(part for part in re.split("([A-Za-z]+)", text) if part.lower() not in self._assignments)
        return {student for word, found in self._ids_in(text).items()
                for student in found & self._roster.with_name(text.replace(word, " "))}

    def _claimed(self, upload: Upload) -> set[str]:
        return {student for file in upload.files
                for found in self._ids_in(_stem("/".join(file.path))).values() for student in found}

    def _matches(self, upload: Upload, name: str, has_namesake: bool) -> tuple[set[str], bool]:
        """Returns the students whom the upload may belong to, and whether that is certain."""
        roster = self._roster
        if not upload.number:
            found = roster.with_id(name) or roster.with_name(name) or self._with_name_and_id(name)
            return found, len(found) == 1
        found = roster.with_name(name)
        if upload.platform is Platform.CANVAS:
            numbered = roster.with_id(upload.number)
            if roster.is_canvas:
                found = numbered = {key for key, student in roster.students.items() if upload.number in student.numbers}
            else:  # The ids of another list may equal Canvas's numbers by chance.
                numbered = numbered & found if roster.has_names else numbered
        else:
            numbered = {student for student in found if upload.number in roster.students[student].numbers}
        return numbered or found, len(numbered) == 1 or (len(found) == 1 and not has_namesake)

    def _namesakes(self, uploads: list[Upload]) -> set[str]:
        """Returns the names that several accounts of one download have, in any spelling that the roster accepts."""
        groups = defaultdict(list)
        for upload in uploads:
            found = frozenset(self._roster.with_name(self._decoded(upload.name)))
            groups[upload.place, found or upload.name].append(upload)
        return {upload.name for group in groups.values() if len({upload.number for upload in group} - {""}) > 1
                for upload in group}

    def _match_all(self, uploads: list[Upload], namesakes: set[str]) -> Iterator[tuple[Upload, set[str], bool]]:
        """An id in a file's name decides among namesakes. Students name their files, so a disputed id is void."""
        matches = [(upload, *self._matches(upload, self._decoded(upload.name), upload.name in namesakes))
                   for upload in uploads]
        claims: dict[tuple[str, ...], dict[str, set[str]]] = defaultdict(lambda: defaultdict(set))
        for upload, found, is_certain in matches:
            claims[upload.place][upload.account] |= found if is_certain else found & self._claimed(upload)
        for upload, found, is_certain in matches:
            accounts = claims[upload.place]
            claim = accounts[upload.account]
            if not is_certain and len(claim) == 1 and sum(claim <= other for other in accounts.values()) == 1:
                yield replace(upload, note="has a namesake; matched by the id in the file's name"), claim, True
            else:
                yield upload, found, is_certain

    def owners(self, uploads: list[Upload]) -> dict[str, Owner]:
        """Maps ids to uploads. A doubtful upload gets a row of its own, and "" has the files that belong to nobody."""
        owners = defaultdict(Owner, {student: Owner() for student in self._roster.students})
        namesakes = self._namesakes(uploads)
        unknown = "not in the roster" + ("" if self._roster.has_names else ", which lacks the heading Name")
        for upload, found, is_certain in self._match_all(uploads, namesakes):
            name = self._decoded(upload.name)
            numbered = f"{name} ({upload.number})" if upload.number else name
            is_moodle = upload.platform is Platform.MOODLE
            worksheet = "pass Moodle's grading worksheet as a --roster, or " if is_moodle else ""
            ambiguous = f"ambiguous name ({worksheet}put the roster's id into the file's name)"
            if is_certain:
                student = min(found)
                if is_moodle:
                    upload = replace(upload, late=upload.number in self._roster.students[student].late)
            elif upload.platform is Platform.NONE:
                student = ""
            elif self._roster.students:
                student = numbered
                owners[student].notes.append(ambiguous if found else unknown)
                for other in found:
                    owners[other].notes.append(f"may be the author of the row {student}")
            elif upload.platform is Platform.CANVAS:
                student = upload.number
            elif upload.name in namesakes:
                student = numbered
                owners[student].notes.append(ambiguous)
            else:
                student = name
            owners[student].uploads.append(upload)
            if upload.note:
                owners[student].notes.append(upload.note)
            if UNDECODED.search(upload.name) and not self._encoding:
                owners[student].notes.append("the name is not UTF-8; add an option such as --encoding cp949")
        return dict(owners)
