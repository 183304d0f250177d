"""Question the verdict of a class where it rests on how calls and results were recorded."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import pairwise
from math import inf
from typing import Any, NoReturn

lazy from gong.checker.errors import OperationError
lazy from gong.checker.input import threads  # it imports `logging`
lazy from gong.checker.input.exceptions import unchecked_exceptions
lazy from gong.checker.input.identities import Identities
lazy from gong.checker.input.outside import reject_recorded_changes
lazy from gong.checker.model import Model
lazy from gong.checker.models.classes.model import ClassModel, class_model
lazy from gong.checker.models.classes.snapshots import restored
lazy from gong.checker.rows import recorded_calls
lazy from gong.checker.verdict import Counterexample, Linearizable, NotLinearizable, Verdict
lazy from gong.history import Operation
lazy from gong.history.python_calls import INSTANCE, OUTSIDE_STATE, SOLE_INSTANCE, WAIT_PARAMETERS
lazy from gong.history.recording.identities import objects_in
lazy from gong.history.recording.unseen import Change, digests
lazy from gong.history.typed_values import opaque_parts


def questioned(
    verdict: Verdict, operations: Sequence[Operation], header: Mapping[str, Any], model: Model
) -> Verdict:
    """Return the verdict with the caveats of a recording.

    Raises:
        CheckerError: the violation may be due to something that the model could not repeat.
    """
    own = class_model(model)
    if own is None or not isinstance(verdict, Linearizable | NotLinearizable):
        return verdict
    recorded = [o for o in recorded_calls(operations) if o.f in own.operations]
    if isinstance(verdict, Linearizable):
        notes = [unchecked_exceptions(recorded) if recorded else None]
    else:
        if changed := header.get(OUTSIDE_STATE):
            reject_recorded_changes(own, operations, changed)
        _reject_identities(recorded)
        instance = header.get(INSTANCE)
        if recorded:
            _reject_threads(operations, verdict.counterexample, own)
            if not (isinstance(instance, dict) and instance.get("has_one_thread")):
                _reject_changing_results(operations, verdict.counterexample, own)
        changes: list[Change] = []
        if header.get(SOLE_INSTANCE) == own.name:
            _reject_unseen_change(operations, verdict.counterexample.operation, own)
        if isinstance(instance, dict) and instance.get("class") == own.name:
            changes = [Change(**fields) for fields in instance.get("unseen_changes", ())]
            _reject_other_beginning(instance.get("first_state") or {}, verdict.counterexample, own)
            _reject_earlier_change(changes, operations, verdict.counterexample, own)
        notes = [next(_dropped_arguments(recorded, own), None)]
        if any(o.pycall and o.pycall.arguments is not None for o in recorded):
            notes.append(_assumption(changes, own))
    if missing := ", ".join(own.missing_classes):
        notes.append(
            f"The model got only the fields of the arguments of the type {missing}, because its "
            "file does not import that class"
        )
    sentences = [note.removesuffix(".") for note in (verdict.caveat, *notes) if note]
    if not any(notes):
        return verdict
    end = "." if isinstance(verdict, NotLinearizable) else ""
    return replace(verdict, caveat=". ".join(sentences) + end)


def identities_in(
    verdict: Verdict, operations: Sequence[Operation], header: Mapping[str, Any], model: Model
) -> Identities | None:
    """Return what a pass of a class has not compared, if the recorded object has returned objects of its own."""
    if (own := class_model(model)) is None or not isinstance(verdict, Linearizable):
        return None
    if not any(o.pycall and any(o.pycall.objects or ()) for o in recorded_calls(operations)):
        return None
    is_own_class = header.get(SOLE_INSTANCE) == own.name
    return Identities(verdict, list(operations), own, is_own_class=is_own_class)


def _reject_identities(operations: Sequence[Operation]) -> None:
    """The model gets a new copy of an argument in each call, and so cannot recognise it by its identity."""
    first: dict[int, int] = {}
    for o in operations:
        if o.pycall and any(o.pycall.objects or ()) and object in map(type, objects_in(o.output)):
            raise OperationError(
                f"gong cannot compare the plain object that operation {o.index} returned with the "
                "model's. Record with the class in place of a mapping"
            )
        given = [v for _, role, v in (o.pycall and o.pycall.arguments) or () if role != "default"]
        for part in opaque_parts(given):
            value = part.original
            is_again = first.setdefault(id(value), o.index) != o.index
            if is_again and type(value).__eq__ is object.__eq__ and part.copy() is not part.copy():
                name = type(value).__qualname__
                raise OperationError(
                    f"operations {first[id(value)]} and {o.index} got the same {name}, but the "
                    f"model gets copies, which are not equal. Give {name} an __eq__ and a "
                    "__hash__, or pass a value that identifies it"
                )


def _reject_threads(
    operations: Sequence[Operation], found: Counterexample, model: ClassModel
) -> None:
    if reason := threads.dependence_on_threads(operations, model):
        _doubt(found, reason, "Use a model whose results depend only on its calls and arguments")


def _reject_changing_results(
    operations: Sequence[Operation], found: Counterexample, model: ClassModel
) -> None:
    """A recording copies a result after the method has released its lock."""
    if len({o.process for o in operations}) == 1:
        return
    changing = threads.with_changing_results(operations, model)
    cut = _cut(operations, found)
    for o in operations:
        if o.f in changing and o.call_time <= cut and o.pycall and o.pycall.is_instance:
            _doubt(
                found,
                f"{o.f} returns a part of the object, which another thread may have changed before "
                "it was recorded",
                "Let the method return a copy",
            )


def _cut(operations: Sequence[Operation], found: Counterexample) -> float:
    """Return when the culprit returned. A violation rests only on the calls that began by then."""
    return max(o.return_time or inf for o in operations if o.index == found.operation)


def _reject_unseen_change(operations: Sequence[Operation], culprit: int, model: ClassModel) -> None:
    """Calls that do not overlap are linearizable by definition, if they go to the model's own class."""
    ordered = sorted(operations, key=lambda o: o.call_time)
    are_in_turn = all(
        one.return_time is not None and one.return_time < other.call_time
        for one, other in pairwise(ordered)
    )
    if are_in_turn and all(o.pycall is not None and o.pycall.is_instance for o in operations):
        raise OperationError(
            f"operation {culprit} has another result on a new {model.name}, although the recorded "
            "object has that class too and no calls overlapped. The recording must have missed "
            "something: the constructor's arguments, a call before it began, or a change to an "
            "attribute, or to an argument or a result that the object shares with its caller"
        )


def _reject_other_beginning(
    recorded: Mapping[str, str], found: Counterexample, model: ClassModel
) -> None:
    """The model must have begun as the object did."""
    new, again = digests(restored(model.created)), digests(model.new_object())
    for name, digest in new.items():
        # An attribute such as a time of creation differs in each object.
        if digest == again.get(name) and digest != recorded.get(name, digest):
            other = f"another value of self.{name}" if name else "other items"
            _doubt(
                found,
                f"the recorded object began with {other} than a new {model.name}",
                "Record the calls that prepare the object too, or let the model begin as the "
                "object does; gong.model_of takes the constructor's arguments",
            )


def _reject_earlier_change(
    changes: Sequence[Change],
    operations: Sequence[Operation],
    found: Counterexample,
    model: ClassModel,
) -> None:
    """A change after the calls on which a violation rests cannot explain it."""
    cut = _cut(operations, found)
    end = max(o.return_time or o.call_time for o in operations if o.call_time <= cut)
    for change in sorted(changes, key=lambda change: change.after):
        if change.after < end and _concerns(change, model):
            _doubt(
                found,
                change.what,
                "Change the object only with recorded methods of recording.object, and let them "
                "copy the values that they keep or return",
            )


def _concerns(change: Change, model: ClassModel) -> bool:
    """An attribute that the model lacks, such as a subclass's statistics, is presumably no part of its state."""
    return change.attribute is None or hasattr(restored(model.created), change.attribute)


def _doubt(found: Counterexample, reason: str, advice: str) -> NoReturn:
    raise OperationError(
        f"gong cannot tell whether operation {found.operation} is wrong, because {reason}. "
        f"{advice}. If the model has missed nothing that matters, this violation is real:\n"
        f"{found.explanation}"
    )


def _assumption(changes: Sequence[Change], model: ClassModel) -> str:
    """A recording cannot observe every change, and observes none in an object of another class."""
    others = [change.what for change in changes if not _concerns(change, model)]
    return (
        f"This assumes that the object began like a new {model.name}, and that all changes to it "
        f"were recorded{f'; however, {others[0]}' if others else ''}"
    )


def _dropped_arguments(operations: Sequence[Operation], model: ClassModel) -> Iterator[str]:
    """A `timeout` that the model lacks may be what another of its parameters means."""
    for o in operations:
        arguments = (o.pycall and o.pycall.arguments) or ()
        waits = [n for n, role, _ in arguments if n in WAIT_PARAMETERS and role != "default"]
        own = model.parameters_of(o.f) if waits else []
        others = [name for name, _, _ in arguments if name in own or name not in WAIT_PARAMETERS]
        if len(own) > len(others):
            for name in (name for name in waits if name not in own):
                yield (
                    f"{model.name}.{o.f} did not get the argument {name}. If it affects the "
                    "result, give the model a parameter of that name"
                )
