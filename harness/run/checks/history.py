"""Check the history of a run with the model and the invariants of its workload."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any, Final

from msgspec import structs

from gong.bugs import surviving
from gong.checker import (
    Budget,
    CheckerError,
    Invalid,
    Linearizable,
    Model,
    Undecided,
    Verdict,
    find_model,
)
from gong.checker.budget import default_memory_limit_mb
from gong.checker.doubting.coverage import without_success
from gong.checker.doubting.survey import doubts_about
from gong.checker.formal import check
from gong.checker.input.guarantee_lists import (
    OUTCOMES,
    guarantees,
    holds,
    next_verdict,
    rank,
    worst,
)
from gong.checker.input.suspect_answers import placeholders_as_values
from gong.checker.models.built_in import is_built_in
from gong.checker.models.by_name import BUILT_IN_NAMES
from gong.checker.support.user_code import place_in_user_code
from gong.checker.values import show
from gong.checker.verdict import NotLinearizable, Statistics, formal_verdict
from gong.findings import UNLESS_FAILED, Column, Finding, Kind, Level
from gong.harness.errors import Mistake, TooFewEffects, UserCodeError
from gong.harness.planning.options import RunOptions
from gong.harness.run.checks.findings import Checked, EndedRun, findings, hints
from gong.harness.run.checks.first_loss import first_loss
from gong.harness.run.checks.invariants import (
    Unconfirmed,
    check_invariants,
    guarantee_of,
    late_work,
    name_of,
)
from gong.harness.run.checks.mistakes import UPDATES, find_mistake
from gong.harness.run.observations import Observed
from gong.harness.run.stored.changes import read_changes
from gong.harness.run.user_tests.definition import Test
from gong.harness.timeline.fault_context import with_faults
from gong.harness.user_code import compared_strings, with_place
from gong.harness.workloads import Workload
from gong.harness.workloads.custom import model_of
from gong.harness.workloads.effects import Effects
from gong.harness.workloads.workload import Invariant
from gong.history import History, Outcome

_TIME_LIMIT_S: Final = 300.0
NOTHING_TO_CHECK: Final = "nothing to check"
"""The subject of an undecided check that has only lacked operations, or time for a backlog."""


def budget_of(options: RunOptions) -> Budget:
    """Return the limits for one check of a run's history."""
    return Budget(
        time_limit_s=options.check_time_limit_s or _TIME_LIMIT_S,
        memory_limit_mb=options.check_memory_limit_mb or default_memory_limit_mb(),
    )


def remark_on_first_loss(run: EndedRun) -> Iterator[Finding]:
    """Name the crash that lost data. A short summary keeps the last notes, so this one comes late."""
    if run.is_violated and run.options.write_once_keys:
        yield from findings(Level.NOTE, first_loss(run.timeline))


def check_history(run: EndedRun) -> Iterator[Finding]:
    """The history must have the guarantee of its model, and satisfy the invariants."""
    yield from _doubts(run)
    if run.is_violated:
        is_own = run.checked.has_broken_invariant
        kind = Kind.BROKEN_INVARIANT if is_own else Kind.VIOLATION
        yield Finding(Level.VIOLATION, "", kind=kind)  # the counterexample explains it
        yield from _remark_on_silence(run)
        return
    why = run.verdict.reason if isinstance(run.verdict, Undecided) else None
    if (alarm := run.observed.streaming.alarm) is not None:
        yield Finding(
            Level.INCOMPLETE,
            f"the run stopped at an alarm ({alarm}) that the full check did not confirm: "
            f"{why or 'it found no violation'}",
            kind=Kind.CUT_SHORT,
        )
    is_broken = isinstance(run.verdict, Unconfirmed)
    if isinstance(run.verdict, Undecided):
        has_results = run.timeline.timings.has(Outcome.OK).count(1) > 0
        is_empty = not is_broken and (not has_results or run.verdict.lacks_operations)
        kind, subject = run.verdict.doubt, ""
        # A run may accept "no result" for a workload that only writes. That must not pass an empty run.
        if is_empty and kind is not Kind.MISTAKE:
            kind, subject = Kind.NOT_CHECKED, NOTHING_TO_CHECK
        yield Finding(Level.INCONCLUSIVE, run.verdict.reason, kind=kind, subject=subject)
    quiet = run.observed.healing.quiet
    if is_broken and quiet and quiet.ending == "no effect":
        # A search gives up if its first runs all have this kind of finding.
        yield Finding(Level.INCONCLUSIVE, "no request had an effect", kind=Kind.NEVER_WORKED)
    yield from hints([late_work(quiet)], ["passed"])


def _remark_on_silence(run: EndedRun) -> Iterator[Finding]:
    """A client's method may lack its `return`, unless shrinking has removed the calls that had results."""
    verdict, operations, workload = run.verdict, run.history.operations, run.test.own_workload
    if not (isinstance(verdict, NotLinearizable | Invalid) and verdict.counterexample.operations):
        return
    name = operations[verdict.counterexample.operation].f
    invariants = workload.invariants if workload else ()
    counted = [each.request for each in invariants if isinstance(each, Effects)]
    if name in (*UPDATES, *counted) or not run.observed.start.client:
        return
    is_silent = all(o.output is None for o in operations if o.f == name)
    if is_silent and not read_changes(run.directory.path).has_less_load:
        yield Finding(
            Level.NOTE,
            f"Every {name} returned None. If it should have a result, check that the client's "
            "method returns it.",
        )


def _doubts(run: EndedRun) -> Iterator[Finding]:
    """Yield the checker's doubts, except those about which the run knows more than its history."""
    for doubt in run.checked.doubts:
        match doubt.kind:
            case Kind.NO_SUCCESS if doubt.subject in run.observed.load.asked:
                continue  # `check_coverage` also knows what was asked for and never sent
            case Kind.LOST_DATA if run.observed.final_reads or run.options.expect_losses:
                continue  # `check_final_reads` knows that the system had time to catch up
            case _:
                yield structs.replace(doubt, outcomes=UNLESS_FAILED)


def check_run(
    test: Test,
    options: RunOptions,
    history: History,
    observed: Observed,
    by_model: Verdict | None = None,
) -> tuple[Verdict, Checked]:
    """Return the verdict on the history, and what else its check has found.

    `by_model` is the verdict of the model, if the caller has already checked the history with it.
    """
    workload = test.own_workload
    model, invariants = (workload.model, workload.invariants) if workload else (None, ())
    checked, found = Checked(), None
    if invariants:
        found = _check_invariants(invariants, history, observed, budget_of(options), checked)
    checked.has_broken_invariant = isinstance(found, Invalid)
    if found is not None and (isinstance(found, Invalid) or (model is None and by_model is None)):
        verdict = replace(found, statistics=Statistics.of(history.operations))
        checked.guarantee = guarantee_of(invariants)
        checked.doubts += without_success(history, None)
    else:
        if by_model is None:
            verdict, doubts = _check_with_model(workload, options, history, checked)
        else:
            verdict = with_faults(formal_verdict(by_model), history, model_used(workload, history))
            doubts = [*by_model.doubts] if isinstance(by_model, Undecided) else []
            if isinstance(verdict, Undecided):  # `check_history` reports its own reason
                doubts = [each for each in doubts if each.text != verdict.reason]
            checked.guarantee = history.header.get("consistency") or "linearizable"
        # An invariant may compare the updates with the final state, although they have no results.
        checked.doubts += (d for d in doubts if not (invariants and d.kind is Kind.NO_RESULT))
        if isinstance(found, Undecided):
            checked.invariants_undecided = found.reason
            verdict = min(found, verdict, key=rank)
    with surviving("look for mistakes in the test"):
        verdict = _questioned(verdict, workload, history, observed, checked)
    return verdict, checked


def _questioned(
    verdict: Verdict,
    workload: Workload | None,
    history: History,
    observed: Observed,
    checked: Checked,
) -> Verdict:
    """Return the verdict unless a mistake in the test explains it, and note what may explain it."""
    model, invariants = (workload.model, workload.invariants) if workload else (None, ())
    is_violated = isinstance(verdict, NotLinearizable | Invalid)
    if mistake := find_mistake(
        history, observed.start.client, model, invariants, is_violated=is_violated
    ):
        checked.doubts.clear()  # the mistake may have caused them
        return Undecided(mistake, doubt=Kind.MISTAKE)
    if isinstance(verdict, Linearizable) and verdict.caveat:
        checked.hints.append(verdict.caveat)
    elif isinstance(verdict, NotLinearizable) and verdict.confirmation and not verdict.is_confirmed:
        checked.notes.append(verdict.confirmation)
    return verdict


def model_used(workload: Workload | None, history: History) -> Model | None:
    """Return the model with which a test's history was checked, as far as it is known."""
    if (name := history.header.get("model")) in BUILT_IN_NAMES:
        return find_model(name)
    return model_of(workload) if workload else None


def _check_with_model(
    workload: Workload | None, options: RunOptions, history: History, checked: Checked
) -> tuple[Verdict, list[Finding]]:
    model = find_model(history.header["model"]) if workload is None else model_of(workload)
    assert model is not None
    names = guarantees_of(options, history.header, model)
    budget = budget_of(options)
    with placeholders_as_values() as reads:
        verdicts: dict[str, Verdict] = {}
        for name in names:
            verdicts[name] = next_verdict(
                verdicts, partial(check_model, model, history, name, budget)
            )
        doubts: list[Finding] = []
        with surviving("look for doubts about the verdict"):
            for name, each in verdicts.items():
                if not isinstance(each, Undecided) or _may_be_accepted(each):
                    doubts += doubts_about(each, history, model, budget=budget, consistency=name)
    checked.guarantee = worst(verdicts)
    verdict = verdicts.pop(checked.guarantee)
    if isinstance(verdict, Undecided) and _may_be_accepted(verdict):
        others = (each for each in verdicts.values() if isinstance(each, Undecided))
        doubts += (_reason_of(each) for each in others if each.reason != verdict.reason)
    checked.notes += (
        f"Also checked: {name} {OUTCOMES[holds(other)]}." for name, other in verdicts.items()
    )
    if reads:
        checked.notes.append(
            f"A read returned {show(reads[0].output)}, which no operation wrote. If that is not "
            "damaged data, make the client return None for a missing value, and raise errors."
        )
    return verdict, [*dict.fromkeys(doubts)]


def _may_be_accepted(verdict: Undecided) -> bool:
    """Whether a declaration can turn it into the pass of a run, which its other doubts must prevent."""
    return (Column.CHECK | Column.RUN) in verdict.doubt.columns and not verdict.lacks_operations


def _reason_of(verdict: Undecided) -> Finding:
    return Finding.doubt(
        verdict.doubt if _may_be_accepted(verdict) else Kind.NOT_CHECKED, verdict.reason
    )


def guarantees_of(
    options: RunOptions, header: Mapping[str, Any], model: Model | None = None
) -> list[str]:
    """Return the guarantees that a run must meet. By default, the model is that of the header."""
    wanted = options.consistency or header.get("consistency")
    return guarantees(model or find_model(header["model"]), wanted)


def check_model(model: Model, history: History, guarantee: str, budget: Budget) -> Verdict:
    """Check one guarantee. A bug in the user's model makes the verdict undecided."""
    try:
        verdict = check(history, model, budget=budget, consistency=guarantee)
        return with_faults(verdict, history, model, consistency=guarantee)
    except (Exception, SystemExit) as why:
        cause = (isinstance(why, CheckerError) and why.__cause__) or why
        if not is_built_in(model) and place_in_user_code(cause):
            reason = f"the model {model.name} raised {with_place(cause)}"
            return Undecided(reason, doubt=Kind.MISTAKE)
        if isinstance(why, CheckerError):  # the model cannot interpret the responses
            return Undecided(str(why), doubt=Kind.NOT_CHECKED)
        raise


def _check_invariants(
    invariants: Sequence[Invariant],
    history: History,
    observed: Observed,
    budget: Budget,
    checked: Checked,
) -> Verdict:
    # An invariant may rely on the final reads, so it could accuse a run that was cut short.
    if observed.lacks_final_reads or observed.streaming.alarm:
        reason = "the invariants were not checked, because the run is incomplete"
        return Undecided(reason, lacks_operations=True, doubt=Kind.NOT_CHECKED)
    if not any(operation.outcome is Outcome.OK for operation in history.operations):
        return Undecided(
            "too quiet: no operation succeeded", lacks_operations=True, doubt=Kind.NO_RESULT
        )
    names = {operation.f for operation in history.operations}
    names.update(str(event.f) for event in history.annotations)
    sound, typos = [], []
    try_each = partial(
        check_invariants,
        history,
        time_limit_s=budget.time_limit_s or _TIME_LIMIT_S,
        quiet=observed.healing.quiet,
        memory_limit_mb=budget.memory_limit_mb,
    )
    for invariant in invariants:
        compared = [*compared_strings(invariant, "f")]
        absent = {
            f: f"an invariant looks for {f!r} ({place}), but the history has no such operation"
            for f, place in compared
            if f not in names
        }
        impossible = [text for f, text in absent.items() if f not in observed.start.client]
        if observed.start.client and impossible and len(impossible) == len(dict(compared)):
            text = f"{impossible[0]}, and neither has the client, so the invariant checks nothing"
            checked.doubts.append(Finding.doubt(Kind.NO_RESULT, text, subject=name_of(invariant)))
        else:
            checked.hints += absent.values()
        if impossible:
            typos += impossible
        else:
            sound.append(invariant)
    try:
        gaps: list[str] = []
        verdict = try_each(invariants, warnings=gaps, held=checked.invariants)
        checked.doubts += (Finding.doubt(Kind.UNCHECKED_RESULT, text) for text in gaps)
        if typos and isinstance(verdict, Invalid):
            verdict = try_each(sound)
            if not isinstance(verdict, Invalid):
                reason = f"{typos[0]}, so the violation that it reports may be false"
                return Undecided(reason, doubt=Kind.MISTAKE)
    except UserCodeError as mistake:
        is_empty = isinstance(mistake, TooFewEffects)
        kind = Kind.MISTAKE if isinstance(mistake, Mistake) else Kind.NOT_CHECKED
        return Undecided(str(mistake), lacks_operations=is_empty, doubt=kind)
    has_time = isinstance(verdict, Invalid) and verdict.counterexample.operations
    return with_faults(verdict, history, is_of_state=True) if has_time else verdict
