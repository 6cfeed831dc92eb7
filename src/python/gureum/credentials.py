"""Client files, which `gureum grant` writes, and revocation lists."""
from __future__ import annotations

import base64
import contextlib
import functools
import os
import re
import struct
import sys
import time
import warnings
from collections.abc import Mapping

from .errors import Invalid

FILE_MAX_BYTES = 4 << 20
EXPIRY_WARNING_S = 30 * 86400
ACL_USER, ACL_OWN_GROUP, ACL_GROUP = 2, 4, 8
DER_INTEGER, DER_SEQUENCE = 0x02, 0x30


def read_client_file(path: str) -> dict[str, str]:
    """Returns the file's settings. The first line with a name counts."""
    try:
        with open(path, encoding="utf-8-sig", errors="replace") as file:
            text = file.read(FILE_MAX_BYTES)
    except OSError as error:
        raise Invalid(f"cannot read the client file {path}: {error.strerror}") from None
    settings = dict(reversed(re.findall(r"(?m)^(\w+)[ \t]*=[ \t]*(.*?)[ \t]*$", text)))
    if not settings.get("gateways") or not settings.get("user"):
        cause = ("it is empty" if not text.strip() else "it is UTF-16 or binary, but must be UTF-8" if "\0" in text else
                 f"it has no line '{'user' if settings.get('gateways') else 'gateways'} = ...'")
        raise Invalid(f"{path} is not a client file: {cause}; copy the file that `gureum grant` wrote")
    if others_can_read(path):
        raise Invalid(f"{path} is readable by other users; run chmod 600 on it")
    # Times in this format sort as text.
    if "" < settings.get("expires", "") < time.strftime("%Y-%m-%dT%H:%M:%SZ",
                                                        time.gmtime(time.time() + EXPIRY_WARNING_S)):
        warnings.warn(f"the certificate in {path} expires at {settings['expires']}; replace the file with a new one "
                      "from `gureum grant`", stacklevel=1)
    return {name: value for name, value in settings.items() if value}


def others_can_read(path: str) -> bool:
    """A group or an ACL counts only if it admits another user, since Kubernetes and systemd deliver secrets so."""
    if sys.platform == "win32":
        return False
    import pwd
    status = os.stat(path)
    if status.st_mode & 0o007 or not status.st_mode & 0o070:
        return bool(status.st_mode & 0o007)
    acl: list[tuple[int, ...]] = [(ACL_OWN_GROUP, 7, 0)]
    with contextlib.suppress(OSError, AttributeError):  # Only Linux has getxattr.
        acl = list(struct.iter_unpack("<HHI", os.getxattr(path, "system.posix_acl_access")[4:]))
    readers = {(ACL_GROUP, status.st_gid) if tag == ACL_OWN_GROUP else (tag, number)
               for tag, bits, number in acl if bits & status.st_mode >> 3}
    return any((ACL_USER, user.pw_uid) in readers or
               any((ACL_GROUP, group) in readers for group in os.getgrouplist(user.pw_name, user.pw_gid))
               for user in pwd.getpwall() if user.pw_uid not in (0, status.st_uid, os.geteuid()))


class Revocations:
    """The certificates that some files revoke. `files` maps each path to whether it must hold a list, if it exists.

    OpenSSL's own check would refuse every gateway if a list has expired or is ahead of the local clock, if one trusted
    CA has no list, or if a CA lacks the key usage cRLSign. The lists' signatures are not checked: the files are as
    trusted as the CA's, and an entry can only refuse a gateway.
    """

    def __init__(self, files: Mapping[str, bool]) -> None:
        self._files, self._read_at = {os.path.abspath(path): is_list for path, is_list in files.items()}, 0.0
        self._revoked: set[tuple[bytes, bytes]] = set()
        if problems := self._read():
            raise Invalid(f"{problems[0]}; copy the file again from the machine with the CA")

    def includes(self, certificate: bytes) -> bool:
        if time.monotonic() > self._read_at + 1:
            self._read()  # A file that is being replaced must not fail a request. Earlier revocations stay in force.
        return bool(self._revoked) and issuer_and_serial(certificate) in self._revoked

    def _read(self) -> list[str]:
        problems = []
        for path, is_list in self._files.items():
            try:
                with open(path, encoding="ascii", errors="replace") as file:
                    lists = file.read().split("-----BEGIN X509 CRL-----")[1:]
                self._revoked.update(*map(revoked_by, lists))
                if is_list and not lists:
                    raise ValueError
            except FileNotFoundError:
                pass  # A list may be named before the first certificate is revoked.
            except OSError as error:
                problems.append(f"cannot read the revocation list {path}: {error.strerror}")
            except (ValueError, IndexError):
                problems.append(f"{path} is damaged: it has no valid revocation list in PEM format")
        self._read_at = time.monotonic()
        return problems


def der_fields(data: bytes, tag: int) -> list[bytes]:
    """Returns the contents of those consecutive DER values that have this tag."""
    fields, at = [], 0
    while at < len(data):
        start, length = at + 2, data[at + 1]
        if length & 0x80:
            start += length & 0x7F
            length = int.from_bytes(data[at + 2:start], "big")
        if start + length > len(data):
            raise ValueError
        fields += [data[start:start + length]] if data[at] == tag else []
        at = start + length
    return fields


def signed_part(der: bytes) -> bytes:
    """In a certificate and in a list (RFC 5280), its first two sequences are the algorithm and the issuer."""
    return der_fields(der_fields(der, DER_SEQUENCE)[0], DER_SEQUENCE)[0]


@functools.lru_cache
def issuer_and_serial(certificate: bytes) -> tuple[bytes, bytes]:
    signed = signed_part(certificate)
    return der_fields(signed, DER_SEQUENCE)[1], der_fields(signed, DER_INTEGER)[0]


@functools.lru_cache(8)
def revoked_by(pem: str) -> set[tuple[bytes, bytes]]:
    _, issuer, *entries = der_fields(signed_part(base64.b64decode(pem[:pem.index("-----END")])), DER_SEQUENCE)
    return {(issuer, der_fields(entry, DER_INTEGER)[0]) for entry in der_fields(b"".join(entries), DER_SEQUENCE)}
