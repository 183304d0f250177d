"""A network without faults, in which all nodes and clients connect directly over loopback."""

from typing import Final

from gong.harness.cluster.network.interface import Ability

LOOPBACK: Final = "127.0.0.1"


class OnLoopback:
    """The base class of networks whose nodes run in gong's own network namespace."""

    def host(self, node: int) -> str:
        """Return the loopback address, which all nodes share."""
        return LOOPBACK

    def inside(self, node: int) -> tuple[str, ...]:
        """Return an empty command prefix."""
        return ()

    def way(self, source: int, target: int, port: int) -> str:
        """Return the address of the port itself."""
        return f"{LOOPBACK}:{port}"

    def disturb(
        self,
        source: int,
        target: int,
        *,
        lose: float = 0.0,
        duplicate: float = 0.0,
        reorder: float = 0.0,
    ) -> None:
        """Raise NotImplementedError, because gong does not see the packets on loopback."""
        raise _cannot(source, target)


class Direct(OnLoopback):
    """A network in which servers connect to each other as they would without gong."""

    abilities: frozenset[Ability] = frozenset()
    hits = 0

    def cut(self, source: int, target: int) -> None:
        """Raise NotImplementedError."""
        raise _cannot(source, target)

    def slow(self, source: int, target: int, *, delay_s: float, jitter_s: float = 0.0) -> None:
        """Raise NotImplementedError."""
        raise _cannot(source, target)

    def break_connections(self, source: int, target: int) -> None:
        """Raise NotImplementedError."""
        raise _cannot(source, target)

    def heal(self) -> None:
        """There is nothing to heal."""


def _cannot(source: int, target: int) -> NotImplementedError:
    return NotImplementedError(
        f"this network cannot inject that fault into the link {source} → {target}"
    )
