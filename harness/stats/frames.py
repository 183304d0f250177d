"""Offer the operations and the faults of a history as columns, which pandas and Polars accept."""

import json
from collections.abc import Sequence
from typing import Any, Final

from gong.harness.stats.sources import stored_run_of
from gong.harness.stats.summary import fault_summaries
from gong.harness.timeline.access import Access
from gong.harness.timeline.figures import Figures
from gong.harness.timeline.parts import KINDS
from gong.harness.timeline.shards import shards_of
from gong.history import History, Outcome, load
from gong.history.analysis import NS_PER_MS, NS_PER_S
from gong.history.files.opening import Source
from gong.history.rich_values import canonical_text

_INTEGERS: Final = range(-(2**63), 2**63)


def operation_columns(history: History | Source) -> dict[str, list[Any]]:
    """Return the operations of a history, a file or a run, as in `pandas.DataFrame(columns)`.

    Times are seconds since the first call, or None if the history has no times. `value` and `output`
    are JSON text. So are the values of any other column that mixes types, which Polars would refuse.

    Raises:
        HistoryError: the file cannot be read.
        InputError: the `run.json` next to it is damaged.
    """
    figures = _figures(history)
    loaded, period = figures.timeline.history, figures.load
    operations, nil_reads = list(loaded.operations), {*loaded.nil_reads}

    def elapsed(start: float, end: float | None, unit: int) -> float | None:
        return (end - start) / unit if loaded.has_times and end is not None else None

    return {
        "index": [each.index for each in operations],
        "process": _uniform([each.process for each in operations]),
        "f": [each.f for each in operations],
        "key": _uniform([each.key for each in operations]),
        "value": [_json(each.value) for each in operations],
        "output": [_json(o.output) if o.outcome is Outcome.OK else None for o in operations],
        "outcome": ["ok" if o.index in nil_reads else o.outcome.value for o in operations],
        "error": _uniform([each.error for each in operations]),
        "access": [Access(code).name.lower() for code in figures.timeline.classified],
        "node": _uniform([each.node for each in operations]),
        "shard": shards_of(loaded) or [None] * len(operations),
        "call_s": [elapsed(period.start, each.call_time, NS_PER_S) for each in operations],
        "return_s": [elapsed(period.start, each.return_time, NS_PER_S) for each in operations],
        "latency_ms": [elapsed(each.call_time, each.return_time, NS_PER_MS) for each in operations],
        "in_load": [each.call_time <= period.end for each in operations],
    }


def fault_columns(history: History | Source) -> dict[str, list[Any]]:
    """Return the faults of a history, a file or a run, with the times of `operation_columns`.

    `end_s` is None if nothing ended the fault, and a recovery is None if its outage had no end or
    the fault met no request. A history without times has no rows. The errors are those of `operation_columns`.
    """
    faults = fault_summaries(_figures(history))
    return {
        "fault": [each.fault for each in faults],
        "nodes": [", ".join(each.nodes) or None for each in faults],
        "start_s": [each.start_s for each in faults],
        "end_s": [None if f.seconds is None else round(f.start_s + f.seconds, 3) for f in faults],
        **{f"recovery_of_{kind}_s": [f.recovery_s[kind] for f in faults] for kind in KINDS},
    }


def _figures(history: History | Source) -> Figures:
    loaded = history if isinstance(history, History) else load(history)
    return stored_run_of(loaded).figures_of(loaded)


def _uniform(values: list[Any]) -> list[Any]:
    """Keep a column of strings or of 64-bit integers, and turn any other into JSON text."""
    known: Sequence[Any] = [value for value in values if value is not None]
    kinds = {*map(type, known)}
    if kinds <= {str} or (kinds == {int} and min(known) in _INTEGERS and max(known) in _INTEGERS):
        return values
    return [*map(_json, values)]


def _json(value: object) -> str | None:
    if value is None:
        return None
    try:
        return json.dumps(value, ensure_ascii=False, separators=(",", ":"))
    except TypeError, ValueError:  # a history in CBOR may hold any Python value
        return canonical_text(value)
