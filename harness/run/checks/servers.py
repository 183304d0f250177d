"""Check that the run reached its end, and that the servers stayed up and available."""

from collections.abc import Iterator, Sequence
from math import inf
from typing import Final

from gong.findings import IF_FAILED, UNLESS_FAILED, Finding, Kind, Level
from gong.harness.run.checks.final_reads import predicted_reads
from gong.harness.run.checks.findings import EndedRun, findings, hints
from gong.harness.run.checks.refusals import IF_LIMITED, has_own_operations, predictions_of
from gong.harness.timeline.availability import Service
from gong.harness.timeline.failovers import unconfirmed_delays
from gong.harness.timeline.suspects import describe
from gong.history import Outcome
from gong.history.analysis import NS_PER_S
lazy from gong.harness.stats.outage_limit import Excess, excesses_of, longest_of

_BUSY_MIN_S: Final = 5.0
"""A server that recovers may compute for a few seconds."""
_IF_CORRECT: Final = (
    ". If the errors were correct responses, give the workload a model that predicts them"
)


def check_completion(run: EndedRun) -> Iterator[Finding]:
    """The run must have reached its end, with a working adapter."""
    if problem := run.observed.problem:
        # Stopping for lack of a success causes no failure, so a server's crash still fails the run.
        kind = run.observed.remarks.problem_kind
        level = Level.INCONCLUSIVE if kind is Kind.NO_SUCCESS else Level.INCOMPLETE
        yield Finding(level, problem, kind=kind, comes_first=level is Level.INCONCLUSIVE)
    if failure := run.observed.load.early_failure:
        ended = f"gong ended the load after {run.observed.load.load_s:.0f} s, because {failure}"
        yield Finding(Level.NOTE, f"{ended}. --full-length lets it go on.", IF_FAILED)
        text = f"{ended}, but the final check did not confirm that; pass --full-length"
        yield Finding(Level.INCONCLUSIVE, text, ["undecided"], kind=Kind.CUT_SHORT)
    busy = run.observed.setting.busy
    if busy and not busy.is_hung and busy.cpu_s >= _BUSY_MIN_S and run.observed.healing.stuck:
        yield from hints([str(busy)])
    told = problem if problem and run.observed.remarks.problem_kind is Kind.MISTAKE else ""
    if defects := [each for each in run.observed.ends.defects if each not in told]:
        yield Finding(
            Level.INCOMPLETE,
            f"the {run.topology.terms.client} has a bug: {'; '.join(defects)}",
            kind=Kind.MISTAKE,
        )


def check_servers(run: EndedRun) -> Iterator[Finding]:
    """The system must recover after healing, and no server may exit unexpectedly."""
    if run.observed.healing.stuck is not None:
        yield _stuck(run)
    exits = dict.fromkeys(run.observed.ends.unexpected_ends)
    statuses = {each.text: f"status {each.status}" for each in run.observed.ends.last_words.exits}
    for text in exits:
        yield Finding(
            Level.FAILURE,
            text,
            reason="; ".join(exits),
            kind=Kind.SERVER_EXITED,
            subject=statuses.get(text, ""),
        )


def _stuck(run: EndedRun) -> Finding:
    """The final reads end a run if most of them fail, even if the model says that they must."""
    stuck, is_predicted = run.observed.healing.stuck, predicted_reads(run)
    if is_predicted and all(is_predicted.values()):
        text = (
            f"{stuck}. The model refuses these reads too, so they do not show whether "
            "the system has recovered; choose final reads that succeed"
        )
        return Finding(Level.INCONCLUSIVE, text, kind=Kind.CUT_SHORT)
    if (reads := run.observed.final_reads) and reads.doubt:
        text = f"{stuck}. {reads.doubt}. {IF_LIMITED}"
        return Finding(Level.INCONCLUSIVE, text, kind=Kind.CUT_SHORT, comes_first=True)
    if doubt := _early_refusals(run):
        text = f"{stuck}\n    {doubt}"
        return Finding(Level.INCONCLUSIVE, text, kind=Kind.CUT_SHORT, comes_first=True)
    return Finding(Level.FAILURE, f"stuck: {stuck}", kind=Kind.STUCK)


def _early_refusals(run: EndedRun) -> str:
    """Say why the nodes may refuse the final reads by design, or return ""."""
    answers = run.observed.load.early_answers
    answering = [name for name, has_answered in answers.items() if has_answered]
    # One silent node may be broken, but if all followers are silent, that may be their design.
    if len(answering) == 1 and len(answers) > 2:
        return (
            f"Only {answering[0]} answered even before the first fault, "
            "so gong cannot tell a follower from a node that is stuck. Let followers refuse "
            "requests at once, or let the client find the leader."
        )
    reads = run.observed.final_reads
    if reads and reads.has_successes and not _may_be_refused(run) and _divides_keys(run):
        return (
            "Even before the first fault, each node refused keys that another one served, so gong "
            "cannot tell whether a node is stuck. Let the client find the leader of each key."
        )
    return ""


def _divides_keys(run: EndedRun) -> bool:
    """Return whether, before any fault, each working node refused a key that only others had served."""
    first_fault = min((fault.start for fault in run.timeline.faults), default=inf)
    served: dict[str | None, set[str]] = {}
    refusing = set[str | None]()
    for each in run.history.operations:
        key = repr(each.key)
        if each.return_time is None or each.return_time >= first_fault:
            continue
        if each.outcome is Outcome.OK:
            served.setdefault(each.node, set()).add(key)
        elif each.outcome is Outcome.FAILED and each.node in served:
            servers = [node for node, keys in served.items() if key in keys]
            if servers and each.node not in servers:
                refusing.add(each.node)
    return len(served) > 1 and refusing.issuperset(served)


def check_outages(run: EndedRun) -> Iterator[Finding]:
    """No outage of the system, its reads, its writes or a shard may exceed `--max-unavailable`."""
    limit_s, service = run.options.max_unavailable_s, run.figures.service
    if limit_s is None:
        return
    failovers = service.failovers
    is_long = any(service.overlong(limit_s)) or service.possibly_overlong(limit_s)
    is_suspect = is_long or service.suspects(under_faults_s=limit_s)
    workload = run.test.own_workload
    if is_suspect and (predictions := predictions_of(workload, run.history, run.verdict)):
        service = Service(
            run.timeline,
            service.load,
            threshold_s=service.threshold_s,
            is_predicted=predictions.is_predicted,
        )
    if excesses := excesses_of(service, failovers, service.overlong(limit_s), limit_s):
        yield from _unavailable(excesses, run, limit_s)
        return
    doubts = [service.without_success(limit_s), *unconfirmed_delays(failovers, limit_s)]
    doubts.append(service.possibly_overlong(limit_s))
    yield from findings(Level.INCONCLUSIVE, doubts, UNLESS_FAILED, kind=Kind.UNAVAILABLE)
    if is_suspect:  # without their shards, it is unknown whether these keys exceed the limit
        others = service.suspects()
        stopped = [s for s in service.suspects(under_faults_s=limit_s) if s not in others]
        texts = (f"{text}; --max-unavailable allows {limit_s:g} s" for _, text in describe(stopped))
        yield from findings(Level.SUSPECT, texts, UNLESS_FAILED, kind=Kind.UNAVAILABLE)


def _may_be_refused(run: EndedRun) -> bool:
    """A user's operation may be refused for a good reason, and a lock's holder may have crashed."""
    return has_own_operations(run.test.own_workload) or "acquire" in run.timeline.names


def _unavailable(excesses: Sequence[Excess], run: EndedRun, limit_s: float) -> Iterator[Finding]:
    """A known failure may excuse one outage and not another. Otherwise, the worst says enough."""
    may_be_refused = _may_be_refused(run)

    def level_of(excess: Excess) -> Level:
        if excess.is_due_to_gaps:
            return Level.INCONCLUSIVE
        return Level.SUSPECT if excess.is_of_kind and may_be_refused else Level.FAILURE

    if run.options.known_failures:
        described = [(each, each.describe(run.timeline, limit_s)) for each in excesses]
    else:
        rank = min(level_of(each).rank for each in excesses)
        worst = [each for each in excesses if level_of(each).rank == rank]
        described = [longest_of(worst, run.timeline, limit_s)]
    found = {}
    for excess, text in described:
        level, since = level_of(excess), int(excess.start)
        advice = _IF_CORRECT if level is Level.SUSPECT else ""
        found[level, text] = Finding(
            level,
            f"unavailable: {text}{advice}",
            kind=Kind.BUSY_MACHINE if excess.is_due_to_gaps else Kind.UNAVAILABLE,
            time=since + int(limit_s * NS_PER_S),
            since=since,
        )
    yield from found.values()


def pass_on_remarks(run: EndedRun) -> Iterator[Finding]:
    """Pass on what the load, the disks and the streaming checker have remarked."""
    observed = run.observed
    # `check_coverage` judges the gaps, because it knows which faults the user has asked for.
    found = [each for each in observed.remarks.findings if each.kind is not Kind.FAULT_GAP]
    found += hints([*run.checked.hints, *observed.streaming.notes])
    if links := observed.ends.half_open:
        text = (
            "connections that had died in silence were still open at the end of the run: "
            f"{', '.join(links)}. They have no keepalives, so a caller that waits "
            "there without a timeout waits forever"
        )
        found += hints([text], IF_FAILED)
    found += findings(Level.NOTE, run.checked.notes)
    # A short summary keeps the last notes, and those on coverage matter least.
    yield from sorted(
        found, key=lambda each: (each.kind is Kind.REMARK, each.kind is Kind.COVERAGE)
    )
