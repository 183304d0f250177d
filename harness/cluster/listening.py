"""Compare the TCP addresses on which a local server listens with those that gong gave it."""

import struct
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from ipaddress import ip_address
from pathlib import Path
from typing import Final

_LISTEN: Final = "0A"
_EVERY_ADDRESS: Final = ("0.0.0.0", "[::]")  # noqa: S104 - nothing is bound here


def wrong_address(processes: Sequence[int], host: str, ports: Collection[int]) -> str:
    """Say where a server listens in place of `ports` on `host`, or return "" if it does not."""
    found = sorted({each for process in processes for each in _listeners(process)})
    right = [(at, port) for at, port in found if port in ports and at in (host, *_EVERY_ADDRESS)]
    missing = sorted(set(ports) - {port for _, port in right})
    used = ", ".join(f"{at}:{port}" for at, port in found if (at, port) not in right)
    if not used or not missing:
        return ""
    expected = ", ".join(f"{host}:{port}" for port in missing)
    return (
        f"it listens on {used}, but gong expected {expected}; the adapter must make it listen on "
        "node.host and node.port()"
    )


def _listeners(process: int) -> Iterator[tuple[str, int]]:
    """Yield the addresses of a process, which may be in another network namespace."""
    place, opened = Path(f"/proc/{process}"), set()
    with suppress(OSError):  # the process has exited, or the machine has no IPv6
        for descriptor in (place / "fd").iterdir():
            with suppress(FileNotFoundError):
                opened.add(str(descriptor.readlink()))
        for table in ("tcp", "tcp6"):
            for fields in map(str.split, (place / "net" / table).read_text().splitlines()[1:]):
                if fields[3] == _LISTEN and f"socket:[{fields[9]}]" in opened:
                    host, port = fields[1].split(":")
                    yield _decode(host), int(port, 16)


def _decode(digits: str) -> str:
    """Decode an IP address, which Linux prints as 32-bit words in the machine's byte order."""
    words = [int(digits[at : at + 8], 16) for at in range(0, len(digits), 8)]
    address = ip_address(struct.pack(f"={len(words)}I", *words))
    address = getattr(address, "ipv4_mapped", None) or address
    return str(address) if address.version == 4 else f"[{address}]"
