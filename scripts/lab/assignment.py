"""The assignments in src/course/, and their starting files."""
from __future__ import annotations

import configparser
import enum
from dataclasses import dataclass
from pathlib import Path

from layers import flatten

TOP = Path(__file__).resolve().parents[2]
DEFAULT_WEIGHT = 5


class LabError(Exception):
    """A problem with the command or the machine, as opposed to a fault in the student's code."""


class CompileError(Exception):
    """The student's file does not compile, link or load. The argument is the text to show."""


class Language(enum.Enum):
    C = ".c"
    PYTHON = ".py"

    @staticmethod
    def of(source: Path) -> Language:
        return Language.PYTHON if source.suffix.lower() == ".py" else Language.C

    @property
    def time_factor(self) -> int:
        """Multiplies the limits on CPU time."""
        return 10 if self is Language.PYTHON else 1


@dataclass(frozen=True)
class Assignment:
    name: str
    title: str
    order: int
    weight: float              # in the gradebook
    mode: str                  # the MODE of the Makefile whose archives the runner links
    programs: tuple[str, ...]  # the programs that `run` links with the student's code
    needs_student: bool
    is_weekly: bool            # Its checks use the WEEKLY_STAGES of verdict.py.
    needs_all_functions: bool  # The functions share a struct of the student's design, so no stub can replace one.
    example: str               # a command that makes real nodes call the student's code

    @property
    def folder(self) -> Path:
        return TOP / "src" / "course" / self.name

    def folder_of(self, language: Language) -> Path:
        return self.folder if language is Language.C else self.folder / language.name.lower()

    def file(self, stem: str, language: Language) -> Path:
        return self.folder_of(language) / f"{stem}{language.value}"

    @property
    def languages(self) -> list[Language]:
        return [language for language in Language if self.file("start", language).exists()]

    def interface(self, language: Language) -> Path:
        return self.header if language is Language.C else self.file(f"{self.name}_api", language)

    @property
    def header(self) -> Path:
        return self.folder / f"{self.name}.h"

    @property
    def start(self) -> Path:
        return self.folder / "start.c"

    @property
    def solution(self) -> Path:
        """An exported repository lacks this file."""
        return self.file("solution", self.languages[0])

    def require(self, language: Language) -> None:
        if language not in self.languages:
            raise LabError(f"{self.name} can be solved only in {self.languages[0].name.title()}")

    def starting_point(self, stage: int, language: Language) -> str:
        """A later stage begins with the solutions of the stages before it, which an exported repository lacks."""
        path = self.file("start" if stage == 1 else f"solution_{stage - 1}", language)
        if not self.solution.exists() and not path.exists():
            raise LabError(f"this repository has no starting point for stage {stage}; ask your teacher for that file")
        if not path.exists():
            raise LabError(f"{self.name} has no starting point for stage {stage}")
        if stage == 1:
            return path.read_text(encoding="utf-8")
        layers = [self.file(name, language) for name in ["start", *(f"solution_{n}" for n in range(1, stage))]]
        return f"# All stages before stage {stage} are solved in this file.\n{flatten(layers)}"

    @property
    def handout(self) -> Path:
        return TOP / "docs" / "course" / "assignments" / f"{self.name}.md"


def _load(path: Path) -> Assignment:
    parser = configparser.ConfigParser(interpolation=None)
    parser.read(path, encoding="utf-8")
    section = parser["assignment"]
    return Assignment(name=path.parent.name, title=section["title"], order=int(section["order"]),
                      weight=section.getfloat("weight", DEFAULT_WEIGHT),
                      mode=section.get("mode", "release"), programs=tuple(section.get("programs", "kvd").split()),
                      needs_all_functions=section.get("functions") == "all",
                      is_weekly=section.getboolean("weekly", False),
                      needs_student=section.get("student") == "required", example=section.get("example", ""))


def all_assignments() -> list[Assignment]:
    return sorted(map(_load, TOP.glob("src/course/*/assignment.ini")), key=lambda assignment: assignment.order)


def find_assignment(name: str) -> Assignment:
    known = all_assignments()
    for assignment in known:
        if assignment.name == name:
            return assignment
    raise LabError(f"there is no assignment '{name}'; choose one of: {', '.join(a.name for a in known)}")


def _create(path: Path, text: str) -> bool:
    try:
        with path.open("x", encoding="utf-8") as file:
            file.write(text)
    except FileExistsError:
        return False
    return True


def write_starting_files(assignment: Assignment, source: Path, stage: int = 1) -> Path:
    """Writes the starting file and a copy of the interface, and overwrites neither. Returns the path of that copy."""
    language = Language.of(source)
    assignment.require(language)
    header = source.with_name(assignment.interface(language).name)
    text = assignment.starting_point(stage, language)
    source.parent.mkdir(parents=True, exist_ok=True)
    if not _create(source, text.replace(f'"course/{assignment.name}/{header.name}"', f'"{header.name}"')):
        raise LabError(f"{source} already exists and was left as it is; to start again, move that file away first")
    _create(header, assignment.interface(language).read_text(encoding="utf-8"))
    return header


def marked_encoding(data: bytes) -> str | None:
    """Returns the encoding that a byte order mark at the start names. Decoding with it removes the mark."""
    marks = {(b"\xef\xbb\xbf",): "utf-8-sig", (b"\xff\xfe\0\0", b"\0\0\xfe\xff"): "utf-32",
             (b"\xff\xfe", b"\xfe\xff"): "utf-16"}
    return next((encoding for mark, encoding in marks.items() if data.startswith(mark)), None)
