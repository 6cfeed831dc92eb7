"""The operator's hour, with the commands of the manual. traffic.py runs the clients meanwhile.

usage: rehearsal.py OUT LINKED, where LINKED is the program of linked.c.
It runs on machine 0, calls the functions that hosts.sh exports, and prints TAP.
"""
import argparse
import os
import socket
import ssl
import sys
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import wire
from applications import require
from cluster import Cluster, Failure, retry
from history import now
from machines import Machines
from main import Run
from resources import KINDS
from traffic import Traffic, through

LONG = bool(os.environ.get("KV_LONG"))
MINUTE_S = 60 if LONG else 6
OUT, NEW, OLD = Path(sys.argv[1]), Path(os.environ["KV_BIN"]), Path(os.environ["OLD"])
CATALOGUE = OUT / "catalogue.tsv"
MEMORY_MIB = 8
CACHE_BYTES = (MEMORY_MIB + 8) << 20
# Each of six nodes holds half of the catalogue.
CATALOGUE_BYTES = 2 * (10 if LONG else 1) * CACHE_BYTES
LOST, ADDED, OLD_GATEWAY = 3, 6, 7
LOCK_NODES = (2, LOST, 5)


class Production(Machines):
    has_new_gateway = False

    def gateways(self):
        return [*self.members, OLD_GATEWAY]

    def configure(self, node):
        """The long run has the default time until an eviction."""
        with (self.home(node) / f"etc/n{node}.conf").open("a") as file:
            file.write(f"memory = {MEMORY_MIB}\nevict_after = {10 * MINUTE_S}\n")

    def require_release(self, programs):
        for node in self.members:
            for part, name in ("node", "kvd"), ("gateway", "kvgate"):
                running = Path("/proc", (self.home(node) / f"{part}.pid").read_text().strip(), "exe")
                require(running.samefile(programs / name), f"kv{node} runs {running.resolve()}")

    def require_evicted(self, node):
        for view in self.views():
            roles = {member["name"]: member["ring"] for member in view["members"]}
            require(roles.get(f"n{node}") == "aside" and view["phase"] == "stable", f"the members are {roles}")

    def serials(self):
        """Returns the serial numbers of the certificates that the servers present."""
        tls, own = ssl.create_default_context(cafile=self.authority()), Path(self.environment()["KV_TLS_DIR"])
        tls.load_cert_chain(own / "cert.pem", own / "key.pem")
        tls.check_hostname = False  # A node's certificate names the node, and not its host.
        found = set()
        for node in self.members:
            for port in 7600, 6379, 8080:
                with tls.wrap_socket(socket.create_connection((f"kv{node}", port), wire.PATIENCE_S)) as connection:
                    found.add(connection.getpeercert()["serialNumber"])
        return found


@contextmanager
def case(text):
    start = now()
    try:
        yield
    except Failure as failure:
        print(f"not ok - {text}: {failure}")
        raise
    print(f"ok - {text} ({now() - start:.0f} s)")


def restart(cluster, traffic, node):
    retry(lambda: cluster.kvcli("health", "--ok-to-stop", f"n{node}"))
    with traffic.event(f"restart kv{node}", node):
        cluster.shell(f"gureum {node} down; gureum {node} up")
        retry(cluster.require_stable)
        if traffic.clients:
            traffic.await_service()


def begin(cluster, traffic):
    """the previous release stores the catalogue and carries the applications"""
    traffic.chaos.start()
    for node in cluster.members:
        cluster.configure(node)
        restart(cluster, traffic, node)
    cluster.require_release(OLD)
    traffic.catalogue.export(CATALOGUE)
    cluster.run(OLD / "kvcli", "--timeout", 60000, "load", CATALOGUE)
    cluster.settle()
    traffic.start((OLD, NEW))
    traffic.carry(2 * MINUTE_S)


def upgrade(cluster, traffic):
    """the machines are upgraded one by one"""
    cluster.shell('ln -sf "$KV_BIN"/{kvd,kvgate} "$INSTALLED_BIN"')
    for node in cluster.members:
        restart(cluster, traffic, node)
        cluster.has_new_gateway = True
        traffic.carry(MINUTE_S / 2)
    cluster.settle()
    cluster.require_release(NEW)


def lose_host(cluster, traffic):
    """a machine is cut off while it holds the lock, crashes, is evicted, and returns with its data"""
    with ExitStack() as outage:
        with traffic.journal.held_until_cut_off(cluster, LOST):
            outage.enter_context(traffic.event(f"kv{LOST} is lost", LOST))
            cluster.members.remove(LOST)
            cluster.shell(f"cable {LOST} down")
        cluster.shell(f"crash {LOST}")
        traffic.carry(15 * MINUTE_S)
        retry(lambda: cluster.require_evicted(LOST))
        cluster.shell(f"cable {LOST} up; gureum {LOST} up")
        cluster.members.append(LOST)
        cluster.settle()


def add_host(cluster, traffic):
    """a machine joins"""
    with traffic.event(f"kv{ADDED} joins"):
        cluster.shell(f'gureum 1 invite n{ADDED}=kv{ADDED}; gureum {ADDED} join "$DIR/n1/n{ADDED}.invite"')
        cluster.members.append(ADDED)
        cluster.settle()
    cluster.configure(ADDED)
    restart(cluster, traffic, ADDED)
    cluster.settle()


def renew(cluster, traffic):
    """all servers present new certificates, without a restart"""
    before = cluster.serials()
    for node in cluster.members:
        cluster.shell(f'gureum 1 invite n{node}; gureum {node} join "$DIR/n1/n{node}.invite"')
    retry(lambda: require(not before & cluster.serials(), "a server still presents its old certificate"))


def back_up(cluster, traffic, programs, name):
    """Returns a function that restores the backup into an empty cluster, and checks it."""
    audit = traffic.auditor()
    cluster.run(programs / "kvcli", "backup", OUT / name, "--require-consistent")

    def restore():
        spare = Cluster(OUT / "restored", NEW, 7600)
        try:
            spare.up(1, "--replicas", 1, "--secure")
            spare.kvcli("restore", OUT / name, "--require-consistent")
            spare.kvcli("check", CATALOGUE)
            through(spare, 1, audit)
        finally:
            spare.end("clean")
    return restore


def judge_resources(traffic, start, end):
    for kind in KINDS:
        with suppress(Failure), case(f"{kind} level off"):
            print(f"# {kind}: {traffic.resources.require_level(kind, start, end)}")


def use_old_kvcli(cluster, traffic):
    """kvcli of the previous release writes to the upgraded cluster, and sees its members"""
    def old(*words):
        return cluster.run(OLD / "kvcli", "--timeout", 20000, *words)

    old("--strict", "put", "old/number", 40)
    old("add", "old/number", 1)
    old("txn", "if", "old/number", "=", 41, "put", "old/number", 42)
    require(cluster.kvcli("--strict", "get", "old/number").strip() == "42", "today's kvcli reads another value")
    old("del", "old/number")
    cluster.kvcli("put", "old/number", 43, "--if-absent")
    require(old("--strict", "get", "old/number").strip() == "43", "the old kvcli reads another value")
    retry(lambda: old("health"))
    retry(lambda: require(old("status", "--tsv").count("\talive\t") == len(cluster.members), "members are missing"))


def judge_data(cluster, traffic):
    with case("no application has seen a wrong result"):
        traffic.stop_clients()
    with suppress(Failure), case(f"{len(traffic.journal.holders())} holders of the lock had rising tokens, and never "
                                 "overlapped"):
        traffic.journal.require_exclusive()
    with case("the catalogue, the queue and the accounts are whole for the programs of both releases"):
        for programs, gateway in (NEW, 1), (OLD, OLD_GATEWAY):
            cluster.run(programs / "kvcli", "--timeout", 20000, "check", CATALOGUE)
            through(cluster, gateway, traffic.auditor())
    with case("the watchers of both releases have reported every lease, and agree with a scan"):
        traffic.require_running()
        for watcher in traffic.watchers:
            retry(lambda: watcher.require_reported(traffic.registry.leases))
            retry(watcher.require_converged)
    rounds = traffic.chaos.rounds
    with suppress(Failure), case(f"{sum(len(each.ops) for each in rounds)} racing operations keep the guarantees"):
        traffic.chaos.audit()
        failed = {each.number: each.violation.rule for each in rounds if each.violation}
        require(rounds and not failed, f"these rounds violate a rule: {failed}")


def play(cluster, traffic):
    for step in begin, upgrade, lose_host, add_host, renew, use_old_kvcli:
        with case(step.__doc__):
            step(cluster, traffic)
            traffic.await_service()
    with case("kvcli of both releases takes a consistent backup under load"):
        restores = [back_up(cluster, traffic, NEW, "backup"), back_up(cluster, traffic, OLD, "old-backup")]
    with case("the cluster carries the load for the rest of the hour"):
        traffic.carry(max(25 * MINUTE_S, traffic.chaos.rounds[0].start + 60 * MINUTE_S - now()))
    if LONG:
        judge_resources(traffic, now() - 20 * MINUTE_S, now())
    judge_data(cluster, traffic)
    with case("both backups restore into an empty cluster, with whole transactions"):
        for restore in restores:
            restore()


def main():
    OUT.mkdir()
    wire.PATIENCE_S = 20  # A connection to a lost machine stays silent.
    cluster = Production(Path(os.environ["DIR"]), NEW, 0)
    options = argparse.Namespace(seed=1, rate=10, pages=False, index=False, out=OUT,
                                 checker=NEW / "tests/cluster/chaos_check")
    traffic = Traffic(Run(options, cluster), CATALOGUE_BYTES, OUT / "lock-journal", LOCK_NODES, sys.argv[2])
    try:
        with suppress(Failure):  # `case` has reported it.
            play(cluster, traffic)
    finally:
        traffic.close()
    for application in traffic.applications:
        print(f"# {application}")


main()
