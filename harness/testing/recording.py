"""The fixture `recording`: one history for all clients of a test, checked against one model.

store = recording(Client(url), model="kv")        once per thread or task, or once for all
store.put("x", 1)                                 recorded, because the model has a `put`
"""

import os
import time
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from msgspec.structs import replace

from gong.checker import Budget, Model, UnsupportedError, find_model, model_of
from gong.checker.assumptions import NO_ASSUMPTIONS, Assumptions
from gong.checker.known.conclusion import Declared
from gong.checker.models.classes.model import ClassModel, class_model
from gong.harness.testing.errors import Misuse
from gong.harness.testing.operations import operation_calls, usual_names
from gong.history import Call, Info, Operation, Recorder, Recording, pair
from gong.history.event import Value
from gong.history.formats.merge import in_one_order
from gong.history.python_calls import FORWARDED, UNCHECKED, WAIT_PARAMETERS
from gong.history.recording.binding import ARGUMENTS
from gong.history.recording.calls import Signature
from gong.history.recording.mapping import MethodCall
from gong.history.recording.objects import Named
from gong.methods import SPECIAL_METHODS, methods_for


class SharedRecording(Recording[Any]):
    """A recording that wraps a client when it is called.

    `mark`, `save` and `report` work as for any `Recording`.
    """

    def __init__(self) -> None:
        super().__init__(None, {}, clock=time.perf_counter_ns)
        self.model: Model | None = None
        """The model that checks the history when the test ends. If it is None, the test must check
        the history itself."""
        self.consistency = "linearizable"
        """The guarantee that the model checks."""
        self.assumptions = NO_ASSUMPTIONS
        """The declared facts. With a system, they begin as those of its adapter."""
        self.budget = Budget(time_limit_s=60)
        """The limits for checking each of the test's histories. If one is reached, the test fails."""
        self.was_read = False
        """Whether the test has read the operations, and so may have checked them itself."""
        self.is_used = False
        self.known_failures: list[str] = []
        """The findings of the history's check that the test accepts."""
        self._meant: set[str] = set()
        """The operations of other models, which a client would seem to record, but only forwards."""
        self._load: Recorder | None = None

    def __call__[T](
        self,
        client: T,
        methods: Mapping[str, str | Call] | None = None,
        *,
        model: str | Model | type | None = None,
        refuses: tuple[type[BaseException], ...] = (),
        consistency: str | None = None,
        node: str | Callable[[], str | None] | None = None,
        trust_stamps: bool | None = None,
        effect_within_s: float | None = None,
        known_failure: str | Sequence[str] | None = None,
    ) -> T:
        """Return a proxy for `client` that records its operations. All clients share one history.

        Args:
            client: a client of a server, or an object that threads or tasks share.
            methods: the operation for each method, as for `gong.record`. By default, the methods
                named after operations of the model are recorded, and those with the usual names
                of Python's caches and queues. If a method takes a key, that must be its first argument.
            model: the model, its name or an ordinary class, against which the history is checked when the test ends.
            refuses: the exceptions that mean that an operation certainly did not take effect. After
                any other exception, the outcome is unknown.
            consistency: the guarantee to check, as for `gong.check`. It requires `model`.
            node: the name of the node that serves the client, for explanations and reports, or a
                function that returns the name after each call.
            trust_stamps: see `declare`.
            effect_within_s: see `declare`.
            known_failure: the doubts and anomalies to accept in the whole history, as for `gong.check`.
        """
        __tracebackhide__ = True
        self.declare(trust_stamps=trust_stamps, effect_within_s=effect_within_s)
        if model is not None:
            self.judge_by(model, consistency)
        elif consistency is not None:
            raise Misuse("recording: pass the model together with the consistency")
        try:
            declared = Declared.read(known_failure, self.model).declarations
        except UnsupportedError as why:
            raise Misuse(f"recording: {why}") from None
        self.known_failures += (d.given for d in declared if d.given not in self.known_failures)
        is_by_name = methods is None
        if methods is None:
            methods = self._named_as_in_the_model(client)
        self.is_used = True
        names = {name: how for name, how in methods.items() if isinstance(how, str)}
        if self.model is not None and (own := class_model(self.model)) is not None:
            self._watch(own.kind, client)
            calls = _method_calls(client, names, refuses, own)
        else:
            calls = operation_calls(client, names, refuses, is_by_name=is_by_name)
        calls |= {name: how for name, how in methods.items() if not isinstance(how, str)}
        calls = {name: replace(call, node=call.node or node) for name, call in calls.items()}
        recorded: T = self._proxy(client, calls)
        if is_by_name:
            self._meant.update(name for name in ARGUMENTS if name not in calls)
        return recorded

    def wrap[T](self, another: T) -> T:
        """Record another client, using the methods named after the model's operations."""
        return self(another)

    def judge_by(self, model: str | Model | type, consistency: str | None = None) -> None:
        """Set the model and the guarantee to check. A recording can have only one model."""
        __tracebackhide__ = True
        model = find_model(model) if isinstance(model, str) else model
        model = model_of(model) if isinstance(model, type) else model
        if self.model is not None and model.name != self.model.name:
            raise Misuse(
                f"this test already uses model {self.model.name}, and everything that it records "
                f"is one history: to check a {model.name}, use gong.record and "
                "gong.assert_linearizable"
            )
        if self.model is None or consistency is not None:
            self.consistency = model.guarantee(consistency)
        self.model = model

    def declare(
        self, *, trust_stamps: bool | None = None, effect_within_s: float | None = None
    ) -> None:
        """Declare facts for the whole history, as for `gong.check`. None leaves a fact as it is."""
        __tracebackhide__ = True
        self.assumptions = Assumptions.declared(
            self.assumptions.header, trust_stamps=trust_stamps, effect_within_s=effect_within_s
        )

    @property
    def header(self) -> dict[str, Any]:
        """The header of the history, which has the declared facts."""
        header = super().header | self.assumptions.header
        unchecked = sorted(self._meant.intersection(header.get(FORWARDED, ())))
        return header | {UNCHECKED: unchecked} if unchecked else header

    def note_unchecked(self, name: str) -> None:
        """Note that the test is calling a client's method for which gong has no model."""
        self._forwarded.add(name)
        self._unrecorded.note(name)
        self._meant.update(ARGUMENTS.keys() & {name})

    @property
    def load(self) -> Recorder:
        """The recorder for clients that record their own operations into this history."""
        if self._load is None:
            self._load = Recorder(None, self._log.clock, keep_events=True)
        self.is_used = True
        return self._load

    @property
    def operations(self) -> list[Operation]:
        """All operations recorded so far, in order of invocation."""
        self.was_read = True
        by_hand = super().operations
        if self._load is None:
            return by_hand
        loaded = pair(enumerate(list(self._load.events), start=1)).operations
        return _joined([replace(each, line=None) for each in loaded], by_hand)

    @property
    def extent(self) -> tuple[int, int, int]:
        """Some counts, one of which grows with each invocation and each response."""
        by_hand = super().operations
        ended = sum(each.return_time is not None for each in by_hand)
        return len(self._load.events) if self._load else 0, len(by_hand), ended

    def report(self, path: str | os.PathLike[str], model: str | Named | type | None = None) -> None:
        """Write an HTML report with the verdict for `model`, by default the test's model."""
        super().report(path, model or self.model)

    def _named_as_in_the_model(self, client: object) -> Mapping[str, str]:
        __tracebackhide__ = True
        if self.model is None:
            raise Misuse(
                "recording: pass a mapping from methods to operations, or specify a model: "
                'recording(client, model="kv")'
            )
        known = self.model.operations
        found = methods_for(client, known)
        if class_model(self.model) is None:
            found |= usual_names(client, known)
        if not found:
            raise Misuse(
                f"recording: {type(client).__name__} has no method named after an operation of "
                f"model {self.model.name} ({', '.join(known)}): map methods to operations, as in "
                f'recording(client, {{"fetch": "{known[0]}"}}, model="{self.model.name}")'
            )
        return found


class Marks(Recorder):
    """Writes the annotations of faults and leaders to the recording of a test."""

    def __init__(self, recording: SharedRecording) -> None:
        super().__init__(None, keep_events=True)
        self._recording = recording

    @property
    def in_flight(self) -> int:
        """The number of the loads' operations that have no response yet."""
        return self._recording.load.in_flight if self._recording.is_used else 0

    def annotate(self, name: str, f: str, value: Value = None, *, node: str | None = None) -> Info:
        """Mark the event in the recording."""
        self._recording.mark(f, value, node=node or (value or {}).get("node"))
        return super().annotate(name, f, value, node=node)


def _method_calls(
    client: object,
    names: Mapping[str, str],
    refuses: tuple[type[BaseException], ...],
    model: ClassModel,
) -> dict[str, Call]:
    """Record as `gong.record` does for a class. There are keys only if every public method has one."""
    keys = {name: _key_parameter(getattr(client, name), f, model) for name, f in names.items()}
    public_keys = [keys[name] for name, f in names.items() if f not in SPECIAL_METHODS]
    has_keys = all(public_keys) and not ARGUMENTS.keys().isdisjoint(names.values())
    if has_keys:  # `len` of the client says nothing about the object of one key
        names = {name: f for name, f in names.items() if keys[name]}
    is_instance = model.kind in type(client).__mro__
    return {
        name: MethodCall(
            f, key=keys[name] if has_keys else None, refuses=refuses, is_instance=is_instance
        )
        for name, f in names.items()
    }


def _key_parameter(method: Callable[..., Any], f: str, model: ClassModel) -> str | None:
    """Return the method's first parameter, if it needs one more argument than the model's can take."""
    required = [
        name
        for name, one in Signature(method).parameters.items()
        if one.default is one.empty and name not in WAIT_PARAMETERS
    ]
    count = len(required)
    return required[0] if count and not model.fits(f, count) and model.fits(f, count - 1) else None


def _joined(loaded: list[Operation], by_hand: list[Operation]) -> list[Operation]:
    """Merge two histories that were timed by the same clock, keeping their processes distinct."""
    if not by_hand:
        return loaded
    return in_one_order(
        [*loaded, *(replace(each, process=f"test-{each.process}") for each in by_hand)]
    )
