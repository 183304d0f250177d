"""Build a counterexample from sentences that the caller has already written."""

from collections.abc import Callable, Sequence

from gong.checker.explain.explanation import Anomaly, Explanation, TimelineStep, unexplained
from gong.history import Operation
lazy from gong.checker.explain.optional import optional
lazy from gong.checker.explain.wording.phrases import is_over
lazy from gong.checker.explain.wording.timeline import THEN, where
lazy from gong.checker.values import Value, show
lazy from gong.checker.verdict import Counterexample

Line = tuple[Operation, str]
"""An operation of an explanation, and what to say about it."""


def worded(
    culprit: Operation,
    words: Callable[[], Counterexample],
    anomaly: Anomaly | str = Anomaly.NO_VALID_ORDER,
) -> Counterexample:
    """Return `words()` for a violation that is established. After a bug, only the culprit is left."""
    with optional("explain the verdict"):
        return words()
    return without_words(culprit, anomaly)  # type: ignore[unreachable]


def without_words(
    culprit: Operation, anomaly: Anomaly | str = Anomaly.NO_VALID_ORDER
) -> Counterexample:
    """Return the counterexample of a violation whose explanation a bug in gong has prevented."""
    return Counterexample.of(culprit, (), unexplained(anomaly))


def counterexample_of(
    anomaly: Anomaly | str, key: Value, summary: str, lines: Sequence[Line], reason: str
) -> Counterexample:
    """Put the lines in time order. The last of them is the operation that reveals the anomaly."""
    on_key = "" if key is None else f" on key {show(key)}"
    details = Explanation(
        anomaly=anomaly,
        headline=f"{anomaly.capitalize()}{on_key}: {summary}.",
        steps=_timeline(lines),
        reason=reason,
    )
    indices = tuple(sorted({operation.index for operation, _ in lines}))
    return Counterexample(lines[-1][0].index, indices, str(details), key, details=details)


def _timeline(lines: Sequence[Line]) -> tuple[TimelineStep, ...]:
    found: list[TimelineStep] = []
    previous: Operation | None = None
    for operation, words in sorted(lines, key=lambda line: line[0].call):
        if previous is None:
            # Any other first word may be the name of an operation, whose case must stay.
            text = f"A{words[1:]}" if words.startswith(("a ", "an ")) else words
        else:
            text = f"{THEN}{words}" if is_over(previous, operation) else f"Meanwhile, {words}"
        found.append(
            TimelineStep(
                text=f"{text} ({where(operation, shows_session=False)}).",
                operation=operation.index,
                process=operation.process,
                node=operation.node,
                line=operation.line,
            )
        )
        previous = operation
    return tuple(found)
