"""The servers with a mock of systemd's notification socket. Usage: notify_cases.py BIN DIR FIRST_PORT. Prints TAP."""
import contextlib
import fcntl
import os
import signal
import socket
import struct
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

BIN, DIR, PORT = Path(sys.argv[1]), Path(sys.argv[2]), int(sys.argv[3])
TIMEOUT_S = 120
OWN, ABSENT = f"127.0.0.1:{PORT}", f"127.0.0.1:{PORT + 1}"
SETTINGS = {
    "kvd": f'name = a\nlisten = {OWN}\ndata = "{DIR}/founder"\ninitial = "a={OWN},b={ABSENT},c=127.0.0.1:{PORT + 2}"\n',
    "kvgate": f"redis = {OWN}\nhttp = 127.0.0.1:{PORT + 3}\nnodes = {ABSENT}\n",
    "kvdns": f"listen = {OWN}\nnodes = {ABSENT}\n",
}
CONFIG = DIR / "server.conf"


def verdict(text: str, holds: bool) -> None:
    print(f"{'ok' if holds else 'not ok'} - {text}", flush=True)


class Service:
    """A server and the socket that it notifies."""

    def __init__(self, program: str, address: str) -> None:
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
        self.socket.settimeout(TIMEOUT_S)
        self.socket.bind(address.replace("@", "\0", 1) if address.startswith("@") else address)
        self.process = start(program, address)

    def receive(self) -> str:
        text, control, _, _ = self.socket.recvmsg(256, socket.CMSG_SPACE(12))
        assert struct.unpack("3i", control[0][2])[0] == self.process.pid, "another process has notified"
        return text.decode()

    def becomes_ready(self) -> bool:
        while (text := self.receive()).startswith("EXTEND_TIMEOUT_USEC="):
            pass
        return text == "READY=1"

    def pending(self) -> list[str]:
        texts = []
        self.socket.setblocking(False)
        with contextlib.suppress(BlockingIOError):
            while True:
                texts.append(self.receive())
        self.socket.settimeout(TIMEOUT_S)
        return texts

    def stop(self) -> int:
        self.process.terminate()
        return self.process.wait(TIMEOUT_S)


def start(program: str, address: str) -> "subprocess.Popen[bytes]":
    with open(DIR / "log", "wb") as log:
        return subprocess.Popen(["env", "--default-signal=HUP", BIN / program, "--config", CONFIG], stderr=log,
                                env={**os.environ, "NOTIFY_SOCKET": address})


@contextlib.contextmanager
def service(program: str, settings: str = "", address: str = f"@{DIR}/notify") -> Iterator[Service]:
    if settings:
        CONFIG.write_text(settings)
    started = Service(program, address)
    try:
        yield started
    finally:
        started.process.kill()
        started.process.wait()
        started.socket.close()


@contextlib.contextmanager
def held(path: Path) -> Iterator[int]:
    """A lease makes other processes wait when they open the file."""
    with open(path, "rb") as file:
        fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK)
        yield file.fileno()


def await_reader(lease: int) -> None:
    deadline = time.monotonic() + TIMEOUT_S
    while fcntl.fcntl(lease, fcntl.F_GETLEASE) == fcntl.F_WRLCK:
        assert time.monotonic() < deadline, "the server does not open the file"
        time.sleep(0.01)


def listens(port: int) -> bool:
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port)) == 0


def test_start(program: str) -> None:
    with service(program, SETTINGS[program], f"{DIR}/{program}.socket") as server:
        verdict(f"{program} becomes ready although no node answers", server.becomes_ready())
        verdict("its ports then listen", listens(PORT) and (program != "kvgate" or listens(PORT + 3)))
        if program == "kvgate":
            with socket.create_connection(("127.0.0.1", PORT), TIMEOUT_S) as client:
                client.sendall(b'EVAL "return 7" 0\r\n')
                verdict("it runs a script in a worker", client.recv(64) == b":7\r\n")
        verdict("it stops with status 0, and has sent nothing more", server.stop() == 0 and not server.pending())


def test_failures(program: str) -> None:
    with service(program, SETTINGS[program] + "lisen = 1\n") as server:
        verdict(f"{program} is never ready with a misspelt setting",
                server.process.wait(TIMEOUT_S) == 2 and "READY=1" not in server.pending())
    with socket.create_server(("127.0.0.1", PORT)), service(program, SETTINGS[program]) as server:
        verdict(f"{program} is never ready if its port is taken",
                server.process.wait(TIMEOUT_S) == 1 and "READY=1" not in server.pending())


def test_early_hangup(program: str) -> None:
    CONFIG.write_text(SETTINGS[program])
    with contextlib.ExitStack() as stack:
        with held(CONFIG) as lease:
            server = stack.enter_context(service(program))
            await_reader(lease)
            server.process.send_signal(signal.SIGHUP)
        verdict(f"{program} survives a SIGHUP while it reads its settings",
                server.becomes_ready() and server.stop() == 0)


def test_slow_store() -> None:
    with contextlib.ExitStack() as stack:
        with held(DIR / "founder/CURRENT") as lease:
            server = stack.enter_context(service("kvd", SETTINGS["kvd"]))
            await_reader(lease)
            texts = server.pending() + [server.receive(), server.receive()]
            verdict("kvd keeps extending the timeout while its store opens",
                    all(text == "EXTEND_TIMEOUT_USEC=90000000" for text in texts) and not listens(PORT))
        verdict("and then becomes ready", server.becomes_ready())


def test_joining() -> None:
    with service("kvd", f'name = d\nlisten = {OWN}\ndata = "{DIR}/joiner"\njoin = {ABSENT}\n') as server:
        verdict("kvd is ready while it waits to join", server.becomes_ready() and listens(PORT))


def test_hangups_while_stopping() -> None:
    """A node also closes its store before it restarts itself, and a signal would then end it for good."""
    with service("kvd", SETTINGS["kvd"]) as server:
        assert server.becomes_ready()
        server.process.terminate()
        while listens(PORT):
            time.sleep(0.001)
        while server.process.poll() is None:
            server.process.send_signal(signal.SIGHUP)
            time.sleep(0.0005)
        verdict("kvd survives SIGHUP while it closes its store", server.process.returncode == 0)


def test_unusable_socket(address: str) -> None:
    CONFIG.write_text(SETTINGS["kvdns"])
    process = start("kvdns", address)
    try:
        while process.poll() is None and not (listens(PORT) and "cannot report readiness" in (DIR / "log").read_text()):
            time.sleep(0.01)
        verdict(f"a server warns, and serves, if NOTIFY_SOCKET is {address[-12:]}", process.poll() is None)
    finally:
        process.kill()
        process.wait()


signal.signal(signal.SIGIO, signal.SIG_IGN)  # The kernel sends it to the holder of a lease.
for name in SETTINGS:
    test_start(name)
    test_failures(name)
    test_early_hangup(name)
test_slow_store()
test_joining()
test_hangups_while_stopping()
for unusable in (f"{DIR}/missing", "relative", f"{DIR}/{'long' * 30}"):
    test_unusable_socket(unusable)
