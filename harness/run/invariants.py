"""Check a history with a user's invariant functions, and present their findings as anomalies."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final

from gong.checker import Counterexample, Invalid, Undecided, Valid
from gong.checker.counterexamples import counterexample_of
from gong.checker.explain.explanation import Explanation
from gong.checker.guarantees.tally import Tally
from gong.checker.user_code import place_in_user_code
from gong.checker.values import show
from gong.harness.errors import UserCodeError
from gong.harness.user_code import user_code
from gong.harness.workloads.workload import Invariant
from gong.history import History, Operation, Outcome

GUARANTEE: Final = "valid"
_CITED_MAX: Final = 20


def check_invariants(
    history: History, invariants: Sequence[Invariant]
) -> Valid | Invalid | Undecided:
    """Call each invariant on a history that is not empty. Raises UserCodeError."""
    tally, names = Tally(), []
    for invariant in invariants:
        name = getattr(invariant, "__name__", type(invariant).__name__)
        names.append(name)
        anomaly = f"broken invariant {name}"
        with user_code(f"the invariant {name}"):
            findings = [_parsed(each, name) for each in _findings(invariant, history)]
        if not (findings and tally.is_first(anomaly, len(findings))):
            continue
        operations, message = findings[0]
        reason = f"The invariant reported {len(findings):,} violations." * (len(findings) > 1)
        if operations:
            lines = [(each, _describe(each)) for each in operations[-_CITED_MAX:]]
            key = operations[-1].key
            tally.examples[anomaly] = counterexample_of(anomaly, key, message, lines, reason)
        else:
            headline = f"Broken invariant {name}: {message}."
            reason += " It named no operation, so the report points at the end of the history."
            details = Explanation(anomaly=anomaly, headline=headline, reason=reason.strip())
            last = history.operations[-1].index
            tally.examples[anomaly] = Counterexample(last, (), str(details), details=details)
    tally.summary.append(f"Invariants checked: {', '.join(names)}.")
    return tally.verdict(GUARANTEE, keys=1)


def _findings(invariant: Invariant, history: History) -> Iterator[object]:
    try:
        match invariant(history):
            case None | True:
                pass
            case False:
                yield "it returned False"
            case (str() | tuple((_, str()))) as finding:
                yield finding
            case found:
                yield from found if isinstance(found, Iterable) else [found]
    except AssertionError as error:
        yield f"{str(error) or 'an assertion failed'} ({place_in_user_code(error)})"


def _parsed(finding: object, name: str) -> tuple[Sequence[Any], str]:
    match finding:
        case str(message) if message:
            return (), message.removesuffix(".")
        case (Operation() as operation, str(message)):
            return [operation], message.removesuffix(".")
        case ([*cited], str(message)) if all(isinstance(each, Operation) for each in cited):
            return cited, message.removesuffix(".")
    raise UserCodeError(
        f"the invariant {name} reported {finding!r:.200}; expected a message or "
        "(operation, message)"
    )


def _describe(operation: Operation) -> str:
    words = operation.f if operation.value is None else f"{operation.f} {show(operation.value)}"
    if operation.outcome is Outcome.UNKNOWN:
        return f"{words} had an unknown outcome"
    if operation.outcome is not Outcome.OK:
        return f"{words} failed"
    result = "completed" if operation.output is None else f"returned {show(operation.output)}"
    return f"{words} {result}"
