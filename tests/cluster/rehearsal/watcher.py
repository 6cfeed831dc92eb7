"""A `kvcli follow` that runs through the whole rehearsal, and the guarantees of a watch."""
import json
import subprocess

from applications import require
from interfaces import timestamp


class Watcher:
    def __init__(self, programs, cluster, prefix):
        self.cluster, self.prefix = cluster, prefix
        self.process = subprocess.Popen([programs / "kvcli", "--json", "follow", prefix], env=cluster.environment(),
                                        stdout=subprocess.PIPE, text=True)
        self.values, self.versions = {}, {}

    def follow(self):
        """No disk is lost in the rehearsal, so no version of a key may follow a newer one."""
        for event in map(json.loads, self.process.stdout):
            if "key" not in event:
                continue
            key, version = event["key"], timestamp(event.get("stamp"))
            if event["event"] == "put":
                require(version >= self.versions.get(key, 0), f"a watcher went back to {event}")
                self.values[key] = event["value"]
            else:
                self.values.pop(key, None)
            self.versions[key] = max(version, self.versions.get(key, 0))

    def require_reported(self, keys):
        missed = [key for key in keys if key not in self.versions]
        require(not missed, f"{self.process.args[0]} follow has not reported {len(missed)} keys: {missed[:5]}")

    def require_converged(self):
        lines = self.cluster.kvcli("dump", self.prefix).splitlines()
        stored = dict(line.split("\t")[:2] for line in lines if not line.startswith("#"))
        differing = dict(self.values).items() ^ stored.items()
        require(stored and not differing, f"{self.process.args[0]} follow differs from a scan in {differing}")
