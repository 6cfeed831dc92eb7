"""Serves a student's Python file to src/course/bridge/process.c. The grader starts it as:

    bridge_process.py ASSIGNMENT SOURCE SHOWN_NAME [REPORT]

With REPORT, it only loads the source, and writes to that file a line with the missing functions, and then why the
source is rejected, if it is.
"""
from __future__ import annotations

import io
import os
import signal
import sys
import traceback
from types import FrameType

from bridge import ENDLESS, Session, failure

REQUESTS, REPLIES = 3, 4
CALL_CPU_SECONDS = 2


def _send(line: str) -> None:
    data = f"{line}\n".encode()
    while data:
        data = data[os.write(REPLIES, data):]


def _stop_endless_calls(session: Session) -> None:
    calls, seconds = 0, 0

    def on_second(number: int, frame: FrameType | None) -> None:
        nonlocal calls, seconds
        calls, seconds = session.calls, seconds + 1 if calls == session.calls else 0
        if seconds == CALL_CPU_SECONDS:  # An exception would not do, because the student's loop might catch it.
            message = f"One call was stopped after {seconds} s of CPU time. Look for an endless loop."
            _send(failure(ENDLESS, message + session.locate(traceback.walk_stack(frame))))
            os._exit(1)

    signal.signal(signal.SIGPROF, on_second)
    signal.setitimer(signal.ITIMER_PROF, 1, 1)


def main(assignment: str, source: str, shown_name: str, report: str = "") -> None:
    signal.pthread_sigmask(signal.SIG_SETMASK, [])
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # After Ctrl-C, a real program still calls the code while it stops.
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)
    signal.signal(signal.SIGXFSZ, signal.SIG_DFL)
    assert isinstance(sys.stdout, io.TextIOWrapper)
    sys.stdout.reconfigure(errors="backslashreplace")
    with open(source, encoding="utf-8", errors="replace") as file:
        session = Session(assignment, file.read(), shown_name)
    if report:
        with open(report, "w", encoding="utf-8", errors="replace") as file:
            file.write(f"{' '.join(session.missing)}\n{session.error}")
        return
    _stop_endless_calls(session)
    with open(REQUESTS, "rb") as requests:
        for line in requests:
            _send(session.handle(line.decode()))


if __name__ == "__main__":
    main(*sys.argv[1:])
    os._exit(0)  # A thread that the student has started must not keep the process alive.
