"""Make the keys of a run unique, for servers that keep their data from one run to the next.

The history keeps the workload's short keys. Only the calls of the adapter's client use the unique
ones: the key "k3" becomes "gong1234567890_k3", and a transaction's key 3 becomes 1234567890000003.
"""

from dataclasses import replace
from random import SystemRandom
from typing import Any, Final

from gong.checker.models.predicates import RowReader, predicate_of
from gong.checker.values import value_of
from gong.harness.cluster.interface import Node, System
from gong.harness.workloads import Request
from gong.harness.workloads.load import TXN
from gong.harness.workloads.ranges import PLAIN_METHODS, VERSIONED_METHODS

_PREFIX: Final = "gong"
_INTEGER_KEYS: Final = 10**6
"""The number of integer keys that are reserved for one run."""
_OF_RANGES: Final = {*PLAIN_METHODS.values(), *VERSIONED_METHODS.values()}
"""The methods whose arguments may have bounds, and whose results may have rows."""


def new_run_id() -> str:
    """Return an ID that is a valid identifier in SQL and in most other languages.

    It does not depend on the seed, because runs with one seed must not share keys. The integer keys
    that are derived from it stay below 2**53, so that they survive JSON.
    """
    return f"{_PREFIX}{SystemRandom().randrange(10**9, 9 * 10**9)}"


class RunKeys:
    """Translates between the keys of a history and the keys on the server."""

    def __init__(self, run_id: str) -> None:
        self._run_id = run_id
        self._offset = int(run_id.removeprefix(_PREFIX)) * _INTEGER_KEYS

    def key(self, key: object) -> object:
        """Return the server's key for a key of the history."""
        if key is None:
            return None
        return key + self._offset if isinstance(key, int) else f"{self._run_id}_{key}"

    def request(self, request: Request) -> Request:
        """Return the request as it is sent."""
        if request.f == TXN:
            steps = [
                [f, self._predicate(k) if f == "rp" else self.key(k), v]
                for f, k, v in request.value
            ]
            return replace(request, value=steps)
        if request.method == VERSIONED_METHODS["write-many"]:
            return replace(request, value=[[self.key(key), value] for key, value in request.value])
        if request.method in _OF_RANGES and isinstance(request.value, dict) and not request.key:
            start, end = request.value.get("start") or "", request.value.get("end")
            # The backtick follows the underscore, so an open range ends with the keys of the run.
            bounds = {"start": self.key(start), "end": self.key(end) or f"{self._run_id}`"}
            return replace(request, value=request.value | bounds)
        return replace(request, key=self.key(request.key))

    def answer(self, request: Request, answer: Any) -> object:  # noqa: ANN401 - a client's result
        """Return the answer to `request` with the keys of the history."""
        if request.method in _OF_RANGES:
            return self._rows(answer)
        if request.f != TXN or not isinstance(answer, list | tuple):
            return answer
        keys = {self.key(key): key for key in request.keys}
        predicates = (key for f, key, _ in request.value if f == "rp")
        return [
            [f, next(predicates, key), self._scanned(value)]
            if f == "rp"
            else [f, keys.get(key, key), value]
            for f, key, value in answer
        ]

    def _predicate(self, given: object) -> list[Any]:
        """Translate the ranges of a predicate, and restrict it to this run's keys."""
        predicate = predicate_of(given)
        if predicate is None or any(
            c.name == "range" and c.key_type is str for c in predicate.conditions
        ):
            raise TypeError(f"with unique keys, a predicate needs integer keys, but got {given!r}")
        low, high = 0, _INTEGER_KEYS
        others = []
        for name, first, second in predicate.conditions:
            if name == "range":
                low = low if first is None else max(low, first)
                high = high if second is None else min(high, second)
            else:
                others.append([name, value_of(first)] if second is None else [name, first, second])
        keys = ["range", self.key(low), self.key(high)]
        return ["and", keys, *others] if others else keys

    def _scanned(self, given: object) -> object:
        rows = RowReader(()).rows(given)
        if rows is None:
            return given
        return [[k - self._offset if type(k) is int else value_of(k), value_of(v)] for k, v in rows]

    def _rows(self, result: object) -> object:
        """Translate the keys in nested lists of rows, each of which starts with its key."""
        match result:
            case [str(key), *rest]:
                return [key.removeprefix(f"{self._run_id}_"), *rest]
            case [*parts]:
                return [self._rows(part) for part in parts]
            case _:
                return result


def keys_of(system: System, node: Node) -> RunKeys | None:
    """Return the translation that the system's clients need, or None if they need none."""
    is_shared = system.unique_keys and not system.implements("command")
    return RunKeys(node.run_id) if is_shared else None
