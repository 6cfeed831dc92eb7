#!/usr/bin/env bash
# The programming assignments of the course. --help lists the commands; the code is in scripts/lab/.
set -euo pipefail

if ! python3 -c 'import sys; sys.exit(sys.version_info < (3, 9))' 2>/dev/null; then
    echo "lab.sh: the grader needs Python 3.9 or later; on Debian or Ubuntu, run: sudo apt-get install python3" >&2
    exit 2
fi
LAB_COMMAND=$0 exec python3 -B "$(dirname "$(readlink -f "$0")")/lab/main.py" "$@"
