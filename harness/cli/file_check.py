"""Load a history within the limits, call `gong.check`, and collect what `gong check` reports."""

import dataclasses
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from time import monotonic
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from gong.checker.support.garbage import without_gc
from gong.harness.cli.caveats import Remarks, add_remarks, caveats_of, explaining_lack, remarks_on
lazy from gong.bugs import noting_bugs, surviving
lazy from gong.checker import (
    Budget,
    CheckerError,
    GuaranteeModel,
    Invalid,
    Linearizable,
    Model,
    NotLinearizable,
    Undecided,
    Valid,
    Verdict,
    peak_resident_mb,
    with_weaker_orders,
)
lazy from gong.checker.budget import Meter, meter_since
lazy from gong.checker.follow_up.other_keys import with_violated_keys
lazy from gong.checker.follow_up.time_allowance import one_pass
lazy from gong.checker.formal import case_of, check
lazy from gong.checker.input.faithful import trusting_recorder_of
lazy from gong.checker.input.guarantee_lists import OUTCOMES, holds, next_verdict, worst
lazy from gong.checker.input.keys import with_keys_for
lazy from gong.checker.linearizability.shrink.explaining import Explaining, explaining_with
lazy from gong.checker.pipeline import questioning
lazy from gong.checker.stages.engines import tracing
lazy from gong.checker.stages.explanation import with_counts
lazy from gong.checker.verdict import formal_verdict
lazy from gong.findings import Kind
lazy from gong.harness.cli.check_progress import showing_progress
lazy from gong.harness.cli.models import Specification, initial_value, reporting_errors_of
lazy from gong.harness.cli.not_checked import with_ignored_fields
lazy from gong.harness.cli.outcome import Acceptance, outcome_fields
lazy from gong.harness.cli.review import assumed_promise, doubt_about_pass, review
lazy from gong.harness.cli.verdict_text import as_json, headline, in_words
lazy from gong.harness.errors import as_input_error
lazy from gong.harness.timeline.fault_context import with_faults
lazy from gong.history import History
lazy from gong.history.errors import OF_TORN_END
lazy from gong.history.memory import MemoryLimitReached, memory_limited
lazy from gong.history.python_calls import UNRECORDED

INTERRUPTED: Final = "Ctrl-C ended the check"


class Checked(NamedTuple):
    """A history and its verdict."""

    history: History
    verdict: Verdict
    """The formal verdict."""
    result: dict[str, Any]
    """What `--json` prints."""
    specification: Specification | None
    """None if the history did not fit into memory."""
    is_announced: bool = False
    """Whether the first line of `in_words` has been printed."""
    notes: Sequence[str] = ()
    """The notes that belong to the explanation."""
    remarks: Remarks = Remarks()

    def in_words(self) -> str:
        """Return the verdict and its explanation for the terminal."""
        with surviving("describe the result"):
            return self._in_words()
        result = self.result  # type: ignore[unreachable]
        said = result["reason"] or (result["counterexample"] or {}).get("explanation", "")
        return "\n  ".join((f"{result['outcome']}: {result['verdict']}", *said.split("\n")))

    def _in_words(self) -> str:
        result = self.result
        if self.specification is None:
            return f"undecided: {result['reason']}"
        verdict, names = self.verdict, [each["name"] for each in result["doubts"]]
        if isinstance(verdict, Undecided) and verdict.doubt in names:  # it is its own doubt
            verdict, names = dataclasses.replace(verdict, reason=result["reason"]), []
        words = in_words(verdict, result["consistency"], result["seconds"], self.history.operations)
        others = (
            f"Also checked: {name} {OUTCOMES[is_valid]}."
            for name, is_valid in result.get("guarantees", {}).items()
            if name != result["consistency"]
        )
        doubted = result.get("suspected") if result.get("is_violation_doubted") else None
        evidence = (
            ("Otherwise, this is a violation:", *doubted["explanation"].split("\n"))
            if doubted
            else ()
        )
        first, *rest = words.split("\n  ")
        if names:
            doubted_verdict = Undecided(result["reason"], verdict.statistics, doubt=Kind(names[0]))
            first = in_words(doubted_verdict, result["consistency"], result["seconds"], ())
            negation = {True: "", False: "NOT ", None: "perhaps "}[result["valid"]]
            first += (
                f"\n  As recorded, the history is {negation}{_guarantee(self.verdict, result)}."
            )
        elif isinstance(self.verdict, Undecided) and self.verdict.lacks_operations:
            first += f"\n  {rest.pop(0)}"  # the reason matters more than the choice of the model
        known = (f"Known failure: {each['text']}" for each in result["known_failures"])
        return "\n  ".join((first, *self.notes, *rest, *evidence, *others, *known))


def _guarantee(verdict: Verdict, result: Mapping[str, Any]) -> str:
    return verdict.guarantee if isinstance(verdict, Valid | Invalid) else str(result["consistency"])


class _FirstLine:
    """Announces a violation once. Other verdicts have no explanation to wait for."""

    def __init__(self, announce: Callable[[str], None] | None) -> None:
        self._announce = announce
        self._started = monotonic()
        self.violation: NotLinearizable | Invalid | None = None

    @property
    def is_shown(self) -> bool:
        return self.violation is not None and self._announce is not None

    def show(self, verdict: Verdict, consistency: str) -> None:
        if self.violation is None and isinstance(verdict, NotLinearizable | Invalid):
            self.violation = verdict
            if self._announce is not None:
                self._announce(headline(verdict, consistency, monotonic() - self._started))


# Operations contain no reference cycles. A pass over millions of them takes half a second, during
# which the time limit cannot be enforced.
@without_gc()
def check_files(
    files: Sequence[str],
    *,
    load: Callable[[str | Sequence[str]], History],
    specify: Callable[[History, str, Sequence[str]], Specification],
    engine: str,
    trace: Callable[[str], None] | None,
    budget: Budget,
    trust_stamps: bool | None = None,
    effect_within_s: float | None = None,
    acceptance: Acceptance,
    shows_routine: bool = True,
    explaining: Explaining | None = None,
    announce: Callable[[str], None] | None = None,
) -> Checked:
    """Check the one history that these files hold. `announce` gets the first line of a violation early.

    Raises:
        InputError: the history cannot be read or does not fit the model, or the model failed.
    """
    name, started = " + ".join(files), monotonic()
    try:
        with memory_limited(budget.memory_limit_mb):
            history = load(files[0] if len(files) == 1 else files)
    except MemoryLimitReached as why:
        return without_history(f"{why} while the history was loaded", monotonic() - started)
    load_s, specified = monotonic() - started, specify(history, name, files)
    explaining = explaining or Explaining()
    first_line = _FirstLine(None if _may_be_overruled(history) else announce)
    options: dict[str, Any] = {"engine": engine, "trust_stamps": trust_stamps}
    options["effect_within_s"] = effect_within_s
    with (
        as_input_error(CheckerError, where=name),
        reporting_errors_of(specified.model),
        trusting_recorder_of(history),
        noting_bugs(),
    ):
        started, history = monotonic(), with_keys_for(history, specified.model)
        with tracing(trace), showing_progress(name, lambda: first_line.is_shown):
            verdicts = _verdicts(history, specified, budget, explaining, first_line, **options)
        valid, name = {each: holds(verdicts[each]) for each in verdicts}, worst(verdicts)
        verdict, specified = verdicts[name], specified._replace(consistency=name)
        check_s = monotonic() - started - getattr(verdict, "shrinking_s", 0.0)
        reviewed: dict[str, Any] = {"notes": []}
        # Only with an inferred model can the review change the verdict.
        with questioning(verdict) if specified.inference else explaining.optional():
            verdict, specified, reviewed = _reviewed(
                verdict, history, specified, budget, started, **options
            )
        valid[name], remarks = holds(verdict), Remarks([*specified.warnings, *history.notes])
        with explaining.optional():
            first_line.show(verdict, name)
            if not explaining.is_interrupted:
                meter = explaining.allowance or meter_since(budget, started)
                verdict = _with_extent(verdict, history, specified, meter, engine)
                reviewed["notes"] += _assumed_promise(verdict, specified)
                verdict = _with_context(verdict, history, specified.model, name, meter)
            reviewed |= caveats_of(verdict, history, specified, reviewed["notes"])
            remarks = remarks_on(verdict, history, specified, shows_routine=shows_routine)
        case_for = partial(case_of, history, specified.model, budget=budget, **options)
        concluded = verdicts | {name: verdict}
        with questioning(verdict):
            concluded = acceptance.concluded(concluded, case_for)
        evidence_s = monotonic() - started - check_s
    result = _result(verdict, specified, load_s=load_s, check_s=check_s, evidence_s=evidence_s)
    result |= reviewed | outcome_fields(name, concluded) | _of_files(history, files)
    result |= _occasional_fields(valid, is_interrupted=explaining.is_interrupted)
    checked = Checked(history, verdict, result, specified, first_line.is_shown)
    return _with_notes(checked, concluded[name], remarks)


def _occasional_fields(valid: dict[str, bool | None], *, is_interrupted: bool) -> dict[str, Any]:
    return {
        **({"is_interrupted": True} if is_interrupted else {}),
        **({"guarantees": valid} if len(valid) > 1 else {}),
    }


def _with_notes(checked: Checked, concluded: Verdict, remarks: Remarks) -> Checked:
    result = checked.result
    if result.get("is_interrupted") and not isinstance(checked.verdict, Undecided):
        result["notes"].append("Ctrl-C cut the explanation short.")
    if isinstance(concluded, NotLinearizable | Invalid):  # it may name an undeclared anomaly
        checked = checked._replace(verdict=formal_verdict(concluded))
    return checked._replace(notes=result["notes"], remarks=add_remarks(result, remarks))


def _may_be_overruled(history: History) -> bool:
    """The stored result of a run outranks a violation in its masked history, and so do some doubts."""
    is_torn = any(isinstance(each, OF_TORN_END) for each in history.warnings)
    is_marked = "masked" in history.header or UNRECORDED in history.header
    return is_torn or is_marked or any(each.invalidates for each in history.doubts)


def _of_files(history: History, files: Sequence[str]) -> dict[str, Any]:
    masked = {"masked": history.header["masked"]} if "masked" in history.header else {}
    together = {"together": list(files)} if len(files) > 1 else {}
    return (
        masked | together | ({"key_fields": list(history.key_fields)} if history.key_fields else {})
    )


def without_history(reason: str, load_s: float = 0.0) -> Checked:
    """Return the result for a history that was not loaded."""
    verdict = Undecided(reason, doubt=Kind.NOT_CHECKED)
    return Checked(History(operations=()), verdict, _result(verdict, None, load_s=load_s), None)


def _reviewed(
    verdict: Verdict,
    history: History,
    specified: Specification,
    budget: Budget,
    started: float,
    **options: Any,  # noqa: ANN401 - the arguments of `check`
) -> tuple[Verdict, Specification, dict[str, Any]]:
    """Question a verdict. Return the final one, what it is about, and fields for `--json`."""
    notes = [str(specified.inference)] if specified.inference else []
    is_inferred_pass = specified.inference and isinstance(verdict, Linearizable | Valid)
    if is_inferred_pass and (doubt := doubt_about_pass(specified)):
        verdict = Undecided(doubt, verdict.statistics, doubt=Kind.INFERRED_MODEL)
    if not isinstance(verdict, NotLinearizable | Invalid):
        return verdict, specified, {"notes": notes}
    deadline = budget.time_limit_s and started + budget.time_limit_s
    found = review(verdict, history, specified, Meter(budget, deadline=deadline), **options)
    fields: dict[str, Any] = {"notes": notes}
    if found.initial is not None:
        fields["probable_initial"] = initial_value(found.initial)
    if found.corrected is not None:
        model = specified.model.with_initial(fields["probable_initial"])
        verdict = explaining_lack(found.corrected, history, model)
        specified = specified._replace(model=model, initial=found.initial)
    if found.doubt is None or found.corrected is not None:
        notes += filter(None, [found.remark])
    if found.doubt is None:
        return verdict, specified, fields
    fields |= {"is_violation_doubted": True, "suspected": as_json(verdict)["counterexample"]}
    findings = verdict.findings if isinstance(verdict, Invalid) else None
    doubted = Undecided(found.doubt, verdict.statistics, findings, doubt=Kind.INFERRED_MODEL)
    return doubted, specified, fields


def _verdicts(
    history: History,
    specified: Specification,
    budget: Budget,
    explaining: Explaining,
    first_line: _FirstLine,
    **options: Any,  # noqa: ANN401 - the arguments of `check`
) -> dict[str, Verdict]:
    """Check each guarantee, with an equal share of the time limit."""
    model, names = specified.model, (specified.consistency, *specified.others)
    if budget.time_limit_s is not None:
        budget = replace(budget, time_limit_s=budget.time_limit_s / len(names))
    may_be_doubted = not history.has_issue_order and specified.consistency != "linearizable"
    if not (specified.inference or specified.others or may_be_doubted or history.other_reading):
        explaining.announce = partial(first_line.show, consistency=specified.consistency)
    verdicts: dict[str, Verdict] = {}

    def decide(name: str) -> Verdict:
        verdict = check(history, model, budget=budget, consistency=name, **options)
        return explaining_lack(verdict, history, model)

    with (
        # The checks that such a model makes itself do not give its verdict.
        explaining_with(None if isinstance(model, GuaranteeModel) else explaining),
        explaining.interruptible(),
    ):
        for name in names:
            if not explaining.is_interrupted:
                verdicts[name] = next_verdict(verdicts, partial(decide, name))
    for name in names[len(verdicts) :]:
        known = first_line.violation
        interrupted = Undecided(INTERRUPTED, doubt=Kind.NOT_CHECKED)
        verdicts[name] = with_counts(interrupted, history) if known is None else known
    return verdicts


def _result(
    verdict: Verdict,
    specified: Specification | None,
    *,
    load_s: float,
    check_s: float = 0.0,
    evidence_s: float = 0.0,
) -> dict[str, Any]:
    return {
        **as_json(verdict),
        "model": specified and specified.model_name,
        "is_model_inferred": bool(specified and specified.inference),
        "consistency": specified and specified.consistency,
        "load_seconds": round(load_s, 6),
        "seconds": round(check_s, 6),
        "evidence_seconds": round(evidence_s, 6),
        "total_seconds": round(load_s + check_s + evidence_s, 6),
        "peak_rss_mb": round(peak_resident_mb(), 1),
        "outcome": verdict.outcome,
        "doubts": [],
        "known_failures": [],
        "warnings": [],
        "never_succeeded": None,
        "stored_verdict": None,
        "not_checked": None,
        "notes": [],
    }


def _with_extent(
    verdict: Verdict, history: History, specified: Specification, meter: Meter, engine: str
) -> Verdict:
    """Add how many keys have a violation, and whether a weaker guarantee holds."""
    if not isinstance(verdict, NotLinearizable) or verdict.assumptions:
        return verdict
    model, consistency, operations = specified.model, specified.consistency, history.operations
    if consistency == "linearizable":  # under the other conditions, keys are not independent
        budget = meter.as_budget()
        verdict = with_violated_keys(history, verdict, model, budget=budget, started=monotonic())
    if consistency != "sequential":
        budget = meter.allowing(one_pass(len(operations))).as_budget()
        verdict = with_weaker_orders(operations, verdict, model, budget=budget, engine=engine)
    return verdict


def _assumed_promise(verdict: Verdict, specified: Specification) -> list[str]:
    if not (specified.inference and isinstance(verdict, NotLinearizable)):
        return []
    return assumed_promise(verdict, specified)


def _with_context(
    verdict: Verdict, history: History, model: Model, consistency: str, meter: Meter
) -> Verdict:
    if not isinstance(verdict, NotLinearizable | Invalid):
        return verdict
    return with_faults(
        with_ignored_fields(verdict, history),
        history,
        model,
        consistency=consistency,
        is_in_order=True,
        meter=meter,
    )
