"""Classes whose attributes are scalars and sequences, and some that only look like that."""

from collections import deque


class Queue:
    def __init__(self):
        self.items = deque()

    def offer(self, item):
        self.items.append(item)

    def poll(self):
        return self.items.popleft() if self.items else None

    def dump(self):
        return self.items


class Raising:
    """A call that fails has already changed another attribute."""

    def __init__(self):
        self.attempts, self.items, self.served = 0, deque([1]), 0

    def offer(self, item):
        self.items.appendleft(item)
        if len(self.items) > 3:
            raise OverflowError
        self.served -= 1

    def poll(self):
        self.attempts += 1
        item = self.items.pop()
        self.served += 1
        return item

    def dump(self):
        return self.attempts, self.served, list(self.items)


class Bounded:
    def __init__(self):
        self.capacity, self.last, self.items = 2, None, []

    def _is_full(self):
        return len(self.items) >= self.capacity

    def offer(self, item):
        if self._is_full() or item in self.items:
            return False
        self.items.append(item)
        self.last = item
        return True

    def poll(self):
        if not self.items:
            return "empty"
        return self.items.pop(0)

    def dump(self):
        return [self.last, [one for one in self.items if one != 1]]


class Ring(Queue):
    def __init__(self):
        self.items = deque(maxlen=2)


class Shared(Queue):
    def __init__(self):
        self.items = self.other = deque()

    def dump(self):
        return self.other


class Compared(Queue):
    """A deque never equals a list."""

    def dump(self):
        return self.items == []


class Aliased(Queue):
    def _all(self):
        return self.items

    def dump(self):
        return self._all() == []


class Nested(Queue):
    def offer(self, item):
        self.items.append([item])


class Grown:
    """Two scalars become one list."""

    def __init__(self):
        self.count, self.one, self.other = 1, None, None

    def offer(self, item):
        self.count += 1
        self.one = self.other = self.count * [item]

    def poll(self):
        self.one += [0]

    def dump(self):
        return self.other
