"""A busy loop is a sign of a defect only if it is long, and began while the system was serving."""

from types import SimpleNamespace

import pytest

from gong.harness.run.checks.virtual_time import check_busy_loops
from gong.harness.run.observations import Observed, Setting
from gong.harness.virtual.supervisor import Spin

SECOND = 10**9


@pytest.mark.parametrize(
    ("length_s", "first_s", "is_suspect"), [(10, 5, True), (9, 5, False), (100, 0, False)]
)
def test_only_a_long_new_loop_is_suspect(length_s, first_s, is_suspect):
    spin = Spin("n2", 5 * SECOND, length_s * SECOND, first_s * SECOND)
    run = SimpleNamespace(
        observed=Observed(setting=Setting(spin=spin)),
        timeline=SimpleNamespace(timings=SimpleNamespace(calls=[SECOND], ok_returns=[2 * SECOND])),
    )
    assert bool([*check_busy_loops(run)]) == is_suspect
