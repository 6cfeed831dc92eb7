"""Everything that runs beside the operator: the applications, the watchers, and the clients of the chaos test."""
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager

from applications import Bank, Catalogue, Queue, Registry, Sessions, require
from cluster import Failure, retry
from history import Event, Round, now
from interfaces import Gateway
from jobs import ERRORS
from libraries import LinkedProgram, Tickets, Wallets
from locks import Contender, Journal, PythonContender
from main import is_overloaded
from resources import Resources
from watcher import Watcher

ROUND_S = 30


def through(cluster, node, action):
    """Repeats the action after an error reply, but not after a wrong result."""
    wrong = []

    def attempt():
        try:
            with closing(Gateway(cluster, node)) as gateway:
                action(gateway)
        except Failure as failure:
            wrong.append(failure)
        except ERRORS as error:
            raise Failure(f"the gateway of machine {node} fails: {error}") from None
    retry(attempt)
    if wrong:
        raise wrong[0]


class Traffic:
    def __init__(self, chaos, catalogue_bytes, journal, lock_nodes, linked_program):
        self.chaos, self.cluster = chaos, chaos.cluster
        self.catalogue, self.queue, self.bank, self.registry = Catalogue(catalogue_bytes), Queue(), Bank(), Registry()
        self.wallets, self.journal = Wallets(), Journal(journal)
        self.applications = [self.catalogue, Sessions(), self.queue, self.bank, self.registry, self.wallets, Tickets(),
                             LinkedProgram(linked_program), PythonContender(self.journal),
                             *(Contender(self.journal, node) for node in lock_nodes)]
        self.resources = Resources()
        self.events, self.watchers, self.clients, self.readers = [], [], [], []
        self.stopping, self.pool = threading.Event(), ThreadPoolExecutor(30)

    def start(self, releases):
        through(self.cluster, 1, self.queue.open)
        self.watchers = [Watcher(programs, self.cluster, Registry.PREFIX) for programs in releases]
        self.readers = [self.pool.submit(watcher.follow) for watcher in self.watchers]
        loops = [self.resources.record, *(app.drive for app in self.applications for _ in range(app.CLIENTS))]
        self.clients = [self.pool.submit(loop, self.cluster, self.stopping) for loop in loops]
        self.clients.append(self.pool.submit(self.play_rounds))

    def play_rounds(self):
        """The rounds follow each other without regard to the operator, and are judged with the events that they met."""
        while not self.stopping.is_set():
            history = Round(len(self.chaos.rounds) + 1, now(), overloaded=is_overloaded())
            with self.chaos.workload.running(history):
                self.stopping.wait(ROUND_S)
            history.overloaded |= is_overloaded()
            self.chaos.workload.read_all(history)
            history.events = [event for event in self.events if event.end >= history.start]
            self.chaos.rounds.append(history)
            self.chaos.judge(history)

    @contextmanager
    def event(self, text, *unreachable):
        event = Event(text, text, now(), unreachable=frozenset(unreachable))
        self.events.append(event)
        yield
        event.end = now()

    def require_running(self):
        for job in self.clients + self.readers:
            if job.done():
                job.result()
                raise Failure("a watcher has ended by itself")

    def await_service(self):
        """Waits until every application has been served again, and the watchers have reported all leases so far."""
        since, leases = now(), list(self.registry.leases)

        def require_served():
            if not any(job.done() for job in self.clients + self.readers):
                for app in self.applications:
                    require(app.served_at > since or not app.can_run(self.cluster),
                            f"an application is not served: {app}")
                for watcher in self.watchers:
                    watcher.require_reported(leases)
        retry(require_served)
        self.require_running()

    def carry(self, seconds):
        """Time must pass here, because the claim is that the cluster lasts."""
        end = now() + seconds
        while (start := now()) < end:
            time.sleep(min(60, end - start))
            self.cluster.require_running(self.cluster.members)
            self.await_service()
            if now() - start >= 60:
                print(f"# {now() / 60:4.1f} min: {self.resources.summary(start, now())}")

    def auditor(self):
        """Returns a function that checks a copy of the data which is at least as recent as this call."""
        least = {app: app.writes.at_least() for app in (self.queue, self.bank, self.wallets)}
        return lambda gateway: [app.audit(gateway, least[app]) for app in least]

    def stop_clients(self):
        self.stopping.set()
        while self.clients:
            self.clients.pop().result()

    def close(self):
        self.stopping.set()
        for watcher in self.watchers:
            watcher.process.terminate()
        self.pool.shutdown()
        self.chaos.stop()
