"""Finds syntax that the student's Python accepts, but that a teacher's older Python would reject."""
from __future__ import annotations

import ast
import contextlib
import io
import sys
import tokenize
import warnings
from typing import Iterator, NamedTuple

OLDEST_MINOR = 9  # The grader runs on Python 3.9 and later.
FINDINGS_SHOWN = 5
UNION_MEMBERS = {"None", "bool", "int", "float", "str", "bytes", "list", "tuple", "dict"}


class Finding(NamedTuple):
    line: int
    minor: int  # of the first Python 3 that accepts the line
    advice: str


def _in_grammar(source: str) -> Iterator[Finding]:
    """The parser can imitate an older grammar, but it then reports only one error."""
    seen = set()
    for minor in range(sys.version_info.minor, OLDEST_MINOR, -1):
        try:
            ast.parse(source, feature_version=(3, minor - 1))
        except SyntaxError as error:
            if error.msg not in seen:
                seen.add(error.msg)
                yield Finding(error.lineno or 1, minor, f"{error.msg}.")


def _in_subscripts(tree: ast.AST) -> Iterator[Finding]:
    for node in ast.walk(tree):
        if isinstance(node, ast.Subscript) and isinstance(index := node.slice, ast.Tuple) and index.elts:
            is_bare = (index.lineno, index.col_offset) == (index.elts[0].lineno, index.elts[0].col_offset)
            if is_bare and any(isinstance(item, ast.Starred) for item in index.elts):
                yield Finding(index.lineno, 11, "Put parentheses around an index that contains a star.")


def _in_unions(node: ast.AST) -> Iterator[Finding]:
    """An older Python parses `int | None`, but fails to evaluate it. Annotations are never evaluated."""
    if isinstance(node, ast.BinOp) and isinstance(node.op, ast.BitOr):
        if any(ast.unparse(side) in UNION_MEMBERS for side in (node.left, node.right)):
            yield Finding(node.lineno, 10, "Use typing.Union, or a tuple in isinstance(), instead of | between types.")
    for child in ast.iter_child_nodes(node):
        if child not in (getattr(node, "annotation", None), getattr(node, "returns", None)):
            yield from _in_unions(child)


def _in_f_strings(source: str) -> Iterator[Finding]:
    """The parser's imitation does not cover f-strings, which were read like ordinary strings before Python 3.12."""
    quotes: list[str] = []  # of the open f-strings
    for token in tokenize.generate_tokens(io.StringIO(source, newline=None).readline):
        kind, text, line = tokenize.tok_name[token.type], token.string, token.start[0]
        if kind == "FSTRING_END":
            quotes.pop()
        for quote in quotes[:-1] if kind == "FSTRING_MIDDLE" else quotes:
            if quote in text:
                yield Finding(line, 12, "Use another kind of quotes inside the braces of the f-string.")
            elif "\\" in text or kind == "COMMENT" or ("\n" in text and len(quote) == 1):
                yield Finding(line, 12, "Keep backslashes, comments and line breaks out of the braces of the f-string.")
        if kind == "FSTRING_START":
            quotes.append(text.lstrip("fFrR"))


def newer_syntax(source: str, filename: str) -> str:
    """Returns a warning for the student, or "". A source that this Python rejects too gets no warning."""
    findings: list[Finding] = []
    with warnings.catch_warnings(), contextlib.suppress(SyntaxError, tokenize.TokenError, RecursionError):
        warnings.simplefilter("ignore")  # Every parse would repeat a warning about an invalid escape sequence.
        tree = ast.parse(source)
        findings = sorted({*_in_grammar(source), *_in_subscripts(tree), *_in_unions(tree), *_in_f_strings(source)})
    if not findings:
        return ""
    return "\n".join([f"Before you hand in: this file needs Python 3.{max(finding.minor for finding in findings)}, and "
                      "scores 0 if your teacher's Python is older.",
                      *(f"  {filename}:{finding.line}: {finding.advice}" for finding in findings[:FINDINGS_SHOWN])])
