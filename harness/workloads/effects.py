"""The ready-made invariants that count the effects of each request, such as the charges of an order.

                      acknowledged     refused     unknown
    exactly once      1                0           0 or 1
    at least once     1 or more        0           any number
    at most once      0 or 1           0           0 or 1

Requests with the same ID are attempts of one request, as with an idempotency key. They count as
acknowledged if one of them was, and as refused if all were. Rows that existed before the load are
no effects, so a request that has only such a row proves nothing. Any other row must be explained by
a request.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import pairwise, takewhile
from math import inf
from typing import Any, Final, Literal

from gong.checker.counterexamples import Line
from gong.checker.values import show
from gong.harness.errors import TooFewEffects, UserCodeError
from gong.harness.formatting.plurals import count_of, times
from gong.harness.timeline.faults import faults_of
from gong.harness.workloads.effect_counts import Counts, id_text, outcome_of
from gong.harness.workloads.load import require_one_argument
from gong.history import Event, History, Ok, Operation, Outcome, Recorder
from gong.history.analysis import NS_PER_S

EffectGuarantee = Literal["exactly once", "at least once", "at most once"]

LOST: Final = "lost effect"
DUPLICATE: Final = "duplicate effect"
SURPLUS: Final = "surplus effect"
OF_REFUSED: Final = "effect of a refused request"
_ATTEMPTS_SHOWN: Final = 6
_IDS_SHOWN: Final = 8
_SURPLUS_MAX: Final = 50
_INITIAL: Final = "effects-before-load"
"""The annotation that has the IDs which a method listed before the load."""
_SILENT_REQUESTS: Final = 10
_SILENT_S: Final = 15.0
"""If this many last requests have no effect, over this long, a worker may never have recovered."""
_STOPPED_REQUESTS: Final = 3
_STOPPED_S: Final = 5.0
"""One fault at the end of the load may lose a few requests too, but not over this long."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Violation:
    """A finding of an invariant that explains itself."""

    anomaly: str
    summary: str
    lines: Sequence[Line]
    """The operations. A report opens at the last, so that is the request and not the final read."""
    reason: str
    count: int
    is_permanent: bool
    """Whether waiting cannot undo it."""
    surplus: Sequence[str] = ()
    """The IDs of effects that match no request."""
    has_never_worked: bool = False
    """Whether no request has had an effect, although a single fault cannot explain that."""


@dataclass(frozen=True, slots=True)
class Summary:
    """A sentence about what an invariant has checked, which is shown with any verdict."""

    text: str
    is_warning: bool = False
    """Whether it says what could not be checked."""
    effects: int = 0
    """The number of effects that belong to requests. It grows while a backlog is worked off."""


@dataclass(frozen=True, slots=True)
class Effects:
    """An invariant that compares the requests of one kind with a final list of their effects."""

    guarantee: EffectGuarantee
    request: str
    effects: str
    id: Callable[[Operation], Any] | None
    other_sources: bool = False
    all_pages: bool = False
    siblings: tuple[Effects, ...] = ()
    """The invariants of the same workload whose requests add to the same list."""

    def __post_init__(self) -> None:
        if not all(isinstance(name, str) for name in (self.request, self.effects)):
            raise TypeError(
                f"{self.__name__} takes the names of two methods of the client, as in "
                f'{self.__name__}("order", "charges")'
            )
        if self.id is not None:
            require_one_argument(self.id, "id= must be a function of an operation")

    @property
    def __name__(self) -> str:
        return self.guarantee.replace(" ", "_")

    def __call__(self, history: History) -> Iterator[Violation | Summary]:
        """Yield one example of each anomaly. Raises UserCodeError if the test has a mistake."""
        initial = self._initial(history)
        counts = self._count(history, initial or Counter())
        found = {
            DUPLICATE: [name for name in counts.attempts if counts.new[name] > 1],
            OF_REFUSED: [*filter(counts.new.get, counts.with_outcome(Outcome.FAILED))],
            LOST: counts.lost,
        }
        allowed: dict[EffectGuarantee, str] = {"at least once": DUPLICATE, "at most once": LOST}
        violations = [
            self._explain(anomaly, names, counts, history)
            for anomaly, names in found.items()
            if names and anomaly != allowed.get(self.guarantee)
        ]
        if not any(each.is_permanent for each in violations):
            self._require_whole_list(history, counts)
        # A duplicate may have an ID of its own, if that is not the request's value.
        is_open = self.other_sources or (self.guarantee == "at least once" and self.id is not None)
        if counts.unmatched.total() > counts.anonymous and not is_open:
            surplus = self._surplus(counts)
            if initial is not None:
                violations.append(surplus)
            elif not violations:
                raise UserCodeError(
                    f"{surplus.summary}, and gong could not read {self.effects} before the load to "
                    "see whether they are old; make that read succeed, or pass other_sources=True"
                )
        if not violations:
            yield from self._warn_of_old_ids(counts)
            self._require_late_effects(history, counts)
        yield from violations
        yield self._summary(counts)

    def has_stopped(self, history: History) -> bool:
        """Return whether no request has had an effect from some moment on, unlike after one loss."""
        try:
            counts = self._count(history, self._initial(history) or Counter())
        except UserCodeError:  # the verdict reports it
            return False
        times = _last_without_effect(counts)
        if not times or self.guarantee == "at most once":
            return False
        heals = [each.time for each in history.annotations if each.f == "heal" and each.time]
        is_long = len(times) >= _STOPPED_REQUESTS and times[0] - times[-1] >= _STOPPED_S * NS_PER_S
        return is_long or times[0] > max(heals, default=inf)

    def _count(self, history: History, initial: Counter[str]) -> Counts:
        sent = [each for each in history.operations if each.f == self.request]
        if not sent:
            raise UserCodeError(f"{self.__name__} counts {self.request!r}, which no client sent")
        read = self._last_read(history, sent[-1])
        listed = Counter(self.ids_in(read.output))
        new = listed - initial
        attempts: dict[str, list[Operation]] = {}
        unmatched, anonymous = new.copy(), 0
        invariants = {each.request: each for each in (*self.siblings, self)}
        for operation in (each for each in history.operations if each.f in invariants):
            if (name := invariants[operation.f].id_of(operation)) is None:
                if outcome_of(operation) is Outcome.UNKNOWN:
                    anonymous += 1
                continue
            del unmatched[name]
            if operation.f == self.request:
                attempts.setdefault(name, []).append(operation)
        if attempts and unmatched == new and unmatched.total() > anonymous:
            raise UserCodeError(
                f"{self.effects} listed IDs such as {next(iter(new)):.60}, but none is that of "
                f"any {self.request}, such as {next(iter(attempts)):.60}"
            )
        if not new and self.guarantee == "at most once":
            raise TooFewEffects(f"too quiet: {self.effects} listed no effect at all")
        return Counts(
            read=read,
            attempts=attempts,
            listed=listed,
            new=new,
            unmatched=unmatched,
            anonymous=anonymous,
        )

    def _initial(self, history: History) -> Counter[str] | None:
        """Return the IDs that were listed before the first request, if gong could read them."""
        first = next((o.call_time for o in history.operations if o.f == self.request), inf)
        for event in (each for each in history.annotations if each.f == _INITIAL):
            value: Any = event.value
            if value["read"] == self.effects and (event.time or 0) < first:
                return Counter(value["listed"])
        return None

    def id_of(self, operation: Operation) -> str | None:
        """Return the ID of a request, or None if only its missing response would have had it."""
        is_acknowledged = outcome_of(operation) is Outcome.OK
        if self.id is None:
            known = operation.key if operation.value is None else operation.value
        else:
            try:
                known = self.id(operation)
            except TypeError, AttributeError:  # as in `operation.output["id"]`
                if is_acknowledged:
                    raise
                return None
        if isinstance(known, dict) or (known is None and is_acknowledged):
            problem = (
                f'found {show(known)}; send gong.Request("{self.request}", value=context.serial), '
                "or pass id=FUNCTION"
                if self.id is None
                else f"its id= function returned {show(known)}; expected a number or a string"
            )
            raise UserCodeError(
                f"{self.__name__} needs an ID for each {self.request}, but {problem}"
            )
        return None if known is None or known is False else id_text(known)

    def _last_read(self, history: History, last_sent: Operation) -> Operation:
        for each in reversed(history.operations):
            if each.f == self.effects and each.outcome is Outcome.OK and each.call > last_sent.call:
                return each
        raise UserCodeError(
            f"{self.__name__} needs a successful {self.effects} after the last {self.request}, "
            "but the history has none"
        )

    def ids_in(self, rows: object) -> list[str]:
        """Return the IDs that a read has returned. A row with one column stands for its value."""
        if not isinstance(rows, list | tuple) or any(isinstance(row, dict) for row in rows):
            raise UserCodeError(
                f"{self.effects} returned {show(rows):.100}, but {self.__name__} needs a list with "
                f"the ID of a {self.request} for each effect"
            )
        return [id_text(r[0] if isinstance(r, list | tuple) and len(r) == 1 else r) for r in rows]

    def _require_whole_list(self, history: History, counts: Counts) -> None:
        """An API may limit a list without saying so. A query that the test has written does not."""
        is_query = counts.read.node in history.header.get("dependencies", ())
        if counts.has_page_size and counts.looks_cut_off and not (is_query or self.all_pages):
            raise UserCodeError(
                f"{self.effects} listed exactly {counts.listed.total():,} effects, and those of "
                f"{len(counts.lost):,} acknowledged requests are missing, so it probably returns "
                "only one page; let it fetch all pages. If the list is already complete, those "
                f"effects were lost, and {self.__name__}(…, all_pages=True) reports that"
            )

    def _warn_of_old_ids(self, counts: Counts) -> Iterator[Summary]:
        """Raise UserCodeError if old rows could hide the loss of most requests."""
        if not (masked := counts.masked):
            return
        acknowledged = len(counts.with_outcome(Outcome.OK))
        text = (
            f"{len(masked):,} of the {acknowledged:,} acknowledged requests of {self.request} may "
            f"have been lost: they added no row, but {self.effects} listed their IDs before the "
            f"load ({_some(masked)}); send other IDs, such as context.serial + 1_000_000"
        )
        if 2 * len(masked) > acknowledged:
            raise UserCodeError(text)
        yield Summary(text, is_warning=True)

    def _require_late_effects(self, history: History, counts: Counts) -> None:
        """A system that may lose some requests must still take up its work after the faults."""
        times = _last_without_effect(counts)
        seconds = (times[0] - times[-1]) / NS_PER_S if times and history.has_times else 0
        if len(times) >= _SILENT_REQUESTS and seconds >= _SILENT_S:
            raise TooFewEffects(
                f"too quiet: none of the last {len(times):,} accepted requests of {self.request}"
                f", sent over {seconds:.0f} s, took effect, so a worker may never have recovered"
            )

    def _summary(self, counts: Counts) -> Summary:
        unknown, others = counts.with_outcome(Outcome.UNKNOWN), counts.unmatched.total()
        old = counts.listed.total() - counts.new.total()
        text = (
            f"Requests of {self.request}: {len(counts.with_outcome(Outcome.OK)):,} acknowledged, "
            f"{len(counts.with_outcome(Outcome.FAILED)):,} refused, and {len(unknown):,} with an "
            f"unknown outcome, of which {sum(name in counts.new for name in unknown):,} took effect"
            f". {self.effects} listed {count_of(counts.new.total(), 'effect')}"
        )
        if others:
            text += f", of which {others:,} matched no request"
        if old:
            text += f", and {count_of(old, 'row')} from before the load"
        text += "."
        if counts.anonymous:
            text += (
                f" {count_of(counts.anonymous, 'further request')} had an unknown outcome and no "
                "ID, so as many duplicates could go unnoticed."
            )
        return Summary(text, effects=counts.new.total() - others)

    def _surplus(self, counts: Counts) -> Violation:
        others = counts.unmatched.total()
        extra, unknown = others - counts.anonymous, count_of(counts.anonymous, "request")
        listed = f"listed {count_of(others, 'new effect')} with the ID of no {self.request}"
        reason = (
            "If the server chooses the IDs, work that is repeated gets a new one. If anything "
            f"else adds to this list, pass other_sources=True to {self.__name__}."
        )
        if counts.anonymous:
            reason = f"{unknown} without a response may have caused one each. {reason}"
        return Violation(
            anomaly=SURPLUS,
            summary=f"{self.effects} listed {count_of(extra, 'effect')} more than the requests of "
            f"{self.request} can explain",
            lines=[(counts.read, f"{self.effects} {listed}: {_some([*counts.unmatched])}")],
            reason=reason,
            count=extra,
            surplus=[*counts.unmatched][:_SURPLUS_MAX],
            is_permanent=True,
        )

    def _explain(
        self, anomaly: str, names: Sequence[str], counts: Counts, history: History
    ) -> Violation:
        has_never_worked = not counts.new and (
            len(names) >= _SILENT_REQUESTS or not faults_of(history)
        )
        name, count = names[0], counts.new[names[0]]
        subject = f"{self.request} {name}"
        if anomaly == DUPLICATE:
            summary = f"{subject} took effect {times(count)}"
            reason = "The work was repeated, as after a lost response, a crash or an expired lease."
            if _overlap(counts.attempts[name]):
                reason = "Requests with this ID overlapped, so they may have raced."
        elif anomaly == LOST:
            summary = f"{subject} was acknowledged, but had no effect"
            reason = "The application accepted the work, and then dropped it or left it waiting."
            if has_never_worked and not faults_of(history):
                reason = (
                    f"No {self.request} took effect at all, so look at the workers' logs first."
                )
            elif not counts.new:
                reason += f" {self.effects} listed no effect at all."
            if (counts.looks_cut_off or counts.has_page_size) and not self.all_pages:
                reason += f" Also check that {self.effects} does not return only one page."
        else:
            summary = f"{subject} was refused, but took effect"
            reason = (
                "A client that believes the refusal would repeat the request. If that error does "
                "not promise that nothing happened, let the client treat it as unknown."
            )
        if len(names) > 1:
            reason += f" This happened to {len(names):,} requests: {_some(names)}."
        attempts, read = counts.attempts[name], counts.read
        shown = sorted(attempts, key=lambda each: each.outcome is not Outcome.OK)[:_ATTEMPTS_SHOWN]
        listed = f"listed {count_of(count, 'effect') if count else 'no effect'} of {subject}"
        return Violation(
            anomaly=anomaly,
            summary=summary,
            lines=[
                (read, f"{self.effects} {listed}"),
                *((each, f"{subject} {_ending(each)}") for each in reversed(shown)),
            ],
            reason=reason,
            count=len(names),
            is_permanent=anomaly != LOST,
            has_never_worked=has_never_worked,
        )


def with_siblings(invariants: Sequence[Any]) -> tuple[Any, ...]:
    """Return the invariants of a workload, such that those with the same list know each other."""
    counting = [each for each in invariants if isinstance(each, Effects)]

    def introduced(one: Effects) -> Effects:
        others = (each for each in counting if each.request != one.request)
        return replace(one, siblings=tuple(each for each in others if each.effects == one.effects))

    return tuple(introduced(each) if isinstance(each, Effects) else each for each in invariants)


def record_initial(
    invariants: Sequence[object], reads: Sequence[Event], recorder: Recorder
) -> str | None:
    """Record what these reads have listed before the load. Describe a result that cannot be used."""
    results = {each.f: each.value for each in reads if isinstance(each, Ok)}
    counting = {each.effects: each for each in invariants if isinstance(each, Effects)}
    for f in (f for f in counting if f in results):
        try:
            listed = counting[f].ids_in(results[f] or [])  # an empty list is often null
        except UserCodeError as mistake:
            return str(mistake)
        recorder.annotate("nemesis", _INITIAL, {"read": f, "listed": listed})
    return None


def _last_without_effect(counts: Counts) -> list[float]:
    """Return the times of the acknowledged requests after the last with an effect, newest first."""
    newest = reversed(counts.with_outcome(Outcome.OK))
    silent = takewhile(lambda name: not counts.new[name], newest)
    return [counts.attempts[name][0].call_time for name in silent]


def _overlap(attempts: Sequence[Operation]) -> bool:
    served = [each for each in attempts if outcome_of(each) is Outcome.OK]
    return any(second.call < (first.return_ or 0) for first, second in pairwise(served))


def _some(names: Sequence[str]) -> str:
    listed = ", ".join(names[:_IDS_SHOWN])
    return f"{listed} and others" if len(names) > _IDS_SHOWN else listed


def _ending(operation: Operation) -> str:
    if operation.output is False:
        return "returned False"
    if operation.outcome is Outcome.OK:
        return "was acknowledged"
    ending = "was refused" if operation.outcome is Outcome.FAILED else "had an unknown outcome"
    return f"{ending}, with {show(operation.error)}" if operation.error else ending


def exactly_once(
    request: str,
    effects: str,
    *,
    id: Callable[[Operation], Any] | None = None,  # noqa: A002 - the natural name
    other_sources: bool = False,
    all_pages: bool = False,
) -> Effects:
    """Return the invariant that each acknowledged request has exactly one effect.

    A refused request must have none, and one with an unknown outcome at most one.

    Args:
        request: the client's method that sends a request.
        effects: the client's method that returns the ID of a request for each effect. gong adds
            it to the workload's final reads.
        id: returns the ID of a request, or None if it is unknown. By default, the ID is the
            request's value, or else its key.
        other_sources: whether anything but these requests adds to the list during the run.
            Otherwise a new effect that no request explains is a violation.
        all_pages: whether `effects` certainly returns the whole list. Otherwise a list that looks
            like one page of a longer one makes the run undecided.
    """
    return Effects("exactly once", request, effects, id, other_sources, all_pages)


def at_least_once(
    request: str,
    effects: str,
    *,
    id: Callable[[Operation], Any] | None = None,  # noqa: A002 - as above
    other_sources: bool = False,
    all_pages: bool = False,
) -> Effects:
    """Return an invariant like `exactly_once` that allows duplicates."""
    return Effects("at least once", request, effects, id, other_sources, all_pages)


def at_most_once(
    request: str,
    effects: str,
    *,
    id: Callable[[Operation], Any] | None = None,  # noqa: A002 - as above
    other_sources: bool = False,
    all_pages: bool = False,
) -> Effects:
    """Return an invariant like `exactly_once` that allows an acknowledged request to be lost."""
    return Effects("at most once", request, effects, id, other_sources, all_pages)
