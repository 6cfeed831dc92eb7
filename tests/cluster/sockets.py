"""Loopback sockets for servers_test.sh.

listen|bind|udp PORT   occupy the port, print "ready" and wait for a signal
connect PORT COUNT     open idle connections, print "ready" and wait likewise
query PORT             exit with 0 if a DNS query over TCP gets a response
"""
import signal
import socket
import struct
import sys


def occupy(how, address):
    kind = socket.SOCK_DGRAM if how == "udp" else socket.SOCK_STREAM
    sock = socket.socket(socket.AF_INET, kind)
    # Binding must get past connections in TIME_WAIT, but the server must not
    # be able to share the port afterwards.
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    sock.bind(address)
    if how == "listen":
        sock.listen()
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 0)
    return sock


def is_answered(address):
    header = struct.pack(">6H", 7, 0, 1, 0, 0, 0)
    query = header + b"\3lab\0" + struct.pack(">2H", 1, 1)
    with socket.create_connection(address) as sock:
        sock.sendall(struct.pack(">H", len(query)) + query)
        return sock.recv(4, socket.MSG_WAITALL)[2:] == query[:2]


def main():
    how, address = sys.argv[1], ("127.0.0.1", int(sys.argv[2]))
    if how == "query":
        sys.exit(0 if is_answered(address) else 1)
    if how == "connect":
        count = int(sys.argv[3])
        held = [socket.create_connection(address) for _ in range(count)]
    else:
        held = [occupy(how, address)]
    print("ready", len(held), flush=True)
    signal.pause()


main()
