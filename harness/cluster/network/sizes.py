"""The sizes of the messages that slow links carry between nodes.

A proxy cannot see where a message ends, so a message is what it reads at once: a datagram, or up to
64 KiB of a stream.
"""

from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager

type SizeCounts = Counter[tuple[int, int, int]]
"""The number of messages by their source, their target and their size, rounded down to a power of 2."""


class Sizes:
    """Counts the messages, and reports those for which a fault waits."""

    def __init__(
        self,
        fetch: Callable[[], SizeCounts] = Counter,
        on_change: Callable[[], None] = lambda: None,
    ) -> None:
        """`fetch` takes the counts of another process, which `on_change` tells the `awaited_bytes`."""
        self._fetch, self._on_change = fetch, on_change
        self._counts: SizeCounts = Counter()
        self._listeners: list[tuple[int, Callable[[int, int], None]]] = []

    @property
    def awaited_bytes(self) -> int:
        """The smallest size that has a listener, or 0 if there is none."""
        return min((bytes_min for bytes_min, _ in self._listeners), default=0)

    @contextmanager
    def listening(self, bytes_min: int, listen: Callable[[int, int], None]) -> Iterator[None]:
        """Call `listen` with the source and the target of each such message, while it is in flight."""
        self._listeners.append((bytes_min, listen))
        self._on_change()
        try:
            yield
        finally:
            self._listeners.remove((bytes_min, listen))
            self._on_change()

    def count(self, source: int, target: int, size: int) -> None:
        """Count a message that this process relays."""
        if size:
            self._counts[source, target, 1 << (size.bit_length() - 1)] += 1

    def announce(self, source: int, target: int, size: int) -> None:
        """Report a message to its listeners."""
        for bytes_min, listen in self._listeners:
            if size >= bytes_min:
                listen(source, target)

    def take(self) -> SizeCounts:
        """Return the counts since the last call."""
        counts, self._counts = self._counts, Counter()
        return counts + self._fetch()


def sizes_of(network: object) -> Sizes | None:
    """Return the sizes of a network of proxies, or else None."""
    sizes: Sizes | None = getattr(network, "sizes", None)
    return sizes
