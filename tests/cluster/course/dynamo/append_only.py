"""A correct store whose disks are logs that only ever grow. It is appended to the reference solution."""
import json

from solution import Peer, Server


def load(env):
    state = {}
    for line in env.disk_read().splitlines():
        key, value = json.loads(line)
        state[key] = value
    return {key: value for key, value in state.items() if value is not None}


logged = {}  # Each node has global variables of its own.


def save(env, state):
    for key in sorted(logged.keys() | state.keys()):
        if logged.get(key) != state.get(key):
            env.disk_write(env.disk_size(), json.dumps([key, state.get(key)]).encode() + b"\n")
    env.disk_sync()
    logged.clear()
    logged.update(state)


class Server(Server):
    def __init__(self, env):
        super().__init__(env)
        logged.update(self.values)


class Peer(Peer):
    def __init__(self, env, node_id, members):
        super().__init__(env, node_id, members)
        logged.update(self.rows)
