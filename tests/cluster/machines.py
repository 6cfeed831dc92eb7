"""The machines of hosts.sh, as a cluster of scripts/chaos/."""
import itertools
import os
from pathlib import Path

from cluster import Cluster, Failure


class Machines(Cluster):
    def up(self, nodes, *options):
        self.members = list(range(1, nodes + 1))

    def end(self, command):
        pass

    def home(self, node):
        return self.directory / f"n{node}/.cluster"

    def environment(self):
        return {**os.environ, "KV_NODES": ",".join(map(self.address, self.members)),
                "KV_TLS_DIR": str(self.home(1) / "authority/operator")}

    def address(self, node):
        return f"kv{node}:7600"

    def gateway(self, node):
        return f"kv{node}", 6379, 8080

    def authority(self):
        return self.home(1) / "authority/authority.pem"

    def password(self):
        return (self.home(1) / "password").read_text().strip()

    def shell(self, command):
        return self.run("bash", "-ec", command)

    def require_running(self, nodes):
        for node, part in itertools.product(nodes, ("node", "gateway")):
            if not Path("/proc", (self.home(node) / f"{part}.pid").read_text().strip()).exists():
                raise Failure(f"the {part} of kv{node} has exited by itself")
