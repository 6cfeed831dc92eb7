"""Stage 1 of "dynamo": what it adds to the earlier stages, or replaces in them (scripts/lab/layers.py)."""
from __future__ import annotations

from dynamo_api import Env, Operation, Request
from solution import load, save


class Server:
    def __init__(self, env: Env) -> None:
        self.env = env
        self.values: dict[str, int] = load(env)

    def serve(self, operation: int, key: str, value: int) -> int:
        if operation == Operation.PUT:
            self.values[key] = value
            save(self.env, self.values)
        return self.values.get(key, 0)

    def on_request(self, request: Request) -> None:
        self.env.reply(request.id, self.serve(request.operation, request.key, request.value))

    def on_message(self, sender: int, data: bytes) -> None:
        """Stage 2: a message of the node `sender` has arrived."""
