"""Writes the starter repository for students."""
from __future__ import annotations

import fnmatch
import os
import re
import shutil
from pathlib import Path

from assignment import TOP, all_assignments

# The tests stay behind, because they quote solutions and answers.
EXPORTED = ("Makefile", "LICENSE", ".clang-format", ".devcontainer", ".gitattributes", "docs", "include", "proto",
            "scripts", "src")
# The patterns also cover the backups that editors and patch(1) leave beside a file.
WITHHELD = ("src/course/*solution*", "src/course/*mistakes*", "src/course/*lazy*", "docs/course/*answers*",
            "docs/*contributing.md*", "docs/course/*internals.md*", "*/.*", "*/__pycache__/*")
TEMPLATES = {"README.md": "README.in", ".gitignore": "gitignore"}


def _exported_files() -> list[Path]:
    paths = (path for name in EXPORTED for path in (TOP / name, *TOP.glob(f"{name}/**/*")))
    files = (path.relative_to(TOP) for path in paths if path.is_file() and not path.is_symlink())
    return sorted(file for file in files if not any(fnmatch.fnmatch(str(file), pattern) for pattern in WITHHELD))


def _without_dead_links(page: Path) -> str:
    def mend(link: re.Match[str]) -> str:
        return link[0] if os.path.exists(page.parent / link[2]) else f"{link[1]} (in the full Gureum repository)"

    return re.sub(r"\[([^][]+)\]\(([\w./-]*[./][\w./-]+)(?:#[^)]*)?\)", mend, page.read_text("utf-8"))


def export(directory: Path) -> None:
    for file in _exported_files():
        (directory / file).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(TOP / file, directory / file)
    rows = "\n".join(f"| [{a.name}]({a.handout.relative_to(TOP)}) | {a.title} |" for a in all_assignments())
    for name, template in TEMPLATES.items():
        text = (Path(__file__).parent / "starter" / template).read_text("utf-8")
        (directory / name).write_text(text.replace("@ASSIGNMENTS@", rows), "utf-8")
    for page in directory.glob("docs/**/*.md"):
        page.write_text(_without_dead_links(page), "utf-8")
