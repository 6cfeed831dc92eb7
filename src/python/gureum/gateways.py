"""Failover.

A read may go to any number of gateways. A write goes to another gateway only if it cannot have taken effect, which is
certain in two cases: the gateway has said so, or its body was never sent. To make the second case the usual one, a
write announces itself with `Expect: 100-continue`, and sends the body only after the gateway's answer. A gateway that
is dead or paused, or that has closed an idle connection, therefore never receives a complete write.

HTTP lets a proxy repeat a PUT or DELETE whose answer is lost. A write that a repetition would falsify therefore travels
as a POST, which names the method in a header.
"""
from __future__ import annotations

import base64
import collections
import os
import random
import socket
import ssl
import time
import urllib.parse
from collections.abc import Mapping, Sequence

from .credentials import Revocations
from .errors import (ConditionFailed, Contended, Error, Invalid, NotPermitted, OutcomeUnknown, Siblings, Unavailable,
                     WrongType)
from .results import from_json
from .runtime import Runtime
from .wire import Connection, Request, Response

PATIENCE_S = 1.0  # For the first gateway's sign of life. The next ones get longer, in case the network is slow.
PATIENCE_GROWTH = 1.5
CONNECTIONS_MAX = 64
DEFAULT_PORT = 8080

ANSWERS: dict[str, type[Error]] = {  # The statuses that no other gateway would improve on.
    "condition": ConditionFailed, "wrong_type": WrongType, "siblings": Siblings, "invalid": Invalid,
    "too_large": Invalid, "not_permitted": NotPermitted}
NOT_TRIED = {"unavailable", "overloaded", "no_node", "refused"}
OVERSIZED = {413: "body", 414: "URL", 431: "head"}


class Gateway:
    """One gateway and its idle connections."""

    def __init__(self, runtime: Runtime, address: str, tls: ssl.SSLContext | None, login: str | None,
                 revoked: Revocations) -> None:
        try:
            url = urllib.parse.urlsplit(address if "://" in address else f"{'https' if tls else 'http'}://{address}")
            port = url.port or (DEFAULT_PORT if "://" not in address else 443 if url.scheme == "https" else 80)
            if url.scheme not in ("http", "https") or not url.hostname or "@" in url.netloc or url.query:
                raise ValueError("expected HOST, HOST:PORT or a URL such as https://kv1:8080")
            self._host = url.hostname.encode("idna").decode()
        except ValueError as error:
            raise Invalid(f"the address of a gateway is invalid: {error}") from None
        if url.scheme == "http" and login:
            raise Invalid(f"a password would travel unencrypted to {address}; use https://")
        self._port, self._base = port, urllib.parse.quote(url.path.rstrip("/"), safe="/%")
        self._tls = (tls or ssl.create_default_context()) if url.scheme == "https" else None
        self._runtime, self._revoked = runtime, revoked
        authority = f"[{self._host}]:{port}" if ":" in self._host else f"{self._host}:{port}"
        self._headers = f"Host: {authority}\r\n" + (
            f"Authorization: Basic {base64.b64encode(login.encode()).decode()}\r\n" if login else "")
        self.url = f"{url.scheme}://{authority}{self._base}"
        self.answers = 0  # Only whether this count has changed matters, so threads may race for it.
        self._idle: collections.deque[Connection] = collections.deque()

    async def exchange(self, request: Request, patience: float, timeout: float) -> Response:
        """Raises OSError only if the request may be sent again."""
        opening = request.opening(self._base, self._headers)
        while connection := self._take_idle():
            try:
                return await self._exchange_on(connection, opening, request, patience, timeout)
            except socket.timeout:
                raise
            except OSError:
                continue  # The gateway may just have closed an idle connection.
        stream = await self._runtime.connect(self._host, self._port, self._tls, patience)
        return await self._exchange_on(Connection(stream), opening, request, patience, timeout)

    def close(self) -> None:
        while connection := self._take_idle():
            connection.stream.close()

    def _take_idle(self) -> Connection | None:
        while True:
            try:
                connection = self._idle.pop()  # A deque needs no lock for this.
            except IndexError:
                return None
            if connection.stream.is_ours():
                return connection
            connection.stream.close()  # After a fork, the parent still uses this connection.

    async def _exchange_on(self, connection: Connection, opening: bytes, request: Request, patience: float,
                           timeout: float) -> Response:
        stream, is_sent = connection.stream, not request.awaits_continue
        try:
            if stream.certificate and self._revoked.includes(stream.certificate):
                raise ConnectionError("the gateway's certificate is revoked")
            await stream.send(opening, patience)
            while (response := await self._read_head(connection, request, patience, timeout)).code < 200:
                if response.code == 100 and not is_sent:
                    is_sent, patience = True, timeout
                    try:
                        await stream.send(request.body or b"0\r\n\r\n", timeout)
                    except ConnectionError:  # The body is incomplete, and a refusal may be waiting to be read.
                        is_sent = False
            if request.streams and response.code == 200:
                return response
            if request.method != "HEAD":
                await response.read_body(patience)
        except BaseException as error:
            stream.close()
            if isinstance(error, socket.timeout):
                self.close()  # Whatever has silenced this connection has probably silenced the idle ones too.
            if request.writes and is_sent and isinstance(error, OSError):
                raise OutcomeUnknown(f"{self.url}: {explain(error)}. {request.advice}") from None
            raise
        response.is_early, self.answers = not is_sent, self.answers + 1
        if is_sent and not response.will_close and not connection.unread and len(self._idle) < CONNECTIONS_MAX:
            self._idle.append(connection)
        else:
            stream.close()
        return response

    async def _read_head(self, connection: Connection, request: Request, patience: float, timeout: float) -> Response:
        """A listing is awaited while the gateway answers other requests, which a dead or paused one does not."""
        deadline = time.monotonic() + timeout
        while True:
            try:
                return await connection.read_head(patience)
            except socket.timeout:
                if not request.listing or time.monotonic() >= deadline:
                    raise
            await self.exchange(Request("HEAD", "/openapi.json"), patience, timeout)


class Gateways:
    """Sends each request to the gateway that served the previous one, and fails over to the others in turn."""

    def __init__(self, runtime: Runtime, gateways: Sequence[Gateway], timeout: float) -> None:
        self.runtime, self.all, self.timeout = runtime, gateways, timeout
        self._first = 0  # Threads may race for this, since any value is correct.

    def close(self) -> None:
        for gateway in self.all:
            gateway.close()

    async def send(self, request: Request, timeout: float | None = None) -> Response:
        """Returns a response that reports success or an absent key. Looks for a gateway for `timeout` seconds."""
        assert request.body is not None or not request.writes
        timeout = min(timeout or self.timeout, self.timeout)
        deadline, patience = time.monotonic() + timeout, min(PATIENCE_S, timeout / 4)
        first = self._first
        untried: list[int] = [*range(first, len(self.all)), *range(first)]
        refusal, failures = None, {}
        while untried and (left := deadline - time.monotonic()) > 0:
            index = untried.pop(0)
            gateway = self.all[index]
            following, answers = (index + 1) % len(self.all), gateway.answers
            try:
                response = await gateway.exchange(request, min(patience, left), left if request.listing else timeout)
                cause = judge(request, response)
            except OutcomeUnknown:
                self._first = following
                raise
            except OSError as error:
                if isinstance(error, socket.timeout):
                    untried.append(index)
                    # The silence after a read may be the cluster's, but a write's handshake needs only the gateway.
                    patience *= PATIENCE_GROWTH if not request.writes or gateway.url in failures else 1
                failures[gateway.url] = explain(error)
            except BaseException as error:
                # A caller whose own deadline is shorter than the patience would never leave a paused gateway.
                if not isinstance(error, Error) and gateway.answers == answers:
                    self._first = following
                raise
            else:
                if cause is None:
                    self._first = index
                    return response
                if response.code >= 500 and response.status:
                    refusal = refusal or cause
                failures[gateway.url] = cause
            self._first = following
        raise Unavailable(refusal or "no gateway could be used: " + summarise(failures))


def judge(request: Request, response: Response) -> str | None:
    """Returns None for a usable response, or why another gateway should be asked. Raises if none should."""
    if request.listing and ignores_listing(request.listing, response):
        return f"it has no {request.listing} listings; upgrade the gateways to 0.9.0 or later"
    if not response.is_early and (response.code <= 300 or response.status == "not_found"
                                  or (response.code == 404 and "gone" in response.json)):
        return None
    text = response.body[:200].decode(errors="replace").strip() if response.has_type("text/plain") else ""
    cause: str = response.json.get("message") or text or f"HTTP status {response.code} {response.reason}"
    if response.code == 401:
        cause += (" (connect() takes user= and password=, or reads KV_USER and KV_PASSWORD, or KV_CLIENT_FILE; "
                  "a client file that was revoked must be replaced)")
    if response.code == 405 and request.needs_post():
        cause = ("this write needs the header X-HTTP-Method-Override, which has had no effect; upgrade the gateways, "
                 "or let the proxy forward it")
    elif response.code == 405 and request.method == "PATCH":
        cause = "this write needs the method PATCH; upgrade the gateways to 0.9.0 or later, or let the proxy forward it"
    if request.writes and may_have_written(response):
        raise OutcomeUnknown(f"{cause}. {request.advice}")
    if "actual" in response.json:
        cause = f"the condition on {from_json(response.json['actual']['key'])!r} does not hold; nothing was changed"
    if request.listing and response.status == "busy":
        raise Contended(cause)
    if request.listing and response.code == 414:
        raise Invalid("the prefix and the bounds together are too long for a URL; use shorter bounds")
    if response.status in ANSWERS:
        raise ANSWERS[response.status](cause)
    if response.code in OVERSIZED:
        raise Invalid(f"the request's {OVERSIZED[response.code]} is too large for a proxy before the gateway ({cause})")
    return cause


def may_have_written(response: Response) -> bool:
    if response.is_early:
        return False
    if "outcome" in response.json:
        return response.json["outcome"] not in ("aborted", "not_applied")
    if response.code in (409, 412):  # The replicas have decided, whatever became of the gateway's earlier attempts.
        return False
    return bool(response.json.get("unknown", response.code >= 500 and response.status not in NOT_TRIED))


def ignores_listing(kind: str, response: Response) -> bool:
    """An old gateway refuses the parameters, and a proxy that drops them gets an answer of another kind."""
    if response.code == 200:
        return response.json.get(kind) is not True
    return response.status == "invalid" and str(response.json.get("message")).startswith("unknown parameter")


def explain(error: OSError) -> str:
    if isinstance(error, socket.timeout):
        return "no answer in time"
    if isinstance(error, ssl.SSLCertVerificationError):
        return f"its certificate is not trusted ({error.verify_message}); check the host name, and ca= or KV_TLS_CA"
    if isinstance(error, ssl.SSLError):
        return f"TLS failed ({error.reason}); does this gateway use TLS?"
    if isinstance(error, ConnectionError) and error.errno:  # asyncio replaces the system's words with the address.
        return os.strerror(error.errno)
    return error.strerror or str(error).strip()[:200] or type(error).__name__


def summarise(failures: Mapping[str, str]) -> str:
    return "; ".join(", ".join(url for url in failures if failures[url] == cause) + f": {cause}"
                     for cause in dict.fromkeys(failures.values()))


def backoff(failures: int, longest: float) -> float:
    """A random pause that grows with the failures in a row, so that rivals stop colliding."""
    return random.SystemRandom().uniform(0.5, 1) * min(longest, 0.01 * (1 << min(failures, 10)))
