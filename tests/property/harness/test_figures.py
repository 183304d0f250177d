"""The figures of a history equal those of a naive calculation, and are the same in every output."""

import re
from collections import Counter
from dataclasses import replace
from itertools import groupby, pairwise
from math import ceil, inf

import pytest

from gong.clients.shards import shard_of
from gong.harness.planning.options import RunOptions
from gong.harness.report import write_run_report
from gong.harness.run.observations import Observed
from gong.harness.run.result import RunResult
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.timeline.figures import Figures
from gong.harness.timeline.timeline import Timeline
from gong.history import load
from tests.support.harness.generated_runs import MS, generate
from tests.support.harness.prepared import result_of_run

THRESHOLD = 200 * MS


def is_unserved(row):
    return row.outcome != "ok" or row.end - row.call > THRESHOLD


def next_success(row, rows):
    return next((each.end for each in rows if each.outcome == "ok" and each.call > row.call), inf)


def down_since(row, rows):
    """Return the first call of the requests with which a node was down."""
    of_node = groupby((each for each in rows if each.node == row.node), is_unserved)
    parts = [[]]
    for each in next(run for run in ([*group] for _, group in of_node) if row in run):
        if any(earlier.outcome == "ok" and earlier.end <= each.call for earlier in parts[-1]):
            parts.append([])
        parts[-1].append(each)
    return next(part for part in parts if row in part)[0].call


def had_shared_load(row, rows, everything):
    since = min(down_since(row, rows), down_since(row, everything))
    own, of_all = (
        [each.node for each in some if not is_unserved(each) and each.call < since][-32:]
        for some in (rows, everything)
    )
    telling = (nodes for nodes in (own, of_all) if len(nodes) == 32)
    is_shared = all(any(a == row.node != b for a, b in pairwise(nodes)) for nodes in telling)
    return is_shared and len(set(of_all)) > 1 and own[-16:] != [row.node] * 16


def were_down_before(unserved, start, rows, everything):
    """Whether the nodes of a gap's requests were down when the last request before it was served."""
    served = (row.call for row in rows if not is_unserved(row) and row.end <= start)
    last = max(served, default=-inf)
    return all(min(down_since(row, rows), down_since(row, everything)) < last for row in unserved)


def were_few(unserved, rows, everything):
    """Whether a gap's requests went to a few of the nodes that had shared the load."""
    serving = {row.node for row in everything if not is_unserved(row)}
    is_few = len({row.node for row in unserved}) <= len(serving) / 2
    return is_few and all(had_shared_load(row, rows, everything) for row in unserved)


class Naive:
    """The definitions of the manual, applied to one row after another."""

    def __init__(self, generated):
        rows = generated.rows
        self.faults = generated.faults
        self.start = min(row.call for row in rows)
        self.end = generated.load_end or max(row.end or row.call for row in rows)
        self.rows = [row for row in rows if row.call <= self.end]
        successes = [row.end for row in rows if row.outcome == "ok"]
        self.counted_from = min(successes) if generated.load_end else self.start

    def performance(self, rows):
        took = sorted((row.end - row.call) / MS for row in rows if row.outcome == "ok")
        outcomes = Counter(row.outcome for row in rows)
        return (
            [outcomes[name] for name in ("ok", "fail", "info")],
            pytest.approx(len(took) * 1e9 / (self.end - self.start)),
            [took[ceil(len(took) * p / 100) - 1] for p in (50, 90, 99, 100)] if took else None,
        )

    def waits(self, rows, wider=()):
        """Return the outages of some rows. `wider` has those of a set that includes them."""
        rows, everything = (sorted(each, key=lambda row: row.call) for each in (rows, self.rows))
        successes = sorted(row.end for row in rows if row.outcome == "ok")
        last = max(row.end or max(row.call, self.end) for row in rows)
        found = []
        for left, right in pairwise([-inf, *successes, inf]):
            unserved = [
                row
                for row in rows
                if is_unserved(row)
                and row.call < right
                and (row.end or next_success(row, rows)) > left
            ]
            start, end = max(left, min((r.call for r in unserved), default=inf)), min(right, last)
            if end - start <= THRESHOLD:
                continue
            parts = [
                (max(a, start, min(calls)), b, has_ended)
                for a, b, has_ended in wider
                if a < end and b > start
                if (calls := [r.call for r in unserved if r.call < b and (r.end or inf) > a])
            ]
            if were_down_before(unserved, start, rows, everything):
                found += (part for part in parts if part[1] - part[0] > THRESHOLD)
            elif parts or not were_few(unserved, rows, everything):
                served = [r.call for r in rows if not is_unserved(r) and r.call < end - THRESHOLD]
                since = max(served, default=-inf) - THRESHOLD
                start = max(left, min(row.call for row in unserved if row.call >= since))
                if end - start > THRESHOLD:
                    found.append((start, end, right != inf))
        return found

    def outages(self, rows, wider=()):
        waits = self.waits(rows, wider)
        parts = [(max(a, self.counted_from), min(b, self.end)) for a, b, _ in waits]
        return [(a - self.start, b - self.start) for a, b in parts if b - a > THRESHOLD]

    def recoveries(self, rows, wider):
        found, waits = [], self.waits(rows, wider)
        waits = [(a, min(b, self.end), c and b <= self.end) for a, b, c in waits if a < self.end]
        for fault in self.faults:
            start, until = fault[0], max(fault[1], fault[0] + THRESHOLD)
            has_met = any(row.call <= until and (row.end or row.call) >= start for row in rows)
            overlapping = [(max(a, start), b, c) for a, b, c in waits if a <= until and b > start]
            began, end, has_ended = max(
                overlapping, key=lambda wait: wait[1] - wait[0], default=(start, start, True)
            )
            if any(row.outcome == "ok" and start + THRESHOLD < row.end <= began for row in rows):
                start = began
            found.append((end - start) / 1e9 if has_ended and (has_met or end > start) else None)
        return found

    def availability(self, rows):
        kinds = {kind: [row for row in rows if row.kind == kind] for kind in ("reads", "writes")}
        wider = self.waits(rows, self.waits(self.rows))
        return {
            k: (self.outages(own, wider), self.recoveries(own, wider))
            for k, own in kinds.items()
            if own
        }


def performance(found):
    counts, latency = found.counts, found.latency
    percentiles = latency and [latency.p50, latency.p90, latency.p99, latency.max]
    return [counts.ok, counts.fail, counts.unknown], found.throughput, percentiles


def windows(outages):
    assert outages.total_s == sum(window.seconds for window in outages.windows)
    assert outages.longest_s == max((window.seconds for window in outages.windows), default=0)
    return [(round(each.begin_s * 1e9), round(each.end_s * 1e9)) for each in outages.windows]


def availability(kinds):
    return {
        kind: (windows(each.outages), [r.seconds for r in each.recoveries])
        for kind, each in kinds.items()
    }


def compare(figures, generated):
    naive = Naive(generated)
    rows = naive.rows
    assert figures.counts.total == len(generated.rows)
    assert performance(figures.overall) == naive.performance(rows)
    for field, groups in (("f", figures.by_operation), ("node", figures.by_node)):
        assert {name: performance(each) for name, each in groups.items()} == {
            name: naive.performance([row for row in rows if getattr(row, field) == name])
            for name in {getattr(row, field) for row in rows}
        }
    assert windows(figures.outages) == naive.outages(rows)
    assert availability(figures.by_kind) == naive.availability(rows)
    assert {shard: availability(kinds) for shard, kinds in figures.by_shard.items()} == {
        str(shard): naive.availability([row for row in rows if shard_of(row.key, 2) == shard])
        for shard in {shard_of(row.key, 2) for row in rows}
    }
    assert figures.leader_changes == sum(
        after[0] >= naive.start and after[2] != before[2]
        for shard in range(2)
        for before, after in pairwise(each for each in generated.leaders if each[1] == shard)
    )
    answered = [row for row in rows if row.end]
    assert figures.most_in_flight == max(
        sum(other.call <= row.call < other.end for other in answered) for row in answered
    )
    responses = sum(sum(rates) for rates in figures.rates(7).values()) * figures.load.seconds / 7
    assert round(responses) == sum(row.end <= naive.end for row in answered)


@pytest.mark.slow
def test_the_figures_equal_a_naive_calculation(tmp_path):
    seen = set()
    for seed in range(120):
        generated = generate(path := tmp_path / f"seed-{seed}.jsonl", seed)
        history = load(path)
        if seed % 2:  # as objects, and not in the order of their calls
            history = replace(history, operations=list(history.operations)[::-1], columns=None)
        figures = Figures(Timeline(history))
        try:
            compare(figures, generated)
        except AssertionError as error:
            error.add_note(f"seed {seed}")
            raise
        for each in figures.by_kind.values():
            seen.update(r.seconds and "ended" for r in each.recoveries)
    assert seen == {0, "ended", None}


@pytest.mark.slow
@pytest.mark.parametrize("seed", [2, 5, 11])
def test_the_result_and_the_report_of_a_run_have_these_figures(tmp_path, seed):
    options = RunOptions(seed=seed, out=tmp_path)
    directory = RunDirectory.create(options)
    generate(directory.history, seed)
    figures = Figures(Timeline(load(directory.history)))
    result, _ = result_of_run(options, directory, Observed())
    expected = {
        "seconds": round(figures.load.seconds, 3),
        "throughput": round(figures.overall.throughput, 1),
        "unavailable_s": round(figures.outages.total_s, 3),
        "leader_changes": figures.leader_changes,
    }
    assert {name: result[name] for name in expected} == expected
    assert result["latency_ms"]["p99"] == round(figures.overall.latency.p99, 3)

    directory.write_result(RunResult.of(result | dict.fromkeys(expected, 987)))
    page = write_run_report(directory.path).read_text()
    shown = dict(re.findall(r"<dt>([^<]*)</dt><dd>([\d.]+)", page))
    shown["unavailable"] = re.search(
        r"(?:<dt>unavailable</dt><dd>|all operations )([\d.]+) s", page
    )[1]
    names = ("load", "throughput", "unavailable", "leader changes")
    assert [float(shown[name]) for name in names] == pytest.approx(
        [*expected.values()], rel=0.05, abs=0.05
    )
