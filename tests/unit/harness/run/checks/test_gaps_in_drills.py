"""A pass of a drill says what limits it."""

from random import Random
from unittest.mock import AsyncMock, Mock

import trio

from gong.harness.errors import StartError
from gong.harness.faults.coverage.housekeeping import Survey
from gong.harness.faults.drills.work import Work
from gong.harness.faults.injected import Injected
from gong.harness.faults.interface import FaultStats
from gong.harness.planning.options import RunOptions
from gong.harness.run.checks.coverage import gaps_in_drills


def test_a_pass_does_not_claim_that_snapshots_were_tested():
    stats = FaultStats(survey=Survey(presumes_snapshots=True))
    (plain,) = gaps_in_drills(RunOptions(), Injected.of(stats))
    assert plain.untested.startswith("snapshots")
    assert "declare `varied_maintenance`" in plain.why
    (tuned,) = gaps_in_drills(RunOptions(settings=("kept=1",)), Injected.of(stats))
    assert tuned.untested == "whether a snapshot was sent"


def test_maintenance_gets_a_warning_until_it_has_succeeded():
    stats = FaultStats(survey=Survey(maintenance=["compact"]))
    cluster = Mock(stats=stats, maintain=AsyncMock(side_effect=[StartError("refused"), None]))
    for expected in ["the admin operation compact never succeeded in the scenario: refused"], []:
        trio.run(Work(cluster, Mock(), 1).perform, "compact", 1, Random(0))
        assert [each.why for each in gaps_in_drills(RunOptions(), Injected.of(stats))] == expected
