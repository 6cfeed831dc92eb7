#!/usr/bin/env python3
"""A gateway with --connections 8 whose clients do not log in, and whose own certificate is then revoked. Prints TAP.

usage: credentials.py CLUSTER_SH CERTIFICATE_DIR REDIS_PORT HTTP_PORT GATEWAY_PID

The gateway must use the certificate named gateway, and read its users from CERTIFICATE_DIR/users.
"""
import base64
import http.client
import os
import pathlib
import signal
import socket
import ssl
import subprocess
import sys

from resp_client import CLOSED, PATIENCE_S, Redis, equals, soon

SCRIPT, DIR = sys.argv[1:3]
REDIS_PORT, HTTP_PORT, GATEWAY = map(int, sys.argv[3:6])
PASSWORD = pathlib.Path(DIR, "password").read_text().strip()
LIMIT = 8
PATTERN = "__keyspace@0__:news/*"


def certs(*words):
    subprocess.run([SCRIPT, "certs", *words, "--dir", DIR], stdout=subprocess.DEVNULL, check=True)


def login():
    client = Redis(REDIS_PORT)
    client.login = client("AUTH", "admin", PASSWORD)
    return client


def https():
    context = ssl.create_default_context(cafile=f"{DIR}/authority.pem")
    return http.client.HTTPSConnection("localhost", HTTP_PORT, context=context, timeout=PATIENCE_S)


def get(connection, path, password=PASSWORD):
    """Returns the status and the body. A connection that the gateway has closed is not opened again."""
    basic = base64.b64encode(f"admin:{password}".encode()).decode()
    try:
        connection.request("GET", path, headers={"Authorization": "Basic " + basic} if password else {})
        response = connection.getresponse()
        return response.status, "" if response.chunked else response.read().decode()
    except OSError:
        return CLOSED, ""


def redis_clients_without_a_login():
    first, reset = login(), login()
    reset("RESET")
    idle = [Redis(REDIS_PORT) for _ in range(3 * LIMIT)]
    last = login()
    equals("idle Redis connections do not lock out a user", "OK", last.login)
    equals("the oldest were closed, including one that logged out", [CLOSED, CLOSED], [reset("PING"), idle[0]("PING")])
    equals("the newest can still log in", "OK", idle[-1]("AUTH", "admin", PASSWORD))
    equals("an older user stays", "PONG", first("PING"))
    users = [login() for _ in range(LIMIT - 3)]
    equals("users can take every slot", ["OK"] * len(users), [user.login for user in users])
    equals("and then the limit holds", "ERR max number of clients reached", Redis(REDIS_PORT)())
    for user in [first, last, idle[-1], *users]:
        user("QUIT")
        user()


def http_clients_without_a_login():
    first, probe = https(), https()
    get(first, "/ring")
    get(probe, "/healthz", None)
    idle = [socket.create_connection(("127.0.0.1", HTTP_PORT), timeout=PATIENCE_S) for _ in range(6 * LIMIT)]
    users = [https() for _ in range(LIMIT - 1)]
    equals("idle HTTP connections do not lock out a user", 200, get(users[0], "/ring")[0])
    equals("the oldest were closed, including one that used a public route", [CLOSED, b""],
           [get(probe, "/healthz", None)[0], idle[0].recv(1)])
    equals("an older user stays", 200, get(first, "/ring")[0])
    equals("users can take every slot", [200] * len(users), [get(user, "/ring")[0] for user in users])
    equals("and then the limit holds", CLOSED, get(https(), "/ring")[0])
    for user in [first, *users]:
        user.close()
    equals("closed connections free their slots", True, soon(lambda: get(https(), "/ring")[0] == 200))


def the_gateway_is_revoked():
    by_pattern, by_key, other = login(), login(), login()
    by_pattern("PSUBSCRIBE", PATTERN)
    by_key("SUBSCRIBE", "__keyspace@0__:news/1")
    certs("revoke", "gateway")
    equals("a revoked gateway closes its subscribers", [CLOSED, CLOSED], [by_pattern(), by_key()])
    refusal = str(other("PSUBSCRIBE", PATTERN))
    equals("it refuses a subscription, with the reason", True, refusal.startswith("NOPERM") and "revoked" in refusal)
    status, body = get(https(), "/follow?prefix=news/")
    equals("and /follow too", (403, True), (status, "revoked" in body))

    certs("client", "gateway", "--role", "write", "localhost")
    os.kill(GATEWAY, signal.SIGHUP)
    equals("a new certificate needs no restart", True,
           soon(lambda: other("PSUBSCRIBE", PATTERN) == ["psubscribe", PATTERN, 1]))
    writer = login()
    soon(lambda: writer("SET", "news/1", 1) == "OK")
    equals("and notifications arrive again", ["pmessage", PATTERN, "__keyspace@0__:news/1", "set"], other())


redis_clients_without_a_login()
http_clients_without_a_login()
the_gateway_is_revoked()
