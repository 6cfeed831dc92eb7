"""Draws latency over time as SVG, for healing.py."""

import math
from typing import NamedTuple

WIDTH, HEIGHT = 760, 320
LEFT, RIGHT, TOP, BOTTOM = 60, 650, 34, 272
BUCKETS_MAX = 120
SERIES = (("p99", 0.99, "#c2410c"), ("p50", 0.5, "#1d4ed8"))


class Sample(NamedTuple):
    due_ns: int
    latency_ms: float
    failed: bool


def percentile(samples: list[Sample], fraction: float) -> float:
    ordered = sorted(sample.latency_ms for sample in samples)
    return ordered[min(len(ordered) - 1, int(len(ordered) * fraction))]


def text(x: float, y: float, content: str, anchor: str = "middle", colour: str = "#333") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}" fill="{colour}">{content}</text>'


def line(points: list[tuple[float, float]], colour: str, style: str = "") -> str:
    listed = " ".join(f"{x:.1f},{y:.1f}" for x, y in points)
    return f'<polyline points="{listed}" fill="none" stroke="{colour}" {style}/>'


def plot(samples: list[Sample], events: dict[str, int], quiet_p99_ms: float) -> str:
    """The samples are ordered by their due time. The latency axis is logarithmic."""
    first_ns = samples[0].due_ns
    length_s = (samples[-1].due_ns - first_ns + 1) / 1e9
    count = max(1, min(BUCKETS_MAX, round(2 * length_s)))
    buckets: dict[int, list[Sample]] = {}
    for sample in samples:
        buckets.setdefault(int((sample.due_ns - first_ns) / 1e9 / length_s * count), []).append(sample)
    highest_ms = max(3 * quiet_p99_ms, *(percentile(bucket, 0.99) for bucket in buckets.values()))
    low, high = -1, max(2, math.ceil(math.log10(highest_ms)))

    def x_of(seconds: float) -> float:
        return LEFT + (RIGHT - LEFT) * seconds / length_s

    def y_of(ms: float) -> float:
        return BOTTOM - (BOTTOM - TOP) * (math.log10(max(ms, 10.0**low)) - low) / (high - low)

    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {HEIGHT}" width="{WIDTH}" '
             f'height="{HEIGHT}" font-family="sans-serif" font-size="13">',
             "<title>Latency over time while a node is killed and returns</title>",
             f'<rect width="{WIDTH}" height="{HEIGHT}" fill="#fff"/>',
             text(LEFT - 8, TOP - 16, "ms", "end"), text((LEFT + RIGHT) / 2, HEIGHT - 8, "seconds")]
    for ms in (10.0**power for power in range(low, high + 1)):
        parts += [line([(LEFT, y_of(ms)), (RIGHT, y_of(ms))], "#ddd"), text(LEFT - 8, y_of(ms) + 4, f"{ms:g}", "end")]
    for second in range(0, int(length_s) + 1, 5 * math.ceil(length_s / 50)):
        parts.append(text(x_of(second), BOTTOM + 18, str(second)))
    for name, at_ns in events.items():
        x = x_of((at_ns - first_ns) / 1e9)
        parts += [line([(x, TOP - 6), (x, BOTTOM)], "#555"), text(x, TOP - 12, name)]
    limit = y_of(3 * quiet_p99_ms)
    parts += [line([(LEFT, limit), (RIGHT, limit)], "#555", 'stroke-dasharray="5 4"'),
              text(RIGHT + 8, limit + 4, "3 × quiet p99", "start")]
    label_y = limit
    for name, fraction, colour in SERIES:
        points = [(x_of((i + 0.5) * length_s / count), y_of(percentile(bucket, fraction)))
                  for i, bucket in buckets.items()]
        label_y = max(label_y + 15, points[-1][1])
        parts += [line(points, colour, 'stroke-width="1.8"'), text(RIGHT + 8, label_y + 4, name, "start", colour)]
    return "\n".join([*parts, "</svg>\n"])
