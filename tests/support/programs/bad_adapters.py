"""Adapters that each break one rule of `gong run --conformance`."""

import socket
import subprocess
import sys
from collections.abc import Sequence
from typing import Any, ClassVar

from gong.harness.adapters import Node
from tests.support.programs import small_store
from tests.support.programs.small_store import Client


class System(small_store.System):
    """A good one, whose clients are quick to give up."""

    operation_timeout_s = 2.0


class Impatient(Client):
    """A client with a timeout below that of its adapter."""

    def __init__(self, address: str) -> None:
        super().__init__(address)
        self.http.timeout = 1.0


class DeafToPorts(System):
    """Its server listens where it always does, which is waited for in vain."""

    start_timeout_s = 3.0
    port: ClassVar[int] = 0

    def command(self, node: Node) -> Sequence[str]:
        if not self.port:
            with socket.socket() as probe:
                probe.bind(("127.0.0.1", 0))
                type(self).port = probe.getsockname()[1]
        return [sys.executable, small_store.__file__, str(self.port), str(node.data / "values")]

    def client(self, node: Node) -> Client:
        del node
        return Client(f"127.0.0.1:{self.port}")


class DeafToPortsAndSure(DeafToPorts):
    """Nobody notices at the start."""

    start_timeout_s = small_store.System.start_timeout_s

    def is_healthy(self, node: Node) -> bool:
        del node
        with socket.socket() as probe:
            return not probe.connect_ex(("127.0.0.1", self.port))


class ElsewhereInFiles(System):
    """All nodes write into one folder."""

    def command(self, node: Node) -> Sequence[str]:
        file = node.data.parent / "values"
        return [sys.executable, small_store.__file__, str(node.port()), str(file)]


class Silent(System):
    """Throws away what its server says."""

    def command(self, node: Node) -> Sequence[str]:
        return ["sh", "-c", 'exec "$@" >/dev/null 2>&1', "sh", *super().command(node)]


class EmptyForMissing(System):
    """Has a value where there is none."""

    def client(self, node: Node) -> Client:
        class Empty(Client):
            def get(self, key: str) -> Any:  # noqa: ANN401
                return super().get(key) or ""

        return Empty(node.address())


class Bytes(System):
    """Returns another type than was put."""

    def client(self, node: Node) -> Client:
        class Encoded(Client):
            def get(self, key: str) -> Any:  # noqa: ANN401
                value = super().get(key)
                return None if value is None else value.encode()

        return Encoded(node.address())


class MuteCas(System):
    """Does not say whether a cas took place."""

    def client(self, node: Node) -> Client:
        class Mute(Client):
            def cas(self, key: str, old: str, new: str) -> None:
                if self.get(key) == old:
                    self.put(key, new)

        return Mute(node.address())


class ClosesOnce(System):
    """Its clients do not like to be closed again."""

    def client(self, node: Node) -> Client:
        class Once(Client):
            def close(self) -> None:
                super().close()
                del self.http

        return Once(node.address())


class NeverSure(System):
    """No error is definite."""

    definite = ()  # type: ignore[assignment]


class TooSure(System):
    """Every error of the network is definite."""

    definite = (OSError,)  # type: ignore[assignment]

    def client(self, node: Node) -> Client:
        return Impatient(node.address())


class TooSureOfSlow(System):
    """The same, of a server that takes its time."""

    definite = (OSError,)  # type: ignore[assignment]
    how: ClassVar[Sequence[str]] = ("slow",)


class Patient(System):
    """Its clients wait for ever: who closes a socket does not wake those that read from it."""

    interruptible = True

    def client(self, node: Node) -> Client:
        client = Client(node.address())
        client.http.timeout = None
        return client


class DoesNotWait(System):
    """Says that a put has happened before it knows."""

    def client(self, node: Node) -> Client:
        class Hasty(Client):
            def put(self, key: str, value: object) -> None:
                try:
                    super().put(key, value)
                except TimeoutError:
                    return

        client = Hasty(node.address())
        client.http.timeout = 1.0
        return client


class OnlyConnects(System):
    """Takes a connection for a sign of life."""

    def is_healthy(self, node: Node) -> bool:
        return super().is_healthy(node) is True


class AlwaysHealthy(System):
    """Does not look."""

    def is_healthy(self, node: Node) -> bool:
        return node.number > 0


class AllLead(System):
    """Each node leads."""

    nodes = 2

    def leads(self, node: Node) -> bool:
        return node.number > 0


class OneLeads(System):
    """The first node leads, dead or alive."""

    nodes = 2

    def leads(self, node: Node) -> bool:
        return node.number == 1


class NobodyLeads(System):
    """There never is a leader."""

    def leads(self, node: Node) -> bool:
        return node.number < 1


class StartsElsewhere(System):
    """Its command only waits; the server was started by somebody whom gong does not know."""

    def __init__(self) -> None:
        self.started: list[subprocess.Popen[bytes]] = []

    def set_up(self, node: Node) -> None:
        command = super().command(node)
        self.started.append(subprocess.Popen(command, stdout=subprocess.DEVNULL))

    def command(self, node: Node) -> Sequence[str]:
        del node
        return ["sleep", "1000"]


class HelpedFromElsewhere(StartsElsewhere):
    """Its server has a helper that `command` does not start."""

    def set_up(self, node: Node) -> None:
        self.started.append(subprocess.Popen(["sleep", "1000"], cwd=node.data))

    def command(self, node: Node) -> Sequence[str]:
        return System.command(self, node)


class Forgets(System):
    """Its server begins anew each time."""

    def command(self, node: Node) -> Sequence[str]:
        (node.data / "values").unlink(missing_ok=True)
        return super().command(node)


class StartsOnce(System):
    """Its server finds a lock that the last one has left."""

    def command(self, node: Node) -> Sequence[str]:
        locked = 'mkdir lock || exit 1; exec "$@"'
        return ["sh", "-c", locked, "sh", *super().command(node)]


class Broken(System):
    """Has a mistake in it."""

    def is_healthy(self, node: Node) -> bool:
        return bool(node.adress())  # type: ignore[attr-defined]
