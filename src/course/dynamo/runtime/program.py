"""Where this program's files are, and how it starts itself in another role."""
from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

SOURCES = Path(os.path.abspath(__file__)).parents[3]  # the folder src, which may be inside the archive
PAGE_FOLDERS = ("course/dynamo/runtime/page", "gate/lab/page")
ROLES = {"--as-supervisor": "supervisor", "--as-node": "node"}
LOOPBACK = "127.0.0.1"
READY = "ready"  # The supervisor prints this line once it listens.
_ENTRY = os.path.abspath(sys.argv[0])


def read_file(name: str) -> bytes:
    """`name` is relative to SOURCES. The loader of this module can also read from the archive."""
    data: bytes = globals()["__loader__"].get_data(str(SOURCES / name))
    return data


def spawn(*arguments: str) -> subprocess.Popen[bytes]:
    """The new process outlives the terminal, and keeps none of the user's directories in use.

    As in the grader, it can import only the standard library.
    """
    flags = 0
    if sys.platform == "win32":
        flags = subprocess.CREATE_NO_WINDOW | subprocess.CREATE_NEW_PROCESS_GROUP
    return subprocess.Popen([sys.executable, "-BS", "-X", "utf8", _ENTRY, *arguments], cwd=Path(_ENTRY).anchor,
                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                            start_new_session=True, creationflags=flags)
