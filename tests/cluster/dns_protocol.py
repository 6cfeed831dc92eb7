"""The client and the secondary of dns_protocol_test.sh. Prints TAP.

usage: dns_protocol.py PORT SECONDARY_PORT DEFAULT_SERVER_PORT"""
import socket
import struct
import sys
import threading
import time

import dns.edns
import dns.flags
import dns.message
import dns.name
import dns.query
import dns.rcode
import dns.rrset
import dns.update

SERVER = ("127.0.0.2", int(sys.argv[1]))
SECONDARY = ("127.0.0.4", int(sys.argv[2]))
DEFAULT_SERVER = ("127.0.0.1", int(sys.argv[3]))  # This server has no --udp-max.
ZONE = dns.name.from_text("example.lab")
TIMEOUT_S = 60
IDLE_S = 10  # The server closes an idle connection after this time.


def equals(text, expected, found):
    failure = f"not ok - {text}\n# expected: {expected}\n# found: {found}"
    print(f"ok - {text}" if expected == found else failure, flush=True)


def udp(message, source="127.0.0.1"):
    return dns.query.udp(message, SERVER[0], TIMEOUT_S, SERVER[1], source, one_rr_per_rrset=True)


def connect(source="127.0.0.1"):
    return socket.create_connection(SERVER, TIMEOUT_S, (source, 0))


def send(connection, message):
    wire = message.to_wire()
    connection.sendall(struct.pack(">H", len(wire)) + wire)


def receive(stream):
    length, = struct.unpack(">H", stream.read(2))
    return dns.message.from_wire(stream.read(length), one_rr_per_rrset=True)


def tcp(message, source="127.0.0.1"):
    """Returns a one-message answer. A second query makes sure that the server has seen the first one acknowledged."""
    with connect(source) as connection, connection.makefile("rb") as stream:
        send(connection, message)
        answer = receive(stream)
        send(connection, dns.message.make_query(ZONE, "SOA"))
        receive(stream)
        return answer


def update(*records):
    message = dns.update.UpdateMessage(ZONE)
    for record in records:
        message.add(*record)
    return message


def change(*records):
    assert tcp(update(*records)).rcode() == dns.rcode.NOERROR


def serial():
    return udp(dns.message.make_query(ZONE, "SOA")).answer[0][0].serial


def ixfr(base):
    message = dns.message.make_query(ZONE, "IXFR")
    message.authority.append(dns.rrset.from_text(ZONE, 0, "IN", "SOA", f". . {base} 0 0 0 0"))
    return message


def outline(answer):
    """The serial of each SOA record, and the data of each other record."""
    return [getattr(rrset[0], "serial", None) or rrset[0].to_text() for rrset in answer.answer]


def test_updates():
    large = update(*[("large", 60, "TXT", f"{i:060}") for i in range(200)])
    equals("a large update over UDP succeeds", dns.rcode.NOERROR, udp(large).rcode())
    equals("with all its records", 200, len(tcp(dns.message.make_query("large.example.lab", "TXT")).answer))

    with connect() as connection, connection.makefile("rb") as stream:
        send(connection, update(("half", 60, "A", "192.0.2.1")))
        connection.shutdown(socket.SHUT_WR)
        equals("an update followed by a half-close is answered", dns.rcode.NOERROR, receive(stream).rcode())
        equals("and then the server closes", b"", stream.read())

    before = serial()
    change(("@", 60, "SOA", f"ns hostmaster {before - 1} 3600 600 86400 60"))
    equals("an SOA record with a lower serial is ignored", before, serial())

    change(("_sip._udp.pbx", 60, "SRV", "0 0 5060 ns.example.lab."),
           ("pbx", 60, "NAPTR", '100 10 "s" "SIP+D2U" "" _sip._udp.pbx.example.lab.'))
    equals("compressed names in an update are expanded", ['100 10 "s" "SIP+D2U" "" _sip._udp.pbx.example.lab.'],
           outline(udp(dns.message.make_query("pbx.example.lab", "NAPTR"))))


def udp_records(name: str, payload: int, server: tuple[str, int] = SERVER) -> object:
    query = dns.message.make_query(name, "TXT", use_edns=0 if payload else -1, payload=payload or None)
    answer = dns.query.udp(query, server[0], TIMEOUT_S, server[1], one_rr_per_rrset=True)
    return "truncated" if answer.flags & dns.flags.TC else len(answer.answer)


def test_udp_size() -> None:
    for count in 10, 20, 250, 300:  # Each record takes 73 bytes of a response.
        change(*[(f"n{count}", 60, "TXT", f"{i:060}") for i in range(count)])
    equals("--udp-max allows a large response", 250, udp_records("n250.example.lab", 65535))
    equals("but none above that size", "truncated", udp_records("n300.example.lab", 65535))
    equals("nor above the client's size", "truncated", udp_records("n250.example.lab", 8192))
    equals("nor above 512 bytes without EDNS", "truncated", udp_records("n10.example.lab", 0))
    deadline = time.monotonic() + TIMEOUT_S
    while not udp_records("n20.example.lab", 8192, DEFAULT_SERVER) and time.monotonic() < deadline:
        time.sleep(0.05)
    equals("the default limit is 1,232 bytes", "truncated", udp_records("n20.example.lab", 8192, DEFAULT_SERVER))


def cookie_query(cookie):
    message = dns.message.Message()
    message.use_edns(options=[dns.edns.GenericOption(dns.edns.COOKIE, cookie)] if cookie else [])
    answer = udp(message)
    return answer.rcode(), b"".join(option.to_wire() for option in answer.options)


def test_cookies():
    rcode, cookie = cookie_query(b"12345678")
    equals("a query without a question gets a cookie", (dns.rcode.NOERROR, b"12345678", 24),
           (rcode, cookie[:8], len(cookie)))
    equals("the cookie is valid", dns.rcode.NOERROR, cookie_query(cookie)[0])
    equals("a wrong server cookie is reported", dns.rcode.BADCOOKIE, cookie_query(cookie[:16] + bytes(8))[0])
    equals("without a cookie, a question is required", dns.rcode.FORMERR, cookie_query(None)[0])


def test_rotation():
    addresses = {"192.0.2.1", "192.0.2.2", "192.0.2.3"}
    change(*[("pool", 60, "A", address) for address in addresses])
    for ask in udp, tcp:
        first = {outline(ask(dns.message.make_query("pool.example.lab", "A")))[0] for _ in range(50)}
        equals(f"each address comes first in some answers over {ask.__name__}", addresses, first)
    transfers = {str(outline(tcp(dns.message.make_query(ZONE, "AXFR")))) for _ in range(5)}
    equals("transfers do not rotate", 1, len(transfers))


def test_ixfr():
    old = tcp(dns.message.make_query(ZONE, "AXFR"), "127.0.0.4").answer[0][0].serial
    equals("a current secondary gets the SOA record alone", [old], outline(tcp(ixfr(old), "127.0.0.4")))
    change(("ixfr", 60, "A", "192.0.2.9"))
    new = serial()
    difference = [new, old, new, "192.0.2.9", new]
    equals("a secondary gets the difference over UDP", difference, outline(udp(ixfr(old), "127.0.0.4")))
    equals("and over TCP", difference, outline(tcp(ixfr(old), "127.0.0.4")))
    equals("a client with that serial from elsewhere is sent to TCP", [new], outline(udp(ixfr(old), "127.0.0.5")))
    equals("where it gets the whole zone", outline(tcp(dns.message.make_query(ZONE, "AXFR"))),
           outline(tcp(ixfr(old), "127.0.0.5")))

    with connect("127.0.0.6") as connection:
        send(connection, dns.message.make_query(ZONE, "AXFR"))
        connection.recv(1)
    change(("ixfr", 60, "A", "192.0.2.10"))
    equals("an abandoned transfer is no base for a difference", [serial()], outline(udp(ixfr(new), "127.0.0.6")))


def next_notify(secondary, unless_id=None):
    while True:
        wire, source = secondary.recvfrom(512)
        message = dns.message.from_wire(wire)
        if message.question[0].name == ZONE and message.id != unless_id:
            return message, source


def test_notify():
    with socket.socket(type=socket.SOCK_DGRAM) as secondary, socket.socket(type=socket.SOCK_DGRAM) as neighbour:
        secondary.settimeout(TIMEOUT_S)
        change(("notify", 60, "TXT", "1"))
        secondary.bind(SECONDARY)
        neighbour.bind((SECONDARY[0], 0))
        first, source = next_notify(secondary)
        equals("NOTIFY comes from the listening address", SERVER[0], source[0])

        change(("notify", 60, "TXT", "2"))
        second, _ = next_notify(secondary, first.id)
        secondary.sendto(dns.message.make_response(first).to_wire(), source)
        neighbour.sendto(dns.message.make_response(second).to_wire(), source)
        udp(dns.message.make_query(ZONE, "SOA"), SECONDARY[0])
        equals("a stale answer, another port's answer and an SOA query do not end the retries",
               [second.id] * 2, [next_notify(secondary)[0].id for _ in range(2)])

        change(("notify", 60, "TXT", "3"))
        refusal = dns.message.make_response(next_notify(secondary, second.id)[0])
        refusal.set_rcode(dns.rcode.REFUSED)
        secondary.sendto(refusal.to_wire(), source)
        serial()  # The server has now read the answer, so only earlier retries can be queued.
        secondary.settimeout(0.1)
        while is_notified(secondary):
            pass
        secondary.settimeout(4)
        equals("the secondary's answer ends the retries", False, is_notified(secondary))


def is_notified(secondary):
    try:
        return bool(next_notify(secondary))
    except TimeoutError:
        return False


def begin_slow_transfer():
    connection = socket.socket()
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
    connection.settimeout(TIMEOUT_S)
    connection.connect(SERVER)
    send(connection, dns.message.make_query("large.lab", "AXFR"))
    connection.recv(1, socket.MSG_PEEK)
    return connection


def read_slowly(connection, counts):
    """Reads a message per second until well after the idle time, and then the rest."""
    with connection, connection.makefile("rb") as stream:
        while sum(counts) < 1003 and len(prefix := stream.read(2)) == 2:
            counts.append(int.from_bytes(stream.read(int.from_bytes(prefix, "big"))[6:8], "big"))
            if len(counts) <= IDLE_S + 3:
                time.sleep(1)


def main():
    counts = []
    reader = threading.Thread(target=read_slowly, args=(begin_slow_transfer(), counts))
    reader.start()
    crowd = [connect() for _ in range(12)]
    for test in test_updates, test_cookies, test_rotation, test_ixfr, test_notify, test_udp_size:
        test()
    reader.join()
    equals("a slow transfer outlasts the idle time and the connection limit", 1003, sum(counts))
    equals("idle connections are closed", [b""] * len(crowd), [connection.recv(1) for connection in crowd])


main()
