"""Lists the files of folders and archives, within limits. Nothing is extracted, so no name can choose a place on disk.

A name that is not UTF-8 keeps its bytes as surrogates, as in os.fsdecode(), until download.py applies --encoding.
"""
from __future__ import annotations

import bz2
import calendar
import contextlib
import gzip
import io
import lzma
import os
import re
import stat
import tarfile
import zipfile
import zlib
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import IO, Callable, Iterator

ARCHIVE_SUFFIX = re.compile(r"(?i)\.(zip|tgz|tar|tar(-\d+| \(\d+\))?\.(gz|bz2|xz))$")  # Canvas writes a.tar-1.gz.
DEPTH_MAX = 3
PATH_PARTS_MAX = 40
ZIP_ENCRYPTED, ZIP_UTF8 = 1, 1 << 11
NOT_REGULAR = "it is a link or a special file"


class Unreadable(Exception):
    """The argument is the reason, as a clause."""


@dataclass(frozen=True)
class File:
    path: tuple[str, ...]  # An archive counts as a folder.
    open: Callable[[], IO[bytes]] = io.BytesIO
    modified: float = 0
    problem: str = ""      # why the file cannot be read

    @property
    def is_archive(self) -> bool:
        return not self.problem and bool(ARCHIVE_SUFFIX.search(self.path[-1]))


@dataclass
class Budget:
    """The defaults apply to one upload, and suffice for a student who packs the whole repository."""
    megabytes: int = 256
    files: int = 20_000
    used_bytes: int = 0
    used_files: int = 0

    def count_file(self) -> None:
        self.used_files += 1
        if self.used_files > self.files:
            raise Unreadable(f"the limit of {self.files} files is exceeded")

    def read(self, read: Callable[[int], bytes], most: int | None = None) -> bytes:
        left = max(0, (self.megabytes << 20) - self.used_bytes)
        data = read(min(left + 1, most or left + 1))
        self.used_bytes += len(data)
        if len(data) > left:
            raise Unreadable(f"the limit of {self.megabytes} MB is exceeded")
        return data


@contextlib.contextmanager
def _reading() -> Iterator[None]:
    try:
        yield
    except (OSError, EOFError, ValueError, RuntimeError, OverflowError, zipfile.BadZipFile, tarfile.TarError,
            zlib.error, lzma.LZMAError) as error:
        raise Unreadable(getattr(error, "strerror", None) or "the archive is damaged") from error


def read(file: File, budget: Budget, most: int | None = None) -> bytes:
    with _reading(), file.open() as stream:
        return budget.read(stream.read, most)


def _is_hidden(name: str) -> bool:
    return name.startswith(".") or name in ("__MACOSX", "__pycache__", "Thumbs.db", "desktop.ini")


def disk_file(path: Path, name: tuple[str, ...]) -> File:
    return File(name, lambda: path.open("rb"), path.stat().st_mtime)


def list_folder(folder: Path, prefix: tuple[str, ...] = ()) -> Iterator[File]:
    """An empty folder at the top is listed too, because it stands for a student."""
    for path in sorted(path for path in folder.iterdir() if not _is_hidden(path.name)):
        name, mode = (*prefix, path.name), path.lstat().st_mode
        if stat.S_ISREG(mode):
            yield disk_file(path, name)
        elif not stat.S_ISDIR(mode):
            yield File(name, problem=NOT_REGULAR)
        elif len(name) >= PATH_PARTS_MAX or not os.access(path, os.R_OK | os.X_OK):
            yield File((*name, ""), problem="the folder cannot be read")
        else:
            files = list(list_folder(path, name))
            yield from files if files or prefix else [File((*name, ""), problem="the folder is empty")]


def _split(name: str) -> tuple[str, ...]:
    """Some Windows tools separate with backslashes. In Shift JIS, that byte can also be the second half of a letter."""
    return tuple(part for part in re.split(r"/|(?<![\udc80-\udcff])\\", name) if part not in ("", ".", ".."))


def _zip_members(stream: IO[bytes]) -> Iterator[File]:
    archive = zipfile.ZipFile(stream)
    for member in archive.infolist():
        name, problem = member.orig_filename, ""
        if not member.flag_bits & ZIP_UTF8:  # macOS writes UTF-8 without setting the flag.
            name = name.encode("cp437").decode(errors="surrogateescape")
        if stat.S_ISLNK(member.external_attr >> 16):
            problem = NOT_REGULAR
        elif member.flag_bits & ZIP_ENCRYPTED:
            problem = "it needs a password"
        elif member.compress_type not in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED):  # zipfile bounds no other method.
            problem = "its compression method is not Deflate"
        if not name.endswith(("/", "\\")):
            modified = calendar.timegm(member.date_time) if 1 <= member.date_time[1] <= 12 else 0
            yield File(_split(name), partial(archive.open, member), modified, problem)


def _tar_members(stream: IO[bytes], magic: bytes, budget: Budget) -> Iterator[File]:
    data = budget.read(gzip.open(stream).read if magic == b"\x1f\x8b" else bz2.open(stream).read if magic == b"BZ" else
                       lzma.open(stream).read if magic == b"\xfd7" else stream.read)
    for member in tarfile.open(fileobj=io.BytesIO(data), mode="r:", encoding="utf-8"):
        contents = memoryview(data)[member.offset_data:member.offset_data + member.size]
        yield File(() if member.isdir() else _split(member.name), partial(io.BytesIO, contents), member.mtime,
                   "" if member.isfile() else NOT_REGULAR)


def list_archive(archive: File, budget: Budget) -> list[File]:
    """The contents decide on the format, because students rename archives. Paths are relative to the archive."""
    files = []
    with _reading():
        stream = archive.open()
        if isinstance(stream, zipfile.ZipExtFile):  # Each seek would decompress the member again.
            stream = io.BytesIO(budget.read(stream.read))
        magic = stream.read(2)
        stream.seek(0)
        for file in _zip_members(stream) if magic == b"PK" else _tar_members(stream, magic, budget):
            budget.count_file()
            if len(file.path) > PATH_PARTS_MAX:
                file = File(file.path[:PATH_PARTS_MAX], problem="its folders are nested too deeply")
            if file.path and not any(map(_is_hidden, file.path)):
                files.append(file)
    return files


def expand(files: list[File], budget: Budget, depth: int = 0) -> Iterator[File]:
    """Replaces each archive by its files, or gives it a problem."""
    for file in files:
        if not file.is_archive:
            yield file
        elif depth == DEPTH_MAX:
            yield replace(file, problem=f"more than {DEPTH_MAX} archives are nested")
        else:
            try:
                members = [replace(member, path=file.path + member.path) for member in list_archive(file, budget)]
                yield from expand(members or [replace(file, problem="the archive is empty")], budget, depth + 1)
            except Unreadable as error:
                yield replace(file, problem=str(error))
