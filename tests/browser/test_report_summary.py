"""A summarised report draws its charts, and still leads to the counterexample."""

import pytest

from gong.harness.report import selection, write_run_report
from tests.browser.sample import write_sample

pytestmark = pytest.mark.browser


def test_a_summarised_report_says_so_and_shows_the_counterexample(chromium, tmp_path, monkeypatch):
    monkeypatch.setattr(selection, "OPERATIONS_MAX", 200)
    page = write_run_report(write_sample(tmp_path / "run", 2_000))
    document = chromium.open(page, "#counterexample").document()
    assert 0 < int(document.root["data-rendered"]) <= 200
    assert document.root["data-selected"]
    assert "of 2,000 operations" in document.text["count"]
    assert "around the violation" in document.text["summarised"]
