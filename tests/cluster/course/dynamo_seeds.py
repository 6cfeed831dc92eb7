"""usage: dynamo_seeds.py BUILD FILE FIRST LAST

Grades a solution of dynamo with the secrets FIRST to LAST, each of which gives every check a seed of its own. Prints a
line for each secret."""
from __future__ import annotations

import sys
from pathlib import Path

from assignment import find_assignment
from build import Toolchain
from grade import Options, grading_of

build, file, first, last = sys.argv[1:]
with grading_of(Toolchain(find_assignment("dynamo"), build, "course-runner"), Path(file), Options()) as grade_with:
    for secret in range(int(first), int(last) + 1):
        grade = grade_with(Options(secret=str(secret)))
        failures = [f"--only {result.check.name} --seed {result.seed}" for result in grade.failures]
        print(f"{'ok' if grade.complete else 'not ok'} - {Path(file).name} scores 100 with the secret {secret}",
              *failures, flush=True)
