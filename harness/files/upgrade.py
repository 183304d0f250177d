"""Read a run's options, plan, observations and result as today's gong would have written them.

This module knows how each earlier release differed, so that other code knows one format. It rewrites
no file. A value of the wrong type is left as it is, for the caller's validation to report.

Two upgrades need more than these files. `timeline.earlier_runs` reads a history's annotations, and
`faults.strategies.old_plans` needs the test's faults.
"""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from gong.harness.errors import InputError
from gong.harness.files.stored_json import checksum_of, read_json

Json = dict[str, Any]

EXPECTED: Final = "a run directory as gong writes it"
"""What the error about a damaged file says was expected."""
_NAMED_FAILURES: Final = frozenset(
    {"stuck", "log pattern", "dead thread", "broken assertion", "unavailable", "no progress"}
)
"""Up to 0.3.0, the reason for a failure began with one of these, unless a server had exited."""
_OF_A_COMMAND: Final = "failed command "
_REMARKS: Final[Mapping[str, Json]] = {
    "earlier_crashes": {"level": "suspect", "kind": "crash"},
    "warnings": {"level": "note", "kind": "hint"},
    "disk_warnings": {"level": "note", "kind": "hint", "outcomes": ["passed", "undecided"]},
    "unreached_files": {"level": "inconclusive", "kind": "gap in a fault", "subject": "the files"},
    "unreached_traffic": {
        "level": "inconclusive",
        "kind": "gap in a fault",
        "subject": "the traffic",
    },
    "coverage_notes": {"level": "note", "kind": "coverage"},
    "notes": {"level": "note", "kind": "remark"},
}


def read_description(run: Path, *, expected: str = EXPECTED) -> Json:
    """Return the options, the versions and the machine of a run. Raises InputError."""
    stored = read_json(run / "run.json", Json, expected=expected)
    if isinstance(options := stored.get("options"), dict):
        options.setdefault("disk_model", "posix")  # the only model, before it became an option
    return stored


def read_plan(run: Path) -> Json:
    """Return the `faults` of a run, and their `checksum` before any edit. Raises InputError."""
    stored = read_json(run / "plan.json", Json, expected=EXPECTED)
    if "checksum" not in stored:
        stored["checksum"] = "" if _was_edited(run, stored) else checksum_of(stored.get("faults"))
    return stored


def _was_edited(run: Path, plan: Json) -> bool:
    """Up to 0.3.0, a plan had no checksum. Only a run in virtual time has a copy of its plan."""
    inputs = run / "virtual-time" / "inputs.json"
    if not inputs.exists() or inputs.with_name("changes.json").exists():  # shrinking has changed it
        return False
    first = read_json(inputs, Json, expected=EXPECTED)
    return _seeds(_items(plan, "faults", dict)) != _seeds(_items(first, "plan", dict))


def _seeds(faults: list[Json]) -> list[str]:
    return sorted(str(each.get("seed", 0)) for each in faults)


def upgraded_observations(stored: Json) -> Json:
    """Format 1, up to 0.11.0, had a list of sentences for each kind of remark."""
    if stored.get("observations") != 1:
        return stored
    if not isinstance(remarks := stored.get("remarks"), dict):
        return stored | {"observations": 2}
    rest = {name: value for name, value in remarks.items() if name not in _REMARKS}
    findings = []
    for name, fields in _REMARKS.items():
        texts = remarks.get(name, [])
        findings += [fields | {"text": t} for t in texts] if isinstance(texts, list) else [texts]
    return stored | {"observations": 2, "remarks": rest | {"findings": findings}}


def read_result(run: Path, *, expected: str = EXPECTED) -> Json:
    """Return the result of a run. Raises InputError."""
    result = upgraded_result(read_json(run / "result.json", Json, expected=expected))
    if result.get("reached") is None:
        with suppress(InputError):  # a result needs no plan, and a replay reports a damaged one
            if points := sorted({*_stored_points(read_plan(run))}):
                result["reached"] = points
    return result


def _stored_points(plan: Json) -> Iterator[str]:
    """Up to 0.3.0, only the plan showed which crash points and calls a run had reached."""
    for fault in _items(plan, "faults", dict):
        for crash in _items(fault, "crashes", dict):
            yield f"the crash point {crash.get('point')}"
        if isinstance(call := fault.get("call"), dict):
            yield f"the call {call.get('call')}"


def upgraded_result(stored: Mapping[str, Any]) -> Json:
    """Return today's form of a result. One that has this form already stays as it is."""
    # The verdict may be in a field of its own.
    if isinstance(check := stored.get("check"), Mapping):
        stored = {**check, **stored}
    result = {**stored, "outcome": stored.get("outcome") or _outcome(stored)}
    if "findings" not in result and result["outcome"] == "failed":
        result["findings"] = [_failure(stored)]
    if isinstance(findings := result.get("findings", []), list) and (more := [*_remarks(result)]):
        result["findings"] = [*findings, *more]
    of_items = {"errors": _with_label, "anomalies": _with_summary, "failovers": _with_first_write}
    for name, upgraded in of_items.items():
        if isinstance(items := result.get(name), list):
            result[name] = [upgraded(each) if isinstance(each, dict) else each for each in items]
    if isinstance(choices := result.get("choices"), dict):
        result["choices"] = {name: made for name, made in choices.items() if not _is_turn(name)}
    found = result.get("counterexample")
    if isinstance(found, Mapping) and (checks := checks_behind(str(found.get("anomaly")))):
        result.setdefault("checks", dict.fromkeys(checks, "failed"))
    return result


def checks_behind(anomaly: str) -> tuple[str, ...]:
    """Return the checks that an anomaly shows to have failed. Up to 0.5.0, none were stored."""
    is_command = anomaly.startswith(_OF_A_COMMAND)
    return (f"the command {anomaly.removeprefix(_OF_A_COMMAND)}",) if is_command else ()


def _outcome(stored: Mapping[str, Any]) -> str:
    """0.1.0 stored only a verdict and a reason."""
    verdict, reason = stored.get("verdict"), stored.get("reason")
    if verdict in ("linearizable", "valid") and reason is None:
        return "passed"
    is_stuck = str(reason).startswith("stuck")
    return "undecided" if verdict in ("undecided", None) and not is_stuck else "failed"


def _failure(stored: Mapping[str, Any]) -> Json:
    """Up to 0.3.0 there were no findings, so the kind of a failure follows from its wording."""
    if isinstance(found := stored.get("counterexample"), Mapping):
        is_own = str(found.get("anomaly")).startswith("broken invariant ")
        kind = "broken invariant" if is_own else "violation"
        return {"level": "violation", "kind": kind, "text": ""}
    reason = str(stored.get("reason") or "")
    kind = reason.partition(":")[0]
    kind = kind if kind in _NAMED_FAILURES else "server exited"
    return {"level": "failure", "kind": kind, "text": reason}


def _remarks(result: Json) -> Iterator[Json]:
    """Yield findings for the warnings and notes that were stored only as text."""
    findings = [each for each in _items(result, "findings", dict) if "text" in each]
    known = {str(each["text"]) for each in findings}
    # The message of a search's finding begins with the runs that have had it.
    of_runs = tuple(f": {each['text']}" for each in findings if each.get("runs"))
    # A search of 0.6.0 stored the gaps of its runs as findings, and again with a prefix as warnings.
    gaps = tuple(str(each["text"]) for each in findings if each.get("untested"))
    for field, level, ends in (("warnings", "warning", of_runs + gaps), ("notes", "note", of_runs)):
        for text in _items(result, field, str):
            if text not in known and not text.endswith(ends):
                yield {"level": level, "kind": "remark", "text": text}


def _items(stored: Json, name: str, kind: type) -> list[Any]:
    listed = stored.get(name)
    return [each for each in listed if isinstance(each, kind)] if isinstance(listed, list) else []


def _with_label(errors: Json) -> Json:
    """A group of errors used to have only its first message."""
    return errors if errors.get("label") else errors | {"label": errors.get("message", "")}


def _with_first_write(failover: Json) -> Json:
    """Up to 0.11.0, only a missing failover had `first_write_s`."""
    if failover.get("outcome") != "served" or failover.get("reason"):
        return failover
    return failover | {"first_write_s": failover.get("seconds")}


def _with_summary(anomaly: Json) -> Json:
    """Up to 0.7.0, an anomaly of transactions had only its whole text, with a line for each."""
    if "summary" in anomaly or not isinstance(transactions := anomaly.get("transactions"), list):
        return anomaly
    name, text = anomaly.get("name"), str(anomaly.get("explanation"))
    text = text.removeprefix(f"{name} ({anomaly.get('meaning')}): ").removeprefix(f"{name}: ")
    summary, *rest = text.split("\n")
    return anomaly | {"summary": summary, "reason": "\n".join(rest[len(transactions) :])}


def _is_turn(choice: str) -> bool:
    """Searches used to keep track of their turns in choices such as "clients out of turn: 4"."""
    return choice.partition(": ")[0].endswith(" out of turn")
