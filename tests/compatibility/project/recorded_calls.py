"""Record a correct queue, whose verdict rests on the type of an argument and on an exception.

The second recording has the header fields that describe an instance of the model.
"""

import contextlib
import heapq
import queue

import gong


class Heap:
    def __init__(self):
        self.items = []

    def put(self, item, block=True):
        heapq.heappush(self.items, item)

    def get(self, block=True):
        if not self.items:
            raise queue.Empty
        return heapq.heappop(self.items)


class Counted(Heap):
    calls = 0

    def put(self, item, block=True):
        Counted.calls += 1
        super().put(item)


if __name__ == "__main__":
    recording = gong.record(queue.PriorityQueue(), Heap)
    recording.object.put((2, "b"))
    recording.object.get()
    with contextlib.suppress(queue.Empty):
        recording.object.get(block=False)
    recording.save("heap.jsonl")
    recording.save("heap.cbor")

    recording = gong.record(Counted(), Counted)
    with contextlib.suppress(queue.Empty):
        recording.object.get()
    recording.object.put(1)
    recording.object.items = [2]
    recording.object.get()
    recording.save("counted.jsonl")

    # From 0.9.0 on, `len` is an operation, and the header names `__iter__` as forwarded.
    recording = gong.record([], list)
    recording.object.append(len(recording.object))
    iter(recording.object)
    recording.save("special.jsonl")
