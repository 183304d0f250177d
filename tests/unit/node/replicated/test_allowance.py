"""The checks after each slot take a bounded share of the time."""

from types import SimpleNamespace

from gong.node.replicated import allowance
from gong.node.replicated.allowance import BURST_S, PAUSE_S_MAX, SHARE, Allowance


def test_a_burst_is_checked_and_a_lasting_load_gets_its_share(monkeypatch):
    now, cost_s = 0.0, 1 / 256
    monkeypatch.setattr(allowance, "time", SimpleNamespace(monotonic=lambda: now))
    checks = Allowance(free_s=cost_s / 2)
    assert not checks.take(2 * PAUSE_S_MAX)
    assert sum(checks.take(cost_s) for _ in range(200)) == BURST_S / cost_s
    assert checks.take(cost_s / 2)
    now += 1
    assert sum(checks.take(cost_s) for _ in range(200)) == SHARE // cost_s
