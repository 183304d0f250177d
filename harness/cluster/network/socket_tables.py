"""Read from /proc where processes receive connections and datagrams. This takes milliseconds."""

import os
import struct
from collections.abc import Iterable, Iterator
from contextlib import suppress
from ipaddress import ip_address
from pathlib import Path
from typing import Final, Literal, NamedTuple

type Table = Literal["tcp", "udp", "unix"]

EVERY_ADDRESS: Final = ("0.0.0.0", "::")  # noqa: S104 - nothing is bound here
_LISTEN, _SYN_SENT, _UNIX_LISTEN, _UNIX_DATAGRAM = "0A", "02", "00010000", "0002"


class Receiver(NamedTuple):
    """A socket that listens, or a socket for datagrams that is bound and not connected to itself."""

    host: str
    """An IP address, or the name of a Unix socket."""
    port: int | None
    is_stream: bool


def address_text(host: str, port: int | None) -> str:
    """Return the usual spelling of an address."""
    return host if port is None else f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def full_name(process: int, name: str) -> str:
    """Return the name of a Unix socket without relative parts and symbolic links."""
    if name.startswith("@"):
        return name
    return os.path.realpath(Path(f"/proc/{process}/cwd", name))


def receivers_of(processes: Iterable[int], table: Table) -> Iterator[Receiver]:
    """Yield the receivers of processes that share a network namespace."""
    known: dict[str, Receiver] = {}
    for process in processes:
        with suppress(OSError):  # the process has exited
            known = known or all_receivers(process, table)
            for descriptor in Path(f"/proc/{process}/fd").iterdir():
                with suppress(FileNotFoundError, KeyError):
                    found = known[str(descriptor.readlink())]
                    is_unix = found.port is None
                    yield found._replace(host=full_name(process, found.host)) if is_unix else found


def all_receivers(process: int, table: Table) -> dict[str, Receiver]:
    """Return the receivers in the namespace of a process, by what their descriptors link to."""
    found = {}
    for name in table, f"{table}6":
        with suppress(OSError):  # the process has exited, or there is no table for IPv6
            for line in Path(f"/proc/{process}/net/{name}").read_bytes().splitlines()[1:]:
                fields = os.fsdecode(line).split(maxsplit=7 if table == "unix" else -1)
                if table == "unix":
                    if fields[7:] and (fields[3] == _UNIX_LISTEN or fields[4] == _UNIX_DATAGRAM):
                        found[fields[6]] = Receiver(fields[7], None, fields[3] == _UNIX_LISTEN)
                elif fields[3] == _LISTEN or (table == "udp" and fields[1] != fields[2]):
                    host, port = fields[1].split(":")
                    found[fields[9]] = Receiver(_decode(host), int(port, 16), table == "tcp")
    return {f"socket:[{inode}]": receiver for inode, receiver in found.items()}


def ports_seen_by(process: int, host: str) -> set[int]:
    """Return the TCP ports that accept connections to `host` in the namespace of a process."""
    receivers = all_receivers(process, "tcp").values()
    return {each.port for each in receivers if each.port and each.host in (host, *EVERY_ADDRESS)}


def variable_of_caller(port: int, name: str) -> str | None:
    """Return an environment variable of the process that is connecting from a local TCP port.

    This looks at all processes, so it suits only a run that has its own PID namespace.
    """
    values: dict[Path, str] = {}
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):  # the process has exited
            for entry in os.fsdecode((process / "environ").read_bytes()).split("\0"):
                if entry.startswith(f"{name}="):
                    values[process] = entry.partition("=")[2]
    calling = [*_connecting_from(port)] if values else []
    for process, value in values.items():
        with suppress(OSError):
            for descriptor in (process / "fd").iterdir():
                with suppress(FileNotFoundError):
                    if str(descriptor.readlink()) in calling:
                        return value
    return None


def _connecting_from(port: int) -> Iterator[str]:
    for table in filter(Path.exists, (Path("/proc/net/tcp"), Path("/proc/net/tcp6"))):
        for fields in map(str.split, table.read_text().splitlines()[1:]):
            if fields[3] == _SYN_SENT and int(fields[1].partition(":")[2], 16) == port:
                yield f"socket:[{fields[9]}]"


def _decode(digits: str) -> str:
    """Decode an IP address, which Linux prints as 32-bit words in the machine's byte order."""
    words = [int(digits[at : at + 8], 16) for at in range(0, len(digits), 8)]
    address = ip_address(struct.pack(f"={len(words)}I", *words))
    return str(getattr(address, "ipv4_mapped", None) or address)
