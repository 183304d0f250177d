"""The histories of `gong stats`, and what their runs have stored about them."""

import os
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Annotated, Any, Final

import msgspec

from gong.harness.errors import InputError
from gong.harness.files.stored_json import converted
from gong.harness.files.upgrade import read_description, read_result
from gong.harness.timeline.figures import Figures
from gong.harness.timeline.timeline import Timeline
from gong.history import History

_Seconds = Annotated[float, msgspec.Meta(gt=0)] | None

_INCIDENTAL: Final = frozenset({"out", "already_tried", "handover", "history", "boot", "clock"})
"""The options and the fields of a header in which the runs of one test may differ."""


class _Limits(msgspec.Struct):
    time_limit_s: _Seconds = None
    max_unavailable_s: _Seconds = None


class _LimitsOfRun(msgspec.Struct):
    options: _Limits = msgspec.field(default_factory=_Limits)


class _Description(msgspec.Struct):
    options: dict[str, Any] = {}
    versions: dict[str, Any] = {}
    machine: dict[str, Any] = {}


class _Result(msgspec.Struct):
    outcome: str | None = None
    program: str | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Source:
    """A history file, or the directory of one run."""

    name: str
    cell: str | None = None
    """The name of the cell of a suite to which the run belongs."""
    is_found: bool = False
    """Whether the user has named only a directory above it."""


class Skipped(msgspec.Struct, frozen=True):
    """A run below a directory that has no figures."""

    name: str
    reason: str
    has_history: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class StoredRun:
    """What the directory of a run says about its history. It is empty for any other history."""

    directory: Path | None = None
    settings: dict[str, Any] = field(default_factory=dict)
    """The options, the program and the machine."""
    outcome: str | None = None
    limits: _Limits = field(default_factory=_Limits)

    def figures_of(self, history: History, *, limit_s: float | None = None) -> Figures:
        """Return the figures that the run itself has reported, and any outage above `limit_s`."""
        limits = (self.limits.max_unavailable_s, limit_s)
        return Figures(
            Timeline(history),
            time_limit_s=self.limits.time_limit_s,
            max_unavailable_s=min(filter(None, limits), default=None),
        )

    def settings_with(self, history: History) -> dict[str, Any]:
        """Return all that is known about how the history was made, including its header."""
        known = {**history.header, **self.settings}
        return {name: value for name, value in known.items() if name not in _INCIDENTAL}


def stored_run_of(history: History) -> StoredRun:
    """Read the files of the run that has recorded a history.

    Raises:
        InputError: its `run.json` is damaged.
    """
    file = Path(history.source or "")
    description = file.parent / "run.json"
    if not (file.name.startswith("history.") and description.is_file()):
        return StoredRun()
    expected = "the options of a run"
    content = read_description(file.parent, expected=expected)
    stored = converted(content, _Description, path=description, expected=expected)
    limits = converted(content, _LimitsOfRun, path=description, expected=expected).options
    result = _Result()
    # A run that was killed has no result, but its history is of use.
    with suppress(InputError, msgspec.ValidationError):
        result = msgspec.convert(read_result(file.parent), _Result)
    context = {
        "program": result.program,
        "gong": stored.versions.get("gong"),
        "machine": stored.machine or None,
    }
    return StoredRun(
        directory=Path(os.path.realpath(file.parent)),
        settings=stored.options | context,
        outcome=result.outcome,
        limits=limits,
    )


def system_of(settings: Mapping[str, Any]) -> str:
    """Return the name of the system in the options of a run, or "" if they have none."""
    system, test = str(settings.get("system") or ""), settings.get("test")
    if system.startswith("gong.") and isinstance(test, str) and not test.startswith("<"):
        return Path(test).name.removesuffix(":test")  # a class of gong's says less than this
    return system
