"""A replicated object with a value of each kind. As a program, it leaves a snapshot and a log after it."""

import re
import sys
from collections import Counter, OrderedDict, defaultdict, deque
from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from enum import Flag, IntEnum
from fractions import Fraction
from pathlib import PurePosixPath
from typing import NamedTuple
from uuid import UUID

import attrs
import trio

import gong
from gong.node.replicated import Snapshots


class Size(IntEnum):
    SMALL = 1


class Access(Flag):
    READ, WRITE = 1, 2


class Point(NamedTuple):
    x: int
    y: int


@dataclass(frozen=True, slots=True)
class Seat:
    row: int
    size: Size = Size.SMALL


@dataclass
class Link:
    after: object


@dataclass
class Hooked:
    text: str

    def __getstate__(self):
        return [self.text]

    def __setstate__(self, state):
        [self.text] = state


def values():
    shared, chain = [1], None
    for _ in range(40):
        chain = Link(chain)
    return [
        shared, shared, chain, None, True, 1, 1.0, -0.0, 2**70, "ä", b"\0", 1j, (), (1, ("a",)),
        {"b": 1, "a": 2}, {(1, 2): {3}}, [{"a": 1}, {"a": 2}], [{1: 1}, {True: 1}],
        list(range(300)),
        frozenset({Seat(1)}), bytearray(b"a"), range(3), deque([1], 2), OrderedDict(b=1, a=2),
        defaultdict(list, a=[1]), Counter("aab"), Decimal("1.50"), Fraction(1, 3), UUID(int=7),
        date(2020, 1, 2), time(1, 2, fold=1), datetime(2020, 1, 2, tzinfo=UTC), timedelta(1, 2, 3),
        PurePosixPath("/a"), Size.SMALL, Access.READ | Access.WRITE, Point(1, 2), Hooked("a"),
    ]  # fmt: skip


@attrs.frozen
class Policy:
    retries: int = 3
    delay: float = 0.5


def newer_values():
    """The values that 0.7.0 could not store, or stored differently."""
    policy = Policy(5)
    return ["\ud83d", re.compile("a+"), Counter[str]("a"), dict[str, int | None], policy, policy]


class Shelf:
    def __init__(self):
        self.items = {}

    def put(self, key, value):
        self.items[key] = value

    @gong.read_only
    def get(self, key):
        return self.items[key]


class NewShelf(Shelf):
    def __init__(self):
        super().__init__()
        self.added = "later"


async def main(address):
    def opened(kind, **options):
        return gong.open_replicated(kind, {1: address}, me=1, directory="object", **options)

    async with opened(Shelf, snapshots=Snapshots(slots=1, slots_kept=0)) as replica:
        await replica.object.put("newer", newer_values())
        await replica.object.put("snapshot", values())
        await trio.sleep(3)
    async with opened(NewShelf) as replica:
        await replica.object.put("log", value=values())


if __name__ == "__main__":
    trio.run(main, sys.argv[1])
