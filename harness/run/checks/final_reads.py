"""Check that the healed system still returns the data that it has acknowledged.

A model does not object to a read that fails, and a weak guarantee does not object to a stale one. The
run repeats its final reads while `losses_in` or `may_hide_writes` finds something, so a replica that only
lags has caught up.
"""

from bisect import bisect_left
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from enum import Enum, auto
from itertools import dropwhile
from operator import attrgetter
from typing import Final, NamedTuple

from gong.checker import Anomaly, Model, find_model
from gong.checker.follow_up.damage import counts_losses, misses_writes
from gong.checker.follow_up.final_reads import anomaly_of_final_reads
from gong.checker.follow_up.final_state import (
    describe,
    is_in_real_time,
    may_hide_losses,
    missing_writes,
)
from gong.checker.models.built_in import is_built_in
from gong.checker.models.by_name import BUILT_IN_NAMES
from gong.checker.values import show
from gong.findings import UNLESS_FAILED, Finding, Kind, Level
from gong.harness.formatting.plurals import count_of, times
from gong.harness.planning.options import RunOptions
from gong.harness.run.checks.findings import EndedRun
from gong.harness.run.checks.history import guarantees_of
from gong.harness.run.checks.refusals import IF_LIMITED, predictions_of
from gong.harness.run.declarations import declarations_in
from gong.harness.run.observations import FinalReads
from gong.harness.timeline.access import Access, Accesses
from gong.harness.timeline.availability import Service
from gong.harness.workloads.custom import model_of
from gong.harness.workloads.order import FAILURES_MAX
from gong.history import History, Operation, Outcome

UNREADABLE: Final = "unreadable"
"""The subject of a loss whose reads keep failing."""
_LATEST_MAX: Final = 5_000
"""If only the name of a failure is at stake, gong looks for missing writes among so many operations.
Each takes about 13 microseconds, in every run, and a system hides only its latest writes."""
_REMOVALS: Final = ("delete", "delete-range", "remove")


class Extent(Enum):
    """What is known about the data that the reads have not returned."""

    ACKNOWLEDGED = auto()
    """A node lacks acknowledged data."""
    DOUBTFUL = auto()
    """A read keeps failing, but the node may be right to refuse it."""
    NOTHING = auto()
    """A read keeps failing, but that may be how the client says that there is no such key."""


class Loss(NamedTuple):
    """Data that the final reads have not returned."""

    extent: Extent
    subject: str
    text: str


def check_final_reads(run: EndedRun) -> Iterator[Finding]:
    """Each node that serves reads must return each acknowledged write, unless the test expects losses."""
    reads = run.observed.final_reads
    if reads is None or run.is_violated or run.observed.lacks_final_reads:
        return
    workload, name = run.test.own_workload, run.history.header.get("model")
    model = find_model(name) if name in BUILT_IN_NAMES else None
    model = model_of(workload) if workload else model
    if workload and model and not (reads.has_successes or reads.has_failures):
        yield from _unread(run)
    waited = f"gong repeated the final reads for {reads.waited_s:.0f} s. " if reads.waited_s else ""
    # In pytest, only the history says which guarantee the load has asked for.
    guarantee = run.options.consistency or run.history.header.get("consistency")
    options = replace(run.options, consistency=guarantee)
    history = _without(run.history, predicted_reads(run))
    for extent, subject, text in losses_in(history, reads, model, options):
        kind = Kind.LOST_DATA
        if extent is Extent.NOTHING:
            yield Finding(Level.NOTE, text, kind=kind, subject=subject)
        elif run.options.expect_losses:
            yield Finding(Level.NOTE, f"As the test expects, {text}.", kind=kind, subject=subject)
        elif extent is Extent.DOUBTFUL:
            yield Finding(Level.SUSPECT, text, kind=kind, subject=subject)
        elif subject == UNREADABLE and (doubt := _doubt(run, reads)):
            doubtful = f"{text}. {doubt}. {IF_LIMITED}"
            yield Finding(Level.SUSPECT, doubtful, kind=kind, subject=subject)
        else:
            advice = (
                f"{waited}If the system needs longer to catch up, raise its `settle_s`. If it is "
                "allowed to lose acknowledged data, pass --expect-losses."
            )
            yield Finding(
                Level.FAILURE, f"lost data: {text}\n    {advice}", kind=kind, subject=subject
            )


def _doubt(run: EndedRun, reads: FinalReads) -> str:
    """Say why the nodes may have been right to refuse some reads, or return ""."""
    if _is_erratic(run, reads):
        return "Readable data got that error too"
    return reads.doubt


def _is_erratic(run: EndedRun, reads: FinalReads) -> bool:
    """Return whether the reads that never succeeded got only errors that readable data got too.

    Errors before the first success do not count, because the system may still have been recovering.
    """
    finals = [each for each in run.history.operations if each.call_time >= reads.began]
    served = {_request_of(each) for each in finals if each.outcome is Outcome.OK}
    later = dropwhile(lambda each: each.outcome is not Outcome.OK, finals)
    refused = [each for each in later if each.outcome is Outcome.FAILED]
    passing = {str(each.error) for each in refused if _request_of(each) in served}
    lasting = {str(each.error) for each in refused if _request_of(each) not in served}
    return bool(lasting) and lasting <= passing


def predicted_reads(run: EndedRun) -> dict[str, bool]:
    """Return for each final read whose last attempt got an error whether the model has that error too."""
    reads = run.observed.final_reads
    if reads is None or not reads.has_failures:
        return {}
    if (predictions := predictions_of(run.test.own_workload, run.history, run.verdict)) is None:
        return {}
    finals = (each for each in run.history.operations if each.call_time >= reads.began)
    # The time limit of the final reads may have left the last attempt without a response.
    last = {_request_of(each): each for each in finals if each.return_time is not None}
    failed = {request: each for request, each in last.items() if each.outcome is not Outcome.OK}
    return {request: predictions.refuses_alike(each) for request, each in failed.items()}


def _without(history: History, is_predicted: Mapping[str, bool]) -> History:
    """Leave out the attempts of the reads whose errors are the right responses."""
    if not any(is_predicted.values()):
        return history
    kept = [each for each in history.operations if not is_predicted.get(_request_of(each))]
    return replace(history, operations=kept, columns=None)


def _request_of(operation: Operation) -> str:
    return repr((operation.f, operation.key, operation.value))


def _unread(run: EndedRun) -> Iterator[Finding]:
    """Say so if a key was left failing. Without final reads, nothing shows that it works again."""
    predictions = predictions_of(run.test.own_workload, run.history, run.verdict)
    for last in Service(run.timeline).left_unserved():
        if not (predictions and predictions.refuses_alike(last)):
            place = "" if last.key is None else f" on key {show(last.key)}"
            text = (
                f"the last request{place} did not succeed (line {last.line}), and the workload has "
                "no final reads, so lost data or a server that hangs would go unnoticed; pass "
                "`final=` to gong.Workload"
            )
            kind = Kind.LOST_DATA
            yield Finding(Level.NOTE, text, UNLESS_FAILED, kind=kind, subject="not read")
            return


def serves_refused_reads(history: History, since: int) -> bool:
    """Return whether the node that was read last has since served a request after refusing it."""
    finals = [each for each in history.operations if each.call_time >= since]
    refused = set[str]()
    for each in (each for each in finals if each.node == finals[-1].node):
        if each.outcome is Outcome.FAILED:
            refused.add(_request_of(each))
        elif each.outcome is Outcome.OK and _request_of(each) in refused:
            return True
    return False


def may_have_losses(reads: FinalReads, model: Model | None, options: RunOptions) -> bool:
    """Return whether it is worth loading the history for `losses_in`."""
    return reads.has_failures or _is_weak(model, options)


def may_hide_writes(history: History, reads: FinalReads, model: Model, options: RunOptions) -> bool:
    """Return whether the final reads miss a write, although the guarantee allows no stale reads."""
    if not (is_decisive := accepts_stale_reads(options)):
        first = bisect_left(history.operations, reads.began, key=attrgetter("call_time"))
        latest = history.operations[max(0, first - _LATEST_MAX) :]
        history = replace(history, operations=latest, columns=None)
    try:
        if not is_in_real_time(guarantees_of(options, history.header, model)):
            return False
        if counts_losses(model):
            return misses_writes(history, model, reads.began)
        return is_decisive and bool(anomaly_of_final_reads(history, model, reads.began))
    except Exception:
        # Nothing has validated the results, or tried a user's model, so far. The check of the
        # history runs the same code on a violation, and reports whose mistake this is.
        return False


def accepts_stale_reads(options: RunOptions) -> bool:
    """Return whether the outcome may depend on whether a missing write appears later."""
    names = [{*each.anomalies} for each in declarations_in(options.known_failures)]
    return any(each & {Anomaly.STALE_READ, Kind.VIOLATION} for each in names)


def losses_in(
    history: History,
    reads: FinalReads,
    model: Model | None,
    options: RunOptions,
    *,
    attempts_min: int = 2,
) -> Iterator[Loss]:
    """Yield the reads that have failed in all their attempts, and the writes that the others miss."""
    if not may_have_losses(reads, model, options):
        return
    operations = [each for each in history.operations if each.call_time <= reads.ended]
    finals = [each for each in operations if each.call_time >= reads.began]
    is_known = model is not None and is_built_in(model)
    if loss := _unreadable(
        operations, finals, reads, has_built_in_model=is_known, attempts_min=attempts_min
    ):
        yield loss
    if _is_weak(model, options) and (missing := missing_writes(operations, finals)):
        yield Loss(Extent.ACKNOWLEDGED, "missing", describe(missing))


def _is_weak(model: Model | None, options: RunOptions) -> bool:
    if model is None or options.consistency is None:
        return False
    return may_hide_losses(model, options.consistency.split(","))


def _unreadable(
    operations: Sequence[Operation],
    finals: Sequence[Operation],
    reads: FinalReads,
    *,
    has_built_in_model: bool,
    attempts_min: int,
) -> Loss | None:
    """Describe the worst of the final reads that never succeeded, on any node or on one."""
    attempts: dict[str, list[Operation]] = {}
    for each in finals:
        if each.f != "acquire":  # it may wait for a lock whose holder has crashed
            attempts.setdefault(_request_of(each), []).append(each)
    found: dict[tuple[Extent, bool], list[list[Operation]]] = {}
    for tries in attempts.values():
        served = {each.node for each in tries if each.outcome is Outcome.OK}
        failed = [each for each in tries if each.node not in served]
        is_retried = len(failed) >= (FAILURES_MAX if served else attempts_min)
        if not is_retried or (served and reads.has_secondaries):
            continue
        if not _has_data(operations, failed[0].key):
            extent = Extent.DOUBTFUL if served else Extent.NOTHING
        elif served:
            is_sure = not _has_only_refused(operations, failed[-1], until=reads.began)
            extent = Extent.ACKNOWLEDGED if is_sure else Extent.DOUBTFUL
        else:
            # An application may respond with an error such as 404 for reasons that only its test knows.
            is_sure = has_built_in_model or failed[-1].outcome is not Outcome.FAILED
            extent = Extent.ACKNOWLEDGED if is_sure else Extent.DOUBTFUL
        found.setdefault((extent, bool(served)), []).append(failed)
    if not found:
        return None
    extent, is_on_one = min(found, key=lambda each: (each[0].value, each[1]))
    text = _describe_unreadable(found[extent, is_on_one], extent, is_on_one=is_on_one)
    return Loss(extent, UNREADABLE, text)


def _has_only_refused(operations: Sequence[Operation], read: Operation, *, until: float) -> bool:
    """Return whether a node has never served the key of a read, so that it may not be its replica."""
    own = (each for each in operations if (each.node, each.key) == (read.node, read.key))
    return not any(each.outcome is Outcome.OK and each.call_time < until for each in own)


def _has_data(operations: Sequence[Operation], key: object) -> bool:
    """Return whether a write of the key was acknowledged, and no delete can have followed it."""
    accesses, written, removed = Accesses(), -1.0, -1.0
    for each in operations:
        is_on_key = key is None or each.key in (key, None)
        if not is_on_key or each.outcome is Outcome.FAILED:
            continue
        if each.f in _REMOVALS and key is not None:
            removed = max(removed, each.return_ or float("inf"))
        elif each.outcome is Outcome.OK and accesses.of_operation(each) is not Access.READ:
            written = each.call if key in (None, each.key) else written
    return written > removed


def _describe_unreadable(
    failures: Sequence[Sequence[Operation]], extent: Extent, *, is_on_one: bool
) -> str:
    first, last = failures[0][0], failures[0][-1]
    argument = first.value if first.key is None else first.key
    read = first.f if argument is None else f"{first.f} {show(argument)}"
    place = f" on {last.node}" if is_on_one else ""
    data = " of acknowledged data" if extent is Extent.ACKNOWLEDGED else ""
    return (
        f"{count_of(len(failures), 'final read')}{data} never succeeded{place}; {read} failed "
        f"{times(len(failures[0]))}, finally (line {last.line}) with "
        f"{' '.join(str(last.error).split()):.300}"
    )
