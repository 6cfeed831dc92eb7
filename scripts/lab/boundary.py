"""What a student's file may use: the header of its assignment, and the C library.

The rules apply to what the preprocessor has opened and to the symbols of the object file. They never apply to the text
of the source, which has countless ways to spell a path or a name.
"""
from __future__ import annotations

import re
from pathlib import Path

from assignment import TOP

# No assignment needs these functions, but a check's result can be forged with them. They also serve for debugging.
SYSTEM_ACCESS = re.compile(r"(?:__)?(?:f?open|f[dr]e?open|openat|creat|p?writev?|v?dprintf|rename|symlink|syscall|"
                           r"v?fork|system|popen|exec[lv]p?e?|posix_spawnp?|socket|dlv?sym|dlopen|mprotect)(?:64)?")
# Python has no symbols to inspect, so this pattern does apply to the text. A match only adds a note for the teacher.
PYTHON_SYSTEM_ACCESS = re.compile(r"(?a)(?<![\w.])(open|exec|__import__|"
                                  r"(?:os|pathlib|subprocess|socket|ctypes|importlib)\.\w{1,40})\(")


def system_directories(verbose_output: str) -> list[Path]:
    """Takes the output of `cc -E -v`."""
    return [Path(line).resolve() for line in re.findall(r"(?m)^ (/.*)$", verbose_output.rpartition("<...>")[2]
                                                        .partition("End of search list")[0])]


def foreign_includes(make_rule: str, allowed: list[Path]) -> list[str]:
    """Returns the prerequisites of a rule from `cc -M` that are not files below the allowed directories."""
    def is_allowed(path: Path) -> bool:
        return any(map(path.resolve().is_relative_to, allowed)) and path.is_file()

    words = re.findall(r"(?:\\[ #]|[^ \n])+", make_rule.replace("\\\n", " "))[1:]
    names = (re.sub(r"\\([ #])", r"\1", word).replace("$$", "$") for word in words)
    return [name for name in names if not is_allowed(TOP / name)]


def declared_functions(header: str) -> set[str]:
    return set(re.findall(r"(\w+)\(", re.sub(r"(?s)/\*.*?\*/|//[^\n]*", "", header)))


def foreign_symbols(imported: set[str], private: set[str]) -> list[str]:
    """The linker also resolves __real_F and F@VERSION to the function F."""
    return sorted(name for name in imported if name.removeprefix("__real_").partition("@")[0] in private)


def system_access(imported: set[str]) -> list[str]:
    return sorted(filter(SYSTEM_ACCESS.fullmatch, imported))
