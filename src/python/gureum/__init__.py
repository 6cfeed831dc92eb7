"""A client of the Gureum key-value store. The manual is docs/python.md.

    import gureum

    db = gureum.connect()
    db.put("greeting", "hello", w=3)
    print(db.get("greeting", r=1).text)

gureum.aio has the same client for asyncio. The modules, from the bottom up:

    errors, results          the exceptions, what requests return, and how bytes travel in JSON
    runtime, threads, tasks  how one set of coroutines runs in both clients
    wire, gateways           HTTP, and failover: the only place that decides whether a request is sent again
    credentials, discovery   client files and revocation lists, and how connect() finds the cluster
    keys                     requests for one key, and sessions
    listings, watch, states  ranges and snapshots, the stream of changes, and the successive states of a prefix
    transactions             transactions, and the read-modify-write that commits exactly once
    lease, lock_queue, lock  the value of a lock's key, the order of its waiters, and its grants
    client                   the other requests
    blocking, aio            the two clients
"""
from .blocking import Client, Keys, Lock, Session, States, Watch, connect
from .errors import (ConditionFailed, Contended, Error, IncompleteScan, Invalid, LockBusy, LockCancelled, LockLost,
                     NotPermitted, OutcomeUnknown, Siblings, Unavailable, WrongType)
from .results import Committed, Data, Event, Members, Placement, Result, State, Total, Written

__all__ = ["connect", "Client", "Session", "Keys", "Watch", "States", "Lock",
           "Result", "State", "Written", "Committed", "Event", "Placement", "Total", "Members", "Data",
           "Error", "Unavailable", "Contended", "OutcomeUnknown", "ConditionFailed", "WrongType", "Siblings", "Invalid",
           "NotPermitted", "IncompleteScan", "LockBusy", "LockCancelled", "LockLost"]
