"""The files of `--failures`: scenarios without anything that belongs to one machine or one user.

A file names no program. The search that reads it supplies the system, its settings and the rules of
the verdict, so that a file can neither reveal them nor undo a fix that has changed them.
"""

import os
import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from hashlib import sha256
from pathlib import Path
from typing import Any, Final, Literal

import msgspec
from msgspec.structs import asdict, replace

from gong.harness.diagnosis.recurrence import Recurrence
from gong.harness.errors import InputError, as_input_error
from gong.harness.faults.plan import Moment
from gong.harness.files.stored_json import read_json
from gong.harness.files.upgrade import checks_behind
from gong.harness.planning.options import (
    OPTIONS,
    RUNS,
    SERVERS,
    STORE,
    TYPES,
    VERDICT,
    as_stored,
    partial_options,
    validate,
)
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.search.exact_run import link_to
from gong.harness.search.scenario import Scenario

_NOT_STORED: Final = {
    *(name for name, each in OPTIONS.items() if each.section in {RUNS, SERVERS, STORE, VERDICT}),
    *("system", "network", "workload_file", "fault_files", "already_tried", "choices"),
    *("image_ids", "appends_and_deletes", "lists_keys", "handover"),
} - {"settings"}
_SUSPECT: Final = re.compile("KEY|TOKEN|SECRET|PASS|CREDENTIAL|AUTH|DSN|URL", re.IGNORECASE)
_SECRET_MIN: Final = 6
_PASSWORD_IN_URL: Final = r"(?<=://)[^/\s@]+(?=@)"  # noqa: S105 - it is a pattern


class StoredFailure(Scenario, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The contents of a file."""

    version: Literal[1]
    test: str
    """A name for the test, because several may share a directory."""
    faults: tuple[str, ...] | None = None
    """The faults that the search was given, if any."""
    run: str | None = None
    """The run's directory, relative to the file. It may be gone."""
    recurrence: Recurrence | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Origin:
    """What a file needs to know about the search that writes or reads it."""

    test: str
    faults: tuple[str, ...] | None
    settings: Mapping[str, str]
    """The settings that the user has chosen. Only those that a run has drawn are stored."""
    has_isolation: bool
    secrets: Sequence[str] = ()


def read_failures(folder: Path) -> dict[Path, StoredFailure]:
    """Create the directory if it is missing, and read its files. Raises InputError."""
    with as_input_error(OSError, where="--failures"):
        folder.mkdir(parents=True, exist_ok=True)
    found = {}
    for path in sorted(folder.glob("[!.]*.json")):
        failure = read_json(path, StoredFailure, expected="a failure as a search stores it")
        checks = failure.checks or checks_behind(failure.anomaly)
        failure = replace(failure, options=dict(partial_options(failure.options)), checks=checks)
        with as_input_error(InputError, where=str(path)):
            if others := sorted(failure.options.keys() & _NOT_STORED - {"virtual_time"}):
                raise InputError(f"a failure cannot set {others[0]}; give that to the search")
            validate(failure.options, without_range=TYPES)
        found[path] = failure
    return found


def store_failure(folder: Path, scenario: Scenario, origin: Origin, run: Path) -> Path:
    """Write a file whose name follows from the scenario of a run, and return its path. Raises OSError."""
    options = {n: v for n, v in scenario.options.items() if n not in _NOT_STORED}
    options["settings"] = without_settings(options["settings"], origin.settings)
    if not scenario.options["virtual_time"]:  # the bug may be a data race
        options["virtual_time"] = False
    if origin.has_isolation:
        del options["isolation"]
    options = as_stored({name: each for name, each in options.items() if each not in (None, ())})
    private = _private(origin)
    scenario = _without_private_text(replace(scenario, options=options), private)
    failure = StoredFailure(version=1, test=origin.test, faults=origin.faults, **asdict(scenario))
    first = dict.fromkeys(("version", "test"))
    text = _formatted(first | msgspec.to_builtins(failure)).encode()
    words = re.findall(r"[a-z0-9_]+", f"{origin.test.replace('.py', '')} {failure.anomaly}".lower())
    path = folder / f"{'-'.join(words)[:100]}-{sha256(text).hexdigest()[:8]}.json"
    link, recurrence = link_to(run, folder), RunDirectory(run).read_result().recurrence
    failure = replace(
        failure,
        run=None if private.search(link or "") else link,
        recurrence=recurrence,
    )
    text = _formatted(first | msgspec.to_builtins(failure)).encode()
    unfinished = folder / f".{os.getpid()}-{path.name}"  # another search may be reading
    unfinished.write_bytes(text + b"\n")
    return unfinished.replace(path)


def remove_larger(kept: Path) -> None:
    """Delete the files next to a stored failure that have the run from which it was shrunk."""
    stored = read_failures(kept.parent)
    small = stored.pop(kept)
    for path, other in stored.items():
        is_same_run = (other.test, other.options.get("seed")) == (small.test, small.options["seed"])
        has_steps = {(s.kind, s.seed) for s in small.steps} <= {
            (s.kind, s.seed) for s in other.steps
        }
        is_larger = other.signature.needs is None or len(other.steps) > len(small.steps)
        if is_same_run and has_steps and is_larger and other.fingerprint.matches(small.fingerprint):
            path.unlink()


def without_settings(settings: Collection[str], names: Collection[str]) -> tuple[str, ...]:
    """Return the NAME=VALUE pairs that have none of these names."""
    return tuple(each for each in settings if each.partition("=")[0] not in names)


def _formatted(fields: Mapping[str, Any], indent: str = "") -> str:
    """Return JSON with one line for each field of the file, and for each step."""

    def value(name: str) -> str:
        if name != "steps" or not fields[name]:
            return msgspec.json.format(msgspec.json.encode(fields[name]), indent=0).decode()
        outer = indent or "  "
        lines = ",".join(f"\n{outer}  {_formatted(step, outer + '  ')}" for step in fields[name])
        return f"[{lines}\n{outer}]"

    parts = [f'"{n}": {value(n)}' for n, v in fields.items() if v is not None and v is not False]
    return "{" + ", ".join(parts) + "}" if indent else "{\n  " + ",\n  ".join(parts) + "\n}"


def _private(origin: Origin) -> re.Pattern[str]:
    """Match paths and secrets, also in the name of an event, where "#" stands for any number."""

    def patterns() -> Iterator[str]:
        # Users commit these files, so a mere suspicion is enough to leave a value out.
        variables = [*os.environ.items(), *origin.settings.items()]
        suspects = [v for n, v in variables if _SUSPECT.search(n) and len(v) >= _SECRET_MIN]
        secrets = sorted([*origin.secrets, *suspects], key=len, reverse=True)
        places = [each for each in (str(Path.cwd()), os.environ.get("HOME", "")) if len(each) > 1]
        for text in (*secrets, *places):
            yield re.escape(text)
            if sum(map(str.isalpha, text)) >= _SECRET_MIN:
                yield "#".join(map(re.escape, re.split(r"\d+", text)))

    return re.compile("|".join([*patterns(), _PASSWORD_IN_URL]))


def _without_private_text(scenario: Scenario, private: re.Pattern[str]) -> Scenario:
    """Events are named after log lines and requests. Such a step waits for the rest of its name."""

    def cleaned(at: Moment) -> Moment:
        if not private.search(at.point):
            return at
        parts = private.sub("#", at.point).split("#")
        return replace(at, point="", pattern=".*".join(map(re.escape, parts)))

    signature = scenario.signature
    entries = [
        replace(entry, steps=tuple(replace(s, at=s.at and cleaned(s.at)) for s in entry.steps))
        if entry.steps
        else entry
        for entry in scenario.steps
    ]
    return replace(
        scenario,
        steps=tuple(entries),
        subject="" if private.search(scenario.subject) else scenario.subject,
        signature=replace(
            signature, message="" if private.search(signature.message) else signature.message
        ),
        unreached=tuple(each for each in scenario.unreached if not private.search(each)),
        neighbours=tuple(each for each in scenario.neighbours if not private.search(each)),
        checks=tuple(each for each in scenario.checks if not private.search(each)),
    )
