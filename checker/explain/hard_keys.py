"""Say where an undecided history is hard, what is known about the rest, and how to change the test."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from textwrap import dedent, indent
from typing import Any, Final

lazy from gong.checker.explain.explanation import Explanation
lazy from gong.checker.values import show
lazy from gong.history import Operation
lazy from gong.history.positions import line_in_file

_SHOWN_MAX: Final = 3
"""The number of hard keys that the text describes. `--json` lists all of them."""

_MANY: Final = 8
"""From this many concurrent operations or unknown outcomes, the text suggests having fewer."""


@dataclass(frozen=True, slots=True, kw_only=True)
class HardSpan:
    """The place at which a search made no more progress."""

    operation: int
    """The index of the operation that the search did not get past."""
    line: int | None
    """Its line, if the history was read from a file."""
    start_time: int | float
    """The time of its call, in the units of the history."""
    end_time: int | float | None
    """The time of its response."""
    concurrent: int
    """The number of other completed operations on the key that were in flight at the response."""
    unknown: int
    """The number of operations on the key with unknown outcome that were called before it."""
    is_ordered_before: bool
    """True if the search found a valid order of the operations that completed earlier."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Suspicion:
    """A result of a user's model that fits into no order that was tried. This is no proof."""

    operation: int
    """The index of the operation with that result."""
    operations: tuple[int, ...]
    """The indices of the operations that `details` lists."""
    details: Explanation
    assumption: str | None
    """What would make the violation certain, if an exhaustive search with guesses has found no order."""
    declarations: str
    """The source of methods that appear to fit the model, and that would shorten the search."""
    obstacle: str | None
    """Why gong could not derive such facts from the source of `step`."""

    def __str__(self) -> str:
        """Return the explanation, the assumption and the declarations."""
        lines = [str(self.details)]
        if self.assumption is None:
            lines.append(
                "The operations that completed before it have a valid order. gong tried only the "
                "orders close to that one, so the history may still be correct."
            )
        else:
            lines.append(f"The violation is certain if gong is right to assume {self.assumption}.")
        if self.obstacle is not None:
            lines.append(f"gong looks for a proof in the source of `step`, but {self.obstacle}.")
        if self.declarations:
            effect = "to shorten the search" if self.assumption is None else "to get a verdict"
            lines.append(f"If these declarations are true, add them to the model {effect}:")
            # The commands indent each line by two more spaces, which then fits the body of a class.
            lines.append(indent(dedent(self.declarations), "  "))
        return "\n".join(lines)


@dataclass(frozen=True, slots=True, kw_only=True)
class HardKey:
    """A key that was not decided within the limits."""

    key: Any
    """The key, or None if the history has only one object."""
    operations: int
    """The number of operations on the key, without failed ones."""
    span: HardSpan | None = None
    """None if the limit was reached before a search got stuck, or if the engine cannot tell where."""
    missing_declarations: dict[str, list[str]] = field(default_factory=dict, hash=False)
    """The methods that a user's model could declare, each with the operations that it appears to fit.

    These lists are empty if there was no time to try the operations.
    """
    suspicion: Suspicion | None = None


def hard_key(part: list[Operation], stuck: int | None, *, is_ordered_before: bool) -> HardKey:
    """Describe one object, whose search did not get past the operation with the index `stuck`."""
    first = part[0].key
    key = first if all(operation.key == first for operation in part) else None
    at = None if stuck is None else next(o for o in part if o.index == stuck)
    if at is None or at.return_ is None:
        return HardKey(key=key, operations=len(part))
    now = at.return_
    returns = [o.return_ for o in part if o.call < now and (o.return_ is None or o.return_ > now)]
    span = HardSpan(
        operation=at.index,
        line=line_in_file(at.line),
        start_time=at.call_time,
        end_time=at.return_time,
        concurrent=len(returns) - returns.count(None),
        unknown=returns.count(None),
        is_ordered_before=is_ordered_before,
    )
    return HardKey(key=key, operations=len(part), span=span)


def suspicion_among(hard: Sequence[HardKey]) -> Suspicion | None:
    """Return the most likely of the suspected violations."""
    found = [one.suspicion for one in hard if one.suspicion is not None]
    return min(found, key=lambda one: (one.assumption is None, one.operation), default=None)


def advice(hard: Sequence[HardKey], keys: int, helpful_facts: Sequence[str]) -> list[str]:
    """Return lines about the `hard` ones among a history's `keys` keys, and then the facts."""
    if not hard:
        return [*helpful_facts]
    suspicion = suspicion_among(hard)
    lines = [] if suspicion is None else str(suspicion).split("\n")
    lines += [
        line
        for one in hard[:_SHOWN_MAX]
        if not suspicion or one.suspicion is not suspicion
        for line in _described(one)
    ]
    if len(hard) > _SHOWN_MAX:
        lines.append(f"Undecided keys that are not shown here: {len(hard) - _SHOWN_MAX}.")
    if keys == len(hard) + 1:
        lines.append("The other key is linearizable.")
    elif keys > len(hard):
        lines.append(f"The other {keys - len(hard)} keys are linearizable.")
    if suspicion is not None and suspicion.assumption is not None:
        return [*lines, *helpful_facts]
    spans = [one.span for one in hard if one.span is not None]
    changes = [
        *_declarations({} if suspicion else hard[0].missing_declarations),
        "Raise the limit, or record fewer operations on each key by using more keys.",
    ]
    if any(span.unknown >= _MANY for span in spans):
        changes.append(
            "Leave fewer outcomes unknown: use longer client timeouts, record a request that was "
            "certainly not executed as failed, or move to a new key after each fault."
        )
    if any(span.concurrent >= _MANY for span in spans):
        changes.append("Let fewer clients use one key at the same time.")
    changes.append("If values repeat, make them unique, so that each result identifies one update.")
    changes += helpful_facts
    return [*lines, "To get a verdict:", *(f"- {change}" for change in changes)]


def _declarations(missing: dict[str, list[str]]) -> list[str]:
    if not missing:
        return []
    parts = [
        ("`grows` with `may_become`" if method == "grows" else f"`{method}`")
        + (f" for {' and '.join(names)}" if names else "")
        for method, names in missing.items()
    ]
    which = (
        "These appear to fit it" if any(missing.values()) else "Check which of these hold for it"
    )
    return [
        f"Add declarations to the model, which shorten the search. {which}: {'; '.join(parts)}."
    ]


def _described(hard: HardKey) -> list[str]:
    span = hard.span
    if span is None:
        return [] if hard.key is None else [f"Key {show(hard.key)} is undecided."]
    where = "" if hard.key is None else f" on key {show(hard.key)}"
    where += f" at operation {span.operation}" if span.line is None else f" at line {span.line}"
    if span.end_time is not None:
        where += f", from time {span.start_time} to {span.end_time}"
    lines = [
        f"The hard part is{where}.",
        f"Other operations in flight: {span.concurrent}. Unknown outcomes so far: {span.unknown}.",
    ]
    if span.is_ordered_before:
        lines.append(
            "The operations that completed before it have a valid order. A violation may lie here "
            "or later."
        )
    return lines
