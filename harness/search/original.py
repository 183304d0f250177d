"""Find the run from which a shrunk run was made, so that the check of a fix tries its steps too."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

from msgspec import Struct

from gong.harness.errors import InputError
from gong.harness.files.stored_json import read_json
from gong.harness.run.stored.changes import is_shrunk
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.search.planning import check_of, cpu_s_within
from gong.harness.search.retries import Retry

_SHRINKING: Final = "shrink.json"
"""`gong shrink` writes this file next to its runs. Their replays go into the same directory."""


class _Shrinking(Struct):
    run: str


def add_original(checked: Retry, given: Mapping[str, Any]) -> None:
    """Give the check of a shrunk run its original, or the reason why that cannot be tried."""
    shrunk = checked.source.resolve()
    try:
        if not checked.scenario.anomaly or (run := _original_of(shrunk)) == shrunk:
            checked.why_no_original = f"no {_SHRINKING} names it" if is_shrunk(shrunk) else ""
            return
        original, _ = check_of(run, given, has_own_environment=checked.has_own_environment)
    except InputError as why:
        checked.why_no_original = str(why)
        return
    # Shrinking also keeps the other failures that it meets. Their fixes owe the original nothing.
    if is_shrunk(shrunk) or original.scenario.fingerprint.matches(checked.scenario.fingerprint):
        checked.original = original
        # The runs of a check have the full load, whose cost a shrunk run does not show.
        small, full = (RunDirectory(each).read_result() for each in (shrunk, run))
        checked.stored_cpu_s = max(checked.stored_cpu_s, cpu_s_within(full, small.seconds))


def _original_of(run: Path) -> Path:
    """Follow repeated shrinking back to the first run. Raises InputError."""
    seen = set[Path]()
    while (file := run.parent / _SHRINKING).is_file() and file not in seen:
        seen.add(file)
        stored = Path(read_json(file, _Shrinking, expected="the result of `gong shrink`").run)
        # The runs may have moved together, as the artifacts of CI do.
        places = (stored, *(run.parent.parent.joinpath(*stored.parts[-n:]) for n in (1, 2)))
        found = next((each for each in places if (each / "run.json").is_file()), None)
        if found is None:
            raise InputError(f"{stored} no longer exists")
        run = found
    return run
