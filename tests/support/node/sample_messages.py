"""Messages with fields of every type, and their codec."""

import enum
from dataclasses import dataclass
from typing import Annotated, NamedTuple

from gong.node.types import ReplicaId
from gong.node.wire.codec import Codec


@dataclass(frozen=True, slots=True, order=True)
class Ballot:
    round: int
    replica: ReplicaId


class SlotRange(NamedTuple):
    start: int
    stop: int


class Role(enum.StrEnum):
    LEADER = "leader"


class Level(enum.IntEnum):
    LOW = 1


@dataclass(frozen=True, slots=True)
class Noop:
    pass


@dataclass(frozen=True, slots=True, kw_only=True)
class Batch:
    commands: tuple[bytes, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class Accept:
    ballot: Ballot
    slot: int
    value: Noop | Batch


@dataclass(frozen=True)
class Assorted:
    flag: bool
    name: str | None
    pair: tuple[int, str]
    slots: SlotRange
    ballots: tuple[Ballot, ...]
    role: Role
    level: Level
    signed: Annotated[int, range(-5, 6)]
    short: Annotated[bytes, range(3)]
    maybe: Noop | Batch | None
    one: Noop


@dataclass(frozen=True, slots=True)
class Even:
    number: int

    def __post_init__(self) -> None:
        if self.number % 2:
            raise ValueError(f"{self.number} is odd")


CODEC: Codec[object] = Codec({12: Accept, 20: Noop, 21: Batch, 30: Assorted, 40: Even})
