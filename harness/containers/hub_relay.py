"""The links of containers in real time, which this process carries; see `cluster.network.hub`.

A packet socket in the hub receives each SYN and each datagram. For a SYN, this process first connects
to the callee from the caller's address. If that succeeds, it connects to the caller from the callee's
address, which completes the caller's handshake too (a "simultaneous open" in RFC 9293).
"""

import ctypes
import errno
import socket
import struct
import subprocess
from collections import deque
from contextlib import ExitStack, suppress
from functools import partial
from ipaddress import IPv4Address
from random import Random
from typing import Final, NamedTuple

import trio

from gong.harness.cluster.network.addressed import AddressedProxies
from gong.harness.cluster.network.bypasses import ANY_NODE
from gong.harness.cluster.network.direct import LOOPBACK
from gong.harness.cluster.network.hub import Hub, hardware_address
from gong.harness.cluster.network.interface import CLIENTS, Ability, CannotIsolate
from gong.harness.cluster.network.listeners import TABLE, has_tables, listening_ports
from gong.harness.cluster.network.relay import Link, Port, RelayedConnection, connect, reset_now
from gong.harness.cluster.network.relay_fast_path import Mover
from gong.harness.cluster.network.socket_tables import variable_of_caller
from gong.harness.cluster.network.switch import refusal_of
from gong.harness.cluster.network.threads import on_trio
from gong.harness.virtual import supervisor

_Address = tuple[str, int]

_IPV4: Final = 0x800
_SO_ATTACH_FILTER: Final = 26
_PACKET_BYTES_MAX: Final = 65_535
_DEVICE: Final = "end"
"""The hub's device for an end has this name, followed by the end's number."""
_NODE: Final = "GONG_ROUTES"
_WAITING_MAX: Final = 10_000
"""The limit on connections, and on the delayed datagrams of a link. Further packets are lost."""
_NOTED_MAX: Final = 1000
_LOOK_AGAIN_S: Final = 0.5
_LOAD_BYTE, _LOAD_HEADER_SIZE, _LOAD_AFTER_HEADER, _AND, _IF_EQUAL, _RETURN = (
    0x30, 0xB1, 0x50, 0x54, 0x15, 0x06,
)  # fmt: skip
_FILTER: Final = (
    (_LOAD_BYTE, 0, 0, 9),  # the protocol
    (_IF_EQUAL, 6, 0, socket.IPPROTO_UDP),
    (_IF_EQUAL, 5, 0, socket.IPPROTO_ICMP),
    (_IF_EQUAL, 0, 5, socket.IPPROTO_TCP),
    (_LOAD_HEADER_SIZE, 0, 0, 0),
    (_LOAD_AFTER_HEADER, 0, 0, 13),  # the flags
    (_AND, 0, 0, 0x12),  # SYN and ACK
    (_IF_EQUAL, 0, 1, 0x02),
    (_RETURN, 0, 0, _PACKET_BYTES_MAX),
    (_RETURN, 0, 0, 0),
)
"""A program for the kernel that selects UDP, ICMP and the first packet of a TCP connection."""


class _Syn(NamedTuple):
    """A request for a connection. Its repetitions are equal."""

    place: int
    caller: _Address
    asked: _Address
    sequence: int


class HubProxies(AddressedProxies):
    """A `Network` with containers that needs no supervisor."""

    def __init__(self, nodes: int, random: Random, nursery: trio.Nursery, mover: Mover) -> None:
        super().__init__(nodes, random, nursery, mover)
        self._direct = Link()
        self._owners: dict[str, int] = {}
        self._named: dict[tuple[int, int], int] = {}
        self._moved: dict[tuple[int, int], int] = {}
        self._published: dict[int, tuple[int, int]] = {}
        self._tables: dict[int, socket.socket] = {}
        self._requests: set[_Syn] = set()
        self._delayed: dict[Link, deque[tuple[float, bytes]]] = {}

    def create_hub(self, hub: Hub) -> None:
        """Let the supervisor's program create the namespaces. Raises CannotIsolate."""
        command = [str(supervisor.program()), f"--create-hub={hub.order}"]
        done = subprocess.run(command, capture_output=True, text=True, check=False)  # noqa: S603
        if done.returncode:
            raise CannotIsolate(done.stderr.strip())
        self.hub = self._hub = hub
        self._owners = hub.plan.owners
        self._packets = hub.open_socket(
            None, socket.AF_PACKET, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK, socket.htons(_IPV4)
        )
        code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *i) for i in _FILTER))
        program = struct.pack("HP", len(_FILTER), ctypes.addressof(code))
        self._packets.setsockopt(socket.SOL_SOCKET, _SO_ATTACH_FILTER, program)
        self._nursery.start_soon(self._serve)
        for container in dict.fromkeys(hub.plan.containers.values()):
            table = self._tables[container] = hub.open_socket(container, *TABLE)
            self._nursery.start_soon(self._watch_ports, container, table)

    def inside(self, node: int) -> tuple[str, ...]:
        """Return the prefix that enters a container's namespace, or marks another node."""
        return super().inside(node) or ("env", f"{_NODE}={node}")

    def way(self, source: int, target: int, port: int) -> str:
        """Return an address behind the hub, or that of a proxy on localhost."""
        return self._way_through_hub(source, target, port) or super().way(source, target, port)

    def name_host(self, source: int, host: int, target: int) -> None:
        """Note the node that receives the connections of `source` to a host's published ports."""
        self._named[source, host] = target

    def move_port(self, node: int, fixed: int, real: int) -> None:
        """Use the real port when the node's callers ask for the fixed one."""
        self._moved[node, fixed] = real

    def publish_port(self, port: int, host: int, fixed: int) -> None:
        """Relay a port of localhost, unless it is in use or the node listens on it itself."""
        self._published[port] = host, fixed
        node = self._named[CLIENTS, host]
        target = self._port_of(node, fixed)
        if target == (LOOPBACK, port):
            return
        listener = socket.socket()
        try:
            listener.bind((LOOPBACK, port))
        except OSError:
            listener.close()
        else:
            relay = Port(
                self._mover,
                listener,
                target,
                forward=self._direct,
                backward=self._direct,
                is_target_open=lambda: self._is_open_at(node, target[1]),
            )
            on_trio(self._trio, self._nursery.start_soon, relay.serve)

    def _is_open_at(self, node: int, port: int) -> bool:
        if self.hub is None or node not in self.hub.plan.containers:
            return super()._is_open_at(node, port)
        if not has_tables():
            return True  # the relay then resets a connection that the container refuses
        table = self._tables[self.hub.plan.containers[node]]
        return port in listening_ports(table, self.host(node), port)

    def _port_of(self, node: int, port: int) -> _Address:
        return self.host(node), self._moved.get((node, port), port)

    async def _watch_ports(self, container: int, table: socket.socket) -> None:
        """Note the ports on which a container listens, for the advice of a run."""
        with table:
            while True:
                public = listening_ports(table, self.host(container))
                for port in sorted(public):
                    _note(self.listening, (container, port))
                for port in sorted(listening_ports(table, LOOPBACK) - public):
                    _note(self.listening_privately, (container, port))
                await trio.sleep(_LOOK_AGAIN_S)

    async def _serve(self) -> None:
        with self._packets:
            while True:
                await trio.lowlevel.wait_readable(self._packets)
                packet, (device, *_) = self._packets.recvfrom(_PACKET_BYTES_MAX)
                if device.startswith(_DEVICE):
                    self._take(int(device.removeprefix(_DEVICE)), packet)

    def _take(self, place: int, packet: bytes) -> None:
        protocol, header_bytes = packet[9], 4 * (packet[0] & 0xF)
        sender, receiver = socket.inet_ntoa(packet[12:16]), socket.inet_ntoa(packet[16:20])
        if protocol == socket.IPPROTO_TCP:
            own, asked, sequence = struct.unpack_from("!HHI", packet, header_bytes)
            syn = _Syn(place, (sender, own), (receiver, asked), sequence)
            if syn not in self._requests and len(self._requests) < _WAITING_MAX:
                self._requests.add(syn)
                self._nursery.start_soon(self._serve_request, syn, packet)
            return
        if protocol == socket.IPPROTO_UDP:
            # The sender has left the checksum to its device, and IPv4 allows a datagram to have none.
            packet = packet[: header_bytes + 6] + bytes(2) + packet[header_bytes + 8 :]
        for target in self._receivers(place, IPv4Address(sender), IPv4Address(receiver)):
            self._send_over_link(place, target, packet)

    def _receivers(self, place: int, sender: IPv4Address, receiver: IPv4Address) -> list[int]:
        """Return the other ends whose namespaces a datagram reaches."""
        plan = self._hub.plan
        broadcasts = (own.network.broadcast_address for own in plan.addresses[place])
        if receiver.is_multicast or receiver.packed == b"\xff" * 4 or receiver in broadcasts:
            containers = dict.fromkeys(plan.containers.values())
            ends = [each for each in containers if plan.reaches(each, sender)]
        else:
            owner = self._owners.get(str(receiver), ANY_NODE)
            has_namespace = owner == CLIENTS or owner in plan.containers
            ends = [owner] if has_namespace and plan.reaches(place, receiver) else []
        return [each for each in ends if each != place]

    def _send_over_link(self, source: int, target: int, packet: bytes) -> None:
        link = self._links[source, target]
        if link.is_cut or (link.is_sound and link not in self._delayed):
            self._deliver(link, target, packet)
            return
        if link.is_slow:
            link.affected[Ability.SLOW] += 1
            link.on_delayed(len(packet))
        if link not in self._delayed:
            self._delayed[link] = deque()
            self._nursery.start_soon(self._deliver_delayed, link, target)
        if len(self._delayed[link]) < _WAITING_MAX:
            self._delayed[link].append((trio.current_time() + link.draw_delay_s(), packet))

    async def _deliver_delayed(self, link: Link, target: int) -> None:
        while self._delayed[link]:
            due, packet = self._delayed[link].popleft()
            await trio.sleep_until(due)
            self._deliver(link, target, packet)
        del self._delayed[link]

    def _deliver(self, link: Link, end: int, packet: bytes) -> None:
        if link.is_cut:
            link.affected[Ability.CUT] += 1
            return
        with suppress(BlockingIOError):  # the packet is lost, as in a router
            self._packets.sendto(packet, (f"{_DEVICE}{end}", _IPV4, 0, 0, hardware_address(end)))

    async def _serve_request(self, syn: _Syn, packet: bytes) -> None:
        source = syn.place
        if source == CLIENTS:
            source = int(variable_of_caller(syn.caller[1], _NODE) or CLIENTS)
        target, callee = self._route(syn, source)
        # The links of the clients are in their proxies, and no fault affects gong's health checks.
        has_link = source != CLIENTS and target not in (CLIENTS, source)
        try:
            link = (source, target) if has_link else None
            if target == ANY_NODE or not await self._carry(syn, link, target, callee):
                self._deliver(self._direct, syn.place, refusal_of(packet))
                if source != CLIENTS:
                    _note(self.refused, (source, target, f"{syn.asked[0]}:{syn.asked[1]}"))
        finally:
            self._requests.remove(syn)

    def _route(self, syn: _Syn, source: int) -> tuple[int, _Address]:
        """Return the node that a request is for, or `ANY_NODE`, and where that node listens."""
        host, port = syn.asked
        if host not in self._owners or not self._hub.plan.reaches(syn.place, IPv4Address(host)):
            return ANY_NODE, syn.asked
        owner = self._owners[host]
        if owner in self._hub.plan.containers:
            return owner, syn.asked
        if owner == CLIENTS and port in self._published:  # the gateway has the published ports
            named, port = self._published[port]
            owner = self._named[source, named]
        return self._hub.plan.containers.get(owner, owner), self._port_of(owner, port)

    async def _carry(
        self, syn: _Syn, link: tuple[int, int] | None, target: int, address: _Address
    ) -> bool:
        """Open a connection and relay it to its end. Return False if the callee refuses it."""
        directions = (self._links[link], self._links[link[::-1]]) if link else ()
        was_cut = any(each.is_cut for each in directions)
        while cut := [each for each in directions if each.is_cut]:  # a handshake needs both
            await cut[0].wait_open()
        # After another error, the caller has gone, or it repeats its request.
        with ExitStack() as closing, suppress(OSError):
            caller = closing.enter_context(self._stream(syn.place, syn.asked))
            place = self._hub.plan.place_of(target)
            callee = socket.socket() if place == CLIENTS else self._stream(place, syn.caller)
            closing.enter_context(callee)
            # The callee must not see a request that the caller has given up during the cut.
            if was_cut and await connect(caller, syn.caller):
                return True
            if error := await connect(callee, address):
                reset_now(caller)
                return error != errno.ECONNREFUSED
            _note(self.listening, (target, address[1]))
            if not was_cut and await connect(caller, syn.caller):
                reset_now(callee)
                return True
            for end in caller, callee:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if link is None:
                relayed = RelayedConnection(self._mover, caller, callee, self._direct, self._direct)
                await relayed.run(lambda _: None)
            else:
                follow = partial(self._follow, link)
                await self._relay(link, caller, callee, follow, self._decrypted.get(target))
        return True

    def _stream(self, end: int, own: _Address) -> socket.socket:
        """Return a socket that an end sees at the address `own`."""
        with ExitStack() as closing:
            stream = self._hub.open_socket(None, socket.AF_INET, socket.SOCK_STREAM)
            closing.enter_context(stream)
            stream.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, f"{_DEVICE}{end}".encode())
            stream.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            stream.bind(own)
            closing.pop_all()
        return stream


def _note[T](noted: list[T], entry: T) -> None:
    if len(noted) < _NOTED_MAX and entry not in noted:
        noted.append(entry)
