"""Shrink one object's violation to a core that a person can read and the verifier can check.

Deletions are sound (`gong.checker.linearizability.shrink.deletions`), so a violation after a deletion
implies one before it. This makes shrinking fast in two ways. After a sequence of deletions, only the
final history has to be checked. And an operation that was needed once is always needed: if the history
without it is linearizable, so is every smaller history without it.

The shrinker starts with the largest steps. It keeps only the values that the engine named, or a
window that ends with the culprit and begins at a certain state. It then deletes groups of
operations, from halves down to single operations, until no deletion preserves the violation.

Some rules hide where a value came from: `AFTER`, and `UNOBSERVED` for a write that is unobserved
only because it was overwritten in time. They are used only if the other rules leave too large a
core.
"""

from collections.abc import Callable, Iterable, Sequence
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

lazy from gong.checker.budget import Meter
lazy from gong.checker.errors import StepError
lazy from gong.checker.explain.findings import Finding
lazy from gong.checker.limits import LimitReached
lazy from gong.checker.linearizability.search import general
lazy from gong.checker.linearizability.shrink.counting import is_countable
lazy from gong.checker.linearizability.shrink.deletions import apply, is_unobserved, state_after
lazy from gong.checker.linearizability.shrink.elements import restrict, suspects
lazy from gong.checker.linearizability.shrink.grouping import value_groups
lazy from gong.checker.linearizability.shrink.knowledge import Unsure
lazy from gong.checker.linearizability.shrink.recheck import Violation, find_violation
lazy from gong.checker.linearizability.shrink.work import Facts, Work, is_optional
lazy from gong.checker.model import ILLEGAL, Model
lazy from gong.checker.models.built_in import is_built_in
lazy from gong.checker.models.locality import has_source
lazy from gong.checker.models.source.projection import Projection, Traces
lazy from gong.checker.support.shrink_steps import Rule, Step
lazy from gong.checker.verdict import Counterexample
lazy from gong.history import Operation

READABLE_MAX: Final = 9
"""A core of this size is easy to read. Larger cores are shrunk with additional rules."""

_SMALL: Final = 64
"""Up to this many starting points are all tried. Among more, bisection finds one."""

_UNSEEN_MAX: Final = 1_000
"""In longer histories, testing each operation for `UNOBSERVED` takes too long."""

_UNSEEN_TEXTS_MAX: Final = 200
"""The same limit for histories with appends, in which each test examines all other operations."""

_SHARE: Final = 8
"""One check may use an eighth of the remaining time, so that a hard one leaves time for others."""

_FIRST_STUCK: Final = ("search", "no alternation")
"""The rules whose culprit is the first operation that cannot be placed."""

_WINDOW_FIRST: Final = 8
"""How many starting points before the culprit the first window spans. Each next one spans four
times as many.
"""


class Core(Struct, frozen=True):
    """The operations that remain after shrinking, and the steps that led to them."""

    operations: tuple[int, ...]
    """Indices, in file order."""
    steps: tuple[Step, ...]
    """The steps that lead from the object's whole history to the core, in order."""
    is_minimal: bool
    """False when time or memory ran out before every single deletion had been tried."""
    counterexample: Counterexample
    """The counterexample of the core alone. Its explanation ignores the deleted operations."""
    finding: Finding
    """The finding behind that explanation, so that it can be reworded with more context."""


def shrink(
    part: Sequence[Operation], model: Model, found: Counterexample, meter: Meter
) -> Core | None:
    """Return the smallest core found in time, or None if not even one check confirmed a violation.

    `part` contains one object's operations except failed ones, and is not linearizable. `found` is
    only a hint about where to start.
    """
    first = [step for step in found.window[:1] if step.rule is Rule.PART]
    if first:
        model = Projection(Traces(model, part), first[0].parts or ())
    shrinker = _Shrinker(part, model, meter)
    for chosen in () if found.window else suspects(part, model, found):
        narrow = _Shrinker(*restrict(part, model, chosen), meter)
        if narrow.begin(found):
            shrinker, first = narrow, [Step(rule=Rule.ELEMENTS, elements=tuple(chosen))]
            break
    if shrinker.violation is None and not shrinker.begin(found):
        return None
    try:
        if shrinker.may_become_readable():
            shrinker.reduce()
        if len(shrinker.work.operations) > READABLE_MAX:
            shrinker.reduce_with_all_rules()
    except LimitReached:
        shrinker.is_out_of_budget = True  # the result so far is still a valid core
    assert shrinker.violation is not None
    return Core(
        operations=tuple(operation.index for operation in shrinker.work.operations),
        steps=(*first, *shrinker.steps),
        is_minimal=not shrinker.is_out_of_budget,
        counterexample=shrinker.violation.counterexample,
        finding=shrinker.violation.finding,
    )


class _Shrinker:
    """The remaining history, which has a violation, and the steps that led to it."""

    def __init__(self, part: Sequence[Operation], model: Model, meter: Meter) -> None:
        self._facts = Facts(model, part)
        self._meter = meter
        self._is_trying_hard = False
        self.work = Work(list(part), model.initial)
        self.steps: list[Step] = []
        self.violation: Violation | None = None
        self.is_out_of_budget = False
        """Whether a check in the current round was undecided or skipped."""

    def begin(self, found: Counterexample) -> bool:
        """Take the first, large steps. Return False if no violation could be confirmed."""
        if found.window:
            # The excerpt of a user's model has been refuted before, and no other beginning is likely to be easier.
            self._try(found.window, share=1 if has_source(self._facts.model) else _SHARE)
        culprit = (found.operation,)
        hinted = tuple(index for index in found.operations if index in self._facts.originals)
        # A search needs nothing after the operation at which it got stuck. An engine's violation
        # may need all the operations that it names.
        needed = culprit if found.rule in _FIRST_STUCK else (*culprit, *hinted)
        named = set(needed)
        ends = [
            (o.return_, o.index)
            for o in self.work.operations
            if o.index in named and not is_optional(o)
        ]
        until = [Step(rule=Rule.UNTIL, operation=max(ends)[1])] if ends else []
        if len(self.work.operations) > READABLE_MAX:
            strides = (
                [
                    *until,
                    *keeping_only(Rule.OBSERVERS, culprit),
                    *keeping_only(Rule.VALUES, culprit),
                ],
                [*until, *keeping_only(Rule.OBSERVERS, hinted), *keeping_only(Rule.VALUES, hinted)],
                [*until, *keeping_only(Rule.VALUES, hinted)],
                [*until, *keeping_only(Rule.OBSERVERS, culprit), *self._unobserved()],
                [*until, *keeping_only(Rule.OBSERVERS, hinted), *self._unobserved()],
            )
            # Try the steps that give a readable core first, and check a long history only after the
            # steps that usually shorten it a lot have failed.
            if (
                any(self._try(steps, most=READABLE_MAX) for steps in strides)
                or self._try_added_up(until, culprit, hinted)
                or any(self._try(steps, most=_SMALL) for steps in strides)
                or self._try_windows(until)
                or any(self._try(steps) for steps in strides)
                or self._try([*until, *keeping_only(Rule.OBSERVERS, culprit)])
            ):
                return True
        return self._try(until) or self._try([]) or self.violation is not None

    def may_become_readable(self) -> bool:
        """Whether `reduce` alone may be enough. It cannot delete the updates of a user's model."""
        if is_built_in(self._facts.model):
            return True
        return sum(not self._facts.is_observer(o) for o in self.work.operations) <= READABLE_MAX

    def reduce(self) -> None:
        """Delete groups and single operations until no single deletion preserves the violation."""
        before = -1
        while before != len(self.work.operations):
            before = len(self.work.operations)
            self.is_out_of_budget = False
            self._delete_idle()
            self._delete(value_groups(self.work, self._facts), Rule.VALUES)
            observers = [o.index for o in self.work.operations if self._facts.is_observer(o)]
            self._delete([[index] for index in observers], Rule.OBSERVERS)
            self._delete(value_groups(self.work, self._facts), Rule.VALUES)
            self._delete([[index] for index in self._unseen()], Rule.UNOBSERVED)
            if self._is_trying_hard or self._is_added_up():
                self._delete(self._added(), Rule.SETTLED)
            if self._is_trying_hard:
                self._try_beginnings()

    def reduce_with_all_rules(self) -> None:
        """Reduce again, also with the rules that hide where a value came from."""
        self._is_trying_hard = True
        self._try_beginnings()
        if len(self.work.operations) > READABLE_MAX:
            self._try_counted([])
        self.reduce()

    def _try(self, steps: Iterable[Step], most: int | None = None, share: int = _SHARE) -> bool:
        """Keep the result of `steps` if it still has a violation and at most `most` operations."""
        work = self.work
        taken = []
        for step in steps:
            if self._is_out_of_time():
                return False
            after = apply(step, work, self._facts)
            if after != work:
                taken.append(effective_step(step, work, after))
            work = after
        if self.violation is not None and not taken:
            return False
        if most is not None and len(work.operations) > most:
            return False
        found = self._refute(work, share)
        if found is None:
            return False
        self.work, self.violation = work, found
        for step in taken:
            self._note(step)
        self._cut_at_culprit(found)
        return True

    def _note(self, step: Step) -> None:
        """Record a step. `UNOBSERVED` deletes one operation at a time, so such steps can merge."""
        last = self.steps[-1] if self.steps else None
        if last is not None and step.rule is last.rule is Rule.UNOBSERVED:
            assert last.operations is not None
            assert step.operations is not None
            self.steps[-1] = replace(last, operations=last.operations + step.operations)
        else:
            self.steps.append(step)

    def _cut_at_culprit(self, found: Violation) -> None:
        """End the history at the culprit's return.

        If the search first got stuck there, the violation needs no new check. An engine names any
        one of the conflicting operations, so in that case the cut is checked.
        """
        culprit = next(
            (o for o in self.work.operations if o.index == found.counterexample.operation), None
        )
        if culprit is None or is_optional(culprit):
            return
        step = Step(rule=Rule.UNTIL, operation=culprit.index)
        work = apply(step, self.work, self._facts)
        if work == self.work:
            return
        if found.is_first:
            self.work = work
            self.steps.append(step)
        else:
            self._try([step])

    def _refute(self, work: Work, share: int = _SHARE) -> Violation | None:
        """Return the violation in `work`, or None if it is linearizable or undecided."""
        if self._is_out_of_time():
            return None
        self._meter.share(share)
        try:
            found = find_violation(work, self._facts, self._meter)
        except StepError:
            return None  # the cuts have allowed a state that no order of the history reaches
        finally:
            self._meter.share(1)  # otherwise the next call of the model could end the shrinking
        if isinstance(found, general.OutOfBudget):
            self.is_out_of_budget = True
            return None
        return found

    def _is_out_of_time(self) -> bool:
        """Poll the whole budget, because deleting from a long history takes time too."""
        self._meter.share(1)
        if self._meter.exhausted() is None:
            return False
        self.is_out_of_budget = True
        return True

    def _try_windows(self, until: list[Step]) -> bool:
        """Try windows that start ever earlier before the culprit, until one has a violation."""
        work = self.work
        for step in until:
            work = apply(step, work, self._facts)
        beginnings = self._beginnings(work)
        position = _WINDOW_FIRST
        while position < len(beginnings):
            if self._try([*until, beginnings[position]]):
                return True
            position *= 4
        return False

    def _try_added_up(
        self, until: list[Step], culprit: tuple[int, ...], hinted: tuple[int, ...]
    ) -> bool:
        """For a model that accumulates, replace the operations before the culprit by their sum."""
        is_sum = self._facts.traits.is_counter or self._facts.traits.is_list
        for shown in (culprit, hinted):
            looking = [*until, *keeping_only(Rule.OBSERVERS, shown)]
            if is_sum and self._try([*looking, *keeping_only(Rule.SETTLED, ())]):
                return True
            if not is_sum and self._try_counted([*looking, *keeping_only(Rule.VALUES, hinted)]):
                return True
        return False

    def _try_counted(self, steps: list[Step]) -> bool:
        """Start the history at the latest time from which the count alone preserves the violation.

        A later start gives a part of an earlier one, so this doubles its stride and then bisects.
        """
        work = self.work
        for step in steps:
            work = apply(step, work, self._facts)
        if not is_countable(work, self._facts):
            return False
        ends = [(o.return_, o.index) for o in work.operations if not is_optional(o)]
        moments = [Step(rule=Rule.COUNTED, operation=i) for _, i in sorted(ends, reverse=True)]
        good, bad, position = len(moments), 0, 1
        while bad + 1 < good:
            middle = min(position, (bad + good) // 2)
            if self._refute(apply(moments[middle], work, self._facts)) is not None:
                good = middle
            else:
                bad, position = middle, position * 2
        return good < len(moments) and self._try([*steps, moments[good]])

    def _is_added_up(self) -> bool:
        """Whether a sum has already replaced some operations."""
        return any(step.rule in (Rule.COUNTED, Rule.SETTLED) for step in self.steps)

    def _added(self) -> list[list[int]]:
        """Return the operations that `SETTLED` might delete, each as a group of its own."""
        may = apply(Step(rule=Rule.SETTLED, keep=()), self.work, self._facts).indices()
        return [[o.index] for o in self.work.operations if o.index not in may]

    def _try_beginnings(self) -> None:
        """Find the latest starting point that preserves the violation.

        A later window is a part of an earlier one, so bisection finds it, or nearly so.
        """
        beginnings = self._beginnings(self.work)
        if len(beginnings) <= _SMALL:
            any(self._try([step]) for step in beginnings)
            return
        low, high = 0, len(beginnings) - 1
        while low <= high:
            middle = (low + high) // 2
            if self._try([beginnings[middle]]):
                remaining = self.work.indices()
                beginnings = [b for b in beginnings[:middle] if b.operation in remaining]
                low, high = 0, len(beginnings) - 1
            else:
                low = middle + 1

    def _beginnings(self, work: Work) -> list[Step]:
        """Return the possible `AFTER` steps, starting with the latest, which deletes the most.

        Operations that are legal in the initial state come before all others, because the core
        together with such an operation is a self-contained history.
        """
        model = self._facts.model

        def is_illegal_at_first(operation: Operation) -> bool:
            try:
                return model.after(model.initial, self._facts.action(operation)) is ILLEGAL
            except StepError:
                return True

        rated = [
            (is_illegal_at_first(operation), -operation.call, operation.index)
            for operation in work.operations
            if not isinstance(state_after(work, operation, self._facts), Unsure)
        ]
        return [Step(rule=Rule.AFTER, operation=index) for _, _, index in sorted(rated)]

    def _delete(self, groups: list[list[int]], rule: Rule) -> None:
        """Delete as many groups as possible: halves first, and finally each group alone."""

        def attempt(chosen: list[list[int]]) -> bool:
            gone = [index for group in chosen for index in group]
            if rule in (Rule.UNOBSERVED, Rule.IDLE):
                return self._try([Step(rule=rule, operations=tuple(gone))])
            return self._try([shortest_step(rule, gone, self.work)])

        size = len(groups)
        while size >= 1:
            groups = _without(groups, size, attempt)
            size = min(size // 2, len(groups))

    def _delete_idle(self) -> None:
        """Delete the optional removals that had nothing to remove, the latest first."""
        if not self._facts.traits.is_collection:
            return
        may = apply(Step(rule=Rule.IDLE, keep=()), self.work, self._facts).indices()
        idle = sorted((-o.call, o.index) for o in self.work.operations if o.index not in may)
        self._delete([[index] for _, index in idle], Rule.IDLE)

    def _unobserved(self) -> list[Step]:
        """Return a step that deletes all unobserved operations, unless the history is too long."""
        has_appends = any(operation.f == "append" for operation in self.work.operations)
        most = _UNSEEN_TEXTS_MAX if has_appends else _UNSEEN_MAX
        if not self._facts.traits.is_register or len(self.work.operations) > most:
            return []
        latest_first = sorted(self.work.operations, key=lambda o: -o.call)
        return [Step(rule=Rule.UNOBSERVED, operations=tuple(o.index for o in latest_first))]

    def _unseen(self) -> list[int]:
        """Return the candidates for `UNOBSERVED`, the latest first, so chains go from the end."""
        if not self._facts.traits.is_register:
            return []
        if len(self.work.operations) > _UNSEEN_MAX:
            self.is_out_of_budget = True
            return []
        separated = None if self._is_trying_hard else float("inf")
        return [
            operation.index
            for operation in sorted(self.work.operations, key=lambda o: -o.call)
            if is_unobserved(operation, self.work, self._facts, separated=separated)
        ]


def _without(
    groups: list[list[int]], size: int, attempt: Callable[[list[list[int]]], bool]
) -> list[list[int]]:
    """Try to delete each run of `size` groups, and return the groups that remain."""
    stay = []
    for position in range(0, len(groups), size):
        chosen = groups[position : position + size]
        if not attempt(chosen):
            stay += chosen
    return stay


def keeping_only(rule: Rule, keep: tuple[int, ...]) -> list[Step]:
    """Return a step that deletes everything that `rule` allows, except `keep`."""
    return [Step(rule=rule, keep=keep)]


def shortest_step(rule: Rule, gone: list[int], work: Work) -> Step:
    """Return a step that lists the deleted or the kept operations, whichever are fewer."""
    if 2 * len(gone) <= len(work.operations):
        return Step(rule=rule, operations=tuple(gone))
    names = set(gone)
    return Step(rule=rule, keep=tuple(i for o in work.operations if (i := o.index) not in names))


def effective_step(step: Step, before: Work, after: Work) -> Step:
    """Restrict a step's list of operations to those that it actually deleted."""
    if step.operations is None:
        return step
    gone = before.indices() - after.indices()
    return replace(step, operations=tuple(index for index in step.operations if index in gone))
