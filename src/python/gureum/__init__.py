"""A client of the Gureum key-value store. The manual is docs/python.md.

    import gureum

    db = gureum.connect()
    db.put("greeting", "hello", w=3)
    print(db.get("greeting", r=1).text)

The modules, from the bottom up:

    errors        the exceptions
    results       what requests return, and how bytes travel in JSON
    gateways      HTTP and failover: the only place that decides whether a request is sent again
    keys          requests for one key, and sessions
    watch         the stream of changes
    listings      ranges of keys, and a prefix at one instant
    states        the successive states of a prefix
    transactions  transactions, and the read-modify-write that commits exactly once
    lease         the value of a lock's key
    lock_queue    the order of a lock's waiters
    lock          locks with leases and fencing tokens
    client        requests for many keys, and connect()
"""
from .client import Client, connect
from .errors import (ConditionFailed, Contended, Error, IncompleteScan, Invalid, LockBusy, LockCancelled, LockLost,
                     NotPermitted, OutcomeUnknown, Siblings, Unavailable, WrongType)
from .keys import Keys, Session
from .lock import Lock
from .results import Committed, Data, Event, Members, Placement, Result, State, Total, Written
from .states import States
from .watch import Watch

__all__ = ["connect", "Client", "Session", "Keys", "Watch", "States", "Lock",
           "Result", "State", "Written", "Committed", "Event", "Placement", "Total", "Members", "Data",
           "Error", "Unavailable", "Contended", "OutcomeUnknown", "ConditionFailed", "WrongType", "Siblings", "Invalid",
           "NotPermitted", "IncompleteScan", "LockBusy", "LockCancelled", "LockLost"]
