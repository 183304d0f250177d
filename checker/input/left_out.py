"""Refuse a violation that a process may explain, although it was left out as a source of annotations.

`upload 7` may be the model's `write 7` under another name, so it would be a guess to report a read of
7. But under no name does `kill "n1"` explain that read. Only keys, values and times decide here.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from numbers import Number

from msgspec import UNSET

lazy from gong.checker.errors import OperationError
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import traits_of
lazy from gong.checker.values import Value, show
lazy from gong.history import Operation, Outcome
lazy from gong.history.operation import READS, WRITES


class Violated:
    """The objects that have a violation, and the values that their clients passed and received."""

    def __init__(
        self, keys: Collection[Value], values: list[Value], *, lacks_write: bool = False
    ) -> None:
        """`lacks_write` says that only another write of one of these values could be missing."""
        self._keys = _spellings(list(keys))
        self._has_keys = all(key is not None for key in keys)
        self._values = _spellings(values)
        self._types = _types(values)
        self._lacks_write = lacks_write

    def may_depend_on(self, key: Value, value: Value) -> bool:
        """Whether an unknown operation with this key and value could be one on these objects."""
        if self._keys & _spellings([key, value]):
            return True
        if self._has_keys:
            return False
        if self._values & _spellings([key, value]):
            return True
        if self._lacks_write:
            return False
        # Without an argument it may be a removal, and with a number it may be an increment.
        types = _types(value)
        return not types or not self._types or bool(types & self._types)


def reject_if_explained(
    left_out: Iterable[Operation],
    clients: Sequence[Operation],
    index: int,
    model: Model,
    *,
    is_linearizability: bool,
) -> None:
    """Raise `OperationError` if one of `left_out` may explain the violation at operation `index`."""
    culprit = next(operation for operation in clients if operation.index == index)
    if is_linearizability and culprit.return_ is not None:
        left_out = [o for o in left_out if o.call < culprit.return_]
    if is_linearizability and traits_of(model).returns_values:  # its keys are independent
        clients = [o for o in clients if o.key == culprit.key]
    violated = Violated(
        [o.key for o in clients],
        [(o.value, o.output) for o in clients],
        lacks_write=_is_stale_read(culprit, clients, model),
    )
    for o in left_out:
        if o.outcome is not Outcome.FAILED and violated.may_depend_on(o.key, o.value):
            raise unchecked_process_error(o.process, o.f, model)


def unchecked_process_error(process: Value, f: str | None, model: Model) -> OperationError:
    """Return the error that replaces a violation."""
    return OperationError(
        f"the model {model.name} has no operation {f!r}, and without process {show(process)}, "
        "which performs it, the history has a violation. Rename the operation to one of "
        f"{', '.join(model.operations)}, or pass another model; if that process is not a client, "
        'name it "nemesis"'
    )


def _is_stale_read(read: Operation, clients: Sequence[Operation], model: Model) -> bool:
    """Whether it returned what a client had written to a register, and not what a reset leaves."""
    is_read = traits_of(model).returns_values and read.f in READS
    if not is_read or not read.output or read.output == model.initial:
        return False
    return any(o.f in WRITES and o.value == read.output and o.call < read.call for o in clients)


def _scalars(value: Value) -> Iterator[Value]:
    if isinstance(value, dict | frozendict):
        value = list(value.items())
    if isinstance(value, list | tuple | set | frozenset):
        for item in value:
            yield from _scalars(item)
    elif value is not None and value is not UNSET:
        yield value


def _spellings(value: Value) -> set[str]:
    return {str(scalar) for scalar in _scalars(value)}


def _types(value: Value) -> set[type]:
    return {Number if isinstance(scalar, Number) else type(scalar) for scalar in _scalars(value)}
