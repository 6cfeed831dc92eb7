"""Counts the instructions of Redis commands in a real gateway and node, whose shells the simulator does not run."""

import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import callgrind

sys.path.append(str(Path(__file__).resolve().parents[1] / "bench/careless"))
from resp import encode  # noqa: E402

PIPELINE = 50
COMMANDS = 500
TIMEOUT_S = 300
VALUE = "0123456789abcdef"

# The work of these functions grows with the time that passes, and not with the number of commands.
TIMED = callgrind.ignoring("on_second", "on_tick", "health_count_copies", "hotkeys_add",
                           "slow_commands_end", "log_slow")

# Each request is followed by its expected reply.
LOADS = {
    "SET": (f"SET string/{{}} {VALUE}", "+OK"),
    "GET": ("GET string/{}", f"${len(VALUE)}\r\n{VALUE}"),
    "INCR": ("INCR number/{}", ":1"),
    "HSET": (f"HSET hash/{{}} field {VALUE}", ":1"),
}


class Server:
    def __init__(self, program: Path, directory: Path, *options: str) -> None:
        self.profile = directory / program.name
        self.log = directory / f"{program.name}.log"
        self.pipes = f"--vgdb-prefix={directory}/vgdb"
        self.dumps = 0
        with self.log.open("w") as log:
            self.process = subprocess.Popen(
                [*callgrind.command(self.profile, "--instr-atstart=no", self.pipes, *TIMED), str(program), *options],
                stdout=log, stderr=log)

    def tell(self, *words: str) -> None:
        subprocess.run(["vgdb", self.pipes, f"--pid={self.process.pid}", *words],
                       check=True, capture_output=True, timeout=TIMEOUT_S)

    def dump(self) -> Path:
        self.tell("dump")
        self.dumps += 1
        return Path(f"{self.profile}.{self.dumps}")

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()


def two_free_ports() -> tuple[int, int]:
    with socket.create_server(("127.0.0.1", 0)) as first, socket.create_server(("127.0.0.1", 0)) as second:
        return first.getsockname()[1], second.getsockname()[1]


def run_load(port: int, name: str, keys: range) -> None:
    request, reply = LOADS[name]
    with socket.create_connection(("127.0.0.1", port), TIMEOUT_S) as connection, connection.makefile() as replies:
        for first in keys[::PIPELINE]:
            connection.sendall(b"".join(encode(*request.format(f"{first + i:06}").split()) for i in range(PIPELINE)))
            for expected in reply.splitlines() * PIPELINE:
                if (line := replies.readline().strip()) != expected:
                    raise RuntimeError(f"the gateway answered {name} with '{line}'")


def await_service(port: int, servers: list[Server]) -> None:
    deadline = time.monotonic() + TIMEOUT_S
    while True:
        for server in servers:
            if server.process.poll() is not None:
                raise RuntimeError(f"{server.profile.name} has exited:\n{server.log.read_text()}")
        try:
            return run_load(port, "SET", range(PIPELINE))
        except (OSError, RuntimeError):
            if time.monotonic() > deadline:
                raise
            time.sleep(0.5)


@contextmanager
def started(programs: Path, directory: Path) -> Iterator[tuple[int, list[Server]]]:
    """Yields the Redis port, the gateway and the node. With a single node, a slow machine causes no hedged requests."""
    node_port, port = two_free_ports()
    address = f"127.0.0.1:{node_port}"
    with ExitStack() as stack:
        node = Server(programs / "kvd", directory, "--name=n1", f"--data={directory}/data", f"--listen={address}",
                      f"--initial=n1={address}", "--replicas=1")
        stack.callback(node.stop)
        gateway = Server(programs / "kvgate", directory, f"--redis={port}", f"--nodes={address}", "--timeout=30000")
        stack.callback(gateway.stop)
        await_service(port, [gateway, node])
        yield port, [gateway, node]


def measure(programs: Path, directory: Path, rounds: int) -> dict[str, list[float]]:
    """Returns the gateway's and the node's instructions per command. Delays add work, so the best round counts."""
    lowest = {name: [float("inf")] * 2 for name in LOADS}
    with started(programs, directory) as (port, servers):
        for server in servers:
            server.tell("instrumentation", "on")
        for name in LOADS:
            for i in range(1, rounds + 1):
                run_load(port, name, range(i * COMMANDS, (i + 1) * COMMANDS))
                counts = [sum(callgrind.instructions(server.dump()).values()) / COMMANDS for server in servers]
                lowest[name] = [min(pair) for pair in zip(lowest[name], counts)]
    return lowest
