"""A node's log. It also stands in for sys.stdout, so that it receives what the student prints."""
from __future__ import annotations

import io
from datetime import datetime
from pathlib import Path

LOG_BYTES = 4 << 20


class Log(io.TextIOBase):
    def __init__(self, path: Path) -> None:
        self._file = path.open("ab", buffering=0)
        self._printed = ""  # the unfinished line

    def add(self, text: str) -> None:
        if self._file.tell() > LOG_BYTES:
            self._file.seek(0)
            self._file.truncate()
            self.add(f"the log has reached {LOG_BYTES >> 20} MB, and begins again")
        self._file.write(f"{datetime.now().time().isoformat('milliseconds')} {text}\n".encode(errors="replace"))

    def write(self, text: str) -> int:
        *lines, self._printed = (self._printed + text).split("\n")
        for line in lines:
            self.add(f"print: {line}")
        return len(text)

    def flush(self) -> None:
        if self._printed:
            self.write("\n")
