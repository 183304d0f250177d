"""Loads that track the last observed state of each object and generate unique values.

Where the model allows it, every written value is unique, so a later read shows which write it
observed and that this write took effect. Values are strings, because every system returns strings
unchanged.
"""

from abc import ABC, abstractmethod
from bisect import bisect
from collections.abc import Mapping
from dataclasses import dataclass, replace
from itertools import accumulate
from random import Random
from typing import Any, ClassVar

from gong.harness.workloads.keys import Keys
from gong.harness.workloads.load import Answered, Context, Load, NotYet, Request, Step, filled_in
from gong.harness.workloads.places import Places, empty_places
from gong.history import Fail, Ok


class Habit(ABC):
    """A strategy that generates the requests for one kind of object."""

    __slots__ = ()

    methods: ClassVar[Mapping[str, str]] = {}
    """`Request.method` for the operations that have one."""

    @abstractmethod
    def ask(self, f: str, number: int, seen: Any, random: Random) -> tuple[str, Any]:  # noqa: ANN401
        """Return an operation and its argument, given the randomly chosen operation `f`.

        `number` is unique to this request, and `seen` is the latest result of `learn`.
        """

    def learn(self, seen: Any, answered: Answered) -> Any:  # noqa: ANN401
        """Return what is known about the object after a response. `seen` is initially None."""
        return seen


@dataclass(frozen=True, slots=True)
class _Object:
    key: str | None
    asked: int = 0
    seen: Any = None


@dataclass(frozen=True, slots=True)
class ObjectsLoad(Load):
    """An endless load on several objects. See `ask_objects`."""

    habit: Habit
    operations: tuple[str, ...]
    sums: tuple[float, ...]
    """The cumulative shares of the operations."""
    keys: Keys
    requests_a_key: int | None
    objects: Places[_Object]
    """The object at each key index, or None if it has had no request."""
    is_keyed: bool
    number: int = 0
    first: int = 0
    """An offset for the numbers in values, which keeps those of several loads apart."""

    def next(self, context: Context) -> Step:
        """Return a request for any free client."""
        if not context.free:
            return NotYet()
        random = context.random
        place = self.keys.draw(context)
        subject = self.objects[place] or _Object(f"k{place}" if self.is_keyed else None)
        f = self.operations[
            bisect(self.sums, random.random() * self.sums[-1], hi=len(self.sums) - 1)
        ]
        number = self.first + (self.number if context.serial is None else context.serial)
        f, value = self.habit.ask(f, number, subject.seen, random)
        method = self.habit.methods.get(f)
        request = filled_in(Request(f, subject.key, value, method=method), context)
        if request is None:
            return NotYet()
        subject = _Object(subject.key, subject.asked + 1, subject.seen)
        if subject.asked == self.requests_a_key and subject.key is not None:
            subject = _Object(f"k{int(subject.key[1:]) + self.keys.count}")
        return request, self._with(place, subject, self.number + 1)

    def update(self, answered: Answered, context: Context) -> Load:
        """Learn from the response, unless its object has been replaced."""
        key = answered.request.key
        place = 0 if key is None else int(key[1:]) % self.keys.count
        subject = self.objects[place]
        if subject is None or subject.key != key:
            return self
        seen = self.habit.learn(subject.seen, answered)
        if seen is subject.seen:
            return self
        return self._with(place, replace(subject, seen=seen), self.number)

    def _with(self, place: int, subject: _Object, number: int) -> Load:
        return ObjectsLoad(
            self.habit,
            self.operations,
            self.sums,
            self.keys,
            self.requests_a_key,
            self.objects.having(place, subject),
            self.is_keyed,
            number,
            self.first,
        )


def ask_objects(
    habit: Habit,
    shares: dict[str, float],
    *,
    keys: Keys | None,
    requests_a_key: int | None = None,
) -> Load:
    """Return a load that chooses operations by their shares and objects from `keys`.

    If `keys` is None, there is a single object without a key. After `requests_a_key` requests, a
    new object replaces the old one. This keeps lists short, and bounds the number of operations
    that the checker must consider together.
    """
    distribution = Single() if keys is None else keys
    return ObjectsLoad(
        habit,
        tuple(shares),
        tuple(accumulate(shares.values())),
        distribution,
        requests_a_key,
        empty_places(distribution.count),
        keys is not None,
    )


@dataclass(frozen=True, slots=True)
class Single:
    """The distribution for a single object, which needs no key."""

    count: int = 1

    def draw(self, context: Context) -> int:
        """Return the only index, 0."""
        return 0


@dataclass(frozen=True, slots=True)
class Registers(Habit):
    """Requests for registers. A cas expects the last observed value, so that many succeed."""

    ending: str = ""
    """A suffix for each value. It ensures that no value is a prefix of another, which the checker
    needs when strings are appended."""

    def ask(self, f: str, number: int, seen: Any, random: Random) -> tuple[str, Any]:  # noqa: ANN401
        """Return the operation, with a unique value if it writes."""
        match f:
            case "write" | "put" | "append":
                return f, f"v{number}{self.ending}"
            case "cas":
                return f, (seen, f"v{number}{self.ending}")
            case _:
                return f, None

    def learn(self, seen: Any, answered: Answered) -> Any:  # noqa: ANN401
        """Return the last observed value."""
        match answered.request.f, answered.response:
            case "read" | "get", Ok(value=value):
                return value
            case "write" | "put", Ok():
                return answered.request.value
            case "cas", Ok():
                return answered.request.value[1]
            case "delete", Ok():
                return None
            case _:
                return seen


@dataclass(frozen=True, slots=True)
class Sets(Habit):
    """Requests for sets, which are kept small because each `read` returns the whole set.

    Only old elements are removed, and only recent elements are added again, because checking is
    hardest when a read is concurrent with both the addition and the removal of an element.
    """

    may_remove: bool
    most: int = 40
    """The maximum number of elements."""

    def ask(self, f: str, number: int, seen: Any, random: Random) -> tuple[str, Any]:  # noqa: ANN401
        """Return an operation on a new element or on one that was added earlier."""
        if f == "read":
            return f, None
        size = len(seen or ())
        if f == "add" and size >= self.most and self.may_remove:
            f = "remove"
        if f == "remove" and size >= self.most // 2:
            return f, seen[int(random.random() * size / 4)]
        if size == 0 or (f == "add" and size < self.most and random.random() < 0.9):
            return "add", f"e{number}"
        if f == "contains":
            return f, seen[int(random.random() * size)]
        young = seen[size // 2 :]
        return "add", young[int(random.random() * len(young))]

    def learn(self, seen: Any, answered: Answered) -> Any:  # noqa: ANN401
        """Return the elements that may be present, oldest first."""
        seen = seen or ()
        element = answered.request.value
        match answered.request.f, answered.response:
            case "add", _ if element not in seen:
                return (*seen, element)
            case "remove", Ok():
                return tuple(other for other in seen if other != element)
            case _:
                return seen


@dataclass(frozen=True, slots=True)
class Items(Habit):
    """Requests for queues and lists, in which every item is unique."""

    def ask(self, f: str, number: int, seen: Any, random: Random) -> tuple[str, Any]:  # noqa: ANN401
        """Return the operation, with a new item if it adds one."""
        return f, f"i{number}" if f in ("enqueue", "append") else None


@dataclass(frozen=True, slots=True)
class Ones(Habit):
    """Requests for counters. Every add is 1, because equal increments are fast to check."""

    def ask(self, f: str, number: int, seen: Any, random: Random) -> tuple[str, Any]:  # noqa: ANN401
        """Return the operation, with the argument 1 if it is an add."""
        return f, 1 if f == "add" else None


@dataclass(frozen=True, slots=True)
class Accounts(Habit):
    """Requests for a bank whose balances are one value, and whose transfers use cas.

    `30 50 40 #17` is the state after transfer 17. The number makes each value unique.
    """

    read: str
    """The name of the store's read operation."""

    def ask(self, f: str, number: int, seen: Any, random: Random) -> tuple[str, Any]:  # noqa: ANN401
        """Return a transfer from the last observed balances, or a read if they are outdated."""
        if f != "cas" or seen is None:
            return self.read, None
        balances = balances_of(seen)
        source, target = random.sample(range(len(balances)), 2)
        amount = random.randint(0, balances[source])
        balances[source] -= amount
        balances[target] += amount
        return "cas", (seen, written_balances(balances, number))

    def learn(self, seen: Any, answered: Answered) -> Any:  # noqa: ANN401
        """Return the last observed balances, or None if a cas that expected them has failed."""
        match answered.request.f, answered.response:
            case "cas", Ok():
                return answered.request.value[1]
            case "cas", Fail():
                return None if seen == answered.request.value[0] else seen
            case self.read, Ok(value=value):
                return value
            case _:
                return seen


def written_balances(balances: list[int], number: int) -> str:
    """Encode the balances and a transfer number as one string."""
    return " ".join([*map(str, balances), f"#{number}"])


def balances_of(text: str) -> list[int]:
    """Decode the balances from a result of `written_balances`."""
    return [int(word) for word in text.split()[:-1]]
