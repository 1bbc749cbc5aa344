# SPDX-License-Identifier: MIT
"""Reads a TLS directory, and checks a member's certificate."""

from __future__ import annotations

import base64
import contextlib
import functools
import re
import ssl
import sys
from pathlib import Path
from typing import Any
from urllib.parse import unquote

from .threads import _tls_guard


def _blocks(pem: bytes, label: bytes) -> list[bytes]:
    return [base64.b64decode(text) for text in re.findall(
        b"-----BEGIN %s-----([^-]*)" % label, pem)]


def _items(der: bytes, tag: int | None = None) -> list[bytes]:
    """Returns the contents of consecutive DER values, or of those with a tag.
    OpenSSL must have accepted the bytes."""
    items, at = [], 0
    while at < len(der):
        start, size = at + 2, der[at + 1]
        if size > 0x80:
            start += size - 0x80
            size = int.from_bytes(der[at + 2:start], "big")
        if start + size > len(der):
            raise ValueError("a certificate or revocation list is cut short")
        if tag in (None, der[at]):
            items.append(der[start:start + size])
        at = start + size
    return items


class _Signed:
    """A certificate or a revocation list (RFC 5280, 4.1 and 5.1)."""

    def __init__(self, der: bytes) -> None:
        self.body = _items(_items(der)[0])[0]
        self.sequences = _items(self.body, 0x30)
        self.issuer = self.name(1)

    def name(self, index: int) -> bytes:
        """Names are equal whatever their case, spaces and type of string."""
        values = [_items(pair)[1] for part in _items(self.sequences[index])
                  for pair in _items(part)]
        return b"".join(b"/".join(values).replace(b"\0", b"").lower().split())

    def may_have_issued(self, other: _Signed) -> bool:
        key_id = re.search(rb"(?s)\x55\x1d\x23\x04.\x30.\x80\x14(.{20})",
                           other.body)  # the authority key identifier
        if key_id and key_id[1] not in self.body:
            return False
        return self.name(3) == other.issuer

    def allows_intermediates(self) -> bool:
        return b"\x30\x06\x01\x01\xff\x02\x01\x00" not in self.body  # pathlen 0

    def serial(self) -> bytes:
        return _items(self.body, 0x02)[0]

    def revoked_serials(self) -> list[bytes]:
        return [_items(entry)[0] for entries in self.sequences[2:]
                for entry in _items(entries)]


def _note_chain(link: Any, direction: str, _version: int, content: int,
                kind: int, data: bytes) -> None:
    """Reads the message Certificate (RFC 8446, 4.4.2), because Python 3.9 has
    no other way to a peer's intermediates."""
    if (direction, content, kind) == ("read", 22, 11):
        link.chain, at = [], 8
        while at < len(data):
            end = at + 3 + int.from_bytes(data[at:at + 3], "big")
            link.chain.append(data[at + 3:end])
            at = end + 2 + int.from_bytes(data[end:end + 2], "big")


def _name_in(der: bytes) -> str:
    """Returns the last part of the URI urn:luaraft:CLUSTER:ROLE:NAME."""
    head = re.search(rb"(?s)\x86(?:\x82(..)|\x81?(.))(?=urn:luaraft:)", der)
    if not head:
        return ""
    uri = der[head.end():][:int.from_bytes(head[1] or head[2], "big")]
    return unquote(uri.decode("latin1").rpartition(":")[2])


class _Tls:
    """The files of a TLS directory. OpenSSL would demand a current revocation
    list of every issuer. luaraft does not, so this class reads the lists."""

    def __init__(self, path: Path, own: bytes, ca: bytes, crl: bytes) -> None:
        der = b"".join(_blocks(own, b"CERTIFICATE")[:1])
        cluster = re.search(rb"urn:luaraft:[!-9;-~]+:", der)
        if not cluster:
            raise ValueError(f"{path}: expected a URI urn:luaraft:CLUSTER:...")
        self.path, self.prefix = path, unquote(cluster[0].decode()) + "member:"
        self.own_name = _name_in(der)
        self.context = self.new_context(ssl.PROTOCOL_TLS_CLIENT)
        self.has_wrong_list = bool(crl) and self.has_forged_list()
        self.authorities = [_Signed(der) for der in _blocks(ca, b"CERTIFICATE")]
        self.revoked: set[tuple[bytes, bytes]] = set()
        for listed in map(_Signed, _blocks(crl, b"X509 CRL")):
            self.revoked.update((listed.issuer, serial)
                                for serial in listed.revoked_serials())
            if not any(one.allows_intermediates() or one.may_have_issued(listed)
                       for one in self.authorities):
                self.has_wrong_list = True
        if self.revoked and sys.version_info < (3, 10):
            setattr(self.context, "_msg_callback", _note_chain)

    def new_context(self, protocol: Any) -> ssl.SSLContext:
        if not ssl.HAS_TLSv1_3:
            raise ValueError("expected a Python with TLS 1.3, got one with"
                             f" {ssl.OPENSSL_VERSION}; install another, such as"
                             " that of python.org or Homebrew")
        context = ssl.SSLContext(protocol)
        context.minimum_version = ssl.TLSVersion.TLSv1_3
        context.check_hostname = False  # a member is known by its URI
        context.verify_flags |= 0x80000  # PARTIAL_CHAIN; 3.9 lacks the name
        context.load_cert_chain(self.path, self.path.with_suffix(".key"))
        context.load_verify_locations(self.path.with_name("ca.crt"))
        return context

    def has_forged_list(self) -> bool:
        """Python checks signatures only in a handshake. So the client shows
        its certificate to itself, which checks the lists of its issuers."""
        client = self.new_context(ssl.PROTOCOL_TLS_CLIENT)
        judge = self.new_context(ssl.PROTOCOL_TLS_SERVER)
        client.verify_mode, judge.verify_mode = ssl.CERT_NONE, ssl.CERT_REQUIRED
        judge.load_verify_locations(self.path.with_name("revoked.crl"))
        judge.verify_flags |= ssl.VERIFY_CRL_CHECK_CHAIN
        judge.verify_flags |= 0x200000  # NO_CHECK_TIME
        up, down = ssl.MemoryBIO(), ssl.MemoryBIO()
        sides = [client.wrap_bio(down, up), judge.wrap_bio(up, down, True)]
        try:
            for side in sides * 2:
                with contextlib.suppress(ssl.SSLWantReadError):
                    side.do_handshake()
        except ssl.SSLError as error:
            return getattr(error, "verify_code", 0) == 8  # a list's signature
        return False

    def chain(self, link: Any) -> list[_Signed]:
        if sys.version_info >= (3, 13):
            return [_Signed(der) for der in link.get_verified_chain()]
        if sys.version_info >= (3, 10):
            return [_Signed(ssl.PEM_cert_to_DER_cert(one.public_bytes()))
                    for one in link._sslobj.get_verified_chain()]
        sent = [_Signed(der) for der in link.chain]
        return sent + [one for one in self.authorities
                       if any(map(one.may_have_issued, sent))]

    def check(self, link: Any) -> None:
        """Raises unless the peer is a member of the cluster."""
        uris = [unquote(name) for kind, name
                in link.getpeercert().get("subjectAltName", ())
                if kind == "URI" and name.startswith("urn:luaraft:")]
        if self.has_wrong_list:
            problem = ("revoked.crl: expected lists that a CA in ca.crt"
                       " has signed; copy the cluster's own file")
        elif not re.fullmatch(re.escape(self.prefix) + "[1-9][0-9]*",
                              " ".join(uris)):
            problem = f"expected the one URI {self.prefix}ID, got {uris}"
        elif self.revoked and any((one.issuer, one.serial()) in self.revoked
                                  for one in self.chain(link)):
            problem = ("the member's certificate or its issuer was revoked; if"
                       " that is wrong, remove the list from revoked.crl")
        else:
            return
        raise ssl.SSLCertVerificationError(1, problem)


@functools.lru_cache(16)
def _cached_tls(path: Path, own: bytes, ca: bytes, crl: bytes,
                _context_class: object) -> _Tls:
    """gevent replaces the class, and earlier contexts then no longer work."""
    with _tls_guard:
        return _Tls(path, own, ca, crl)


def _read_tls(path: Path) -> _Tls:
    """Parses the files again only if they have changed."""
    if path.is_dir():
        found = list(path.glob("client-*.crt")) or list(path.glob("tls.crt"))
        if len(found) != 1:
            raise ValueError(f"{path}: expected one client's certificate, got"
                             f" {len(found)}; name the file")
        path = found[0]
    own, ca, crl = path.read_bytes(), path.with_name("ca.crt").read_bytes(), b""
    with contextlib.suppress(FileNotFoundError):
        crl = path.with_name("revoked.crl").read_bytes()
        if b"BEGIN X509 CRL" not in crl:
            raise ssl.SSLError(1, f"{path.parent}: revoked.crl has no list")
    return _cached_tls(path, own, ca, crl, ssl.SSLContext)


class _ServerName:
    """Decides whether handshakes with an address send its host name (SNI). An
    ingress needs the name, and another proxy may refuse it."""

    def __init__(self, host: str) -> None:
        is_ip = re.fullmatch(r"[\d.]+|.*:.*", host)
        self.host = self.next = None if is_ip else host.rstrip(".")
        self.outcomes: dict[str | None, str] = {}  # "ok" or a code, by name

    def on_failure(self, name: str | None, code: str) -> bool:
        """Returns whether handshakes are denied with and without the name."""
        other = None if name else self.host
        if code == "denied" or self.outcomes.get(name) != "ok":
            self.outcomes[name], self.next = code, other
        return code == self.outcomes.get(other) == "denied"
