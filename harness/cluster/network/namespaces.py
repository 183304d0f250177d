"""A network for any server: each node has a namespace, and all packets cross gong's switch.

    gong ──control──▶ switch process: namespaces of the clients, n1, n2, …, a TUN device in each
      └───control──▶ client process, inside the clients' namespace

A node's address is 127.x.y.n in every namespace and, for clients, on the host's loopback. No
namespace is named or mounted. However gong exits, both helper processes see their control socket
close, and each namespace disappears with the last process in it.

At the heal, the switch delivers the last packet that each connection sent into the cut. Otherwise
TCP's backoff could double the length of the cut.
"""

import json
import os
import shutil
import socket
import subprocess
import sys
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import ExitStack, asynccontextmanager, contextmanager, suppress
from functools import partial
from mmap import mmap
from random import Random
from typing import Any, Final, NamedTuple

import trio

from gong.harness.cluster.network.bypasses import Bypasses
from gong.harness.cluster.network.interface import CLIENTS, Ability, CannotIsolate
from gong.harness.cluster.network.listeners import has_tables, listening_ports
from gong.harness.cluster.network.relay import is_listening
from gong.harness.cluster.network.socket_tables import ports_seen_by
from gong.harness.cluster.network.switch import COUNTERS, NODES_MAX
from gong.harness.cluster.network.threads import on_trio
from gong.harness.concurrency.shared_cache import shared, unnamed_file

_START_TIMEOUT_S: Final = 60.0
"""The time allowed for a Python process to start on a busy machine."""
_STOP_TIMEOUT_S: Final = 5.0
_RESERVATION_PORT: Final = 9_999
"""This port stays bound on address .253 of a subnet while it is in use, so that two runs never
share a subnet."""
_RESERVATION_TRIES: Final = 100
_FOUND_MAX: Final = 64
"""Once gong relays so many ports of a node, it adds only those that the adapter names."""
_LOOK_AGAIN_S: Final = 0.1
_ABILITIES: Final = frozenset(Ability)


class Namespaces:
    """A `Network` of Linux network namespaces. Created by `open_namespaces`."""

    def __init__(self, switch: _Switch, clients: socket.socket, parts: ExitStack) -> None:
        self.bypasses = Bypasses()
        self._parts = parts
        self._found: dict[int, dict[int, socket.socket | None]] = {
            node: {} for node in range(1, len(switch.listeners) + 1)
        }
        """For each node, the ports that `way` has named or that were open, with their relays."""
        self._switch = switch
        self._clients = clients
        self._trio = trio.lowlevel.current_trio_token()

    @property
    def abilities(self) -> frozenset[Ability]:
        """All abilities."""
        return _ABILITIES

    @property
    def hits(self) -> int:
        """The number of packets that faults have affected."""
        return sum(map(self.hits_of, Ability))

    def hits_of(self, ability: Ability) -> int:
        """Return the number of packets that one kind of fault has affected."""
        return int(COUNTERS.unpack(self._switch.counter)[list(Ability).index(ability)])

    def host(self, node: int) -> str:
        """Return the node's own IP address."""
        return f"{self._switch.network}.{node}"

    def inside(self, node: int) -> tuple[str, ...]:
        """Return an `nsenter` prefix, which executes the command that follows it."""
        return self._switch.prefixes[node]

    def way(self, source: int, target: int, port: int) -> str:
        """Return the port's own address. For clients, also open it on the host's loopback."""
        if source == CLIENTS and self._found:
            on_trio(self._trio, self._open_for_clients, target, port)
        return f"{self.host(target)}:{port}"

    def cut(self, source: int, target: int) -> None:
        """Drop the link's packets. This takes effect within a millisecond."""
        self._send_to_switch("cut", source, target)
        self.bypasses.note_fault(source, target)

    def slow(self, source: int, target: int, *, delay_s: float, jitter_s: float = 0.0) -> None:
        """Delay the link's packets, with a precision of one millisecond."""
        self._send_to_switch("slow", source, target, delay_s, jitter_s)
        self.bypasses.note_fault(source, target)

    def disturb(
        self,
        source: int,
        target: int,
        *,
        lose: float = 0.0,
        duplicate: float = 0.0,
        reorder: float = 0.0,
    ) -> None:
        """Drop, duplicate and reorder packets, choosing them from the seed."""
        self._send_to_switch("disturb", source, target, lose, duplicate, reorder)
        self.bypasses.note_fault(source, target)

    def break_connections(self, source: int, target: int) -> None:
        """Send RST to both ends, now or when they next send a packet."""
        self._send_to_switch("break_connections", source, target)

    def heal(self) -> None:
        """Restore all links."""
        self._send_to_switch("heal")

    def _send_to_switch(self, method: str, *arguments: float) -> None:
        self._switch.control.send(json.dumps([method, *arguments]).encode())

    def _open_for_clients(self, target: int, port: int) -> None:
        if port not in self._found[target]:
            self._found[target][port] = self._relay(target, port)
        self.update_relays(target)  # the caller may be about to derive a port from this one

    def _relay(self, target: int, port: int) -> socket.socket:
        listener = self._parts.enter_context(socket.socket())
        listener.bind((self.host(target), port))
        # The socket must be able to listen again while an accepted connection still exists.
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        message = json.dumps([self.host(target), port]).encode()
        socket.send_fds(self._clients, [message], [listener.fileno()])
        return listener

    async def follow_ports(self) -> None:
        """Keep the relays of all nodes up to date, until this is cancelled."""
        try:
            while True:
                for node in self._found:
                    self.update_relays(node)
                await trio.sleep(_LOOK_AGAIN_S)
        finally:
            self._found = {}  # a caller may still ask a closed network for an address

    def update_relays(self, node: int) -> set[int]:
        """Listen on the host's loopback wherever the node listens, and return those ports."""
        if (found := self._found.get(node)) is None:
            return set()
        ports = self._switch.listeners[node - 1](self.host(node))
        for port in ports - found.keys():
            if len(found) < _FOUND_MAX:
                found[port] = None
                # The port may be privileged, or in use on all addresses of this machine.
                with suppress(OSError):
                    found[port] = self._relay(node, port)
        for port, relay in found.items():
            if relay is not None and (port in ports) != is_listening(relay):
                if port in ports:
                    relay.listen()
                    self._clients.send(b"[]")
                else:
                    relay.shutdown(socket.SHUT_RDWR)
        return ports


@shared
def why_not() -> str:
    """Try to create a namespace, and return why that failed, or "" if it worked."""
    try:
        with ExitStack() as parts:
            _start_switch(parts, nodes=1, seed=0)
    except CannotIsolate as error:
        return str(error)
    return ""


@asynccontextmanager
async def open_namespaces(nodes: int, random: Random) -> AsyncIterator[Namespaces]:
    """Create the namespaces and their switch, or raise CannotIsolate.

    Leaving the block stops the switch. The caller must stop the servers that it started inside.
    """
    assert nodes <= NODES_MAX, f"{nodes} nodes were requested; the maximum is {NODES_MAX}"
    parts = ExitStack()
    try:
        # Starting and stopping block on subprocesses, so they run in a thread.
        start = partial(_start_switch, parts, nodes=nodes, seed=random.getrandbits(32))
        switch = await trio.to_thread.run_sync(start)
        clients = await trio.to_thread.run_sync(_start_clients, parts, switch)
        async with trio.open_nursery() as nursery:
            for control, name in ((switch.control, "switch"), (clients, "client relay")):
                nursery.start_soon(_watch, control, name)
            network = Namespaces(switch, clients, parts)
            nursery.start_soon(network.follow_ports)
            yield network
            nursery.cancel_scope.cancel()
    finally:
        with trio.CancelScope(shield=True):  # bounded: see _process
            await trio.to_thread.run_sync(parts.close)


async def _watch(control: socket.socket, name: str) -> None:
    """Raise an error if a helper exits. It sends nothing more, so a readable socket means EOF."""
    await trio.lowlevel.wait_readable(control)
    raise RuntimeError(f"the {name} process of the test network exited unexpectedly")


class _Switch(NamedTuple):
    network: str
    """The first three octets, which all addresses of the network share."""
    prefixes: tuple[tuple[str, ...], ...]
    """The command prefix for the clients' namespace and for each node's."""
    control: socket.socket
    counter: mmap
    listeners: list[Callable[[str], set[int]]]
    """For each node, a function that returns the ports on which it listens at an address."""


def _start_switch(parts: ExitStack, *, nodes: int, seed: int) -> _Switch:
    """Start the switch process, which creates the namespaces. Closing `parts` removes them."""
    if sys.platform != "linux":
        raise CannotIsolate("network namespaces are available only on Linux")
    nsenter = shutil.which("nsenter")
    if nsenter is None:
        raise CannotIsolate("nsenter is missing: install the package util-linux")
    network = parts.enter_context(_reserved_network())
    shared = parts.enter_context(unnamed_file())
    os.truncate(shared, COUNTERS.size)
    counter = parts.enter_context(mmap(shared, COUNTERS.size))
    arguments = [str(each) for each in (shared, network, nodes, seed)]
    control, process = parts.enter_context(_process("switch_process", (), arguments, (shared,)))
    ready = _first_message(control, process, "the switch")
    tables = [parts.enter_context(socket.socket(fileno=each)) for each in ready["descriptors"]]
    if "cannot" in ready:
        raise CannotIsolate(ready["cannot"])
    place = f"/proc/{process.pid}"
    user = (f"--user={place}/ns/user", "--preserve-credentials") if ready["user"] else ()
    prefixes = tuple(
        (nsenter, *user, f"--net={place}/fd/{each}", "--") for each in ready["namespaces"]
    )
    entered = subprocess.run([*prefixes[CLIENTS], "true"], capture_output=True, check=False)  # noqa: S603
    if entered.returncode:
        raise CannotIsolate(f"cannot enter the namespaces: {entered.stderr.decode().strip()}")
    listeners: list[Callable[[str], set[int]]]
    if has_tables():
        listeners = [partial(listening_ports, table) for table in tables]
    else:
        listeners = [partial(ports_seen_by, _resident(parts, each)) for each in prefixes[1:]]
    return _Switch(network, prefixes, control, counter, listeners)


def _resident(parts: ExitStack, prefix: tuple[str, ...]) -> int:
    """Keep an idle process in a namespace, whose sockets /proc then shows. Return its ID."""
    command = [*prefix, "cat"]  # it ends with its input, even if gong is killed
    pipe = subprocess.PIPE
    process = parts.enter_context(
        subprocess.Popen(command, stdin=pipe, stdout=pipe, bufsize=0, start_new_session=True)  # noqa: S603
    )
    assert process.stdin is not None
    assert process.stdout is not None
    # The echo shows that it has entered the namespace.
    process.stdin.write(b"\n")
    process.stdout.read(1)
    return process.pid


def _start_clients(parts: ExitStack, switch: _Switch) -> socket.socket:
    """Start the process that relays client connections, and return its control socket."""
    started = parts.enter_context(_process("client_process", switch.prefixes[CLIENTS], [], ()))
    # It depends on the switch until it has entered its namespace. After that, the two processes can
    # exit independently.
    _first_message(*started, "the client relay")
    return started[0]


@contextmanager
def _process(
    module: str, prefix: tuple[str, ...], arguments: list[str], descriptors: tuple[int, ...]
) -> Iterator[tuple[socket.socket, subprocess.Popen[bytes]]]:
    """Run a helper process of gong that exits when its control socket is closed."""
    python = (sys.executable, "-P", "-m", f"gong.harness.cluster.network.{module}")
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    with ours:
        with theirs:
            process = subprocess.Popen(  # noqa: S603
                [*prefix, *python, str(theirs.fileno()), *arguments],
                stdin=subprocess.DEVNULL,
                pass_fds=(theirs.fileno(), *descriptors),
                # Ctrl-C in the terminal is for gong to handle.
                start_new_session=True,
            )
        with process:
            try:
                yield ours, process
            finally:
                ours.close()
                try:
                    process.wait(_STOP_TIMEOUT_S)
                except subprocess.TimeoutExpired:
                    process.kill()


def _first_message(
    control: socket.socket, process: subprocess.Popen[bytes], name: str
) -> dict[str, Any]:
    control.settimeout(_START_TIMEOUT_S)
    try:
        message, descriptors, _, _ = socket.recv_fds(control, 64 * 1024, NODES_MAX)
    except TimeoutError:
        message, descriptors = b"", []
    if not message:
        raise CannotIsolate(f"{name} did not start: exit status {process.poll()}")
    for descriptor in descriptors:
        os.set_inheritable(descriptor, False)
    return {**json.loads(message), "descriptors": descriptors}


@contextmanager
def _reserved_network() -> Iterator[str]:
    """Reserve an unused /24 subnet of 127.0.0.0/8, and yield its first three octets."""
    random = Random()
    for _ in range(_RESERVATION_TRIES):
        network = f"127.{random.randint(1, 254)}.{random.randint(0, 254)}"
        with socket.socket() as reservation:
            try:
                reservation.bind((f"{network}.253", _RESERVATION_PORT))
            except OSError:
                continue
            yield network
            return
    raise CannotIsolate(f"found no address in 127.0.0.0/8 with port {_RESERVATION_PORT} free")
