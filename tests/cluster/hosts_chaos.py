"""The clients and checkers of scripts/chaos/, on the machines of hosts.sh and under the faults of real networks.

usage: hosts_chaos.py CHECKER OUT. It runs on machine 0, calls the functions that hosts.sh exports, and prints TAP.
"""
import argparse
import itertools
import os
import sys
from pathlib import Path

import faults
import wire
from cluster import Failure
from machines import Machines
from main import Run


def between(s, name, begin, end, *unreachable):
    s.begin(name, begin, *unreachable)
    s.cluster.shell(begin)
    yield
    s.cluster.shell(end)


def first_host_dies(s):
    return between(s, "crash", "crash 1", "gureum 1 up", 1)


# A client may use the gateway behind the bad link, so no node is certain to be reachable.
def cable(s):
    return between(s, "cable", f"cable {s.nodes[0]} down", f"cable {s.nodes[0]} up", *s.cluster.members)


def address(s):
    return between(s, "address", f"readdress {s.nodes[0]} {s.history.number + 1}; write_names", ":", *s.cluster.members)


def loss(s):
    return between(s, "loss", "for i in {1..5}; do lose_packets $i 2; done", "for i in {1..5}; do firewall $i; done",
                   *s.cluster.members)


# These two faults excuse no failed or unordered request.
def udp(s):
    return between(s, "udp", f"block_udp {s.nodes[0]}", f"firewall {s.nodes[0]}")


def resolver(s):
    return between(s, "resolver", "hang_resolver", "restore_resolver")


def renewal(s):
    node = s.nodes[-1]
    s.begin("renewal", f"renew n{node}")
    s.cluster.shell(f'gureum 1 invite n{node}; gureum {node} join "$DIR/n1/n{node}.invite"')
    yield


def rounds():
    """Returns pairs of an action and a fault. The short form has faults that interrupt writes in flight."""
    if not os.environ.get("KV_LONG"):
        return [(faults.nothing, first_host_dies), (renewal, cable)]
    return [(faults.nothing, faults.nothing),
            *itertools.product((faults.nothing, renewal), (first_host_dies, cable, address, loss, udp, resolver))]


def play(run):
    run.start()
    for action, fault in rounds():
        run.play_round(fault, action)
    run.audit()


def main():
    programs, out = Path(os.environ["KV_BIN"]), Path(sys.argv[2])
    out.mkdir()
    wire.PATIENCE_S = 20  # A connection to an address that is gone stays silent.
    options = argparse.Namespace(seed=1, rate=40, pages=False, index=False, checker=Path(sys.argv[1]), out=out)
    run = Run(options, Machines(Path(os.environ["DIR"]), programs, 0))
    try:
        play(run)
    except Failure as failure:
        print(f"not ok - the cluster stays operable: {failure}")
    finally:
        run.stop()
    for history in run.rounds:
        events = ", ".join(event.name for event in history.events) or "no fault"
        verdict = "ok" if history.ops and not history.violation else "not ok"
        print(f"{verdict} - {events}: {len(history.ops)} operations keep the guarantees")


main()
