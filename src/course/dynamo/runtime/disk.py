"""A node's file, with an atomic and durable sync.

Syncs overwrite two copies in turn, so a kill can tear only the newer one. Renaming a new file would be simpler, but on
Windows a rename is not durable, and fails while a virus scanner reads the file. Each copy has this layout:

    CHECKSUM SEQUENCE LENGTH\\n
    CONTENTS
"""
from __future__ import annotations

import os
import re
import zlib
from pathlib import Path


def encode(sequence: int, contents: bytes) -> bytes:
    body = b"%d %d\n%s" % (sequence, len(contents), contents)
    return b"%08x %s" % (zlib.crc32(body), body)


def decode(copy: bytes) -> tuple[int, bytes]:
    """A torn or empty copy counts as the empty file from before the first sync."""
    if header := re.match(rb"[0-9a-f]{8} ([0-9]{1,20}) ([0-9]{1,20})\n", copy):
        sequence, contents = int(header[1]), copy[header.end():header.end() + int(header[2])]
        if copy.startswith(encode(sequence, contents)):
            return sequence, contents
    return 0, b""


class Disk:
    def __init__(self, folder: Path) -> None:
        self._copies = []
        for path in (folder / "disk.0", folder / "disk.1"):
            path.touch()
            self._copies.append(path.open("r+b"))
            os.fsync(self._copies[-1].fileno())  # A kill may have come between a write and its fsync.
        if os.name == "posix":  # Only there, the name of a new file needs a sync of its own.
            descriptor = os.open(folder, os.O_RDONLY)
            os.fsync(descriptor)
            os.close(descriptor)
        self._sequence, self.contents = max(decode(copy.read()) for copy in self._copies)

    def sync(self, contents: bytes) -> None:
        if contents == self.contents:
            return
        copy = self._copies[(self._sequence + 1) % 2]
        copy.seek(0)
        copy.write(encode(self._sequence + 1, contents))
        copy.truncate()
        copy.flush()
        os.fsync(copy.fileno())
        self._sequence, self.contents = self._sequence + 1, contents
