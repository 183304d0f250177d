"""Find the other readings of a history that has passed. A doubt remains only if one does not pass."""

from collections.abc import Hashable, Iterable, Iterator
from dataclasses import replace
from itertools import compress, count, repeat
from operator import lt

from msgspec import structs

lazy from gong.checker.doubting.absences import as_observations, describe, late_absences
lazy from gong.checker.follow_up import final_state
lazy from gong.checker.guarantee import GuaranteeModel
lazy from gong.checker.input.beginning import LOOKED_AT, first_rows
lazy from gong.checker.input.prefix import as_of
lazy from gong.checker.input.reading import Reading
lazy from gong.checker.linearizability.columnar.operations import operations_at
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import traits_of
lazy from gong.checker.stages.case import Case
lazy from gong.checker.stages.readings import doubt_from
lazy from gong.checker.support.places import place_of
lazy from gong.checker.values import Value, show, token
lazy from gong.checker.verdict import NotLinearizable, Undecided, Verdict
lazy from gong.findings import Finding, Kind
lazy from gong.history import History, Operation, Outcome
lazy from gong.history.columns import ABSENT, FALSE, NULL, NUMBER, OUTCOMES, TEXT
lazy from gong.history.operation import is_transaction

type _LockRow = tuple[int, bool, Hashable, Hashable, Outcome]
"""The position of an operation, whether it is an acquire, its key, its process and its outcome."""


def of_readings(case: Case, history: History, verdict: Verdict) -> Iterator[Finding]:
    """Yield a doubt for each other reading in which the history does not pass."""
    yield from filter(None, [lost := _lost_data(case, history)])
    if isinstance(case.model, GuaranteeModel):  # it has its own keys, and reads its own errors
        if numbers := twins(keys_of(history, case.model)):
            yield Finding.doubt(Kind.UNCLEAR_KEYS, _as_two_keys(numbers[0]))
        return
    for readings in (_with_keys_as_text(case, history), _with_owners(case, history)):
        yield from filter(None, [doubt_from(readings, verdict, case)])
    for reading in _with_absences(case, history):
        doubt = doubt_from([reading], verdict, case)
        if doubt is None and lost is None:
            doubt = _lost_data(
                case, replace(history, operations=reading.history.operations, columns=None)
            )
        yield from filter(None, [doubt])


def other_readings(case: Case) -> Iterator[Reading]:
    """Yield the readings of `of_readings`, for a caller that has its own way to judge them."""
    if not isinstance(case.model, GuaranteeModel):
        for readings in (_with_keys_as_text, _with_owners, _with_absences):
            yield from readings(case, case.history)


def _consequence(verdict: Verdict, case: Case) -> str:
    if isinstance(verdict, Undecided):
        return f"gong cannot check the history ({verdict.reason})"
    return f"the history is not {case.options.consistency}"


def _lost_data(case: Case, history: History) -> Finding | None:
    if case.options.consistency == "linearizable":
        return None
    if not (missing := final_state.missing_at_end(history, case.model, case.options.consistency)):
        return None
    return Finding.doubt(
        Kind.LOST_DATA,
        f"data may have been lost: {final_state.describe(missing)}. The guarantee allows stale "
        "reads, so read again after the system has caught up",
    )


def _with_absences(case: Case, history: History) -> Iterator[Reading]:
    """An error such as "not found" may be an observation."""
    if not (positions := late_absences(history)):
        return
    operations = [*history.operations]

    def text(verdict: Verdict) -> str:
        cited = [operations[at] for at in positions]
        if isinstance(verdict, NotLinearizable):
            found = verdict.counterexample
            involved = {*found.operations}
            cited.sort(key=lambda o: (o.index != found.operation, o.index not in involved))
        seen, advice = describe(cited[0], is_nil_unknown=history.format.startswith("jepsen"))
        return f"{seen}, {_consequence(verdict, case)}. {advice}"

    observed = History(operations=as_observations(operations, positions))
    yield Reading(Kind.NOT_FOUND, observed, case.model, text, keeps_facts=False)


def _with_keys_as_text(case: Case, history: History) -> Iterator[Reading]:
    """A number never equals a string, so the keys 7 and "7" are two objects."""
    if not (numbers := twins(keys_of(history, case.model))):
        return

    def text(verdict: Verdict) -> str:
        return _as_two_keys(numbers[0], f" If they are one, {_consequence(verdict, case)}.")

    both = {*numbers}
    merged = [
        structs.replace(o, key=str(o.key)) if type(o.key) is int and o.key in both else o
        for o in history.operations
    ]
    yield Reading(
        Kind.UNCLEAR_KEYS, History(operations=merged), case.model, text, keeps_facts=False
    )


def _as_two_keys(number: int, otherwise: str = "") -> str:
    return (
        f'the keys {number} and "{number}" were checked as two objects.{otherwise} Record each key '
        "with one type"
    )


def twins(values: Iterable[Value]) -> list[int]:
    """Return the numbers that also occur as strings."""
    distinct = {value for value in values if type(value) in (int, str)}
    return sorted(value for value in distinct if type(value) is int and str(value) in distinct)


def keys_of(history: History, model: Model) -> Iterator[Value]:
    """Yield the keys of operations and of the first transactions, if their types may differ and matter."""
    if traits_of(model).has_keys_as_strings:
        return
    if (columns := history.columns) is None:
        yield from (o.key for o in history.operations)
    elif columns.native.key is not None:
        words = columns.words(columns.native.key, columns.native.names)
        if {word & 3 for word in words} >= {NUMBER, TEXT}:
            yield from map(columns.value, words)
    for row in first_rows(history, LOOKED_AT) if isinstance(model, GuaranteeModel) else ():
        for step in row.value if is_transaction(row.value) else ():
            yield from step[1:2] if isinstance(step, list | tuple) else ()


def _with_owners(case: Case, history: History) -> Iterator[Reading]:
    """Without sessions, any process may release a lock. The other reading makes each process a session."""
    if not traits_of(case.model).is_lock or (pair := _first_foreign_release(history)) is None:
        return
    acquire, release = (history.operations[at] for at in pair)

    def text(verdict: Verdict) -> str:
        return (
            f"process {show(release.process)} released a lock ({place_of(release)}) that process "
            f"{show(acquire.process)} had acquired ({place_of(acquire)}). If only its holder may "
            f"release the lock, {_consequence(verdict, case)}. Record the lock's owner in the "
            "field `session` of every acquire and release"
        )

    def owned(operations: Iterable[Operation]) -> Reading:
        with_owners = History(operations=_owned(operations))
        return Reading(Kind.FOREIGN_RELEASE, with_owners, case.model, text, keeps_facts=False)

    if case.options.consistency == "linearizable":  # the history up to the release usually suffices
        yield owned(_until_return(history, release))
    yield owned(history.operations)


def _until_return(history: History, last: Operation) -> list[Operation]:
    end, columns = last.return_, history.columns
    assert end is not None
    calls = (o.call for o in history.operations) if columns is None else columns.ranks[0]
    called = compress(count(), map(end.__ge__, calls))
    return as_of(operations_at(history, [*called]), end)


def _owned(operations: Iterable[Operation]) -> list[Operation]:
    return [
        structs.replace(o, session=f"process {o.process}") if o.session is None else o
        for o in operations
    ]


def _first_foreign_release(history: History) -> tuple[int, int] | None:
    """Return the positions of the latest acquire of a lock, and of a release by another process."""
    holders: set[tuple[Hashable, Hashable]] = set()
    acquired: dict[Hashable, int] = {}
    for at, is_acquire, key, process, outcome in _lock_rows(history):
        if is_acquire:
            holders.add((key, process))
            acquired[key] = at
        elif (key, process) in holders:
            if outcome is Outcome.OK:
                holders.remove((key, process))
        elif outcome is Outcome.OK and key in acquired:
            return acquired[key], at
    return None


def _lock_rows(history: History) -> Iterator[_LockRow]:
    """Yield the operations without a session that may have changed a lock, in the order of their calls."""
    columns = history.columns
    if columns is None:
        for at, o in sorted(enumerate(history.operations), key=lambda row: row[1].call):
            if _may_change_lock(o):
                yield at, o.f == "acquire", token(o.key), o.process, o.outcome
        return
    native = columns.native
    if native.session is not None and not columns.words(native.session, native.names) & {NULL}:
        return
    calls, _, _ = columns.points
    rows: Iterable[tuple[int, ...]] = zip(
        count(), native.f, native.key or repeat(ABSENT), native.process, native.outcome,
        native.output, native.session or repeat(NULL), strict=False,
    )  # fmt: skip
    if not all(map(lt, calls, calls[1:])):
        rows = sorted(rows, key=lambda row: calls[row[0]])
    is_acquire = [{"acquire": True, "release": False}.get(name) for name in native.names]
    failed = OUTCOMES.index(Outcome.FAILED)
    for index, f, key, process, outcome, output, session in rows:
        acquires = is_acquire[f]
        if acquires is not None and session == NULL and output != FALSE and outcome != failed:
            yield index, acquires, key, process, OUTCOMES[outcome]


def _may_change_lock(operation: Operation) -> bool:
    return (
        operation.f in ("acquire", "release")
        and operation.session is None
        and operation.output is not False
        and operation.outcome is not Outcome.FAILED
    )
