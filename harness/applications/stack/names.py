"""Resolve the host names of a stack, through the hosts file and through DNS."""

import socket
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from struct import pack
from typing import Final

import trio

NAME_SERVER: Final = "127.0.0.11"
"""This is Docker's, which some configurations of nginx name."""
HOSTS: Final = Path("/etc/hosts")
SETTINGS: Final = Path("/etc/resolv.conf")
UNKNOWN_MAX: Final = 5
_HEADER_BYTES: Final = 12
_IPV4_QUESTION: Final = b"\0\1\0\1"
_RECORDS_MAX: Final = 12
"""With the longest name, so many fit into the 512 bytes of a response."""

type Names = Mapping[str, Sequence[str]]
"""The addresses of each host name, which is in lower case."""


def hosts_file(names: Names) -> str:
    """Return a hosts file. The first name of an address is the result of a reverse lookup."""
    return "".join(f"{address} {name}\n" for name in names for address in names[name])


def other_hosts_of_machine(names: Names) -> Iterator[str]:
    """Yield the lines of this machine's hosts file, without these names."""
    for line in HOSTS.read_text(errors="replace").splitlines() if HOSTS.exists() else ():
        words = [word for word in line.partition("#")[0].split() if word.lower() not in names]
        if len(words) > 1:  # Debian gives the machine's own name the address 127.0.1.1
            yield " ".join(words).replace("127.0.1.", "127.0.0.") + "\n"


async def serve_names(unbound: socket.socket, names: Names, unknown: list[str]) -> None:
    """Answer DNS queries until this is cancelled, and add the first other names to `unknown`."""
    with trio.socket.from_stdlib_socket(unbound) as server:
        server.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        await server.bind((NAME_SERVER, 53))
        while True:
            query, sender = await server.recvfrom(512)
            await server.sendto(answer(query, names, unknown), sender)


def answer(query: bytes, names: Names, unknown: list[str]) -> bytes:
    """Return the response to a query; see RFC 1035, section 4.1."""
    labels, at = [], _HEADER_BYTES
    while at < len(query) and query[at]:
        labels.append(query[at + 1 : (at := at + 1 + query[at])])
    name = b".".join(labels).decode("ascii", "replace").lower()
    question, records = query[_HEADER_BYTES : at + 5], []
    if question.endswith(_IPV4_QUESTION):
        addresses = [socket.inet_aton(each) for each in names.get(name, ()) if ":" not in each]
        head = pack("!H4sIH", 0xC00C, _IPV4_QUESTION, 600, 4)
        records = [head + address for address in addresses[:_RECORDS_MAX]]
        if name not in names and name not in unknown and len(unknown) < UNKNOWN_MAX:
            unknown.append(name)
    flags = 0x8580 if name in names else 0x8583  # no error, or no such name
    return query[:2] + pack("!5H", flags, 1, len(records), 0, 0) + question + b"".join(records)
