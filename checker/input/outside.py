"""Refuse a class whose results depend on state outside the instance that its methods change.

A check goes back to earlier copies of the object, and no copy includes such state. A counter of calls, a log
or a memo changes too, but does no harm. To tell them apart, gong repeats the calls with and without the changes.
"""

from collections.abc import Callable, Hashable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Final, NoReturn

lazy from gong.checker.errors import CheckerError, ModelError
lazy from gong.checker.input.trials import in_likely_order, sample
lazy from gong.checker.limits import watched
lazy from gong.checker.model import Model
lazy from gong.checker.models.classes.model import ClassModel, class_model
lazy from gong.checker.models.classes.snapshots import Snapshot, UncopyableError, restored, snapshot
lazy from gong.checker.values import token
lazy from gong.history import Operation
lazy from gong.outside_state import OutsideState, first_seen

_NEIGHBOURS: Final = 4
"""Each call is also tried after each of this many calls before it and after it, as a search would."""


@contextmanager
def guarding(
    model: Model, operations: Callable[[], Sequence[Operation]]
) -> Iterator[Callable[[str], None]]:
    """Watch the state outside a class's instances, and restore it after the block. Other models are ignored.

    `operations` is called at the end. The block may call the function that this yields with the name of each
    method that it has called. That also notices a change which a later call undoes.

    Raises:
        ModelError: the state has changed, and a result depends on it.
    """
    own = class_model(model)
    if own is None:
        yield lambda _: None
        return
    outside, noticed = OutsideState(own.kind), dict[str, None]()

    def after_call(f: str) -> None:
        if outside.after_call(f):
            noticed.update(dict.fromkeys(outside.changes()))

    def examine() -> None:
        if names := list(noticed | dict.fromkeys(outside.changes())):
            _Experiment(own, operations(), outside, names).reject_dependence("changes {}")

    try:
        yield after_call
    except CheckerError:
        examine()  # the change may be the cause of this error
        raise
    else:
        examine()
    finally:
        # Otherwise a second check would begin with the change, and might not see it again.
        outside.restore(outside.changes())


def reject_recorded_changes(
    model: ClassModel, operations: Sequence[Operation], names: list[str]
) -> None:
    """Refuse a class whose check began with the state that a recording had changed, unless that is harmless.

    Raises:
        ModelError: a result depends on that state, or something other than the calls has changed it.
    """
    now, what = OutsideState(model.kind), "uses {}, which changed during the recording"
    experiment = _Experiment(model, operations, first_seen(model.kind), names)
    try:
        experiment.reject_dependence(what)
        explained = experiment.changed_by_calls()
        if others := [name for name in names if name not in explained]:
            _refuse(model, what.format(others[0]), "__init__")
    finally:
        now.restore(now.changes())


class _Experiment:
    """Repeats the calls while some parts of the outside state keep their first values, and while they do not."""

    def __init__(
        self,
        model: ClassModel,
        operations: Sequence[Operation],
        outside: OutsideState,
        names: list[str],
    ) -> None:
        self._model, self._outside, self._names = model, outside, names
        ordered = in_likely_order(operations, model)
        self._operations = [o for o in watched(ordered) if model.problem(model.action(o)) is None]

    def reject_dependence(self, what: str) -> None:
        """Raise an error that says `what` of the state on which a result depends, if there is one."""
        as_left = self._results(kept=[])
        self._outside.restore(self._names)
        afresh = self._results(kept=[])
        alone = self._results(kept=self._names)
        rows = zip(self._operations, as_left, afresh, alone, strict=True)
        differing = (o for o, *results in rows if len(set(results)) > 1)
        if (found := next(differing, None) or self._disturbed_by_neighbour()) is not None:
            causes = [name for name in self._names if self._results(kept=[name]) != afresh]
            _refuse(self._model, what.format(" and ".join(causes or self._names)), found.f)

    def changed_by_calls(self) -> list[str]:
        """Return what one run of the calls changes."""
        self._outside.restore(self._names)
        self._results(kept=[])
        return self._outside.changes()

    def _results(self, kept: list[str]) -> list[Hashable]:
        """Run all calls, and restore the state named in `kept` before each."""
        objects: dict[Hashable, object] = {}
        results = []
        for one in watched(self._operations):
            if (part := self._model.partition(one)) not in objects:
                objects[part] = restored(self._model.initial)
            self._outside.restore(kept)
            results.append(self._result(objects[part], one))
        return results

    def _disturbed_by_neighbour(self) -> Operation | None:
        """Return an operation whose result changes if another call has been tried on a copy."""
        operations = sample(self._operations)
        states: dict[Hashable, Snapshot] = {}
        for at, one in enumerate(watched(operations)):
            state = states.setdefault(part := self._model.partition(one), self._model.initial)
            self._outside.restore(self._names)
            alone = self._result(value := restored(state), one)
            for other in operations[max(0, at - _NEIGHBOURS) : at + _NEIGHBOURS + 1]:
                self._outside.restore(self._names)
                self._result(restored(state), other)
                if self._result(restored(state), one) != alone:
                    return one
            with suppress(UncopyableError):  # the search reports that
                states[part] = snapshot(value)
        return None

    def _result(self, value: object, operation: Operation) -> Hashable:
        try:
            return token(self._model.call(value, self._model.action(operation)))
        except CheckerError as why:  # the method need not expect this order
            return (type(why).__name__,)


def _refuse(model: ClassModel, what: str, f: str) -> NoReturn:
    raise ModelError(
        f"the model {model.name} {what} ({model.place(f)}). All copies of the object share "
        "that, so gong cannot try other orders of the calls. Keep all state in attributes that "
        "__init__ creates"
    )
