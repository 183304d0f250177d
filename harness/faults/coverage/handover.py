"""What one run of a drill passes to the next, so that it continues instead of beginning again.

It is an option of the next run, and only guides the choice of steps. A replay has the stored steps.
"""

from msgspec import Struct
from msgspec.structs import replace

from gong.harness.faults.coverage.causes import Cause


class Focus(Struct, frozen=True, kw_only=True):
    """What the trials of a storage drill aim at before anything else."""

    method: str | None = None
    """The maintenance in which each kind of crash and error is a target. Without one, each file
    operation that writes cause is the target of a crash."""
    met: tuple[str, ...] = ()
    """The targets that earlier runs have hit often enough."""


class Handover(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The fields have the meanings of those in `FaultStats` and in `Survey`."""

    styles: dict[str, int] = {}
    storm_kinds: tuple[str, ...] = ()
    causes: tuple[Cause, ...] = ()
    catch_ups_s: tuple[float, ...] = ()
    turns: tuple[tuple[str, bool, int], ...] = ()
    points: dict[str, dict[str, int]] = {}
    amounts: dict[str, float] = {}
    early: tuple[str, ...] = ()
    seen: dict[str, int] = {}
    focus: Focus | None = None
    hits: dict[str, int] = {}

    def without_survey(self) -> Handover:
        """Leave out the crash points, which depend on the workload and the settings."""
        return replace(self, points={}, amounts={}, early=(), seen={}, hits={})
