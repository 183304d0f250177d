"""Run one method of an ordinary class, and observe which entries it reads and writes.

The object has no data but what the caller supplies for each entry that the method reads. A method is
deterministic, so it has the same effect on every object in which those entries have the same contents.
"""

from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from gc import get_referents
from typing import Any, Final, NoReturn

from msgspec import Struct, structs

from gong.checker.errors import ModelError, StepError
from gong.checker.limits import spend
from gong.checker.model import UNKNOWN, Action
from gong.checker.models.classes.model import ClassModel, is_match
from gong.checker.models.classes.results import Raised
from gong.checker.models.classes.snapshots import UncopyableError, restored, snapshot
from gong.checker.models.watching.disguise import Disguise
from gong.checker.models.watching.entries import (
    ABSENT,
    LOG,
    NUMBER,
    UNREAD,
    VERBATIM,
    Container,
    Content,
    Escape,
    Mark,
    Place,
    Splitter,
    joined,
)
from gong.checker.models.watching.purity import changes_nothing
from gong.checker.models.watching.stand_ins import Log, Number, Site, class_for, stand_in
from gong.checker.support.shrink_steps import Layout, Pattern
from gong.checker.values import Value

_CALL_WORK: Final = 30

_ACCESSES_MAX: Final = 10_000
"""Entries are also tried in combinations that no object has, in which a method may follow links for ever."""

_FROM_STAND_INS: Final = ("TypeError", "AttributeError")
"""A function that needs a real container raises one of these for a stand-in."""


class Effect(Struct, frozen=True):
    """What a call did."""

    reads: dict[Place, Content]
    """The entries that it read, in that order."""
    writes: dict[Place, Content] = {}
    """The entries that it changed, or that it wrote without reading them."""
    result: Value = None
    fits: bool = False
    """Whether the result is the recorded one."""
    escape: Pattern | None = None
    """Set if the layout cannot describe the call. Nothing is known about its result or its writes then."""


class Watcher:
    """Runs the calls of one class under one layout."""

    def __init__(self, model: ClassModel, layout: Layout) -> None:
        """Split the initial object.

        Raises:
            Escape: the layout does not fit that object.
        """
        self.model: Final = model
        self.layout: Final = layout
        self.splitter: Final = Splitter(layout)
        self.initial: Final = self.splitter.entries_of([((), (), restored(model.created))])
        self.fixed: Final = {p: one for p, one in self.initial.items() if type(one) is Container}
        """The containers of the initial object. Replacing one is an escape."""
        self.patterns: Final[dict[Place, Pattern]] = {}
        """The pattern of each entry that a call has accessed."""
        self._proofs: dict[tuple[str, int, int], bool] = {}
        if () not in self.fixed:
            raise Escape(())
        # A deleted read must not create an attribute, which other calls would take for one of the class.
        root = self.fixed[()]
        self.splitter.tallies.intersection_update(root.detail if root.base is object else ())

    def run(self, action: Action, read: Callable[[Place], Content]) -> Effect:
        """Call the method. `read` is asked once for each entry that it needs, unless that is `fixed`."""
        spend(_CALL_WORK)
        call = _Call(self, read)
        try:
            result = call.result_of(action)
            writes = call.writes()
        except Escape as why:
            return Effect(call.reads, escape=why.pattern)
        finally:
            call.close()
        return Effect(call.reads, writes, result, is_match(result, action.output))

    def run_faithfully(self, action: Action, read: Callable[[Place], Content]) -> Effect | None:
        """Like `run`, but return None unless the call escapes or behaves as it does on the plain class."""
        with Disguise() as disguise:
            effect = self.run(action, read)
        if effect.escape is not None:
            return effect
        is_faithful = not disguise.may_have_failed and self.is_repeatable(action, effect, {})
        return effect if is_faithful else None

    def is_read(self, action: Action) -> bool:
        """Whether the call changes only tallies, in any object with the kinds of value seen so far."""
        if self.model.is_observer(action):
            return True
        constants, tallies = self.splitter.constants, self.splitter.tallies
        try:
            self.splitter.note(self.model.arguments_of(action), ())
        except Escape:
            return False
        if (name := (action.f, len(constants), len(tallies))) not in self._proofs:
            kind = self.model.kind
            self._proofs[name] = changes_nothing(kind, action.f, constants.values(), tallies)
        return self._proofs[name]

    def is_repeatable(
        self, action: Action, effect: Effect, others: Mapping[Place, Content]
    ) -> bool:
        """Whether the plain class has the same effect on an object with the entries read, and these others."""
        spend(_CALL_WORK + len(others))
        before = {**others, **effect.reads}
        try:
            result = self.model.call(value := joined(before), action)
            after = self._leaves(value)
            if is_match(result, action.output) != effect.fits:
                return False
            if after == _leaves_among(before | effect.writes):
                return True
            # `joined` may have left entries out, and a restored value may have another snapshot.
            return after == _leaves_among(self._leaves(joined(before)) | effect.writes)
        except Escape, ModelError:
            return False

    def _leaves(self, value: object) -> dict[Place, Content]:
        return _leaves_among(self.splitter.entries_of([((), (), value)]))


def reject_false_marks(model: ClassModel, calls: Iterable[tuple[Action, bool]]) -> None:
    """Run the calls in this order on a plain object. Each comes with whether a proof leaves it out.

    Watching never sees such a call to its end, so nothing else would check a `read_only` mark on it.

    Raises:
        ModelError: a marked method has changed the object.
    """
    calls = list(calls)
    if not any(is_left_out and model.is_observer(action) for action, is_left_out in calls):
        return
    value = restored(model.initial)
    for action, is_left_out in calls:
        spend(_CALL_WORK)
        request = structs.replace(action, output=UNKNOWN)
        with suppress(StepError, UncopyableError):  # the method need not expect this order
            if is_left_out and model.is_observer(action):
                model.step(snapshot(value), request)
            else:
                model.call(value, request)


def _leaves_among(entries: dict[Place, Content]) -> dict[Place, Content]:
    return {
        p: one for p, one in entries.items() if one is not ABSENT and type(one) is not Container
    }


class _Call:
    """The `Store` of one call."""

    def __init__(self, watcher: Watcher, read: Callable[[Place], Content]) -> None:
        self._watcher, self._read = watcher, read
        self.reads: dict[Place, Content] = {}
        self._values: dict[Place, Any] = {}
        """The current value of each entry that was accessed."""
        self._objects: list[tuple[Pattern, object]] = []
        self._escaped: Pattern | None = None
        self._latest: Pattern = ()
        """The pattern of the latest stand-in."""
        self._accesses = 0

    def result_of(self, action: Action) -> Value:
        try:
            result = self._watcher.model.call(self.get((), ()), action)
        except ModelError:  # if the method has a bug, a search of the plain object reports it
            self.escape(self._latest)
        if self._escaped is not None:
            self.escape(self._escaped)
        if type(result) is Raised and result.name in _FROM_STAND_INS:
            self.escape(self._latest)
        for pattern, one in self._objects:
            if len(get_referents(one)) > 2:  # more than its class and its site: a new attribute
                self.escape(pattern)
        return result

    def writes(self) -> dict[Place, Content]:
        reads, patterns, values = self.reads, self._watcher.patterns, []
        for place, value in self._values.items():
            before, kind = reads.get(place, UNREAD), type(value)
            if value is before or type(before) is Container:
                continue
            # A tally must stay at its place. Anywhere else, taking its snapshot is an escape.
            if (kind is Number or kind is Log) and value._gong_site.place == place:  # noqa: SLF001
                continue
            values.append((place, patterns[place], value))
        if not values:
            return {}
        after = self._watcher.splitter.entries_of(values)
        if self._escaped is not None:
            self.escape(self._escaped)
        return {p: one for p, one in after.items() if p not in reads or reads[p] != one}

    def close(self) -> None:
        """Break the cycles through the stand-ins, because `gong check` disables the garbage collector."""
        self._values.clear()
        self._objects.clear()

    def get(self, place: Place, pattern: Pattern) -> Any:  # noqa: ANN401 - any value
        self._accesses += 1
        if self._accesses > _ACCESSES_MAX:
            self.escape(pattern[:-1])
        if place in self._values:
            return self._values[place]
        self._watcher.patterns[place] = pattern
        content: Content = self._watcher.fixed.get(place) or self._read(place)
        self.reads[place] = content
        kind = type(content)
        if kind is Container:
            value = stand_in(class_for(content), Site(self, place, pattern, content))
            self._latest = pattern
            if content.base is object:
                self._objects.append((pattern, value))
        elif kind in VERBATIM:
            value = content
        elif kind is not Mark:
            value = restored(content)
        elif content is NUMBER or content is LOG:
            value = stand_in(Log if content is LOG else Number, Site(self, place, pattern, None))
            self._latest = pattern
        elif content is UNREAD:
            self.escape(pattern)
        else:
            value = content
        self._values[place] = value
        return value

    def put(self, place: Place, pattern: Pattern, value: object) -> None:
        if pattern in self._watcher.splitter.split:
            old = self.get(place, pattern)
            # Removing a container would change all of its entries.
            if value is not old and type(self.reads[place]) is Container:
                self.escape(pattern)
        self._watcher.patterns[place] = pattern
        self._values[place] = value

    def note(self, value: object, pattern: Pattern) -> None:
        try:
            self._watcher.splitter.note(value, pattern)
        except Escape:
            self.escape(pattern)

    def escape(self, pattern: Pattern) -> NoReturn:
        if self._escaped is None:
            self._escaped = pattern
        raise Escape(self._escaped)
