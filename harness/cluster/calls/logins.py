"""Mask what protocols mark as credentials, before a request gets its name or is recorded."""

import re
from typing import Final

from gong.harness.formatting.secret_values import SECRET_HEADER

_CREDENTIALS: Final = tuple(
    re.compile(pattern, re.DOTALL)
    for pattern in (
        rb"(?i)\A(?:PASS|\w+ LOGIN|\w+ AUTHENTICATE \w+) (?!\*)([^\r]+)\r\n\Z",  # POP3, FTP and IMAP
        rb"(?i)\$\d+\r\n(?:requirepass|masterauth|SETUSER|AUTH2)\r\n(.+)",  # Redis
        rb'\ACONNECT \{.*?"(?:pass|auth_token|jwt|sig)": ?"([^\r]*)',  # NATS
        rb"\npasscode:([^\n]*)",  # STOMP
        rb"\A\x10.{1,4}?\0(?:\x04MQTT|\x06MQIsdp)(.+)",  # MQTT
        rb"\0(?:saslStart|saslContinue|speculativeAuthenticate)\0(.+)",  # MongoDB
        rb"\A\0\0..\0\x24\0[\0-\2](.+)",  # Kafka's SaslAuthenticate
        rb"\A\x80[\x21\x22](.+)",  # SASL in memcached
        rb"\Ap\0\0..(.+)",  # a password message of PostgreSQL
        rb"\A...\x01.{9}\0{19}.{4}[^\0]*\0(.+)",  # MySQL's handshake response, after the user's name
    )
)
"""The group of each pattern has the credentials."""
_DROPPED: Final = re.compile(rb"(?is)(?<=\$4\r\nAUTH\r\n).*|(?<=\AAUTH ).*")
"""The arguments of AUTH in Redis and SMTP."""
_HEADER: Final = re.compile(rb"(?m)^([\w-]+): ([^\r\n]+)")
_SECRET_HEADER: Final = re.compile(SECRET_HEADER.encode())
_BEGINS_DIALOGUE: Final = re.compile(rb"(?i)AUTH |\w+ AUTHENTICATE ")
_CHALLENGE: Final = re.compile(rb"334[ \r]|\+[ \r]")
_MYSQL_LOGIN: Final = re.compile(rb"...\x01.{9}\0{19}.{4}[^\x16]", re.DOTALL)
"""A request for TLS has the same beginning, but no user's name follows."""


class Logins:
    """Follows the logins of one connection. Some take several requests, which have no marks."""

    def __init__(self) -> None:
        self._is_in_dialogue = self._is_in_mysql_login = False

    def masked_request(self, data: bytes) -> bytes:
        """Return the bytes of a caller without their credentials."""
        self._is_in_mysql_login &= data[3:4] != b"\0"  # the first packet of a command has number 0
        if self._is_in_dialogue or self._is_in_mysql_login:
            return b"*" * len(data)
        self._is_in_dialogue = bool(_BEGINS_DIALOGUE.match(data))
        self._is_in_mysql_login = bool(_MYSQL_LOGIN.match(data))
        data = _DROPPED.sub(b"", data)
        for pattern in _CREDENTIALS:
            if found := pattern.search(data):
                data = data[: found.start(1)] + b"*" * len(found[1]) + data[found.end(1) :]
        return _HEADER.sub(_masked_header, data)

    def masked_response(self, data: bytes) -> bytes:
        """Return the bytes of a callee without their credentials."""
        self._is_in_dialogue &= bool(_CHALLENGE.match(data))
        return _HEADER.sub(_masked_header, data)


def _masked_header(found: re.Match[bytes]) -> bytes:
    name, value = found.groups()
    return (
        b"%b: %b" % (name, b"*" * len(value))
        if _SECRET_HEADER.fullmatch(name.lower())
        else found[0]
    )
