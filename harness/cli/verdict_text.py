"""The result of `gong check` as text for the terminal."""

from collections.abc import Sequence
from typing import Final

lazy from gong.checker import (
    Counterexample,
    Invalid,
    Linearizable,
    NotLinearizable,
    Undecided,
    Valid,
    Verdict,
)
lazy from gong.checker.explain.wording.timeline import place
lazy from gong.harness.formatting.plurals import violated_keys_text
lazy from gong.harness.formatting.verdict_json import as_json
lazy from gong.history import Operation
lazy from gong.plurals import count_of

__all__ = ["as_json", "headline", "in_words"]

_SHOWN_MAX: Final = 5
"""The number of operations that the terminal lists besides the steps. `--json` and the report list all."""

_CONSIDERED_MAX: Final = 2_000
"""In a longer counterexample, only this many operations around the violating one are candidates for the list."""


def in_words(
    verdict: Verdict, consistency: str, seconds: float, operations: Sequence[Operation]
) -> str:
    """Return the verdict, followed by its explanation. `operations` are all operations of the history."""
    return "\n  ".join((headline(verdict, consistency, seconds), *_details(verdict, operations)))


def headline(verdict: Verdict, consistency: str, seconds: float) -> str:
    """Return the first line: the verdict, and what was checked."""
    numbers = verdict.statistics
    judged = count_of(numbers.operations, "operation")
    if numbers.partitions > 1:
        judged += f" on {numbers.partitions} keys"
    judged += f": {numbers.ok} ok, {numbers.failed} failed, {numbers.crashed} unknown"
    judged += f"; {seconds:.2f} s"
    if numbers.engines:
        judged += f", {' and '.join(numbers.engines)} engine"
    match verdict:
        case Linearizable():
            words = consistency
        case NotLinearizable():
            words = f"NOT {consistency}"
        case Valid(guarantee):
            words = guarantee
        case Invalid(guarantee):
            words = f"NOT {guarantee}"
        case _:
            is_probable = verdict.suspicion is not None and verdict.suspicion.assumption is not None
            words = "undecided, but probably NOT linearizable" if is_probable else "undecided"
    return f"{words} ({judged})"


def _details(verdict: Verdict, operations: Sequence[Operation]) -> Sequence[str]:
    match verdict:
        case Linearizable():
            flags = " ".join(verdict.assumptions.flags)
            return [f"The order agrees with what was declared: {flags}."] if flags else []
        case NotLinearizable(counterexample):
            lines = (
                *counterexample.explanation.split("\n"),
                verdict.caveat,
                _others_involved(counterexample, operations),
                verdict.confirmation,
                _keys_in_words(verdict),
                _weaker_in_words(verdict),
            )
            return [line for line in lines if line]
        case Valid(_, findings):
            return findings.summary
        case Invalid(_, counterexample, findings):
            return [*counterexample.explanation.split("\n"), *findings.summary]
        case Undecided():
            summary = () if verdict.findings is None else verdict.findings.summary
            return [*verdict.explanation.split("\n"), *summary]


def _others_involved(found: Counterexample, operations: Sequence[Operation]) -> str | None:
    """Locate the operations of the counterexample that no step mentions, as the steps locate theirs."""
    others = sorted({*found.operations} - {step.operation for step in found.timeline})
    if not others:
        return None
    culprit = operations[found.operation]
    near = sorted(others, key=lambda index: abs(index - culprit.index))[:_CONSIDERED_MAX]
    closest = sorted(near, key=lambda index: abs(operations[index].call - culprit.call))
    places = [place(operations[index]) for index in sorted(closest[:_SHOWN_MAX])]
    if len(others) > _SHOWN_MAX:
        places.append(f"and {len(others) - _SHOWN_MAX} more (--json lists all of them)")
    separator = "; " if "," in places[0] else ", "  # a place may include a column
    return f"Other operations involved: {separator.join(places)}"


def _keys_in_words(verdict: NotLinearizable) -> str | None:
    keys, total = verdict.keys, verdict.statistics.partitions
    if keys is None:
        return None
    return violated_keys_text(keys.count, total, unchecked=keys.unchecked)


def _weaker_in_words(verdict: NotLinearizable) -> str:
    """Say which weaker guarantees hold, as far as they were decided."""
    sentences = []
    linearizable, sequential = verdict.also.get("linearizable"), verdict.also.get("sequential")
    if linearizable is not None:
        sentences.append(
            "The history is linearizable, which is a weaker guarantee: it lets overlapping "
            "requests of a session take effect in any order."
            if linearizable
            else "The history is not linearizable either."
        )
    if sequential:
        sentences.append("The history is sequentially consistent, which is a weaker guarantee.")
    elif sequential is not None:
        sentences.append(
            "Sequential consistency does not allow that, and the history violates it too."
            if linearizable
            else "The history is not sequentially consistent either."
        )
    return " ".join(sentences)
