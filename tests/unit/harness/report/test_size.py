"""The report of a large history embeds what is near the violation, and summarises the rest."""

import json
from dataclasses import replace

import pytest

from gong.harness.report import selection
from gong.harness.report.history_page import write_report
from gong.history import load
from tests.support.harness.scripted_run import ScriptedRun


@pytest.fixture(autouse=True)
def small_limits(monkeypatch):
    monkeypatch.setattr(selection, "OPERATIONS_MAX", 100)
    monkeypatch.setattr(selection, "BYTES_MAX", 20_000)
    monkeypatch.setattr(selection, "INTERVALS", 20)


def history(path, *, read=1, value=0, count=600):
    """Write x twice at the start, and read it in the middle of writes of many other keys."""
    with ScriptedRun(path) as run:
        run.put(0)
        run.put(1)
        for number in range(2, count):
            if number == count // 2:
                run.get(read)
            else:
                run.put(f"{number}{'<' * value}", key=f"k{number}")
    return load(run.history)


def page_of(path, loaded):
    write_report(path / "page.html", loaded, "kv")
    page = (path / "page.html").read_text()
    return page, page.split('id="data">')[1].split("</script>")[0]


@pytest.mark.slow
def test_the_violation_and_its_neighbours_are_embedded(tmp_path):
    loaded = history(tmp_path, read=0)
    page, block = page_of(tmp_path, loaded)
    data = json.loads(block)
    assert {0, 1, *range(290, 310)} <= set(data["operations"]["index"])
    assert data["operations"]["count"] <= 100
    assert [ended[-1] for ended in data["summary"]["ended"]] == [600, 0, 0]
    assert "This history is summarised" in page
    as_objects = replace(loaded, operations=list(loaded.operations), columns=None)
    assert page_of(tmp_path, as_objects)[1] == block


def test_long_values_in_a_passing_history_stay_within_the_limit(tmp_path):
    page, block = page_of(tmp_path, history(tmp_path, value=1000, count=90))
    assert "This history is summarised" in page
    assert len(block) < 22_000


def test_a_small_history_is_embedded_whole(tmp_path):
    page, block = page_of(tmp_path, history(tmp_path, count=100))
    assert json.loads(block)["summary"] is None
    assert "This history is summarised" not in page
