"""Sends one MSG_ACCESS to a node, and prints the reply's type and the size of its payload.

usage: access_client.py HOST:PORT TLS_DIR STEP [FILE]
"""
import socket
import ssl
import struct
import sys

HEADER = struct.Struct(">IBBHQQQQI")
HELLO, ACCESS = 1, 23
TYPES = {3: "refused", 24: "reply"}
STEPS = ["survey", "sync", "fetch", "request", "collect", "grant"]


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def call(stream, kind, body=b"", payload=b""):
    stream.write(HEADER.pack(HEADER.size - 4 + len(body) + len(payload), 1, kind, 0, 1, 0, 0, 0, len(body)))
    stream.write(body + payload)
    stream.flush()
    length, _, kind, *_, body_size = HEADER.unpack(stream.read(HEADER.size))
    return kind, stream.read(length - (HEADER.size - 4))[body_size:]


def main(address, tls_dir, step, path=None):
    context = ssl.create_default_context(cafile=f"{tls_dir}/authority.pem")
    context.load_cert_chain(f"{tls_dir}/cert.pem", f"{tls_dir}/key.pem")
    host, port = address.split(":")
    stream = context.wrap_socket(socket.create_connection((host, int(port)), 60), server_hostname=host).makefile("rwb")
    payload = open(path, "rb").read() if path else b""
    call(stream, HELLO)
    kind, text = call(stream, ACCESS, b"\x08" + varint(STEPS.index(step)) + b"\x30" + varint(len(payload)), payload)
    print(TYPES[kind], len(text))


main(*sys.argv[1:])
