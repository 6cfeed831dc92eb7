"""Checks Gureum's guarantees on real processes. Redis, HTTP and libkv clients
race on shared keys of a temporary five-node cluster with TLS and default
settings, under random faults and operator actions."""
import argparse
import os
import random
import shutil
import signal
import sys
import textwrap
import time
from pathlib import Path

import faults
import report
from cluster import SCRIPT, Cluster, Failure
from history import KEYS, Round, Violation, check, now
from workload import Workload

STATIC_KEYS = 500  # They are written once, and every ring change and backup must preserve them.
NAMES = list(dict.fromkeys(map(faults.title, faults.FAULTS + faults.ACTIONS)))
EPILOG = f"""faults and actions:
{textwrap.fill(", ".join(NAMES), 78, initial_indent="  ", subsequent_indent="  ", break_on_hyphens=False)}

examples:
  make chaos MINUTES=30                        build, and run for half an hour
  scripts/chaos.sh --seed 7                    repeat the faults of a run
  scripts/chaos.sh --only partition,resize     change the ring in partitions
  scripts/chaos.sh --bin ../old/build/release  test another release

Exit status: 0 passed, 1 violation, 2 usage or start-up error, 130 interrupted."""


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="scripts/chaos.sh", description=__doc__, epilog=EPILOG,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("--minutes", type=float, default=3, metavar="N", help="begin new rounds for N minutes (default: 3)")
    add("--seed", type=int, default=random.randrange(10**6), metavar="N",
        help="determines the faults and actions (default: random)")
    add("--rate", type=float, default=40, metavar="N", help="most operations per second (default: 40)")
    add("--only", type=lambda text: text.split(","), default=[], metavar="LIST",
        help="use only these faults and actions")
    add("--build", type=Path, default=SCRIPT.parent.parent / "build/release", metavar="DIR",
        help="the build that has the checker (default: build/release)")
    add("--bin", type=Path, metavar="DIR", help="the programs to test (default: those of --build)")
    add("--out", type=Path, metavar="DIR", help="a new directory for the results (default: build/chaos/TIME)")
    add("--base-port", type=int, default=int(os.environ.get("KV_BASE_FROM", 8000)), metavar="P",
        help="search for free ports from P upwards (default: %(default)s)")
    options = parser.parse_args()
    options.bin = (options.bin or options.build).resolve()
    options.checker = options.build.resolve() / "tests/cluster/chaos_check"
    options.out = (options.out or options.build.parent / "chaos" / time.strftime("%Y%m%d-%H%M%S")).resolve()
    for name, least, most in (("minutes", 0.01, 1440), ("rate", 5, 1000), ("base-port", 1024, 60000)):
        if not least <= getattr(options, name.replace("-", "_")) <= most:
            parser.error(f"--{name}: expected a number from {least} to {most}")
    for name in set(options.only) - set(NAMES):
        parser.error(f"--only '{name}': expected some of {','.join(NAMES)}")
    for program in (options.checker, *(options.bin / name for name in ("kvd", "kvcli", "kvgate"))):
        if not program.exists():
            parser.error(f"{program} does not exist; 'make chaos' builds the programs and the checker")
    try:
        options.out.mkdir(parents=True)
    except OSError as error:
        parser.error(f"cannot create {options.out}: {error.strerror}; name a new directory with --out")
    return options


def is_overloaded() -> bool:
    return os.getloadavg()[0] > len(os.sched_getaffinity(0))


class Run:
    def __init__(self, options: argparse.Namespace) -> None:
        self.options = options
        self.cluster = Cluster(options.out / "cluster", options.bin, options.base_port)
        self.workload = Workload(self.cluster, options.seed, options.rate)
        self.static = options.out / "static.tsv"
        self.rounds: list[Round] = []

    def start(self) -> None:
        (self.options.out / "history").mkdir()
        self.static.write_text("".join(f"static/{n}\t{n:0100}\n" for n in range(STATIC_KEYS)))
        self.cluster.up(faults.NODES, "--secure")
        self.cluster.kvcli("load", self.static)
        self.cluster.settle()

    def judge(self, history: Round) -> None:
        if not history.violation:
            history.violation = check(history, self.options.checker)
            if history.violation:
                print(report.evidence(history), flush=True)
        lines = [*history.events, *sorted(history.ops, key=lambda op: op.start)]
        (self.options.out / f"history/{history.number}.txt").write_text("".join(f"{line}\n" for line in lines))

    def play_round(self, fault: faults.Disturbance, action: faults.Disturbance) -> None:
        history = Round(len(self.rounds) + 1, now())
        self.rounds.append(history)
        for key, place in zip(KEYS, self.cluster.ask([f"where {history.name(key)}" for key in KEYS])):
            history.replicas[key] = {int(name[1:]) for name in place["homes"]}
        draw = random.Random(f"{self.options.seed} {history.number}")
        history.overloaded = is_overloaded()
        with self.workload.running(history):
            faults.play(faults.Scene(self.cluster, history, draw), fault, action)
        history.overloaded |= is_overloaded()
        self.workload.read_all(history)
        self.judge(history)
        print(f"{now():5.0f} s  round {history.number:<3} {'FAILED' if history.violation else 'ok':<6} "
              f"{len(history.ops):4} operations  {report.events_of(history)}", flush=True)

    def play(self) -> None:
        draw, only = random.Random(self.options.seed), self.options.only
        deadline = now() + 60 * self.options.minutes
        for fault, action in zip(faults.deck(faults.FAULTS, only, draw), faults.deck(faults.ACTIONS, only, draw)):
            self.play_round(fault, action)
            if now() > deadline:
                break
        print(f"{now():5.0f} s  reading the keys of all rounds again", flush=True)
        for history in self.rounds:
            history.audit = self.workload.read_all(history)
            self.judge(history)
        self.cluster.kvcli("check", self.static)

    def abort(self, failure: Failure) -> None:
        history = self.rounds[-1]
        self.judge(history)
        history.violation = history.violation or Violation("operable", str(failure), now())
        print(f"Round {history.number} ({report.events_of(history)}) violates 'operable': {failure}", flush=True)

    def stop(self) -> None:
        for number in (signal.SIGINT, signal.SIGTERM):
            signal.signal(number, signal.SIG_IGN)
        self.workload.close()
        self.cluster.end("down")


def main() -> int:
    options = parse()
    run, verdict, status = Run(options), "passed", 0
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    version = run.cluster.kvcli("--version").split()[-1]
    setting = f"Seed {options.seed}, {options.minutes:g} min, Gureum {version} in {options.bin}."
    print(f"{setting} Starting {faults.NODES} nodes.", flush=True)
    try:
        run.start()
        run.play()
    except Failure as failure:
        if not run.rounds:
            print(f"chaos.sh: the cluster did not start: {failure}", file=sys.stderr)
            return 2
        run.abort(failure)
    except KeyboardInterrupt:
        verdict, status = "interrupted", 130
        run.rounds = [h for h in run.rounds if (options.out / f"history/{h.number}.txt").exists()]
    finally:
        run.stop()
    failed = sum(history.violation is not None for history in run.rounds)
    if failed:
        verdict, status = f"FAILED in {failed} of {len(run.rounds)} rounds", 1
        print(f"The nodes' data and logs are in {run.cluster.directory}")
    else:
        shutil.rmtree(run.cluster.directory, ignore_errors=True)
    (options.out / "report.html").write_text(report.page(run.rounds, now(), verdict, setting), encoding="utf-8")
    print(f"{report.shares(run.rounds)}\nReport: {options.out}/report.html\nchaos: {verdict} (seed {options.seed})")
    return status


if __name__ == "__main__":
    sys.exit(main())
