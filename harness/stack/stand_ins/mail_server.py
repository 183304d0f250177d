"""The program of `gong.Mail`."""

import asyncio  # noqa: TID251 - aiosmtpd needs it
import json
import logging
import os
import ssl
import sys
from email import message_from_bytes, policy
from pathlib import Path
from typing import Any

from aiosmtpd.smtp import SMTP, AuthResult, Envelope


class _Mailbox:
    def __init__(self, key: str) -> None:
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
        headers = {name.lower(): str(value) for name, value in message.items()}
        body, key = message.get_body(("plain", "html")), headers.get(self._key)
        record = {
            "sender": envelope.mail_from,
            "recipients": envelope.rcpt_tos,
            "subject": headers.get("subject", ""),
            "text": "" if body is None else body.get_content(),
            "headers": headers,
        }
        if key is None or key not in self._keys:
            self._keys.add(key)
            self._file.write(json.dumps(record).encode() + b"\n")
            os.fsync(self._file)
        sys.stderr.write(f"received {record['subject']!r} for {envelope.rcpt_tos}\n")
        return "250 OK"


async def _serve(options: dict[str, Any]) -> None:
    mailbox, context = _Mailbox(options["key"]), None
    if options["certificate"]:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(options["certificate"])

    def session() -> SMTP:
        return SMTP(
            mailbox,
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
