#!/usr/bin/env python3
"""Runs each careless client against a new gateway of the cluster in KV_NODES, beside a well-behaved client.

Prints one tab-separated line for each: its name, the well-behaved client's longest wait for a GET in milliseconds, the
gateway's peak resident memory in MiB, the number of GETs, and "ok" or what went wrong.
"""
import argparse
import contextlib
import multiprocessing
import os
import re
import resource
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass
from multiprocessing.connection import Connection as Pipe

sys.dont_write_bytecode = True
from clients import CLIENTS, Client, Target, store_data  # noqa: E402
from wire import PATIENCE_S, Redis  # noqa: E402

KEY, VALUE, PASSWORD = "app/polite", b"served", "careless"
PAUSE_S = 0.002
STOP_S = 60


@dataclass
class Outcome:
    longest_ms: float = 0
    gets: int = 0
    problem: str = ""


def connect(options: argparse.Namespace, login: bool) -> Redis:
    conn = Redis(options.redis_port)
    if login:
        conn.require([("AUTH", "polite", PASSWORD)])
    return conn


def behave(options: argparse.Namespace, login: bool, parent: Pipe) -> None:
    """Runs in a process of its own, so that the careless client's Python code cannot delay it."""
    outcome = Outcome()
    conn = connect(options, login)
    parent.send(None)
    try:
        while not outcome.problem and not (outcome.gets and parent.poll(PAUSE_S)):
            begun = time.monotonic()
            reply = conn.call("GET", KEY)
            outcome.longest_ms = max(outcome.longest_ms, (time.monotonic() - begun) * 1000)
            outcome.gets += 1
            outcome.problem = "" if reply == VALUE else f"GET returned {reply!r}"
        # The careless connections are still open, and must not keep a new client from writing.
        connect(options, login).require([("SET", KEY, VALUE), ("SET", KEY + "/large", bytes(200_000))])
    except (OSError, RuntimeError) as error:
        outcome.problem = repr(error)
    parent.send(outcome)


def is_serving(options: argparse.Namespace, login: bool) -> bool:
    try:
        with contextlib.closing(connect(options, login)) as conn:
            conn.require([("SET", KEY, VALUE)])
        return True
    except (OSError, RuntimeError):
        return False


@contextlib.contextmanager
def gateway(options: argparse.Namespace, login: bool) -> Iterator["subprocess.Popen[bytes]"]:
    command = [options.kvgate, "--redis", str(options.redis_port), "--http", str(options.redis_port + 1)]
    command += options.gateway_args
    environment = {**os.environ, "KV_TLS_DIR": options.certificate} if options.certificate else None
    with tempfile.NamedTemporaryFile() as users, open(options.log, "ab") as log:
        if login:
            subprocess.run([options.kvgate, "--new-user", "polite:write:"], input=PASSWORD.encode(),
                           stdout=users, check=True)
            command += ["--users", users.name]
        with subprocess.Popen(command, stderr=log, env=environment) as process:
            try:
                deadline = time.monotonic() + PATIENCE_S
                while not is_serving(options, login):
                    if process.poll() is not None or time.monotonic() > deadline:
                        sys.exit(f"run.py: the gateway did not start; see {options.log}")
                    time.sleep(0.02)
                yield process
            finally:
                process.terminate()
                with contextlib.suppress(subprocess.TimeoutExpired):
                    process.wait(STOP_S)
                process.kill()


def peak_mib(pid: int) -> int:
    with open(f"/proc/{pid}/status") as status:
        return sum(int(line.split()[1]) for line in status if line.startswith("VmHWM")) // 1024


def measure(options: argparse.Namespace, client: Client) -> str:
    login = client.gateway == "with users"
    target = Target(options.redis_port, options.redis_port + 1, options.small)
    with gateway(options, login) as process:
        pipe, other_end = multiprocessing.Pipe()
        polite = multiprocessing.Process(target=behave, args=(options, login, other_end), daemon=True)
        polite.start()
        other_end.close()
        pipe.recv()
        with contextlib.suppress(ConnectionError):
            client.run(target)
        time.sleep(0.02 if options.small else 0.5)  # Work that the client has left behind counts too.
        with contextlib.suppress(BrokenPipeError):
            pipe.send(None)
        outcome: Outcome = pipe.recv()
        polite.join()
        peak = peak_mib(process.pid)
        for conn in target.connections:
            conn.close()
    problem = f"the gateway exited with {process.returncode}" if process.returncode else outcome.problem
    return f"{client.name}\t{outcome.longest_ms:.0f}\t{peak}\t{outcome.gets}\t{problem or 'ok'}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("kvgate", help="the gateway's program")
    parser.add_argument("redis_port", type=int, help="a free port; HTTP uses the next one")
    parser.add_argument("gateway_args", nargs="*", help="further options of the gateway, after --")
    parser.add_argument("--only", default="", help="run only the clients whose name matches this regular expression")
    parser.add_argument("--small", action="store_true", help="repeat each request less often")
    parser.add_argument("--certificate", help="credentials limited to app/; run only the clients that need them")
    parser.add_argument("--log", default=os.devnull, help="append the gateways' logs to this file")
    options = parser.parse_intermixed_args()
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    chosen = [client for client in CLIENTS if re.search(options.only, client.name)
              and (client.gateway == "with a limited certificate") == bool(options.certificate)]
    if chosen and not options.certificate:
        with gateway(options, False), contextlib.closing(connect(options, False)) as conn:
            store_data(conn)
    for client in chosen:
        print(measure(options, client), flush=True)


if __name__ == "__main__":
    main()
