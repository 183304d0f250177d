"""Shorten the check of a fix in tests that are about something else."""

import json
from pathlib import Path

from gong.harness.diagnosis.recurrence import Recurrence
from gong.harness.search.recurring import store_recurrence


def mark_as_reliable(run):
    """Store what `gong shrink` measures for a failure that always recurs, so that four runs suffice."""
    store_recurrence(Path(run), Recurrence(failed=3))


def drop_faults_of_links(run):
    """Remove these faults from the plan, as `gong shrink` does if the failure does not need them.

    A short one on a quiet link meets traffic only by luck, so a check may reach it too seldom.
    """
    affects = json.loads((run / "result.json").read_text())["affects"]
    plan = json.loads((run / "plan.json").read_text())
    plan["faults"] = [each for each in plan["faults"] if affects.get(each["kind"]) != "traffic"]
    (run / "plan.json").write_text(json.dumps(plan))
