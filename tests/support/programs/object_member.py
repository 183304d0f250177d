"""A member of a replicated object. It takes its options as JSON, and adds twenty words."""

import json
import sys

import trio

import gong
from gong.node.replicated import Snapshots, Tls


class Words:
    def __init__(self):
        self.words = set()

    def add(self, word):
        self.words.add(word)
        return len(self.words)


async def main(members, tls, **options):
    often = Snapshots(slots=5, slots_kept=1)
    async with gong.open_replicated(
        Words, dict(members), tls=Tls(**tls), snapshots=often, timeout_s=60, **options
    ) as replica:
        print("open", flush=True)  # noqa: T201
        for number in range(20):
            size = await replica.object.add(f"{replica.me}-{number}")
        print(f"added, {size} words", flush=True)  # noqa: T201
        await trio.sleep_forever()


if __name__ == "__main__":
    trio.run(lambda: main(**json.loads(sys.argv[1])))
