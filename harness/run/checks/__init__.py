"""The checks that decide the outcome of a run. Read `findings` first.

To add a check, write a function from an `EndedRun` to its findings, and put it into `CHECKS`.
What a run has tested or missed, so that another run of a search can make up for it, is a `Row` instead.
"""

from typing import Final

from gong.harness.run.checks.assertions import check_assertions
from gong.harness.run.checks.coverage import check_coverage
from gong.harness.run.checks.crashes import check_crashes
from gong.harness.run.checks.essentials import check_essentials
from gong.harness.run.checks.failovers import check_failovers, check_isolated_leaders, check_shards
from gong.harness.run.checks.final_reads import check_final_reads
from gong.harness.run.checks.findings import Check
from gong.harness.run.checks.hangs import check_hangs
from gong.harness.run.checks.history import check_history, remark_on_first_loss
from gong.harness.run.checks.leaders import check_leaders
from gong.harness.run.checks.logs import check_logs
from gong.harness.run.checks.progress import check_progress
from gong.harness.run.checks.recovery import check_recovery, check_suspects
from gong.harness.run.checks.servers import (
    check_completion,
    check_outages,
    check_servers,
    pass_on_remarks,
)
from gong.harness.run.checks.stalls import remark_on_stalls
from gong.harness.run.checks.virtual_time import check_busy_loops, remark_on_virtual_time

CHECKS: Final[tuple[Check, ...]] = (
    check_history,
    check_completion,
    check_assertions,
    check_servers,
    check_crashes,
    check_final_reads,
    check_logs,
    check_leaders,
    check_outages,
    check_progress,
    check_hangs,
    check_busy_loops,
    check_recovery,
    check_suspects,
    pass_on_remarks,
    remark_on_first_loss,
    remark_on_stalls,
    remark_on_virtual_time,
    check_failovers,
    check_coverage,
    check_essentials,
    check_isolated_leaders,
    check_shards,
)
"""Of two findings with the same level, the one from the earlier check comes first."""
