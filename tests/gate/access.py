#!/usr/bin/env python3
"""Access control of a gateway with TLS and --memory 16, as its clients see it. Prints TAP.

usage: access.py CLUSTER_SH CERTIFICATE_DIR REDIS_PORT HTTP_PORT GATEWAY_LOG

The gateway must log JSON, and read its users from CERTIFICATE_DIR/users.
"""
import base64
import http.client
import json
import os
import select
import socket
import ssl
import subprocess
import sys
import time

from wire import encode

SCRIPT, DIR, LOG = sys.argv[1], sys.argv[2], sys.argv[5]
REDIS_PORT, HTTP_PORT = int(sys.argv[3]), int(sys.argv[4])
PATIENCE_S = 30 * int(os.environ.get("KV_PATIENCE", "4"))
CLOSED = "(closed)"
PASSWORD = "s3cret-word"


def equals(text, expected, found):
    failure = f"not ok - {text}\n# expected {expected!r}, found {found!r}"
    print("ok - " + text if expected == found else failure, flush=True)


def soon(condition):
    deadline = time.monotonic() + PATIENCE_S
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.05)
    return True


def certs(*words, password=PASSWORD):
    subprocess.run([SCRIPT, "certs", *words, "--dir", DIR], input=password.encode(),
                   stdout=subprocess.DEVNULL, check=True)


def logged(**fields):
    with open(LOG) as log:
        lines = [json.loads(line) for line in log if line.startswith("{") and line.endswith("\n")]
    return [line for line in lines if fields.items() <= line.items()]


def audited(text, **fields):
    equals(text, True, soon(lambda: any(line.get("address", "").startswith("127.0.0.1:") for line in logged(**fields))))


def tls_context(certificate=None):
    context = ssl.create_default_context(cafile=f"{DIR}/authority.pem")
    if certificate:
        context.load_cert_chain(f"{DIR}/{certificate}/cert.pem", f"{DIR}/{certificate}/key.pem")
    return context


def connect(port, context=None, session=None):
    plain = socket.create_connection(("127.0.0.1", port), timeout=PATIENCE_S)
    return context.wrap_socket(plain, server_hostname="localhost", session=session) if context else plain


class Redis:
    """A client that never reconnects, so that the end of its connection shows."""

    def __init__(self, user=None, password=PASSWORD, context=None, session=None):
        self.socket = connect(REDIS_PORT, context, session)
        self.file = self.socket.makefile("rb")
        self.login = user and self("AUTH", user, password)

    def send(self, *words):
        self.socket.sendall(encode(*words))

    def read(self):
        line = self.file.readline().decode()
        kind, text = line[:1], line[1:-2]
        if kind in ("*", ">", "%"):
            return [self.read() for _ in range(int(text) * (2 if kind == "%" else 1))]
        if kind in ("$", "="):
            return self.file.read(int(text) + 2)[:-2].decode() if int(text) >= 0 else None
        return int(text) if kind == ":" else text if line else CLOSED

    def __call__(self, *words):
        try:
            if words:
                self.send(*words)
            return self.read()
        except (ConnectionError, ssl.SSLError):
            return CLOSED

    def word(self, *words):
        return self(*words).split()[0]


def basic(user, password=PASSWORD):
    return "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()


def https():
    return http.client.HTTPSConnection("127.0.0.1", HTTP_PORT, context=tls_context(), timeout=PATIENCE_S)


def request(user, method, path, body=None, connection=None, password=PASSWORD):
    connection = connection or https()
    connection.request(method, path, body, {"Authorization": basic(user, password)})
    response = connection.getresponse()
    return response.status, response.read()


def begin_request(line, *headers):
    sock = connect(HTTP_PORT, tls_context())
    sock.sendall("\r\n".join([line + " HTTP/1.1", "Host: localhost", *headers, "", ""]).encode())
    return sock


def read_until(sock, text=None):
    """Reads until `text` has arrived, or to the end of the connection."""
    data = b""
    try:
        while (not text or text not in data) and (more := sock.recv(65536)):
            data += more
    except (ConnectionError, ssl.SSLError):
        pass
    return data


def changed_users_lose_their_connections(admin):
    for change, words, password in [
        ("removal", ["--remove"], ""),
        ("a new password", ["--role", "write"], "another"),
        ("a lower role", ["--role", "read"], PASSWORD),
        ("a narrower prefix", ["--role", "write", "--prefix", "own/"], PASSWORD),
    ]:
        certs("user", "eve", "--role", "write")
        idle, subscriber, tracker, blocked, queued = clients = [Redis("eve") for _ in range(5)]
        subscriber("SUBSCRIBE", "__keyspace@0__:news")
        tracker("HELLO", 3)
        tracker("CLIENT", "TRACKING", "on", "BCAST")
        blocked.send("BLPOP", "jobs", 0)
        queued("MULTI")
        queued("SET", "late", 1)
        keep_alive = https()
        request("eve", "PUT", "/kv/warm", "1", keep_alive)
        stream = begin_request("GET /follow?prefix=news", "Authorization: " + basic("eve"))
        read_until(stream, b'"ready"')
        upload = begin_request("PUT /kv/late", "Authorization: " + basic("eve"),
                               "Content-Length: 2", "Expect: 100-continue")
        read_until(upload, b"\r\n\r\n")

        certs("user", "eve", *words, password=password)
        for client in clients:
            while client() != CLOSED:  # invalidations may come first
                pass
        equals(f"{change} closes all Redis connections of the user", [CLOSED] * 5,
               [client("PING") for client in clients])
        equals(f"{change} ends /follow", False, b"data:" in read_until(stream))
        equals(f"{change} ends an upload", b"", read_until(upload))
        equals(f"{change} applies to a kept-alive connection", True,
               request("eve", "PUT", "/kv/late", "1", keep_alive)[0] in (401, 403))
        equals(f"after {change}, nothing was written or popped", [None, 1, "job"],
               [admin("GET", "late"), admin("RPUSH", "jobs", "job"), admin("LPOP", "jobs")])
    audited("the end of access is logged", event="access_ended", user="eve", reason="user_changed")


def a_damaged_users_file_changes_nothing(admin):
    with open(f"{DIR}/users") as file:
        good = file.read()
    with open(f"{DIR}/users", "a") as file:
        file.write("damaged\n")
    equals("a damaged users file is logged", True, soon(lambda: logged(event="keys_kept")))
    equals("and the users stay", ["PONG", "OK"], [admin("PING"), Redis("root").login])
    with open(f"{DIR}/users", "w") as file:
        file.write(good)


def client_kill(admin):
    def address(client):
        return dict(field.split("=") for field in client("CLIENT", "INFO").split())["addr"]

    equals("CLIENT KILL needs the admin role", "NOPERM", Redis("app").word("CLIENT", "KILL", "USER", "root"))
    audited("the denial is logged", event="not_permitted", user="app", command="client|kill")
    for name, filters in [
        ("ID", lambda c: ["ID", c("CLIENT", "ID")]),
        ("ADDR", lambda c: ["ADDR", address(c)]),
        ("USER", lambda c: ["USER", "victim"]),
        ("LADDR and TYPE", lambda c: ["LADDR", f"127.0.0.1:{REDIS_PORT}", "TYPE", "normal", "USER", "victim"]),
        ("TYPE pubsub", lambda c: c("SUBSCRIBE", "__keyspace@0__:x") and ["TYPE", "pubsub"]),
    ]:
        victim = Redis("victim")
        equals(f"CLIENT KILL by {name}", [1, CLOSED], [admin("CLIENT", "KILL", *filters(victim)), victim("PING")])
    victim = Redis("victim")
    equals("all filters must match", [0, 0, 0], [
        admin("CLIENT", "KILL", "USER", "victim", *more)
        for more in (["MAXAGE", 100000], ["TYPE", "master"], ["LADDR", "127.0.0.1:1"])])
    equals("the old form takes an address", ["OK", CLOSED], [admin("CLIENT", "KILL", address(victim)), victim("PING")])
    for words, error in [
        (["127.0.0.1:1"], "ERR No such client"),
        (["ID", 0], "ERR client-id should be greater than 0"),
        (["TYPE", "odd"], "ERR Unknown client type 'odd'"),
        (["USER", "nobody"], "ERR No such user 'nobody'"),
        (["ID", 1, "SKIPME"], "ERR syntax error"),
    ]:
        equals(f"CLIENT KILL {words} is refused", error, admin("CLIENT", "KILL", *words))
    me = Redis("root")
    own = me("CLIENT", "ID")
    equals("the caller is spared unless SKIPME is no", [0, 1, CLOSED],
           [me("CLIENT", "KILL", "ID", own), me("CLIENT", "KILL", "ID", own, "SKIPME", "no"), me("PING")])
    audited("CLIENT KILL is logged", event="admin_action", user="root", command="client|kill")


def a_prefix_hides_everything_else(admin):
    app, second = Redis("app"), Redis("app")
    for start in range(0, 20000, 2000):  # more rows than a node looks at for one page
        admin("MSET", *[word for i in range(start, start + 2000) for word in (f"secret/{i}", "x")])
    own = sorted(f"app/{i}" for i in range(20))
    app("MSET", *[word for key in own for word in (key, "x")])
    admin("DBSIZE")
    info = app("INFO") + app("INFO", "keyspace") + app("INFO", "everything")
    fields = ("redis_version", "db0", "keys", "connected_clients", "total_", "used_memory")
    equals("INFO has no counts for a prefix-limited user", ["redis_version"], [f for f in fields if f in info])
    equals("but has them for others", True, "db0:keys=" in admin("INFO"))
    equals("CLIENT LIST shows only the user's own connections", {"user=app"},
           {field for field in app("CLIENT", "LIST").split() if field.startswith("user=")})
    equals("commands on all keys are refused", ["NOPERM"] * 4,
           [app.word(*words) for words in (["DBSIZE"], ["RANDOMKEY"], ["SCAN", 0], ["KEYS", "*"])])
    equals("a WATCH outside the prefix aborts the next transaction", ["NOPERM", "OK", "QUEUED", True, 0],
           [app.word("WATCH", "secret/1"), app.word("MULTI"), app.word("SET", "app/unguarded", 1),
            "EXECABORT" in str(app("EXEC")), app("EXISTS", "app/unguarded")])
    equals("every key of a command or script must be inside the prefix", ["NOPERM"] * 7,
           [app.word(*line.split()) for line in (
               "RENAME app/0 secret/0", "COPY secret/0 app/new", "COPY app/0 app/new DB 1", "MOVE app/0 1",
               "ZUNIONSTORE secret/0 1 app/none", "ZUNIONSTORE app/new 1 secret/0", "EVAL return 2 app/0 secret/0")])
    run = "redis.call('GET', 'app/none') return redis.pcall(unpack(ARGV))"
    equals("so must the keys that a script computes or scans", ["NOPERM"] * 5 + [0],
           [app.word("EVAL", run, 0, *line.split()) for line in (
               "GET secret/0", "COPY secret/0 app/new", "MOVE app/0 1", "KEYS *", "SCAN 0")] +
           [app("EVAL", run, 0, "EXISTS", "app/none")])
    count = "local n = redis.call('INCR', KEYS[1]) redis.call('GET', ARGV[1]) return n"
    app.socket.sendall(b"".join(encode("EVAL", count, 1, "app/shared", key) for key in ("app/a", "secret/0", "app/b")))
    equals("a script without the right drops out of a shared round", [1, "NOPERM", 2, 1],
           [app(), app.word(), app(), app("DEL", "app/shared")])
    equals("the number of keys is not taken for a key", 0, app("ZUNIONSTORE", "app/new", 1, "app/none"))
    equals("REDIRECT does not tell another user's connection from none",
           app("CLIENT", "TRACKING", "on", "REDIRECT", 999999),
           app("CLIENT", "TRACKING", "on", "REDIRECT", admin("CLIENT", "ID")))
    equals("REDIRECT to an own connection works", "OK",
           app("CLIENT", "TRACKING", "on", "REDIRECT", second("CLIENT", "ID")))
    equals("a prefix-limited admin cannot kill others", 0, Redis("appadmin")("CLIENT", "KILL", "USER", "root"))
    digest = admin("SCRIPT", "LOAD", "return 42")
    equals("the scripts of others are invisible", [[0], "NOSCRIPT"],
           [app("SCRIPT", "EXISTS", digest), str(app("EVALSHA", digest, 0)).split()[0]])
    app_digest = app("SCRIPT", "LOAD", "return 43")
    equals("a prefix-limited admin flushes only the scripts of that prefix", ["OK", [0], [1]],
           [Redis("appadmin").word("SCRIPT", "FLUSH"), app("SCRIPT", "EXISTS", app_digest),
            admin("SCRIPT", "EXISTS", digest)])
    equals("SCRIPT FLUSH needs the admin role", ["NOPERM", "OK"], [c.word("SCRIPT", "FLUSH") for c in (app, admin)])
    audited("and is logged", event="admin_action", user="root", command="script|flush")
    paths = ["/metrics", "/stats", "/view", "/load", "/lab"]
    equals("HTTP routes with counters are refused", [403] * 5, [request("appadmin", "GET", path)[0] for path in paths])
    equals("a reader without a prefix gets /metrics", 200, request("victim", "GET", "/metrics")[0])
    audited("an HTTP denial is logged", event="not_permitted", user="appadmin", request="GET /metrics")
    equals("POST /kv checks each key", 403, request("app", "POST", "/kv", '["app/1", "secret/1"]')[0])
    audited("and its denial is logged", event="not_permitted", user="app", request="POST /kv")
    for values in ("", "&values=1"):
        keys, cursors, query = [], [], ""
        while query is not None:
            page = json.loads(request("app", "GET", "/kv?prefix=app/" + values + query)[1])
            keys += [entry["key"] for entry in page["keys"]]
            cursors.append(page.get("cursor", ""))
            query = "&cursor=" + page["cursor"] if "cursor" in page else None
        equals(f"a listing{values} is complete", own, sorted(keys))
        equals("and its cursors name no other key", [], [cursor for cursor in cursors if "secret" in cursor])


def anonymous_clients_hold_no_memory(admin):
    for text, headers, status in [
        ("no password", [], b" 401 "),
        ("a wrong password", ["Authorization: " + basic("victim", "wrong-guess")], b" 401 "),
        ("a role that may not write", ["Authorization: " + basic("victim")], b" 403 "),
    ]:
        for length in ("Content-Length: 1000000", "Transfer-Encoding: chunked"):
            sock = begin_request("PUT /kv/big", length, *headers)
            equals(f"{text} is refused before the body ({length})", True, status in read_until(sock, b"\r\n"))
    held = [begin_request("GET /healthz", "Content-Length: 9000000") for _ in range(3)]
    for sock in held:
        sock.sendall(b"x" * 8000000)
    for _ in range(200):
        held.append(connect(REDIS_PORT))
        held[-1].sendall(encode(*[b"x" * 16000] * 10)[:-10])
    equals("the oldest unfinished commands without a login are dropped", True,
           soon(lambda: len(select.select(held[3:], [], [], 0)[0]) > 100))
    value = "v" * 1000000
    equals("users are served meanwhile", ["OK", 204],
           [Redis("root")("SET", "big", value), request("root", "PUT", "/kv/big", value)[0]])
    equals("nothing of it counts against --memory", True,
           soon(lambda: int(admin("INFO", "memory").split("waiting_bytes:")[1].split()[0]) < 4000000))


def the_audit_log(admin):
    Redis('x" event="forged\n\0', "wrong-guess")
    audited("a name stays text in the log", event="login_failed", user='x" event="forged??')
    audited("a failed HTTP login is logged", event="login_failed", user="victim", request="PUT /kv/KEY")
    Redis("app")("GET", "secret/1")
    audited("a denied command is logged", event="not_permitted", user="app", command="get")
    flusher = Redis("root")
    flusher("SELECT", 3)
    flusher("FLUSHDB")
    audited("a flush is logged", event="flushed", user="root", database="3")

    def counts():
        lines = logged(event="login_failed")
        return sum("user" in line for line in lines), sum(int(line.get("suppressed", 0)) for line in lines)

    before, guesser, begun = counts(), Redis(), time.monotonic()
    guesser.socket.sendall(encode("AUTH", "mallory", "wrong-guess") * 2000)
    equals("2000 logins fail", {"WRONGPASS"}, {guesser.word() for _ in range(2000)})
    equals("each is logged or counted as suppressed", True, soon(lambda: sum(counts()) - sum(before) == 2000))
    equals("the log's rate is bounded", True, counts()[0] - before[0] <= 101 + 10 * (time.monotonic() - begun))
    with open(LOG) as log:
        text = log.read()
    equals("no password is logged", [], [word for word in (PASSWORD, "wrong-guess") if word in text])


def a_revoked_certificate_loses_its_connections(admin):
    certs("client", "leaked", "--role", "write")
    context = tls_context("leaked")
    holder, with_password = Redis(context=context), Redis("root", context=context)
    equals("a certificate is a login", "PONG", holder("PING"))
    session = holder.socket.session
    certs("revoke", "leaked")
    equals("its revocation closes idle connections", [CLOSED, CLOSED], [holder(), with_password()])
    equals("it cannot connect again", CLOSED, Redis(context=context)("PING"))
    equals("or resume its TLS session", CLOSED, Redis(context=context, session=session)("PING"))
    audited("the refused handshake is logged", event="not_let_in", user="leaked")
    equals("other clients stay", "PONG", admin("PING"))


def only_operators_see_commands(admin):
    lines = ["MONITOR", "SLOWLOG GET", "CONFIG SET slowlog-max-len 1"]
    for user in "app", "appadmin":
        client = Redis(user)
        equals(f"{user} cannot inspect others", ["NOPERM"] * 4,
               [client.word(*line.split()) for line in lines + ["MEMORY USAGE other"]])
    monitor = Redis("root")
    monitor("MONITOR")
    Redis("app")
    equals("MONITOR hides a login", '"AUTH" "(redacted)" "(redacted)"', monitor().partition("] ")[2])
    monitor("AUTH", "app", PASSWORD)
    admin("GET", "other")
    equals("a monitor that becomes another user sees nothing", "PONG", monitor("PING"))


def main():
    certs("user", "root", "--role", "admin")
    certs("user", "victim", "--role", "read")
    certs("user", "app", "--role", "write", "--prefix", "app/")
    certs("user", "appadmin", "--role", "admin", "--prefix", "app/")
    admin = Redis("root")
    for case in (changed_users_lose_their_connections, a_damaged_users_file_changes_nothing, client_kill,
                 a_prefix_hides_everything_else, anonymous_clients_hold_no_memory, the_audit_log,
                 only_operators_see_commands, a_revoked_certificate_loses_its_connections):
        case(admin)


main()
