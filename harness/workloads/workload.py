"""Define a workload: the requests that clients send, and how their history is checked."""

import re
import sys
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any, Final

from gong.checker import Model, ModelError, model_of
from gong.harness.timeline.access import Accesses
from gong.harness.user_code import compared_strings
from gong.harness.workloads.effects import Effects, with_siblings
from gong.harness.workloads.load import (
    Around,
    Context,
    Load,
    Request,
    Source,
    Step,
    load_of,
    require_one_argument,
)
from gong.harness.workloads.order import all_ok
from gong.history import History

type Invariant = Callable[[History], object]
"""A function that yields `(operation, message)` for each violation in a history, or asserts."""
type Reads = Load | Request | Iterable[Request]
"""Final reads. Plain requests are repeated until they succeed."""

_NAME: Final = re.compile(r"\w[\w.-]{0,99}")
"""The name becomes a part of the name of a run directory."""


class WorkloadError(Exception):
    """There is no such workload, or the client lacks a method that it needs."""


@dataclass(frozen=True, init=False)
class Workload:
    """The requests that clients send, and the model or invariants that check their history.

    Args:
        load: a load, or a function that returns each request from a `Context`.
        model: an ordinary class as for `gong.model_of`, a `gong.Model`, or the name of one.
        invariants: functions of the whole history. Each yields `(operation, message)` for a
            violation, or uses `assert`.
        final: the reads to perform on each node after healing, or a function that returns them for
            the keys that were used. The reads that `gong.exactly_once` and its relatives need
            follow, unless they are among these.
        name: the name in results and run directories.
        operations: the operations that must each succeed at least once. By default, these are all
            that the load has sent.
        settles: whether the system needs `System.settle_s` to converge before the final reads.
        any_client: whether the load has no timers, and any client may send any request. A run then
            gives each client its own random generator, and adds standby clients during faults.
        reads: the names of the operations that change nothing, so that all others count as writes.
            By default, gong asks the model's `is_observer`, and knows usual names such as `get`.
    """

    load: Load
    model: Any
    invariants: tuple[Invariant, ...]
    final: Callable[[Iterable[Any]], Load]
    name: str
    operations: tuple[str, ...]
    settles: bool
    any_client: bool
    reads: tuple[str, ...] | None

    def __init__(
        self,
        load: Source,
        *,
        model: Model | type | str | None = None,
        invariants: Sequence[Invariant] | Invariant = (),
        final: Reads | Callable[[Iterable[Any]], Reads] = (),
        name: str = "custom",
        operations: Sequence[str] = (),
        settles: bool = False,
        any_client: bool = False,
        reads: Sequence[str] | None = None,
    ) -> None:
        invariants = (invariants,) if callable(invariants) else tuple(invariants)
        for invariant in invariants:
            require_one_argument(invariant, "an invariant must be a function of the history")
            for text, place in compared_strings(invariant, "outcome"):
                raise TypeError(
                    f"an invariant compares `outcome` with {text!r} ({place}), which is never "
                    "equal; use gong.Outcome.OK, FAILED or UNKNOWN"
                )
        if model is None and not invariants:
            raise TypeError("a workload needs model= or invariants=, or nothing would be checked")
        if not _NAME.fullmatch(name):
            raise ValueError(f"the name {name!r} must consist of letters, digits and _ . -")
        required = dict.fromkeys(each.effects for each in invariants if isinstance(each, Effects))
        vars(self).update(
            load=load_of(load),
            model=_model(model),
            invariants=with_siblings(invariants),
            final=_final(final, tuple(required)),
            name=name,
            operations=tuple(operations),
            settles=settles,
            any_client=any_client,
            reads=None if reads is None else _names(reads),
            _file=sys._getframe(1).f_code.co_filename,  # noqa: SLF001 - the caller
        )

    @property
    def accesses(self) -> Accesses:
        """What tells the workload's reads from its writes."""
        return Accesses.of_history({"reads": self.reads}, self.operations, self.model)

    @property
    def file(self) -> str:
        """The file that defines the workload, for error messages."""
        return str(vars(self)["_file"])


def given_final(workload: Workload) -> object:
    """Return the function that was passed as `final`, or else the load of its reads."""
    assert isinstance(workload.final, partial)
    return workload.final.args[0]


def _names(reads: object) -> tuple[str, ...]:
    if not isinstance(reads, list | tuple) or not all(isinstance(each, str) for each in reads):
        raise TypeError(f'reads= must be a list of names, such as ["balance"], not {reads!r}')
    return tuple(reads)


def _model(model: object) -> Model | str | None:
    if isinstance(model, type):
        try:
            model = model_of(model)
        except ModelError as why:
            raise TypeError(f"model=: {why}") from why
    if model is None or isinstance(model, str):
        return model
    if not isinstance(model, Model):
        raise TypeError(f"model= must be a gong.Model or the name of one, not {model!r}")
    if not hasattr(model, "name"):
        raise TypeError(f'{type(model).__name__} lacks a name, such as name = "bank"')
    return model


def _final(
    final: Reads | Callable[[Iterable[Any]], Reads], required: tuple[str, ...]
) -> Callable[[Iterable[Any]], Load]:
    if callable(final):
        require_one_argument(final, "final= must be requests, or a function of the keys")
    return partial(_final_load, final if callable(final) else _load_of_reads(final), required)


def _final_load(
    final: Load | Callable[[Iterable[Any]], Reads], required: tuple[str, ...], keys: Iterable[Any]
) -> Load:
    """This is not a closure, so that a run in virtual time can pass the workload to its child."""
    load = _load_of_reads(final(keys)) if callable(final) else final
    return _WithRequiredReads(load, required) if required else load


def _load_of_reads(reads: object) -> Load:
    if isinstance(reads, Load):
        return reads
    requests = tuple(reads) if isinstance(reads, Iterable) else (reads,)
    if not all(isinstance(each, Request) for each in requests):
        raise TypeError(f"the final reads must be requests or a load, not {reads!r}")
    return all_ok(*requests)


@dataclass(frozen=True, slots=True)
class _WithRequiredReads(Around):
    """A user's final reads, followed by those that the invariants need and that it did not send."""

    missing: tuple[str, ...]

    def next(self, context: Context) -> Step:
        return Around.next(self, context) or all_ok(*map(Request, self.missing)).next(context)

    def pass_on(self, request: Request, after: Load) -> Step:
        return request, _WithRequiredReads(after, tuple(f for f in self.missing if f != request.f))
