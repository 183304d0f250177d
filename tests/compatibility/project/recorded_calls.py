"""Record a correct queue, whose verdict rests on the type of an argument and on an exception."""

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


if __name__ == "__main__":
    recording = gong.record(queue.PriorityQueue(), Heap)
    recording.object.put((2, "b"))
    recording.object.get()
    with contextlib.suppress(queue.Empty):
        recording.object.get(block=False)
    recording.save("heap.jsonl")
    recording.save("heap.cbor")
