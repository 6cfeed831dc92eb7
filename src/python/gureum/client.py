"""The client, with its requests for many keys, and how connect() finds the cluster."""
from __future__ import annotations

import json
import math
import os
import pathlib
import ssl
import threading
import warnings
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

from .credentials import Revocations, read_client_file
from .errors import Invalid, Unavailable
from .gateways import Gateway, Gateways, Request
from .keys import Condition, Keys, Session, Unset, condition_headers, key_bytes, whole_seconds
from .listings import Range, list_consistent, list_range
from .lock import Lock
from .results import Committed, Data, Result, State, Written, describe, from_json, is_data, to_json
from .states import States
from .transactions import TTL, Transaction, Update, Values, check_ttls, key_list
from .watch import Watch

LOCAL_GATEWAYS = [f"http://127.0.0.1:{port}" for port in range(7901, 7906)]


class Client(Keys):
    """A cluster, as connect() returns it. Threads may share a client."""

    def session(self, token: str | None = None) -> Session:
        """Begins a session, or continues the one of that token."""
        return Session(self._gateways, self._options, token or "new")

    def renew(self, key: Data, ttl: float, *, if_version: Condition = Unset.ANY) -> Written | None:
        """Resets the key's TTL, which makes a new version. Returns None if the key no longer exists."""
        self._refuse_via("renewal")
        response = self._gateways.send(Request(
            "PUT", "/renew", {"ttl": whole_seconds(ttl)}, condition_headers(if_version),
            json.dumps([to_json(key, "key")]).encode(), writes=True, advice="The TTL may have been reset."))
        return Written(key, response.version) if response.code == 200 else None

    def keys(self, prefix: Data = "", *, sort: bool = False, after: Data | None = None, first: Data | None = None,
             last: Data | None = None, reverse: bool = False, separator: Data | None = None,
             limit: int | None = None) -> Iterator[Data]:
        """Yields the keys with this prefix. Raises IncompleteScan at the end if some may be missing.

        The keys come in no order, unless a keyword argument is given. They then come in byte order, or its reverse.
        `first` and `last` are the smallest and the largest key in either direction, and the listing begins behind
        `after`. With `separator`, one name that ends with the separator stands for each subtree.
        """
        self._refuse_via("scan")
        return list_range(self._gateways, Range(prefix, sort, after, first, last, reverse, separator, limit), False,
                          lambda entry: from_json(entry["key"]))

    def scan(self, prefix: Data = "", *, sort: bool = False, after: Data | None = None, first: Data | None = None,
             last: Data | None = None, reverse: bool = False, separator: Data | None = None,
             limit: int | None = None) -> Iterator[Result]:
        """Like keys(), but yields what get() would return for each key. A subtree's result has `level` and no value."""
        self._refuse_via("scan")
        return list_range(self._gateways, Range(prefix, sort, after, first, last, reverse, separator, limit), True,
                          self._listed_result)

    def snapshot(self, prefix: Data = "") -> State:
        """Returns a dict of all keys with this prefix and their values, as they were at one instant."""
        self._refuse_via("snapshot")
        return list_consistent(self._gateways, prefix)[0]

    def states(self, prefix: Data = "") -> States:
        """Returns an iterator that yields a snapshot of the prefix now, and another one after every change.

        While no snapshot can be taken, it yields what its watch has seen, with `consistent` false and a `reason`.
        """
        self._refuse_via("watch")
        key_bytes(prefix, "prefix")
        return States(self._gateways, prefix)

    def watch(self, prefix: Data = "") -> Watch:
        """Returns an iterator over the keys with this prefix, and then over their changes."""
        self._refuse_via("watch")
        key_bytes(prefix, "prefix")
        return Watch(self._gateways, prefix)

    def txn(self, *, reads: Iterable[Data] = (), writes: Values | None = None, if_values: Values | None = None,
            if_versions: Values | None = None, ttls: Mapping[Any, TTL] | None = None) -> Committed:
        """Checks, reads and writes keys at one instant. None stands for an absent key, so writing None deletes."""
        check_ttls(ttls or {}, writes or {})
        return self._commit(Transaction(key_list(reads), writes or {}, if_versions or {}, if_values or {}, ttls or {}))

    def update(self, keys: Iterable[Data], function: Callable[..., Values | None], *,
               ttls: Mapping[Any, TTL] | None = None, receipts: Data = "receipts/", id: str | int | None = None,
               timeout: float = 60) -> Values | None:
        """Reads the keys, calls `function` with their results, and commits the writes that it returns exactly once.

        After a conflict or a failure, the keys are read again, so `function` may run several times. Returns the writes
        that have committed, or None if an earlier call with the same `id` has committed within the last day.
        Raises Invalid if that call had other `keys`.
        The keys that were read keep their TTLs, unless `ttls` gives them other ones, or None.
        """
        return Update(self._commit, receipts, id, timeout).run(key_list(keys), function, ttls or {})

    def lock(self, name: Data, *, ttl: float = 10, wait: float | None = None, hold: float = 0,
             expires: float | None = None, cancel: threading.Event | None = None) -> Lock:
        """Waits for the lock and takes it. The times are seconds, and mean the same as for `kvcli lock`.

        Another thread can end the wait by setting `cancel`. Keep the result, because a dropped Lock is not renewed.
        """
        return Lock(self._gateways, self._options.get("via"), name, ttl, wait, hold, expires, cancel)

    def close(self) -> None:
        """Closes the idle connections. A later request opens a new one."""
        for gateway in self._gateways.all:
            gateway.close()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return describe("Client", *(gateway.url for gateway in self._gateways.all), **self._options)

    def _commit(self, transaction: Transaction) -> Committed:
        return transaction.commit(self._gateways, self._options.get("via"))

    def _refuse_via(self, what: str) -> None:
        """Ignoring the option would falsify an experiment with a network partition."""
        if "via" in self._options:
            raise Invalid(f"a {what} cannot go through a chosen node; use a client without via")

    def _listed_result(self, entry: dict[str, Any]) -> Result | None:
        if "level" in entry or (is_data(entry.get("value")) and entry.pop("type", None) != "causal"):
            return Result.from_json(entry)
        return self.get(from_json(entry["key"])) or None  # A listing lacks siblings, and reformats collections.


def connect(gateways: str | Iterable[str] | None = None, *, user: str | None = None, password: str | None = None,
            ca: str | os.PathLike[str] | None = None, client_file: str | os.PathLike[str] | None = None,
            timeout: float = 10) -> Client:
    """Returns a client, once a gateway has answered.

    `client_file`, or KV_CLIENT_FILE, names a file from `gureum grant`, which supplies all that is not given otherwise.
    `gateways` is a list of addresses, or one text with commas. Without these two arguments, the variables that
    `gureum env` prints apply, and the default is the cluster of `scripts/cluster.sh up`. `ca` is the file of the
    cluster's certificate authority. A request looks for a gateway for `timeout` seconds, and a write then waits as long
    for its answer.
    """
    if not isinstance(timeout, (int, float)) or not 0 < timeout < math.inf:
        raise Invalid(f"the timeout must be a positive number of seconds, not {timeout!r}")
    # One cluster's password must not be sent to another.
    environment = dict(os.environ) if gateways is None and client_file is None else {}
    if client_file is None and not (gateways and ca):
        client_file = os.environ.get("KV_CLIENT_FILE") or None
    file = {} if client_file is None else read_client_file(os.fspath(client_file))
    expected = environment.get("KV_CLUSTER")
    if gateways is None:
        gateways = environment.get("KV_GATEWAYS", file.get("gateways", LOCAL_GATEWAYS))
        expected = file.get("cluster") if gateways == file.get("gateways") else expected
    addresses = gateways.replace(",", " ").split() if isinstance(gateways, str) else list(gateways)
    if not addresses:
        raise Invalid("the list of gateways, or KV_GATEWAYS, is empty")
    ca, user = ca or environment.get("KV_TLS_CA"), user or environment.get("KV_USER")
    encrypted = any(not address.startswith("http://") for address in addresses)
    if password is None and encrypted:
        password = environment.get("KV_PASSWORD") or read_password(environment.get("KV_PASSWORD_FILE"))
        if file and password is None:
            if user and user != file["user"] or not file.get("password"):
                raise Invalid(f"{client_file} has no password for the user {user or file['user']}; check user= and "
                              "KV_USER, or give a password")
            password = file["password"]
        elif not user and file.get("password", password) != password:
            warnings.warn("logging in as admin, because KV_PASSWORD and KV_PASSWORD_FILE override KV_CLIENT_FILE",
                          stacklevel=2)
    if not user:  # A file's user and password are one identity, which another password replaces as a whole.
        user = file["user"] if file and file.get("password", password) == password else "admin"
    login = None if password is None else f"{user}:{password}"
    lists = {os.fspath(ca): False} if ca else {}
    lists.update({os.fspath(path): True for path in (client_file, ca and pathlib.Path(ca).parent / "crl.pem",
                                                     os.environ.get("KV_TLS_CRL")) if path})
    ca = ca or client_file
    try:
        tls = ssl.create_default_context(cafile=ca and os.fspath(ca)) if ca or login else None
    except OSError as error:
        cause = "it is damaged or incomplete, so copy it again" if isinstance(error, ssl.SSLError) else error.strerror
        raise Invalid(f"the certificate authority in {ca} cannot be read: {cause}") from None
    revoked = Revocations(lists if encrypted else {})
    cluster = Gateways([Gateway(address, tls, login, revoked) for address in addresses], timeout)
    try:
        name = cluster.send(Request("GET", "/status")).json.get("cluster")
    except Unavailable as error:
        if gateways is not LOCAL_GATEWAYS:
            raise
        raise Unavailable(f"{error}. Start a cluster with `scripts/cluster.sh up`. If it has TLS or other ports, run "
                          '`eval "$(scripts/cluster.sh env)"` before Python') from None
    if name is None:
        raise Invalid(f"{', '.join(addresses)}: the server that answered is no Gureum gateway")
    if expected and name != expected:
        source = f"the cluster of {client_file}" if expected == file.get("cluster") else "KV_CLUSTER"
        raise Invalid(f"the gateways belong to the cluster {name!r}, but {source} is {expected!r}")
    return Client(cluster, {})


def read_password(path: str | None) -> str | None:
    try:
        return pathlib.Path(path).read_text(encoding="utf-8-sig").rstrip("\r\n") if path else None
    except (OSError, UnicodeError) as error:
        raise Invalid(f"KV_PASSWORD_FILE cannot be read ({error}); set KV_PASSWORD, or pass password=") from None
