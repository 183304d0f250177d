"""The part of its replica's executed state that the mdl core reads."""

from typing import Protocol

from gong.node.dispatch import Announced, Stamp, Standing, Term, Token
from gong.node.types import ClientId, RequestNumber


class OrderedState(Protocol):
    """The core's view of the state machine. The core never changes the replicated state."""

    @property
    def term(self) -> Term:
        """The term whose decisions take effect."""

    @property
    def decisions(self) -> int:
        """The number of decisions of that term that have been executed."""

    @property
    def clock(self) -> Stamp:
        """The stamp of the last operation that was placed."""

    @property
    def has_room(self) -> bool:
        """Whether another session can be opened."""

    def fence(self, shard: int) -> Term:
        """Return the lowest term of `shard` whose messages are still accepted."""

    def session(self, token: Token) -> ClientId | None:
        """Return a session's name on this shard, or None if it is not open."""

    def token(self, client: ClientId) -> Token | None:
        """Return the token by which all shards know a session."""

    def standing(self, client: ClientId, seq: RequestNumber) -> Standing:
        """Return the state of one operation."""

    def stamps_upto(self, client: ClientId, seq: RequestNumber) -> tuple[Stamp, ...] | None:
        """Return the chain of `seq`, taken from that of a later operation placed on this shard."""

    def stamp(self, client: ClientId, seq: RequestNumber) -> Stamp | None:
        """Return the stamp of an operation that was placed on this shard."""

    def announced(self) -> list[Announced]:
        """Return the operations that are announced, but neither placed nor failed."""

    def known_answer(self, client: ClientId, seq: RequestNumber) -> object | None:
        """Return an operation's response, if the executed state already determines it."""

    def refusal(self, client: ClientId, seq: RequestNumber, reason: str) -> object:
        """Return the response to a request that is not a valid operation."""

    def key_of(self, body: bytes) -> str | None:
        """Return the key that an operation may change, or None if it changes nothing."""

    def rejection(self, body: bytes, ahead_bytes: int) -> str:
        """Return why the application may reject an operation, or an empty string if it will not.

        Operations on its key with `ahead_bytes` together may come first. With 0, this is exact.
        """

    def explain(self, client: ClientId, seq: RequestNumber, reason: str) -> None:
        """Set the reason that the client receives when the `Fail` of an operation is executed."""

    def take_news(self) -> list[tuple[ClientId, RequestNumber]]:
        """Return the operations that executed entries have concerned since the last call."""
