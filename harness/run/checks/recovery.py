"""Check that each kind of operation, shard, node and key that has worked before still works.

The run fails only if the probes after healing were not served although they should have been. Any
other set of requests that has stopped leaves it undecided.
"""

from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from gong.checker.values import show
from gong.findings import UNLESS_FAILED, Finding, Kind, Level
from gong.harness.formatting.plurals import count_of
from gong.harness.formatting.text import name_text
from gong.harness.run.checks.findings import EndedRun
from gong.harness.run.checks.refusals import IF_LIMITED, Predictions, predictions_of
from gong.harness.run.observations import Probed, Unserved
from gong.harness.run.rows import Due, Row
from gong.harness.timeline.availability import Service
from gong.harness.timeline.suspects import Suspect, describe
from gong.history import Outcome

_KIND: Final = Kind.NO_RECOVERY
_LEVELS: Final = {
    "broken": Level.FAILURE,
    "unclear": Level.SUSPECT,
    "suspect": Level.SUSPECT,
}
_REFUSALS_MIN: Final = 10
"""Fewer refusals in a row may be chance, such as those of a few sold-out items."""


def check_recovery(run: EndedRun) -> Iterator[Finding | Row]:
    """Report what the probes of `gong.harness.run.phases.recovery` have left unserved."""
    unserved = run.observed.healing.unserved
    predictions = (
        predictions_of(run.test.own_workload, run.history, run.verdict) if unserved else None
    )
    lacking = set[str]()
    for each in unserved:
        if each.state == "unused":
            yield _unused_keys(each)
        elif not _is_refused(each, predictions, run.observed.healing.probed):
            lacking.add(each.f)
            yield _finding(each, run, is_required=each.attempts >= _REFUSALS_MIN)
        elif not each.keys and each.state != "suspect":  # no request of its kind has been served
            lacking.add(each.f)
            yield _finding(replace(each, state="untested"), run, is_required=False)
    yield from (Row.done(Due.RECOVERY, f) for f in run.timeline.names if f not in lacking)


def _unused_keys(each: Unserved) -> Finding:
    """Short-lived keys often end with an error, so this is only something that a pass has not tested."""
    keys = count_of(len(each.keys), "key")
    text = (
        f"the last {each.f} on {keys} failed, such as {show(each.keys[0])}, and the load sent too "
        "few further requests to show a recovery"
    )
    return Finding(Level.NOTE, text, UNLESS_FAILED, untested=f"the recovery of {keys}")


def _is_refused(unserved: Unserved, predictions: Predictions | None, probed: Probed | None) -> bool:
    """Return whether the model may refuse each of the requests that have failed last."""
    if predictions is None or probed is None or not unserved.requests:
        return False
    return all(
        predictions.refuses_finally(request, unserved.error, probed.writes)
        for request in unserved.requests
    )


def _finding(each: Unserved, run: EndedRun, *, is_required: bool) -> Finding | Row:
    """Return a row, for which `is_required` counts, if the recovery was only not tested."""
    kind, untested = each.kind or each.f, ""
    place = f"{kind} at {each.node}" if each.node else kind
    if each.keys:
        place += f" on key {', '.join(dict.fromkeys(map(show, each.keys)))}"
    errors = f"{count_of(each.attempts, 'attempt')} in a row failed, the last with {each.error}"
    still = f"{place} still failed {each.waited_s:.0f} s after healing; {errors}"
    if each.state == "broken":
        text = f"no recovery: {still}\n    {run.topology.slow_recovery}"
    elif each.doubt:
        text = f"{still}. {each.doubt}. {IF_LIMITED}"
    elif each.keys and (shard := run.figures.service.unwritten_shard(each.keys)):
        text = f"no write of shard {name_text(shard)} has ever succeeded; {still}"
        each = replace(each, state="unclear")
    elif each.state == "suspect":
        text = f"{still}. gong cannot tell whether that request has to succeed"
    elif each.state == "unclear" and not run.timeline.faults:
        text = f"{place} stopped working although no fault was injected: {errors}"
    elif each.state == "unclear":
        text = f"{place} may not have recovered: {errors}"
    else:
        why = errors if each.attempts else "the load had no further such request"
        text = f"no {kind} succeeded after healing, so its recovery was not tested: {why}"
        untested = "" if each.attempts else f"{kind} after healing"
    workload = run.test.own_workload
    if each.state == "unclear" and workload and workload.model is None and not each.node:
        text += ". If a working system may respond so, give the workload a model that predicts it"
    time = _first_failure(each, run)
    if each.state == "untested":
        return Row(Due.RECOVERY, each.f, "skipped", text, untested, is_required, time)
    level = _LEVELS[each.state]
    outcomes = (*UNLESS_FAILED, level.outcome)
    return Finding(level, text, outcomes, kind=_KIND, subject=each.f, time=time)


def _first_failure(unserved: Unserved, run: EndedRun) -> int | None:
    """Return when the history shows that a key stopped working. Its other keys would hide that."""
    time = None
    for each in run.history.operations if unserved.keys else ():
        if each.f == unserved.f and each.key in unserved.keys:
            time = None if each.outcome is Outcome.OK else time or int(each.call_time)
    return time


def check_suspects(run: EndedRun) -> Iterator[Finding]:
    """Report the sets of requests that stopped in the history, unless the probes have decided."""
    suspects = [each for each in Service(run.timeline).suspects() if not _is_decided(each, run)]
    if not suspects:
        return
    predictions = predictions_of(run.test.own_workload, run.history, run.verdict)
    if predictions is not None:
        suspects = [each for each in suspects if not predictions.refuses(each.last)]
    for suspect, text in describe(suspects):
        yield Finding(Level.SUSPECT, text, UNLESS_FAILED, kind=_KIND, subject=suspect.last.f)


def _is_decided(suspect: Suspect, run: EndedRun) -> bool:
    """Return whether the final reads or the probes have reported the set, or have served it in time."""
    observed, last = run.observed, suspect.last
    if observed.healing.stuck or (suspect.is_final and observed.ends.unexpected_ends):
        return True
    if (reads := observed.final_reads) and reads.began <= last.call_time <= reads.ended:
        return True
    reported = (each for each in observed.healing.unserved if each.f == last.f and each.attempts)
    if any(not each.keys or any(key in each.keys for key in suspect.keys) for each in reported):
        return True
    if (probed := observed.healing.probed) is None or not suspect.is_final:
        return False
    if suspect.part is None:
        return True
    if suspect.part == "node":
        return Probed.of_node(str(suspect.name)) in probed.served
    return any(Probed.of_key(suspect.kind, key) in probed.served for key in suspect.keys)
