"""Point out oddities of a history's recording, which may explain a violation.

These hints never change the outcome, because an unusual history may still be correct. What could hide a
violation is a doubt, which `gong.checker.doubting` finds. The readers reject an unreadable history.
"""

from collections.abc import Hashable, Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import pairwise
from typing import Any, Final, Protocol, runtime_checkable

from msgspec import json

from gong.checker.models.names import GETS, OVERWRITES, PUTS, an_operation
lazy from gong.checker.answers import is_unused
lazy from gong.checker.budget import Meter, with_memory_limit
lazy from gong.checker.doubting.readings import keys_of, twins
lazy from gong.checker.doubting.recording import WALL_CLOCK, mixed_clocks, without_key
lazy from gong.checker.errors import CheckerError
lazy from gong.checker.formal import check
lazy from gong.checker.guarantee import GuaranteeModel
lazy from gong.checker.input.beginning import first_rows
lazy from gong.checker.input.class_mistakes import class_advice
lazy from gong.checker.input.coverage import never_succeeded
lazy from gong.checker.input.guards import timeout_warnings
lazy from gong.checker.input.interpretation import interpreted
lazy from gong.checker.input.scope import annotators_in
lazy from gong.checker.input.ties import tick_of
lazy from gong.checker.input.unkeyed import is_unset
lazy from gong.checker.limits import LimitReached, limited
lazy from gong.checker.model import Model, as_written, defines
lazy from gong.checker.models.built_in import is_built_in, traits_of
lazy from gong.checker.models.classes.model import class_model
lazy from gong.checker.rows import field, picked, taken
lazy from gong.checker.support.places import place_of
lazy from gong.checker.values import show, token
lazy from gong.checker.verdict import (
    Invalid,
    Linearizable,
    NotLinearizable,
    Statistics,
    Undecided,
    Valid,
    Verdict,
    formal_verdict,
)
lazy from gong.history import History, Operation, Outcome
lazy from gong.history.operation import READS
lazy from gong.history.schema.kinds import meaning_of
lazy from gong.plurals import count_of

OPERATIONS_MAX: Final = 50_000
"""The number of operations to examine. A recorder's mistakes appear early, and lint must be fast.
"""

_OF_PASS_MAX: Final = 5_000
"""The same for a pass, which has nothing to explain, and would otherwise take twice as long."""

_RESULTS_MAX: Final = 5_000
"""The same for the results of updates."""

_ENOUGH_SUCCESSES: Final = 100
_ENOUGH_SHARE: Final = 0.1
"""Guesses. Under faults, and with random cas operations, most requests fail on a correct system."""

_HINT_WORK: Final = 1_000_000
"""The most work for the extra check that a hint about `--initial` needs."""

_EXAMPLES_MAX: Final = 2
"""The number of examples shown for one mistake. The others are only counted."""

_INSTANT_SHARE: Final = 0.1
"""The share of completed operations that must have zero duration to cause a hint."""
_INSTANT_MIN: Final = 2

_PUTS: Final = PUTS | {"add", "append"}

_SUM_TICKS: Final = 3
"""A sum is extended by two ticks, and rounding may add another."""


@runtime_checkable
class LoadedHistory(Protocol):
    """A history, as `gong.load` returns it."""

    @property
    def operations(self) -> Sequence[Operation]:
        """All operations, in file order."""

    @property
    def has_times(self) -> bool:
        """False when times are positions in the file."""


def lint(
    history: LoadedHistory | Iterable[Operation], model: Model, verdict: Verdict | None = None
) -> list[str]:
    """Return remarks about a history that is to be checked against `model`, one line each.

    They begin with the doubts about `verdict`, which `check` has already taken into account. Most
    others examine only the first `OPERATIONS_MAX` operations, or fewer for a pass, and report only what those prove.

    Raises:
        OperationError: an event could be either an annotation or an operation, as in `check`.
    """
    if not isinstance(history, History):
        history = (
            History(operations=history.operations, has_times=history.has_times)
            if isinstance(history, LoadedHistory)
            else History(operations=list(history), has_times=False)
        )
    doubts = [doubt.text for doubt in verdict.doubts] if isinstance(verdict, Undecided) else []
    formal = None if verdict is None else formal_verdict(verdict)
    found = [*limits_of(history, model, formal), *hints_about(history, model, formal)]
    return [*doubts, *(line for line in found if not any(line in doubt for doubt in doubts))]


def limits_of(history: History, model: Model, verdict: Verdict | None) -> list[str]:
    """Return notes on what the check has left out, which a reader of any verdict should know."""
    history = interpreted(history, model)
    found = []
    if verdict is not None and (unsuccessful := never_succeeded(history, model)):
        found.append(unsuccessful)
    if isinstance(verdict, Linearizable | Valid):
        found += _few_successes(verdict.statistics)
    if not isinstance(model, GuaranteeModel):
        annotators = annotators_in(history, model)
        found += (_annotator(process, first, model) for process, first in annotators.items())
        found += _answers(history, model, are_plain=False)
    if isinstance(verdict, Linearizable) and verdict.caveat:
        found.append(verdict.caveat)
    return found


def hints_about(history: History, model: Model, verdict: Verdict | None) -> list[str]:
    """Return the oddities of the recording."""
    history = interpreted(history, model)
    found = [*_numbers_as_text("key", "object", keys_of(history, model))]
    found += filter(None, [mixed_clocks(history) if history.has_times else None])
    if isinstance(model, GuaranteeModel):  # the other hints concern the search for an order
        return [*found, *_failed_timeouts(history, verdict)]
    most = _OF_PASS_MAX if isinstance(verdict, Linearizable) else OPERATIONS_MAX
    operations, horizon = _beginning(history, most)
    annotators = annotators_in(history, model)
    if annotators:
        operations = [operation for operation in operations if operation.process not in annotators]
    found += _numbers_as_text("process", "client", set(field(operations, "process")))
    if not defines(model, "partition") and {type(None)} < {*map(type, field(operations, "key"))}:
        found += filter(None, [without_key(History(operations=operations))])
    found += _answers(history, model, are_plain=True)
    found += [*_arguments(operations, model), *_overlaps(operations)]
    if history.has_times:
        found += _times(operations)
    if horizon is None and traits_of(model).is_register:
        found += _missing_read_results(operations)
    found += _values(operations, model, horizon)
    if not _returns_written_values(model):  # otherwise `_values` knows which failures took effect
        found += _failed_timeouts(history, verdict)
    if isinstance(verdict, Undecided) and not is_built_in(model):
        found += _advice(operations, model)
    return found


def _few_successes(counts: Statistics) -> Iterator[str]:
    is_enough = counts.ok >= max(_ENOUGH_SUCCESSES, _ENOUGH_SHARE * counts.operations)
    if 2 * counts.ok < counts.operations and not is_enough:
        parts = [f"{counts.failed} failed"] if counts.failed else []
        if counts.crashed:
            parts.append(f"{counts.crashed} {_have(counts.crashed)} an unknown outcome")
        yield (
            f"most operations did not succeed ({' and '.join(parts)} out of "
            f"{counts.operations}), so the verdict rests on the {counts.ok} that did"
        )


def _advice(operations: Sequence[Operation], model: Model) -> list[str]:
    if (own := class_model(model)) is not None:
        # The check has used up its time, and a method may be slow.
        meter = Meter(with_memory_limit(None))
        with suppress(LimitReached), limited(meter.allowing(_HINT_WORK)):
            return list(class_advice(operations, own))
    return []


def _failed_timeouts(history: History, verdict: Verdict | None) -> Iterator[str]:
    if isinstance(verdict, NotLinearizable | Invalid):
        yield from timeout_warnings(history, verdict.counterexample)


def _beginning(history: History, most: int) -> tuple[Sequence[Operation], int | None]:
    """Return the operations to examine, and the earliest call among the others, if any."""
    everything, columns = history.operations, history.columns
    if len(everything) <= most:
        return everything, None
    later = field(everything[most:], "call") if columns is None else columns.ranks[0][most:]
    return taken(everything, [*range(most)]), min(later)


def _annotator(process: int | str, first: Operation, model: Model) -> str:
    return (
        f"process {show(process)} performs no operation of the model {model.name} (first "
        f"{first.f!r}, {place_of(first)}), so its events are treated as annotations and are not "
        "checked"
    )


def _numbers_as_text(name: str, noun: str, values: Iterable[Any]) -> Iterator[str]:
    """Say so if a number and its string both occur, such as 7 and "7"."""
    found = twins(values)
    if found:
        one, other = show(found[0]), show(str(found[0]))
        yield (
            f"{name} {one} and {name} {other} are two {noun}s{_more(len(found), 1)}, because a "
            f"number never equals a string. If they are the same {noun}, record both with the "
            "same type"
        )


def _arguments(operations: Sequence[Operation], model: Model) -> Iterator[str]:
    """Point out reads with an argument, which may be an undeclared key."""
    found = [
        operation
        for operation in (operations if model.without_argument else ())
        if operation.key is None
        and operation.f in model.without_argument
        and operation.value is not None
        and operation.outcome is Outcome.OK
        and token(operation.value) != token(operation.output)  # some recorders repeat the result
    ]
    if traits_of(model).is_collection:  # any other argument may be a timeout
        found = [operation for operation in found if isinstance(operation.value, str)]
    if not all(is_unset(operation.value) for operation in found):
        first = found[0]
        yield (
            f"{first.f} {show(first.value)} ({place_of(first)}){_more(len(found), 1)} has an "
            f"argument, which the model {model.name} ignores. If it is the key, record it as "
            "`key`; otherwise all keys are checked as one object"
        )


def _answers(history: History, model: Model, *, are_plain: bool) -> Iterator[str]:
    """Name results that the model ignores: either those that say only "ok", or the others."""
    found = [
        row
        for row in (first_rows(history, _RESULTS_MAX) if model.answers else ())
        if row.outcome is Outcome.OK
        and row.f in model.answers
        and is_unused(model.answers[row.f], row.value, row.output)
        and (meaning_of(row.output) == "ok") == are_plain
    ]
    for row in found[:_EXAMPLES_MAX]:
        asked = row.f if row.value is None else f"{row.f} {show(row.value)}"
        yield (
            f"{asked} returned {show(row.output)} ({row.place})"
            f"{_more(len(found))}: the model {model.name} ignores this result, so it is not checked"
        )


def _overlaps(operations: Sequence[Operation]) -> Iterator[str]:
    """Point out overlapping operations of one process, unless sessions allow them."""
    calls, returns = field(operations, "call"), field(operations, "return_")
    processes, sessions = field(operations, "process"), field(operations, "session")
    last: dict[int | str, int] = {}
    suspects: list[tuple[Operation, Operation]] = []
    for at in sorted(range(len(calls)), key=calls.__getitem__):
        if sessions[at] is not None and operations[at].seq is not None:
            continue
        before = last.get(processes[at])
        if before is not None and returns[before] is not None and returns[before] >= calls[at]:
            suspects.append((operations[before], operations[at]))
        last[processes[at]] = at
    tick = tick_of(operations) if suspects else 0
    found = [pair for pair in suspects if _overlap(*pair, tick)]
    if found:
        examples = ", ".join(f"{place_of(a)} and {place_of(b)}" for a, b in found[:_EXAMPLES_MAX])
        yield (
            f"process {found[0][0].process} has two operations in flight at once "
            f"({examples}{_more(len(found))}): a process is sequential, so either two clients "
            "share a process ID or the times are wrong"
        )


def _overlap(before: Operation, after: Operation, tick: int) -> bool:
    """Whether two operations whose ranks overlap also do so by their times. Equal times do not count.

    On a coarse clock, a return that is the sum of a call and a duration is some ticks too late.
    """
    if before.return_time is None:
        return True
    end = before.return_time
    if after.call_time - before.call_time <= tick and after.return_time is not None:
        end = min(end, after.return_time)  # either may have been called first
    return not 0 <= end - after.call_time <= _SUM_TICKS * tick


def _times(operations: Sequence[Operation]) -> Iterator[str]:
    times = [*zip(field(operations, "call_time"), field(operations, "return_time"), strict=True)]
    backwards = [at for at, (call, end) in enumerate(times) if end is not None and end < call]
    if backwards:
        yield (
            f"{count_of(len(backwards), 'operation')} returned before the call (first "
            f"{place_of(operations[backwards[0]])}): take call and return times from the same "
            "monotonic clock"
        )
    outcomes = field(operations, "outcome")
    completed = outcomes.count(Outcome.OK)
    instant = [
        at for at, (call, end) in enumerate(times) if call == end and outcomes[at] is Outcome.OK
    ]
    if len(instant) >= max(_INSTANT_MIN, _INSTANT_SHARE * completed):
        yield (
            f"{len(instant)} of {completed} completed operations took no time at all (first "
            f"{place_of(operations[instant[0]])}): events with equal times count as concurrent, "
            "which hides violations that a finer clock would show"
        )
    yield from _clock(operations)


def _clock(operations: Sequence[Operation]) -> Iterator[str]:
    ranks = field(operations, "call") + field(operations, "return_")
    times = field(operations, "call_time") + field(operations, "return_time")
    count = len(operations)
    returns = [
        at for at in range(count, 2 * count) if ranks[at] is not None and times[at] is not None
    ]
    points = sorted([*range(count), *returns], key=ranks.__getitem__)
    if (in_order := picked(times, points)) != sorted(in_order):
        one, other = max(pairwise(points), key=lambda step: times[step[0]] - times[step[1]])
        before, after, operation = times[one], times[other], operations[other % count]
        yield (
            f"time goes back from {before} to {after} ({place_of(operation)}), but gong uses "
            "the order of the file. Check whether the file was reordered or the times come "
            "from several clocks"
        )
    if points and WALL_CLOCK.start <= times[points[0]] < WALL_CLOCK.stop:
        yield (
            "times look like a wall clock (ns since 1970), which may be set back or differ "
            "between machines: record time.monotonic_ns() on a single machine"
        )


def _missing_read_results(operations: Sequence[Operation]) -> Iterator[str]:
    """Say so if the recorder seems to omit read results, which looks like the loss of all writes."""
    gets = [o for o in operations if o.outcome is Outcome.OK and o.f in READS]
    puts = [o for o in operations if o.outcome is Outcome.OK and o.f in OVERWRITES]
    if not gets or not puts or any(o.output is not None for o in gets):
        return
    first = min(put.return_ for put in puts if put.return_ is not None)
    late = next((get for get in gets if get.call > first), None)
    is_gone = any(o.f == "delete" or (o in puts and o.value is None) for o in operations)
    if late is not None and not is_gone:
        yield (
            f"every {late.f} returned null, even after {an_operation(puts[0].f)} "
            f"({place_of(late)}). "
            "Check that the value that was read is recorded in the field `value` of the response"
        )


def _values(operations: Sequence[Operation], model: Model, horizon: int | None) -> Iterator[str]:
    """Point out values that were read but never written, or written only by failed operations.

    An operation that returned after `horizon` is skipped, because it may have seen a write that is
    not among `operations`.
    """
    if not _returns_written_values(model) or any(o.f == "append" for o in operations):
        return
    written: dict[Hashable, set[Hashable]] = {}
    """The written values of each key."""
    failed: dict[Hashable, Operation] = {}
    for operation in operations:
        key = token(operation.key)
        for value in _values_written(operation):
            if operation.outcome is Outcome.FAILED or operation.is_mismatch:
                failed.setdefault((key, token(value)), operation)
            else:
                written.setdefault(key, set()).add(token(value))
    revived: dict[Hashable, tuple[Operation, Operation]] = {}
    unwritten: dict[Hashable, Operation] = {}
    for operation in operations:
        value = _value_read(operation)
        key, found = token(operation.key), token(value)
        if value is None or found in written.get(key, ()) or _is_initial(value, model):
            continue
        if horizon is not None and (operation.return_ is None or operation.return_ > horizon):
            continue
        put = failed.get((key, found))
        if put is not None and operation.return_ is not None and put.call < operation.return_:
            revived.setdefault((key, found), (put, operation))
        else:
            unwritten.setdefault((key, found), operation)
    # A mismatch is not a timeout, and the explanation shows it.
    revived = {name: pair for name, pair in revived.items() if not pair[0].is_mismatch}
    for put, got in list(revived.values())[:_EXAMPLES_MAX]:
        yield (
            f"{put.f} {show(put.value)} was recorded as failed ({place_of(put)}) but read later "
            f"({place_of(got)}){_more(len(revived))}. A timeout has an unknown outcome: record it "
            "as info, not as fail"
        )
    before = _initial_value_hint(operations, model, unwritten) if horizon is None else ""
    for got in list(unwritten.values())[:_EXAMPLES_MAX]:
        at_key = "" if got.key is None else f" to key {show(got.key)}"
        yield (
            f"{got.f} returned {show(got.output)} ({place_of(got)}), which "
            f"{'was never' if horizon is None else 'had not been'} "
            f"written{at_key}{_more(len(unwritten))}"
            f"{before or _hint(got.output, written.get(token(got.key), set()))}"
        )


def _initial_value_hint(
    operations: Sequence[Operation], model: Model, unwritten: dict[Hashable, Operation]
) -> str:
    """Suggest `--initial` if the only unwritten value, as the initial value, makes the check pass."""
    values = {token(got.output): got.output for got in unwritten.values()}
    if not traits_of(model).is_register or model.initial != type(model).initial or len(values) != 1:
        return ""
    (value,) = values.values()
    budget = Meter(with_memory_limit(None)).allowing(_HINT_WORK).as_budget()
    try:
        typed = json.decode(show(value))  # it may differ, as JSON's keys are strings
        verdict = check(operations, model, initial=typed, budget=budget, shrink=False)
    except CheckerError, ValueError:  # `--initial` cannot take this value
        return ""
    if not isinstance(verdict, Linearizable):
        return ""
    return (
        f": if it is the initial value, pass --initial '{show(value)}', which makes the history "
        "linearizable"
    )


def _returns_written_values(model: Model) -> bool:
    """Whether this is a built-in model that returns only written values. A user's model may not."""
    return traits_of(model).returns_values


def _values_written(operation: Operation) -> list[Any]:
    """The values that an operation would make readable."""
    if operation.f == "cas":
        pair = operation.value
        is_pair = isinstance(pair, list | tuple) and len(pair) == 2
        return [pair[1]] if is_pair else []
    return [operation.value] if operation.f in _PUTS else []


def _value_read(operation: Operation) -> Any:  # noqa: ANN401 - any JSON value
    is_known = operation.outcome is Outcome.OK and operation.f in GETS
    return operation.output if is_known else None


def _is_initial(value: Any, model: Model) -> bool:  # noqa: ANN401 - any JSON value
    if traits_of(model).is_register:
        return bool(token(value) == model.initial)
    return bool(model.initial != type(as_written(model)).initial)


def _hint(value: Any, written: set[Hashable]) -> str:  # noqa: ANN401 - any JSON value
    """Suggest why `value` was read, given the values that were written to its key."""
    numbers = {str(other) for other in written if type(other) in (int, float)}
    if type(value) in (int, float) and str(value) in written:
        return f": the string {show(str(value))} was written, not the number"
    if isinstance(value, str) and value in numbers:
        return f": the number {value} was written, not the string"
    if value is False or value == "":
        return ": if this means that there was no value, record null"
    return ": is it the initial value (--initial), or is its write in another file (--together)?"


def _more(count: int, shown: int = _EXAMPLES_MAX) -> str:
    more = count - shown
    return f", and {more} more" if more > 0 else ""


def _have(number: int) -> str:
    return "has" if number == 1 else "have"
