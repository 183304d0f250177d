"""Answer a PostgreSQL server that asks for a password: in clear text, with MD5 or with SCRAM-SHA-256.

SCRAM is described in RFC 5802. This client serves tests, so it does not verify the server.
"""

import hashlib
import hmac
from base64 import b64decode, b64encode
from functools import lru_cache
from secrets import token_hex
from struct import pack, unpack
from typing import Final
from unicodedata import normalize

from gong.harness.adapters.connection import Declined

_OK, _CLEAR_TEXT, _MD5, _SASL, _SASL_CONTINUE, _SASL_FINAL = 0, 3, 5, 10, 11, 12
_NO_CHANNEL_BINDING: Final = b"n,,"


class Login:
    """The authentication of one connection."""

    def __init__(self, user: str, password: str) -> None:
        self._user, self._password = user, password
        self._first_message = b""

    def response(self, request: bytes) -> bytes | None:
        """Return the response to an authentication message, if it needs one. Raises Declined."""
        (kind,), data = unpack("!i", request[:4]), request[4:]
        if kind in (_OK, _SASL_FINAL):
            return None
        if not self._password:
            raise Declined("the server requires a password")
        if kind == _CLEAR_TEXT:
            return self._password.encode() + b"\0"
        if kind == _MD5:
            return b"md5" + _md5(_md5(f"{self._password}{self._user}".encode()) + data) + b"\0"
        if kind == _SASL:
            self._first_message = f"n=,r={token_hex(12)}".encode()
            first = _NO_CHANNEL_BINDING + self._first_message
            return b"SCRAM-SHA-256\0" + pack("!i", len(first)) + first
        if kind == _SASL_CONTINUE:
            return self._proof(data)
        raise Declined(f"the server requires the authentication method {kind}, which gong lacks")

    def _proof(self, challenge: bytes) -> bytes:
        fields = dict(each.split(b"=", 1) for each in challenge.split(b","))
        key = _client_key(self._password, b64decode(fields[b"s"]), int(fields[b"i"]))
        final = b"c=" + b64encode(_NO_CHANNEL_BINDING) + b",r=" + fields[b"r"]
        exchange = b",".join((self._first_message, challenge, final))
        signature = hmac.digest(hashlib.sha256(key).digest(), exchange, "sha256")
        return final + b",p=" + b64encode(bytes(a ^ b for a, b in zip(key, signature, strict=True)))


@lru_cache(maxsize=16)
def _client_key(password: str, salt: bytes, iterations: int) -> bytes:
    """This takes thousands of hashes, and a handle connects for each query."""
    salted = hashlib.pbkdf2_hmac("sha256", normalize("NFKC", password).encode(), salt, iterations)
    return hmac.digest(salted, b"Client Key", "sha256")


def _md5(data: bytes) -> bytes:
    return hashlib.md5(data, usedforsecurity=False).hexdigest().encode()
