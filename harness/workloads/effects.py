"""The ready-made invariants that count the effects of each request, such as the charges of an order.

                      acknowledged     refused     unknown
    exactly once      1                0           0 or 1
    at least once     1 or more        0           any number
    at most once      0 or 1           0           0 or 1

Requests with the same ID are attempts of one request, as with an idempotency key. They count as
acknowledged if one of them was, and as refused if all were.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, Final

from gong.checker.counterexamples import Line
from gong.checker.values import show
from gong.harness.errors import UserCodeError
from gong.harness.plurals import count_of, times
from gong.harness.workloads.load import require_one_argument
from gong.history import History, Operation, Outcome

_ATTEMPTS_SHOWN: Final = 6
_IDS_SHOWN: Final = 8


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


@dataclass(frozen=True, slots=True)
class Summary:
    """A sentence about what an invariant has checked, which is shown with any verdict."""

    text: str


@dataclass(frozen=True, slots=True)
class Effects:
    """An invariant that compares the requests of one kind with a final list of their effects."""

    guarantee: str
    request: str
    effects: str
    id: Callable[[Operation], Any] | None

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
        sent = [each for each in history.operations if each.f == self.request]
        if not sent:
            raise UserCodeError(f"{self.__name__} counts {self.request!r}, which no client sent")
        read = self._last_read(history, sent[-1])
        counts = Counter(map(_text, self._rows(read)))
        attempts: dict[str, list[Operation]] = {}
        for each in sent:
            if (known := self._id_of(each)) is not None:
                attempts.setdefault(_text(known), []).append(each)
        self._require_matches(attempts, counts)
        outcomes = {name: _outcome(each) for name, each in attempts.items()}
        found = {
            "duplicate effect": [name for name in attempts if counts[name] > 1],
            "effect of a refused request": [
                name for name in attempts if counts[name] and outcomes[name] is Outcome.FAILED
            ],
            "lost effect": [
                name for name in attempts if not counts[name] and outcomes[name] is Outcome.OK
            ],
        }
        allowed = {"at least once": "duplicate effect", "at most once": "lost effect"}
        for anomaly, names in found.items():
            if names and anomaly != allowed.get(self.guarantee):
                yield self._explain(anomaly, names, attempts[names[0]], read, counts)
        tally = Counter(outcomes.values())
        applied = sum(bool(counts[n]) for n, each in outcomes.items() if each is Outcome.UNKNOWN)
        others = sum(count for name, count in counts.items() if name not in attempts)
        yield Summary(
            f"Requests of {self.request}: {tally[Outcome.OK]:,} acknowledged, "
            f"{tally[Outcome.FAILED]:,} refused, and {tally[Outcome.UNKNOWN]:,} with an unknown "
            f"outcome, of which {applied:,} took effect. {self.effects} listed "
            f"{count_of(counts.total(), 'effect')}"
            f"{f', of which {others:,} matched no request' if others else ''}."
        )

    def _id_of(self, operation: Operation) -> object:
        if self.id is None:
            known = operation.key if operation.value is None else operation.value
        else:
            known = self.id(operation)
        if isinstance(known, dict) or (known is None and operation.outcome is Outcome.OK):
            problem = (
                f'found {show(known)}; send gong.Request("{self.request}", value=context.serial), '
                "or pass id=FUNCTION"
                if self.id is None
                else f"its id= function returned {show(known)}; expected a number or a string"
            )
            raise UserCodeError(
                f"{self.__name__} needs an ID for each {self.request}, but {problem}"
            )
        return known

    def _last_read(self, history: History, last_sent: Operation) -> Operation:
        for each in reversed(history.operations):
            if each.f == self.effects and each.outcome is Outcome.OK and each.call > last_sent.call:
                return each
        raise UserCodeError(
            f"{self.__name__} needs a successful {self.effects} after the last {self.request}, "
            "but the history has none"
        )

    def _rows(self, read: Operation) -> list[object]:
        """Return the IDs that a read has returned. A row with one column stands for its value."""
        rows = read.output
        if not isinstance(rows, list | tuple) or any(isinstance(row, dict) for row in rows):
            raise UserCodeError(
                f"{self.effects} returned {show(rows):.100}, but {self.__name__} needs a list with "
                f"the ID of a {self.request} for each effect"
            )
        return [row[0] if isinstance(row, list | tuple) and len(row) == 1 else row for row in rows]

    def _require_matches(self, attempts: dict[str, list[Operation]], counts: Counter[str]) -> None:
        if counts and attempts and counts.keys().isdisjoint(attempts):
            raise UserCodeError(
                f"{self.effects} listed IDs such as {next(iter(counts)):.60}, but none is that of "
                f"any {self.request}, such as {next(iter(attempts)):.60}"
            )
        if not counts and self.guarantee == "at most once":
            raise UserCodeError(f"too quiet: {self.effects} listed no effect at all")

    def _explain(
        self,
        anomaly: str,
        names: Sequence[str],
        attempts: Sequence[Operation],
        read: Operation,
        counts: Counter[str],
    ) -> Violation:
        name, count = names[0], counts[names[0]]
        subject = f"{self.request} {name}"
        if anomaly == "duplicate effect":
            summary = f"{subject} took effect {times(count)}"
            reason = (
                "A client or a worker repeated the work, for example after a lost response, a "
                "crash or an expired lease, and nothing recognized the repetition."
            )
        elif anomaly == "lost effect":
            summary = f"{subject} was acknowledged, but had no effect"
            reason = (
                "The application accepted the work, and then dropped it or left it waiting."
                if counts
                else f"No {self.request} took effect at all, so look at the workers' logs first."
            )
        else:
            summary = f"{subject} was refused, but took effect"
            reason = (
                "A client that believes the refusal would repeat the request. If that error does "
                "not promise that nothing happened, let the client treat it as unknown."
            )
        if len(names) > 1:
            more = " and others" * (len(names) > _IDS_SHOWN)
            reason += (
                f" This happened to {len(names):,} requests: {', '.join(names[:_IDS_SHOWN])}{more}."
            )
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
            is_permanent=anomaly != "lost effect",
        )


def _text(known: object) -> str:
    """Return a form in which 7 equals "7", because a database may return either."""
    if isinstance(known, list | tuple):
        return f"[{', '.join(map(_text, known))}]"
    return str(known)


def _outcome(attempts: Sequence[Operation]) -> Outcome:
    outcomes = {each.outcome for each in attempts}
    return next(each for each in (Outcome.OK, Outcome.UNKNOWN, Outcome.FAILED) if each in outcomes)


def _ending(operation: Operation) -> str:
    if operation.outcome is Outcome.OK:
        return "was acknowledged"
    ending = "was refused" if operation.outcome is Outcome.FAILED else "had an unknown outcome"
    return f"{ending}, with {show(operation.error)}" if operation.error else ending


def exactly_once(
    request: str,
    effects: str,
    *,
    id: Callable[[Operation], Any] | None = None,  # noqa: A002 - the natural name
) -> Effects:
    """Return the invariant that each acknowledged request has exactly one effect.

    A refused request must have none, and one with an unknown outcome at most one.

    Args:
        request: the client's method that sends a request.
        effects: the client's method that returns the ID of a request for each effect. gong adds
            it to the workload's final reads.
        id: returns the ID of a request, or None if it is unknown. By default, the ID is the
            request's value, or else its key.
    """
    return Effects("exactly once", request, effects, id)


def at_least_once(
    request: str,
    effects: str,
    *,
    id: Callable[[Operation], Any] | None = None,  # noqa: A002 - as above
) -> Effects:
    """Return an invariant like `exactly_once` that allows duplicates."""
    return Effects("at least once", request, effects, id)


def at_most_once(
    request: str,
    effects: str,
    *,
    id: Callable[[Operation], Any] | None = None,  # noqa: A002 - as above
) -> Effects:
    """Return an invariant like `exactly_once` that allows an acknowledged request to be lost."""
    return Effects("at most once", request, effects, id)
