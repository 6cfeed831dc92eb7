"""Types `kvcli lock` into an interactive bash on a pseudo-terminal. Prints TAP. lock_test.sh provides the cluster."""
import os
import pty
import re
import select
import signal
import time
from pathlib import Path
from typing import Callable

LIMIT_S = 30 * int(os.environ.get("KV_PATIENCE", "4"))
CTRL_C, CTRL_Z = "\x03", "\x1a"
LOCK = "kvcli lock --ttl 600"
# The reader reports its pid, and then answers one line from its standard input.
READER = "sh -c 'echo pid=$$.; read line; echo got-$line; exit 7'"
SLEEPER = "sh -c 'echo pid=$$.; exec sleep 300'"


def state_of(pid: int) -> str:
    try:
        return Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[0]
    except OSError:
        return "Z"


def wait_until(what: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + LIMIT_S
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(what)
        time.sleep(0.01)


class Shell:
    def __init__(self) -> None:
        self.pid, self.fd = pty.fork()
        if self.pid == 0:
            # A test that runs in the background inherits ignored signals, and so would the shell's jobs.
            for number in (signal.SIGINT, signal.SIGQUIT, signal.SIGPIPE, signal.SIGTSTP, signal.SIGTTIN,
                           signal.SIGTTOU, signal.SIGHUP):
                signal.signal(number, signal.SIG_DFL)
            os.environ.update(PS1="<$?>", TERM="dumb", HISTFILE="")
            os.execvp("bash", ["bash", "--norc", "--noediting", "-i", "-b"])
        self.unread = self.transcript = ""
        self.status()

    def type(self, text: str) -> None:
        os.write(self.fd, text.encode())

    def expect(self, pattern: str) -> "re.Match[str]":
        while not (match := re.search(pattern, self.unread)):
            if not select.select([self.fd], [], [], LIMIT_S)[0]:
                raise TimeoutError(pattern)
            text = os.read(self.fd, 4096).decode()
            self.unread += text
            self.transcript += text
        self.unread = self.unread[match.end():]
        return match

    def status(self) -> int:
        """Waits for the prompt, which shows the last exit status."""
        return int(self.expect(r"<(\d+)>")[1])

    def start(self, line: str) -> int:
        self.type(line + "\n")
        return int(self.expect(r"pid=(\d+)\.")[1])

    def suspend(self, command: int) -> None:
        self.type(CTRL_Z)
        self.expect("Stopped")
        self.status()
        wait_until("the command stops", lambda: state_of(command) == "T")

    def resume(self, command: int) -> None:
        self.type("fg\n")
        wait_until("the command continues", lambda: state_of(command) != "T")

    def answer(self) -> None:
        self.type("hello\n")
        self.expect("got-hello")

    def close(self) -> None:
        os.close(self.fd)
        os.waitpid(self.pid, 0)


def input_reaches_the_command_after_ctrl_z_and_fg(shell: Shell) -> None:
    command = shell.start(f"{LOCK} tty1 -- {READER}")
    assert os.tcgetpgrp(shell.fd) == command
    shell.suspend(command)
    shell.resume(command)
    shell.answer()
    assert shell.status() == 7


def ctrl_c_ends_the_command_and_releases_the_lock(shell: Shell) -> None:
    shell.start(f"{LOCK} tty2 -- {SLEEPER}")
    shell.type(CTRL_C)
    assert shell.status() == 130
    shell.type(f"{LOCK} --wait 0 tty2 -- true\n")
    assert shell.status() == 0


def a_waiter_names_the_holder_once_and_obeys_ctrl_z_and_ctrl_c(shell: Shell) -> None:
    shell.type(f"{LOCK} --hold 600 tty3 -- true; {LOCK} tty3 -- true\n")
    shell.expect(r"waiting for tty3: .*pid \d+")
    waiter = os.tcgetpgrp(shell.fd)
    shell.suspend(waiter)
    shell.resume(waiter)
    shell.type(CTRL_C)
    assert shell.status() == 130
    assert shell.transcript.count("waiting for") == 1


def a_pipeline_stops_and_continues_as_a_whole(shell: Shell) -> None:
    command = shell.start(f"{LOCK} tty4 -- {SLEEPER} | cat")
    shell.suspend(command)
    shell.resume(command)
    shell.type(CTRL_C)
    assert shell.status() == 130
    assert state_of(command) == "Z"


def the_command_and_a_pager_both_read_the_terminal(shell: Shell) -> None:
    # The pager uses only builtins, because dash never stops if Ctrl-Z catches its child between vfork and exec.
    pager = "sh -c 'read a; echo $a; read b; echo $b; read key </dev/tty; echo paged-$key; : >paged'"
    writer = "sh -c 'echo pid=$$.; read line; echo got-$line; until [ -e paged ]; do sleep 0.05; done'"
    command = shell.start(f"{LOCK} tty5 -- {writer} | {pager}")
    wait_until("the command gets the terminal", lambda: os.tcgetpgrp(shell.fd) == command and state_of(command) == "S")
    shell.suspend(command)
    shell.resume(command)
    shell.answer()
    shell.type("q\n")
    shell.expect("paged-q")
    assert shell.status() == 0


def a_background_job_stops_for_input_until_fg(shell: Shell) -> None:
    command = shell.start(f"{LOCK} tty6 -- {READER} &")
    shell.expect("Stopped")
    shell.resume(command)
    shell.answer()
    assert shell.status() == 7


def ctrl_c_also_ends_the_script_that_runs_kvcli(shell: Shell) -> None:
    locked = f"{LOCK} tty7 -- {READER}"
    Path("script").write_text(f"{locked}\nread line; echo script-$line\n{locked}\nexit 0\n")
    shell.start("bash script")
    shell.answer()
    shell.type("again\n")
    shell.expect("script-again")
    command = int(shell.expect(r"pid=(\d+)\.")[1])
    wait_until("the command gets the terminal", lambda: os.tcgetpgrp(shell.fd) == command)
    shell.type(CTRL_C)
    assert shell.status() == 130


def an_orphaned_job_that_needs_the_terminal_is_ended(shell: Shell) -> None:
    shell.type(f"({LOCK} tty9 -- sh -c 'until [ -e orphaned ]; do sleep 0.05; done; read line </dev/tty' &)\n")
    shell.status()
    Path("orphaned").touch()
    shell.expect("its shell is gone")


def a_job_that_stays_suspended_loses_its_lock(shell: Shell) -> None:
    command = shell.start(f"kvcli lock --ttl 3 tty8 -- {SLEEPER}")
    shell.suspend(command)
    wait_until("the guard ends the command", lambda: state_of(command) == "Z")
    shell.type("fg\n")
    shell.expect("lost the lock tty8")
    assert shell.status() == 122


def main() -> None:
    cases = [input_reaches_the_command_after_ctrl_z_and_fg, ctrl_c_ends_the_command_and_releases_the_lock,
             a_waiter_names_the_holder_once_and_obeys_ctrl_z_and_ctrl_c, a_pipeline_stops_and_continues_as_a_whole,
             the_command_and_a_pager_both_read_the_terminal, a_background_job_stops_for_input_until_fg,
             ctrl_c_also_ends_the_script_that_runs_kvcli, an_orphaned_job_that_needs_the_terminal_is_ended]
    if os.environ.get("KV_LONG"):
        cases.append(a_job_that_stays_suspended_loses_its_lock)
    for case in cases:
        shell = Shell()
        try:
            case(shell)
            print("ok -", case.__name__.replace("_", " "), flush=True)
        except (AssertionError, TimeoutError) as error:
            print("not ok -", case.__name__.replace("_", " "))
            print(f"# {error!r} after {shell.transcript!r}", flush=True)
        finally:
            shell.close()


if __name__ == "__main__":
    main()
