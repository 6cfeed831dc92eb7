#!/usr/bin/env python3
"""Runs a linter on those files that have not passed it before, and remembers the files that pass.

usage: scripts/check/cached-lint.py [OPTION...] FILE... -- COMMAND...

The word {} in COMMAND stands for the files. The script prints the output of each command that fails, and then exits
with status 1.

  --language c        a file also depends on the headers that it includes; the compiler's flags follow the last -- of
                      COMMAND, which must be a tool of LLVM
  --language shell    a file also depends on the scripts that it sources
  --language python   a file also depends on the versions of the installed packages
  --input FILE        every file also depends on FILE
  --batch N           give N files to one command (default 1)

A pass is stored as an empty file. Its name is a hash of the linter, the command, and the paths and contents of the file
and its dependencies. Findings are never stored, so a damaged cache can only cause a file to be checked again.

The cache is the directory $KV_LINT_CACHE, by default ~/.cache/gureum/lint. An empty value turns the cache off. It keeps
the $KV_LINT_CACHE_ENTRIES (default 20000) passes that were used last.
"""
import argparse
import contextlib
import functools
import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

JOBS = len(os.sched_getaffinity(0))
ENTRIES = 20000
ENTRY_NAME = re.compile(r"[0-9a-f]{64}")
SOURCING_LINE = re.compile(r"^.*(?:source=|(?:^|[\s;&|({])(?:\.|source)\s).*$", re.MULTILINE)
LIST_PACKAGES = "import os, sys; print([sorted(os.listdir(path)) for path in sys.path if os.path.isdir(path)])"

# For each file, the files that decide its result, including itself. A file that is missing here is never cached.
Dependencies = dict[str, list[str]]


def output_of(*command: str) -> str:
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, errors="replace").stdout


def hash_of(path: str) -> str:
    return hashlib.sha256(Path(path).read_bytes()).hexdigest()


first_hash_of = functools.cache(hash_of)


def portable(text: str) -> str:
    """Removes the checkout's path, so that all checkouts share their passes."""
    return text.replace(os.getcwd() + "/", "")


def included_headers(files: list[str], tool: Path, flags: list[str]) -> Dependencies:
    """Asks the preprocessor on every run, because a new header can hide another one later in the search path."""
    scanner = tool.with_name("clang-scan-deps")
    if not scanner.exists():
        return {}
    compiler = [str(tool.with_name("clang")), "-D__clang_analyzer__", *flags, "-c"]
    with tempfile.NamedTemporaryFile("w", suffix=".json") as database:
        json.dump([{"directory": os.getcwd(), "file": f, "arguments": [*compiler, f]} for f in files], database)
        database.flush()
        rules = output_of(str(scanner), f"--compilation-database={database.name}", "-j", str(JOBS))
    found = {}
    for rule in rules.replace("\\\n", "").splitlines():
        words = re.findall(r"(?:\\ |\S)+", rule.partition(": ")[2])
        paths = [portable(word.replace("\\ ", " ")) for word in words]
        if paths:
            found[paths[0]] = paths
    return found


def sourced_scripts(files: list[str]) -> Dependencies:
    """Sourced paths contain variables, so every script of the tree that has the sourced name counts."""
    by_name: dict[str, list[str]] = {}
    for top in {Path(file).parts[0] for file in files} | {"scripts", "tests"}:
        for path in Path(top).rglob("*.sh"):
            by_name.setdefault(path.name, []).append(str(path))

    @functools.cache
    def sourced_by(file: str) -> list[str]:
        lines = " ".join(SOURCING_LINE.findall(Path(file).read_text(errors="replace")))
        return [path for name in re.findall(r"[\w.-]+\.sh", lines) for path in by_name.get(name, [])]

    found = {}
    for file in files:
        paths = [file]
        for known in paths:
            paths.extend(sorted(set(sourced_by(known)) - set(paths)))
        found[file] = paths
    return found


def identity_of(tool: Path, language: str) -> list[str]:
    # LLVM's version names the processor, which does not change a result.
    version = re.sub(r".*Host CPU.*", "", output_of(str(tool), "--version"))
    identity = [hash_of(__file__), hash_of(str(tool)), version]
    if language == "python":
        interpreter = re.match(rb"#! *(\S*/python\S*)", tool.read_bytes())
        identity.append(output_of(interpreter[1].decode() if interpreter else "python3", "-I", "-c", LIST_PACKAGES))
    if language == "shell":
        identity.append(os.environ.get("SHELLCHECK_OPTS", ""))
    return identity


class Cache:
    """The directory of passes. Every error counts as a miss."""

    def __init__(self, directory: Path, common: list[str], dependencies: Dependencies) -> None:
        self.directory = directory
        self.dependencies = dependencies
        self.entries: dict[str, Path] = {}
        for file, paths in dependencies.items():
            with contextlib.suppress(OSError):
                key = json.dumps([common, file, [(path, first_hash_of(path)) for path in paths]])
                self.entries[file] = directory / hashlib.sha256(key.encode()).hexdigest()

    def has_passed(self, file: str) -> bool:
        if file not in self.entries or not os.path.isfile(self.entries[file]):
            return False
        with contextlib.suppress(OSError):
            os.utime(self.entries[file])
        return True

    def store(self, file: str) -> None:
        with contextlib.suppress(OSError):
            # If a file was edited during the run, the linter may have read another text than the key describes.
            if file in self.entries and all(hash_of(path) == first_hash_of(path) for path in self.dependencies[file]):
                self.directory.mkdir(parents=True, exist_ok=True)
                self.entries[file].touch()

    def trim(self, limit: int) -> None:
        with contextlib.suppress(OSError):
            entries = [entry for entry in os.scandir(self.directory) if ENTRY_NAME.fullmatch(entry.name)]
            for entry in sorted(entries, key=lambda entry: entry.stat().st_mtime_ns, reverse=True)[limit:]:
                with contextlib.suppress(OSError):
                    os.unlink(entry)


def open_cache(options: argparse.Namespace, tool: Path, command: list[str]) -> Cache:
    default = os.path.join(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"), "gureum/lint")
    directory = os.environ.get("KV_LINT_CACHE", default)
    if not directory:
        return Cache(Path(os.devnull), [], {})
    if options.language == "c":
        dependencies = included_headers(options.files, tool, command[len(command) - command[::-1].index("--"):])
    elif options.language == "shell":
        dependencies = sourced_scripts(options.files)
    else:
        dependencies = {file: [file] for file in options.files}
    common = identity_of(tool, options.language) + [portable(word) for word in command[1:]]
    return Cache(Path(directory), common, {file: paths + options.input for file, paths in dependencies.items()})


def main() -> int:
    parser = argparse.ArgumentParser(usage="%(prog)s [OPTION...] FILE... -- COMMAND...", add_help=False)
    parser.add_argument("--language", choices=["c", "shell", "python"], default="")
    parser.add_argument("--input", action="append", default=[])
    parser.add_argument("--batch", type=int, default=1)
    parser.add_argument("files", nargs="*")
    if sys.argv[1:] == ["--help"]:
        print(__doc__)
        return 0
    split = sys.argv.index("--") if "--" in sys.argv else len(sys.argv)
    options, command = parser.parse_args(sys.argv[1:split]), sys.argv[split + 1:]
    if "{}" not in command or (options.language == "c" and "--" not in command):
        parser.error("the command needs the word {}, and with --language c also the word --; see --help")
    if not options.files:
        return 0
    tool = shutil.which(command[0])
    if tool is None:
        parser.error(f"{command[0]} is not installed; run scripts/deps.sh --test-all --lint")

    cache = open_cache(options, Path(tool).resolve(), command)
    pending = [file for file in options.files if not cache.has_passed(file)]
    name = re.sub(r"-[0-9]+$", "", Path(tool).name)

    def check(files: list[str]) -> bool:
        words = [part for word in command for part in (files if word == "{}" else [word])]
        result = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, errors="replace")
        if result.returncode != 0:
            subject = files[0] if len(files) == 1 else "on the files that it names above"
            print(f"{result.stdout}lint: FAIL {name} {subject}\n", end="", flush=True)
            return False
        for file in files:
            cache.store(file)
        return True

    with ThreadPoolExecutor(JOBS) as pool:
        passed = list(pool.map(check, [pending[i:i + options.batch] for i in range(0, len(pending), options.batch)]))
    if pending:
        cache.trim(int(os.environ.get("KV_LINT_CACHE_ENTRIES", ENTRIES)))
    print(f"{name}: checked {len(pending)} of {len(options.files)} files ({len(options.files) - len(pending)} cached)")
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
