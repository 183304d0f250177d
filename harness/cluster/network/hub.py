"""The network namespaces of containers, which a hub joins to gong's own.

The supervisor's program creates them; see `harness/virtual/native/network/hub.hpp`. No packet crosses
the hub by itself. The supervisor relays the traffic in virtual time, and
`gong.harness.containers.hub_relay` in real time.

All of this exists only in the private namespaces of a run, which have no route to the outside.
"""

import ctypes
import os
import shutil
import socket
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from ipaddress import IPv4Address, IPv4Interface
from pathlib import Path
from typing import Final

from gong.harness.cluster.network.direct import LOOPBACK
from gong.harness.cluster.network.interface import CLIENTS, CannotIsolate

_DETACH: Final = 2


@dataclass(frozen=True, slots=True, kw_only=True)
class Plan:
    """Where each node runs, and which addresses it has."""

    addresses: Mapping[int, Sequence[IPv4Interface]]
    """The addresses of each node. Those of `CLIENTS` are the gateways of the subnets."""
    containers: Mapping[int, int]
    """For each node that is a container, the node whose namespace it uses: usually itself."""
    ports: Mapping[tuple[int, str], int]
    """The ports that gong must not choose, by their node and their name."""

    def place_of(self, node: int) -> int:
        """Return the end in whose namespace a node runs."""
        return self.containers.get(node, CLIENTS)

    def address_of(self, target: int, *, seen_by: int = CLIENTS) -> str | None:
        """Return the address at which one end reaches another, or None if they share no network."""
        addresses = self.addresses[self.containers.get(target, target)]
        return next((str(each.ip) for each in addresses if self.reaches(seen_by, each.ip)), None)

    def reaches(self, end: int, address: IPv4Address) -> bool:
        """Return whether an address is in one of the subnets of an end."""
        return any(address in own.network for own in self.addresses[self.place_of(end)])

    def host(self, node: int) -> str:
        """Return the address on which a node listens."""
        return (self.address_of(node) if node in self.containers else None) or LOOPBACK

    def way(self, source: int, target: int, port: int) -> str:
        """Return the address of a node's port for another node, by way of the hub."""
        return f"{self.address_of(target, seen_by=source) or self.host(target)}:{port}"

    @property
    def owners(self) -> dict[str, int]:
        """The end that has each address."""
        return {str(each.ip): end for end, own in self.addresses.items() for each in own}


class Hub:
    """The mounted namespaces of a plan. Created by `mounting_hub`."""

    def __init__(self, plan: Plan, directory: Path, nsenter: str) -> None:
        self.plan, self._directory, self._nsenter = plan, directory, nsenter

    @property
    def order(self) -> str:
        """The text from which the supervisor's program creates the namespaces."""
        ends = dict.fromkeys((CLIENTS, *self.plan.containers.values()))
        lines = (" ".join(map(str, (end, *self.plan.addresses[end]))) for end in ends)
        return "\n".join((str(self._directory), *lines))

    def inside(self, node: int) -> tuple[str, ...]:
        """Return the prefix that runs a command in the node's namespace."""
        place = self.plan.place_of(node)
        return () if place == CLIENTS else (self._nsenter, f"--net={self._directory}/{place}", "--")

    def create_device_list(self, node: int) -> Path:
        """Return a directory that replaces /sys/class/net, from which programs derive their IDs."""
        place = self.plan.place_of(node)
        devices = {"lo": (bytes(6), 1, 65_536, "unknown")}
        if self.plan.addresses[place]:
            devices["eth0"] = hardware_address(place), 100, 65_535, "up"
        directory = self._directory / f"devices-{node}"
        for name, (address, index, mtu, state) in devices.items():
            (device := directory / name).mkdir(parents=True)
            values = {"address": address.hex(":"), "ifindex": index, "mtu": mtu, "operstate": state}
            for attribute, value in values.items():
                (device / attribute).write_text(f"{value}\n")
        return directory

    def open_socket(
        self, end: int | None, family: int, kind: int, protocol: int = 0
    ) -> socket.socket:
        """Return a socket in the namespace of an end, or in that of the hub itself for None."""
        if end == CLIENTS:
            return socket.socket(family, kind, protocol)
        with Path("/proc/thread-self/ns/net").open("rb", buffering=0) as home:
            with (self._directory / str(end or "hub")).open("rb", buffering=0) as other:
                os.setns(other, os.CLONE_NEWNET)
            try:
                return socket.socket(family, kind, protocol)
            finally:
                os.setns(home, os.CLONE_NEWNET)


def hardware_address(end: int) -> bytes:
    """Return the Ethernet address of an end, as in `network/setup.cpp`."""
    return bytes((0x02, 0x42, 0, 0, 0, end))


def fixed_ports_of(network: object) -> Mapping[tuple[int, str], int]:
    """Return the ports of any network that gong must not choose, by their node and their name."""
    hub = getattr(network, "hub", None)
    return hub.plan.ports if isinstance(hub, Hub) else {}


@contextmanager
def mounting_hub(plan: Plan, parent: Path) -> Iterator[Hub]:
    """Yield a hub whose `order` the caller must have executed, and unmount it afterwards.

    Raises CannotIsolate.
    """
    if (nsenter := shutil.which("nsenter")) is None:
        raise CannotIsolate("nsenter is missing: install the package util-linux")
    (directory := parent / "networks").mkdir()
    try:
        yield Hub(plan, directory, nsenter)
    finally:
        for path in sorted(directory.iterdir()):
            ctypes.CDLL(None).umount2(bytes(path), _DETACH)
        shutil.rmtree(directory)
