"""Sets the figures of a student's server, hub and peers side by side, as a table and as a picture.

src/course/dynamo/checks_contrast.c measures them. The notes come from a process that contains the student's code, so
only numbers are taken from them.
"""
from __future__ import annotations

import re
from dataclasses import dataclass

from code_size import lines_of_code
from verdict import Verdict

Figures = dict[str, float]     # by the name of a row; empty for a design that does not work yet
Contrast = dict[str, Figures]  # by design, for those that were measured


@dataclass(frozen=True)
class Design:
    title: str
    colour: str
    stage: int  # the first stage that asks for it
    classes: tuple[str, ...]


# By the name of the measurement
DESIGNS = {"server": Design("Your server", "#767676", 1, ("Server",)),
           "hub": Design("Your hub", "#c8661b", 2, ("Hub", "Server")),
           "peers": Design("Your peers", "#1f5f8b", 3, ("Peer",))}
UNFINISHED = "does not work yet"
WIDTH, MARGIN, LABEL, COLUMN, BAR, HEAD, ROW = 570, 8, 194, 122, 70, 52, 21  # in pixels


@dataclass(frozen=True)
class Panel:
    title: str
    meaning: str
    rows: dict[str, str]  # the labels, by name
    unit: str = ""
    is_count: bool = False

    def format(self, value: float) -> str:
        return f"{value:.0f}{self.unit}" if self.unit or self.is_count or value >= 100 else f"{value:.1f}"


PANELS = (
    Panel("Availability", "puts that succeed (more is better)",
          {"no_fault": "nothing fails", "first_down": "n1 is down", "other_down": "n2 is down",
           "three_down": "n2, n3 and n4 are down", "partition": "the network splits"}, " %"),
    Panel("Durability", "keys that remain (more is better)", {"lost_disks": "each disk is lost in turn"}, " %"),
    Panel("Busiest node", "what it receives, per request (less is better)",
          {"busiest": "6 nodes", "busiest_large": "12 nodes"}),
    Panel("Traffic", "messages between different nodes (less is better)",
          {"messages": "per request", "idle": "per second when idle"}),
    Panel("Storage", "bytes per key (less is better)",
          {"all_disks": "on all disks", "fullest_disk": "on the fullest disk"}),
    Panel("Inconsistency", "acknowledged puts of a split (less is better)",
          {"stale_gets": "missed by the other side", "lost_puts": "lost for good"}, " %"),
    Panel("Complexity", "what you had to write (less is better)",
          {"kinds": "kinds of message", "lines": "lines of code"}, is_count=True),
)
FOOTNOTES = ("There are 6 nodes, and n1 is the hub. The single server has only the node n1.",
             "Half of the requests are puts. A node receives both requests and messages.",
             "A split divides the nodes in half, and the clients too.",
             "The kind of a message is the first word of its label.")


def read_figures(design: str, verdict: Verdict, source: str) -> Figures:
    if not verdict.passed:
        return {}
    notes = re.findall(r"(?am)^(\w+) (\d{1,9})$", verdict.message)
    figures = {name: int(hundredths) / 100 for name, hundredths in notes if any(name in panel.rows for panel in PANELS)}
    return {**figures, "lines": lines_of_code(source, DESIGNS[design].classes)}


def contrast_text(contrast: Contrast) -> str:
    def line(label: str, cells: list[str]) -> str:
        return f"{label:<32}" + "".join(f"{cell:>13}" for cell in cells)

    lines = [line("", [DESIGNS[design].title for design in contrast])]
    for panel in PANELS:
        lines.append(f"{panel.title}: {panel.meaning}")
        lines += [line(f"  {label}", [panel.format(figures[name]) if name in figures else "-"
                                      for figures in contrast.values()]) for name, label in panel.rows.items()]
    unfinished = [design for design in contrast if not contrast[design]]
    return "\n".join([*lines, *FOOTNOTES, *([f"Not working yet: {', '.join(unfinished)}."] if unfinished else [])])


def _text(x: float, y: int, text: str, style: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y}" {style}>{text}</text>'


def _row(contrast: Contrast, panel: Panel, name: str, top: int) -> list[str]:
    full = 100 if panel.unit else max(1, *(figures.get(name, 0) for figures in contrast.values()))
    parts = [_text(2 * MARGIN, top + 13, panel.rows[name])]
    for column, design in enumerate(contrast):
        left, colour = MARGIN + LABEL + COLUMN * column, DESIGNS[design].colour
        if name in contrast[design]:
            value = contrast[design][name]
            parts += [f'<rect x="{left}" y="{top}" width="{width:.1f}" height="16" fill="{fill}"/>'
                      for width, fill in ((BAR, "#ececec"), (BAR * min(value / full, 1), colour))]
            parts.append(_text(left + BAR + 5, top + 13, panel.format(value)))
        elif contrast[design]:
            parts.append(_text(left, top + 13, "does not apply", 'fill="#555"'))
    return parts


def contrast_svg(contrast: Contrast) -> str:
    parts, top = [], HEAD
    for column, design in enumerate(contrast):
        left, title, colour = MARGIN + LABEL + COLUMN * column, DESIGNS[design].title, DESIGNS[design].colour
        parts.append(_text(left, 26, title, f'fill="{colour}" font-size="16" font-weight="bold"'))
        if not contrast[design]:
            parts.append(_text(left, 44, UNFINISHED, 'fill="#555"'))
    for panel in PANELS:
        parts.append(_text(MARGIN, top + 12, f'<tspan font-weight="bold">{panel.title}:</tspan> {panel.meaning}'))
        for name in panel.rows:
            top += ROW
            parts += _row(contrast, panel, name, top)
        top += ROW + MARGIN
    for footnote in FOOTNOTES:
        parts.append(_text(MARGIN, top + 10, footnote, 'fill="#555"'))
        top += ROW
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {top}" font-family="sans-serif" '
        'font-size="13" role="img"><title>Your designs, side by side</title>',
        '<rect width="100%" height="100%" fill="white"/>', *parts, "</svg>\n"])
