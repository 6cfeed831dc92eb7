"""The suite of `make benchmarks`, which runs the parts of parts.py and writes the manual's tables."""

import tempfile
import time
import traceback
from contextlib import ExitStack
from pathlib import Path

from layout import PAGE_BLOCKS, README_BLOCKS, block_pattern, replace_blocks
from pages import HEALING_PICTURE, ROWS, Place, Row
from parts import PARTS, obstacles, part_of
from peers import Peers, title, version
from results import Results, current_stamp
from rows import WARM_UP_S
from settings import Bench, UsageError
from system import progress

Plan = dict[str, list[Row]]  # The parts to run, with their rows.


def usual_rows(part: str) -> list[Row]:
    return [row for row in ROWS if part_of(row) == part and row.place is not Place.ON_REQUEST]


def failed_rows(results: Results) -> list[Row]:
    failed = [name for name, result in results.rows.items()
              if result["failed"] or min(result["ours"] + result["theirs"] + result["again"]) <= 0]
    return [row for row in ROWS if row.name in failed]


def is_measured(part: str, results: Results) -> bool:
    without_rows = {"size": results.size, "ranges": results.ranges, "contrast": results.claims}
    return bool(without_rows.get(part, all(row.name in results.rows for row in usual_rows(part))))


def make_plan(bench: Bench, results: Results) -> Plan:
    plan = {}
    for part in PARTS:
        if bench.only:
            is_chosen, extra = bench.selects(part), [row for row in ROWS if bench.selects(row.name)]
        else:
            extra = failed_rows(results)
            is_chosen = not is_measured(part, results) or part in map(part_of, extra)
        rows = [row for row in ROWS if part_of(row) == part and (row in extra or is_chosen and row in usual_rows(part))]
        if is_chosen or rows:
            plan[part] = rows
    return plan


def check_machine(bench: Bench, plan: Plan) -> None:
    if bench.seconds <= WARM_UP_S and any(row.table == "latency" for rows in plan.values() for row in rows):
        raise UsageError(f"the latency rows need --seconds above their warm-up of {WARM_UP_S} s")
    if problems := {problem for part, rows in plan.items() for problem in obstacles(bench, part, rows)}:
        raise RuntimeError("\n".join(sorted(problems)))
    if "etcd" in plan or "ranges" in plan:
        Peers(bench, 0, ExitStack()).build_etcd_load()


def measure(bench: Bench, results: Results) -> list[str]:
    """Saves the results after each part. A failure does not stop the other parts; this returns those that failed."""
    plan = make_plan(bench, results)
    check_machine(bench, plan)
    peers = {peer for part in plan for peer in PARTS[part].peers}
    results.continue_with(current_stamp(bench), {title(peer): version(peer) for peer in peers})
    began, failures = time.monotonic(), []
    for number, (part, rows) in enumerate(plan.items()):
        left = sum(PARTS[later].minutes for later in list(plan)[number:])
        progress(f"== {part}, part {number + 1} of {len(plan)}, after {(time.monotonic() - began) / 60:.1f} min; "
                 f"at the default sizes, about {left} min remain")
        try:
            with tempfile.TemporaryDirectory(dir=bench.work) as work:
                PARTS[part].measure(bench.but(work=Path(work), puts=bench.records, needs_all_keys=True), rows, results)
        except Exception as error:
            progress(f"{part} has failed: {error if isinstance(error, RuntimeError) else traceback.format_exc()}")
            failures.append(part)
        else:
            results.save(bench.results)
    return failures


def check(results: Results, failures: list[str], partial: bool) -> None:
    missing = [] if partial else [part for part in PARTS if not is_measured(part, results)]
    for problem, names in (("some parts have failed", failures),
                           ("some rows have failed operations", [row.name for row in failed_rows(results)]),
                           ("some parts have no results", missing)):
        if names:
            raise RuntimeError(f"{problem}: {', '.join(names)}. The pages are unchanged; "
                               "--resume measures what is missing")


def publish(bench: Bench) -> None:
    """Measures every table of docs/benchmarks.md, and writes that page, its pictures and the table of README.md.

    A full run needs an idle machine, and takes about 90 minutes on two cores. scripts/deps.sh --benchmarks installs
    what it needs. Each part is saved when it ends. --resume and --only keep the saved results, and refuse those of
    another commit, machine or size. The pages change only if all parts have results and no operation has failed.

    redis-benchmark sends the Redis commands, except for the single GET beside Valkey. It pads the numbers in its keys,
    so 11 % more keys are loaded to make every read find its key. BullMQ adds and then processes 500 jobs for each of
    --seconds; its CPU time is compared with one Valkey without persistence. Five clients with ten requests in flight
    send the linearizable operations. For transactions, Gureum has one client and etcd up to five. Each row of the
    locks except the death has its own control, and looping waiters run for half of --seconds. The parts http,
    python and ranges are the suites of those names, with a half, a fifth and a twentieth of --seconds.

    The first eleven names below are the parts. Some rows are measured only if --only selects them."""
    if sum(map(bool, (bench.rewrite, bench.resume, bench.only))) > 1:
        raise UsageError("--rewrite, --resume and --only cannot be combined")
    if bench.rewrite and not bench.results.exists():
        raise UsageError(f"{bench.results} does not exist; run without --rewrite first")
    pages = ((bench.page, PAGE_BLOCKS), (bench.readme, README_BLOCKS))
    for page, blocks in pages:
        for name in blocks:
            if not block_pattern(name).search(page.read_text()):
                raise RuntimeError(f"{page} lacks the lines <!-- {name}: begin --> and <!-- {name}: end -->")
    keeps_results = (bench.rewrite or bench.resume or bench.only) and bench.results.exists()
    results = Results.load(bench.results) if keeps_results else Results()
    check(results, [] if bench.rewrite else measure(bench, results), bench.partial)
    for block in PAGE_BLOCKS.values():
        print(*block(results), sep="\n\n", end="\n\n")
    for page, blocks in pages:
        page.write_text(replace_blocks(page.read_text(), blocks, results))
    for name, picture in results.pictures.items():
        path = bench.plot if bench.plot and name == HEALING_PICTURE else bench.page.parent / "images" / name
        path.parent.mkdir(exist_ok=True)
        path.write_text(picture)
    progress(f"Wrote {bench.page} and {bench.readme} from {bench.results}.")
