"""Simulated versions of `trio.open_tcp_stream` and `trio.open_tcp_listeners`."""

import errno
import os
from socket import EAI_NONAME, gaierror
from typing import Final

import trio

from gong.harness.simulation.programs.addresses import (
    Address,
    accepts,
    describe,
    is_own,
    to_bind,
    to_dial,
)
from gong.harness.simulation.programs.hosts import CURRENT, Host, Life, SimulatedWorld
from gong.harness.simulation.programs.network import Network
from gong.harness.simulation.programs.rates import SECOND
from gong.harness.simulation.programs.streams import SimulatedListener, SimulatedStream

_TRIES_S: Final = (1, 2, 4, 8)
"""The timeout of each connection attempt. It doubles, as on Linux."""


class Connecting:
    """Replaces Trio's functions for connecting and listening. Hosts are addressed by name."""

    def __init__(self, world: SimulatedWorld, network: Network) -> None:
        self._world = world
        self._network = network

    async def open_tcp_stream(
        self,
        host: str | bytes,
        port: int,
        *,
        happy_eyeballs_delay: float | None = 0.25,
        local_address: str | None = None,
    ) -> SimulatedStream:
        """Connect to the named host. Raise `OSError` if it refuses or never responds."""
        await trio.lowlevel.checkpoint()
        life, agenda = _current(), self._world.agenda
        if life.host.is_out_of_files:
            life.host.count_effect("use-up-files")
            raise OSError(errno.EMFILE, os.strerror(errno.EMFILE))
        name = host.decode() if isinstance(host, bytes) else host
        addresses = to_dial(name)
        target = self._find(life, name, addresses)
        there = self._network.link(life.host, target)
        for timeout_s in _TRIES_S:
            asked = agenda.now
            await agenda.sleep(self._network.delay(there))
            life.check()
            if self._network.obstacle(there) is None:
                stream = await self._ask(life, target, addresses, port)
                if stream is not None:
                    return stream
            else:
                self._world.effects["no connection"] += 1
            await agenda.sleep(asked + timeout_s * SECOND - agenda.now)
            life.check()
        raise OSError(errno.ETIMEDOUT, f"{target.name}:{port}: {os.strerror(errno.ETIMEDOUT)}")

    async def open_tcp_listeners(
        self, port: int, *, host: str | bytes | None = None, backlog: int | None = None
    ) -> list[SimulatedListener]:
        """Listen on a port of this host.

        The result is always a single listener, even where Trio would create one for each address.
        """
        await trio.lowlevel.checkpoint()
        life = _current()
        name = host.decode() if isinstance(host, bytes) else host
        addresses = to_bind(name)
        if name and self._find(life, name, addresses) is not life.host:
            raise OSError(errno.EADDRNOTAVAIL, f"{name} is not an address of {life.name}")
        return [self._network.listen(life, addresses, port)]

    async def _ask(
        self, life: Life, target: Host, addresses: tuple[Address, ...], port: int
    ) -> SimulatedStream | None:
        """Attempt a handshake. Return None if no response arrives."""
        listening = self._network.listeners(target, port)
        address, listener = next(
            (
                (address, listener)
                for address in addresses
                for listener in listening
                if accepts(listener.addresses, address)
            ),
            (addresses[0], None),
        )
        back = self._network.link(target, life.host)
        delay = self._network.delay(back)
        if listener is not None and listener.is_full:
            return None
        near = None
        if listener is not None:
            near, far = self._network.connect(life, address, port, listener)
            life.host.note("connect", f"{near.number} {port}", peer=target.name)
            listener.offer(far)
        try:
            await self._world.agenda.sleep(delay)
        except BaseException:
            if near is not None:
                near.close()
            raise
        life.check()
        if self._network.obstacle(back) is not None:
            if near is not None:
                near.close()
            return None
        if near is None:
            refused = ConnectionRefusedError(errno.ECONNREFUSED, os.strerror(errno.ECONNREFUSED))
            only = " and ".join(describe(other.addresses) for other in listening)
            raise OSError(
                f"all attempts to connect to {describe(addresses)}:{port} failed"
                + (f": {target.name} listens only on {only}" if only else "")
            ) from refused
        return near

    def _find(self, life: Life, name: str, addresses: tuple[Address, ...]) -> Host:
        if is_own(addresses[0]):
            return life.host
        found = self._world.find(name)
        if found is None:
            raise gaierror(EAI_NONAME, f"there is no simulated host named {name!r}")
        return found


def _current() -> Life:
    life = CURRENT.get()
    assert life is not None, "this code does not run on a simulated host"
    life.check()
    return life
