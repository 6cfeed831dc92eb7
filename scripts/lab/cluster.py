"""Starts a real cluster whose programs contain the student's code."""
from __future__ import annotations

import hashlib
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

from assignment import TOP, Assignment, LabError
from build import Toolchain

CLUSTER_SCRIPT = TOP / "scripts" / "cluster.sh"


def _link_programs(assignment: Assignment, toolchain: Toolchain, source: Path, folder: Path) -> None:
    """Fills the folder with all programs. Those that contain none of the student's code are symbolic links."""
    student = toolchain.compile(source, folder).link_arguments
    mains = {Path(path).stem: path for path in toolchain.settings["main-objects"]}
    for program in (TOP / path for path in toolchain.settings["programs"]):
        if program.name in assignment.programs:
            toolchain.link([mains[program.name], *student], folder / program.name)
        else:
            (folder / program.name).symlink_to(program)


def _cluster(*arguments: str) -> bool:
    """Runs cluster.sh, and shows its output without its suggestions, which need not reach the student's code.

    The output goes through a file, so that a reader who closes our standard output cannot interrupt cluster.sh.
    """
    with tempfile.TemporaryFile("w+", errors="replace") as output:
        status = subprocess.run([str(CLUSTER_SCRIPT), *arguments], stdout=output, check=False).returncode
        output.seek(0)
        print(re.sub(r"\nTry:\n(?:  .*\n)*", "", output.read()), end="")
    return status == 0


def start_cluster(assignment: Assignment, source: Path, build_dir: str, cluster_dir: Path, base_port: str) -> bool:
    """Restarts a cluster that is already running, because it contains an earlier version of the student's code."""
    if not assignment.programs:
        raise LabError(f"{assignment.name} runs only in the simulator; use the command grade")
    toolchain = Toolchain(assignment, build_dir, "course-programs")
    programs = TOP / build_dir / "course" / hashlib.sha256(bytes(cluster_dir.resolve())).hexdigest()[:12]
    programs.parent.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(dir=programs.parent) as work:
        linked = Path(work) / "programs"
        linked.mkdir()
        _link_programs(assignment, toolchain, source, linked)
        if (cluster_dir / "cluster.conf").exists() and not _cluster("down", "--dir", str(cluster_dir)):
            return False
        shutil.rmtree(programs, ignore_errors=True)
        linked.rename(programs)
    ports = ["--base-port", base_port] if base_port else []
    return _cluster("up", "--dir", str(cluster_dir), "--bin", str(programs), *ports)
