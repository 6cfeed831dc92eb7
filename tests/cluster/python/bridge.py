"""Lets a test that is written for the blocking client drive the asyncio client, whose event loop has its own thread."""
import asyncio
import functools
import inspect
import threading

from gureum import aio


@functools.lru_cache
def event_loop():
    loop = asyncio.new_event_loop()
    threading.Thread(target=loop.run_forever, daemon=True).start()
    return loop


def call(function, *arguments, **options):
    async def work():
        result = function(*arguments, **{name: value._core if isinstance(value, Bridge) else value
                                         for name, value in options.items()})
        result = await result if inspect.isawaitable(result) else result
        if isinstance(result, (aio.AsyncWatch, aio.AsyncStates)):
            await result.__aenter__()  # The blocking form begins at once.
        is_asynchronous = hasattr(result, "__aenter__") or hasattr(result, "__anext__") or hasattr(result, "using")
        return Bridge(result) if is_asynchronous else result
    return asyncio.run_coroutine_threadsafe(work(), event_loop()).result()


class Bridge:
    connect = functools.partial(call, aio.connect)

    def __init__(self, core):
        self._core = core

    def __getattr__(self, name):
        found = getattr(self._core, name)
        return functools.partial(call, found) if callable(found) else found

    def __enter__(self):
        call(self._core.__aenter__)
        return self

    def __exit__(self, *details):
        call(self._core.__aexit__, *details)

    def __iter__(self):
        return self

    def __next__(self):
        try:
            return call(self._core.__anext__)
        except StopAsyncIteration:
            raise StopIteration from None

    def __repr__(self):
        return repr(self._core)
