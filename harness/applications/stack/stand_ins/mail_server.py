"""The program of `gong.Mail`."""

import asyncio  # noqa: TID251 - aiosmtpd needs it
import json
import logging
import os
import re
import ssl
import sys
from collections import defaultdict
from email import message_from_bytes, policy
from email.message import EmailMessage
from pathlib import Path
from typing import Any, Final

from aiosmtpd.smtp import SMTP, AuthResult, Envelope

_BYTES_MAX: Final = 1 << 28
"""No provider accepts a message of this size."""


class _Mailbox:
    def __init__(self, key: str, secret_header: str) -> None:
        self._secret_header = secret_header
        self._file = Path("received.jsonl").open("a+b", buffering=0)  # noqa: SIM115 - until the exit
        self._file.seek(0)
        *lines, torn = self._file.read().split(b"\n")
        self._file.truncate(self._file.tell() - len(torn))
        os.fsync(self._file)
        os.fsync(directory := os.open(".", os.O_RDONLY))
        os.close(directory)
        self._key, self._keys = key, {json.loads(line)["headers"].get(key) for line in lines}

    async def handle_DATA(self, _server: SMTP, _session: object, envelope: Envelope) -> str:  # noqa: N802
        message = message_from_bytes(envelope.original_content or b"", policy=policy.default)
        headers = {name.lower(): _decoded(name, value) for name, value in message.raw_items()}
        for name in headers:
            if name != self._key and re.fullmatch(self._secret_header, name):
                headers[name] = "***"
        key = headers.get(self._key)
        record = {
            "sender": envelope.mail_from,
            "recipients": envelope.rcpt_tos,
            "subject": headers.get("subject", ""),
            "text": _text_of(message),
            "headers": headers,
        }
        if key is None or key not in self._keys:
            self._keys.add(key)
            self._file.write(json.dumps(record).encode() + b"\n")
            os.fsync(self._file)
        sys.stderr.write(f"received {record['subject']!r} for {envelope.rcpt_tos}\n")
        return "250 OK"

    async def auth_XOAUTH2(self, server: SMTP, arguments: list[str]) -> AuthResult:  # noqa: N802
        if len(arguments) == 1:
            await server.challenge_auth("")
        return AuthResult(success=True)


def _decoded(name: str, value: str) -> str:
    try:
        return str(policy.default.header_fetch_parse(name, value))
    except Exception:  # Python's parser raises errors of many kinds for malformed addresses and IDs
        return value


def _text_of(message: EmailMessage) -> str:
    body = message.get_body(("plain", "html"))
    if body is None or not isinstance(data := body.get_payload(decode=True), bytes):
        return ""
    try:
        return data.decode(body.get_content_charset("utf-8"), errors="replace")
    except LookupError:  # Python does not know the character set
        return data.decode(errors="replace")


class _Tolerant(SMTP):
    """Accepts long lines and bare line feeds, as the servers of mail providers do."""

    line_length_limit = command_size_limit = _BYTES_MAX
    command_size_limits: dict[str, int] = defaultdict(lambda: _BYTES_MAX)  # noqa: RUF012
    _ends_with_return = False

    def data_received(self, data: bytes) -> None:
        before = b"\r" if self._ends_with_return else b""
        self._ends_with_return = data.endswith(b"\r")
        super().data_received(re.sub(rb"(?<!\r)\n", b"\r\n", before + data)[len(before) :])


async def _serve(options: dict[str, Any]) -> None:
    mailbox, context = _Mailbox(options["key"], options["secret_header"]), None
    if options["certificate"]:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(options["certificate"])

    def session() -> SMTP:
        return _Tolerant(
            mailbox,
            data_size_limit=_BYTES_MAX,
            hostname="localhost",
            enable_SMTPUTF8=True,
            tls_context=context,
            auth_require_tls=False,
            authenticator=lambda *_: AuthResult(success=True),
        )

    loop = asyncio.get_running_loop()
    await (await loop.create_server(session, options["host"], options["port"])).serve_forever()


if __name__ == "__main__":
    logging.basicConfig(level=logging.ERROR)
    asyncio.run(_serve(json.loads(sys.argv[1])))
