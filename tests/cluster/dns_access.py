"""TSIG keys, their policy, the log and the metrics of one kvdns. Prints TAP. dns_access_test.sh starts the server."""
import base64
import hashlib
import hmac
import json
import os
import signal
import socket
import struct
import sys
import time
import urllib.request

import dns.message
import dns.name
import dns.query
import dns.rcode
import dns.tsig
import dns.update
import dns.xfr

PORT, METRICS, PID = map(int, sys.argv[1:4])
FOLDER = sys.argv[4]
SECRET = "//IzNDU2Nzg5MDEyMzQ1NjEyMzQ1Njc4OTAxMjM0NTY="
WAIT_S = 60


def expect(text, wanted, found):
    print(f"ok - {text}" if wanted == found else f"not ok - {text}\n# {wanted!r} != {found!r}")


def events(name):
    with open(f"{FOLDER}/dns.log") as log:
        return [line for line in map(json.loads, log) if line["event"] == name]


def update(key, *changes, zone="example.lab", algorithm="hmac-sha256", secret=SECRET):
    message = dns.update.Update(zone, keyring=key and dns.tsig.Key(key, secret, algorithm))
    for action, *words in changes:
        getattr(message, action)(*words)
    try:
        return dns.rcode.to_text(dns.query.tcp(message, "127.0.0.1", WAIT_S, PORT).rcode())
    except dns.tsig.PeerError as error:
        return type(error).__name__


def transfer(key, zone):
    try:
        list(dns.query.xfr("127.0.0.1", zone, port=PORT, keyring=dns.tsig.Key(key, SECRET), timeout=WAIT_S))
        return "NOERROR"
    except dns.xfr.TransferError as error:
        return dns.rcode.to_text(error.rcode)


def truncated(key, length):
    """Signs by hand, because dnspython cannot truncate a MAC. Returns the response code and the TSIG error."""
    wire = dns.update.Update("example.lab").to_wire()
    name, algorithm = dns.name.from_text(key).to_wire(), dns.name.from_text("hmac-sha256").to_wire()
    clock = struct.pack("!HIH", 0, int(time.time()), 300)
    signed = wire + name + struct.pack("!HI", 255, 0) + algorithm + clock + bytes(4)
    mac = (hmac.digest(base64.b64decode(SECRET), signed, hashlib.sha256) + bytes(8))[:length]
    data = algorithm + clock + struct.pack("!H", length) + mac + wire[:2] + bytes(4)
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.settimeout(WAIT_S)
        record = name + struct.pack("!HHIH", 250, 255, 0, len(data)) + data
        client.sendto(wire[:10] + b"\0\1" + wire[12:] + record, ("127.0.0.1", PORT))
        response = client.recv(2000)
    return dns.rcode.to_text(response[3] & 15), struct.unpack("!H", response[-4:-2])[0] if response[11] else None


def reload(file, old, new, event):
    with open(f"{FOLDER}/{file}") as source:
        text = source.read()
    with open(f"{FOLDER}/{file}", "w") as target:
        target.write(text.replace(old, new))
    before, deadline = len(events(event)), time.monotonic() + WAIT_S
    os.kill(PID, signal.SIGHUP)
    while len(events(event)) == before and time.monotonic() < deadline:
        time.sleep(0.02)
    return events(event)[before]["text"]


CHALLENGE = ("add", "_acme-challenge.WWW", 60, "TXT", "token")
expect("a key makes the change that it is granted", "NOERROR", update("acme", CHALLENGE))
line = events("update")[-1]
expect("the log names key, client, result and change",
       ("acme", "127.0.0.1", "NOERROR", "add _acme-challenge.www.example.lab TXT"),
       (line["key"], line["client"].split(":")[0], line["result"], line["changes"]))
for what, change in {"another type": ("add", "_acme-challenge", 60, "A", "192.0.2.1"),
                     "another name": ("add", "www", 60, "TXT", "x"),
                     "all types of its name": ("delete", "_acme-challenge.www"),
                     "the zone's NS records": ("replace", "@", 60, "NS", "other.lab.")}.items():
    expect(f"the key cannot change {what}", "REFUSED", update("acme", CHALLENGE, change))
expect("the refusal names the change", "the policy does not let this key delete example.lab NS",
       events("update_refused")[-1]["reason"])
expect("the key cannot change another zone", "REFUSED", update("acme", CHALLENGE, zone="other.lab"))
expect("the key cannot transfer, even from loopback", "REFUSED", transfer("acme", "example.lab"))
expect("a transfer key gets only its zone", ["NOERROR", "REFUSED"],
       [transfer("copy", zone) for zone in ("example.lab", "other.lab")])
expect("refused transfers are logged", ["acme", "copy"], [line["key"] for line in events("transfer_refused")])
expect("a transfer key cannot update", "REFUSED", update("copy", CHALLENGE))
expect("an unsigned update is refused", "REFUSED", update(None, CHALLENGE))
expect("a wrong secret is refused", "PeerBadSignature", update("acme", CHALLENGE, secret="MTIz"))
expect("the wrong secret is logged", ["acme"], [line["key"] for line in events("bad_signature")])
expect("an hmac-md5 key works", "NOERROR", update("old", CHALLENGE, algorithm=dns.tsig.HMAC_MD5))
expect("the hmac-md5 key causes a warning", ["old"], [line["key"] for line in events("weak_key")])

expect("a MAC may be as short as its key allows", ("NOERROR", 0), truncated("short", 16))
expect("the algorithm may name the truncation", "NOERROR", update("short", CHALLENGE, algorithm="hmac-sha256-128"))
expect("a shorter MAC than the key allows gets BADTRUNC", ("NOTAUTH", 22), truncated("acme", 16))
expect("a MAC of an impossible length is malformed", [("FORMERR", None)] * 3,
       [truncated("short", n) for n in (0, 15, 33)])

expect("a mistake in the policy is reported with its line", True,
       "line 2: 'TXY'" in reload("policy", "TXT", "TXY", "reload_failed"))
expect("the previous policy stays in use", "NOERROR", update("acme", CHALLENGE))
reload("policy", "TXY", "A", "sighup")
expect("a narrowed policy takes effect", "REFUSED", update("acme", CHALLENGE))
reload("keys", '"old"', '"new"', "sighup")
expect("a removed key stops working, although the policy names it", "PeerBadKey",
       update("old", CHALLENGE, algorithm=dns.tsig.HMAC_MD5))

dns.query.udp(dns.message.make_query("none.example.lab", "AAAA"), "127.0.0.1", WAIT_S, PORT)
opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
page = opener.open(f"http://127.0.0.1:{METRICS}/metrics").read().decode()
series = dict(line.removeprefix("gureum_dns_").split() for line in page.splitlines() if line[0] != "#")
for name, value in {'queries_total{type="AAAA",result="NXDOMAIN"}': 1, 'updates_total{result="REFUSED"}': 8,
                    'updates_total{result="NOERROR"}': 5, 'transfers_total{type="AXFR",result="REFUSED"}': 2,
                    'transfers_total{type="AXFR",result="NOERROR"}': 1, "loaded": 1}.items():
    expect(f"the metrics count {name}", str(value), series.get(name))
with open(sys.argv[5]) as manual:
    text = manual.read()
expect("the manual lists every series", [],
       [name for name in series if f"`gureum_dns_{name.split('{')[0]}`" not in text])
