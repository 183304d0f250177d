"""Record a correct set, whose verdict rests on an argument that is a frozendict."""

import gong


class Seen:
    def __init__(self):
        self.items = set()

    def add(self, item):
        self.items.add(item)
        return len(self.items)


if __name__ == "__main__":
    recording = gong.record(Seen(), Seen)
    for number in (1, 2, 1):
        recording.object.add(frozendict(a=(number,)))
    recording.save("frozen.jsonl")
    recording.save("frozen.cbor")
