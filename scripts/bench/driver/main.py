"""Parses the command line of scripts/bench.sh, and runs one suite in a temporary directory."""

import argparse
import inspect
import os
import resource
import signal
import sys
import tempfile
from pathlib import Path

from report import Report
from settings import OPTIONS, Bench, UsageError, path
from suites import REQUIRED, SUITES
from system import TOP

OVERVIEW = """

The tables show the median and the range of the rounds. "server us" and "client us" are the CPU time per operation, and
"client %" is the load generator's share of their sum. A ratio divides Gureum's figure by the other of the same round.

examples:
  scripts/bench.sh --only '^put' --json
  scripts/bench.sh peers --records 1000000 --puts 2000000 --restart --only ^latency
  scripts/bench.sh peers --baseline ../previous/build/release --only redis-benchmark
  scripts/bench.sh healing --help"""


def take_suite(arguments: list[str]) -> str:
    """`make bench` puts the directory of the programs before the suite."""
    for i, word in enumerate(arguments):
        if word in SUITES and not any(earlier.startswith("-") for earlier in arguments[:i]):
            return arguments.pop(i)
    return "basic"


def make_parser(name: str) -> argparse.ArgumentParser:
    suite = SUITES[name]
    epilog = "\n  ".join(["--only selects from:", *suite.choices]) if suite.choices else ""
    if name == "basic":
        summaries = (f"{other:<16}{str(SUITES[other].run.__doc__).splitlines()[0]}" for other in SUITES)
        epilog += "\n  ".join(["\n\nsuites (default: basic):", *summaries]) + OVERVIEW
    parser = argparse.ArgumentParser(
        "bench.sh", f"scripts/bench.sh {'[SUITE]' if name == 'basic' else name} [BIN_DIR] [OPTION...]",
        inspect.getdoc(suite.run), epilog, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bin", type=path, nargs="?", default=TOP / "build/release", metavar="BIN_DIR",
                        help="directory of the programs (default: build/release)")
    for option, default in suite.defaults.items():
        parse, text = OPTIONS[option]
        flag = "--" + option.removesuffix("_file").replace("_", "-")
        if parse is None:
            parser.add_argument(flag, action="store_true", help=text)
        elif default is REQUIRED:
            parser.add_argument(flag, type=parse, required=True, help=text)
        else:
            parser.add_argument(flag, dest=option, type=parse, help=f"{text} (default: {default})" if default else text,
                                default=TOP / str(default) if parse is path and default else default)
    return parser


def run_suite(name: str, bench: Bench) -> None:
    suite = SUITES[name]
    if suite.choices and not any(map(bench.selects, suite.choices)) and not vars(bench).get("million"):
        raise UsageError(f"no row matches '{bench.only}'; --help lists the rows")
    for programs in filter(None, (bench.bin, bench.baseline)):
        if not programs.exists() and not vars(bench).get("rewrite"):
            raise RuntimeError(f"{programs} does not exist; build it first, or see --help for the suites")
    for variable in ("NODES", "CLUSTER", "DATACENTER", "LOCAL_QUORUM", "ALLOW_REMOTE", "TLS_DIR", "KEYS"):
        os.environ.pop(f"KV_{variable}", None)  # These describe the user's own cluster.
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    bench.dir.mkdir(parents=True, exist_ok=True)
    report = Report(vars(bench).get("json", False))
    with tempfile.TemporaryDirectory(prefix="bench-", dir=bench.dir) as work:
        suite.run(bench.but(work=Path(work), report=report))
    report.finish(bench.sync, bench.seconds)


def main() -> None:
    arguments = sys.argv[1:]
    name = take_suite(arguments)
    parser = make_parser(name)
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, lambda received, _: sys.exit(128 + received))  # The servers stop on the way out.
    try:
        run_suite(name, Bench(**vars(parser.parse_args(arguments))))
    except UsageError as error:
        parser.error(str(error))
    except (OSError, RuntimeError) as error:
        sys.exit(f"bench.sh: {error}")


if __name__ == "__main__":
    main()
