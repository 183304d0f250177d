"""Apply the checks to a run that has ended, and build its result.

A result depends only on the run's directory and on the test's definition, so `judge_again` can repeat it.

The most serious finding decides the outcome; `gong.harness.run.checks.findings.Level` has the order. If the
run fails for another reason than a violation, the verdict is still that of the history.
"""

import dataclasses
import shlex
import time
from collections.abc import Generator, Iterator, Sequence
from dataclasses import asdict
from pathlib import Path
from tempfile import TemporaryDirectory

from msgspec import UNSET
from msgspec.structs import replace

from gong.bugs import Bug, noting_bugs, surviving
from gong.checker import Invalid, NotLinearizable, Valid, Verdict
from gong.checker.follow_up.other_keys import with_violated_keys
from gong.checker.guarantees.tally import Tally
from gong.checker.input.suspect_answers import placeholders_as_values
from gong.checker.models.built_in import is_built_in
from gong.conclusion import Conclusion, conclude
from gong.findings import Finding, Kind, Level
from gong.harness.cluster.assertions import output_file, read_assertions
from gong.harness.cluster.client_assertions import reporting_assertions
from gong.harness.cluster.network.namespaces import why_not as why_no_namespaces
from gong.harness.diagnosis.cause import cause_of
from gong.harness.diagnosis.crash_messages import message_of
from gong.harness.diagnosis.fingerprint import Signature
from gong.harness.diagnosis.logged_errors import errors_behind
from gong.harness.diagnosis.next_step import to_check, to_judge, to_shrink
from gong.harness.diagnosis.sequence import request_story
from gong.harness.diagnosis.stale_reads import signature_of_read
from gong.harness.faults.injected import obstacles
from gong.harness.faults.obstacle import advised
from gong.harness.formatting.verdict_json import explanation_json, findings_json
from gong.harness.planning.memory import with_injected
from gong.harness.report import linearization
from gong.harness.run.checks import CHECKS
from gong.harness.run.checks.assertions import satisfaction
from gong.harness.run.checks.coverage import do_nodes_talk, faults_without_effect
from gong.harness.run.checks.evidence import evidence_of
from gong.harness.run.checks.failovers import with_elections
from gong.harness.run.checks.findings import Checked, EndedRun, hints
from gong.harness.run.checks.history import budget_of, check_run, model_used
from gong.harness.run.checks.invariants import Routine, SurplusExample
from gong.harness.run.checks.judged import check_judged
from gong.harness.run.checks.stalls import with_stalls
from gong.harness.run.known_failures import KnownFailures
from gong.harness.run.observations import Observed
from gong.harness.run.preparation import PreparedRun
from gong.harness.run.result import FailFast, Latency, Layout, RunResult, Violation
from gong.harness.run.rows import Due, Row, findings_of, states_of
from gong.harness.run.signatures import signature_of
from gong.harness.run.stored import observations
from gong.harness.run.stored.changes import as_shrunk, is_shrunk
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.stored.internal_errors import findings_on, store_tracebacks, with_notes_on
from gong.harness.run.stored.replay import has_failed, why_no_fix
from gong.harness.run.user_tests.references import PYTEST, UNNAMED
from gong.harness.timeline.client_errors import TRACEBACKS_FILE, error_groups, write_tracebacks
from gong.harness.timeline.fault_context import with_faults
from gong.harness.timeline.faults import annotations_of
from gong.harness.timeline.figures import Figures
from gong.harness.timeline.shard_summaries import shard_summaries
from gong.harness.timeline.timeline import Timeline
from gong.history import History, load
lazy from gong.harness.containers.checks import image_hints


def judge(
    run: PreparedRun,
    directory: RunDirectory,
    observed: Observed,
    *,
    history: History | None = None,
    by_model: Verdict | None = None,
) -> RunResult:
    """Store a run's observations, check the run, and write the files that explain its result.

    A caller may pass the history that it has stored, and the model's verdict on it.
    """

    def results(bugs: Sequence[Bug]) -> Iterator[RunResult]:
        stored = observations.store(directory, _with_setting(observed, run), run.secrets)
        whole = load(directory.history) if history is None else history
        ended, result = yield from _results(
            run, directory, stored, whole, by_model, scratch=directory.path, bugs=bugs
        )
        _write_files(run, ended, result)

    with noting_bugs() as bugs:
        result = _last_of(results(bugs), run, directory, bugs)
    store_tracebacks(directory.path, bugs, run.secrets)
    return result


def judge_again(
    run: PreparedRun, directory: RunDirectory, observed: Observed, history: History
) -> RunResult:
    """Check a stored run, and change none of its files."""
    with TemporaryDirectory() as folder, noting_bugs() as bugs:
        (scratch := Path(folder)).joinpath("logs").mkdir()
        results = _results(run, directory, observed, history, None, scratch=scratch, bugs=bugs)
        return _last_of(results, run, directory, bugs)


def _last_of(
    results: Iterator[RunResult], run: PreparedRun, directory: RunDirectory, bugs: Sequence[Bug]
) -> RunResult:
    """Return the most complete result. If a bug has come before the first, the run is undecided."""
    reached: list[RunResult] = []
    with surviving("finish judging the run"):
        for each in results:
            reached[:] = [each]
    result = reached[0] if reached else RunResult.of_finding(findings_on(bugs)[-1])
    replay = _replay_command(run, directory)
    return replace(with_notes_on(result, bugs), run=str(directory.path), replay=replay)


def _write_files(run: PreparedRun, ended: EndedRun, result: RunResult) -> None:
    history, path = ended.history, ended.directory.path
    if result.tracebacks:
        write_tracebacks(Path(result.tracebacks), result.errors, ended.observed.ends.tracebacks)
    if (model := model_used(run.test.own_workload, history)) is not None:
        judged, has_secrets = result.as_json(), bool(run.secrets.spellings)
        linearization.store(path, history, model, judged, ended.verdict, has_secrets=has_secrets)
    run.system.write_files(ended, result)


def _with_setting(observed: Observed, run: PreparedRun) -> Observed:
    """Add what the checks need to know about a run, and its options do not say."""
    setting = dataclasses.replace(
        observed.setting,
        check_s=run.allowance.check_s,
        more_time=run.allowance.more_time,
        is_in_search=run.allowance.is_in_search,
        original=None if run.original is None else str(run.original),
        has_original_failed=run.original is not None and has_failed(run.original),
        stored_at=time.monotonic_ns(),
    )
    skipped = obstacles({**observed.faults.skipped, **run.faults_skipped})
    has_proxies = run.options.network == "proxies" and not run.options.virtual_time
    had_only_proxies = has_proxies and run.options.vary and bool(why_no_namespaces())
    faults = dataclasses.replace(
        observed.faults, skipped=skipped, had_only_proxies=had_only_proxies
    )
    return dataclasses.replace(observed, setting=setting, faults=faults)


def _results(
    run: PreparedRun,
    directory: RunDirectory,
    observed: Observed,
    history: History,
    by_model: Verdict | None,
    *,
    scratch: Path,
    bugs: Sequence[Bug],
) -> Generator[RunResult, None, tuple[EndedRun, RunResult]]:
    """Yield ever more complete results, so that a bug in a later step loses no failure.

    Only an invariant that reports an assertion writes a file, in `scratch`.
    """
    began, setting = time.monotonic(), observed.setting
    options = as_shrunk(run.options, directory)
    with reporting_assertions(output_file(scratch / "logs" / "invariants.log", 0)):
        limit_s = options.check_time_limit_s or setting.check_s
        limited = dataclasses.replace(options, check_time_limit_s=limit_s)
        verdict, checked = check_run(run.test, limited, history, observed, by_model)
    if isinstance(verdict, NotLinearizable | Invalid):
        kind = Kind.BROKEN_INVARIANT if checked.has_broken_invariant else Kind.VIOLATION
        alone = _result_of(conclude([Finding(Level.VIOLATION, kind=kind)]), verdict)
        yield replace(alone, consistency=checked.guarantee, virtual_time=setting.virtual_time)
    ended = _ended_run(run, directory, observed, history, (verdict, checked), scratch=scratch)
    yield (result := _concluded(run, ended, bugs))
    result = _with_details(_with_figures(result, ended), run, ended)
    yield (result := replace(result, checking_s=round(time.monotonic() - began, 3)))
    if setting.original and setting.has_original_failed:
        answer = why_no_fix(result)
        yield (result := replace(result, answer=answer, next=answer and to_check(setting.original)))
    if result.outcome == "failed":
        yield (result := _with_cause(result, ended))
        yield (result := _with_violated_keys(result, ended))
    if result.outcome != "passed":
        yield (result := _with_leads(result, ended))
    yield (result := run.system.complete(ended, result))
    return ended, result


def _concluded(run: PreparedRun, ended: EndedRun, bugs: Sequence[Bug]) -> RunResult:
    """Apply the checks. If one raises, the others may still find a failure, but nothing passes."""
    verdict, observed = ended.verdict, ended.observed
    known = KnownFailures(ended, run.system.known_doubts)
    # Some checks leave a run with a violation alone, but an accepted one must not hide what they find.
    rest = dataclasses.replace(ended, verdict=Valid(ended.checked.guarantee, Tally()))
    checked = rest if known.accept_violation() else ended
    found: list[Finding | Row] = []
    for check in (*CHECKS, *run.system.checks):
        with surviving("apply a check to the run"):
            found += check(checked)
    with surviving("find out what the run has tested"):
        if run.system.images:
            is_replay = observed.setting.original is not None
            found += hints(image_hints(run.system.images, is_replay=is_replay))
        found += check_judged(ended.history, verdict, known.account)
        found += [*evidence_of(ended, found), *run.system.evidence(ended)]
    found += findings_on(bugs)
    rows = [each for each in found if isinstance(each, Row)]
    checks = states_of(rows, Due.CHECK)
    if ended.is_in_search:
        found, rows = _left_to_the_search(found, known)
    conclusion = known.conclusion(_quoting(each, observed) for each in findings_of(found))
    result = replace(
        _result_of(conclusion, verdict),
        consistency=ended.checked.guarantee,
        checks=checks,
        rows=rows,
        run=str(ended.directory.path),
        replay=_replay_command(run, ended.directory),
        known_failures=known.accepted,
        virtual_time=observed.setting.virtual_time,
    )
    is_accepted = result.outcome != "failed" and checked is rest
    return _with_violation(result, verdict) if is_accepted else result


def _with_details(result: RunResult, run: PreparedRun, ended: EndedRun) -> RunResult:
    """Add what was tested, what was left out, and the errors of the clients."""
    options, observed, path = run.options, ended.observed, ended.directory.path
    skipped, errors = observed.faults.skipped, error_groups(ended.history.operations)
    has_tracebacks = any(each.pattern in observed.ends.tracebacks for each in errors)
    return replace(
        result,
        tested=run.system.describe(options),
        reused=observed.setting.reused,
        cached=observed.setting.cached,
        start_s=observed.setting.start_s,
        start_cpu_s=observed.setting.start_cpu_s,
        cpu_s=observed.setting.cpu_s,
        program=observed.start.program or None,
        images=dict(options.image_ids),
        faults_skipped={kind: advised(why, ended.more_time) for kind, why in skipped.items()},
        faults_postponed=[kind for kind, why in skipped.items() if why.needs_time],
        fail_fast=_fail_fast(ended) if options.fail_fast else None,
        errors=errors,
        tracebacks=str(path / TRACEBACKS_FILE) if has_tracebacks else None,
    )


def _left_to_the_search(
    reported: list[Finding | Row], known: KnownFailures
) -> tuple[list[Finding | Row], list[Row]]:
    """Return what a run of a search concludes from, and the rows that the search gets.

    A miss is only a note of the run. If it is declared, the run accepts it, because only the run knows
    after which fault it came.
    """
    own, rows = list[Finding | Row](), list[Row]()
    for each in reported:
        if isinstance(each, Finding) or (
            each.is_required and any(map(known.is_declared, findings_of([each])))
        ):
            own.append(each)
        else:
            own.append(replace(each, is_required=False))
            rows.append(each)
    return own, rows


def _ended_run(
    run: PreparedRun,
    directory: RunDirectory,
    observed: Observed,
    history: History,
    of_history: tuple[Verdict, Checked],
    *,
    scratch: Path,
) -> EndedRun:
    """Collect everything that the other checks read."""
    options, (verdict, checked) = as_shrunk(run.options, directory), of_history
    setting, workload = observed.setting, run.test.own_workload
    folders = dict.fromkeys((directory.path, scratch))
    timeline = Timeline(history, model=workload and workload.model)
    figures = Figures(
        timeline, time_limit_s=options.time_limit_s, max_unavailable_s=options.max_unavailable_s
    )
    kills = [*with_elections(observed.faults.kills, figures)]
    faults = dataclasses.replace(observed.faults, kills=kills)
    return EndedRun(
        test=run.test,
        options=options,
        directory=directory,
        observed=dataclasses.replace(observed, faults=faults),
        log_patterns=run.system.log_patterns,
        topology=run.system.topology,
        nodes=run.system.node_names(options)[: options.nodes],
        history=history,
        verdict=with_stalls(verdict, history),
        checked=checked,
        timeline=timeline,
        figures=figures,
        assertions=[each for path in folders for each in read_assertions(path, setting.stored_at)],
        more_time=setting.more_time,
        is_in_search=setting.is_in_search,
    )


def _replay_command(run: PreparedRun, directory: RunDirectory) -> str:
    """Return what repeats a run. Only Python can pass a test that has no name."""
    if run.options.test != UNNAMED:
        return shlex.join(["gong", "replay", str(directory.path)])
    return f"gong.run(test, replay={str(directory.path)!r})"


def _with_violated_keys(result: RunResult, run: EndedRun) -> RunResult:
    """Count the keys that have a violation. Only under linearizability are they independent."""
    verdict, model = run.verdict, model_used(run.test.own_workload, run.history)
    if not isinstance(verdict, NotLinearizable) or verdict.assumptions:
        return result
    if model is None or not is_built_in(model) or result.consistency != "linearizable":
        return result
    budget, now = budget_of(run.options), time.monotonic()
    with placeholders_as_values():
        keys = with_violated_keys(run.history, verdict, model, budget=budget, started=now).keys
    if keys:
        counts = {"count": keys.count, "unchecked": keys.unchecked}
        details = {"violated_keys": counts, "partitions": verdict.statistics.partitions}
        return replace(result, details=result.details | details)
    return result


def _with_cause(result: RunResult, run: EndedRun) -> RunResult:
    """Add the story of the request that went wrong, and the faults that are to blame."""
    path, judged = run.directory.path, result.as_json()
    story = request_story(path, run.history, judged)
    result = replace(result, cause=cause_of(path, run.history, judged, story))
    if result.anomaly == "stale read" and isinstance(run.verdict, NotLinearizable):
        model = model_used(run.test.own_workload, run.history)
        signature = signature_of_read(run.verdict.counterexample, run.timeline, model)
        result = replace(result, signature=signature)
    elif result.anomaly in {Kind.CRASH, Kind.SERVER_EXITED, Kind.DEAD_THREAD}:
        message = message_of(result.findings[0].text)
        result = replace(
            result, signature=Signature(message=message if message not in result.subject else "")
        )
    elif result.counterexample and (workload := run.test.own_workload):
        nodes = run.topology.layout(run.options.nodes)
        roles = {name: nodes.role_of(node) for node, name in enumerate(nodes.names, start=1)}
        signature = signature_of(result.anomaly, run.history, workload.invariants, story, roles)
        result = replace(result, signature=signature)
    if story is None:
        return result
    layout = replace(
        result.layout, story_has_fault=story.shows_fault, story_columns=story.columns()
    )
    result = replace(result, details=result.details | {"story": story.lines()}, layout=layout)
    if not story.blamed:
        return result
    is_of_state = run.checked.has_broken_invariant
    verdict = with_faults(run.verdict, run.history, is_of_state=is_of_state, blamed=story.blamed)
    return _with_violation(result, verdict)


def _with_leads(result: RunResult, run: EndedRun) -> RunResult:
    """Add what the servers have logged and no finding quotes, and the command that comes next."""
    path = run.directory.path
    shown = [each.text for each in result.findings if each.level != "note" or each.is_prominent]
    limit_s = run.options.max_unavailable_s
    logged = errors_behind(result.findings[0], path / "logs", limit_s=limit_s, shown=shown)
    result = replace(result, logged=logged)
    if run.options.test in {UNNAMED, PYTEST}:
        return result
    if result.outcome == "failed":
        return replace(result, next=to_check(path) if is_shrunk(path) else to_shrink(path))
    limit_s = run.options.check_time_limit_s or run.observed.setting.check_s
    limit_s = limit_s or budget_of(run.options).time_limit_s
    is_unchecked = result.findings[0].kind == Kind.NOT_CHECKED
    if is_unchecked and limit_s and result.checking_s >= limit_s:
        return replace(result, next=to_judge(path, limit_s))
    return result


def _result_of(conclusion: Conclusion, verdict: Verdict) -> RunResult:
    """Return the part of the result that the findings determine."""
    outcome, level = conclusion.outcome, conclusion.deciding and conclusion.deciding.level
    details = {"anomalies": []} if level is Level.MEANINGLESS else findings_json(verdict)
    summary = details.pop("summary", [])
    routine = [
        index
        for index, line in enumerate(summary)
        if isinstance(line, Routine) and line.is_shown_if_passed is not (outcome == "passed")
    ]
    result = RunResult(
        outcome=outcome,
        verdict=verdict.kind.value,
        summary=[*map(str, summary)],
        layout=Layout(routine=routine),
        violated=details.pop("violated", None),
        details=details,
    ).concluding(conclusion)
    return _with_violation(result, verdict) if level is Level.VIOLATION else result


def _quoting(finding: Finding, observed: Observed) -> Finding:
    quotes = observed.ends.last_words.quoted_in(finding.text)
    return replace(finding, quotes={**quotes, **finding.quotes})


def _with_violation(result: RunResult, verdict: Verdict) -> RunResult:
    assert isinstance(verdict, NotLinearizable | Invalid)
    found = verdict.counterexample
    is_confirmed = verdict.is_confirmed if isinstance(verdict, NotLinearizable) else None
    violation = Violation(
        operations=list(found.operations),
        operation=found.operation,
        key=found.key,
        surplus=[*found.surplus] if isinstance(found, SurplusExample) else UNSET,
        confirmed=UNSET if is_confirmed is None else is_confirmed,
        **explanation_json(found),
    )
    layout = replace(result.layout, fault_lines=found.fault_lines)
    return replace(result, counterexample=violation, layout=layout)


def _with_figures(result: RunResult, run: EndedRun) -> RunResult:
    """Add the counts and the times of the operations and the faults."""
    observed = run.observed
    stats = observed.faults
    figures = run.figures
    tally, outages = figures.counts, figures.outages
    elections = [kill.new_leader_s for kill in stats.kills if kill.new_leader_s is not None]
    satisfied, unsatisfied = satisfaction(run.assertions)
    return replace(
        result,
        operations=tally.total,
        ok=tally.ok,
        fail=tally.fail,
        info=tally.unknown,
        retries=observed.load.retries,
        seconds=round(figures.load.seconds, 3),
        healing_s=round(observed.healing.healing_s, 3),
        throughput=round(figures.overall.throughput, 1),
        latency_ms=_latency_of(figures),
        cluster_size=run.options.nodes,
        restarts=run.timeline.killed_nodes,
        leader_changes=figures.leader_changes,
        faults=stats.faults,
        fault_times=stats.times,
        effects=stats.effects,
        affects=stats.affects,
        faults_without_effect=faults_without_effect(run.options, stats),
        crash_points=stats.points.crash_points,
        events=stats.points.events,
        calls=stats.points.calls,
        satisfied=satisfied,
        unsatisfied=unsatisfied,
        tried=[*stats.points.tried],
        injections=stats.injections,
        handover=stats.drills.handover if run.options.trials else None,
        maintained=stats.maintained,
        reached=stats.reached,
        choices=with_injected(
            dict(run.options.choices),
            [*stats.faults, *stats.points.disk_errors],
            nodes_talk=do_nodes_talk(run.options, stats),
        ),
        kills=stats.kills,
        slowest_election_s=round(max(elections), 3) if elections else None,
        failovers=figures.service.failovers,
        shards=shard_summaries(figures),
        served_share=round(figures.served_share, 3),
        unavailable_s=round(outages.total_s, 3),
        longest_unavailable_s=round(outages.longest_s, 3),
        longest_possible_s=round(figures.service.longest_possible_s, 3),
        coverage=run.timeline.coverage,
        faults_in_place=_faults_in_place(run.history),
    )


def _latency_of(figures: Figures) -> Latency | None:
    if (percentiles := figures.overall.latency) is None:
        return None
    return Latency(round(percentiles.p50, 3), round(percentiles.p99, 3), round(percentiles.max, 3))


def _faults_in_place(history: History) -> list[str]:
    """Describe the faults that nothing has ended."""
    return [
        f"{band.fault} on {band.target}" + (f" ({band.detail})" if band.detail else "")
        for band in annotations_of(history).bands
        if band.end is None
    ]


def _fail_fast(run: EndedRun) -> FailFast:
    streaming = run.observed.streaming
    return FailFast(
        **asdict(streaming),
        confirmed=None if streaming.alarm is None else run.is_violated,
        data=None if run.options.hosts else str(run.directory.path / "data"),
    )
