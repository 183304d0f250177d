"""Check a history with a user's invariant functions, and present their findings as anomalies."""

import ctypes
import time
from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import Future, wait
from contextlib import suppress
from dataclasses import dataclass, fields
from threading import Thread  # noqa: TID251 - checks run outside Trio
from typing import Any, Final, NamedTuple, Self

from gong.checker import Counterexample, Invalid, Undecided, Valid
from gong.checker.budget import is_resident_below
from gong.checker.counterexamples import counterexample_of
from gong.checker.explain.explanation import Explanation
from gong.checker.guarantees.tally import Tally
from gong.checker.support.user_code import place_in_user_code
from gong.checker.values import show
from gong.findings import Kind
from gong.harness.errors import Mistake, TooFewEffects, UserCodeError
from gong.harness.run.observations import Quiet
from gong.harness.user_code import user_code
from gong.harness.workloads.effects import DUPLICATE, SURPLUS, Effects, Summary, Violation
from gong.harness.workloads.workload import Invariant
from gong.history import History, Operation, Outcome
from gong.history.memory import limit_reason

GUARANTEE: Final = "valid"
_CITED_MAX: Final = 20
_POLL_S: Final = 0.01
"""The time between two readings of the memory while an invariant runs."""
_LOOK_TIME_LIMIT_S: Final = 60.0
_Finding = tuple[Sequence[Any], str] | Violation | Summary


@dataclass(frozen=True, slots=True)
class SurplusExample(Counterexample):
    """A counterexample that cites no request, but has IDs by which a report can find one."""

    surplus: Sequence[str] = ()


@dataclass(frozen=True, slots=True)
class Unconfirmed(Undecided):
    """An invariant is broken, but waiting for longer might have repaired it."""


class Complaint(NamedTuple):
    """What an invariant has reported, in a form that can be compared with a later look."""

    invariant: str
    message: str
    evidence: tuple[int, ...]
    """The operations of the load that it cites. A ready-made invariant has its count instead."""
    is_permanent: bool = False
    has_never_worked: bool = False
    is_excess: bool = False
    """Whether there are too many effects, which no later request can explain."""

    @property
    def is_specific(self) -> bool:
        """Whether it would change or go away if a backlog were worked off."""
        return bool(self.evidence)


class Routine(str):  # noqa: SLOT000 - it has an attribute
    """A line of the invariants' summary that the terminal shows with only some outcomes."""

    is_shown_if_passed: bool | None
    """True if it supports a pass, False if it explains another outcome, and None if it does neither."""

    def __new__(cls, text: str, *, is_shown_if_passed: bool | None = None) -> Self:
        """Attach the fact to the text."""
        self = super().__new__(cls, text)
        self.is_shown_if_passed = is_shown_if_passed
        return self


class Look(NamedTuple):
    """What the invariants say about a system that may still be working."""

    complaints: frozenset[Complaint]
    effects: int
    """How many effects of requests the ready-made invariants have counted."""


def guarantee_of(invariants: Sequence[Invariant]) -> str:
    """Return a name such as "exactly once" if all invariants share one, or else `GUARANTEE`."""
    names = {each.guarantee if isinstance(each, Effects) else GUARANTEE for each in invariants}
    return names.pop() if len(names) == 1 else GUARANTEE


def check_invariants(
    history: History,
    invariants: Sequence[Invariant],
    time_limit_s: float,
    quiet: Quiet | None = None,
    warnings: list[str] | None = None,
    *,
    memory_limit_mb: float | None = None,
    held: dict[str, bool] | None = None,
) -> Valid | Invalid | Undecided:
    """Call each invariant on a history that is not empty.

    If gong waited for the system in vain, a violation counts only if waiting cannot undo it, or if it
    has outlasted the wait. It does not count if it appeared only after gong had advanced the clocks.
    The verdict still quotes those that do not count. What the invariants have left untested is added
    to `warnings`, and whether each one has held is added to `held`.

    Raises:
        UserCodeError: an invariant has a bug or reaches a limit, and no other is broken.
    """
    tally, names, mistakes = Tally(), [], []
    deadline = time.monotonic() + time_limit_s
    unconfirmed: list[str] = []
    held = {} if held is None else held
    for invariant in invariants:
        name = name_of(invariant)
        try:
            findings = _call(invariant, name, history, deadline, memory_limit_mb)
        except UserCodeError as mistake:
            mistakes.append(mistake)
            continue
        names.append(name)
        summaries = [each for each in findings if isinstance(each, Summary)]
        tally.summary += (
            Routine(s.text, is_shown_if_passed=True) for s in summaries if not s.is_warning
        )
        if warnings is not None:
            warnings += (s.text for s in summaries if s.is_warning and s.text not in warnings)
        broken = [each for each in findings if not isinstance(each, Summary)]
        confirmed = [each for each in broken if _is_confirmed(name, each, quiet)]
        held[name] = held.get(name, True) and not broken
        if broken and not confirmed:
            unconfirmed.append(f"the invariant {name} is broken ({_message_of(broken[0])})")
        with tally.keeping_anomalies():
            for found in (each for each in confirmed if isinstance(each, Violation)):
                if tally.is_first(found.anomaly, found.lines[-1][0], found.count):
                    tally.examples[found.anomaly] = _example(found, quiet)
            if plain := [each for each in confirmed if isinstance(each, tuple)]:
                _explain(tally, name, plain, history, quiet)
    if mistakes and not (tally.examples or unconfirmed):
        raise next((each for each in mistakes if not isinstance(each, TooFewEffects)), mistakes[0])
    tally.summary += (f"Not checked: {mistake}." for mistake in mistakes)
    tally.summary.append(Routine(f"Invariants checked: {', '.join(names)}."))
    if tally.examples:
        tally.summary += (f"Not confirmed by waiting: {each}." for each in unconfirmed)
    elif quiet is not None and unconfirmed:
        reason = _why_unconfirmed(unconfirmed, quiet, invariants)
        return Unconfirmed(reason, findings=tally, doubt=Kind.UNCONFIRMED_VIOLATION)
    if quiet is not None:
        _account_for_wait(quiet, tally)
    return tally.verdict(guarantee_of(invariants), keys=1)


def _account_for_wait(quiet: Quiet, tally: Tally) -> None:
    if quiet.ending == "cut short":
        tally.cannot_pass(None, _why_early(quiet))
    elif quiet.ending not in {"quiet", "periodic"}:
        tally.lacks(None, _why_early(quiet))  # no read has followed the end of the backlog
    elif not tally.examples:
        tally.summary.append(Routine(_waited(quiet), is_shown_if_passed=False))


def name_of(invariant: Invariant) -> str:
    """Return the name by which results and known failures refer to an invariant."""
    return getattr(invariant, "__name__", type(invariant).__name__)


def _message_of(found: tuple[Sequence[Any], str] | Violation) -> str:
    return found.summary if isinstance(found, Violation) else found[1]


def _is_confirmed(
    name: str, found: tuple[Sequence[Any], str] | Violation, quiet: Quiet | None
) -> bool:
    if quiet is None:
        return True
    if isinstance(found, Violation) and found.is_permanent:
        return not quiet.advanced_s
    return quiet.ending == "quiet" or (name, _message_of(found)) in quiet.lasting


def first_look(history: History, invariants: Sequence[Invariant], *, load_size: int) -> Look:
    """Try the invariants on a system that may still be working.

    The first `load_size` operations are those of the load, and the others are final reads.
    """
    complaints, effects = set(), 0
    deadline = time.monotonic() + _LOOK_TIME_LIMIT_S
    for invariant in invariants:
        # The mistake may be a result of the early look. Otherwise the check will report it.
        with suppress(UserCodeError):
            name = name_of(invariant)
            for found in _call(invariant, name, history, deadline):
                if isinstance(found, Violation):
                    complaints.add(
                        Complaint(
                            invariant=name,
                            message=found.summary,
                            evidence=(found.count,),
                            is_permanent=found.is_permanent,
                            has_never_worked=found.has_never_worked,
                            is_excess=found.anomaly in (DUPLICATE, SURPLUS),
                        )
                    )
                elif isinstance(found, tuple):
                    cited = tuple(each.index for each in found[0] if each.index < load_size)
                    complaints.add(Complaint(name, found[1], cited))
                else:
                    effects += found.effects
    return Look(frozenset(complaints), effects)


def _example(found: Violation, quiet: Quiet | None) -> Counterexample:
    summary, reason = found.summary, found.reason
    if quiet is not None and not found.is_permanent:
        summary += f" {quiet.waited_s:,.0f} s after healing"
        reason += f"\n{_waited(quiet)}"
    example = counterexample_of(found.anomaly, None, summary, found.lines, reason)
    if not found.surplus:
        return example
    parts = {each.name: getattr(example, each.name) for each in fields(example)}
    return SurplusExample(**parts, surplus=found.surplus)


def _waited(quiet: Quiet | None) -> str:
    if quiet is None:
        return ""
    waited = (
        f"gong waited {quiet.waited_s:,.0f} s after healing, and nothing changed in the last "
        f"{quiet.unchanged_s:,.0f} s."
    )
    if quiet.ending != "quiet":
        outcome = "the invariants held" if quiet.ending == "periodic" else "that repaired nothing"
        waited = (
            f"gong waited {quiet.waited_s:,.0f} s after healing. The results of the final reads "
            f"kept changing, as they do with a periodic job, but {outcome}."
        )
    if quiet.advanced_s:
        waited += f" It also {_advanced(quiet)}, so that timeouts on the wall clock expired."
    advice = (
        "set the system's `settle_s` to the number of seconds that gong must wait"
        if quiet.settle_s is None
        else f"raise the system's `settle_s`, which is {quiet.settle_s:g}"
    )
    return f"{waited} If work can resume later, for example after a visibility timeout, {advice}."


def _advanced(quiet: Quiet) -> str:
    return f"advanced all clocks by {quiet.advanced_s / 3600:g} h"


def late_work(quiet: Quiet | None) -> str | None:
    """Return the warning for a run whose invariants held only after the clocks had been advanced."""
    if quiet is None or not quiet.advanced_s:
        return None
    return (
        f"some work was done only after gong had {_advanced(quiet)}; it probably waited for a "
        "visibility timeout or a lease; to make such a delay fail the run, set `settle_s`"
    )


def _why_unconfirmed(broken: Sequence[str], quiet: Quiet, invariants: Sequence[Invariant]) -> str:
    if quiet.ending != "no effect":
        return f"{' and '.join(broken)}, but that may be temporary: {_why_early(quiet)}"
    counting = [e for e in invariants if isinstance(e, Effects) and e.__name__ != "at_most_once"]
    lists = " or ".join(dict.fromkeys(each.effects for each in counting))
    advanced = f", and {_advanced(quiet)}" if quiet.advanced_s else ""
    return (
        f"requests were acknowledged, but {lists} never listed an effect\n"
        f"    gong waited {quiet.waited_s:,.0f} s after the load{advanced}. Look at the workers' "
        f"logs, and check that {lists} reads what they write. If the work takes longer, set the "
        "system's `settle_s` to that time; gong then also fails a run in which nothing takes "
        "effect."
    )


def _why_early(quiet: Quiet) -> str:
    if quiet.ending == "cut short" and quiet.advanced_s:
        return (
            f"work was missing until gong {_advanced(quiet)}, and then the final reads failed or "
            "showed a surplus effect, which that step may have caused; to wait without it, set the "
            f"stack's `settle_s` to {quiet.advanced_s + quiet.waited_s:.0f}"
        )
    if quiet.ending == "cut short":
        return "gong could not wait for the system to finish its work"
    of_jobs = "; if a periodic job changes them, set `settle_s`" if quiet.settle_s is None else ""
    return (
        f"the system was still working {quiet.waited_s:,.0f} s after healing, because the results "
        "of the final reads kept changing; lower --rate, or raise the stack's `drain_limit_s` or "
        f"the system's `settle_s`{of_jobs}"
    )


def _explain(
    tally: Tally,
    name: str,
    findings: Sequence[tuple[Sequence[Any], str]],
    history: History,
    quiet: Quiet | None,
) -> None:
    """Present the first finding of a user's invariant."""
    anomaly = f"broken invariant {name}"
    operations, message = findings[0]
    last = (operations or history.operations)[-1]
    if not tally.is_first(anomaly, last, len(findings)):
        return
    reasons = []
    if len(findings) > 1:
        reasons.append(f"The invariant reported {len(findings):,} violations.")
    if not operations:
        reasons.append("It named no operation, so gong does not know when it first broke.")
    reason = f"{' '.join(reasons)}\n{_waited(quiet)}".strip()
    if operations:
        lines = [(each, _describe(each)) for each in operations[-_CITED_MAX:]]
        tally.examples[anomaly] = counterexample_of(anomaly, last.key, message, lines, reason)
    else:
        headline = f"Broken invariant {name}: {message}."
        details = Explanation(anomaly=anomaly, headline=headline, reason=reason)
        tally.examples[anomaly] = Counterexample(last.index, (), str(details), details=details)


def _call(
    invariant: Invariant,
    name: str,
    history: History,
    deadline: float,
    memory_limit_mb: float | None = None,
) -> list[_Finding]:
    """Return the findings of an invariant. It runs in a thread, so that it can be abandoned."""
    findings: Future[list[_Finding]] = Future()

    def call() -> None:
        try:
            with user_code(f"the invariant {name}"):
                findings.set_result(
                    [_parsed(each, name) for each in findings_of(invariant, history)]
                )
        except BaseException as error:
            if not findings.done():
                findings.set_exception(error)

    thread = Thread(target=call, daemon=True)
    thread.start()
    try:
        while (
            memory_limit_mb and time.monotonic() < deadline and wait([findings], _POLL_S).not_done
        ):
            if not is_resident_below(memory_limit_mb):
                raise UserCodeError(f"{limit_reason(memory_limit_mb)} in the invariant {name}")
        return findings.result(deadline - time.monotonic())
    except TimeoutError:
        raise UserCodeError(f"the invariant {name} reached the time limit of the check") from None
    finally:
        if not findings.done():  # an endless loop would slow down the rest of the process
            ident = ctypes.c_ulong(thread.ident or 0)
            ctypes.pythonapi.PyThreadState_SetAsyncExc(ident, ctypes.py_object(SystemExit))


def findings_of(invariant: Invariant, history: History) -> Iterator[object]:
    """Call an invariant, and yield what it reports in any of the allowed ways."""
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


def _parsed(finding: object, name: str) -> _Finding:
    match finding:
        case Violation() | Summary():
            return finding
        case str(message) if message:
            return (), message.removesuffix(".")
        case (Operation() as operation, str(message)):
            return [operation], message.removesuffix(".")
        case ([*cited], str(message)) if all(isinstance(each, Operation) for each in cited):
            return cited, message.removesuffix(".")
    raise Mistake(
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
