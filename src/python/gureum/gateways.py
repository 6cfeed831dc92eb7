"""HTTP and failover.

A read may go to any number of gateways. A write goes to another gateway only if it cannot have taken effect, which is
certain in two cases: the gateway has said so, or its body was never sent. To make the second case the usual one, a
request with a body announces itself with `Expect: 100-continue`, and sends the body only after the gateway's answer.
A gateway that is dead or paused, or that has closed an idle connection, therefore never receives a complete write.

HTTP lets a proxy repeat a PUT or DELETE whose answer is lost. A write that a repetition would falsify therefore travels
as a POST, which names the method in a header.
"""
from __future__ import annotations

import base64
import collections
import http.client
import json
import os
import random
import selectors
import socket
import ssl
import time
import urllib.parse
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Literal, cast

from .credentials import Revocations
from .errors import (ConditionFailed, Contended, Error, Invalid, NotPermitted, OutcomeUnknown, Siblings, Unavailable,
                     WrongType)
from .results import from_json

PATIENCE_S = 1.0  # For the first gateway's sign of life. The next ones get longer, in case the network is slow.
PATIENCE_GROWTH = 1.5
IDLE_CONNECTIONS_MAX = 32
DEFAULT_PORT = 8080

TRANSPORT_ERRORS = (OSError, http.client.HTTPException)
ANSWERS: dict[str, type[Error]] = {  # The statuses that no other gateway would improve on.
    "condition": ConditionFailed, "wrong_type": WrongType, "siblings": Siblings, "invalid": Invalid,
    "too_large": Invalid, "not_permitted": NotPermitted}
NOT_TRIED = {"unavailable", "overloaded", "no_node", "refused"}

SETTLE = ("The write may have been applied, or may still be. To settle it, read the key and write that state back with "
          "if_version=, or make such writes with update().")


@dataclass(frozen=True)
class Request:
    method: str
    path: str
    query: Mapping[str, object] = field(default_factory=dict)  # Parameters and headers that are None are omitted.
    headers: Mapping[str, str | None] = field(default_factory=dict)
    body: bytes | None = None
    writes: bool = False
    advice: str = SETTLE  # What the caller can do after an unknown outcome.
    streams: bool = False
    # The field by which the answer must confirm its kind. Such a listing can take seconds, and is costly to repeat.
    listing: Literal["sorted", "consistent"] | None = None

    def needs_post(self) -> bool:
        """A repetition would fail its own condition, add a second sibling, or break linearizability."""
        return self.method in ("PUT", "DELETE") and bool(
            self.headers.keys() & {"If-Match", "If-None-Match"} or self.query.get("causal") or self.query.get("strict"))


class Response:
    """A response whose body has been read, unless it is a stream. The reader of a stream closes its connection."""

    def __init__(self, connection: socket.socket, message: http.client.HTTPResponse, body: bytes | None) -> None:
        self.connection, self.message, self.body = connection, message, body or b""
        self.code, self.headers, self.type = message.status, message.headers, message.headers.get_content_type()
        self.json: dict[str, Any] = {}
        if self.type == "application/json" and body is not None:  # The gateway gives no stored value this type.
            try:
                self.json = dict(json.loads(self.body))
            except (ValueError, TypeError):
                raise http.client.HTTPException("the response is not a JSON object") from None
        self.status: str | None = self.json.get("status")

    @property
    def version(self) -> str | None:
        tag: str = self.headers.get("ETag", "")
        return tag.removeprefix("W/").strip('"') or None  # A proxy that compresses marks the tag as weak.

    def may_have_written(self) -> bool:
        if "outcome" in self.json:
            return self.json["outcome"] not in ("aborted", "not_applied")
        if self.code in (409, 412):  # The replicas have decided, whatever became of the gateway's earlier attempts.
            return False
        return bool(self.json.get("unknown", self.code >= 500 and self.status not in NOT_TRIED))


class Gateway:
    """One gateway and its idle connections."""

    def __init__(self, address: str, tls: ssl.SSLContext | None, login: str | None, revoked: Revocations) -> None:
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
        self._revoked = revoked
        self._headers = {"Host": f"[{self._host}]:{port}" if ":" in self._host else f"{self._host}:{port}",
                         "Authorization": login and f"Basic {base64.b64encode(login.encode()).decode()}"}
        self.url = f"{url.scheme}://{self._headers['Host']}{self._base}"
        self._idle: collections.deque[tuple[int, socket.socket]] = collections.deque()

    def exchange(self, request: Request, patience: float, timeout: float) -> Response:
        """Raises one of TRANSPORT_ERRORS only if the request may be sent again."""
        head = self._format_head(request)
        while connection := self._take_idle():
            try:
                return self._exchange_on(connection, head, request, patience, timeout)
            except socket.timeout:
                raise
            except TRANSPORT_ERRORS:
                continue  # The gateway may just have closed an idle connection.
        connection = socket.create_connection((self._host, self._port), patience)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if self._tls:
            connection = self._tls.wrap_socket(connection, server_hostname=self._host)
        return self._exchange_on(connection, head, request, patience, timeout)

    def close(self) -> None:
        while connection := self._take_idle():
            connection.close()

    def _take_idle(self) -> socket.socket | None:
        while True:
            try:
                owner, connection = self._idle.pop()  # A deque needs no lock for this.
            except IndexError:
                return None
            if owner == os.getpid():
                return connection
            connection.close()  # After a fork, the parent still uses this connection.

    def _format_head(self, request: Request) -> bytes:
        method, headers = request.method, {**self._headers, **request.headers}
        if request.needs_post():
            method, headers["X-HTTP-Method-Override"] = "POST", method
        if request.body is not None:
            # An empty body is chunked, because a request of length 0 would be complete without it.
            headers["Expect"] = "100-continue"
            headers.update({"Content-Length": str(len(request.body))} if request.body else
                           {"Transfer-Encoding": "chunked"})
        query = {name: int(value) if isinstance(value, bool) else value
                 for name, value in request.query.items() if value is not None}
        target = self._base + request.path + "?" + urllib.parse.urlencode(query, quote_via=urllib.parse.quote)
        lines = [f"{method} {target.removesuffix('?')} HTTP/1.1"]
        for name, value in headers.items():
            if value is not None and not (isinstance(value, str) and value.isascii() and value.isprintable()):
                raise Invalid(f"{value!r:.80} is no version, context or token that Gureum has returned")
            lines += [] if value is None else [f"{name}: {value}"]
        return "\r\n".join([*lines, "", ""]).encode()

    def _exchange_on(self, connection: socket.socket, head: bytes, request: Request, patience: float,
                     timeout: float) -> Response:
        message = http.client.HTTPResponse(connection, method=request.method)
        complete = request.body is None
        try:
            if isinstance(connection, ssl.SSLSocket) and self._revoked.includes(connection.getpeercert(True) or b""):
                raise ConnectionError("the gateway's certificate is revoked")
            connection.settimeout(patience)
            connection.sendall(head)
            if not complete and cast(Any, message.fp).peek().startswith(b"HTTP/1.1 100"):
                connection.settimeout(timeout if request.writes else patience)
                complete = True
                connection.sendall(request.body or b"0\r\n\r\n")
            if request.listing:
                self._await_answer(connection, patience, timeout)
            message.begin()  # This skips the status 100.
            if request.streams and message.status == 200:
                return Response(connection, message, None)
            body = message.read()
            response = Response(connection, message, None if request.method == "HEAD" else body)
        except BaseException as error:
            message.close()
            connection.close()
            if request.writes and complete and isinstance(error, TRANSPORT_ERRORS):
                raise OutcomeUnknown(f"{self.url}: {explain(error)}. {request.advice}") from None
            raise
        if complete and not message.will_close and len(self._idle) < IDLE_CONNECTIONS_MAX:
            self._idle.append((os.getpid(), connection))
        else:
            connection.close()
        return response

    def _await_answer(self, connection: socket.socket, patience: float, timeout: float) -> None:
        """Waits for as long as the gateway answers other requests, which a dead or paused one does not."""
        deadline = time.monotonic() + timeout
        with selectors.DefaultSelector() as selector:
            selector.register(connection, selectors.EVENT_READ)
            while not selector.select(min(patience, deadline - time.monotonic())):
                if time.monotonic() >= deadline:
                    raise socket.timeout
                self.exchange(Request("HEAD", "/openapi.json"), patience, timeout)


class Gateways:
    """Sends each request to the gateway that served the previous one, and fails over to the others in turn."""

    def __init__(self, gateways: Sequence[Gateway], timeout: float) -> None:
        self.all, self.timeout = gateways, timeout
        self._first = 0  # Threads may race for this, since any value is correct.

    def send(self, request: Request, timeout: float | None = None) -> Response:
        """Returns a response that reports success or an absent key. Looks for a gateway for `timeout` seconds."""
        assert request.body is not None or not request.writes
        timeout = min(timeout or self.timeout, self.timeout)
        deadline, patience = time.monotonic() + timeout, min(PATIENCE_S, timeout / 4)
        first = self._first
        untried = collections.deque([*self.all[first:], *self.all[:first]])
        refusal, failures = None, {}
        while untried and (left := deadline - time.monotonic()) > 0:
            gateway = untried.popleft()
            following = (self.all.index(gateway) + 1) % len(self.all)
            try:
                response = gateway.exchange(request, min(patience, left), left if request.listing else timeout)
                cause = judge(request, response)
            except OutcomeUnknown:
                self._first = following
                raise
            except TRANSPORT_ERRORS as error:
                if isinstance(error, socket.timeout):
                    untried.append(gateway)
                    # The silence after a read may be the cluster's, but a write's handshake needs only the gateway.
                    patience *= PATIENCE_GROWTH if not request.writes or gateway.url in failures else 1
                failures[gateway.url] = explain(error)
            else:
                if cause is None:
                    self._first = self.all.index(gateway)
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
    if response.code <= 300 or response.status == "not_found" or (response.code == 404 and "gone" in response.json):
        return None
    text = response.body[:200].decode(errors="replace").strip() if response.type == "text/plain" else ""
    cause: str = response.json.get("message") or text or f"HTTP status {response.code} {response.message.reason}"
    if response.code == 401:
        cause += (" (connect() takes user= and password=, or reads KV_USER and KV_PASSWORD, or KV_CLIENT_FILE; "
                  "a client file that was revoked must be replaced)")
    if response.code == 405 and request.needs_post():
        cause = ("this write needs the header X-HTTP-Method-Override, which has had no effect; upgrade the gateways, "
                 "or let the proxy forward it")
    if request.writes and response.may_have_written():
        raise OutcomeUnknown(f"{cause}. {request.advice}")
    if "actual" in response.json:
        cause = f"the condition on {from_json(response.json['actual']['key'])!r} does not hold; nothing was changed"
    if request.listing and response.status == "busy":
        raise Contended(cause)
    if request.listing and response.code == 414:
        raise Invalid("the prefix and the bounds together are too long for a URL; use shorter bounds")
    if response.status in ANSWERS:
        raise ANSWERS[response.status](cause)
    return cause


def ignores_listing(kind: str, response: Response) -> bool:
    """An old gateway refuses the parameters, and a proxy that drops them gets an answer of another kind."""
    if response.code == 200:
        return response.json.get(kind) is not True
    return response.status == "invalid" and str(response.json.get("message")).startswith("unknown parameter")


def explain(error: BaseException) -> str:
    if isinstance(error, socket.timeout):
        return "no answer in time"
    if isinstance(error, ssl.SSLCertVerificationError):
        return f"its certificate is not trusted ({error.verify_message}); check the host name, and ca= or KV_TLS_CA"
    if isinstance(error, ssl.SSLError):
        return f"TLS failed ({error.reason}); does this gateway use TLS?"
    return getattr(error, "strerror", None) or str(error).strip()[:200] or type(error).__name__


def summarise(failures: Mapping[str, str]) -> str:
    return "; ".join(", ".join(url for url in failures if failures[url] == cause) + f": {cause}"
                     for cause in dict.fromkeys(failures.values()))


def backoff(failures: int, longest: float) -> float:
    """A random pause that grows with the failures in a row, so that rivals stop colliding."""
    return random.SystemRandom().uniform(0.5, 1) * min(longest, 0.01 * (1 << min(failures, 10)))
