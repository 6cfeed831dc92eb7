"""Writes the runtime as one file that Python can run: pack.py ARCHIVE

The Python files from other folders are listed by name, so that no solution can reach the archive by accident.
"""
from __future__ import annotations

import sys
import zipfile
from pathlib import Path

from program import PAGE_FOLDERS, SOURCES

PATTERNS = ("course/dynamo/runtime/*.py", "course/dynamo/python/dynamo_api.py", "course/bridge/python/bridge.py",
            "course/bridge/python/bridge_testbed.py", "course/bridge/python/bridge_values.py",
            f"{PAGE_FOLDERS[0]}/index.html",
            *(f"{folder}/*.{kind}" for folder in PAGE_FOLDERS for kind in ("css", "js")))
# Any version of Python can read this much.
ENTRY = """import os, sys
if sys.version_info < (3, 9):
    sys.exit("This program needs Python 3.9 or later.")
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "src", "course", "dynamo", "runtime"))
import main
main.main()
"""


def pack(path: Path) -> None:
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED, strict_timestamps=False) as archive:
        archive.writestr("__main__.py", ENTRY)
        archive.write(SOURCES.parent / "LICENSE", "LICENSE")
        for file in sorted(file for pattern in PATTERNS for file in SOURCES.glob(pattern)):
            archive.write(file, file.relative_to(SOURCES.parent))


if __name__ == "__main__":
    pack(Path(sys.argv[1]))
