"""The exceptions. A request that raises any of them except OutcomeUnknown has changed nothing."""
from __future__ import annotations


class Error(Exception):
    """The base of this package's exceptions."""


class Unavailable(Error):
    """No gateway, quorum or replica could serve the request. Nothing was changed, so it may be sent again."""


class Contended(Unavailable):
    """The keys of a consistent listing kept changing."""


class OutcomeUnknown(Error):
    """The write may have been applied, or may still be. Sending it again could apply it twice."""

    id: str | None = None  # Only from Client.update(), which takes this id to finish the same update.


class ConditionFailed(Error):
    """A condition of the write or transaction does not hold."""


class WrongType(Error):
    """The key holds another type of value than the request needs."""


class Siblings(Error):
    """A causal key has several siblings where one value was asked for, or too many to accept another."""


class Invalid(Error, ValueError):
    """An argument is out of range, or a key or value exceeds its limit."""


class NotPermitted(Error):
    """The password is wrong, or the user's role or prefix forbids the request."""


class IncompleteScan(Error):
    """A scan has returned all the keys that it could read, but others may exist."""


class LockBusy(Error):
    """Another holder kept the lock for the whole wait."""


class LockCancelled(Error):
    """The event `cancel` was set during the wait, and the lock is not held."""


class LockLost(Error):
    """The lease ended or was broken, so another holder may have run. A write that depended on it was not applied."""
