"""A client of the wire protocol, written from docs/reference/protocol.md.

It needs the module that `protoc --python_out` generates from proto/gureum.proto.
"""
import secrets
import socket
import ssl
import struct
import time

import gureum_pb2 as pb
import lz4.block

HEADER = struct.Struct(">IBBHQQQQI")
ROW = struct.Struct(">BBHIQQQ")
REPLIES = {pb.MSG_WELCOME: pb.Welcome, pb.MSG_REFUSED: pb.Refused, pb.MSG_RING: pb.Ring, pb.MSG_STATUS: pb.Status,
           pb.MSG_RESPONSE: pb.Response, pb.MSG_SCAN_PAGE: pb.ScanPage, pb.MSG_FOLLOWED: pb.Followed}
TIMEOUT_S = 20
RETRIED = (pb.STATUS_UNAVAILABLE, pb.STATUS_TIMEOUT, pb.STATUS_OVERLOADED, pb.STATUS_WRONG_RING, pb.STATUS_AGAIN)


class Failure(Exception):
    """The argument is the name of a StatusCode."""


def expand(flags, raw_size, stored):
    return lz4.block.decompress(stored, uncompressed_size=raw_size) if flags & pb.ROW_LZ4 else stored


class Clock:
    def __init__(self):
        self.origin = secrets.randbits(64) | 1
        self.highest = 0

    def set(self, wall_ms):
        self.offset_ms = wall_ms - time.monotonic_ns() // 1_000_000

    def observe(self, hlc):
        self.highest = max(self.highest, hlc)

    def next(self):
        self.highest = max((self.offset_ms + time.monotonic_ns() // 1_000_000) << 16, self.highest + 1)
        return self.highest


class Connection:
    def __init__(self, address, clock, tls_dir=None, cluster=b""):
        self.clock, self.last_id = clock, 0
        self.socket = socket.create_connection(address, TIMEOUT_S)
        if tls_dir:
            context = ssl.create_default_context(cafile=f"{tls_dir}/authority.pem")
            context.check_hostname = False
            context.load_cert_chain(f"{tls_dir}/cert.pem", f"{tls_dir}/key.pem")
            self.socket = context.wrap_socket(self.socket)
            if ("URI", "gureum:member") not in self.socket.getpeercert()["subjectAltName"]:
                raise Failure("STATUS_NOT_MEMBER")
        self.input = self.socket.makefile("rb")
        self.value_max_bytes = self.call(pb.MSG_HELLO, pb.Hello(cluster=cluster))[0].value_max_bytes

    def send(self, kind, request_id, body, payload=b""):
        data = body.SerializeToString()
        header = HEADER.pack(40 + len(data) + len(payload), 1, kind, 0, request_id, 0, 0, 0, len(data))
        self.socket.sendall(header + data + payload)

    def read(self, size):
        data = self.input.read(size)
        if len(data) < size:
            raise ConnectionError("the node closed the connection")
        return data

    def receive(self):
        """Returns the next frame's request id, body and payload."""
        length, _, kind, _, request_id, _, _, hlc, body_size = HEADER.unpack(self.read(HEADER.size))
        body, payload = REPLIES[kind].FromString(self.read(body_size)), self.read(length - 40 - body_size)
        self.clock.observe(hlc)
        if kind == pb.MSG_WELCOME:
            self.clock.set(body.wall_ms)
        if kind == pb.MSG_REFUSED:
            raise Failure(pb.StatusCode.Name(body.status))
        return request_id, body, payload

    def call(self, kind, body, payload=b""):
        self.last_id += 1
        self.send(kind, self.last_id, body, payload)
        while True:
            request_id, reply, payload = self.receive()
            if request_id == self.last_id:
                return reply, payload


class Client:
    """Sends one request at a time, and moves to the next node when a request fails."""

    def __init__(self, addresses, tls_dir=None):
        self.addresses, self.tls_dir = list(addresses), tls_dir
        self.clock, self.connection = Clock(), None
        status, _ = self.call(pb.MSG_STATUS_GET, pb.Nothing())
        self.members = [(m.addr.host.decode(), m.addr.port) for m in status.members]
        self.addresses += [a for a in self.members if a not in self.addresses]

    def call(self, kind, body, payload=b""):
        status, unknown = pb.STATUS_NO_NODE, False
        for attempt in range(3 * len(self.addresses)):
            try:
                self.connection = self.connection or Connection(self.addresses[0], self.clock, self.tls_dir)
                if len(payload) > self.connection.value_max_bytes:
                    raise Failure("STATUS_TOO_LARGE")
                reply, value = self.connection.call(kind, body, payload)
                status = getattr(reply, "status", pb.STATUS_OK)
                if status not in RETRIED:
                    return reply, value
                unknown |= status == pb.STATUS_TIMEOUT or getattr(reply, "asked", 0) > 0
            except OSError:
                unknown |= self.connection is not None
            if unknown and kind == pb.MSG_REQUEST and body.op == pb.OP_UPDATE:
                body.flags |= pb.REQ_AGAIN
            self.connection = None
            self.addresses.append(self.addresses.pop(0))
            time.sleep(0.02 * attempt)
        raise Failure(pb.StatusCode.Name(pb.STATUS_TIMEOUT if unknown else status))

    def request(self, value=b"", **fields):
        """Returns the response and its value, which is None if the key does not exist."""
        if not 1 <= len(fields["key"]) <= 4096:
            raise Failure("STATUS_INVALID")
        reply, payload = self.call(pb.MSG_REQUEST, pb.Request(timeout_us=TIMEOUT_S * 900_000, **fields), value)
        self.clock.observe(reply.row.hlc)
        if reply.status == pb.STATUS_NOT_FOUND:
            return reply, None
        if reply.status != pb.STATUS_OK:
            raise Failure(pb.StatusCode.Name(reply.status))
        return reply, expand(reply.row.flags, reply.row.raw_size, payload) if payload else b""

    def new_row(self, value, ttl_ms=0):
        hlc, size = self.clock.next(), len(value or b"")
        return pb.Row(kind=pb.ROW_REGISTER, flags=pb.ROW_TOMBSTONE if value is None else 0, raw_size=size,
                      payload_size=size, hlc=hlc, origin=self.clock.origin, expires_hlc=ttl_ms and hlc + (ttl_ms << 16))

    def get(self, key, flags=0):
        return self.request(op=pb.OP_GET, key=key, flags=flags)[1]

    def put(self, key, value, ttl_ms=0, flags=0):
        """The value None deletes the key."""
        if flags & pb.REQ_STRICT:
            self.request(op=pb.OP_STAMP, key=key, flags=flags)
        self.request(value or b"", op=pb.OP_PUT, key=key, flags=flags, row=self.new_row(value, ttl_ms))

    def update(self, key, value=b"", **update):
        return self.request(value, op=pb.OP_UPDATE, key=key, row=self.new_row(value), update=pb.Update(**update))

    def step(self, key, what, value=b"", **lock):
        """Sends one step of a transaction, and returns the response."""
        return self.request(value, op=pb.OP_UPDATE, key=key, row=self.new_row(value), update=pb.Update(what=what),
                            lock=pb.LockRequest(**lock))[0]

    def lock(self, key, value, txn_hlc, **primary):
        """Returns the lock id, as the fields of a LockRequest."""
        reply = self.step(key, pb.UPDATE_LOCK, value, txn_hlc=txn_hlc, txn_origin=self.clock.origin,
                          intent=pb.LOCK_INTENT_PUT, waits=True, **primary)
        return dict(id_hlc=reply.lock_hlc, id_origin=reply.lock_origin)

    def commit(self, key, lock, secondaries):
        record = b"".join(struct.pack(">QQI", i["id_hlc"], i["id_origin"], len(k)) + k for k, i in secondaries.items())
        self.step(key, pb.UPDATE_COMMIT, record, **lock)

    def operate(self, key, argument=b"", row=None, flags=0, **operation):
        """Sends a write of a counter or set once, to the current node, and returns the reply's number."""
        request = pb.Request(op=pb.OP_CAUSAL, key=key, flags=flags, row=row or self.new_row(argument),
                             operation=pb.Operation(**operation), timeout_us=TIMEOUT_S * 900_000)
        reply, _ = self.connection.call(pb.MSG_REQUEST, request, argument)
        self.clock.observe(reply.row.hlc)
        if reply.status != pb.STATUS_OK:
            raise Failure(pb.StatusCode.Name(reply.status))
        return reply.number

    def keys(self, prefix, limit=0):
        page = pb.ScanPage()
        while not page.done:
            page, _ = self.call(pb.MSG_SCAN, pb.Scan(prefix=prefix, after=page.next, limit=limit, strict_complete=True))
            if page.status != pb.STATUS_OK:
                raise Failure(pb.StatusCode.Name(page.status))
            yield from (entry.key for entry in page.entries)


def watch(connection, prefix):
    """Yields (key, version, value) for each row of one node, and None once the listing is complete."""
    _, ring = connection.call(pb.MSG_RING_GET, pb.Nothing())
    everything = b"\xff" * (int.from_bytes(ring[28:32], "big") // 8)

    def send(**fields):
        connection.send(pb.MSG_FOLLOW, connection.last_id + 1, pb.Follow(follower=1, **fields))

    send(step=pb.FOLLOW_BEGIN, prefix=prefix, partitions=everything, lists=everything)
    while True:
        request_id, reply, rows = connection.receive()
        if request_id == 0:
            continue
        if reply.status != pb.STATUS_OK:
            raise Failure(pb.StatusCode.Name(reply.status))
        at = 0
        while at < len(rows):
            key_size, row_size = struct.unpack_from(">II", rows, at)
            row_at = at + 8 + key_size
            key, at = rows[at + 8:row_at], row_at + row_size
            _, flags, _, raw_size, hlc, origin, _ = ROW.unpack_from(rows, row_at)
            value = None if flags & pb.ROW_TOMBSTONE else expand(flags, raw_size, rows[row_at + ROW.size:at])
            yield key, (hlc, origin), value
        if reply.step == pb.FOLLOW_CHANGES:
            send(step=pb.FOLLOW_TAKEN, taken=reply.told)
        elif reply.done:
            yield None
        elif reply.step != pb.FOLLOW_TAKEN:
            send(step=pb.FOLLOW_LIST, after=reply.next)
