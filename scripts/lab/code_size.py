"""Counts the lines of code that a design needs, in a Python file that contains several designs."""
from __future__ import annotations

import ast
from typing import Iterable


def _defined_names(statement: ast.stmt) -> set[str]:
    if isinstance(statement, (ast.FunctionDef, ast.ClassDef)):
        return {statement.name}
    return {node.id for node in ast.walk(statement) if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)}


def _line_numbers(node: ast.stmt) -> set[int]:
    first = min(part.lineno for part in [node, *getattr(node, "decorator_list", [])])
    return set(range(first, (node.end_lineno or first) + 1))


def _docstring_lines(module: ast.Module) -> set[int]:
    texts = (node for node in ast.walk(module) if isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant))
    return {number for text in texts for number in _line_numbers(text)}


def lines_of_code(source: str, classes: Iterable[str]) -> int:
    """Counts the classes, and all that they use at the top level, without blank lines, comments and docstrings."""
    module = ast.parse(source)
    names, unused, numbers = set(classes), list(module.body), set[int]()
    while used := [statement for statement in unused if _defined_names(statement) & names]:
        for statement in used:
            unused.remove(statement)
            numbers |= _line_numbers(statement)
            names |= {node.id for node in ast.walk(statement) if isinstance(node, ast.Name)}
    lines = source.encode().splitlines()  # Unlike a str, bytes are split only where Python's parser splits.
    return sum(lines[number - 1].lstrip()[:1] not in (b"", b"#") for number in numbers - _docstring_lines(module))
