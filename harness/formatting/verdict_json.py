"""Convert a verdict to the JSON that `gong check --json` prints and reports read."""

from collections.abc import Iterable
from dataclasses import asdict, replace
from typing import Any

from msgspec import structs

lazy from gong.checker import Counterexample, Invalid, NotLinearizable, Undecided, Valid, Verdict
lazy from gong.checker.explain.explanation import TimelineStep
lazy from gong.checker.explain.hard_keys import HardKey
lazy from gong.history import Operation
lazy from gong.history.positions import line_in_file


def explanation_json(found: Counterexample) -> dict[str, Any]:
    """Return the fields of a counterexample that explain it: the name, the steps, the text and the damage."""
    steps = _steps_json(found.timeline)
    lost = {"lost_writes": _lost_json(found.lost_writes)} if found.lost_writes else {}
    fields: dict[str, Any] = {
        "anomaly": str(found.anomaly),
        "steps": steps,
        "explanation": found.explanation,
    }
    # The shortest explanation may be about a later read than the first that no order can place.
    if found.culprit != found.operation:
        fields["culprit"] = found.culprit
    return fields | lost


def _steps_json(steps: Iterable[TimelineStep]) -> list[dict[str, Any]]:
    return [
        {
            "text": step.text,
            "operation": step.operation,
            "process": step.process,
            "node": step.node,
            "line": line_in_file(step.line),
        }
        for step in steps
    ]


def findings_json(verdict: Verdict) -> dict[str, Any]:
    """Return the declared facts, and the fields for hard keys or of a model with its own guarantee."""
    facts = None if isinstance(verdict, Valid | Invalid) else verdict.assumptions
    return _findings_json(verdict) | ({"assumptions": structs.asdict(facts)} if facts else {})


def _findings_json(verdict: Verdict) -> dict[str, Any]:
    if isinstance(verdict, Undecided) and verdict.hard_keys:
        return _hard_keys_json(verdict)
    if not isinstance(verdict, Valid | Invalid | Undecided) or verdict.findings is None:
        return {}
    violated = {"violated": verdict.guarantee} if isinstance(verdict, Invalid) else {}
    return {"summary": list(verdict.findings.summary), **verdict.findings.as_json(), **violated}


def _hard_keys_json(verdict: Undecided) -> dict[str, Any]:
    hard, keys, suspicion = verdict.hard_keys, verdict.statistics.partitions, verdict.suspicion
    fields = [asdict(replace(one, suspicion=None)) for one in hard]
    return {
        "hard_keys": [{name: one[name] for name in one if name != "suspicion"} for one in fields],
        "suspected": next(
            (_suspicion_json(one) for one in hard if one.suspicion is suspicion), None
        ),
        "linearizable_keys": keys - len(hard),
        "summary": verdict.advice,
    }


def _suspicion_json(hard: HardKey) -> dict[str, Any] | None:
    """The first fields are those of a counterexample."""
    found = hard.suspicion
    if found is None:
        return None
    return {
        "operations": list(found.operations),
        "steps": _steps_json(found.details.steps),
        "explanation": str(found),
        "operation": found.operation,
        "key": hard.key,
        "assumption": found.assumption,
        "declarations": found.declarations,
    }


def _counterexample_json(found: Counterexample) -> dict[str, Any]:
    return {
        "operations": list(found.operations),
        **explanation_json(found),
        "operation": found.operation,
        "key": found.key,
    }


def _lost_json(writes: Iterable[tuple[Operation, object]]) -> list[dict[str, Any]]:
    return [
        {
            "operation": write.index,
            "f": write.f,
            "key": key,
            "value": write.value,
            "process": write.process,
            "node": write.node,
            "line": line_in_file(write.line),
        }
        for write, key in writes
    ]


def as_json(verdict: Verdict) -> dict[str, Any]:
    """Return the fields of `--json` that describe the verdict itself."""
    counterexample = reason = keys = None
    if isinstance(verdict, Invalid):
        counterexample = _counterexample_json(verdict.counterexample)
    elif isinstance(verdict, NotLinearizable):
        found = verdict.counterexample
        counterexample = {
            **_counterexample_json(found),
            "core": list(found.core),
            "is_minimal": found.is_minimal,
            "rule": found.rule,
            "caveat": verdict.caveat,
            "confirmed": verdict.is_confirmed,
        }
        if verdict.keys is not None:
            keys = {"count": verdict.keys.count, "unchecked": verdict.keys.unchecked}
    elif isinstance(verdict, Undecided):
        reason = verdict.reason
    return {
        "verdict": verdict.kind.value,
        "valid": None if isinstance(verdict, Undecided) else bool(verdict),
        "operations": verdict.statistics.operations,
        "ok": verdict.statistics.ok,
        "fail": verdict.statistics.failed,
        "info": verdict.statistics.crashed,
        "crashed": verdict.statistics.crashed,
        "partitions": verdict.statistics.partitions,
        "engines": verdict.statistics.engines,
        "counterexample": counterexample,
        "violated_keys": keys,
        "also": verdict.also if isinstance(verdict, NotLinearizable) else None,
        "reason": reason,
        "assumptions": None,
        **findings_json(verdict),
    }
