"""Builds one Python file from layers, so that the solution of a stage repeats neither earlier stages nor the reference.

A layer's constants, functions and classes replace the earlier ones of the same name. If a layer imports a name from
the reference solution, the result has that definition instead of the import.
"""
from __future__ import annotations

import ast
from pathlib import Path
from typing import Iterator, Sequence

REFERENCE = "solution"


def _names(node: ast.stmt) -> tuple[str, ...]:
    if isinstance(node, ast.Assign):
        return tuple(part.id for part in ast.walk(node.targets[0]) if isinstance(part, ast.Name))
    return (node.name,) if isinstance(node, (ast.FunctionDef, ast.ClassDef)) else ()


def _statements(path: Path) -> Iterator[tuple[ast.stmt, str]]:
    """Yields each statement at the top level, with its source."""
    text = path.read_text(encoding="utf-8")
    for node in ast.parse(text).body:
        if isinstance(node, ast.ImportFrom) and node.module == REFERENCE:
            wanted = {alias.name for alias in node.names}
            yield from (found for found in _statements(path.with_stem(REFERENCE)) if wanted & set(_names(found[0])))
        else:
            first = min(part.lineno for part in [node, *getattr(node, "decorator_list", [])])
            yield node, "\n".join(text.splitlines()[first - 1:node.end_lineno])


def flatten(layers: Sequence[Path]) -> str:
    """Keeps the docstrings of the first layer and of its classes, which explain the interface."""
    docstring, explanations = "", dict[str, str]()
    imported: dict[str, set[str]] = {}
    constants, functions, classes = (dict[tuple[str, ...], str]() for _ in range(3))
    for layer in layers:
        for node, source in _statements(layer):
            if isinstance(node, ast.Import):
                imported.update({alias.name: set() for alias in node.names})
            elif isinstance(node, ast.ImportFrom):
                imported.setdefault(str(node.module), set()).update(alias.name for alias in node.names)
            elif isinstance(node, ast.Expr):
                docstring = docstring or source
            elif isinstance(node, ast.ClassDef):
                if ast.get_docstring(node):
                    explanations[node.name] = f'    """{ast.get_docstring(node, clean=False)}"""\n\n'
                elif node.name in explanations:
                    source = source.replace(":\n", f":\n{explanations[node.name]}", 1)
                # A new class goes before the last one, which is the class that the later stages grow.
                last = {} if _names(node) in classes or layer == layers[0] else dict([classes.popitem()])
                classes.update({_names(node): source, **last})
            else:
                (functions if isinstance(node, ast.FunctionDef) else constants)[_names(node)] = source
    # In this order, the import from __future__ comes first, as it must.
    imports = sorted(f"from {module} import {', '.join(sorted(names))}" if names else f"import {module}"
                     for module, names in imported.items())
    head = "\n\n".join(filter(None, ["\n".join([docstring, *imports]), "\n".join(constants.values())]))
    return "\n\n\n".join([head, *functions.values(), *classes.values()]) + "\n"
