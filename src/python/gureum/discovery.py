"""How connect() finds the cluster, from its arguments, the environment and a client file."""
from __future__ import annotations

import math
import os
import pathlib
import ssl
import warnings
from collections.abc import Iterable
from typing import Union

from .credentials import Revocations, read_client_file
from .errors import Error, Invalid, Unavailable
from .gateways import Gateway, Gateways
from .runtime import Runtime
from .wire import Request

LOCAL_GATEWAYS = [f"http://127.0.0.1:{port}" for port in range(7901, 7906)]

Path = Union[str, "os.PathLike[str]", None]


async def discover(runtime: Runtime, gateways: str | Iterable[str] | None, user: str | None, password: str | None,
                   ca: Path, client_file: Path, timeout: float) -> Gateways:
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
                          stacklevel=1)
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
    cluster = Gateways(runtime, [Gateway(runtime, address, tls, login, revoked) for address in addresses], timeout)
    try:
        name = (await cluster.send(Request("GET", "/status"))).json.get("cluster")
        if name is None:
            raise Invalid(f"{', '.join(addresses)}: the server that answered is no Gureum gateway")
        if expected and name != expected:
            source = f"the cluster of {client_file}" if expected == file.get("cluster") else "KV_CLUSTER"
            raise Invalid(f"the gateways belong to the cluster {name!r}, but {source} is {expected!r}")
    except Error as error:
        cluster.close()
        if gateways is not LOCAL_GATEWAYS or not isinstance(error, Unavailable):
            raise
        raise Unavailable(f"{error}. Start a cluster with `scripts/cluster.sh up`. If it has TLS or other ports, run "
                          '`eval "$(scripts/cluster.sh env)"` before Python') from None
    return cluster


def read_password(path: str | None) -> str | None:
    try:
        return pathlib.Path(path).read_text(encoding="utf-8-sig").rstrip("\r\n") if path else None
    except (OSError, UnicodeError) as error:
        raise Invalid(f"KV_PASSWORD_FILE cannot be read ({error}); set KV_PASSWORD, or pass password=") from None
