"""Derives faulty files from a reference solution: with a mistake of mistakes.txt, or without one function."""
from __future__ import annotations

import ast
import re
from dataclasses import dataclass, field
from pathlib import Path

from assignment import LabError, Language

CLASSES = ("safety", "other", "unfinished")
# clang-format puts a function's braces, and no others, alone at the start of a line.
C_FUNCTION = re.compile(r"(?m)^\w[^;{}()\n]*\b(\w+)\([^;{}]*\)\n\{\n(?s:.*?)^\}\n")


@dataclass
class Edit:
    old: list[str] = field(default_factory=list)
    new: list[str] = field(default_factory=list)


@dataclass
class Mistake:
    name: str
    says: str = ""
    rule: str = ""  # a quotation from the handout
    kind: str = ""  # one of CLASSES, or "" if the mistake states no class
    also: list[str] = field(default_factory=list)   # checks that find the mistake alone, with its class
    fails: list[str] = field(default_factory=list)  # checks that find the mistake alone, with any class
    check: str | None = None                        # the only check to run
    student: str = ""                               # the ticket to grade with, if the mistake needs one variant
    edits: list[Edit] = field(default_factory=list)

    @property
    def unsafe(self) -> bool | None:
        return self.kind == "safety" if self.kind else None

    def apply(self, solution: str) -> str:
        lines = solution.splitlines()
        for edit in self.edits:
            stripped = [line.strip() for line in lines]
            starts = [i for i in range(len(lines)) if stripped[i:i + len(edit.old)] == edit.old]
            if len(starts) != 1:
                raise LabError(f"mistake {self.name}: '{edit.old[0]}' occurs {len(starts)} times, not once")
            indent = lines[starts[0]].partition(edit.old[0])[0]
            lines[starts[0]:starts[0] + len(edit.old)] = [indent + line.removeprefix(" ") for line in edit.new]
        return "\n".join(lines) + "\n"


def read_mistakes(path: Path) -> list[Mistake]:
    mistakes: list[Mistake] = []
    previous = ""
    for number, line in enumerate(path.read_text(encoding="utf-8").splitlines(), 1):
        keyword, _, value = (part.strip() for part in line.partition(":"))
        if keyword == "mistake":
            mistakes.append(Mistake(value))
        elif mistakes and keyword == "check":
            mistakes[-1].check = value
        elif mistakes and keyword == "student":
            mistakes[-1].student = value
        elif mistakes and keyword == "rule":
            mistakes[-1].rule = value
        elif mistakes and keyword == "says":
            mistakes[-1].says = value
        elif mistakes and keyword == "class" and value in CLASSES:
            mistakes[-1].kind = value
        elif mistakes and keyword == "also":
            mistakes[-1].also += value.split()
        elif mistakes and keyword == "fails":
            mistakes[-1].fails += value.split()
        elif mistakes and line.startswith("-"):
            if not previous.startswith("-"):
                mistakes[-1].edits.append(Edit())
            mistakes[-1].edits[-1].old.append(line[1:].strip())
        elif mistakes and mistakes[-1].edits and line.startswith("+"):
            mistakes[-1].edits[-1].new.append(line[1:])
        elif line.strip() and not line.startswith("#"):
            raise LabError(f"{path}:{number}: expected 'mistake:', 'says:', 'class: {'|'.join(CLASSES)}', "
                           "'also:', 'fails:', 'check:', 'rule:', 'student:', '-' or '+'")
        previous = line
    return mistakes


def _without_c_functions(solution: str, start: str) -> dict[str, str]:
    stubs = {stub[1]: stub[0] for stub in C_FUNCTION.finditer(start)}
    return {function[1]: solution[:function.start()] + stubs[function[1]] + solution[function.end():]
            for function in C_FUNCTION.finditer(solution) if stubs.get(function[1], function[0]) != function[0]}


def _python_functions(scope: ast.Module | ast.ClassDef, prefix: str = "") -> dict[str, ast.FunctionDef]:
    functions: dict[str, ast.FunctionDef] = {}
    for node in scope.body:
        if isinstance(node, ast.FunctionDef):
            functions[prefix + node.name] = node
        elif isinstance(node, ast.ClassDef):
            functions.update(_python_functions(node, f"{prefix}{node.name}."))
    return functions


def _statements(function: ast.FunctionDef) -> list[str]:
    """Leaves out the statements without an effect: a docstring, `...` and `pass`."""
    return [ast.dump(node) for node in function.body
            if not isinstance(node.value if isinstance(node, ast.Expr) else node, (ast.Constant, ast.Pass))]


def _without_python_functions(solution: str, start: str) -> dict[str, str]:
    stubs, variants = ast.parse(start), {}
    imports = [node for node in stubs.body if isinstance(node, (ast.Import, ast.ImportFrom))]
    for name, stub in _python_functions(stubs).items():
        module = ast.parse(solution)
        function = _python_functions(module).get(name)
        if function and _statements(function) != _statements(stub):
            function.args, function.body = stub.args, stub.body
            # The stub may use names that only the starting file imports. An import from __future__ must stay first.
            module.body = sorted([*imports, *module.body], key=lambda node: getattr(node, "module", "") != "__future__")
            variants[name] = ast.unparse(module) + "\n"
    return variants


def without_each_function(solution: str, start: str, language: Language) -> dict[str, str]:
    """Maps each function that the solution has changed to the solution with the starting file's version of it."""
    return (_without_c_functions if language is Language.C else _without_python_functions)(solution, start)
