#!/usr/bin/env python3
"""The released name of `scripts/bench.sh healing`."""
import os
import sys

os.execl(os.path.join(os.path.dirname(__file__), "../bench.sh"), "bench.sh", "healing", *sys.argv[1:])
