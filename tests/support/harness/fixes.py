"""Shorten the check of a fix in tests that are about something else."""

from pathlib import Path

from gong.harness.diagnosis.recurrence import Recurrence
from gong.harness.search.recurring import store_recurrence


def mark_as_reliable(run):
    """Store what `gong shrink` measures for a failure that always recurs, so that four runs suffice."""
    store_recurrence(Path(run), Recurrence(failed=3))
