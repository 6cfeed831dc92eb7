"""Checks Gureum's guarantees on real processes. Redis, HTTP and libkv clients
race on shared keys of a temporary five-node cluster with TLS and default
settings, under random faults and operator actions. Processes of kvcli lock
compete for one lock meanwhile, and are killed and paused too."""
import argparse
import os
import random
import shutil
import signal
import sys
import textwrap
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext, suppress
from pathlib import Path
from typing import Optional

import faults
import report
from cluster import SCRIPT, Cluster, Failure
from contenders import Contenders
from history import KEYS, Round, Violation, check, now
from jobs import TINY_PAGES, Jobs
from readers import STATIC_KEYS
from workload import Workload

PROGRESS_S = 10
SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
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
    add("--minutes", type=float, default=3, metavar="N",
        help="begin new rounds for N minutes, and at least one with a fault or action (default: 3)")
    add("--seed", type=int, default=random.randrange(10**6), metavar="N",
        help="determines the faults and actions (default: random)")
    add("--rate", type=float, default=40, metavar="N", help="send at most N operations per second (default: 40)")
    add("--only", type=lambda text: text.split(","), default=[], metavar="LIST",
        help="use only these faults and actions")
    add("--index", action="store_true", help="run the nodes with the index of keys and the smallest cache")
    add("--pages", action="store_true", help="also run a job queue in collections with pages of a few elements")
    add("--build", type=Path, default=SCRIPT.parent.parent / "build/release", metavar="DIR",
        help="the build that has the checker (default: build/release)")
    add("--bin", type=Path, metavar="DIR", help="the programs to test (default: those of --build)")
    add("--out", type=Path, metavar="DIR", help="a new directory for the results (default: build/chaos/TIME)")
    add("--base-port", type=int, default=int(os.environ.get("KV_BASE_FROM", 8000)), metavar="P",
        help="search for free ports from P upwards (default: %(default)s)")
    options = parser.parse_args()
    build_advice = "run 'make chaos', or name a build that has the programs and the checker with --build"
    bin_advice = "--bin must name a directory with the programs kvd, kvcli and kvgate" if options.bin else build_advice
    options.bin = (options.bin or options.build).resolve()
    options.checker = options.build.resolve() / "tests/cluster/chaos_check"
    options.out = (options.out or options.build.parent / "chaos" / time.strftime("%Y%m%d-%H%M%S")).resolve()
    for name, least, most in (("minutes", 0.01, 1440), ("rate", 5, 1000), ("base-port", 1024, 60000)):
        if not least <= getattr(options, name.replace("-", "_")) <= most:
            parser.error(f"--{name}: expected a number from {least} to {most}")
    for name in set(options.only) - set(NAMES):
        parser.error(f"--only '{name}': expected some of {','.join(NAMES)}")
    for program in (*(options.bin / name for name in ("kvd", "kvcli", "kvgate")), options.checker):
        if not shutil.which(program):
            problem = "is not executable" if os.path.exists(program) else "does not exist"
            parser.error(f"{program} {problem}; {build_advice if program == options.checker else bin_advice}")
    try:
        options.out.mkdir(parents=True)
    except OSError as error:
        parser.error(f"cannot create {options.out}: {error.strerror}; name a new directory with --out")
    return options


def idle_load() -> int:
    """Counts the running processes that yield to all others. The load average includes them."""
    count = 0
    for entry in Path("/proc").iterdir():
        with suppress(OSError):
            if entry.name.isdigit() and os.sched_getscheduler(int(entry.name)) == os.SCHED_IDLE:
                count += b") R " in (entry / "stat").read_bytes()
    return count


def is_overloaded() -> bool:
    return os.getloadavg()[0] - idle_load() > len(os.sched_getaffinity(0))


def progress(text: str) -> None:
    print(f"{now():5.0f} s  {text}", flush=True)


@contextmanager
def step(text: str) -> Iterator[None]:
    def remind() -> None:
        while not done.wait(PROGRESS_S):
            progress(f"still {text} (load average {os.getloadavg()[0]:.1f})")

    done = threading.Event()
    progress(text)
    threading.Thread(target=remind, daemon=True).start()
    try:
        yield
    finally:
        done.set()


def ignore_signals() -> None:
    """A signal during the clean-up would leave nodes running, or lose the report."""
    for number in SIGNALS:
        signal.signal(number, signal.SIG_IGN)


def interrupt(*_: object) -> None:
    ignore_signals()
    with suppress(OSError):  # After SIGHUP, the terminal is gone.
        os.write(2, b"\nInterrupted. Stopping the clients and the cluster; an unfinished round is not checked.\n")
    raise KeyboardInterrupt


class Run:
    def __init__(self, options: argparse.Namespace, cluster: Cluster) -> None:
        self.options, self.cluster = options, cluster
        self.workload = Workload(self.cluster, options.seed, options.rate)
        self.jobs = Jobs(self.cluster)
        self.contenders = Contenders(self.cluster, options.seed)
        self.cluster.gateway_options = TINY_PAGES if options.pages else ""
        self.cluster.node_options = "--index on --memory 1" if options.index else ""
        self.static = options.out / "static.tsv"
        self.rounds: list[Round] = []
        self.last_judged: Optional[Round] = None

    def start(self) -> None:
        (self.options.out / "history").mkdir()
        self.static.write_text("".join(f"static/{n}\t{n:0100}\n" for n in range(STATIC_KEYS)))
        with step(f"finding free ports and starting {faults.NODES} nodes"):
            self.cluster.up(faults.NODES, "--secure")
        with step(f"loading {STATIC_KEYS} keys"):
            self.cluster.kvcli("load", self.static)
        with step("waiting until the cluster is healthy"):
            self.cluster.settle()

    def judge(self, history: Round) -> None:
        self.last_judged = history
        if not history.violation:
            history.violation = check(history, self.options.checker)
            if history.violation:
                print(report.evidence(history), flush=True)
        (self.options.out / f"history/{history.number}.txt").write_text(report.history_file(history))

    def play_round(self, fault: faults.Disturbance, action: faults.Disturbance) -> None:
        history = Round(len(self.rounds) + 1, now())
        self.rounds.append(history)
        for key, place in zip(KEYS, self.cluster.ask([f"where {history.name(key)}" for key in KEYS])):
            history.replicas[key] = {int(name[1:]) for name in place["homes"]}
        draw = random.Random(f"{self.options.seed} {history.number}")
        history.overloaded = is_overloaded()
        jobs = self.jobs.running(f"{self.options.seed} {history.number}") if self.options.pages else nullcontext()
        with jobs, self.workload.running(history):
            faults.play(faults.Scene(self.cluster, history, draw), fault, action)
        history.overloaded |= is_overloaded()
        history.violation = history.violation or self.contenders.judge(history)
        if history.violation:  # The lock and some faults have checkers of their own.
            print(report.evidence(history), flush=True)
        self.workload.read_all(history)
        self.judge(history)
        progress(f"round {history.number:<3} {'FAILED' if history.violation else 'ok':<6} "
                 f"{len(history.ops):4} operations  {report.events_of(history)}")

    def play(self) -> None:
        draw, only = random.Random(self.options.seed), self.options.only
        deadline = now() + 60 * self.options.minutes
        progress("starting the rounds; the first is undisturbed")
        with self.contenders.running():
            for fault, action in zip(faults.deck(faults.FAULTS, only, draw), faults.deck(faults.ACTIONS, only, draw)):
                self.play_round(fault, action)
                if now() > deadline and (any(history.events for history in self.rounds) or set(only) == {"nothing"}):
                    break
            last = self.rounds[-1]
            if not last.violation:
                last.violation = self.contenders.finish()
                if last.violation:
                    print(report.evidence(last), flush=True)
        self.audit()

    def audit(self) -> None:
        progress("reading the keys of all rounds again")
        for history in self.rounds:
            history.audit = self.workload.read_all(history)
            self.judge(history)
        self.cluster.kvcli("check", self.static)
        if self.options.pages:
            progress(f"the queue has all {len(self.jobs.acknowledged)} acknowledged jobs")

    def abort(self, failure: Failure) -> None:
        history = self.rounds[-1]
        self.judge(history)
        history.violation = history.violation or Violation("operable", str(failure), now())
        print(f"Round {history.number} ({report.events_of(history)}) violates 'operable': {failure}", flush=True)

    def keep_finished_rounds(self) -> None:
        if self.last_judged:
            self.judge(self.last_judged)  # The signal may have interrupted the check that finds a violation.
        self.rounds = [h for h in self.rounds if (self.options.out / f"history/{h.number}.txt").exists()]

    def stop(self) -> None:
        ignore_signals()
        self.workload.close()
        self.cluster.end("down")


def main() -> int:
    options = parse()
    run = Run(options, Cluster(options.out / "cluster", options.bin, options.base_port))
    verdict, status = "passed", 0
    setting = f"Seed {options.seed}, {options.minutes:g} min"
    try:
        for number in SIGNALS:
            signal.signal(number, interrupt)
        setting += f", Gureum {run.cluster.kvcli('--version').split()[-1]} in {options.bin}."
        print(setting, flush=True)
        run.start()
        run.play()
    except Failure as failure:
        ignore_signals()
        if not run.rounds:
            print(f"chaos.sh: the cluster did not start: {failure}", file=sys.stderr)
            return 2
        run.abort(failure)
    except KeyboardInterrupt:
        verdict, status = "interrupted", 130
        run.keep_finished_rounds()
    finally:
        run.stop()
    failed = sum(history.violation is not None for history in run.rounds)
    if failed:
        verdict = f"FAILED in {failed} of {len(run.rounds)} rounds" + (", then interrupted" if status else "")
        status = 1
        print(report.LEGEND)
        print(f"Full histories: {options.out}/history\nThe nodes' data and logs: {run.cluster.directory}")
    else:
        shutil.rmtree(run.cluster.directory, ignore_errors=True)
    summary = report.summary(run.rounds, options.only)
    if contenders := run.contenders.holders.contenders:
        (options.out / "history/lock.txt").write_text("".join(f"{contender}\n" for contender in contenders))
        summary.append(run.contenders.holders.summary())
    page = report.page(run.rounds, now(), verdict, [setting, *summary])
    (options.out / "report.html").write_text(page, encoding="utf-8")
    print(*map(report.wrap, summary), sep="\n")
    print(f"Report: {options.out}/report.html\nchaos: {verdict} (seed {options.seed})")
    return status


if __name__ == "__main__":
    sys.exit(main())
