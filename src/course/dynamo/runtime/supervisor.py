"""The background process. Its HTTP server on loopback has these routes:

    GET /, GET /FOLDER/FILE                      the page
    GET /lab                                     what the page shows, and the token
    POST /COMMAND?word=...&design=...&via=...    a command, which needs the token in the header Gureum-Token

No route accepts code or a path. The command `up` reads the source from the directory, where only its owner can write.
"""
from __future__ import annotations

import contextlib
import hmac
import json
import os
import secrets
import socketserver
import sys
import threading
import traceback
import urllib.parse
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from typing import Any

from directory import Address, Directory
from errors import Failure
from load import REQUESTS_PER_S
from program import LOOPBACK, PAGE_FOLDERS, READY, read_file
from store import Store

TYPES = {"html": "text/html", "css": "text/css", "js": "text/javascript", "json": "application/json"}
POLICY = "default-src 'self'; img-src data:; frame-ancestors 'none'"


def refusal(path: str, host: str, origin: str | None, site: str | None) -> str:
    """Returns why a request with these headers may come from another web site, or "". Any site may link to the page."""
    if host.partition(":")[0] not in (LOOPBACK, "localhost"):
        return f"this server answers only to the names localhost and {LOOPBACK}"
    if origin not in (None, f"http://{host}") or (path != "/" and site not in (None, "none", "same-origin")):
        return "requests from other web sites are refused"
    return ""


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = os.name == "posix"  # On Windows, this option would let two servers share a port.
    daemon_threads = True
    request_queue_size = 64

    def __init__(self, directory: Directory, port: int) -> None:
        super().__init__((LOOPBACK, port), Handler)
        self.store, self.ended = Store(directory, port), threading.Event()
        self.address = Address(self.server_address[1], secrets.token_hex(16), str(directory.path))
        self._directory = directory

    def service_actions(self) -> None:
        """Ends this process if its directory was deleted, or has passed to another supervisor."""
        with contextlib.suppress(OSError):
            if self._directory.address() == self.address:
                return
        self.ended.set()


class Handler(BaseHTTPRequestHandler):
    server: Server
    timeout = 30

    def _answer(self, code: HTTPStatus, kind: str, body: bytes) -> None:
        self.send_response(code)
        for name, value in {"Content-Type": f"{TYPES[kind]}; charset=utf-8", "Content-Length": str(len(body)),
                            "Cache-Control": "no-store", "Content-Security-Policy": POLICY,
                            "X-Content-Type-Options": "nosniff"}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def _json(self, code: HTTPStatus, **fields: Any) -> None:
        self._answer(code, "json", json.dumps(fields).encode())

    def _admit(self, path: str) -> bool:
        reason = refusal(path, self.headers.get("Host", ""), self.headers["Origin"], self.headers["Sec-Fetch-Site"])
        token = self.headers.get("Gureum-Token", "").encode()
        if self.command == "POST" and not hmac.compare_digest(token, self.server.address.token.encode()):
            reason = reason or "the token is wrong; reload the page"
        if reason:
            self._json(HTTPStatus.FORBIDDEN, message=reason)
        return not reason

    def do_GET(self) -> None:
        path = self.path.partition("?")[0]
        if not self._admit(path):
            return
        if path == "/lab":
            self._json(HTTPStatus.OK, token=self.server.address.token, **self.server.store.watch())
            return
        name = f"{PAGE_FOLDERS[0]}/index.html" if path == "/" else path[1:]
        folder, _, file = name.rpartition("/")
        stem, _, kind = file.partition(".")
        body = None
        if folder in PAGE_FOLDERS and stem.isidentifier() and kind in TYPES:
            with contextlib.suppress(OSError):
                body = read_file(name)
        if body is None:
            self._json(HTTPStatus.NOT_FOUND, message="there is no such file")
        else:
            self._answer(HTTPStatus.OK, kind, body)

    def do_POST(self) -> None:
        path, _, text = self.path.partition("?")
        if not self._admit(path):
            return
        query, store = urllib.parse.parse_qs(text, keep_blank_values=True), self.server.store
        result, status, message = None, 0, ""
        try:
            result = store.carry_out(path[1:], query.get("word", []), *(query.get(name, [""])[0]
                                                                        for name in ("design", "via")))
        except Failure as failure:
            status, message = failure.status, str(failure)
        except OSError as error:
            status, message = 1, str(error)
        except Exception:  # This process has no other place in which to report a bug of its own.
            status, message = 1, traceback.format_exc()
        if path == "/down":  # The port must be free by the time that the command returns.
            self.server.shutdown()
            self.server.socket.close()
        try:
            self._json(HTTPStatus.OK, status=status, message=message, result=result, clusters=store.view())
        finally:
            if path == "/down":
                self.server.ended.set()

    def log_message(self, format: str, *args: Any) -> None:
        """Nobody reads this process's output."""


def main() -> int:
    """The nodes end together with this process, which holds their standard input."""
    directory, port = Directory(sys.argv[2]), int(sys.argv[3])
    try:
        server = Server(directory, port)
    except OSError as error:
        print(f"cannot listen on port {port}: {error.strerror}; choose another --base-port")
        return 1
    directory.save_address(server.address)
    print(READY, flush=True)
    for stream in (sys.stdout, sys.stderr):
        os.dup2(os.open(os.devnull, os.O_WRONLY), stream.fileno())
    threading.Thread(target=server.serve_forever, args=[0.1], daemon=True).start()
    while not server.ended.wait(1 / REQUESTS_PER_S):
        server.store.tick()
    os._exit(0)
