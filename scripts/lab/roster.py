"""The list of a class, from CSV as Canvas, Moodle, GitHub Classroom and spreadsheets save it."""
from __future__ import annotations

import csv
import io
import itertools
import re
import unicodedata
from dataclasses import dataclass, field

from assignment import LabError, marked_encoding

# Patterns for headings after squash(). The first one that a roster has chooses the column of ids.
ID_HEADINGS = ("student(id|number|no)|sid", "id", "(roster)?identifier", "e?mail(add?resse?)?", "idnumber",
               "(sis|canvas)?userid", "username|(sis)?login(id)?|netid", "github(username)?")
NAME_HEADINGS = ("student|(full|student|vollständiger)?name|nomcomplet|nom(br)?ecompleto|성명",
                 "(first|given|vor)name|prénom|nom(br)?e|성",
                 "(last|family|sur|nach)name|nom(defamille)?|apellidos?|(cog|sobre)nome|이름")
LATE_STATUS = re.compile(r"\d.*\b(late|spät|verspätet|retard)\b")
CANVAS_HEADINGS = ("Student", "LastName", "FirstName", "ID", "SIS User ID", "SIS Login ID", "Integration ID",
                   "Root Account", "Section")
TITLE_ROWS_MAX = 20


def squash(text: str) -> str:
    """Platforms drop the case, the spaces and the punctuation of a name, and macOS decomposes its letters."""
    return "".join(c for c in unicodedata.normalize("NFKC", text).casefold() if unicodedata.category(c)[0] in "LMN")


def _id_key(text: str) -> str:
    """A spreadsheet drops the leading zeros of a number."""
    return text.lstrip("0") if text.isdigit() else unicodedata.normalize("NFC", text).casefold()


@dataclass
class Student:
    id: str
    name: str
    identity: list[str]  # the cells under Roster.headings
    numbers: set[str] = field(default_factory=set)  # Canvas's user id, or Moodle's participant numbers
    late: set[str] = field(default_factory=set)     # the participant numbers that a worksheet marks as late
    marks: dict[str, str] = field(default_factory=dict)  # Canvas's cells, by the assignment's heading


@dataclass(frozen=True)
class Column:
    """An assignment in the platform's gradebook."""
    heading: str
    maximum: str  # as the roster has it

    @property
    def points(self) -> float:
        """Returns 0 if the maximum cannot be read."""
        return float(self.maximum.replace(",", ".")) if re.fullmatch(r"\d+([.,]\d\d?)?", self.maximum) else 0


def _decode(data: bytes, encoding: str | None) -> str:
    if data.startswith((b"PK\3\4", b"\xd0\xcf\x11\xe0")):
        raise LabError("it is a workbook or an archive; save the sheet as CSV")
    text = data.decode(marked_encoding(data) or encoding or "utf-8")
    if "\0" in text:
        raise LabError("it has NUL bytes; save it as CSV UTF-8, or add an option such as --encoding utf-16-le")
    return text


def _columns(header: list[str], *patterns: str) -> list[int]:
    return [i for pattern in patterns for i, heading in enumerate(header) if re.fullmatch(pattern, squash(heading))]


def _canvas_columns(header: list[str]) -> dict[str, int]:
    """Returns the columns that Canvas needs back, in its order, or nothing if the header is not Canvas's."""
    found = {heading: i for heading in CANVAS_HEADINGS for i in _columns(header, squash(heading))[:1]}
    is_canvas = found.keys() >= {"ID", "SIS Login ID", "Section"} or header[:3] == ["Student", "ID", "Section"]
    return found if is_canvas else {}


def _clean(cell: str) -> str:
    """Exports write a number as '007, ="007" or 7.0."""
    return re.sub(r"""^'|^="(.*)"$|^(\d+)\.0$""", r"\1\2", re.sub(r"[\s\0-\x1f]+", " ", cell).strip())


def _table(text: str, patterns: tuple[str, ...]) -> tuple[list[str], dict[int, list[str]]]:
    """Finds the delimiter and the header. Returns the header, and the later rows by the numbers of their lines."""
    tables = []
    for delimiter in ",;\t|":
        reader = csv.reader(io.StringIO(text, newline=""), delimiter=delimiter, skipinitialspace=True)
        rows = (list(map(_clean, row)) for row in reader)
        header = next((row for row in itertools.islice(rows, TITLE_ROWS_MAX) if _columns(row, *patterns)), None)
        if header:
            tables.append((header, {reader.line_num: row + [""] * (len(header) - len(row))
                                    for row in rows if any(row) and row != header}))
    if not tables:
        raise LabError(f"no heading names the students' ids; the file begins with {text[:80]!r}. Add a heading "
                       "such as ID, or name an existing one with --id-column")
    return max(tables, key=lambda table: len(table[0]))


def _participant(cell: str) -> str:
    """Moodle's grading worksheet begins with "Participant 17" in some language. Each assignment has other numbers."""
    match = re.fullmatch(r"\D+(?: |/in)(\d+)", cell)
    return match[1] if match else ""


def _canvas_assignments(header: list[str], rows: list[list[str]]) -> dict[str, Column]:
    maximums = next((row for row in rows if "Points Possible" in row), [""] * len(header))
    return {heading: Column(heading, cell) for heading, cell in zip(header, maximums)
            if re.search(r"\(\d+\)$", heading)}


def _heading_words(heading: str) -> set[str]:
    """A stage with its number is one word, so that no stage is taken for another, or for the whole assignment."""
    return {word.replace(" ", "") for word in re.findall(r"stage ?\d+|[a-z]+", heading.lower())}


def _name_columns(header: list[str]) -> tuple[list[int], list[int]]:
    """Returns the columns of whole names, and those of a name's parts. Beside a single part, "Name" is the other."""
    whole, parts = _columns(header, NAME_HEADINGS[0]), _columns(header, *NAME_HEADINGS[1:])
    if parts == _columns(header, "이름"):  # Without a column of family names, this heading means the whole name.
        return parts + whole, []
    other = _columns(header, "name")[:1] if len(parts) == 1 else []
    return [i for i in whole if i not in other], parts + other


def _orders(name: str) -> set[str]:
    """The family name may come first or last. Without a comma, any space may be the one that sets it apart."""
    parts = name.split("," if "," in name else None)
    return {squash("".join(parts[i:] + parts[:i])) for i in range(len(parts))} - {""}


class Roster:
    def __init__(self) -> None:
        self.students: dict[str, Student] = {}
        self.headings: list[str] = []  # the columns by which the platform recognises a student
        self.warnings: list[str] = []
        self._assignments: dict[str, Column] = {}  # of Canvas, by heading
        self._maximums: set[str] = set()           # of Moodle's worksheets
        self._by_id: dict[str, set[str]] = {}
        self._by_name: dict[str, set[str]] = {}

    @property
    def is_canvas(self) -> bool:
        return len(self.headings) > 1

    @property
    def has_names(self) -> bool:
        return bool(self._by_name)

    def name_of(self, student: str) -> str:
        return self.students[student].name if student in self.students else ""

    def label(self, student: str) -> str:
        name = self.name_of(student)
        return student if name in ("", student) else f"{student} ({name})"

    def columns(self, items: dict[str, float]) -> dict[str, Column]:
        """Takes the names of what was marked, with their points.

        An import overwrites marks, so an existing column is used only if its heading names that item and no other.
        """
        if len(items) == len({Column("", maximum).points for maximum in self._maximums}) == 1:
            return {name: Column(name, min(self._maximums)) for name in items}
        columns, known = {}, set[str]().union(*map(_heading_words, items))
        for name, points in items.items():
            found = [column for column in self._assignments.values() if _heading_words(name) ==
                     {word for word in _heading_words(column.heading) if word in known or word[-1].isdigit()}]
            # A new column with the title of an existing one would be imported over that one.
            found = [column for column in found if column.heading.rpartition(" (")[0] == name] or found
            columns[name] = found[0] if len(found) == 1 else Column(name, f"{points:g}")
        return columns

    def with_id(self, text: str) -> set[str]:
        """Any of a student's ids will do, such as a login or an address."""
        return {text} if text in self.students else self._by_id.get(_id_key(text), set())

    def with_name(self, text: str) -> set[str]:
        """A Korean name in a roster is often one word that begins with the family name. `text` may end with it."""
        *words, family = re.findall(r"[^\W_]+", unicodedata.normalize("NFKC", text)) or [""]
        given = "".join(words)
        is_korean = re.fullmatch("[가-힣]+", given + family) and len(family) <= len(given)
        return self._by_name.get(squash(text), set()).union(self._by_name.get(family + given, ()) if is_korean else ())

    def read(self, data: bytes, id_column: str | None = None, encoding: str | None = None) -> None:
        """A further file adds students, or further names and numbers of the same students."""
        patterns = (re.escape(squash(id_column)),) if id_column else ID_HEADINGS
        try:
            header, rows = _table(unicodedata.normalize("NFC", _decode(data, encoding)), patterns)
        except UnicodeError:
            raise LabError(f"it is not {marked_encoding(data) or encoding or 'UTF-8'}; save it as CSV UTF-8, or name "
                           "its encoding, as in --encoding cp1252 or --encoding cp949") from None
        except csv.Error as error:
            raise LabError(f"it is not CSV: {error}") from None
        canvas = _canvas_columns(header)
        if canvas:  # Rows such as "Points Possible" have no ID.
            self._assignments |= _canvas_assignments(header, list(rows.values()))
            rows = {line: row for line, row in rows.items() if row[canvas["ID"]] and "Student, Test" not in row}
        filled = [i for i in _columns(header, *patterns) if any(row[i] for row in rows.values())]
        if not filled:
            raise LabError("it lists no student with an id")
        column = min(filled, key=lambda i: all(_participant(row[i]) for row in rows.values()))
        identity = canvas or {header[column]: column}
        self.headings = self.headings or list(identity)
        if len(identity) != len(self.headings):
            raise LabError("an export of Canvas cannot be combined with another kind; add a column to the export")
        whole, parts = _name_columns(header)
        statuses, logins = _columns(header, "statu[st]"), _columns(header, "github(username)?")
        self._maximums |= {row[i] for i in _columns(header, "maximumgrade|bestwertung|notemaximale")
                           for row in rows.values()}
        ids, seen = [column, *_columns(header, *ID_HEADINGS)], dict[str, str]()
        for line, row in rows.items():
            name = " ".join(row[i] for i in whole[:1] or parts).strip()
            student = Student(row[column], name, [row[i] for i in identity.values()])
            if not squash(student.id):
                self.warnings.append(f"line {line} of the roster is skipped, because it has no {header[column]}")
                continue
            if any(row[len(header):]):
                raise LabError(f"line {line} has more cells than the header; put a name with a comma in quotes")
            if re.fullmatch(r"\d[.,]\d+E\+\d+", student.id):
                raise LabError(f"a spreadsheet has rounded the id {student.id} in line {line}; export the list again")
            if seen.setdefault(student.id, student.name) != student.name:
                raise LabError(f"line {line} gives the id {student.id} to a second student")
            student = self.students.setdefault(student.id, student)
            student.numbers.add(row[canvas["ID"]] if canvas else _participant(row[0]))
            student.marks.update((heading, cell) for heading, cell in zip(header, row) if heading in self._assignments)
            student.late.update(_participant(row[0]) for i in statuses if LATE_STATUS.search(row[i]))
            student.name = student.name or name or " ".join(row[i] for i in logins)
            names = (",".join(row[i] for i in parts), *(row[i] for i in whole))
            self._index(student, [row[i] for i in ids if row[i]], set().union(*map(_orders, names)))

    def _index(self, student: Student, ids: list[str], names: set[str]) -> None:
        for text in ids:
            self._by_id.setdefault(_id_key(text), set()).add(student.id)
        for name in names:
            self._by_name.setdefault(name, set()).add(student.id)
