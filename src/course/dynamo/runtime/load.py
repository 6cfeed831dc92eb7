"""The requests that the page measures. They flow only while a page is open."""
from __future__ import annotations

import collections
import enum
import itertools
import math
import random
import threading
import time
from typing import Any

from cluster import Cluster, Trace
from dynamo_api import Operation

REQUESTS_PER_S = 20
KEYS = 50  # The keys take turns, and a turn is longer than ANSWER_S, so the requests for one key do not overlap.
PUT_SHARE = 0.25
TRACED_EVERY = 4
TRACE_S = 0.2  # The slower replicas get this long to answer, before the page draws a request.
WATCHED_S = 3


class Outcome(enum.Enum):
    ANSWERED = "ok"
    STALE = "old"
    FAILED = "failed"


class Judge:
    """Applies the handout's rule for gets. It knows nothing of a key until a put of that key is acknowledged."""

    def __init__(self) -> None:
        self._acknowledged: dict[str, int] = {}
        self._unanswered: set[tuple[str, int]] = set()  # Such a put may take effect at any time.

    def put(self, key: str, value: int, answer: int | None) -> Outcome:
        if answer is None:
            self._unanswered.add((key, value))
            return Outcome.FAILED
        self._acknowledged[key] = value
        return Outcome.ANSWERED

    def get(self, key: str, answer: int | None) -> Outcome:
        if answer is None:
            return Outcome.FAILED
        is_right = self._acknowledged.get(key, answer) == answer or (key, answer) in self._unanswered
        return Outcome.ANSWERED if is_right else Outcome.STALE


class Load:
    def __init__(self, cluster: Cluster) -> None:
        self._cluster, self._judge = cluster, Judge()
        self._outcomes: collections.deque[Outcome] = collections.deque(maxlen=KEYS)
        self._samples: collections.deque[dict[str, Any]] = collections.deque(maxlen=REQUESTS_PER_S // TRACED_EVERY)
        self._numbers = itertools.count(1)
        self._watched_at = -math.inf

    def tick(self) -> None:
        """The handout rules out requests during a join."""
        if time.monotonic() > self._watched_at + WATCHED_S or self._cluster.is_joining():
            self._outcomes.clear()
            self._samples.clear()
        else:
            threading.Thread(target=self._request, args=[next(self._numbers)], daemon=True).start()

    def _request(self, number: int) -> None:
        key, node = f"load{number % KEYS}", random.choice(self._cluster.entries())
        trace: Trace | None = None if random.randrange(TRACED_EVERY) else []
        if random.random() < PUT_SHARE:
            outcome = self._judge.put(key, number, self._cluster.request(node, Operation.PUT, key, number, trace))
        else:
            outcome = self._judge.get(key, self._cluster.request(node, Operation.GET, key, 0, trace))
        self._outcomes.append(outcome)
        if trace is not None:
            time.sleep(TRACE_S)
            self._samples.append({"number": number, "entry": node, "end": outcome.value, "messages": trace[:]})

    def watch(self) -> dict[str, Any]:
        self._watched_at = time.monotonic()
        outcomes = list(self._outcomes)
        return {"requests": len(outcomes), "failed": outcomes.count(Outcome.FAILED),
                "stale": outcomes.count(Outcome.STALE), "samples": list(self._samples)}
