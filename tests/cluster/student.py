"""A careless student types random commands of cluster.sh, and afterwards only the commands that the output advises.

usage: student.py SCRIPT BIN DIR COMMANDS SEED...

Each seed gets a cluster in DIR/SEED and one TAP line, and DIR/SEED.txt records what was typed and printed. A seed
fixes the commands but not their timing. The truth comes from /proc, and from each node's rows and fault rules.
"""
import contextlib
import fcntl
import json
import os
import random
import re
import shlex
import shutil
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

PATIENCE = int(os.environ.get("KV_PATIENCE", "4"))
COMMAND_LIMIT_S = 45 * PATIENCE
SETTLE_LIMIT_S = 60 * PATIENCE
CLUSTERS_AT_ONCE = 5
WEIGHTS = {"kill": 4, "stop": 2, "start": 5, "pause": 3, "resume": 3, "partition": 3, "heal": 3, "add": 3, "remove": 5,
           "wait": 2, "up": 3, "down": 1, "lose a disk": 1}
LOSS_WARNING = re.compile(r"warning: .*(loses|are lost)|may lack|keys are lost,")
REPLICA_COUNT = re.compile(r"^data: .*safe on (?:at least )?(\d) replicas", re.M)
ADVISED_COMMAND = re.compile(r"(?:run|with):\s+(.+)")


class Violation(Exception):
    pass


def require(condition, text):
    if not condition:
        raise Violation(text)


def numbers(text):
    return [int(word) for word in re.findall(r"\d+", text)]


class Lab:
    """One cluster, the terminal in which the student types, and ways to look behind the script."""

    def __init__(self, script, programs, directory):
        self.script, self.programs, self.dir = script, programs, directory
        self.transcript = directory.with_suffix(".txt")
        self.written = []
        self.promised = set()  # Acknowledged keys. A warning excuses only those that no running node holds.

    def record(self, text):
        with self.transcript.open("a") as file:
            print(time.strftime("%T"), text, file=file)

    def line(self, words):
        return f"{shlex.quote(self.script)} {words} --dir {shlex.quote(str(self.dir))}"

    def type(self, line, interrupt_after=None):
        self.record(f"$ {line}" + (f"  (Ctrl-C after {interrupt_after:.2f} s)" if interrupt_after else ""))
        with subprocess.Popen(["env", "--default-signal=INT", "bash", "-c", line], stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              start_new_session=True) as process:
            if interrupt_after:
                try:
                    process.wait(interrupt_after)
                except subprocess.TimeoutExpired:
                    os.killpg(process.pid, signal.SIGINT)
            try:
                output = process.communicate(timeout=COMMAND_LIMIT_S)[0]
            except subprocess.TimeoutExpired:
                os.killpg(process.pid, signal.SIGKILL)
                raise Violation(f"the command did not end within {COMMAND_LIMIT_S} s") from None
        self.record(f"exit {process.returncode}\n{output}")
        require(not re.search(r"\.sh: line \d+:", output), "the shell reported an error")
        if LOSS_WARNING.search(output):
            self.promised &= {key for address in self.awake().values() for key in self.keys(address, "--local")}
        return process.returncode, output

    def processes(self):
        """Maps the number of each running node to its pid, whether it is paused, and its address."""
        found = {}
        for entry in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                words = (entry / "cmdline").read_text(errors="replace").split("\0")
                if "--data" in words and words[words.index("--data") + 1].startswith(f"{self.dir}/"):
                    node = int(words[words.index("--name") + 1][1:])
                    require(node not in found, f"n{node} runs twice")
                    found[node] = entry.name, ") T " in (entry / "stat").read_text(), words[words.index("--listen") + 1]
        return found

    def awake(self):
        return {node: address for node, (_, paused, address) in sorted(self.processes().items()) if not paused}

    def kvcli(self, address, *words, timeout_ms=1000 * PATIENCE):
        options = ["-n", address, "--via", address, f"--timeout={timeout_ms}"]
        return subprocess.run([f"{self.programs}/kvcli", *options, *words], capture_output=True, text=True, check=False)

    def write(self, count, choice):
        addresses = list(self.awake().values())
        for _ in range(count if addresses else 0):
            key = f"key{len(self.written)}"
            self.written.append(key)
            if self.kvcli(addresses[choice % len(addresses)], "put", key, key, timeout_ms=1000).returncode == 0:
                self.promised.add(key)

    def keys(self, address, option):
        answers = map(json.loads, self.kvcli(address, "--json", "get", option, *self.written).stdout.splitlines())
        return {answer["key"] for answer in answers if "value" in answer and answer["value"] == answer["key"]}

    def dropped_senders(self, node, address):
        rules = self.kvcli(address, "fault", "list", "--to", f"n{node}").stdout
        return set(map(int, re.findall(r"from n(\d+)", rules)))


# ---- What the output claims ----

def table_of(status):
    """Maps each node's number to its pid, address, state, partitions and keys."""
    return {int(row[0]): row[1:] for row in re.findall(r"^n(\d+) +(\S+) +(127\S+) +(\S+) +(\S+) +(\S+)", status, re.M)}


def check_outcome(lab, words, code, output):
    require(code in (0, 1, 2), f"the exit status is {code}")
    require(code == 0 or "cluster.sh: " in output, "the command failed without a reason")
    if code != 0:
        return
    command, named = words.split()[0], set(numbers(words))
    running, awake = set(lab.processes()), set(lab.awake())
    require(command not in ("kill", "stop", "remove") or not named & running, "a node still runs")
    require(command != "down" or not running, "a node still runs")
    require(command != "pause" or not named & awake, "a node is not paused")
    require(command != "resume" or not named & (running - awake), "a node is still paused")
    require(command != "remove" or not named & set(table_of(output)), "a removed node is still listed")
    if command == "start" or words.startswith("wait alive"):
        for node in named - (running if command == "start" else awake):
            require((lab.dir / f"n{node}/data/DEPARTED").exists(), f"n{node} does not run")


def check_nodes(lab, status):
    table, processes = table_of(status), lab.processes()
    require(set(processes) <= set(table), "a running node is not listed")
    cut = re.search(r"partitioned: \d|fault rules cut", status)
    for node, (pid, _, state, _, _) in table.items():
        true_pid, paused, _ = processes.get(node, ("-", False, ""))
        require(pid == true_pid, f"the pid of n{node} is {true_pid}")
        require(paused == (state == "paused"), f"n{node} is not {state}")
        is_down = state in ("dead", "stopped", "down")
        require(is_down if pid == "-" else cut or not is_down, f"n{node} is not {state}")
    require(("no node is running" in status) == (not processes), "it is wrong about whether any node runs")


def check_network(lab, status):
    stated = re.search(r"partitioned: ([\d,| ]+)", status)
    side = {node: group for group in stated[1].split("|") for node in numbers(group)} if stated else {}
    members = {node for node, row in table_of(status).items() if row[2] not in ("joining", "unknown")}
    awake = {node: address for node, address in lab.awake().items() if node in members}
    for node, address in awake.items():
        known = set(map(int, re.findall(r"^n(\d+)", lab.kvcli(address, "ring", "--tsv").stdout, re.M)))
        apart = {other for other in known & set(awake) if {node, other} <= set(side) and side[node] != side[other]}
        dropped = lab.dropped_senders(node, address) & set(awake)
        require(apart <= dropped or "partition is incomplete" in status, f"n{node} hears {apart - dropped}")
        require(dropped <= apart or "fault rules cut" in status, f"n{node} drops {dropped - apart}")
    require(stated or "fault rules cut" in status or "cannot reach" not in status, "the network is whole")


def check_replicas(lab, status):
    claims = REPLICA_COUNT.search(status)
    if not claims or re.search(r"partitioned|fault rules cut", status):
        return
    fewest = int(claims[1])
    held = {node: lab.keys(address, "--local") for node, address in lab.awake().items()}
    for key in set().union(*held.values()):
        holders = [node for node in held if key in held[node]]
        require(len(holders) >= fewest, f"{key} is only on {holders}")
    if is_healthy(status):
        table = table_of(status)
        require(sum(int(row[3]) for row in table.values()) == 4096 * fewest, "the partitions do not add up")
        for node, row in table.items():
            require(row[4] == str(len(held.get(node, ()))), f"n{node} holds {len(held.get(node, ()))} keys")


def is_healthy(status):
    return (re.search(r"^data: .*safe on 3 replicas", status, re.M)
            and not re.search(r"^(next:|the ring changes|waits:)", status, re.M)
            and all(row[2] == "alive" for row in table_of(status).values()))


def eventually(check):
    start = time.monotonic()
    while True:
        try:
            return check()
        except AssertionError as pending:
            waited = time.monotonic() - start
            require(waited < SETTLE_LIMIT_S, f"after {SETTLE_LIMIT_S} s: {pending}")
            time.sleep(2 + waited / 5)


def settled_status(lab):
    def truthful():
        code, status = lab.type(lab.line("status"))
        require(code == 0, "status failed")
        status = status.replace("\n  ", " ")
        try:
            for check in check_nodes, check_network, check_replicas:
                check(lab, status)
        except Violation as lie:
            raise AssertionError(f"status is wrong: {lie}") from None
        return status
    return eventually(truthful)


# ---- The student ----

def random_commands(draw, count):
    """Yields commands that mostly suit the earlier ones, without looking at what those have achieved."""
    last, down, paused = 5, set(), set()
    for command in draw.choices(list(WEIGHTS), list(WEIGHTS.values()), k=count):
        everyone = list(range(1, last + 1))
        dead = draw.random() < (0.7 if down | paused else 0.15)
        likely = {"start": down, "resume": paused, "lose a disk": down, "remove": dead and down | paused}.get(command)
        pool = sorted(likely) if likely and draw.random() < 0.8 else everyone
        nodes = draw.sample(pool, min(len(pool), draw.choice([1, 1, 2, 2, 3])))
        named = " ".join(map(str, nodes))
        down = {"kill": down | {*nodes}, "stop": down | {*nodes}, "start": down - {*nodes}, "up": set(),
                "down": {*everyone}}.get(command, down)
        paused = {"pause": paused | {*nodes}, "resume": paused - {*nodes}}.get(command, paused) - down
        last += command == "add"
        yield f"{command} " + {"partition": named.replace(" ", draw.choice(",,/")),
                               "add": draw.choice(["", "--no-wait", "--no-wait"]),
                               "remove": named + " --dead" * dead + " --force" * (draw.random() < 0.2),
                               "wait": f"{'dead' if dead else 'alive'} {named}",
                               "heal": "", "up": "", "down": ""}.get(command, named)


def lose_disks(lab, nodes):
    """Only stopped nodes lose their disks, and one member keeps its data, since nothing could be advised otherwise."""
    members = {node for node in table_of(lab.type(lab.line("status"))[1])
               if node <= 5 and not (lab.dir / f"n{node}/rejoins").exists()}
    for node in set(nodes) - set(lab.processes()):
        if any((lab.dir / f"n{other}/data").exists() for other in members - {node}):
            lost = f"n{node}" if node % 2 else f"n{node}/data"
            lab.record(f"$ rm -r {lost}")
            shutil.rmtree(lab.dir / lost, ignore_errors=True)


def play(lab, draw, count):
    for step, words in enumerate(list(random_commands(draw, count)), 1):
        interrupt_after = 0.02 * 100 ** draw.random() if draw.random() < 0.3 else None
        if words.startswith("lose a disk"):
            lose_disks(lab, numbers(words))
            continue
        code, output = lab.type(lab.line(f"{words} --timeout 5"), interrupt_after)
        # Bash 5.2 fails to parse any trap that fires while it parses a command substitution, and then exits with 2.
        if not (interrupt_after and (code in (130, -signal.SIGINT) or "trap: line 2: unexpected EOF" in output)):
            check_outcome(lab, words, code, output)
        lab.write(2, step)
        if step % 5 == 0:
            settled_status(lab)


def obey(lab, line):
    output = lab.type(f'eval "$({lab.line("env")})"; export KV_TIMEOUT={5 * PATIENCE}; {line}')[1]
    if "use --force" in output:
        obey(lab, f"{line} --force")
    elif line.endswith("--plan") and (confirmation := ADVISED_COMMAND.search(output)):
        obey(lab, confirmation[1])


def advised_removal(lab: Lab) -> list[str]:
    for address in lab.awake().values():
        records = dict(line.split("\t") for line in lab.kvcli(address, "health", "--tsv").stdout.splitlines())
        if records.get("action") == "remove":
            return [lab.line(f"remove {records['nodes']} --dead")]
    return []


def follow_advice(lab, gives_up):
    """Of the ways that status offers, the first brings nodes back, and the last gives them up. In a plain outage,
    only `kvcli health` says how to give them up."""
    def healthy():
        status = settled_status(lab)
        if advised := ADVISED_COMMAND.findall(status):
            if gives_up and len(advised) == 1 and "next: To start" in status:
                advised += advised_removal(lab)
            obey(lab, advised[-1 if gives_up else 0])
        assert is_healthy(status), "the advice has not led to a healthy cluster"

    def complete():
        for node, address in lab.awake().items():
            assert lab.kvcli(address, "health").returncode == 0, f"n{node} does not find the cluster healthy"
            missing = lab.promised - lab.keys(address, "--strict")
            assert not missing, f"no command warned of the loss of {sorted(missing)}"

    eventually(healthy)
    eventually(complete)


def run_seed(script, programs, top, count, seed):
    lab = Lab(script, programs, Path(top).resolve() / seed)
    title = f"seed {seed}: {count} commands end and tell the truth, and their advice heals the cluster"
    try:
        code, _ = lab.type(lab.line(f"up --bin {shlex.quote(programs)} --base-port auto"))
        require(code == 0, "the cluster did not start")
        # A stopped cluster must keep its ports, so this holds the lock that `--base-port auto` respects.
        base = int(lab.awake()[1].split(":")[1]) - 1
        with open(f"/tmp/gureum-ports-{base}", "w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            lab.write(30, 0)
            play(lab, random.Random(int(seed)), count)
            follow_advice(lab, gives_up=int(seed) % 3 == 0)
        return f"ok - {title} ({len(lab.promised)} keys checked)"
    except Violation as violation:
        lines = [str(violation), *lab.transcript.read_text().splitlines()[-40:]]
        return "\n#     ".join([f"not ok - {title}", *lines])
    finally:
        lab.type(lab.line("down"))


def main(script, programs, top, count, *seeds):
    with ThreadPoolExecutor(CLUSTERS_AT_ONCE) as pool:
        for verdict in pool.map(lambda seed: run_seed(script, programs, top, int(count), seed), seeds):
            print(verdict, flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
