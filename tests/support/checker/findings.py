"""Check the claim of each kind of finding against a history.

Nothing here is taken from the engines. `hold` fails where a finding, and so its sentence, says what is not so.
"""

import re
from collections.abc import Callable, Hashable, Iterator, Sequence
from functools import singledispatch

from msgspec import Struct, structs

from gong.checker import ILLEGAL, Action, Model, State
from gong.checker.explain import findings
from gong.checker.explain.findings import Finding, Mention, Precedence
from gong.checker.linearizability.shrink.elements import restrict
from gong.checker.values import Value, token
from gong.checker.verifier.conditions import RemainingHistory
from gong.checker.verifier.items import Item
from gong.history import Operation, Outcome
from tests.support.checker.brute_force import exhaustive

Visits = set[tuple[frozenset[int], State]]
"""Which operations have taken effect, and the state."""


class Scene:
    """One object until `culprit` returned, without it: what a sentence speaks of."""

    def __init__(
        self, items: Sequence[Item], initial: State, after: Callable[[State, Action], State]
    ) -> None:
        self.items = items
        self.initial = initial
        self.after = after

    def visits(self, *, in_time: bool = True) -> Visits:
        """Everything that can have been; or that could have been, were it not for time."""
        todo: list[tuple[frozenset[int], State]] = [(frozenset(), self.initial)]
        seen = set(todo)
        while todo:
            done, state = todo.pop()
            for item in self.items:
                is_early = any(o.end < item.call and o.index not in done for o in self.items)
                if item.index in done or (in_time and is_early):
                    continue
                after = self.after(state, item.action)
                if after is not ILLEGAL and (done | {item.index}, after) not in seen:
                    seen.add((done | {item.index}, after))
                    todo.append((done | {item.index}, after))
        return seen


class Told(Struct):
    """A finding about one object, and all that is known of that."""

    part: Sequence[Operation]
    model: Model
    operations: Sequence[int]
    """Indices: those of the counterexample."""

    def named(self, *names: str) -> list[Operation]:
        """Operations that may have taken effect: none that saw it was in vain."""
        return [o for o in self.part if o.f in names and not _was_in_vain(o)]

    def makers(self, value: Hashable) -> list[Operation]:
        """Who may have left a value behind, or put an item in."""
        makes = [
            o
            for o in self.named("write", "put", "append", "enqueue", "push", "insert")
            if token(o.value) == value
        ]
        makes += [o for o in self.named("cas") if token(o.value[1]) == value != token(o.value[0])]
        return makes + [o for o in self.named("delete") if value is None]


def _was_in_vain(operation: Operation) -> bool:
    return operation.outcome is Outcome.FAILED or (
        operation.outcome is Outcome.OK and operation.output is False
    )


def hold(
    finding: Finding, part: Sequence[Operation], model: Model, operations: Sequence[int]
) -> None:
    """Hold the finding to the history of one object in which it was found."""
    for fact in _facts_in(finding):
        if isinstance(fact, Precedence):
            earlier = fact.earlier.operation.return_
            assert earlier is not None
            assert earlier < fact.later.operation.call, finding
        elif isinstance(fact, Mention):
            assert fact.operation == part[fact.operation.index], finding
            seen = set(map(token, fact.operation.output)) if fact.there or fact.absent else set()
            assert seen.issuperset(fact.there), finding
            assert seen.isdisjoint(fact.absent), finding
    told = Told(part, model, operations)
    for name in ("culprit", "read", "release"):
        culprit = getattr(finding, name, None)
        if isinstance(culprit, Mention) and not hasattr(finding, "cover"):  # "…, but"
            assert not _has_place(culprit.operation, told), finding
    _claims(finding, told)


def hold_diagnosis(finding: Finding, part: Sequence[Operation], model: Model) -> None:
    """Check the claims of a diagnosis, which allows values to be written more than once."""
    told = Told(part, model, range(len(part)))
    match finding:
        case findings.Overwritten(culprit, value, sure, by):
            assert (-1 if sure is None else _return(sure)) < by.operation.call
            assert _return(by) < culprit.operation.call
            earlier = [o for o in told.makers(value) if o.call < _return(culprit)]
            is_over = all(o.return_ is not None and o.return_ < by.operation.call for o in earlier)
            assert is_over or (len(earlier) == 1 and not _is_initial(value, told)), finding
            assert finding.is_written_later or earlier == told.makers(value), finding
            if finding.overwrite is not None:
                write, seen = finding.overwrite.operation, model.only_in(by.action)
                assert write.call < _return(by), finding
                assert write in told.makers(seen) or token(write.value[1]) == seen, finding
        case findings.WrittenLater(read, _, write) | findings.AppendedLater(read, write):
            value = (
                write.operation.value[1] if write.operation.f == "cas" else write.operation.value
            )
            assert all(o.call > _return(read) for o in told.makers(token(value))), finding
        case findings.OrdersDisagree() | findings.TooFewAdds() | findings.TooManyAdds():
            _claims(finding, told)
        case (
            findings.NeverWritten()
            | findings.NeverInserted()
            | findings.AppendedOnce()
            | findings.MissingAppend()
        ):
            _claims(finding, told)
        case findings.NotUndone() | findings.ElementLost() | findings.CounterDecreased():
            _claims(finding, told)
        case findings.SwappedTwice(one, other, value, source):
            assert [token(o.operation.value[0]) for o in (one, other)] == [value, value]
            assert (
                _is_initial(value, told)
                if source is None
                else source.operation in told.makers(value)
            )
        case findings.WronglyRefused(culprit, before):
            assert before.operation in told.makers(token(culprit.operation.value[0]))
            assert _return(before) < culprit.operation.call
        case findings.TakenTooOften(culprit):
            item, now = culprit.operation.output, _return(culprit)
            removals = [o for o in told.named("dequeue", "pop", "poll") if o.output == item]
            assert finding.removals == sum(o.return_ <= now for o in removals)
            assert finding.inserts == sum(o.call < now for o in told.makers(token(item)))
        case findings.Skipped(culprit, insert):
            assert _return(insert) < culprit.operation.call
            removals = [
                o
                for o in told.named("dequeue", "pop", "poll")
                if o.output == insert.operation.value
            ]
            in_time = [o for o in removals if o.return_ > insert.operation.call]
            in_time = [o for o in in_time if finding.is_lost or o.call < _return(culprit)]
            assert finding.is_repeated or not in_time, finding
        case findings.TooManyHolders(culprit):
            now = _return(culprit)
            assert finding.acquires == sum(
                (o.return_ or now + 1) <= now for o in told.named("acquire")
            )
            assert finding.releases == sum(o.call < now for o in told.named("release"))


def _facts_in(fact: object) -> Iterator[object]:
    if isinstance(fact, tuple):
        for one in fact:
            yield from _facts_in(one)
    elif type(fact).__module__ == findings.__name__ and isinstance(fact, Struct):
        yield fact
        if not isinstance(fact, Mention):
            for name in structs.fields(fact):
                yield from _facts_in(getattr(fact, name.name))


def _has_place(culprit: Operation, told: Told) -> bool:
    """Whether anything explains all that had returned when the culprit did, and the culprit."""
    rest = RemainingHistory(list(told.part), told.model)
    end = rest.items[culprit.index].end
    scene = Scene([o for o in rest.items.values() if o.call < end], rest.initial, rest.after)
    returned = {o.index for o in scene.items if o.end <= end}
    return any(returned <= done for done, _ in scene.visits())


@singledispatch
def _claims(finding: Finding, told: Told) -> None:
    """What a kind says beyond which operations have no place, and which came before which."""
    raise TypeError(f"nobody says when {type(finding).__name__} is true")


@_claims.register(findings.NeverEmpty)
@_claims.register(findings.GreaterPresent)
def _(found: findings.NeverEmpty | findings.GreaterPresent, told: Told) -> None:
    moment = found.culprit.operation.call
    for inside in found.cover:
        assert inside.since is None or (inside.since.operation.return_ or 0) <= _return(
            found.culprit
        )
        assert len(told.makers(inside.item)) + _is_initial(inside.item, told) == 1
    last = found.cover[-1].until
    assert last is None or last.operation.call >= moment
    assert not exhaustive([o for o in told.part if o.index in told.operations], told.model), found


def _return(one: Mention) -> int:
    assert one.operation.return_ is not None
    return one.operation.return_


def _is_initial(value: Hashable, told: Told) -> bool:
    initial = told.model.initial
    if told.model.name == "priority-queue":
        (initial,) = initial
    return value in initial if isinstance(initial, tuple | frozenset) else value == initial


@_claims.register
def _(found: findings.InvalidPrefix, told: Told) -> None:
    """That the culprit has no place is all of it."""


@_claims.register
def _(found: findings.Incompatible, told: Told) -> None:
    """Also beside all that changes anything, whatever others saw."""
    named = {one.operation.index for one in found.operations}
    is_observer, action = told.model.is_observer, told.model.action
    left = [o for o in told.part if o.index in named or not is_observer(action(o))]
    assert not exhaustive(left, told.model), found


@_claims.register
def _(found: findings.NoLinearizationPoint, told: Told) -> None:
    rest = RemainingHistory(list(told.part), told.model)
    culprit = rest.items.pop(found.culprit.operation.index)
    items = [item for item in rest.items.values() if item.call < culprit.end]
    returned = {item.index for item in items if item.end < culprit.end}
    visits = Scene(items, rest.initial, rest.after).visits()
    possible = {state for done, state in visits if returned <= done}
    assert possible, "without the culprit there is no order either"
    assert possible.issuperset(found.possible), found
    assert possible == set(found.possible) or not found.are_all, found


# Things that are there or not.


def _changes(thing: findings.Thing, told: Told, *, up: bool) -> list[Operation]:
    if isinstance(thing, findings.Lock):
        return told.named("acquire" if up else "release")
    changes = told.named("add" if up else "remove")
    return [o for o in changes if token(o.value) == thing.value]


def _was_there(thing: findings.Thing, told: Told) -> bool:
    if isinstance(thing, findings.Lock):
        return bool(told.model.initial == "held")
    return thing.value in told.model.initial


@_claims.register
def _(found: findings.NothingBetween, told: Told) -> None:
    before = found.before.operation
    assert _return(found.before) < found.culprit.operation.call
    for change in _changes(found.thing, told, up=found.needs_up):
        is_over = change.return_ is not None and change.return_ < before.call
        assert is_over or change.call > _return(found.culprit), found


@_claims.register
def _(found: findings.NothingCalled, told: Told) -> None:
    assert found.was_there is _was_there(found.thing, told)
    for change in _changes(found.thing, told, up=found.needs_up):
        assert change.call > _return(found.culprit), found
    assert all(not _was_in_vain(change.operation) for change in found.changes)


@_claims.register
def _(found: findings.NoAlternation, told: Told) -> None:
    part = [one.operation for one in (found.culprit, *found.others)]
    alone, model = part, told.model
    starts: dict[bool, Value]
    if isinstance(found.thing, findings.Element):
        alone, model = restrict(part, model, [found.thing.value])
        starts = {True: [found.thing.value], False: []}
    else:
        starts = {True: "held", False: "free"}
    for was_there, start in starts.items():
        if found.was_there in (was_there, None):
            assert not exhaustive(alone, model.with_initial(start)), found


@_claims.register
def _(found: findings.NotUndone, told: Told) -> None:
    element = (*found.culprit.there, *found.culprit.absent, token(found.culprit.operation.value))[0]
    changes = _changes(findings.Element(element), told, up=found.needs_up)
    changes = [o for o in changes if o.call < _return(found.culprit)]
    assert bool(changes) is found.was_undone, found
    assert all((o.return_ or 1 << 62) < found.before.operation.call for o in changes), found
    assert _return(found.before) < found.culprit.operation.call


# Sets and lists that were read as a whole.


@_claims.register
def _(found: findings.ElementTwice, told: Told) -> None:
    assert list(map(token, found.read.operation.output)).count(found.element) > 1


@_claims.register
def _(found: findings.SetCycle, told: Told) -> None:
    """Time, and what was seen of single elements, leave no order of these operations."""
    part = [o.operation for o in found.operations]
    assert not exhaustive(part, told.model) or not exhaustive(list(told.part), told.model)
    first, last = found.operations[0].operation, found.operations[-1]
    if found.is_by_time:
        assert _return(last) < first.call


@_claims.register
def _(found: findings.AppendedOnce, told: Told) -> None:
    value = token(found.append.operation.value)
    assert told.makers(value) == [found.append.operation]
    assert list(map(token, found.read.operation.output)).count(value) == found.times > 1


@_claims.register
def _(found: findings.NeverAppended, told: Told) -> None:
    assert not told.makers(found.piece)
    assert found.piece in found.read.operation.output


@_claims.register
def _(found: findings.AppendedLater, told: Told) -> None:
    assert found.append.operation.call > _return(found.read)
    assert told.makers(found.read.there[0]) == [found.append.operation]


@_claims.register
def _(found: findings.ElementLost, told: Told) -> None:
    assert _return(found.before) < found.read.operation.call
    (lost,) = found.read.absent
    assert lost in (*found.before.there, token(found.before.operation.value))


@_claims.register
def _(found: findings.WrongOrder, told: Told) -> None:
    values = [token(o.operation.value) for o in (found.appends.later, found.appends.earlier)]
    _shows_in_order(found.read, *values)
    assert all(len(told.makers(value)) == 1 for value in values)


@_claims.register
def _(found: findings.OrdersDisagree, told: Told) -> None:
    _shows_in_order(found.one, found.first, found.then)
    _shows_in_order(found.other, found.then, found.first)
    assert all(len(told.makers(value)) == 1 for value in (found.first, found.then))


def _shows_in_order(read: Mention, first: Hashable, then: Hashable) -> None:
    shown = list(map(token, read.operation.output))
    assert shown.index(first) < shown.index(then)


@_claims.register
def _(found: findings.NotAConcatenation, told: Told) -> None:
    pieces = "|".join(re.escape(o.value) for o in told.named("put", "append"))
    assert not re.fullmatch(f"({pieces})*", str(found.read.operation.output))


@_claims.register
def _(found: findings.PieceTwice, told: Told) -> None:
    assert found.read.operation.output.count(found.piece) > 1
    assert len(told.makers(found.piece)) == 1


@_claims.register
def _(found: findings.PutInTheMiddle, told: Told) -> None:
    assert [o.f for o in told.makers(found.piece)] == ["put"]
    assert found.read.operation.output.index(found.piece) > 0


@_claims.register
def _(found: findings.PlacesDisagree, told: Told) -> None:
    assert len(told.makers(found.piece)) == 1
    for read, behind in ((found.one, found.behind_one), (found.other, found.behind_other)):
        output = read.operation.output
        pieces = re.findall("<[0-9]+>", output) if isinstance(output, str) else output
        at = pieces.index(found.piece)
        assert (findings.Empty() if at == 0 else pieces[at - 1]) == behind


# Values that were made once each.


def _last(value: Hashable) -> Hashable:
    return value.piece if isinstance(value, findings.EndsIn) else value


@_claims.register
def _(found: findings.NeverWritten, told: Told) -> None:
    assert not told.makers(found.value)
    assert not _is_initial(found.value, told)


@_claims.register
def _(found: findings.ReplacedTwice, told: Told) -> None:
    if found.was_made:
        assert len(told.makers(_last(found.value))) == 1
    elif not isinstance(found.value, findings.Empty):
        assert not told.makers(_last(found.value))
    if not found.shown_by:
        assert [token(o.operation.value[0]) for o in (found.one, found.other)] == [found.value] * 2


@_claims.register
def _(found: findings.WriteCycle, told: Told) -> None:
    circle = [o.operation for o in found.operations]
    for one, following in zip(circle, [*circle[1:], circle[0]], strict=True):
        assert told.makers(token(following.value[0])) == [one]


@_claims.register(findings.Replaced)
@_claims.register(findings.Overwritten)
def _(found: findings.Replaced | findings.Overwritten, told: Told) -> None:
    by = found.by.operation
    made = 0 if isinstance(found.value, findings.Empty) else len(told.makers(_last(found.value)))
    assert made <= 1, "it could have been made again"
    before = getattr(found, "before", None) or found.by
    assert _return(before) < found.culprit.operation.call
    sure = getattr(found, "sure", None)
    assert sure is None or _return(sure) < by.call


@_claims.register
def _(found: findings.WrittenLater, told: Told) -> None:
    assert told.makers(_last(found.value)) == [found.maker.operation]
    assert found.maker.operation.call > _return(found.culprit)


@_claims.register
def _(found: findings.MissingAppend, told: Told) -> None:
    assert _return(found.append) < found.culprit.operation.call
    assert found.append.operation.value not in (found.culprit.operation.output or "")
    if found.ending is not None:
        assert found.ending.operation.call < _return(found.culprit)
        assert found.culprit.operation.output.endswith(found.ending.operation.value)


@_claims.register(findings.RealTimeInversion)
@_claims.register(findings.ZonesOverlap)
@_claims.register(findings.QueueCycle)
@_claims.register(findings.NoBottomItem)
@_claims.register(findings.OutOfOrder)
def _(found: Finding, told: Told) -> None:
    """What they say of values is that these leave no order of the operations that they name."""
    assert not exhaustive([o for o in told.part if o.index in told.operations], told.model), found


# Items and sums.


@_claims.register
def _(found: findings.NeverInserted, told: Told) -> None:
    assert not told.makers(found.item)


@_claims.register
def _(found: findings.TakenTwice, told: Told) -> None:
    assert len(told.makers(found.item)) + _is_initial(found.item, told) == 1
    for taken in (found.one, found.other):
        assert taken.operation.f in ("dequeue", "pop", "poll")
        assert token(taken.operation.output) == found.item


@_claims.register
def _(found: findings.NoSuchSum, told: Told) -> None:
    adds = told.named("add")
    assert {o.value for o in adds} == (set() if found.step is None else {found.step})
    made = {found.initial + (found.step or 0) * count for count in range(len(adds) + 1)}
    assert found.read.operation.output not in made


def _accounts_for(listed: Sequence[Mention], adds: list[Operation]) -> None:
    """None of the adds is listed, or all of them, or the one that started last."""
    in_order = sorted(adds, key=lambda o: o.call)
    assert sorted((o.operation for o in listed), key=lambda o: o.call) in (
        [],
        in_order,
        in_order[-1:],
    )


@_claims.register
def _(found: findings.TooFewAdds, told: Told) -> None:
    adds = [o for o in told.named("add") if o.call < _return(found.read)]
    assert found.called == len(adds)
    _accounts_for(found.listed, adds)
    assert found.bound == told.model.initial + sum(o.value for o in adds)
    assert found.is_most is (found.read.operation.output > found.bound)


@_claims.register
def _(found: findings.TooManyAdds, told: Told) -> None:
    adds = [o for o in told.named("add") if (o.return_ or 1 << 62) < found.read.operation.call]
    assert found.returned == len(adds)
    _accounts_for(found.listed, adds)
    assert found.bound == told.model.initial + sum(o.value for o in adds)
    assert found.is_most is (found.read.operation.output > found.bound)


@_claims.register
def _(found: findings.CounterDecreased, told: Told) -> None:
    read, before = found.read.operation, found.before.operation
    assert _return(found.before) < read.call
    between = [
        o
        for o in told.named("add")
        if o.call > _return(found.before) and (o.return_ or 1 << 62) < read.call
    ]
    assert found.adds <= len(between)
    _accounts_for(found.listed, between)
    sign = -1 if found.is_most else 1
    bounds = (read.output, found.bound, before.output + sum(o.value for o in between))
    assert sign * bounds[0] < sign * bounds[1] <= sign * bounds[2]


# Locks with sessions.


@_claims.register
def _(found: findings.AcquiredTwice, told: Told) -> None:
    earlier, later = found.times.earlier.operation, found.times.later.operation
    assert earlier.session == later.session
    releases = [o for o in told.named("release") if o.session == later.session]
    assert not any(earlier.call < o.call < later.call for o in releases)


@_claims.register
def _(found: findings.NotHeld, told: Told) -> None:
    release = found.release.operation
    own = [o for o in told.part if o.session == release.session and o.call < release.call]
    before = max(own, key=lambda o: o.call, default=None)
    assert before == (None if found.before is None else found.before.operation)


@_claims.register
def _(found: findings.TwoHolders, told: Told) -> None:
    sessions = set()
    for why in (found.one, found.other):
        if isinstance(why, Mention):
            held = why.operation
            later = [o for o in told.named("release") if o.session == held.session]
            assert not any(o.call > held.call for o in later)
        else:
            held = why.later.operation
            assert why.earlier.operation.session != held.session
        sessions.add(held.session)
    assert len(sessions) == 2
