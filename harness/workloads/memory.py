"""In-memory objects, one for each model, that serve the requests of a simulated workload.

Like the client of a real system, each object has one method per operation, but without the key.
"""

from collections import deque
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, Final

from gong.checker.models.predicates import predicate_of
from gong.harness.workloads.load import Request
from gong.harness.workloads.ordered_memory import OrderedStore


class Register:
    """A register, which also accepts the key-value names `get` and `put`."""

    def __init__(self) -> None:
        self._value: Any = None

    def read(self) -> Any:  # noqa: ANN401 - any value
        """Return the value, or None."""
        return self._value

    def write(self, value: object) -> None:
        """Replace the value."""
        self._value = value

    def cas(self, old: object, new: object) -> bool:
        """Replace the value if it is `old`, and return whether it was."""
        if self._value != old:
            return False
        self._value = new
        return True

    def delete(self) -> None:
        """Remove the value."""
        self._value = None

    def append(self, text: str) -> None:
        """Append a string to the value."""
        self._value = (self._value or "") + text

    def swap(self, value: object) -> Any:  # noqa: ANN401 - any value
        """Replace the value, and return the previous one."""
        previous, self._value = self._value, value
        return previous

    get, put = read, write


class _Versions:
    """Counts from 1. Unlike `itertools.count`, it can be copied in every version of Python."""

    def __init__(self) -> None:
        self._last = 0

    def take(self) -> int:
        self._last += 1
        return self._last


class VersionedKey:
    """A key whose writes take their versions from `versions`, which other keys may share."""

    def __init__(self, versions: _Versions | None = None) -> None:
        self._versions = versions or _Versions()
        self._entry: list[Any] = [None, 0]

    def versioned_get(self) -> list[Any]:
        """Return the value and its version."""
        return self._entry

    def versioned_put(self, value: object) -> int:
        """Replace the value, and return its version."""
        version = self._versions.take()
        self._entry = [value, version]
        return version

    def versioned_cas(self, version: int, value: object) -> int | bool:
        """Replace the value if it has this version. Return the new version, or False."""
        return self._entry[1] == version and self.versioned_put(value)


class Elements:
    """A set."""

    def __init__(self) -> None:
        self._elements: dict[Any, None] = {}

    def add(self, element: object) -> bool:
        """Add the element, and return whether it was new."""
        is_new = element not in self._elements
        self._elements[element] = None
        return is_new

    def remove(self, element: object) -> bool:
        """Remove the element, and return whether it was present."""
        return self._elements.pop(element, self) is None

    def contains(self, element: object) -> bool:
        """Return whether the element is present."""
        return element in self._elements

    def read(self) -> list[Any]:
        """Return all elements, sorted."""
        return sorted(self._elements)


class Queue:
    """A FIFO queue."""

    def __init__(self) -> None:
        self._items: deque[Any] = deque()

    def enqueue(self, item: object) -> None:
        """Add an item at the end."""
        self._items.append(item)

    def dequeue(self) -> Any:  # noqa: ANN401 - any item
        """Remove and return the first item, or return None if the queue is empty."""
        return self._items.popleft() if self._items else None

    def peek(self) -> Any:  # noqa: ANN401 - any item
        """Return the first item without removing it, or None if the queue is empty."""
        return self._items[0] if self._items else None


class Lock:
    """A lock that never blocks."""

    def __init__(self) -> None:
        self._is_held = False

    def acquire(self) -> bool:
        """Acquire the lock, and return whether it was free."""
        was_free, self._is_held = not self._is_held, True
        return was_free

    def release(self) -> bool:
        """Release the lock, and return whether it was held."""
        was_held, self._is_held = self._is_held, False
        return was_held


class Counter:
    """A counter."""

    def __init__(self) -> None:
        self._sum = 0

    def add(self, number: int) -> None:
        """Add a number to the counter."""
        self._sum += number

    def read(self) -> int:
        """Return the sum."""
        return self._sum


class AppendList:
    """A list that only grows."""

    def __init__(self) -> None:
        self._elements: list[Any] = []

    def append(self, element: object) -> None:
        """Add an element at the end."""
        self._elements.append(element)

    def read(self) -> list[Any]:
        """Return all elements, in order."""
        return list(self._elements)

    def log_append(self, element: object) -> int:
        """Add an element at the end, and return its offset."""
        self.append(element)
        return len(self._elements) - 1

    def log_read(self, offset: int) -> list[Any]:
        """Return the elements from this offset on."""
        return self._elements[offset:]


class Ids(Counter):
    """A generator of unique IDs."""

    def generate(self) -> int:
        """Return a new ID."""
        self.add(1)
        return self.read()


class Topic:
    """A Kafka-style log."""

    _BATCH: Final = 20

    def __init__(self) -> None:
        self._messages: list[Any] = []
        self._committed: int | None = None

    def send(self, message: object) -> int:
        """Append a message, and return its offset."""
        self._messages.append(message)
        return len(self._messages) - 1

    def poll(self, offset: int) -> list[list[Any]]:
        """Return the next few messages from this offset, each with its offset."""
        batch = self._messages[offset : offset + self._BATCH]
        return [[at, message] for at, message in enumerate(batch, start=offset)]

    def commit_offset(self, offset: int) -> None:
        """Record that the messages up to this offset have been processed."""
        self._committed = max(offset, self._committed or 0)

    def committed_offset(self) -> int | None:
        """Return the highest offset that was committed."""
        return self._committed


class Transactions:
    """Lists and registers, on which each transaction executes atomically."""

    def __init__(self) -> None:
        self._values: dict[Any, Any] = {}

    def txn(self, micro_operations: list[list[Any]]) -> list[list[Any]]:
        """Execute the micro-operations, and return them with the value of each read."""
        values, completed = self._values, []
        for f, key, value in micro_operations:
            result = value
            if f == "r":
                result = values.get(key)
            elif f == "rp":
                predicate = predicate_of(key)
                if predicate is None:
                    raise TypeError(f"{key!r} is not a predicate")
                result = [[*row] for row in values.items() if predicate.matches(*row)]
            elif f == "delete":
                values.pop(key, None)
            else:
                values[key] = [*values.get(key, ()), value] if f == "append" else value
            completed.append([f, key, result])
        return completed


OBJECTS: Final[Mapping[str, Callable[[], Any]]] = {
    "register": Register,
    "cas-register": Register,
    "kv": Register,
    "set": Elements,
    "fifo-queue": Queue,
    "mutex": Lock,
    "counter": Counter,
    "append-list": AppendList,
    "versioned-kv": VersionedKey,
    "revisioned-kv": VersionedKey,
    "range-kv": OrderedStore,
    "mvcc-kv": OrderedStore,
    "watch": OrderedStore,
    "offset-log": AppendList,
    "swap-register": Register,
    "at-least-once-queue": Queue,
    "eventual-set": Elements,
    "eventual-counter": Counter,
    "unique-ids": Ids,
    "kafka-log": Topic,
    "txn-list-append": Transactions,
    "txn-rw-register": Transactions,
}
"""The object class for each model name."""


class Memory:
    """A linearizable system that holds one object of the model's kind for each key."""

    def __init__(self, model: str) -> None:
        self._make = OBJECTS[model]
        if model == "revisioned-kv":
            self._make = partial(VersionedKey, _Versions())
        self._objects: dict[Any, Any] = {}

    def __call__(self, request: Request) -> Any:  # noqa: ANN401 - any answer
        """Perform a request atomically."""
        key = None if self._make is OrderedStore else request.key
        found = self._objects.get(key)
        if found is None:
            found = self._objects[key] = self._make()
        method, arguments = getattr(found, request.method or request.f), request.arguments
        return method(*(arguments if key is None else arguments[1:]))
