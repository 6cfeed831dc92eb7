"""Samples the disk, memory and descriptors of the machines, and judges whether they level off."""
import os
import re
import subprocess
from contextlib import suppress
from pathlib import Path
from statistics import mean

from applications import require
from history import now

PERIOD_S = 10
KINDS = ("disk MiB", "node MiB", "gateway MiB", "node descriptors", "gateway descriptors")
# One machine varies more than the sum, because compactions and clients come and go.
GROWTH_OF_ALL, GROWTH_OF_ONE = 1.1, 1.25


def resident_mib(process):
    """Includes a gateway's script workers, and counts the memory that they share once. Mapped files do not count."""
    children = subprocess.run(["pgrep", "-P", process.name], capture_output=True, text=True).stdout.split()
    files = [folder / "smaps_rollup" for folder in (process, *map(process.with_name, children))]
    return sum(int(kib) for file in files for kib in re.findall(r"Pss_Anon: +(\d+)", file.read_text())) / 1024


def measure(home):
    processes = [Path("/proc", (home / f"{part}.pid").read_text().strip()) for part in ("node", "gateway")]
    disk = sum(file.stat().st_size for file in (home / "data").rglob("*")) / 2**20
    return dict(zip(KINDS, (disk, *map(resident_mib, processes), *(len(os.listdir(p / "fd")) for p in processes))))


class Resources:
    def __init__(self):
        self.samples = []

    def record(self, cluster, stop):
        while not stop.wait(PERIOD_S):
            for node in list(cluster.members):
                with suppress(OSError):  # A process is restarting, or a compaction has just deleted a file.
                    self.samples.append((now(), node, measure(cluster.home(node))))

    def means(self, kind, start, end):
        found = {}
        for time, node, sample in self.samples:
            if start <= time < end:
                found.setdefault(node, []).append(sample[kind])
        return {node: mean(found[node]) for node in sorted(found)}

    def summary(self, start, end):
        return "; ".join(" ".join([kind, *(f"{x:.0f}" for x in self.means(kind, start, end).values())])
                         for kind in KINDS)

    def require_level(self, kind, start, end):
        """Compares the two halves of a period without operator actions."""
        before, after = self.means(kind, start, (start + end) / 2), self.means(kind, (start + end) / 2, end)
        require(before and before.keys() == after.keys(), "some machines have no samples")
        require(sum(after.values()) <= GROWTH_OF_ALL * sum(before.values()) and
                all(after[node] <= GROWTH_OF_ONE * before[node] for node in after), f"from {before} to {after}")
        return f"{mean(before.values()):.1f}, then {mean(after.values()):.1f} per machine"
