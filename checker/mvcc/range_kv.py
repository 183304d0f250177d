"""A key-value store with range reads, whose responses have no revisions.

An operation on a range ties its keys together. All keys that overlapping ranges connect are therefore
one object, whose state holds each of them, and which only the general search can check.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Hashable, Iterable
from operator import itemgetter
from typing import ClassVar, Final

from gong.checker.answers import Answer, Answers
from gong.checker.models.built_in import BUILT_IN, has_record
from gong.checker.models.kv import KeyValue
from gong.checker.models.starting import BaseModel
lazy from gong.checker.errors import ModelError, OperationError
lazy from gong.checker.limits import watched
lazy from gong.checker.model import ILLEGAL, UNKNOWN, Action, Model, State, copy_with
lazy from gong.checker.models.names import OVERWRITES
lazy from gong.checker.mvcc.findings import describe_keys
lazy from gong.checker.mvcc.records import OPEN_END, Key
lazy from gong.checker.values import Value, show, token
lazy from gong.history import Operation, Outcome
lazy from gong.history.operation import READS

type _Rows = tuple[tuple[Key, Hashable], ...]
"""The keys that exist, in order, each with the token of its value."""

_ONE_KEY: Final = KeyValue()
_KEY: Final = itemgetter(0)
_MEMBERS: Final = {"range": ("start", "end", "limit"), "delete-range": ("start", "end")}
"""The operations on a range, and the members of their argument."""

type _Bound = tuple[int, Key]
"""A key or an open bound, in a form that sorts even if the history mixes integers and strings."""
_LOWEST: Final = (0, 0)
_HIGHEST: Final = (3, 0)


@has_record(BUILT_IN["range-kv"])
class RangeStore(BaseModel):
    """The operations of `kv`; `range {start, end, limit}` → rows; `delete-range {start, end}`."""

    name = "range-kv"
    operations: ClassVar[tuple[str, ...]] = (*KeyValue.operations, *_MEMBERS)
    without_argument = KeyValue.without_argument
    answers: ClassVar[Answers] = {**KeyValue.answers, "delete-range": Answer.DONE}
    state_noun = "store"
    initial: State = ()
    _spans: list[tuple[_Bound, _Bound]] | None = None
    """The ranges of the history, merged where they overlap. None until `reading` has seen them."""
    _unread: frozenset[tuple[Key, Hashable]] = frozenset()
    """The keys and values that were written with unknown outcome, and that no operation found."""

    def reading(self, operations: Iterable[Operation]) -> Model:
        """Return a variant that knows which keys are connected, and which puts can be left out."""
        if self._spans is not None:
            return self
        actions = [self.action(o) for o in watched(operations) if o.outcome is not Outcome.FAILED]
        actions = [a for a in watched(actions) if a.f in self.operations and not self.problem(a)]
        return copy_with(self, _spans=_merged(actions), _unread=_unread(actions))

    def partition(self, operation: Operation) -> Hashable:
        """Return the merged range that the operation is in, or else its key."""
        if self._spans is None:
            return None
        query = operation.value if isinstance(operation.value, dict | frozendict) else {}
        first = _bound(query.get("start") if operation.f in _MEMBERS else operation.key, _LOWEST)
        place = bisect_right(self._spans, first, key=_KEY)
        return self._spans[place - 1] if place and first < self._spans[place - 1][1] else first

    def action(self, operation: Operation) -> Action:
        """Read an operation on one key as `kv` does."""
        return super().action(operation) if operation.f in _MEMBERS else _ONE_KEY.action(operation)

    def step(self, state: State, action: Action) -> State:
        """Return the rows after the action."""
        if self._is_unread(action):
            return state
        if action.f not in _MEMBERS:
            place = _place(state, action.key)
            end = place + (place < len(state) and state[place][0] == action.key)
            old = state[place][1] if end > place else None
            if (new := _ONE_KEY.step(old, action)) is ILLEGAL:
                return ILLEGAL
            row = () if new is None else ((action.key, new),)
            return state if new == old else state[:place] + row + state[end:]
        query = action.value or {}
        start = 0 if query.get("start") is None else _place(state, query["start"])
        end = len(state) if _end(query) is None else max(start, _place(state, query["end"]))
        if action.f == "delete-range":
            return state[:start] + state[end:]
        if action.output is UNKNOWN:
            return state
        return state if state[start:end][: query.get("limit")] == _rows(action.output) else ILLEGAL

    def is_observer(self, action: Action) -> bool:
        """Range reads are observers, in addition to those of `kv`."""
        return action.f == "range" or _ONE_KEY.is_observer(action) or self._is_unread(action)

    def _is_unread(self, action: Action) -> bool:
        is_unknown_put = action.output is UNKNOWN and action.f in OVERWRITES
        return is_unknown_put and (token(action.key), token(action.value)) in self._unread

    def problem(self, action: Action) -> str | None:
        """Keys are strings or integers, and a range read returns pairs."""
        f, query = action.f, {} if action.value is None else action.value
        if f not in _MEMBERS:
            if not _is_key(action.key):
                return f"{f} needs a key that is a string or an integer, not {show(action.key)}"
            return _ONE_KEY.problem(action)
        if action.key is not None:
            return f"{f} takes a start and an end in its argument, not the key {show(action.key)}"
        limit = (
            query.get("limit") if f == "range" and isinstance(query, dict | frozendict) else None
        )
        if limit is not None and (type(limit) is not int or limit < 1):
            return (
                f"range takes a limit that is an integer from 1 up, not {show(limit)}; leave it "
                "out to read all rows"
            )
        if not _is_query(query, _MEMBERS[f]):
            members = ", ".join(_MEMBERS[f])
            return f"{f} takes an object with the optional members {members}, not {show(query)}"
        if query.get("end") == "":  # etcd then reads one key, but other stores read to the end
            return f'{f} takes an end that is null or a key, not ""'
        if f == "range" and action.output is not UNKNOWN and not _are_rows(action.output):
            return f"range must return a list of pairs [key, value], not {show(action.output)}"
        return super().problem(action)

    def parse_initial(self, value: Value) -> State:
        """Accept the rows of the store."""
        if not _are_rows(value) or len({type(key) for key, _ in value}) > 1:
            raise ModelError(
                f"range-kv starts from a list of pairs [key, value], not {show(value)}"
            )
        return tuple(sorted(row for row in dict(_rows(value)).items() if row[1] is not None))

    def describe(self, action: Action) -> str:
        """`put 9 on key "a"`, `read of the keys from "a" up to "c" returned [["a", 9]]`."""
        if action.f not in _MEMBERS:
            return f"{_ONE_KEY.describe(action)} on key {show(action.key)}"
        query = action.value or {}
        keys = describe_keys(query.get("start"), query.get("end"))
        words = f"read of {keys}" if action.f == "range" else f"delete of {keys}"
        if query.get("limit"):
            words += f" with limit {query['limit']}"
        if action.output is UNKNOWN:
            return f"{words} (outcome unknown)"
        return f"{words} returned {show(action.output)}" if action.f == "range" else words

    def describe_state(self, state: State) -> str:
        """`{"a": 9, "b": 7}`."""
        return "{" + ", ".join(f"{show(key)}: {show(value)}" for key, value in state) + "}"


def _end(query: dict[str, Value]) -> Key:
    return None if query.get("end") == OPEN_END else query.get("end")


def _bound(key: Value, default: _Bound) -> _Bound:
    return (1 if type(key) is int else 2, key) if _is_key(key) else default


def _merged(actions: list[Action]) -> list[tuple[_Bound, _Bound]]:
    queries = (action.value or {} for action in actions if action.f in _MEMBERS)
    ranges = {(_bound(q.get("start"), _LOWEST), _bound(_end(q), _HIGHEST)) for q in queries}
    spans: list[tuple[_Bound, _Bound]] = []
    for start, end in watched(sorted(ranges)):
        if spans and start < spans[-1][1]:
            spans[-1] = spans[-1][0], max(end, spans[-1][1])
        else:
            spans.append((start, end))
    return spans


def _unread(actions: list[Action]) -> frozenset[tuple[Key, Hashable]]:
    """Find the puts with unknown outcome without which every linearization stays one.

    A cas or an append can depend on a value that it does not show, so its key keeps all puts.
    """
    written: set[tuple[Key, Hashable]] = set()
    found: set[tuple[Key, Hashable]] = set()
    kept: set[Key] = set()
    for action in watched(actions):
        if action.f in ("cas", "append"):
            kept.add(action.key)
        elif action.output is UNKNOWN:
            if action.f in OVERWRITES and action.value is not None:
                written.add((action.key, token(action.value)))
        elif action.f == "range":
            found.update(_rows(action.output))
        elif action.f in READS:
            found.add((action.key, token(action.output)))
    return frozenset(row for row in written - found if row[0] not in kept)


def _place(rows: _Rows, key: Key) -> int:
    if rows and type(key) is not type(rows[0][0]):
        raise OperationError(
            f"the keys must be all strings or all integers, but the history has {show(key)} and "
            f"{show(rows[0][0])}"
        )
    return bisect_left(rows, key, key=_KEY)


def _rows(output: Value) -> _Rows:
    return tuple((key, token(value)) for key, value in output)


def _is_key(value: Value) -> bool:
    return type(value) in (int, str)


def _is_query(query: Value, members: tuple[str, ...]) -> bool:
    if not isinstance(query, dict | frozendict) or not query.keys() <= set(members):
        return False
    return all(bound is None or _is_key(bound) for bound in query.values())


def _are_rows(output: Value) -> bool:
    return isinstance(output, list | tuple) and all(
        isinstance(row, list | tuple) and len(row) == 2 and _is_key(row[0]) for row in output
    )


MODEL: Final[RangeStore] = RangeStore()
