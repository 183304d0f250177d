"""Two members leave a backup and a log with a join, a lack of memory and the values of pydantic."""

import math
import sys
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import date, datetime

import trio
from pydantic import AnyUrl, BaseModel, PostgresDsn

import gong


class Unset:
    pass


UNSET = Unset()


@dataclass
class Job:
    tags: list = field(default_factory=list)
    due: date = date(2020, 1, 2)


class Page(BaseModel):
    url: AnyUrl
    database: PostgresDsn
    seen: datetime


def values():
    page = Page(url="https://a.test/b", database="postgres://a,b/c", seen="2020-01-02T03:04+05:00")
    nan = float("nan")
    return [UNSET, math.nan, nan, nan, Job(), Job(), page]


class Drawer:
    def __init__(self):
        self.items = UNSET

    def put(self, items):
        self.items = items

    def exhaust(self):
        raise MemoryError

    @gong.read_only
    def get(self):
        return self.items


async def main(first, second):
    options = {"directory": "members", "timeout_s": 60}
    async with gong.open_replicated(Drawer, {1: first}, me=1, **options) as replica:
        await replica.object.get()
        async with gong.open_replicated(Drawer, {2: second}, me=2, join=first, **options):
            with suppress(MemoryError):
                await replica.object.exhaust()
            await replica.object.put(values())
            await replica.backup("members-saved.gong")


if __name__ == "__main__":
    trio.run(main, *sys.argv[1:])
