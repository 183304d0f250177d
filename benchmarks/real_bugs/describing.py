"""Describe a failed run as text, in which the catalogue looks for the symptoms of its bugs.

Apart from `faults` and `maintenance`, the lines say what happened to the servers, and not what was planned:

    faults: …           the kinds of fault, and everything that they did in the whole run
    earlier faults: …   what they did before the violation was complete. Nothing later can be its cause.
    log: TEXT           a server has logged one of the `LOG_TEXTS`
    earlier log: TEXT   it did so before the violation was complete
    crash after: TEXT   and then it crashed at once
"""

import json
import re
from collections.abc import Collection, Iterator, Sequence
from math import inf
from pathlib import Path
from typing import Final, NamedTuple

from benchmarks.real_bugs.catalogue import LOG_TEXTS
from gong.harness.files.log_times import read_arrivals

_CRASH_DELAY_S: Final = (-0.1, 2.0)
"""How long after a line of its log a node may crash. The time of a line is recorded slightly late, and
a node may wait at a crash point for 1.5 s."""


class _Effect(NamedTuple):
    """Something that a fault has done, such as `kill` or `disk-sync-error`."""

    name: str
    time: int
    nodes: Sequence[str]
    is_crash: bool


def describe(run: Path) -> str:
    """Describe the conditions and the findings of a run that has failed."""
    result = json.loads((run / "result.json").read_text())
    options = json.loads((run / "run.json").read_text())["options"]
    found = result["counterexample"] or {}
    effects, end = _read_history(run, {step.get("line") for step in found.get("steps", ())})
    earlier = [each for each in effects if each.time <= end]
    # A drill calls the maintenance itself.
    work = re.findall(r'"work": ?"(\w+)"', (run / "plan.json").read_text())
    lines = [
        f"run: {run.name}",
        f"nodes: {options['replicas']}",
        f"workload: {options['workload']}",
        f"maintenance: {' '.join(sorted({*options.get('maintenance', ()), *work}))}",
        f"faults: {' '.join(sorted({*result['faults'], *(each.name for each in effects)}))}",
        f"earlier faults: {' '.join(sorted({each.name for each in earlier}))}",
        *result["failures"],
    ]
    if found:
        lines += [f"violation: {found['anomaly']}", found["explanation"]]
    if signature := result.get("signature"):  # older versions of gong lack it
        lines += [f"shape: {signature['shape']}", f"suspects: {', '.join(signature['suspects'])}"]
    lines += sorted({*_log_lines(run, earlier, end)})
    return "\n".join(lines)


def _read_history(run: Path, step_lines: Collection[int | None]) -> tuple[list[_Effect], float]:
    """Return what the faults did, and when the last of the operations in these lines ended."""
    effects: list[_Effect] = []
    in_flight: set[object] = set()
    end = inf
    # Some systems have no history.
    for history in run.glob("history.jsonl"):
        with history.open() as lines:
            for number, event in enumerate(map(json.loads, lines), start=1):
                process = event.get("process")
                if process == "nemesis":
                    effects += _effects_of(event["f"], event["time"], event.get("value") or {})
                elif number in step_lines and event["type"] == "invoke":
                    in_flight.add(process)
                elif number in step_lines or process in in_flight:
                    in_flight.discard(process)
                    end = event["time"]
    return effects, inf if in_flight else end


def _effects_of(f: str, time: int, value: dict[str, object]) -> Iterator[_Effect]:
    if "starts" not in value:  # this ends a fault, or is only a remark
        return
    named = value.get("nodes", [value.get("node")])
    nodes = [*map(str, named)] if isinstance(named, list) else []
    if point := str(value.get("crash_point", "")):
        # After a disk error at a point, the node is killed too.
        how = re.split(" after `|,", point)[0].replace(" ", "-")
        yield _Effect(how, time, nodes, is_crash=True)
        yield _Effect("kill", time, nodes, is_crash=True)
    else:
        yield _Effect(f, time, nodes, is_crash=bool(re.search("kill|power-cut|torn-write", f)))


def _log_lines(run: Path, earlier: Sequence[_Effect], end: float) -> Iterator[str]:
    arrivals = read_arrivals(run / "logs")
    for log in run.glob("logs/*.log"):
        contents, sizes = log.read_bytes(), arrivals.get(log.name, [])
        crashes = [each.time for each in earlier if each.is_crash and log.stem in each.nodes]
        for text in LOG_TEXTS:
            for match in re.finditer(re.escape(text.encode()), contents):
                yield f"log: {text}"
                time = next((each.time for each in sizes if each.size >= match.end()), inf)
                if time <= end:
                    yield f"earlier log: {text}"
                shortest_s, longest_s = _CRASH_DELAY_S
                if any(shortest_s <= (crash - time) / 1e9 <= longest_s for crash in crashes):
                    yield f"crash after: {text}"
