"""Prints results as text or as JSON lines. Names and units are part of the released JSON output."""

import json
import os
import time
from statistics import median

from system import commit

Sample = dict[str, float]  # The figures of one round.
COLUMNS = {"ops_per_s": "ops/s", "server_cpu_us_per_op": "server us", "client_cpu_us_per_op": "client us",
           "client_cpu_percent": "client %", "p50_us": "p50 us", "p99_us": "p99 us", "failures": "failed"}


def spread(values: list[float]) -> tuple[float, float, float]:
    return median(values), min(values), max(values)


def column(samples: list[Sample], field: str) -> list[float]:
    return [sample[field] for sample in samples if field in sample]


def ratios(ours: list[float], theirs: list[float]) -> list[float]:
    return [a / b for a, b in zip(ours, theirs) if b]


def rounded(value: float) -> float:
    return round(value) if value >= 100 or value == int(value) else round(value, 1 if value >= 10 else 3)


def with_range(values: list[float]) -> str:
    return ("{} ({}-{})" if len(values) > 1 else "{}").format(*map(rounded, spread(values))) if values else "-"


class Report:
    def __init__(self, as_json: bool) -> None:
        self.as_json = as_json
        self.rows: list[object] = []
        self.facts: list[object] = []
        self.disk = ""  # What cluster.sh has measured.

    def text(self, line: str) -> None:
        if not self.as_json:
            print(line, flush=True)

    def fact(self, name: str, unit: str, *values: float) -> None:
        self.facts.append({"name": name, "unit": unit, "values": [rounded(value) for value in values]})
        self.text(f"{name:<52} {' '.join(str(rounded(value)) for value in values)} {unit}")

    def row(self, name: str, samples: list[Sample]) -> None:
        layout = "{:<44} {:>24}" + " {:>9}" * (len(COLUMNS) - 1)
        if not self.rows:
            self.text(layout.format("", *COLUMNS.values()))
        fields = {field: column(samples, field) for field in samples[0]}
        self.rows.append({"name": name, "rounds": len(samples), **{
            field: dict(zip(("median", "min", "max"), map(rounded, spread(fields[field])))) for field in fields}})
        rate, *others, failures = (fields.pop(field, []) for field in COLUMNS)
        self.text(layout.format(name, with_range(rate), *(rounded(median(v)) if v else "-" for v in others),
                                sum(failures)))
        for field, values in fields.items():
            self.text(f"  {field:<42} {with_range(values):>24}")

    def ratio(self, name: str, ours: list[Sample], theirs: list[Sample], field: str = "ops_per_s") -> None:
        if values := ratios(column(ours, field), column(theirs, field)):
            self.fact(name, f"x {COLUMNS.get(field, field)}, median, least, most", *spread(values))

    def comparison(self, name: str, ours: list[Sample], theirs: list[Sample]) -> None:
        self.row(f"ours: {name}", ours)
        self.row(name, theirs)
        for field in ["ops_per_s", "server_cpu_us_per_op", *(field for field in ours[0] if field not in COLUMNS)]:
            self.ratio(f"ratio of {name}", ours, theirs, field)
        self.text("")

    def finish(self, sync: str, seconds: float) -> None:
        if self.rows or self.facts:
            machine = (f"{len(os.sched_getaffinity(0))} processors, load {os.getloadavg()[0]:.2f}, {self.disk}"
                       f"commit {commit()}, {time.strftime('%Y-%m-%dT%H:%MZ', time.gmtime())}")
            self.text(f"{machine}; --sync {sync}")
            last = {"machine": machine, "sync": sync, "seconds": rounded(seconds)}
            for line in [*self.rows, *self.facts, last] if self.as_json else []:
                print(json.dumps(line, separators=(",", ":")))
