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


class KeyedStateMachine(StateMachine, Protocol):
    """A state machine whose keys are independent of each other."""

    def touches(self, body: bytes) -> tuple[str, bool] | None:
        """Return the key of a command or query and whether it may change it, or None for no key."""

    def rejection(self, body: bytes, ahead_bytes: int) -> str:
        """Return why `execute` may reject a command, or an empty string if it certainly will not.

        Any commands on its key may be executed first, as long as they have at most `ahead_bytes`
        together. If that is 0, the answer is exact.
        """

    def response_bytes(self, body: bytes, ahead_bytes: int = 0) -> int:
        """Estimate the size of the response to a command or query. A small response may give 0.

        A command of `ahead_bytes` may be executed first.
        """
