"""What only the asyncio client has: cancellation at any await, and many tasks on few connections."""
import asyncio
import gc
import itertools
import os
import signal
import subprocess
import sys
import time

import gureum
from gureum import aio
from support import GATEWAYS, PATIENCE, Proxy, equals, raises, signal_server

LONG_TTL = 600  # No lease of this length ends during the test.
HOLDER = """
import asyncio, signal
from gureum import aio
async def hold(db):
    async with db.lock("ctrl-c", ttl=600):
        print(flush=True)
        await asyncio.sleep(600)
async def main():
    await asyncio.gather(hold(await aio.connect()), asyncio.sleep(600))
signal.signal(signal.SIGINT, signal.default_int_handler)  # A background job inherits SIG_IGN.
asyncio.run(main())
"""


async def until(condition):
    deadline = time.monotonic() + 30 * PATIENCE
    while not condition():
        assert time.monotonic() < deadline, f"the condition in line {condition.__code__.co_firstlineno} never held"
        await asyncio.sleep(0.01)


async def outcome(task):
    return (await asyncio.gather(task, return_exceptions=True))[0]


async def cancel_at(step, awaitable, times=1):
    """Cancels the work when it suspends for the time with this number. Returns its result or exception."""
    class Counted:
        def __await__(self):
            work, error = awaitable.__await__(), None
            for number in itertools.count():
                try:
                    waited = work.throw(error) if error else work.send(None)
                except StopIteration as end:
                    return end.value
                if step <= number < step + times:
                    asyncio.current_task().cancel()
                try:
                    error = yield waited
                except asyncio.CancelledError as cancellation:
                    error = cancellation
    return await outcome(asyncio.ensure_future(Counted()))


def is_cancelled(result):
    return isinstance(result, asyncio.CancelledError)


async def background_ends():
    await until(lambda: not [task for task in asyncio.all_tasks() if task.get_name().startswith("gureum")])


async def locks(db):
    async def hold(name):
        async with db.lock(name, ttl=LONG_TTL):
            await asyncio.sleep(0)
    for times in 1, 100:  # Some frameworks cancel a task again at each of its awaits.
        held, step = [], 0
        while is_cancelled(await cancel_at(step, hold(name := f"lock/{times}/{step}"), times)):
            await background_ends()
            held += [step] if "state=held" in ((await db.get(name, strict=True)).text or "") else []
            step += 1
        equals(f"a lock is free after {times} cancellations from any await on", (True, []), (step >= 4, held))

    for fate in "late", "early":
        proxy = Proxy(GATEWAYS[0])
        proxy.plan(b"state=held", "stall")
        waiter = asyncio.create_task((await aio.connect(proxy.url)).lock(fate, ttl=LONG_TTL))
        await until(lambda: proxy.held)
        answers = proxy.deliver() if fate == "early" else []
        waiter.cancel()
        equals(f"a cancelled claim that arrives {fate} takes no lock",
               (True, [200 if answers else 412], "state=released"),
               (is_cancelled(await outcome(waiter)), answers or proxy.deliver(),
                (await db.get(fate, strict=True)).text.split()[0]))

    async with db.lock("line", ttl=LONG_TTL):
        waiter = asyncio.create_task(db.lock("line"))
        while not (id := (await db.get("line.lock-queue")).text):
            await asyncio.sleep(0.01)
        waiter.cancel()
        await outcome(waiter)
        equals("a cancelled waiter leaves the queue", "done", (await db.get(f"line.lock-queue/{id}", strict=True)).text)


async def requests(db):
    await db.txn(writes={"first": "1", "second": "2"})
    wrong = []
    for step in range(3):
        for work in db.get("first"), db.put("first", "1"), db.txn(reads=["first"]):
            await cancel_at(step, work)
            wrong += [] if (await db.get("second")).text == "2" else [step]
    equals("the answer to a cancelled request never reaches another one", [], wrong)

    def add(total):
        return {"sum": str(int(total.text or 0) + 1)}
    step = 0
    while is_cancelled(await cancel_at(step, db.update(["sum"], add, id=f"step {step}"))):
        await db.update(["sum"], add, id=f"step {step}")
        step += 1
    equals("an id settles an update that was cancelled at any await", (True, str(step + 1)),
           (step >= 4, (await db.get("sum", strict=True)).text))

    proxy = Proxy(GATEWAYS[0])
    proxy.plan(b"", "stall")
    write = asyncio.create_task((await aio.connect([proxy.url, GATEWAYS[1]])).incr("once"))
    await until(lambda: proxy.held)
    write.cancel()
    equals("a cancelled write claims no outcome, and is not repeated", (True, [200], "1"),
           (is_cancelled(await outcome(write)), proxy.deliver(), (await db.get("once", strict=True)).text))


async def with_interruptions(iterator):
    """Cancels every other wait, so that each item is asked for again."""
    for step in itertools.cycle([0, 1, 1000]):
        item = await cancel_at(step, iterator.__anext__())
        if isinstance(item, StopAsyncIteration):
            return
        if not is_cancelled(item):
            yield item


async def iterators(db):
    names = [f"page/{number:04}" for number in range(2500)]
    await db.txn(writes=dict.fromkeys(names, "x" * 300))
    equals("a listing goes on after a cancelled wait", names,
           [item.key async for item in with_interruptions(db.scan("page/", sort=True))])
    async with db.watch("page/") as events:
        seen = []
        async for event in with_interruptions(events):
            if event.kind == "ready":
                await events.close()
            seen += [event.key] if event.key else []
    equals("so does a watch", names, sorted(seen))
    async with db.states("state/") as states:
        first = await states.__anext__()
        await cancel_at(0, states.__anext__())
        await db.txn(writes={"state/a": "1", "state/b": "1"})
        equals("and so do states", [{}, {"state/a": "1", "state/b": "1"}], [first, await states.__anext__()])
    async with db.watch("nothing/") as events:
        await events.__anext__(), await events.__anext__()
        reader = asyncio.ensure_future(events.__anext__())
        await asyncio.sleep(0)
    for _ in range(20):  # These turns of the loop wait for no heartbeat.
        await asyncio.sleep(0)
    equals("closing a watch ends its reader at once", True,
           reader.done() and isinstance(reader.exception(), StopAsyncIteration))
    await db.states("state/").__anext__()
    gc.collect()
    await background_ends()
    print("ok - closed and dropped iterators leave no task")


async def impatiently(begin):
    """Repeats a wait whose deadline is far shorter than the client's patience with a gateway."""
    deadline = time.monotonic() + 30 * PATIENCE
    while time.monotonic() < deadline:
        await asyncio.wait([task := asyncio.ensure_future(begin())], timeout=0.2)
        task.cancel()
        if not is_cancelled(result := await outcome(task)):
            return result
    return "no progress"


async def short_deadlines(db):
    reader, writer, watcher = [await aio.connect(GATEWAYS[3:], timeout=15 * PATIENCE) for _ in range(3)]
    async with watcher.watch("nothing/") as events:
        kinds = [(await events.__anext__()).kind for _ in range(2)]
        signal_server(4, "gateway", signal.SIGSTOP)
        found = await asyncio.gather(*map(impatiently, [
            lambda: reader.get("second"), lambda: writer.put("impatient", "x"), events.__anext__]))
        signal_server(4, "gateway", signal.SIGCONT)
    equals("reads, writes and watches leave a paused gateway in spite of short deadlines",
           (["begin", "ready"], [gureum.Result, gureum.Written, gureum.Event]), (kinds, list(map(type, found))))
    keys, waits = db.keys("page/", limit=1), 1
    while is_cancelled(key := await cancel_at(0, keys.__anext__())) and waits < 3000 * PATIENCE:
        await asyncio.sleep(0.01)
        waits += 1
    equals("a listing advances although every wait is cancelled", "page/0000", key)


async def interrupted_program(db):
    """asyncio.run() cancels all tasks that remain when its main task has ended, and so also a release."""
    holder = subprocess.Popen([sys.executable, "-c", HOLDER], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
    holder.stdout.readline()
    holder.send_signal(signal.SIGINT)
    holder.communicate()
    equals("Ctrl-C releases a lock", "state=released", (await db.get("ctrl-c", strict=True)).text.split()[0])


async def mistakes(db):
    pending = db.lock("forgotten")
    raises("a forgotten await is named", AttributeError, "await", lambda: pending.token)
    equals("also for lock=", True, "awaited" in str(await outcome(db.txn(writes={"k": "v"}, lock=pending))))
    pending.close()


async def crowds(db):
    files = len(os.listdir("/proc/self/fd"))
    sums = await asyncio.gather(*(db.incr("crowd") for _ in range(3000)))
    equals("3,000 tasks share at most 64 connections", (list(range(1, 3001)), True),
           (sorted(sums), len(os.listdir("/proc/self/fd")) - files <= 64))
    alone = await aio.connect(GATEWAYS[2], timeout=1)
    signal_server(3, "gateway", signal.SIGSTOP)
    errors = await asyncio.gather(*(alone.put("unsent", "v") for _ in range(1000)), return_exceptions=True)
    signal_server(3, "gateway", signal.SIGCONT)
    equals("in an outage, the waiting tasks give up together", ({gureum.Unavailable}, True),
           (set(map(type, errors)), sum("was not sent" in str(error) for error in errors) >= 800))


async def main():
    async with aio.connect(timeout=15 * PATIENCE) as db:
        for cases in locks, requests, iterators, short_deadlines, interrupted_program, mistakes, crowds:
            await cases(db)
    await db.get("second")
    return db


client = asyncio.run(main())
equals("a client outlives its event loop", "2", asyncio.run(client.get("second")).text)
