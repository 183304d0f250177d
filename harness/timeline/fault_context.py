"""Add to the explanation of a violation what the faults of its history say about it."""

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import replace
from math import inf
from typing import Any, Final

lazy from gong.checker import Counterexample, Model, Verdict
lazy from gong.checker.budget import Meter
lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.explain.optional import optional
lazy from gong.checker.follow_up.before_faults import remark_on_beginning
lazy from gong.checker.follow_up.damage import with_damage, with_line
lazy from gong.checker.follow_up.final_reads import final_reads_of
lazy from gong.checker.follow_up.lost_writes import Recovery
lazy from gong.checker.follow_up.time_allowance import own_allowance
lazy from gong.harness.formatting.plurals import count_of, duration
lazy from gong.harness.timeline.bands import node_number
lazy from gong.harness.timeline.faults import Fault, separate_faults
lazy from gong.harness.timeline.timeline import Timeline
lazy from gong.harness.timeline.warnings import listed
lazy from gong.history import History, Operation, Outcome
lazy from gong.history.analysis import NS_PER_S

LISTED_MAX: Final = 6
"""The number of faults that an explanation lists."""
_UNKNOWN_TIME: Final = (
    "The damage may be older than these operations, and gong cannot tell its time."
)
_ITEM: Final = "  - "


def with_faults[V: Verdict](
    verdict: V,
    history: History,
    model: Model | None = None,
    *,
    consistency: str | None = None,
    is_of_state: bool = False,
    blamed: Sequence[Fault] = (),
    is_in_order: bool = False,
    meter: Meter | None = None,
) -> V:
    """Return the verdict, with `faults_in_words` at the end of the explanation of a violation.

    Given the `model`, this also looks for lost writes and counts them, which depends on
    when the faults ended, and for an earlier violation of the `consistency`. `is_of_state` says that the operations may only show earlier damage, as
    those that an invariant names do. `blamed` are faults that are known to have hit those operations.
    `is_in_order` lists the likeliest causes by their times, which `with_fewer_faults` cannot shorten.
    `meter` is what is left of the allowance of the check, for the searches that the `model` leads to.
    """
    found: Any = getattr(verdict, "counterexample", None)
    if found is None:
        return verdict
    found = replace(found, explanation=found.without_faults, fault_lines=0)
    if model is not None:
        with optional("look for lost writes"):
            recovery, meter = _recovery(history), meter or own_allowance(len(history.operations))
            found = with_damage(found, history, model, recovery, meter)
            if consistency and recovery.faults:
                first = recovery.faults[0][0]
                remark = remark_on_beginning(
                    found, history, model, guarantee=consistency, first_fault=first, meter=meter
                )
                found = with_line(found, remark)
    lines: list[str] = []
    with optional("compare the violation with the faults"):
        timeline = Timeline(history)
        lines += _read_at_follower(found, timeline)
        lines += faults_in_words(
            found, history, is_of_state=is_of_state, blamed=blamed, is_in_order=is_in_order
        )
        unclear = (m.f for m in timeline.unpaired if m.may_be_fault)
        if names := [*dict.fromkeys(unclear)]:
            lines.append(f"gong cannot tell whether these events were faults: {listed(names)}.")
    text = "\n".join((found.explanation, *lines))
    added = text.count("\n") - found.explanation.count("\n")
    explained = replace(found, explanation=text, fault_lines=added)
    return replace(verdict, counterexample=explained)


def _read_at_follower(found: Counterexample, timeline: Timeline) -> list[str]:
    """Say so if a stale read went to another node than the only leader."""
    if found.details is None or found.details.anomaly != Anomaly.STALE_READ:
        return []
    read = timeline.history.operations[found.culprit]
    leaders = timeline.leaders
    if read.node is None or not timeline.accesses.is_read(read.f) or any(e.shard for e in leaders):
        return []
    before = [each for each in leaders if each.time <= read.call_time]
    if not before or before[-1].killed <= _end(read):
        return []
    # gong sees an election late, so the next leader may already have led.
    may_have_led = [node_number(each.name) for each in leaders[len(before) - 1 : len(before) + 1]]
    if node_number(str(read.node)) in may_have_led:
        return []
    return [f"The stale read went to {read.node}, which did not lead; {before[-1].name} did."]


def with_fewer_faults(lines: Sequence[str], most: int) -> list[str]:
    """Shorten the lines of `faults_in_words` or `faults_around`. The likeliest causes come first."""
    items = [number for number, line in enumerate(lines) if line.startswith(_ITEM)]
    if len(items) <= most:
        return [*lines]
    return [*lines[: items[most - 1] + 1], f"{_ITEM}other faults, which the report lists"]


def _recovery(history: History) -> Recovery:
    faults = separate_faults(history)
    return Recovery(
        faults=[(fault.start, fault.end) for fault in faults],
        crashes=[fault.start for fault in faults if fault.is_crash],
        final_reads=final_reads_of(history),
    )


def faults_in_words(
    found: Counterexample,
    history: History,
    *,
    is_of_state: bool = False,
    blamed: Sequence[Fault] = (),
    is_in_order: bool = False,
) -> list[str]:
    """Describe the faults during and between the steps, starting with the likeliest cause.

    A history without faults has no lines.
    """
    faults = separate_faults(history)
    if not faults:
        return []
    steps = {
        number: history.operations[step.operation]
        for number, step in enumerate(found.timeline, start=1)
    }
    involved = [*steps.values(), history.operations[found.culprit]]
    begin = min(o.call_time for o in involved)
    end = max(map(_end, involved)) if is_of_state else _proved_at(found, involved)
    active = [fault for fault in faults if fault.start <= end and begin <= fault.end]
    if not (active or blamed):
        if is_of_state and (earlier := [each for each in faults if each.end < begin]):
            return [f"{_UNKNOWN_TIME} {_came_before(earlier)}"]
        return [f"No fault was active at that time. {_nearest(faults, begin, history)}"]
    only_looks = is_of_state and all(each.value is None for each in involved)
    lines = [_UNKNOWN_TIME] if only_looks and not blamed else []
    at_calls: dict[str, list[Fault]] = {}
    others: list[Fault] = []
    for fault in (*blamed, *(each for each in active if each not in blamed)):
        if shared := _mentioned_ids(fault, steps.values()):
            at_calls.setdefault(f"calls that mentioned {min(shared)}", []).append(fault)
        elif fault in blamed:
            at_calls.setdefault("the calls or nodes that did this work", []).append(fault)
        else:
            others.append(fault)
    for calls, hits in at_calls.items():
        lines += [f"Faults at {calls}:", *_listed(map(str, hits), LISTED_MAX)]
    if others:
        # The state is damaged soon after a request, and long before the final reads show it.
        ordered = others if is_of_state else _likeliest_first(others, involved)
        if is_in_order:
            ordered[:LISTED_MAX] = sorted(ordered[:LISTED_MAX], key=lambda fault: fault.start)
        texts = (f"{fault}{_when(fault, steps)}" for fault in ordered)
        lines.append(f"{'Other faults' if at_calls else 'Faults'} active at that time:")
        lines += _listed(texts, LISTED_MAX // 2 if at_calls else LISTED_MAX)
    return lines


def _proved_at(found: Counterexample, involved: Sequence[Operation]) -> float:
    """Return the time by which the violation had happened. The last of `involved` reveals it."""
    *others, culprit = involved
    if found.core:  # a step after its culprit only shows whether a write came back
        return _end(culprit)
    # A client may wait for its timeout long after others have seen the effect of its request.
    ends = (o.call_time if o.outcome is Outcome.UNKNOWN else _end(o) for o in others)
    return max([_end(culprit), *ends])


def faults_around(history: History, begin: float, end: float) -> list[str]:
    """Describe the faults of a failure that has no counterexample, given when it was seen.

    If that is unknown, both times are infinite.
    """
    faults = separate_faults(history)
    earlier = [fault for fault in faults if fault.start <= end]
    if not earlier:
        return ["No fault had been injected yet."] if faults else []
    if begin == inf:
        return [_came_before(earlier)]
    if active := [fault for fault in reversed(earlier) if begin <= fault.end]:
        return ["Faults active at that time:", *_listed(map(str, active), LISTED_MAX)]
    return [f"No fault was active at that time. {_came_before(earlier)}"]


def _came_before(faults: Sequence[Fault]) -> str:
    """Count the faults by kind and target. The latest crash comes first, as it can do lasting damage."""
    ordered = sorted(faults, key=lambda fault: (not fault.is_crash, -fault.start))
    kinds = Counter(str(replace(each, crash_points=(), event="")) for each in ordered)
    counted = ", ".join(f"{name} ({count})" for name, count in [*kinds.items()][:LISTED_MAX])
    more = " and others" if len(kinds) > LISTED_MAX else ""
    return f"These faults came before: {counted}{more}. `gong shrink` finds those that matter."


def _likeliest_first(faults: Sequence[Fault], involved: Sequence[Operation]) -> list[Fault]:
    """Prefer the faults during an operation, and then those right after the last one but one.

    That is usually a write, whose loss may be noticed much later. If only some faults can be listed, crashes
    get the second half of those places, because they can do lasting damage.
    """
    since = sorted({each.call_time for each in involved})[-2:][0]

    def rank(fault: Fault) -> tuple[bool, bool, float]:
        is_during = any(active_during(operation, [fault]) for operation in involved)
        return not is_during, fault.end < since, abs(fault.start - since)

    ranked, half = sorted(faults, key=rank), LISTED_MAX // 2
    if len(ranked) > LISTED_MAX:
        ranked[half:] = sorted(ranked[half:], key=lambda fault: not fault.is_crash)
    return ranked


def _listed(texts: Iterable[str], most: int) -> list[str]:
    """Return a line for each of the first faults, and one that counts the others."""
    lines = [
        f"{_ITEM}{text} ({count} times)" if count > 1 else f"{_ITEM}{text}"
        for text, count in Counter(texts).items()
    ]
    if len(lines) <= most:
        return lines
    omitted = count_of(len(lines) - most, "other fault")
    return [*lines[:most], f"{_ITEM}{omitted}, which the report lists"]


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
