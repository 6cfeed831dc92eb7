"""The directory of a running store.

    source.json      the student's file as it was at the last `up`; it also marks the directory as ours
    supervisor.json  how to reach the supervisor, which ends when this file changes or disappears
    DESIGN/nI/       the disk and the log of a node
"""
from __future__ import annotations

import contextlib
import json
import os
import shutil
from pathlib import Path
from typing import NamedTuple

from designs import Design
from errors import UsageError


class Source(NamedTuple):
    name: str
    text: str


class Address(NamedTuple):
    port: int
    token: str
    directory: str  # A copy of the directory must not control the nodes of the original.


class Directory:
    def __init__(self, path: str) -> None:
        self.path, self._shown = Path(path).resolve(), path
        self._source, self._address = self.path / "source.json", self.path / "supervisor.json"

    def require(self) -> None:
        if not self._source.exists():
            raise UsageError(f"there is no store in {self._shown}; start one with the command up, or add --dir")

    def save_source(self, source: Source) -> None:
        if self.path.exists() and not self._source.exists() and (self.path.is_file() or any(self.path.iterdir())):
            raise UsageError(f"{self._shown} contains other files; give --dir a new or empty directory")
        self.path.mkdir(mode=0o700, parents=True, exist_ok=True)
        self._source.write_text(json.dumps(source), encoding="ascii")

    def source(self) -> Source:
        return Source(*json.loads(self._source.read_bytes()))

    def save_address(self, address: Address) -> None:
        self._address.write_text(json.dumps(address), encoding="ascii")

    def forget_address(self) -> None:
        self._address.unlink(missing_ok=True)

    def address(self) -> Address | None:
        try:
            address = Address(*json.loads(self._address.read_bytes()))
        except (FileNotFoundError, NotADirectoryError, ValueError):
            return None
        return address if address.directory == str(self.path) else None

    def node_folder(self, design: Design, node: int) -> Path:
        return self.path / design.value / f"n{node}"

    def nodes(self, design: Design) -> list[int]:
        folders = self.path.glob(f"{design.value}/n*")
        return sorted(int(folder.name[1:]) for folder in folders if folder.name[1:].isdecimal())

    def has_data(self) -> bool:
        return any(path.stat().st_size for path in self.path.glob("*/n*/disk.*"))

    def delete(self) -> None:
        """Leaves any files of the user alone."""
        for design in Design:
            with contextlib.suppress(FileNotFoundError):
                shutil.rmtree(self.path / design.value)
        self.forget_address()
        self._source.unlink()
        if not os.listdir(self.path):
            self.path.rmdir()
