"""Plots the availability of the capstone beside that of Gureum's hub and peers.

src/course/raft/checks_availability.c measures all three. The SVG is written here, so that students need no
plotting tool.
"""
from __future__ import annotations

import re
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from assignment import LabError, Language
from verdict import Stage, Verdict
from wording import Wording

if TYPE_CHECKING:
    from build import Toolchain

CPU_SECONDS = 60
TITLES = {"raft": "Your elected leader", "hub": "Gureum with a hub (n1)", "peers": "Gureum's peers"}
WIDTH, MARGIN, HEAD, PANEL, BAR, FOOT = 960, 24, 96, 84, 40, 52  # in pixels
TICK_MS = 4000
SERVED, MISSED, OUTAGE = "#1f5f8b", "#f0a04b", "#e8e8e8"


class MeasurementError(Exception):
    """The student's code failed during the measurement. The argument is the text to show."""


@dataclass(frozen=True)
class Outage:
    from_ms: int
    to_ms: int
    nodes: str


@dataclass(frozen=True)
class System:
    name: str
    interval_ms: int
    results: str  # one digit per put: 1 if it was acknowledged in time

    def percent(self, outage: Outage | None = None) -> float:
        results = self.results
        if outage:
            results = results[outage.from_ms // self.interval_ms:outage.to_ms // self.interval_ms]
        return 100 * results.count("1") / len(results)

    def gaps_ms(self) -> list[tuple[int, int]]:
        return [(gap.start() * self.interval_ms, gap.end() * self.interval_ms)
                for gap in re.finditer("0+", self.results)]


@dataclass(frozen=True)
class Availability:
    outages: list[Outage]
    systems: list[System]

    @property
    def heading(self) -> str:
        return f"Puts that were acknowledged within {self.systems[0].interval_ms} ms"


def measure(toolchain: Toolchain, source: Path, seed: int) -> Availability:
    with tempfile.TemporaryDirectory(prefix="gureum-plot-") as name:
        runner, _ = toolchain.build_runner(source, Path(name).resolve(), "")
        check = next((check for check in runner.checks() if check.stage == Stage.MEASUREMENT), None)
        if not check:
            raise LabError(f"{toolchain.assignment.name} has nothing to plot; only raft has. For dynamo, the "
                           "command grade draws the picture")
        wording = Wording(toolchain.assignment.name, Language.of(source))
        return read_availability(wording.verdict(runner.run(check, seed, CPU_SECONDS)))


def read_availability(verdict: Verdict) -> Availability:
    if not verdict.passed:
        raise MeasurementError(verdict.message)
    notes = [line.split(" ", 3) for line in verdict.message.splitlines()]
    return Availability([Outage(int(note[1]), int(note[2]), note[3]) for note in notes if note[0] == "outage"],
                        [System(note[1], int(note[2]), note[3]) for note in notes if note[0] == "system"])


def availability_text(data: Availability) -> str:
    def row(title: str, outage: Outage | None) -> str:
        return f"{title:<12}" + "".join(f"{system.percent(outage):>7.0f}%" for system in data.systems)

    return "\n".join([f"{data.heading}:", f"{'Down':<12}" + "".join(f"{system.name:>8}" for system in data.systems),
                      *(row(outage.nodes, outage) for outage in data.outages), row("Whole run", None)])


def availability_svg(data: Availability) -> str:
    total_ms = data.systems[0].interval_ms * len(data.systems[0].results)
    bottom = HEAD + PANEL * len(data.systems)

    def x(ms: float) -> float:
        return MARGIN + (WIDTH - 2 * MARGIN) * ms / total_ms

    def band(from_ms: int, to_ms: int, top: int, height: int, colour: str) -> str:
        return (f'<rect x="{x(from_ms):.1f}" y="{top}" width="{x(to_ms) - x(from_ms):.1f}" height="{height}" '
                f'fill="{colour}"/>')

    def label(ms: float, y: int, text: str, style: str = 'text-anchor="middle"') -> str:
        return f'<text x="{x(ms):.1f}" y="{y}" {style}>{text}</text>'

    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {bottom + FOOT}" font-family="sans-serif" '
             f'font-size="13"><title>{data.heading}</title><rect width="100%" height="100%" fill="white"/>',
             label(0, 30, data.heading, 'font-size="18"'),
             label(0, 52, "Dark blue: in time. Orange: late or failed. Grey: the named nodes are down.", "")]
    for outage in data.outages:
        parts += [band(outage.from_ms, outage.to_ms, HEAD - 24, bottom - HEAD + 24, OUTAGE),
                  label((outage.from_ms + outage.to_ms) / 2, HEAD - 6, outage.nodes)]
    for number, system in enumerate(data.systems):
        top = HEAD + PANEL * number + 32
        parts += [label(0, top - 8, f"{TITLES[system.name]}: {system.percent():.0f}%", 'font-weight="bold"'),
                  band(0, total_ms, top, BAR, SERVED), *(band(*gap, top, BAR, MISSED) for gap in system.gaps_ms())]
    parts += [label(ms, bottom + 18, str(ms // 1000)) for ms in range(0, total_ms + 1, TICK_MS)]
    return "\n".join([*parts, label(total_ms / 2, bottom + 40, "simulated seconds"), "</svg>\n"])
