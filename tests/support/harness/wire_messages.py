"""Encode messages in the protocols of PostgreSQL and Redis."""

import struct


def postgres(kind, body):
    return kind + struct.pack(">I", len(body) + 4) + body


def resp(*words):
    return f"*{len(words)}\r\n{''.join(f'${len(w)}' + CRLF + w + CRLF for w in words)}".encode()


CRLF = "\r\n"
