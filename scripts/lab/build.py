"""Compiles a student's file, and links it into the simulator or into the real programs."""
from __future__ import annotations

import fcntl
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

import boundary
import interpreter
from assignment import TOP, Assignment, CompileError, LabError, Language, marked_encoding
from limits import OUTPUT_KEPT_BYTES, Workload
from runner import Runner
from sandbox import Sandbox, read_untrusted
from verdict import printable

COMPILE_CPU_SECONDS = 20
LOAD_CPU_SECONDS = 5
DIAGNOSTIC_LINES = 40
SOURCE_BYTES_MAX = 1 << 20


@dataclass(frozen=True)
class Compiled:
    warnings: str
    system_access: list[str]
    link_arguments: list[str]
    missing: list[str]  # the functions that the starting file's stubs replace
    python_source: str = ""


def _run_tool(command: list[str]) -> subprocess.CompletedProcess[str]:
    # A make that started the grader must not pass its MODE or its job server on to the grader's make.
    environment = {name: value for name, value in os.environ.items() if name not in ("MAKEFLAGS", "MAKELEVEL")}
    return subprocess.run(command, cwd=TOP, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, errors="replace", check=False)


def _tool_output(command: list[str], advice: str = "") -> str:
    try:
        done = _run_tool(command)
    except FileNotFoundError:
        raise LabError(f"{command[0]} is not installed; run scripts/deps.sh --teaching") from None
    if done.returncode != 0:
        raise LabError("\n".join([f"{command[0]} failed{advice}:", *done.stdout.splitlines()[-DIAGNOSTIC_LINES:]]))
    return done.stdout


def _defined_symbols(objects: list[str]) -> set[str]:
    listing = _tool_output(["readelf", "--syms", "--wide", *objects])  # On an archive, nm can take ten times as long.
    return set(re.findall(r"(?m) (?:GLOBAL|WEAK) .* (?:\d+|COM) (\S+)$", listing))


def _wrap_options(symbols: set[str]) -> list[str]:
    return sorted(f"-Wl,--wrap={symbol.removeprefix('__wrap_')}" for symbol in symbols if symbol.startswith("__wrap_"))


def _shorten(diagnostics: str) -> str:
    """The compiler quotes the original file, which has null bytes if it is UTF-16."""
    return "\n".join(line[:300] for line in diagnostics.replace("\0", "").splitlines()[:DIAGNOSTIC_LINES])


def without_bom(text: bytes) -> bytes:
    """Converts a text with a byte order mark to plain UTF-8. An oversized text stays oversized."""
    encoding = marked_encoding(text)
    return text.decode(encoding, "replace").encode() if encoding and len(text) <= SOURCE_BYTES_MAX else text


def _read_source(source: Path) -> bytes:
    with source.open("rb") as file:
        text = without_bom(file.read(SOURCE_BYTES_MAX + 1))
    if len(text) > SOURCE_BYTES_MAX:
        raise CompileError(f"{source} is larger than the limit of {SOURCE_BYTES_MAX >> 20} MB.")
    if b"\0" in text[:2]:
        raise CompileError(f"{source} seems to be UTF-16 without a byte order mark. Save the file as UTF-8.")
    if not text.strip():
        raise CompileError(f"{source} is empty.")
    return text


class Toolchain:
    """The prebuilt parts of one assignment, for one of the targets of course.mk."""

    def __init__(self, assignment: Assignment, build_dir: str, target: str, sandbox: Sandbox = Sandbox.NONE) -> None:
        self.assignment, self.sandbox = assignment, sandbox
        mode = assignment.mode if target == "course-runner" else "release"
        (TOP / build_dir).mkdir(parents=True, exist_ok=True)
        if not (TOP / build_dir / mode / "libsim.a").exists():
            print("Building Gureum first; this takes a minute or two, once.", file=sys.stderr)
        with (TOP / build_dir / "course.lock").open("w") as lock:  # A teacher may run many graders at once.
            fcntl.flock(lock, fcntl.LOCK_EX)
            output = _tool_output(["make", "-f", "scripts/lab/course.mk", f"-j{os.cpu_count() or 1}", f"MODE={mode}",
                                   f"BUILD={build_dir}", f"ASSIGNMENT={assignment.name}", target],
                                  " (if a package is missing, run scripts/deps.sh --teaching)")
        lines = (shlex.split(line) for line in output.splitlines() if line.startswith("course "))
        self.settings = {words[1]: words[2:] for words in lines}
        has_c = Language.C in assignment.languages
        self._interface = _defined_symbols(self.settings["start"]) if has_c else set()
        course = _defined_symbols(self.settings["objects"])
        self._wraps = _wrap_options(course)
        self._archives = [word for word in self.settings["libraries"] if word.endswith(".a")]
        provided = course & boundary.declared_functions(assignment.header.read_text("utf-8") if has_c else "")
        self._private = (course | _defined_symbols(self._archives)) - provided
        self._system_headers = boundary.system_directories(
            _tool_output(["env", "LC_ALL=C", *self.settings["compile"], "-E", "-v", "-x", "c", os.devnull]))

    def _run(self, command: list[str], readable: list[Path], writable: Path) -> str:
        """Runs a tool on the student's code, and returns its output."""
        outcome = self.sandbox.run(command, Workload.TOOL, COMPILE_CPU_SECONDS, readable=readable, writable=writable,
                                   variables={})
        if outcome.status != 0:
            raise CompileError(_shorten(outcome.head) or "The compiler exceeded its limits of time or memory.")
        return outcome.head

    def _global_symbols(self, file: Path) -> dict[str, str]:
        """Maps each name to its type in nm(1), which is T or W for a function that the file defines."""
        listing = self._run(["nm", "--extern-only", "--portability", str(file)], [], file.parent)
        if len(listing.encode()) >= OUTPUT_KEPT_BYTES:
            raise CompileError("The file has too many global names. Make your helper functions static.")
        return dict(re.findall(r"(?m)^(\S+) (\S) ", listing))

    def _stage(self, source: Path, tree: Path) -> list[str]:
        """Lays out a repository that has only the student's file and the header. Returns the compiler's command."""
        header = tree / self.assignment.header.relative_to(TOP)
        copy = tree / "assignments" / "submission"
        header.parent.mkdir(parents=True)
        copy.parent.mkdir()
        shutil.copyfile(self.assignment.header, header)
        # Diagnostics, sanitizers and debuggers must name the original file.
        name = "".join(f"\\{byte:03o}" for byte in bytes(source.resolve()))
        copy.write_bytes(f'#line 1 "{name}"\n'.encode() + _read_source(source))
        return [*self.settings["compile"], f"-I{tree / 'src'}", "-iquote", str(header.parent), "-include", str(header),
                "-x", "c", str(copy)]

    def _compile_alone(self, source: Path, result: Path) -> str:
        with tempfile.TemporaryDirectory(prefix="gureum-source-") as name:
            tree, rule = Path(name).resolve(), result.with_suffix(".d")
            command, readable = self._stage(source, tree), [tree, source.resolve()]

            def with_known_paths(text: str) -> str:
                return (text.replace(f"{source.resolve()}:", f"{source}:").replace(command[-1], str(source))
                        .replace(f"{tree}/", ""))

            try:
                # -MG lists missing files too, so the message is the same whether or not a sandbox hides them.
                self._run([*command, "-M", "-MG", "-MT", "rule", "-MF", str(rule)], readable, result.parent)
                foreign = boundary.foreign_includes(read_untrusted(rule), [tree, *self._system_headers])
                if foreign:
                    raise CompileError(f"{source} includes {foreign[0]}. Your file may include only "
                                       f"{self.assignment.header.name} and the headers of the C library.")
                return with_known_paths(self._run([*command, "-c", "-o", str(result)], readable, result.parent))
            except CompileError as error:
                raise CompileError(with_known_paths(str(error))) from None

    def _load_python(self, source: Path, work: Path) -> Compiled:
        """Loading the file once also leaves the bridge's bytecode in the folder, which speeds up every check."""
        text, folder = _read_source(source), work / interpreter.FOLDER
        program, report = interpreter.stage(self.assignment, text, str(source), folder), folder / "report"
        outcome = self.sandbox.run([str(program), str(report)], Workload.CHECK, LOAD_CPU_SECONDS,
                                   readable=interpreter.INSTALLATION, writable=folder, variables={})
        if outcome.exceeded:
            raise CompileError(f"Loading {source} exceeded a limit. Look for an endless loop outside your functions.")
        if outcome.status != 0:
            raise CompileError(f"Python ended while it was loading {source}.\n{_shorten(outcome.tail)}")
        missing, _, error = read_untrusted(report).partition("\n")
        if error:
            raise CompileError(printable([*_shorten(error).splitlines(), *interpreter.version_advice(error)]))
        bridge = self.settings["bridge"]
        decoded = text.decode(errors="replace")
        return Compiled("", sorted(set(boundary.PYTHON_SYSTEM_ACCESS.findall(decoded))),
                        [*bridge, *_wrap_options(_defined_symbols(bridge))],
                        sorted(self._interface.intersection(missing.split())), decoded)

    def _compile_c(self, source: Path, result: Path) -> Compiled:
        header = self.assignment.header.name
        warnings = _shorten(self._compile_alone(source, result))
        # The student's helper functions must not replace functions of Gureum that happen to have the same names.
        self._run(["objcopy", *(f"--keep-global-symbol={symbol}" for symbol in self._interface), str(result)], [],
                  result.parent)
        symbols = self._global_symbols(result)
        missing = {name for name in self._interface if symbols.get(name) not in ("T", "W")}
        if missing == self._interface or (missing and self.assignment.needs_all_functions):
            raise CompileError(f"{source} does not define {', '.join(sorted(missing))}. Keep the names of {header}.")
        imported = symbols.keys() - self._interface
        foreign = boundary.foreign_symbols(imported, self._private)
        if foreign:
            raise CompileError(f"{source} uses {', '.join(foreign)} of Gureum or its grader. Your code may call only "
                               f"the functions of {header} and of the C library.")
        objects = [str(result)]
        if missing:
            objects.append(str(result.with_name("stubs.o")))
            start = TOP / self.settings["start"][0]
            self._run(["objcopy", "--weaken", str(start), objects[-1]], [start], result.parent)
        return Compiled(warnings, boundary.system_access(imported), objects, sorted(missing))

    def compile(self, source: Path, work: Path) -> Compiled:
        """The programs must then be linked into the same folder."""
        language, assignment = Language.of(source), self.assignment
        if language not in assignment.languages:
            raise CompileError(f"{source} is a {language.name.title()} file, but {assignment.name} can be solved only "
                               f"in {assignment.languages[0].name.title()}.")
        if language is Language.PYTHON:
            return self._load_python(source, work)
        return self._compile_c(source, work / "student.o")

    def link(self, objects: list[str], result: Path) -> None:
        """In a sandbox, the student's object must be in the folder of the result."""
        self._run([*self.settings["link"], "-o", str(result), *objects, *self.settings["objects"], *self._wraps,
                   *self.settings["libraries"]],
                  [TOP / path for path in (*self.settings["objects"], *self.settings["bridge"], *self._archives)],
                  result.parent)

    def build_runner(self, source: Path, work: Path, student: str) -> tuple[Runner, Compiled]:
        compiled = self.compile(source, work)
        self.link(compiled.link_arguments, work / "runner")
        needed = [] if Language.of(source) is Language.C else [work / interpreter.FOLDER, *interpreter.INSTALLATION]
        return Runner(work / "runner", needed, source, student, self.sandbox), compiled
