"""An object with locks, a frozendict and a sentinel. As a program, it leaves a snapshot and a log after it."""

import sys
import threading  # noqa: TID251 - applications keep its locks in their objects

import trio

import gong
from gong.node.replicated import Snapshots

MISSING = sentinel("MISSING")


def labels():
    return frozendict(b=[MISSING], a=frozendict({(1, 2): True}))


class Cabinet:
    def __init__(self):
        self.door, self.guard, self.items = threading.Lock(), threading.RLock(), {}

    def try_lock(self):
        return self.door.acquire(blocking=False)

    def put(self, key, value):
        with self.guard, self.guard:
            self.items[key] = value

    @gong.read_only
    def get(self, key):
        return self.items.get(key, MISSING)


async def main(address):
    def opened(**options):
        return gong.open_replicated(Cabinet, {1: address}, me=1, directory="locks", **options)

    async with opened(snapshots=Snapshots(slots=1, slots_kept=0)) as replica:
        await replica.object.try_lock()
        await replica.object.put("snapshot", labels())
        await trio.sleep(3)
    async with opened() as replica:
        await replica.object.put("log", labels())
        await replica.backup("locks.gong")


if __name__ == "__main__":
    trio.run(main, sys.argv[1])
