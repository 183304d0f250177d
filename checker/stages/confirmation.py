"""The third stage of a check: shrink a violation to a core, which the verifier confirms for a user's model."""

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from time import perf_counter

from msgspec import structs

lazy from gong.checker.budget import Meter
lazy from gong.checker.errors import VariantError
lazy from gong.checker.limits import LimitReached, limited
lazy from gong.checker.linearizability import confirmation
lazy from gong.checker.linearizability.columnar.operations import operations_at
lazy from gong.checker.linearizability.engine import HistoryRefuted, Task
lazy from gong.checker.linearizability.excerpts.later_results import with_later_results
lazy from gong.checker.linearizability.excerpts.latest_write import with_latest_write
lazy from gong.checker.linearizability.shrink.cut_down import (
    complete_steps,
    cut_at_culprit,
    cut_down_within,
)
lazy from gong.checker.linearizability.shrink.explaining import current_explaining
lazy from gong.checker.model import defines
lazy from gong.checker.models.locality import has_source
lazy from gong.checker.stages.case import Case, Decision, Options, Unshrunk
lazy from gong.checker.support.shrink_steps import Rule
lazy from gong.checker.verdict import NotLinearizable, Undecided, Verdict
lazy from gong.history import Operation


def confirm(case: Case, decision: Decision) -> tuple[Verdict, Unshrunk | None]:
    """Return the verdict once the verifier has had its say, and the violation if it is still unshrunk."""
    if not isinstance(decision, Unshrunk):
        is_open = case.is_distrusted and _is_for_verifier(decision, case.options)
        return verified(case, decision, None, case.meter) if is_open else decision, None
    if not case.is_distrusted:
        return decision.verdict, decision
    verify = partial(verified, case, unshrunk=decision, meter=case.meter)
    with current_explaining().optional():
        whole = _with_first_core(decision, case.options)
        first = None if whole is None else verify(whole)
        if isinstance(first, Undecided):
            return first, None
        if isinstance(first, NotLinearizable) and first.is_confirmed:
            return first, structs.replace(decision, is_confirmed=True)
        # The verifier needs a smaller core, so this shrinking is not limited to the allowance.
        shrunk = shrink(decision, case.options)
        assert isinstance(shrunk, NotLinearizable)
        if whole is None or shrunk.counterexample.core:
            return verify(shrunk), None
        # A certificate can still hold the first core, for a verifier with higher limits.
        core, steps = whole.counterexample.core, whole.counterexample.steps
        found = replace(shrunk.counterexample, core=core, steps=steps)
        return replace(shrunk, counterexample=found, is_confirmed=False), None
    # After Ctrl-C, the verifier makes only the short attempt that needs no core.
    return verify(decision.verdict), None  # type: ignore[unreachable]


def _is_for_verifier(verdict: Verdict, options: Options) -> bool:
    if not isinstance(verdict, NotLinearizable):
        return False
    if verdict.assumptions:  # it has been verified
        return False
    # The verifier knows only the order of real time. A violation of `mdl` has steps if it breaks that.
    found = verdict.counterexample
    return options.consistency == "linearizable" or bool(found.steps or found.window)


def verified(case: Case, verdict: Verdict, unshrunk: Unshrunk | None, meter: Meter) -> Verdict:
    """Question a violation of linearizability, for a model that gong has no tests of."""
    if not isinstance(verdict, NotLinearizable):
        return verdict
    found = None if unshrunk is None else unshrunk.found.counterexample
    return confirmation.confirmed(verdict, found, case.history.operations, case.model, meter)


def shrink(decision: Decision, options: Options) -> Verdict:
    """Shrink a violation to a core, starting from the engine's excerpt if there is one."""
    if not isinstance(decision, Unshrunk):
        return decision
    task, found, excerpt = decision.task, decision.found, decision.found.excerpt
    verdict = decision.verdict
    if not (options.shrink or (excerpt is not None and excerpt.shrink_now)):
        return verdict
    meter, model, started = task.meter, task.model, perf_counter()
    if excerpt is not None:
        verdict = cut_down_within(meter, excerpt.operations, verdict, model, excerpt.steps)
        verdict = with_later_results(task, excerpt.operations, verdict)
    if options.shrink and (verdict.counterexample.is_brief or not verdict.counterexample.core):
        verdict = cut_down_within(meter, _scope(task, found), verdict, model)
    elif options.shrink and excerpt is None:
        verdict = complete_steps(meter, _scope(task, found), verdict, model)
    if options.shrink:
        verdict = with_latest_write(task, verdict)
    return replace(verdict, shrinking_s=perf_counter() - started)


def _with_first_core(decision: Unshrunk, options: Options) -> NotLinearizable | None:
    """Return the verdict with a core that takes no search, or None if shrinking is the quicker way to one."""
    task, verdict = decision.task, decision.verdict
    found = verdict.counterexample
    if found.core:
        return verdict
    is_plain = not found.window and found.rule == "search" and not defines(task.model, "overwrites")
    is_excerpt = bool(found.window) and found.window[0].rule is not Rule.PART
    if not (is_plain and options.shrink) and not (is_excerpt and has_source(task.model)):
        return None
    with suppress(LimitReached, VariantError), limited(task.meter.rest()):
        whole = cut_at_culprit(_scope(task, decision.found), found, task.model)
        return replace(verdict, counterexample=whole)
    return None


def _scope(task: Task, found: HistoryRefuted) -> Iterable[Operation]:
    """The operations are created lazily, so that a limit reached meanwhile only ends the shrinking."""
    if found.operations is not None:
        return found.operations
    return task.history.operations if found.scope is None else _in_scope(task, found.scope)


def _in_scope(task: Task, scope: Sequence[int]) -> Iterator[Operation]:
    yield from operations_at(task.history, sorted(scope))
