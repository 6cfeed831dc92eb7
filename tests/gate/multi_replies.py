#!/usr/bin/env python3
"""The replies of a pipelined MULTI wait for its EXEC, but never for the client. Prints TAP.

usage: multi_replies.py REDIS_PORT
"""
import socket
import sys

from resp_client import CLOSED, Redis, equals


def send(*commands, rest=""):
    client = Redis(int(sys.argv[1]))
    client.socket.sendall(("\r\n".join(commands) + "\r\n" + rest).encode())
    return client


def packets(*commands):
    """Yields what each read returns, up to the reply of a final PING."""
    client, packet = send(*commands, "PING"), b""
    while not packet.endswith(b"+PONG\r\n") and (packet := client.socket.recv(65536)):
        yield packet


def is_split(*commands):
    """Each transaction has one QUEUED, and a reply that is an array of one integer."""
    return any(packet.count(b"QUEUED") != packet.count(b"*1\r\n:") for packet in packets(*commands))


def replies(client, count):
    return [client() for _ in range(count)]


TRANSACTION = "MULTI", "INCR replies", "EXEC"
equals("a pipelined transaction is answered at once", False, is_split(*TRANSACTION))
equals("so is each of many", False, is_split(*TRANSACTION * 50))
equals("so is one with WATCH", False, is_split("WATCH replies", *TRANSACTION))
equals("so is one that works key by key", False, is_split("GUREUM.CONSISTENCY W 1", "MULTI", "DEL gone1 gone2", "EXEC"))
equals("the replies do not wait for an EXEC that is incomplete", ["OK", "QUEUED"],
       replies(send("MULTI", "PING", rest="EX"), 2))
for end, reply in ("EXEC", ["PONG"]), ("DISCARD", "OK"):
    equals(f"nor for a command after {end}", ["OK", "QUEUED", reply],
           replies(send("MULTI", "PING", end, "BLPOP gone1 0"), 3))
leaving = send("MULTI", "PING")
leaving.socket.shutdown(socket.SHUT_WR)
equals("a client that ends its input gets them", ["OK", "QUEUED", CLOSED], replies(leaving, 3))
equals("a long transaction gets all its replies", True,
       replies(send("MULTI", *["PING"] * 9000, "EXEC"), 9002) == ["OK", *["QUEUED"] * 9000, ["PONG"] * 9000])
