"""`GONG_TUNING` chooses the process tuning, and no helper thread runs unless it is asked for."""

from contextlib import nullcontext

import pytest

from gong.node import tuning
from gong.node.errors import ConfigError


@pytest.fixture
def applied(monkeypatch):
    """The names of the items that were applied. The test's own process is left as it is."""
    names = []

    def huge_pages(*, for_python, for_malloc):
        names.extend(["huge-pages"] * for_python + ["malloc"] * for_malloc)

    monkeypatch.setattr("gong.node.tuning.ask_for_huge_pages", huge_pages)
    monkeypatch.setattr(
        "gong.node.tuning.time_slice.ask_for_short_slices", lambda: names.append("time-slice")
    )
    monkeypatch.setattr(
        "gong.node.tuning.scheduler_wakeup.reminded", lambda: nullcontext(names.append("wake-ups"))
    )
    return names


@pytest.mark.parametrize(
    ("setting", "expected"),
    [
        ("", ["huge-pages", "malloc"]),
        ("off", []),
        ("malloc", ["malloc"]),
        ("default, time-slice,wake-ups", ["huge-pages", "malloc", "time-slice", "wake-ups"]),
    ],
)
def test_only_the_chosen_items_are_applied(setting, expected, applied, monkeypatch):
    monkeypatch.setenv("GONG_TUNING", setting)
    tuning.tune_memory()
    with tuning.tuned_scheduling():
        assert applied == expected


def test_an_unknown_name_is_refused(monkeypatch):
    monkeypatch.setenv("GONG_TUNING", "default,hugepages")
    with pytest.raises(ConfigError, match="GONG_TUNING: unknown name 'hugepages'; expected off"):
        tuning.enabled()
