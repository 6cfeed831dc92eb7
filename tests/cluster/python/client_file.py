"""What overrides a client file, and revoked gateways. The working directory has shop.client."""
import contextlib
import os
import pathlib
import pwd
import re
import shutil
import socket
import ssl
import struct
import subprocess
import warnings
from unittest import mock

import gureum
from support import DIR, GATEWAYS, Task, connect, equals, raises, until

KEYS = DIR / "keys"
TEXT = pathlib.Path("shop.client").read_text()
LOCAL = {name: os.environ.pop(name) for name in ("KV_GATEWAYS", "KV_TLS_CA", "KV_PASSWORD_FILE", "KV_CLUSTER")}
ADMIN_PASSWORD = (KEYS / "password").read_text().strip()
os.environ["KV_CLIENT_FILE"] = "shop.client"
os.umask(0o077)
warnings.simplefilter("error", UserWarning)


def variables(**values):
    return mock.patch.dict(os.environ, values)


def saved(name, text):
    pathlib.Path(name).write_text(text)
    return name


def edited(name, value):
    return saved("edited.client", re.sub(f"(?m)^{name} = .*", f"{name} = {value}", TEXT))


def identity(*arguments, **options):
    with connect(*arguments, **options) as db:
        try:
            db.get("other")
        except gureum.NotPermitted:
            return "shop"
        return "admin"


def run(*words):
    return subprocess.run(words, check=True, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True).stdout


# ---- Overrides ----

equals("given gateways use the file's identity", "shop", identity(GATEWAYS[1]))
equals("the file's own user may be named", "shop", identity(user="shop"))
equals("another password is that of admin", "admin", identity(password=ADMIN_PASSWORD))
raises("the password is not sent under another name", gureum.Invalid, "no password for the user anna", connect,
       user="anna")
with variables(KV_USER="anna"):
    raises("nor under that of KV_USER", gureum.Invalid, "no password for the user anna", connect)
raises("nor to another cluster", gureum.NotPermitted, "KV_PASSWORD", connect, GATEWAYS, ca=KEYS / "authority.pem")
raises("nor beside an address without TLS", gureum.Invalid, "unencrypted", connect,
       [GATEWAYS[0], GATEWAYS[1].replace("https", "http")])
with variables(KV_GATEWAYS=GATEWAYS[2]), connect() as db:
    equals("KV_GATEWAYS overrides the addresses", f"Client('{GATEWAYS[2]}')", repr(db))
with variables(**LOCAL):
    equals("the argument overrides all variables", "shop", identity(client_file=pathlib.Path("shop.client")))
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always", UserWarning)
        equals("KV_PASSWORD_FILE overrides the identity, with a warning", ("admin", True),
               (identity(), "logging in as admin" in str(caught[0].message)))
with variables(KV_CLIENT_FILE=edited("password", ""),
               KV_PASSWORD=re.search("password = (.*)", TEXT)[1]):
    equals("the password may be kept outside the file", "shop", identity())
raises("the cluster's name is checked", gureum.Invalid, "edited.client is 'other'", connect,
       client_file=edited("cluster", "other"))
equals("a gateway that knows no user yet is skipped", "shop", identity([os.environ["UNHEARD"], GATEWAYS[0]]))
raises("alone, it is unavailable", gureum.Unavailable, "reached no node yet", connect, os.environ["UNHEARD"])


def received(listener, tls=None):
    """Returns the first bytes that a client sends, and hangs up."""
    connection = listener.accept()[0]
    with tls.wrap_socket(connection, server_side=True) if tls else connection as connection:
        with contextlib.suppress(OSError):
            return connection.recv(65536)
    return b""


with socket.create_server(("127.0.0.1", 0)) as listener:
    server = Task(received, listener)
    with contextlib.suppress(gureum.Unavailable):
        connect(client_file=edited("gateways", f"http://127.0.0.1:{listener.getsockname()[1]}"))
    equals("plain HTTP carries no password", (True, False),
           (server.result().startswith(b"GET /status"), b"Authorization" in server.result()))

# ---- Who can read the file ----

shared = shutil.copy("shop.client", "shared.client")
other = next(user for user in pwd.getpwall() if user.pw_uid not in (0, os.geteuid()))
os.chmod(shared, 0o640)
with mock.patch("pwd.getpwall", lambda: [pwd.getpwuid(os.geteuid())]):
    equals("a group without other users may read the file", "shop", identity(client_file=shared))
with mock.patch("os.getgrouplist", lambda *_: [os.stat(shared).st_gid]):
    raises("a group with another user may not", gureum.Invalid, "chmod 600", connect, client_file=shared)
with mock.patch("os.getxattr", lambda *_: struct.pack("<IHHI", 2, 2, 4, other.pw_uid)):
    raises("nor may another user through an ACL", gureum.Invalid, "chmod 600", connect, client_file=shared)

# ---- Revoked gateways ----

# Only a copy of the CA revokes n1, so its gateway goes on serving, as a stolen one would.
os.mkdir("ca")
CA = shutil.copy(KEYS / "authority.pem", "ca")
SERIAL = run("openssl", "x509", "-in", KEYS / "n1/cert.pem", "-noout", "-serial").strip().partition("=")[2]
saved("config", "[ca]\ndefault_ca=this\n[this]\ndatabase=issued\ndefault_md=sha256\n")
saved("issued", f"R\t491231000000Z\t200101000000Z\t{SERIAL}\tunknown\t/CN=n1\n")
run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=other",
    "-keyout", "other.key", "-out", "other.pem")


def revocation_list(begin="2020", end="2049", ca=CA, key=KEYS / "authority.key"):
    return run("openssl", "ca", "-config", "config", "-gencrl", "-cert", ca, "-keyfile", key,
               "-crl_lastupdate", f"{begin}0101000000Z", "-crl_nextupdate", f"{end}0201000000Z")


def check_list(text, **options):
    raises(f"{text}: the gateway is refused", gureum.Unavailable, "revoked", connect, GATEWAYS[0], **options)
    equals(f"{text}: the next one is used", "shop", identity(GATEWAYS, **options))


LIST, FOREIGN = revocation_list(), revocation_list(ca="other.pem", key="other.key")
check_list("a list in the client file", client_file=saved("listed.client", TEXT + LIST))
for kind, text in [("a current", LIST), ("an expired", revocation_list(end="2020")),
                   ("a future", revocation_list(begin="2049")), ("a second", FOREIGN + LIST)]:
    with variables(KV_TLS_CRL=saved("list.pem", text)):
        check_list(f"{kind} list in KV_TLS_CRL")
with variables(KV_TLS_CRL=saved("list.pem", FOREIGN)):
    both = saved("both.pem", pathlib.Path("other.pem").read_text() + pathlib.Path(CA).read_text())
    equals("the list of another trusted CA does not apply", "shop",
           identity(GATEWAYS[0], ca=both, client_file="shop.client"))
for text in "", LIST[:200], LIST[:100] + LIST[-100:]:
    with variables(KV_TLS_CRL=saved("list.pem", text)):
        raises("a damaged list is named", gureum.Invalid, "list.pem is damaged", connect)

saved("ca/crl.pem", LIST)
check_list("crl.pem beside the CA", ca=CA, client_file="shop.client")
run("openssl", "x509", "-in", KEYS / "authority.pem", "-signkey", KEYS / "authority.key", "-clrext", "-out", CA,
    "-extfile", saved("old", "basicConstraints=critical,CA:TRUE\nkeyUsage=critical,keyCertSign\n"))
check_list("a CA without cRLSign", ca=CA, client_file="shop.client")

tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain(KEYS / "n1/cert.pem", KEYS / "n1/key.pem")
with socket.create_server(("127.0.0.1", 0)) as listener:
    server = Task(received, listener, tls)
    raises("a server with the revoked certificate is refused", gureum.Unavailable, "revoked", connect,
           f"127.0.0.1:{listener.getsockname()[1]}", client_file="listed.client")
    equals("it has received nothing", b"", server.result())


def is_refused(db):
    try:
        db.put("shop/late", "1")
    except gureum.Unavailable as error:
        return "revoked" in str(error)


with variables(KV_TLS_CRL="late.pem"), connect(GATEWAYS[0]) as db:
    equals("a list that does not exist is no error", "paid", db.get("shop/42").text)
    saved("late.pem", LIST)
    equals("a running client notices a new list", True, until(lambda: is_refused(db)))
