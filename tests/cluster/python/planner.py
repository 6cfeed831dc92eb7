"""The rules of Client.states(), in orders of events that a real cluster produces only by chance."""
import gureum
from gureum import Event, Result, State
from gureum.states import Mirror, Planner
from gureum.threads import ThreadSignal
from support import equals, raises


class Scene:
    """Begins with a consistent state in which the keys a and b are 0."""

    def __init__(self):
        self.mirror, self.attempts, self.now = Mirror(ThreadSignal()), [], 0.0
        self.planner = Planner(self.mirror, self.attempts.append)
        self.report("begin", a="0", b="0"), self.report("ready")
        assert self.answer(a="0", b="0") == ({"a": "0", "b": "0"}, True)

    def report(self, status=None, **values):
        with self.mirror.lock:
            if status:
                self.mirror.apply(Event(status))
            for key, value in values.items():
                self.mirror.apply(Event("put", key, value.encode(), "watched"))
        return self.step()

    def step(self, seconds=0.0):
        self.now += seconds
        state = self.planner.step(self.now)
        return None if state is None else (dict(state), state.consistent)

    def answer(self, error=None, renewed=0, **values):
        attempt = self.attempts.pop()
        attempt.error, attempt.ended_at = error, self.now
        if not error:
            attempt.end(self.mirror, State.of(Result(k, (v.encode(),), "listed") for k, v in values.items()), renewed)
        return self.step()


ONES, HALF = {"a": "1", "b": "1"}, {"a": "1", "b": "0"}

s = Scene()
equals("a renewal starts no listing", (None, []), (s.report(a="0"), s.attempts))
equals("a listing is yielded when the watch has caught up", [None, None, (ONES, True), None],
       [s.report(a="1"), s.answer(**ONES), s.report(b="1"), s.step(100)])

s = Scene()
equals("a change that is undone yields nothing", [None] * 3, [s.report(a="1"), s.report(a="0"), s.answer(a="0", b="0")])

s = Scene()
s.report(a="1"), s.report(b="1"), s.report(b="0")
equals("a listing with renewals does not count if a value has changed meanwhile", None, s.answer(renewed=1, **HALF))
equals("the next one counts", [None, (HALF, True)], [s.step(1), s.answer(renewed=1, **HALF)])

s = Scene()
s.report(a="1"), s.report("cut_off")
equals("nor does it count while the watch is cut off", None, s.answer(renewed=1, **HALF))

s = Scene()
s.report(a="1")
busy = gureum.Contended("busy")
equals("contention is endured for three seconds", [None] * 6 + [(HALF, False)],
       [*(outcome for _ in range(3) for outcome in (s.answer(busy), s.step(1))), s.answer(busy)])
equals("changes then come at once, and each only once", [(ONES, False), None, None, None],
       [s.report(b="1"), s.step(1), s.answer(busy), s.step(1)])
equals("until a listing succeeds", [(ONES, True), None], [s.answer(**ONES), s.report(a="2")])

s = Scene()
s.report(a="1")
equals("other failures end the wait at once", (HALF, False), s.answer(gureum.Unavailable("down")))
pauses = []
for _ in range(7):
    pauses.append(s.planner.wake_at - s.now)
    s.step(pauses[-1]), s.answer(gureum.Unavailable("down"))
equals("and further listings are backed off", [0.25, 0.5, 1, 2, 4, 5, 5], pauses)
equals("an interrupted listing of the watch deletes no key", [None, ({"a": "2", "b": "0"}, False), ({"a": "2"}, False)],
       [s.report("begin", a="2"), s.report("cut_off"), s.report("ready")])

s = Scene()
s.report(a="1")
raises("a missing permission is no reason to go on", gureum.NotPermitted, "", s.answer, gureum.NotPermitted())
