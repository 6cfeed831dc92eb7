"""A local cluster, operated through scripts/cluster.sh and kvcli as a user would operate it."""
import json
import os
import re
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

SCRIPT = Path(__file__).resolve().parent.parent / "cluster.sh"
PATIENCE_S = 180


class Failure(Exception):
    """The cluster did not do what the manual says, and the run cannot continue."""


def retry(attempt: Callable[[], object]) -> None:
    deadline = time.monotonic() + PATIENCE_S
    while True:
        try:
            attempt()
            return
        except Failure as failure:
            if time.monotonic() > deadline:
                raise Failure(f"after {PATIENCE_S} s, {failure}") from None
        time.sleep(0.5)


class Cluster:
    def __init__(self, directory: Path, programs: Path, first_port: int) -> None:
        self.directory, self.programs, self.base = directory, programs, first_port
        self.members: list[int] = []
        self.last_node = 0
        self.factor = 3
        self.node_options = self.gateway_options = ""

    def up(self, nodes: int, *options: object) -> None:
        self.script("up", "--nodes", nodes, "--bin", self.programs, "--base-port", "auto", *options)
        self.base = int(re.findall(r"^BASE=(\d+)", (self.directory / "cluster.conf").read_text(), re.M)[0])
        self.members, self.last_node = list(range(1, nodes + 1)), nodes

    def end(self, command: str) -> None:
        if (self.directory / "cluster.conf").exists():
            self.script(command)

    def environment(self) -> dict[str, str]:
        """The caller's variables could change the default settings, or name another cluster."""
        variables = {name: value for name, value in os.environ.items() if not name.startswith("KV")}
        variables.update(KV_BASE_FROM=str(self.base), KV_NODES=",".join(map(self.address, self.members)))
        variables.update(KVD_ARGS=self.node_options, KVGATE_ARGS=self.gateway_options)
        if (self.directory / "keys").exists():
            variables["KV_TLS_DIR"] = str(self.directory / "keys/admin")
        return variables

    def address(self, node: int) -> str:
        return f"127.0.0.1:{self.base + node}"

    def gateway(self, node: int) -> tuple[str, int, int]:
        """Returns the host that the gateway's certificate names, its Redis port and its HTTP port."""
        return "127.0.0.1", self.base + 100 + node, self.base + 300 + node

    def authority(self) -> Path:
        return self.directory / "keys/authority.pem"

    def password(self) -> str:
        return (self.directory / "keys/password").read_text().strip()

    def run(self, *words: object, lines: str = "") -> str:
        command = [str(word) for word in words]
        try:
            done = subprocess.run(command, input=lines, env=self.environment(), text=True, capture_output=True,
                                  timeout=2 * PATIENCE_S)
        except subprocess.TimeoutExpired as error:
            raise Failure(str(error)) from None
        if done.returncode:
            raise Failure(f"'{' '.join(command)}' exited with {done.returncode}: {(done.stdout + done.stderr).strip()}")
        return done.stdout

    def script(self, *words: object) -> None:
        self.run(SCRIPT, *words, "--dir", self.directory, "--timeout", PATIENCE_S)

    def kvcli(self, *words: object, lines: str = "") -> str:
        """The operator is patient. Only the clients of the workload have the default timeout."""
        return self.run(self.programs / "kvcli", "--timeout", 20000, *words, lines=lines)

    def ask(self, commands: list[str]) -> list[Any]:
        return [json.loads(line) for line in self.kvcli("--json", lines="\n".join(commands) + "\n").splitlines()]

    def signal(self, node: int, program: str, number: int) -> None:
        pid = int((self.directory / f"n{node}" / {"kvd": "pid", "kvgate": "gate.pid"}[program]).read_text())
        try:
            # The pid of a process that has exited may belong to a stranger by now.
            if bytes(self.directory) not in Path(f"/proc/{pid}/cmdline").read_bytes():
                raise ProcessLookupError
            os.kill(pid, number)
        except OSError:
            raise Failure(f"{program} of n{node} has exited by itself; see {self.directory}/n{node}") from None

    def require_running(self, nodes: list[int]) -> None:
        for node in nodes:
            self.signal(node, "kvd", 0)
            self.signal(node, "kvgate", 0)

    def views(self) -> list[Any]:
        return self.ask([f"status --via {self.address(node)}" for node in self.members])

    def require_alive(self, nodes: list[int]) -> None:
        for view in self.views():
            missing = {f"n{node}" for node in nodes} - {m["name"] for m in view["members"] if m["state"] == "alive"}
            if missing:
                raise Failure(f"{view['seen_by']} does not see {', '.join(sorted(missing))} as alive")

    def require_stable(self) -> None:
        expected = sorted((f"n{node}", "alive", "normal") for node in self.members)
        for view in self.views():
            found = sorted((member["name"], member["state"], member["ring"]) for member in view["members"])
            if found != expected or view["phase"] != "stable" or view["queue"]:
                raise Failure(f"{view['seen_by']} sees the ring in phase {view['phase']} with the members {found}")

    def settle(self) -> None:
        self.require_running(self.members)
        retry(self.require_stable)
        retry(lambda: self.kvcli("health"))
