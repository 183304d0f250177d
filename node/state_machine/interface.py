"""The interface that a replicated application implements."""

from collections.abc import Iterable, Iterator
from typing import Any, Protocol


class StateMachine(Protocol):
    """A deterministic application: the same commands in the same order give the same results."""

    def execute(self, body: bytes) -> bytes:
        """Execute one command and return its result. This must not raise, whatever the bytes."""

    def query(self, body: bytes) -> bytes:
        """Answer a query without changing the state. This must not raise, whatever the bytes.

        A query runs outside the log, on one replica only. A request that would change the state
        must therefore not be executed, and must be refused in the result.
        """

    def digest(self) -> int:
        """Return a number that is equal for equal states: see `gong.node.state_machine.digest`.

        This must take no longer than the commands executed since the previous call.
        """

    def capture(self) -> Any:  # noqa: ANN401 - whatever `encode` understands
        """Return a copy of the state that later commands do not change. The replica waits."""

    def encode(self, captured: Any) -> Iterator[bytes]:  # noqa: ANN401 - from `capture`
        """Encode a capture in pieces of about 1 ms of work each. Equal states give equal pieces."""

    def decode(self, pieces: Iterable[bytes]) -> Iterator[Any]:
        """Yield a part of the state for each piece, changing nothing. Raises WireError."""

    def restore(self, parts: Iterable[Any]) -> None:
        """Replace the current state with the parts that `decode` produced. It may change them."""
