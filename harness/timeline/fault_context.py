"""Add to the explanation of a violation what the faults of its history say about it."""

import re
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import replace
from math import inf
from typing import Any, Final, TypeVar

from gong.checker import Counterexample, Model, Verdict
from gong.checker.lost_writes import Recovery, with_lost_write
from gong.harness.formatting.plurals import count_of, duration
from gong.harness.timeline.faults import Fault, faults_of
from gong.history import History, Operation
from gong.history.analysis import NS_PER_S

V = TypeVar("V", bound=Verdict)

LISTED_MAX: Final = 6
"""The number of faults that an explanation lists."""
_UNKNOWN_TIME: Final = (
    "The damage may be older than these operations, and gong cannot tell its time."
)
_BEGINNING: Final = re.compile(rf"\n(?:Faults at calls|Faults active|No fault was|{_UNKNOWN_TIME})")


def with_faults(
    verdict: V, history: History, model: Model | None = None, *, is_of_state: bool = False
) -> V:
    """Return the verdict, with `faults_in_words` appended to the explanation of a violation.

    Given the `model`, this also distinguishes a lost write from a stale read, which depends on
    when the faults ended. `is_of_state` says that the operations may only show earlier damage, as
    those that an invariant names do.
    """
    found: Any = getattr(verdict, "counterexample", None)
    if found is None:
        return verdict
    if model is not None:
        found = with_lost_write(found, history, model, _recovery(history))
    lines = faults_in_words(found, history, is_of_state=is_of_state)
    explained = replace(found, explanation="\n".join((found.explanation, *lines)))
    return replace(verdict, counterexample=explained)


def without_faults(explanation: str) -> str:
    """Return an explanation without what `with_faults` has appended."""
    return _BEGINNING.split(explanation, maxsplit=1)[0]


def _recovery(history: History) -> Recovery:
    faults = faults_of(history)
    # Only in a run do the final reads follow "heal". A test may heal whenever it likes.
    heals = [e.time for e in history.annotations if e.f == "heal" and e.time is not None]
    return Recovery(
        faults=[(fault.start, fault.end) for fault in faults],
        crashes=[fault.start for fault in faults if fault.is_crash],
        final_reads=max(heals, default=inf) if "nemesis" in history.header else inf,
    )


def faults_in_words(
    found: Counterexample, history: History, *, is_of_state: bool = False
) -> list[str]:
    """Describe the faults during and between the steps. A history without faults has no lines."""
    faults = faults_of(history)
    if not faults:
        return []
    steps = {
        number: history.operations[step.operation]
        for number, step in enumerate(found.timeline, start=1)
    }
    involved = [*steps.values(), history.operations[found.operation]]
    begin, end = min(o.call_time for o in involved), max(map(_end, involved))
    active = [fault for fault in faults if fault.start <= end and begin <= fault.end]
    if not active and is_of_state and (earlier := [each for each in faults if each.end < begin]):
        kinds = Counter(each.action or each.name for each in earlier)
        listed = ", ".join(f"{name} ({count})" for name, count in kinds.most_common(LISTED_MAX))
        return [
            (
                f"{_UNKNOWN_TIME} "
                f"These faults came before: {listed}{' and others' * (len(kinds) > LISTED_MAX)}. "
                "`gong shrink` finds those that matter."
            )
        ]
    if not active:
        return [f"No fault was active at that time. {_nearest(faults, begin, history)}"]
    only_looks = is_of_state and all(each.value is None for each in involved)
    lines = [_UNKNOWN_TIME] if only_looks else []
    carried: dict[str, list[Fault]] = {}
    others: list[Fault] = []
    for fault in active:
        shared = _mentioned_ids(fault, steps.values())
        (carried.setdefault(min(shared), []) if shared else others).append(fault)
    for known, at_calls in carried.items():
        lines.append(f"Faults at calls that mentioned {known}:")
        lines += [f"  - {fault}" for fault in at_calls[:LISTED_MAX]]
    if others:
        lines.append(f"{'Other faults' if carried else 'Faults'} active at that time:")
        if not is_of_state:  # the faults during a step come last, so they are kept
            others.sort(key=lambda fault: any(active_during(o, [fault]) for o in involved))
        most = LISTED_MAX // 2 if carried else LISTED_MAX
        # The state is damaged soon after a request, and long before the final reads show it.
        lines += _listed(others, steps, most, keeps_first=is_of_state)
    return lines


def _listed(
    faults: Sequence[Fault], steps: dict[int, Operation], most: int, *, keeps_first: bool
) -> list[str]:
    """Return a line for each of the first or the last faults, and one that counts the others."""
    times = Counter(f"{fault}{_when(fault, steps)}" for fault in faults)
    lines = [f"  - {text}{f' ({n} times)' if n > 1 else ''}" for text, n in times.items()]
    if len(lines) <= most:
        return lines
    omitted = count_of(len(lines) - most, "later fault" if keeps_first else "other fault")
    rest = f"  - {omitted}, which the report lists"
    return [*lines[:most], rest] if keeps_first else [rest, *lines[-most:]]


def _mentioned_ids(fault: Fault, operations: Iterable[Operation]) -> set[str]:
    """Return the keys and values of the operations that occurred in the call which a fault hit."""
    ids = {str(each) for operation in operations for each in (operation.key, operation.value)}
    mentioned = fault.value.get("ids")
    return ids.intersection(map(str, mentioned)) if isinstance(mentioned, list) else set()


def active_during(operation: Operation, faults: Sequence[Fault]) -> list[Fault]:
    """Return the faults that were active while the client waited for the operation."""
    return [f for f in faults if f.start <= _end(operation) and operation.call_time <= f.end]


def _end(operation: Operation) -> float:
    return operation.call_time if operation.return_time is None else operation.return_time


def _when(fault: Fault, steps: dict[int, Operation]) -> str:
    during = [str(number) for number, step in steps.items() if active_during(step, [fault])]
    if len(during) > 1:
        return f", during steps {', '.join(during[:-1])} and {during[-1]}"
    if during:
        return f", during step {during[0]}"
    later = [number for number, step in steps.items() if step.call_time > fault.end]
    if later and later[0] > 1:
        return f", between steps {later[0] - 1} and {later[0]}"
    return ""


def _nearest(faults: Sequence[Fault], begin: float, history: History) -> str:
    last = max(faults, key=lambda fault: fault.end if fault.end < begin else -inf)
    if last.end >= begin:
        return "The first fault was injected later."
    if not history.has_times:
        return f"The last one before it was {last}."
    return f"The last one, {last}, had ended {duration((begin - last.end) / NS_PER_S)} earlier."
